"""docs/own-network.md works as it is written, whenever the network's files are edited."""

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import torch
import yaml

from arch import registry
from launchers import cli
from launchers.slurm.queue import JOBS, read_jobs
from launchers.studies import local
from launchers.studies.attempt import Ended
from pvvae import runs
from pvvae.autoencoder import Autoencoder
from pvvae.errors import ConfigError
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import read_metrics
from pvvae.study.outcomes import read_outcomes
from tests.launchers.studies.in_process import in_this_process
from tests.launchers.studies.own_network import block, edit, written
from tests.support.processes import ROOT, run_python
from tests.support.standalone import outputs_without_pvvae

PAGE = (ROOT / "docs/own-network.md").read_text()
STUDY = [
    *shlex.split(block("own-network.md", "Compare, edit and export it", "bash"))[1:],
    *(
        "equal=steps",
        "measures.lpips=null",
        "measures.pca_lpips=null",
        "rebuilt.controls=false",
        "steps=2",
        "optimizer.warmup=1",
        "held_out.clips=2",
        "num=2",
    ),
    *("seeds=[0, 1]", "--pilot", "--no-check"),
]
FOLDER = Path("runs/mine")


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    registry.discover()
    monkeypatch.setattr(registry, "_members", {family: {} for family in registry._members})
    for name, text in re.findall(r"`(\w+\.\w+)`:\n\n```\w+\n(.*?)```", PAGE, re.S):
        Path(name).write_text(text)


def stage(*words, **variables):
    return run_python(["-m", "stages", *words], env=variables, folder=Path.cwd())


def activations(model):
    return {type(one).__name__ for one in model.modules()} & {"SiLU", "GELU"}


def vaes():
    """The activations of each row's VAEs."""
    found = {}
    for one in read_outcomes(FOLDER):
        assert one.values and not one.stale
        found.setdefault(one.arm["backbone"], []).extend(
            activations(load_vae(Path(one.runs["vae"])))
        )
    return found


@pytest.mark.timeout(900)  # it takes half the usual limit on an idle machine
@pytest.mark.usefixtures("group")
def test_the_page_works_with_an_edit_between_two_seeds(monkeypatch, tmp_path, told):
    def attempt(task, asked, *, processes, environment):
        if task.seed == 1 and "SiLU" in Path("blocks.py").read_text():
            edit("blocks.py", "SiLU", "GELU")
        if "mine" not in task.folder.name:
            return in_this_process(task, asked, processes=processes, environment=environment)
        ended = stage(asked.command(task).config, *asked.command(task).overrides)
        assert ended.returncode == 0, ended.stderr
        return Ended(task=task, seconds=1.0, status=0, failed="")

    monkeypatch.setattr(local, "attempt", attempt)
    assert cli.main(STUDY) == 0
    assert vaes()["mine"] == ["SiLU", "SiLU"]
    before, first = written(FOLDER), {(*o.arm.values(), o.seed): o for o in read_outcomes(FOLDER)}

    assert re.search("row 'mine, seed 0' and 1 more .* blocks.py has changed", told(*STUDY))
    assert cli.main([*STUDY, *re.search("`(--rerun.*?)`", PAGE)[1].split()]) == 0
    assert {"mine": ["GELU"] * 2, "mine (silu)": ["SiLU"] * 2}.items() < vaes().items()
    assert before.items() < written(FOLDER).items() and len(written(FOLDER)) == len(before) + 6
    kept = [one for one in read_outcomes(FOLDER) if one.arm["backbone"] == "mine (silu)"]
    assert [one.values for one in kept] == [first["mine", seed].values for seed in (0, 1)]
    for page in ("study.md", "index.html"):
        assert re.search(r"(?m)^-.*SiLU.*\n\+.*GELU", (FOLDER / page).read_text())

    assert cli.main([*STUDY, "--seeds", "2", "--only", "silu"]) == 0
    assert vaes()["mine (silu)"] == ["SiLU"] * 3
    rows = runs.load(FOLDER).filter(stage="predictive")["row"].to_list()
    assert (rows.count("mine"), rows.count("mine (silu)")) == (2, 3)

    Path("blocks.py").unlink()
    run = shutil.move(kept[0].runs["vae"], tmp_path / "moved")
    export = shlex.split(re.search("pvvae (export .*)", PAGE)[1].replace("RUN", str(run)))
    assert cli.main(export) == 0
    x = torch.rand(1, 3, 5, 32, 32)
    (home := tmp_path / "elsewhere").mkdir()
    with torch.no_grad():
        expected = Autoencoder.from_pretrained(run)(x).sample
        assert torch.equal(Autoencoder.from_pretrained("vae")(x).sample, expected)
    assert torch.equal(outputs_without_pvvae(["vae"], x, home)[0], expected)


