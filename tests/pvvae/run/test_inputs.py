"""Stages declare their inputs, and the guesses for undeclared stages agree with them."""

import dataclasses
import re
from dataclasses import dataclass
from typing import get_args, get_origin

import pytest

from arch import ranges, registry
from pvvae.run import declarations
from pvvae.run.declarations import declared_inputs, interface_of
from pvvae.run.interface import DECLARED, Input, Interface
from pvvae.run.run import Run, RunConfig
from pvvae.stored.interfaces import undeclared_input, undeclared_interface
from pvvae.stored.steps import known_by_index
from stages import program

NOT_INPUTS = {"prompts", "negative_prompt", "classes", "scenes.kinds"}
NOT_INPUTS |= {"sampler.method", "early.sampler.method"}
NOT_INPUTS |= {
    "run",
    "plugins",
    "accept_data",
    "tracking.project",
    "tracking.group",
    "tracking.name",
    "tuning.folder",
    "tuning.keep",
}
NOT_INPUTS |= {"real_features", "early.real_features"}  # caches
NOT_INPUTS |= {"files", "columns"}  # how to read the table that is the input


def text_keys(hint, key=""):
    """The keys that hold text, apart from those of registered networks and losses."""
    if hint is str:
        yield key
    elif isinstance(hint, type) and dataclasses.is_dataclass(hint):
        if hint in registry.families():
            return
        for one in dataclasses.fields(hint):
            yield from text_keys(ranges.hints_of(hint)[one.name], f"{key}.{one.name}".lstrip("."))
    for inner in get_args(hint)[get_origin(hint) is dict :]:
        yield from text_keys(inner, key)


@pytest.mark.parametrize("stage", program.names())
def test_every_key_that_holds_text_is_declared_an_input_or_known_not_to_be_one(stage):
    keys = set(text_keys(program.config_class(stage)))
    assert keys - NOT_INPUTS == DECLARED[stage].inputs.keys() - {"vae.weights"}


@pytest.mark.parametrize("stage", program.names())
def test_a_run_of_an_earlier_release_is_read_as_its_stage_now_declares(stage):
    program.config_class(stage)
    declared, guessed = DECLARED[stage], Interface(**undeclared_interface({"stage": stage}))
    assert (guessed.output, guessed.trains) == (declared.output, declared.trains)
    assert guessed.hardware == declared.hardware
    for key, one in declared.inputs.items():
        guess = Input(**undeclared_input(re.sub(r"\.more\.", ".more[0].", key), stage))
        assert guess.use == one.use, key
        if one.use != "unrecorded" and stage != "evaluate_overfit":
            assert guess.holds == one.holds, key


def test_a_stage_that_declares_nothing_has_inputs_by_their_names():
    plain = {"stage": "mine", "run": "r", "steps": 3, "part": {"vae": "a"}, "source": "b"}
    uses = {key: one.use for key, one in declared_inputs(plain).items()}
    assert uses == {"part.vae": "result", "source": "unrecorded"}
    assert interface_of(plain).trains


def test_the_weights_of_a_plugin_are_an_input_of_a_stage_that_cannot_know_its_keys():
    program.config_class("predictive")
    loss = {"name": "mine", "model": "features"}
    plain = {"stage": "predictive", "objective": {"pixel_losses": {"own": loss}}}
    assert declared_inputs(plain)["objective.pixel_losses.own.model"].holds == "weights"


@dataclass(frozen=True, kw_only=True)
class Config(RunConfig):
    source: str = "somewhere"


def test_a_run_keeps_its_interface_for_readers_that_do_not_import_its_stage(tmp_path, monkeypatch):
    interface = Interface(inputs={"source": Input("encoder")}, output="scores", hardware="cpus")
    monkeypatch.setitem(DECLARED, "test_inputs", interface)
    Run(Config(run=str(tmp_path)), stage="test_inputs").close()
    monkeypatch.setattr(declarations, "DECLARED", {})
    assert interface_of({"stage": "test_inputs"}, tmp_path) == interface
    (tmp_path / "provenance.json").write_text('{"interface": {"inputs": 3}}')
    assert interface_of({"stage": "test_inputs"}, tmp_path).output == "other"


def test_a_wrong_declaration_says_what_would_be_right():
    with pytest.raises(ValueError, match=r"holds: must be one of weights, .*; got 'vae'"):
        Input("vae")
    with pytest.raises(ValueError, match="needs the key 'steps'"):
        Interface(trains=True)(Config)
    with pytest.raises(ValueError, match="needs the key 'sauce'"):
        Interface(inputs={"sauce": Input("clips")})(Config)


def test_an_input_without_a_fingerprint_is_known_by_its_index():
    seen = {"data.train": "a", "data.held_out": "b"}
    assert known_by_index(seen, {}) == seen
    assert known_by_index(seen, {"data.train": "c"}) == {"data.held_out": "b"}
