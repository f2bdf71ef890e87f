"""A VAE's training process loads the code that it needs, and little else."""

import json
import subprocess
import sys

import pytest

from pvvae.vae.trainer import VAETrainer
from stages import program
from tests.processes import ROOT

MOST_LINES = 29_500
"""Lines of the project's files that the process has loaded when training ends."""
MOST_LINES_WITH_PLANS = 32_000
"""The same once it has counted FLOPs and planned a step, as it does on a GPU."""
MOST_FILES = 30
"""Files whose functions one training step calls, including those that read its clips."""
MOST_DATA_FILES = 8
FORBIDDEN = (
    *(f"pvvae/workflows/{name}/" for name in ("prepare", "evaluate", "artefacts", "report")),
    *(f"pvvae/workflows/{name}/" for name in ("pages", "study", "lab")),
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

from pvvae.workflows.plan import cost, flops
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


@pytest.mark.parametrize("backbone", ["vit", "cnn"])
def test_a_step_runs_through_few_files(backbone, overrides, group, monkeypatch):
    files, step = set(), VAETrainer.step

    def traced(*arguments):
        files.clear()  # only the last step counts, since the first one also opens the data
        sys.setprofile(lambda frame, event, _: files.add(frame.f_code.co_filename))
        try:
            return step(*arguments)
        finally:
            sys.setprofile(None)

    monkeypatch.setattr(VAETrainer, "step", traced)
    path = ROOT / f"configs/tiny/{backbone}/predictive.yaml"
    clips = "data.buckets=[{frames: 17, height: 32, width: 32, batch: 1}]"
    run, config = program.load(path, [*overrides, clips, "steps=3", "data.workers=0"])
    run(config)
    names = {name.removeprefix(f"{ROOT}/") for name in files}
    ours = sorted(name for name in names if name.startswith(("arch/", "pvvae/", "stages/")))
    assert {f"arch/{backbone}.py", "pvvae/data/shards/tars.py"} <= names
    assert len(ours) <= MOST_FILES, ours
    assert sum(name.startswith("pvvae/data/") for name in ours) <= MOST_DATA_FILES, ours


def test_training_loads_no_packing_denoiser_or_report_code(overrides, tmp_path):
    words = [tmp_path / "files.json", ROOT / "configs/tiny/vit/predictive.yaml", *overrides]
    subprocess.run([sys.executable, "-c", TRAINING, *words], cwd=ROOT, check=True)
    stages = json.loads((tmp_path / "files.json").read_text())
    for files, most in zip(stages, (MOST_LINES, MOST_LINES_WITH_PLANS), strict=True):
        names = [str((ROOT / file).resolve().relative_to(ROOT.resolve())) for file in files]
        assert [name for name in names if name.startswith(FORBIDDEN)] == []
        lines = sum(len((ROOT / name).read_text("utf-8").splitlines()) for name in names)
        print(f"{len(names)} files, {lines:,} lines")
        assert lines <= most
