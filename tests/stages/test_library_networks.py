"""The networks of diffusers in docs/examples/ train as they are written."""

import pytest
import torch

from launchers import cli
from pvvae.pretrained.runs import load_vae
from pvvae.testing import check_network
from stages import program
from tests.stages.curves import curve
from tests.support.processes import ROOT

pytestmark = pytest.mark.usefixtures("group")

EXAMPLES = sorted((ROOT / "docs/examples").glob("*.yaml"))
SHORT = (
    *("steps=6", "optimizer.warmup=0", "data.slots=1", "objective.weight_lpips=0"),
    *("objective.gan_start=4", "objective.drop=sample", "discriminator.layers=1"),
    "data.buckets=[{frames: 5, height: 16, width: 16, batch: 2}]",
    "held_out={clips: 2, frames: 5, height: 16, width: 16}",
    "loop={log_every: 1, evaluate_every: 6, checkpoint_every: 6}",
)


@pytest.fixture(params=EXAMPLES, ids=lambda path: path.stem)
def example(request, shards, tmp_path):
    data = [f"data.train={shards}/train", f"data.held_out={shards}/held_out"]
    return request.param, [*SHORT, *data, f"run={tmp_path}/run"]


def test_there_are_three_of_under_60_lines():
    lengths = [len(path.with_suffix(".py").read_text().splitlines()) for path in EXAMPLES]
    assert len(lengths) == 3
    assert max(lengths) < 60


def test_it_learns_with_an_adaptive_gan_and_its_weights_load(example, tmp_path):
    run, config = program.load(*example)
    run(config)
    before, after = curve(tmp_path / "run", "psnr", "held_out")
    assert after > before
    assert all(0 < scale < 1e4 for scale in curve(tmp_path / "run", "gan_scale"))
    backbone = load_vae(tmp_path / "run").backbone
    for frames in (1, 5, 9):
        x = torch.rand(1, 3, frames, 16, 32)
        assert backbone.decode(backbone.encode(x).mean).shape == x.shape


def test_debug_finds_no_problem_in_it(example, capsys):
    path, words = example
    status = cli.main(["debug", str(path), *words, "objective.drop=batch", "--overfit", "0"])
    assert (status, capsys.readouterr().out.endswith("Found no problems.\n")) == (0, True)


@pytest.mark.matrix
def test_it_keeps_the_rules_of_networks(example):
    check_network(program.load(*example)[1].backbone, tolerance=1e-4)