@pytest.mark.slurm
def test_jobs_that_wait_run_the_code_that_was_submitted(cluster, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    words = [word.replace("cnn, ", "") for word in STUDY]
    words += ["slurm.doctor=false", "slurm.cpus-per-task=1", "slurm.hold=true", "--slurm"]

    def submitted(*more):
        assert cli.main([*words, *more]) == 0
        return [record["job"] for record in read_jobs(FOLDER / JOBS)]

    def finish(jobs):
        cluster.tell("scontrol", "release", ",".join(jobs))
        for job in jobs:
            cluster.wait(job, "COMPLETED", "FAILED")

    jobs, blocks = submitted(), Path("blocks.py").read_text()
    Path("blocks.py").write_text("half an edit")
    finish(jobs)
    assert vaes() == {"mine": ["SiLU", "SiLU"]}
    Path("blocks.py").write_text(blocks.replace("SiLU", "GELU"))
    jobs = submitted("--rerun", "--keep", "silu", "--seeds", "0")
    Path("blocks.py").unlink()
    finish(jobs)
    rows = {(*one.arm.values(), one.seed): one for one in read_outcomes(FOLDER)}
    for row, used in {("mine", 0): "GELU", ("mine (silu)", 1): "SiLU"}.items():
        assert activations(load_vae(Path(rows[row].runs["vae"]))) == {used}
    assert "+    return nn.Sequential" in (FOLDER / "study.md").read_text()


NETWORK = ("plugins=[patches.py]", "backbone={name: patches, latent_channels: 8, width: 32}")
LONGER = ("optimizer.schedule=constant", "optimizer.warmup=1", "optimizer.lr=0.01")


def losses(run):
    return [line["mse"] for line in read_metrics(Path(run), "train")]


def test_a_run_resumes_from_its_copy_unless_the_edit_is_accepted(config):
    words = [config, *NETWORK, *LONGER]
    for run, steps in (("whole", 4), ("run", 2)):
        assert stage(*words, f"run={run}", f"steps={steps}").returncode == 0
    edit("blocks.py", "SiLU", "GELU")
    said = stage(*words, "run=run", "steps=3").stdout
    assert "keeps the code it began with, although the code of blocks.py has changed" in said

    Path("there").mkdir()
    shutil.copytree("run", "there/run")
    foreign = {"PVVAE_CACHE": "another"}
    refused = stage(*words, "run=there/run", "steps=4", **foreign)
    assert refused.returncode == 2 and "which you have not named" in refused.stderr
    Path("patches.py").rename("aside.py")
    assert stage("there/run/config.yaml", "run=there/run", "steps=4", **foreign).returncode == 0
    assert losses("there/run") == losses("whole")

    Path("aside.py").rename("patches.py")
    accepted = re.search(r"accept_data=\w+", said)[0]
    assert stage(*words, "run=run", "steps=4", accepted).returncode == 0
    assert losses("run")[:3] == losses("whole")[:3] and losses("run") != losses("whole")
    assert activations(load_vae(Path("run"))) == {"GELU"}


def test_a_metric_that_is_added_after_an_edit_scores_the_code_that_was_trained(config, unseen):
    def scores(run, *words):
        keys = ("vae=run", f"clips={unseen}", "height=32", "width=48", "num=2", "controls=false")
        ended = stage(
            "configs/shared/evaluate_reconstruction.yaml", *keys, "train=null", f"run={run}", *words
        )
        assert ended.returncode == 0, ended.stderr
        return json.loads(Path(run, "results.json").read_text())["metrics"]

    assert stage(config, *NETWORK, "run=run").returncode == 0
    before = scores("before")
    edit("blocks.py", "SiLU", "Sigmoid")
    Path("edges.py").write_text(block("evaluation.md", "Add a metric", "python"))
    metrics = yaml.safe_load(block("evaluation.md", "Add a metric", "yaml"))["metrics"]
    added = ("plugins=[patches.py, edges.py]", f"metrics={json.dumps(metrics)}")
    after = scores("after", *added)
    assert after["psnr"] == before["psnr"] and after.keys() > before.keys()


def test_an_export_from_someone_else_needs_consent(config, monkeypatch):
    assert stage(config, *NETWORK, "run=run").returncode == 0
    registry.load_plugin(Path("patches.py"))  # the unedited files must not stand in for the copy
    Autoencoder.from_pretrained("run").save_pretrained("sent")
    edit("sent/code_copy/blocks.py", "SiLU()", "GELU('tanh')")
    registry._members.clear()
    with pytest.raises(ConfigError, match=r"set PVVAE_TRUSTED_CODE=.*sent/code_copy"):
        Autoencoder.from_pretrained("sent")
    monkeypatch.setenv("PVVAE_TRUSTED_CODE", "sent")
    assert activations(Autoencoder.from_pretrained("sent")) == {"GELU"}


@pytest.mark.matrix
def test_a_run_keeps_its_version_of_arch(config, unseen, tmp_path, monkeypatch):
    for package in ("arch", "pvvae", "stages", "launchers"):
        ignored = shutil.ignore_patterns("models")
        shutil.copytree(ROOT / package, tmp_path / "clone" / package, ignore=ignored)
    (tmp_path / "clone/pvvae/pretrained/models").symlink_to(ROOT / "pvvae/pretrained/models")
    (tmp_path / "clone/configs").symlink_to(ROOT / "configs")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "clone"))

    def pvvae(*words):
        line = [sys.executable, "-m", "launchers", *map(str, words)]
        return subprocess.run(line, capture_output=True, text=True, check=False)

    def break_arch():
        with Path("clone/arch/interface.py").open("a") as file:
            file.write("\nPosterior.from_moments = None\n")

    words = ["train", config, *NETWORK, *LONGER, "run=run"]
    assert pvvae(*words).returncode == 0
    break_arch()
    resumed = pvvae(*words, "steps=3")
    assert resumed.returncode == 0 and "arch/interface.py has changed" in resumed.stdout
    assert len(losses("run")) == 3
    refused = pvvae("export", "run", "vae", "--format", "pretrained")
    assert "set PYTHON_PVVAE_ARCH=released" in refused.stderr
    keys = ("vae=run", f"train={unseen}", "height=32", "width=48", "num=2", "run=latents")
    encoded = pvvae("train", "configs/tiny/cnn/extract_latents.yaml", *keys, "held_out=null")
    assert encoded.returncode == 0, encoded.stderr
