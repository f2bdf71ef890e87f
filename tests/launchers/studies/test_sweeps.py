"""Each arm gets the best rate of a sweep on training videos, chosen once for all seeds."""

import json
import math
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from launchers import cli
from launchers.studies.attempt import MISTAKE, array_task, last_word, read_array_task
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.folder import read_config
from pvvae.study.outcomes import read_outcomes
from pvvae.study.runs import rate_choice
from pvvae.study.runs.journal import Attempt, Journal
from pvvae.study.runs.rate_choice import DIVERGED, choose, further_run
from pvvae.training import recovery
from pvvae.training.monitoring import alerts
from tests.launchers.conftest import PLUGIN
from tests.launchers.studies.in_process import run_in_this_process
from tests.launchers.studies.on_slurm import arrays

RATES = [1e-4, 1e-3, 1e-2]


@pytest.fixture
def plain(plain):
    plain["stages"]["vae"]["sweep"] = {"rates": RATES, "share": 0.5}
    plain["stages"]["vae"]["set"] |= {"steps": 4, "optimizer.warmup": 2}
    plain["score_on"] = "all"  # without validation videos, a sweep sets training videos aside
    return plain


def of_stage(asked, stage):
    return [task for task in asked.expansion.tasks.values() if task.stage == stage]


def end(asked, task, psnr=None, failed="", **more):
    """Let a run of a sweep end with a score, or with a failure."""
    if failed:
        facts = {"address": task.address, "stage": task.stage, "run": str(task.folder)}
        Journal(asked.folder).add(Attempt(**facts, seconds=1.0, machine="", failed=failed))
        return
    write_json(task.folder / "finished.json", {})
    (task.folder / "config.yaml").write_text(yaml.safe_dump(dict(task.plain)))
    scores = {0: 99.0, 2: psnr}
    lines = [{"kind": "held_out", "step": step, "psnr": v, **more} for step, v in scores.items()]
    (task.folder / "metrics.jsonl").write_text("".join(f"{json.dumps(x)}\n" for x in lines))


def test_a_sweep_takes_its_share_is_run_once_an_arm_and_never_reads_the_held_out_clips(ask, packed):
    asked = ask(seeds=[3, 4])
    (split,), tried = of_stage(asked, "vae_split"), of_stage(asked, "vae_sweep")
    assert asked.command(split).words[:3] == ("data", "subset", str(packed))
    assert [task.plain["optimizer"]["lr"] for task in tried] == 2 * RATES
    for task in tried:
        config = asked.command(task).load()
        assert (config.steps, config.optimizer.warmup, config.seed) == (2, 1, 0)
        assert Path(config.data.train).parent == Path(config.data.held_out).parent == split.folder
    assert {t.address for t in tried} == {t.address for t in of_stage(ask(seeds=[0]), "vae_sweep")}


def test_the_default_grid_lies_around_the_cell_s_own_rate(ask, plain):
    plain["stages"]["vae"]["sweep"] = {}
    plain["factors"]["objective"]["baseline"]["vae"]["optimizer.lr"] = 4e-3
    assert ask().expansion.cells[0].runs["vae"].sweep.rates == (1e-3, 2e-3, 4e-3, 8e-3, 16e-3)


def test_cells_share_a_sweep_borrow_one_or_go_without(ask, plain):
    plain["factors"]["length"] = {"short": {}, "long": {"vae": {"steps": 8}}}
    plain["factors"]["objective"] |= {
        "borrowed": {"vae": {"rate_of": {"objective": "baseline"}}},
        "fixed": {"vae": {"rate_of": None}},
    }
    plain["claims"] = []
    asked = ask("stages.vae.sweep.by=[objective]", seeds=[0])
    found = {tuple(cell.arm.values()): cell.runs["vae"].sweep for cell in asked.expansion.cells}
    assert found["baseline", "long"] == found["baseline", "short"] == found["borrowed", "long"]
    assert found["baseline", "short"] != found["+ predictive", "short"]
    assert found["fixed", "long"] is None and len(of_stage(asked, "vae_sweep")) == 6


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("stages.vae.sweep.rates=[0.001]", "rates: needs at least two"),
        ("stages.vae.sweep.by=[objectiv]", "did you mean 'objective'"),
        ("factors.objective.baseline.vae.rate_of=other", "no value of factor 'objective' is"),
        ("factors.objective.baseline.vae.rate_of=baseline", "sets rate_of itself"),
        ("factors.objective.baseline.images={rate_of: baseline}", "in a stage with `sweep`"),
        ("stages.vae_sweep={command: pvvae doctor}", "a sweep needs this name"),
    ],
)
def test_a_sweep_that_cannot_be_run_is_refused(ask, word, message):
    with pytest.raises(ConfigError, match=message):
        ask(word)


@pytest.mark.parametrize("advice", [recovery.ADVICE, alerts.ADVICE])
def test_a_run_that_its_rate_has_ended_is_noted_as_diverged(tmp_path, advice):
    (tmp_path / "log").write_text(f"pvvae: {'long/' * 60}: it went wrong; {advice}\n")
    assert last_word(tmp_path / "log", MISTAKE).startswith(DIVERGED)


