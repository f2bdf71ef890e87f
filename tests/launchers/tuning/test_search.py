import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
import torch

from launchers import cli
from launchers.pipelines import problems
from launchers.tuning import search as search_module
from launchers.tuning import search as searching
from launchers.tuning.group import Group
from launchers.tuning.search import Option, measure, table
from launchers.tuning.worker import NO_MEMORY
from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.plan.cost import planned_step
from pvvae.plan.trials.synthetic_data import on_made_up_data
from pvvae.plan.trials.trial import beyond_rounding, for_trials, take_trial
from pvvae.vae.trainer import VAETrainer
from stages import program
from tests.launchers.tuning.conftest import (
    CONFIG,
    PLANTED,
    SMALL,
    trial,
    without_recomputing_is_fastest,
)

RECOMPUTED, ZERO = "engine.activation_checkpointing", "engine.zero_stage"


def search(*words, **options):
    config = program.load(CONFIG, [*SMALL, *words])[1]
    return measure(config, Group(processes=2), within=Path(), **options)


def test_the_fastest_options_win_unless_they_fail_or_change_the_numbers(scripted):
    def answer(sets):
        usual = trial(
            without_recomputing_is_fastest(sets).seconds * (0.99 if "engine.overlap" in sets else 1)
        )
        return {0: trial(0.1, loss=1.01), 1: NO_MEMORY, 3: trial(0.6)}.get(sets.get(ZERO), usual)

    scripted(answer)
    found = search()
    assert found.best == {RECOMPUTED: "none"}
    assert [row.verdict for row in found.rows] == [
        *("the reference", "faster", "dropped: mse moves by 1.0%, and rounding allows 0.4%"),
        *("dropped: runs out of memory", "no faster", "no faster"),
    ]
    assert table(found).splitlines()[3].split()[1:] == ["0.5", "2.00", "0%", "-", "CHOSEN"]
    assert [path.name for path in Path().iterdir()] == ["cache"]


def test_a_slow_loader_hides_no_gain_and_gets_more_workers(scripted, shards, monkeypatch):
    def answer(sets):
        busy = without_recomputing_is_fastest(sets).seconds
        seconds = max(busy, 8 / sets.get("data.workers", 4))
        return trial(seconds, waited=seconds - busy)

    scripted(answer)
    monkeypatch.setattr(distributed, "visible_cores", lambda: 22)
    found = search(f"data.train={shards}/train", "data.workers=4")
    assert found.best == {RECOMPUTED: "none", "data.workers": 10}


def test_a_config_that_does_not_fit_recomputes_more_and_one_that_fails_is_refused(scripted):
    scripted(lambda sets: trial(1.0) if sets.get(RECOMPUTED) == "all" else NO_MEMORY)
    found = search(minutes=0)
    assert found.best == {RECOMPUTED: "all"} and found.rows[-1].verdict.startswith("not tried")
    scripted(lambda sets: "crashes with signal 9")
    with pytest.raises(ConfigError, match="the config itself crashes with signal 9"):
        search()


