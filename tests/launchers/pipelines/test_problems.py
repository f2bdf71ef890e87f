"""The check before a pipeline starts, and its table."""

import errno
import fcntl
import os
import shutil
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from launchers import cli
from launchers.jobs.command import ConsoleCommand, StageCommand
from launchers.pipelines import costs
from launchers.pipelines import problems as problems_module
from launchers.pipelines.costs import Place, job_costs, place_of
from launchers.pipelines.pipeline import read_pipeline
from launchers.slurm.client import Node, gpus_in
from launchers.slurm.site import Partition, Site
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.plan import cost as cost_module
from pvvae.pretrained import hub_cache
from pvvae.training.monitoring.gpus import DEVICES
from tests.support.processes import ROOT

GPUS = {"nodes": 1, "gpus-per-node": 2}


@pytest.fixture(autouse=True)
def started(tmp_path, monkeypatch):
    """The commands that were given; none of them runs."""
    given = []
    monkeypatch.chdir(tmp_path)
    for kind in (StageCommand, ConsoleCommand):
        monkeypatch.setattr(kind, "run", lambda command: given.append(command) or 0)
    return given


def written(*commands, slurm=None):
    data = {"folder": "runs", "result": "x", "commands": list(commands), "slurm": slurm or {}}
    Path("pipeline.yaml").write_text(yaml.safe_dump(data))
    return "pipeline.yaml"


def problems(error):
    return [line.removeprefix("problem: ") for line in error.splitlines() if "problem: " in line]


def test_all_problems_are_listed_at_once_and_nothing_starts(config, started, monkeypatch, capsys):
    def offline(source):
        raise ConfigError(f"{source.name}: cannot be downloaded")

    monkeypatch.setattr(problems_module, "load", offline)
    Path("broken").mkdir()
    Path("broken/a.mp4").write_text("no video")
    path = written(
        "pvvae data prepare broken data/a",
        f"pvvae train {config} run=runs/a data.train=data/a/train objective.weight_lpips=1",
        f"pvvae train {config} run=runs/b data.train=gone data.held_out=gone init=runs/typo",
        f"pvvae train {config} run=runs/c init=runs/a data.train=broken",
        f"pvvae train {config} run=runs/d steps=0",
    )
    assert cli.main(["pipeline", path]) == 2
    error = capsys.readouterr().err
    beginnings = [
        "broken: none of its 1 files can be used; a.mp4: ",
        "runs/c: ",
        f"{config}: steps: ",
        "runs/typo: no such folder; train it first, or change predictive.init",
        "gone: no such folder; make it with `pvvae data prepare`, or change predictive.data.",
        "LPIPS, VGG16: cannot be downloaded",
    ]
    for line, beginning in zip(problems(error), beginnings, strict=True):
        assert line.startswith(beginning)
    assert error.endswith("pvvae: nothing was started, because of the 6 problems above\n")
    assert not started and not Path("runs").exists()


def test_a_missing_text_encoder_is_told_and_downloaded_only_if_all_else_is_right(
    monkeypatch, started, capsys
):
    monkeypatch.setattr(hub_cache, "cached_copy", lambda *_, **__: None)
    keys = "run=runs/a text.model=google/flan-t5-small denoiser.num_classes=0"
    pipeline = read_pipeline(Path(written(f"pvvae train {ROOT}/configs/cnn/latte.yaml {keys}")))
    jobs = job_costs(pipeline, place := Place(device=None))

    def about_text(*, fetch):
        found = problems_module.problems_of(pipeline, jobs, place, fetch=fetch)
        return [one.text for one in found if one.text.startswith("text.model")]

    (offline,) = about_text(fetch=False)
    assert "not in the cache" in offline and "unset PVVAE_OFFLINE" in offline
    monkeypatch.setattr(hub_cache, "fetch", pytest.fail)
    monkeypatch.delenv("PVVAE_OFFLINE")
    assert not about_text(fetch=False) and not about_text(fetch=True)
    assert "needs a download of 0.3 GB to /" in "".join(capsys.readouterr())


def test_a_dry_run_goes_on_despite_missing_data_and_no_check_starts(config, started, told, capsys):
    path = written(f"pvvae train {config} run=runs/a data.train=gone")
    assert told("pipeline", path).startswith("gone: no such folder")
    assert cli.main(["pipeline", path, "--dry-run"]) == 0
    said = capsys.readouterr()
    assert [line.split()[0] for line in said.out.splitlines()[:3]] == ["Job", "runs/a", "total"]
    assert len(problems(said.err)) == 1 and not started
    assert cli.main(["pipeline", path, "--no-check"]) == 0 and started


def test_what_earlier_commands_make_is_present_and_what_is_finished_needs_nothing(
    config, videos, started
):
    write_json(Path("runs/old/finished.json"), {})
    data = "data.train=data/a/train data.held_out=data/a/held_out"
    path = written(
        f"pvvae train {config} run=runs/old data.train=gone",
        f"pvvae data prepare {videos} data/a --short-side 48",
        f"pvvae train {config} run=runs/a {data}",
        f"pvvae train {config} run=runs/b init=runs/a",
    )
    assert cli.main(["pipeline", path]) == 0
    assert len(started) == 3


def test_the_papers_pipeline_passes_its_check_on_prepared_videos(shards, started):
    pipeline = f"{ROOT}/configs/vit/pipeline.yaml"
    assert cli.main(["pipeline", pipeline, f"videos={shards}", "size=tiny"]) == 0
    assert any("decoder_finetune" in str(command) for command in started)