def test_a_diverged_rate_loses_but_another_failure_leaves_the_choice_open(ask):
    asked = ask(only="baseline")
    (low, middle, high), sweep = of_stage(asked, "vae_sweep"), of_stage(asked, "vae")[0].sweep
    end(asked, low, 20.0)
    end(asked, middle, 21.0)
    end(asked, high, failed="out of memory")
    with pytest.raises(ConfigError, match=f"{high.folder} is not complete"):
        choose(sweep, Journal(asked.folder))
    end(asked, high, failed=DIVERGED)
    choice = choose(sweep, Journal(asked.folder))
    assert (choice.rate, choice.scores, choice.edge) == (1e-3, (20.0, 21.0, None), "")
    shutil.rmtree(asked.folder / "runs")
    again = ask(only="baseline")
    assert not of_stage(again, "vae_sweep")
    assert again.command(of_stage(again, "vae")[0]).load().optimizer.lr == 1e-3


def test_a_sweep_is_as_long_as_its_stage_unless_it_is_quick(ask, plain):
    plain["stages"]["vae"]["sweep"] = {}
    plain["stages"]["vae"]["set"]["steps"] = 20
    for words, steps in (((), 20), (("quick_sweeps=true",), 4)):
        assert {task.plain["steps"] for task in of_stage(ask(*words), "vae_sweep")} == {steps}


def grown(asked, psnr_at):
    """Let a sweep's runs end with these scores, for as long as it asks for further ones."""
    tried, sweep = of_stage(asked, "vae_sweep"), of_stage(asked, "vae")[0].sweep
    runs = [(task.plain["optimizer"]["lr"], task) for task in tried]
    while runs:
        rate, task = runs.pop()
        end(asked, task, psnr_at(rate), failed="" if psnr_at(rate) else DIVERGED)
        if run := further_run(sweep, Journal(asked.folder)):
            runs.append((run.rate, replace(task, address=run.address, folder=run.folder)))
    return sweep


@pytest.mark.parametrize(
    ("psnr_at", "best", "ends"),
    [
        (lambda rate: 30 - abs(math.log10(rate) + 3), 1e-3, (1e-7, 1e-2)),
        (lambda rate: 30 - abs(math.log10(rate) + 8), 1e-8, (1e-9, 1e-6)),
        (lambda rate: 20.0 if rate < 1e-3 else None, 1e-4, (1e-7, 1e-3)),
        (lambda rate: 30 + math.log10(rate) if rate < 1e-7 else None, 1e-8, (1e-9, 1e-6)),
    ],
    ids=["higher", "lower", "equal scores", "all diverged"],
)
def test_a_sweep_grows_until_its_best_rate_is_inside(ask, psnr_at, best, ends):
    asked = ask("stages.vae.sweep.rates=[1e-7, 1e-6]", only="baseline")
    choice = choose(grown(asked, psnr_at), Journal(asked.folder))
    assert (choice.rate, choice.rates[0], choice.rates[-1]) == (best, *ends)


def test_at_its_limit_a_sweep_gives_no_rate(ask):
    asked = ask("stages.vae.sweep.rates=[1e-7, 2e-7]", only="baseline")
    sweep = grown(asked, lambda rate: 30 + math.log10(rate))
    with pytest.raises(ConfigError, match=r"1\.28e-05, is still the highest .* grown to 8 rates"):
        choose(sweep, Journal(asked.folder))


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize("limit", [6, 1])
def test_a_study_trains_only_at_a_rate_inside_its_sweep(ask, plain, monkeypatch, limit):
    run_in_this_process(monkeypatch)
    monkeypatch.setattr(rate_choice, "MOST_FURTHER", limit)
    del plain["factors"]["objective"]["baseline"], plain["claims"]
    plain["stages"]["vae"]["sweep"] = {"rates": [1e-4, 1e-3]}
    asked = ask()
    assert cli.main(["study", str(asked.path)]) == (limit == 1)
    first, second = read_outcomes(asked.folder)
    if limit == 1:
        assert "0.01, is still the highest" in first.failed
        assert not list(asked.folder.glob("runs/vae/[!.]*"))
        return
    choice = first.sweeps["vae"]
    assert choice == second.sweeps["vae"] and 1e-3 < choice.rate < choice.rates[-1]
    assert read_config(Path(first.runs["vae"]))["optimizer"]["lr"] == choice.rate
    tried = [read_config(run) for run in (asked.folder / "runs/vae_sweep").glob("[!.]*")]
    assert sorted(one["optimizer"]["lr"] for one in tried) == list(choice.rates)