def test_the_command_writes_a_config_of_the_winners_whose_plan_has_their_time(scripted, capsys):
    taken = scripted(without_recomputing_is_fastest)
    Path("mine.yaml").write_text(f"extends: {CONFIG}\nengine: {{activation_checkpointing: half}}")
    words = [word for word in SMALL if RECOMPUTED not in word] + ["run=runs/a"]
    words += ["objective.max_drop_ratio=0"]
    assert cli.main(["plan", "mine.yaml", *words, "--measure", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["best"] == {RECOMPUTED: "none"}
    assert not any(ZERO in sets for sets in taken)
    tuned = program.load(Path("runs/a.tuned.yaml"), [])[1]
    assert tuned == program.load(Path("mine.yaml"), [*words, f"{RECOMPUTED}=none"])[1]
    assert planned_step(tuned) == pytest.approx(0.5)
    assert planned_step(program.load(Path("mine.yaml"), words)[1]) == pytest.approx(1.0)
    dropping = program.load(Path("mine.yaml"), [*words, "objective.max_drop_ratio=1"])[1]
    assert planned_step(dropping) is None  # its trials have other shapes
    assert planned_step(program.load(Path("mine.yaml"), [*words, "data.slots=4"])[1]) is None
    assert cli.main(["plan", "mine.yaml", "--measure", "--out", "mine.yaml"]) == 2
    assert "would be lost" in capsys.readouterr().err


def test_without_a_gpu_it_says_so_and_tries_nothing_that_cannot_fit(scripted, monkeypatch, capsys):
    taken = scripted(without_recomputing_is_fastest)
    words = ["plan", str(CONFIG), *SMALL, "run=runs/a", "--measure"]
    with monkeypatch.context() as full:
        full.setattr(problems, "available", lambda: 2**10)
        full.setattr(psutil, "swap_memory", lambda: SimpleNamespace(free=0))
        assert cli.main(words) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "no GPU here, and on CPUs it needs" in line and "on a GPU node" in line
    assert not taken and not Path("runs").exists()
    assert cli.main(words) == 0
    assert taken and capsys.readouterr().err.startswith("pvvae: no GPU here, so CPUs are timed")


def test_a_plan_takes_the_gpus_and_the_time_of_the_last_measurement(scripted, monkeypatch, capsys):
    words = [*SMALL, "objective.max_drop_ratio=0"]
    scripted(lambda sets: trial(7.0))
    with monkeypatch.context() as patch:
        patch.setattr(searching, "processor_name", lambda: "NVIDIA A100-SXM4-80GB")
        patch.setattr(torch.cuda, "is_available", lambda: True)
        search(*words, options=lambda *_: [])
    plans = []
    for more in ([], ["--device", "h800"]):
        assert cli.main(["plan", str(CONFIG), *words, "--json", *more]) == 0
        plans.append(json.loads(capsys.readouterr().out))
    assert plans[0]["machines"]["device"]["name"] == "A100 80GB"
    assert plans[0]["seconds_per_step"] == 7.0 and plans[1]["measured"] is None


@pytest.mark.usefixtures("group")
def test_a_wrong_gradient_is_told_from_another_order_of_sums(tmp_path):
    def take(name, *words, steps=1):
        (tmp_path / name).mkdir()
        config = for_trials(program.load(CONFIG, [*PLANTED, *words])[1], tmp_path / name)
        config = on_made_up_data(config, tmp_path / name, processes=1)
        return take_trial(config, freeze_encoder=False, seconds=0.0, steps=steps)

    first = take("first", "backbone.way=lean", steps=None)
    assert beyond_rounding(take("right", "backbone.way=lean", f"{ZERO}=0"), first) is None
    assert "gradient" in beyond_rounding(take("wrong", "backbone.way=wrong"), first)


@pytest.mark.parametrize(("steps", "best"), [(100, {}), (1000, {RECOMPUTED: "none"})])
def test_an_option_must_earn_back_its_slow_start(steps, best, scripted):
    scripted(lambda sets: replace(trial(0.5), start_up=200) if RECOMPUTED in sets else trial(1.0))
    assert search(f"steps={steps}").best == best


@pytest.mark.usefixtures("group")
def test_a_trial_meets_every_number_of_dropped_groups_before_it_is_timed(tmp_path, monkeypatch):
    dropped, forward = [], VAETrainer._forward

    def noted(self, batch, **options):
        dropped.append((micro_batch := forward(self, batch, **options)).dropped)
        return micro_batch

    monkeypatch.setattr(VAETrainer, "_forward", noted)
    words = ["data.buckets=[{frames: 17, height: 32, width: 32, batch: 1}]", "data.slots=1"]
    config = for_trials(program.load(CONFIG, [*SMALL, *words, "objective.drop=batch"])[1], tmp_path)
    config = on_made_up_data(config, tmp_path, processes=1)
    warm_up = len(take_trial(config, freeze_encoder=False, seconds=0.0, steps=1).numbers["mse"])
    assert set(dropped[:warm_up]) == {0, 1, 2, 3, 4} and 0 in dropped[warm_up:]


@pytest.mark.matrix
@pytest.mark.timeout(900)
def test_two_processes_reject_a_wrong_option_and_survive_a_crash_and_a_hang(monkeypatch):
    monkeypatch.setattr(search_module, "LEAST_PATIENCE", 10.0)
    ways = [{"backbone.way": way} for way in ("wrong", "crash", "hang")]
    right = {"backbone.way": "lean", ZERO: 3, "engine.overlap": True, RECOMPUTED: "all"}
    found = search(*PLANTED, options=lambda *_: [Option([*ways, right])], seconds=0.0)
    _, wrong, crash, hang, lean = found.rows
    assert wrong.verdict.startswith("dropped: the gradient of the vae's")
    assert crash.verdict == "dropped: crashes with signal 9"
    assert hang.verdict.startswith("dropped: hangs")
    assert lean.seconds is not None and found.best in ({}, right)
