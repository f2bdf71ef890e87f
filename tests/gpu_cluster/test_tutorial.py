"""The tutorial from ``doctor`` to ``export`` on the simulated cluster, as its page has it."""

import json
import re
import shlex
import shutil

import pytest
import yaml

from pvvae.data.prepare.sample_videos import sample_videos
from tests.gpu_cluster.cluster import SIMULATED, Site
from tests.support.processes import ROOT

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(5400)]

SITES = {
    "whole": Site(
        partition="OverSubscribe=EXCLUSIVE MaxTime=04:00:00", has_network=False, nodes_submit=False
    ),
    "shared": Site(qos="MaxSubmitJobsPerUser=6"),
}
"""Whole nodes for four hours, without a network or sbatch; and shared nodes with a short queue."""
TRAINING = ("image_pretrain", "predictive", "decoder_finetune", "latte")
SHORTER = ("steps=2", "num=2", "sampler.steps=2")
"""A stage without steps has a number of clips instead."""
REDUCED = {
    "size=mini": SHORTER,
    "size=base": (
        *("backbone.width=32", "backbone.heads=1", "denoiser.width=32", "denoiser.heads=1"),
        "discriminator.channels=2",
        *("height=32", "width=32", "held_out.height=32", "held_out.width=32"),
        "data.buckets=[{frames: 17, height: 32, width: 32, batch: 1}]",
        "image_pretrain.data.buckets=[{frames: 1, height: 32, width: 32, batch: 1}]",
        *(*SHORTER, "predictive.objective.gan_start=1"),
    ),
}
"""Words that follow a size: smaller widths, fewer pixels in a step, and fewer steps."""
TWO_PROCESSES = "slurm.gpus-per-node=2"


def tutorial():
    """The page's commands, from the first of pvvae on."""
    blocks = re.findall(r"```(?:ba)?sh\n(.*?)```", (ROOT / "docs/tutorial.md").read_text(), re.S)
    lines = [line for block in blocks for line in block.splitlines()]
    return lines[lines.index("pvvae doctor") :]


def reduced(line):
    for size, words in REDUCED.items():
        more = [TWO_PROCESSES] if "--slurm" in line else []
        line = line.replace(size, shlex.join([size, *words, *more]))
    return line


@pytest.mark.parametrize("site", SITES)
def test_the_tutorial_works_as_it_is_written(start, site):
    cluster = start(SITES[site])
    (cluster.home / "DIR").mkdir()
    for video in sample_videos():
        shutil.copy(video.path(), cluster.home / "DIR")
    lines, base = tutorial(), cluster.home / "runs/vit_base"
    assert lines[-1].startswith("pvvae export")
    said = cluster.shell(lines[0], check=False)[1]
    assert "slurm: rules" in said and not re.search(f"WRONG +{SIMULATED}", said)
    for line in lines[1:]:
        is_first_run = "size=base --slurm" in line and not base.exists()
        print(line, cluster.type(reduced(line)), sep="\n", flush=True)
        if is_first_run:
            cluster.run_out_of_time("runs/vit_base/predictive")
        cluster.wait_for_all()
        if "size=overfit" in line:
            check_overfitting_test(cluster)
    check_real_run(cluster, base)
    assert json.loads((cluster.home / "generator/model_index.json").read_text())


def check_overfitting_test(cluster):
    assert "the overfitting test passed" in cluster.logs(), cluster.logs()
    (folder,) = cluster.home.glob("runs/*overfit*")
    for stage in TRAINING:
        config = yaml.safe_load((folder / stage / "config.yaml").read_text())
        assert config["engine"]["precision"] == "bf16"
        assert config["optimizer"]["name"] == "adamw"  # as in the real run
        taken = cluster.gpus_taken_by((folder / stage).relative_to(cluster.home))
        assert sorted(node for node, _ in taken) == ["n1", "n2"]


def check_real_run(cluster, folder):
    logs = "".join(path.read_text() for path in sorted(folder.glob("slurm/*.log")))
    assert (folder / "report/index.html").is_file(), logs
    assert len(list(folder.glob("*/finished.json"))) == 8, logs
    assert "stopped and saved at step 1" in logs and "going on from step 1" in logs
    assert not re.search(rf"doctor: [n\d, ]+: {SIMULATED}", logs)
    assert len(cluster.gpus_taken_by("runs/vit_base/image_pretrain")) == 2
    assert yaml.safe_load((folder / "samples/config.yaml").read_text())["sampler"]["steps"] == 50
