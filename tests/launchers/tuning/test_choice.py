import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
import yaml

from launchers.jobs.command import StageCommand
from launchers.pipelines.costs import Place, job_costs, job_table
from launchers.pipelines.pipeline import read_pipeline
from launchers.studies.attempt import array_task
from launchers.studies.request import read
from launchers.tuning import choice
from launchers.tuning.group import Group
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.formats import unstamped
from pvvae.run.resume import check_same_config
from pvvae.training.monitoring.gpus import DEVICES
from stages import program
from tests.launchers.studies.on_slurm import cluster_estimate
from tests.launchers.tuning.conftest import CONFIG, SMALL, without_recomputing_is_fastest

RECOMPUTED = "engine.activation_checkpointing"


def write_pipeline():
    keys = codec.apply_overrides({"extends": str(CONFIG), "run": "runs/a", "steps": 72000}, SMALL)
    Path("a.yaml").write_text(yaml.safe_dump(keys))
    commands = "[pvvae train a.yaml objective.max_drop_ratio=0, pvvae report runs]"
    Path("pipeline.yaml").write_text(f"folder: runs\nresult: runs\ncommands: {commands}")


def level(command, **sets):
    started = replace(command, sets={**command.sets, **sets}).tuned(processes=1)
    return program.load(started.config, started.overrides)[1].engine.activation_checkpointing


def test_a_stage_is_measured_once_for_each_network_and_its_table_has_that_time(scripted):
    write_pipeline()
    taken = scripted(without_recomputing_is_fastest)
    assert level(read_pipeline(Path("pipeline.yaml")).commands[0]) == "half" and not taken
    pipeline = read_pipeline(Path("pipeline.yaml"), ["tune=true"])
    command = pipeline.commands[0]
    assert level(command) == "none"
    place = Place(device=None)
    assert "10.0*" in job_table(job_costs(pipeline, place), place)[1]
    taken.clear()
    assert level(command) == level(command, seed=1, **{"objective.weight_diff": 0}) == "none"
    kept = read_pipeline(Path("pipeline.yaml"), ["tune=true", f"{RECOMPUTED}=all"]).commands[0]
    assert level(kept) == "all" and not taken
    assert level(command, **{"backbone.decoder_blocks": 2}) == "none" and taken
    for path in Path("runs/tuning").glob("*/choice.json"):
        path.write_text("{")
    with pytest.raises(ConfigError, match="delete it to measure again"):
        level(command)


def tuned_command(*words):
    write_pipeline()
    return read_pipeline(Path("pipeline.yaml"), ["tune=true", *words]).commands[0]


def test_a_short_stage_and_one_whose_first_trial_fails_run_as_configured(scripted, monkeypatch):
    scripted(lambda sets: "crashes with signal 9")
    assert level(tuned_command()) == "half" and not list(Path().rglob("choice.json"))
    taken = scripted(without_recomputing_is_fastest)
    with monkeypatch.context() as patch:
        patch.setattr(choice, "_planned_hours", lambda *_: 0.3)
        assert level(tuned_command()) == "half" and taken == []
    assert level(tuned_command("steps=600")) == "half" and taken == [{}]


def test_the_table_has_the_search_of_a_long_stage_and_names_a_short_one():
    write_pipeline()
    place = Place(device=DEVICES["h800"], gpus=2)
    plain, long, short = (
        job_costs(read_pipeline(Path("pipeline.yaml"), words), place)
        for words in (["steps=900000"], ["steps=900000", "tune=true"], ["steps=9", "tune=true"])
    )
    assert long[0].cost.hours == pytest.approx(plain[0].cost.hours + 1 / 6)
    assert "Tuning 1 stage takes 0.3 of these GPU-hours" in job_table(long, place)[-1]
    assert job_table(short, place)[-1].startswith("Too short for tuning")


def test_a_choice_without_a_version_is_read_and_a_newer_one_is_refused(scripted):
    taken = scripted(without_recomputing_is_fastest)
    level(command := tuned_command())
    taken.clear()
    (path,) = Path("runs/tuning").glob("*/choice.json")
    stored = json.loads(path.read_text())
    assert stored["format_version"] == 1
    path.write_text(json.dumps(unstamped(stored)))
    assert level(command) == "none" and not taken
    path.write_text(json.dumps(stored | {"format_version": 2}))
    with pytest.raises(ConfigError, match=r"upgrade pvvae$"):
        level(command)


def test_a_run_that_may_not_fit_keeps_the_options_that_save_memory(monkeypatch):
    full = SimpleNamespace(total_memory=1)
    monkeypatch.setattr(torch.cuda, "get_device_properties", lambda _: full)
    config, sets = tuned_command().load(), {RECOMPUTED: "all", "engine.zero_stage": 0}
    assert choice._fitting(config, sets, Group(processes=2))[RECOMPUTED] == "all"
    assert RECOMPUTED not in choice._fitting(config, {RECOMPUTED: "none"}, Group(processes=2))
    full.total_memory = 2**40
    assert choice._fitting(config, sets, Group(processes=2)) == sets


def test_a_run_that_was_tuned_is_the_same_run_as_its_config():
    write_pipeline()
    chosen = {"backbone.attention_backend": "sdpa", "engine.memory_format": "channels_first"}
    began = StageCommand(config=Path("a.yaml"), sets=chosen | {"tuning.folder": "runs"}).load()
    Path("runs/a").mkdir(parents=True)
    Path("runs/a/config.yaml").write_text(yaml.safe_dump(program.resolved(began)))
    Path("runs/a/finished.json").write_text("{}")
    plain = program.resolved(config := program.load(Path("a.yaml"), [])[1])
    check_same_config(Path("runs/a"), plain, config)
    with pytest.raises(ConfigError, match="another config: seed"):
        check_same_config(Path("runs/a"), plain | {"seed": 5}, config)


def test_the_arms_of_a_study_share_one_choice_and_keep_their_addresses(scripted):
    write_pipeline()
    arms = {"a": {"vae": {"engine.zero_stage": 1}}, "b": {"vae": {"objective.weight_diff": 0.0}}}
    study = {
        "title": "t",
        "folder": "runs/study",
        "seeds": [0, 1],
        "stages": {"vae": {"config": "a.yaml", "set": {"objective.max_drop_ratio": 0}}},
        "factors": {"arm": arms},
        "measures": {"psnr": {"stage": "vae", "of": "held_out", "value": "psnr"}},
    }
    Path("study.yaml").write_text(yaml.safe_dump(study))
    plain, asked = (
        read(Path("study.yaml"), words, seeds=None, only=None) for words in ([], ["tune=true"])
    )
    tasks = asked.expansion.tasks
    assert tasks.keys() == plain.expansion.tasks.keys()
    taken = scripted(without_recomputing_is_fastest)
    assert [level(asked.command(task)) for task in tasks.values()] == ["none"] * 4
    assert taken == [{}, {RECOMPUTED: "none"}]
    on_slurm = {"folder": "runs/study/tuning", "keep": ["engine.zero_stage"], "steps": 4 * 72000}
    assert all(array_task(asked, task).config["tuning"] == on_slurm for task in tasks.values())
    (path,) = Path("cache/measured").glob("*/*.json")
    path.write_text(json.dumps(json.loads(path.read_text()) | {"on_gpu": True}))
    assert cluster_estimate(asked).endswith("with measured steps for 2")
