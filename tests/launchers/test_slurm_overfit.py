"""The shipped overfitting test, with each training job across both nodes of a real Slurm."""

import json
from pathlib import Path

import pytest

from launchers import cli
from tests.launchers.slurm_cluster import until
from tests.tiny import CONFIGS

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(3600)]


def test_it_passes_on_two_nodes(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    runs = Path("runs/vit_overfit")
    words = ["size=overfit", "seed=1", "slurm.gpus-per-node=0", "slurm.cpus-per-task=1"]
    assert cli.main(["pipeline", str(CONFIGS / "vit/pipeline.yaml"), *words, "--slurm"]) == 0

    def logs():
        return "".join(f"{log}:\n{log.read_text()}" for log in sorted(runs.glob("slurm/*.log")))

    until(lambda: not cluster.tell("squeue", "--noheader"), "all jobs to end", more=logs, times=20)
    assert "the overfitting test passed" in logs(), logs()
    for stage in ("image_pretrain", "predictive", "decoder_finetune", "latte"):
        assert json.loads((runs / stage / "provenance.json").read_text())["processes"] == 2
        assert (runs / stage / ".slurm/hosts").read_text() == "n1 slots=1\nn2 slots=1\n"