def test_a_teacher_that_an_earlier_job_trains_is_not_called_missing(config, started, capsys):
    path = written(
        f"pvvae train {config} run=runs/a", f"pvvae train {config} run=runs/b teacher=runs/a"
    )
    assert cli.main(["pipeline", path]) == 0
    said = "".join(capsys.readouterr())
    assert "yet to train its teacher" in said and "no such run folder" not in said
    assert len(started) == 2


def test_a_full_disk_is_refused_and_a_tight_one_is_a_warning(config, monkeypatch, told, capsys):
    path = written(f"pvvae train {config} run=runs/a")
    (job,) = job_costs(read_pipeline(Path(path)), Place(device=None))
    usage = SimpleNamespace(total=10**12, free=job.cost.least_disk - 1)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    assert "the jobs write up to" in told("pipeline", path)
    usage.free = job.cost.disk - 1
    assert cli.main(["pipeline", path]) == 0
    assert capsys.readouterr().err.startswith("warning: ")


@pytest.mark.parametrize("is_known", [True, False])
def test_too_little_memory_is_certain_only_where_the_gpu_is_known(is_known, config):
    pipeline = read_pipeline(Path(written(f"pvvae train {config} run=runs/a", slurm=GPUS)))
    place = Place(device=replace(DEVICES["4090"], memory=1000), slurm=GPUS, is_known=is_known)
    (found,) = problems_module.problems_of(pipeline, job_costs(pipeline, place), place, fetch=False)
    assert found.text.startswith("runs/a: needs ") and found.is_certain is is_known


@pytest.mark.parametrize(
    ("options", "listed", "name", "is_known"),
    [
        ({"gres": "gpu:a100:8"}, "", "A100 80GB", True),
        (GPUS, "gpu:rtx4090:4(S:0)\ngpu:a40:2\n(null)", "A40", True),
        (GPUS, "gpu:rtx4090:4\ngpu:8", "H800", False),
    ],
)
def test_the_gpu_is_what_the_options_or_the_partition_name(
    options, listed, name, is_known, monkeypatch
):
    nodes = (Node(name="n", cpus=8, memory=1, gpus=gpus_in(g), gres=g) for g in listed.split())
    site = Site(partitions=(Partition(name="gpu", is_default=True, nodes=tuple(nodes)),))
    monkeypatch.setattr(costs, "read_site", lambda: site)
    place = place_of(read_pipeline(Path(written(slurm=options))), slurm=True, dry_run=False)
    assert (place.device.name, place.is_known) == (name, is_known)


def test_a_plan_is_made_once_for_each_kind_of_work(config, tmp_path, monkeypatch):
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    made, real = [], cost_module.stage_of
    monkeypatch.setattr(cost_module, "stage_of", lambda *a, **k: made.append(a) or real(*a, **k))
    runs = (f"pvvae train {config} run={words}" for words in ("a", "b", "c steps=4"))
    place = Place(device=DEVICES["h800"], slurm=GPUS)
    a, b, c = (job.cost for job in job_costs(read_pipeline(Path(written(*runs))), place))
    assert a == b and c.hours > a.hours and len(made) == 2


def test_stages_are_planned_from_the_networks_that_earlier_ones_will_train(videos):
    words = [f"videos={videos}", "size=tiny", "generate.num=10"]
    pipeline = read_pipeline(ROOT / "configs/vit/pipeline.yaml", words)
    jobs = {one.job.label: one for one in job_costs(pipeline, Place(device=None))}
    assert not any(one.note or one.job.problem for one in jobs.values())
    latents = jobs["latents"].job.config
    assert jobs["samples"].cost.disk == 10 * 17 * latents.height * latents.width * 3
    # Four clips and their mirror images; two moments of 16 channels in float16.
    cells = 5 * (latents.height // 16) * (latents.width // 16)
    assert jobs["latents"].cost.disk == 8 * 2 * 16 * 2 * cells


@pytest.mark.parametrize("fault", ["data", "weights", "quota", "locks"])
def test_a_study_refuses_what_a_pipeline_refuses(fault, config, monkeypatch, told):
    def failing(error):
        def fail(*_):
            raise error

        return fail

    used = 100 if fault == "quota" else 0
    for name, body in {
        "sbatch": "exit 1",
        "lfs": f"echo ' /scratch {used}* 0 {used} - 5 0 0'",
    }.items():
        Path(name).write_text(f"#!/bin/sh\n{body}\n")
        Path(name).chmod(0o755)
    monkeypatch.setenv("PATH", os.getcwd())
    monkeypatch.setattr(problems_module, "load", failing(ConfigError("cannot be downloaded")))
    if fault == "locks":
        monkeypatch.setattr(fcntl, "flock", failing(OSError(errno.ENOLCK, "No locks")))
    keys = {"data": {"data": {"train": "gone"}}, "weights": {"objective": {"weight_lpips": 1}}}
    Path("a.yaml").write_text(yaml.safe_dump({"extends": str(config), **keys.get(fault, {})}))
    Path("study.yaml").write_text(
        "{title: A, folder: study, seeds: [0], stages: {vae: {config: a.yaml}}, "
        "factors: {a: {b: {}}}, measures: {psnr: {stage: vae, of: held_out, value: psnr}}}"
    )
    line = told("pipeline", written("pvvae train a.yaml"), "--slurm")
    assert told("study", "study.yaml", "--slurm") == line and not line.startswith("sbatch")