def test_with_prediction_the_rate_that_learns_nothing_does_not_win(ask, plain):
    plain["quick_sweeps"] = True
    asked = ask(only="baseline")
    scores = [(20.0, 0.07), (19.0, 0.02), (10.0, 0.1)]
    for task, (psnr, error) in zip(of_stage(asked, "vae_sweep"), scores, strict=True):
        end(asked, task, psnr, prediction_mse=error)
    (plain,) = {task.sweep for task in of_stage(asked, "vae")}
    assert choose(plain, Journal(asked.folder)).rate == 1e-4
    again = ask("stages.vae.sweep.prediction=true", only="baseline")
    (sweep,) = {task.sweep for task in of_stage(again, "vae")}
    choice = choose(sweep, Journal(asked.folder))
    assert (choice.rate, choice.measure) == (1e-3, "mean_mse")
    assert choice.scores == pytest.approx((0.04, 0.0163, 0.1), abs=1e-4)
    assert of_stage(again, "vae")[0].address != of_stage(asked, "vae")[0].address


def test_a_job_waits_for_the_sweep_and_takes_its_rate_when_it_begins(ask, tmp_path, monkeypatch):
    asked = ask("quick_sweeps=true", only="baseline")
    after = {array.name: tuple(array.after) for array in arrays(asked)}
    assert (after["vae_sweep"], after["vae"]) == (("images", "vae_split"), ("images", "vae_sweep"))
    (tmp_path / "tasks").write_text(array_task(asked, of_stage(asked, "vae")[0]).line)
    monkeypatch.setenv("SLURM_ARRAY_TASK_ID", "0")
    for task in of_stage(asked, "vae_sweep"):
        end(asked, task, failed=DIVERGED)
    with pytest.raises(ConfigError, match=r"diverged at every rate, down to 0\.0001"):
        read_array_task(tmp_path / "tasks").write_config()
    end(asked, of_stage(asked, "vae_sweep")[0], 20.0)
    written = read_array_task(tmp_path / "tasks").write_config()
    assert yaml.safe_load(written.read_text())["optimizer"]["lr"] == 1e-4


@pytest.mark.usefixtures("group")
def test_a_quick_sweep_takes_a_rate_at_its_edge_and_the_page_says_so(ask, plain, monkeypatch):
    plain["quick_sweeps"] = True
    run_in_this_process(monkeypatch)
    del plain["factors"]["objective"]["baseline"], plain["claims"]
    asked = ask()
    assert cli.main(["study", str(asked.path)]) == 0
    outcomes = read_outcomes(asked.folder)
    for outcome in outcomes:
        scores = outcome.sweeps["vae"].scores
        assert scores[0] < scores[1] < scores[2]
        assert read_config(Path(outcome.runs["vae"]))["optimizer"]["lr"] == 1e-2
    (split,) = of_stage(asked, "vae_split")
    train, held = (
        ShardIndex.open(split.folder / s).column("source") for s in ("train", "held_out")
    )
    assert not set(train) & set(held)
    shutil.rmtree(asked.folder / "runs")  # stored outcomes make the page, and are not stale
    shutil.rmtree(asked.folder / "sweeps")
    assert cli.main(["study", str(asked.path), "--report"]) == 0
    page = (asked.folder / "study.md").read_text()
    assert "2 of 2 runs" in page and "0.01, is the highest that was tried" in page
    assert (asked.folder / "plots/sweep-vae.svg").is_file()


@pytest.mark.usefixtures("group")
def test_a_denoiser_is_swept_on_latents_of_the_split(ask, plain, packed, vae_run, monkeypatch):
    run_in_this_process(monkeypatch)
    clips = {"train": str(packed), "held_out": str(packed), "height": 32, "width": 48, "frames": 17}
    latte = {"denoiser": {"name": "toy"}, "batch": 2, "slots": 1, "steps": 4, "label_dropout": 0.0}
    latte |= {"validation_clips": 2, "optimizer": {"warmup": 0}, "engine": {"precision": "fp32"}}
    for stage, keys in {"extract_latents": clips | {"vae": str(vae_run)}, "latte": latte}.items():
        config = {"stage": stage, "plugins": [str(PLUGIN)], **keys}
        (vae_run.parent / f"{stage}.yaml").write_text(yaml.safe_dump(config))
    plain |= {"claims": [], "seeds": [0], "factors": {"only": {"one": {}}}, "quick_sweeps": True}
    plain["measures"] = {"flow": {"stage": "latte", "of": "held_out", "value": "flow"}}
    plain["stages"] = {
        "latents": {"config": str(vae_run.parent / "extract_latents.yaml")},
        "latte": {
            "config": str(vae_run.parent / "latte.yaml"),
            "set": {"latents": "$latents"},
            "sweep": {"rates": [1e-4, 1e-2]},
        },
    }
    asked = ask()
    assert cli.main(["study", str(asked.path)]) == 0
    (outcome,), (encoded,) = read_outcomes(asked.folder), of_stage(asked, "latte_latents")
    choice = outcome.sweeps["latte"]
    assert (
        choice.measure == "flow"
        and choice.rate == min(zip(choice.scores, choice.rates, strict=True))[1]
    )
    assert "latte_split" in read_config(encoded.folder)["held_out"]
    assert read_config(of_stage(asked, "latte_sweep")[0].folder)["latents"] == str(encoded.folder)
