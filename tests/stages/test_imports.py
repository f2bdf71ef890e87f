"""A VAE's training process loads the code that it needs, and little else."""

import json
import subprocess
import sys

import pytest

from tests.support.processes import ROOT

FORBIDDEN = (
    *(f"pvvae/{name}/" for name in ("data/prepare", "evaluate", "artefacts", "report")),
    *(f"pvvae/{name}/" for name in ("pages", "study", "lab")),
    *("pvvae/denoiser/", "pvvae/diffusers/", "launchers/"),
    *("arch/cnn.py", "arch/latte.py", "arch/wan.py", "arch/lapped/", "arch/peers/", "arch/tube/"),
)
TRAINING = """
import json, sys
from pathlib import Path
from stages.__main__ import main

def loaded():
    ours = ("arch", "pvvae", "stages", "launchers")
    return sorted({m.__file__ for n, m in list(sys.modules.items()) if n.split(".")[0] in ours})

out, path, *overrides = sys.argv[1:]
assert main([path, *overrides], check_first=True) == 0
trained = loaded()

from pvvae.plan import cost, flops
from pvvae.training.monitoring.throughput import DEVICES, MicroBatchWork
from stages import program

import stages.decoder_finetune, stages.image_pretrain

config = program.load(Path(path), overrides)[1]
assert flops.micro_batch_counter(config)(MicroBatchWork((1, 5, 32, 32))) > 0
cost.planned_step(config)
machines = cost.Machines(nodes=1, gpus=1, device=DEVICES["h800"], fraction=0.3)
assert cost.training_cost(config, machines, freeze_encoder=False, with_memory=False).hours > 0
Path(out).write_text(json.dumps([trained, loaded()]))
"""


@pytest.fixture
def overrides(shards, tmp_path, monkeypatch):
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    return [
        *(f"run={tmp_path / 'run'}", "steps=1", "init=null", "objective.weight_lpips=0"),
        *(f"data.train={shards / 'train'}", f"data.held_out={shards / 'held_out'}"),
        "data.buckets=[{frames: 5, height: 32, width: 32, batch: 1}]",
        "held_out={clips: 1, frames: 17, height: 32, width: 32}",
    ]


def test_training_loads_no_packing_denoiser_or_report_code(overrides, tmp_path):
    words = [tmp_path / "files.json", ROOT / "configs/tiny/vit/predictive.yaml", *overrides]
    subprocess.run([sys.executable, "-c", TRAINING, *words], cwd=ROOT, check=True)
    stages = json.loads((tmp_path / "files.json").read_text())
    for files in stages:
        names = [str((ROOT / file).resolve().relative_to(ROOT.resolve())) for file in files]
        assert [name for name in names if name.startswith(FORBIDDEN)] == []
