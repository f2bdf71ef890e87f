"""A CNN of another stride trains through DeepSpeed, and its exports follow that stride."""

import math
from pathlib import Path

import pytest
import torch

from launchers import cli
from pvvae import config as codec
from pvvae.autoencoder import Autoencoder
from pvvae.config.overrides import write_override
from pvvae.pretrained.baseline import read_baseline
from pvvae.run.folder import read_metrics
from tests.arch.strided_cnn import STRIDES, strided
from tests.stages.short import run_stage


def trained(stride, shards, runs):
    backbone = codec.encode(strided(*stride))
    config = run_stage(
        "predictive",
        shards,
        runs,
        *(write_override(f"backbone.{key}", value) for key, value in backbone.items()),
        *("init=null", "steps=1", "discriminator=null", "optimizer.warmup=0"),
        *("objective.weight_gan=0", "objective.weight_lpips=0"),
        arch="cnn",
    )
    return Path(config.run)


@pytest.mark.parametrize("stride", STRIDES, ids=str)
def test_every_stride_takes_a_step_and_is_validated(stride, shards, tmp_path, group, capsys):
    run = trained(stride, shards, tmp_path)
    (step,), (before, after) = read_metrics(run, "train"), read_metrics(run, "held_out")
    assert 0 < step["gradient_norm"] < math.inf and after["mse"] != before["mse"]
    assert read_baseline(run).backbone.stride == stride
    start, end = (line["predicted_displacement_explained"] for line in (before, after))
    said = f"{end:z.2f} of the moving points' displacement (step 0: {start:z.2f}, frozen frame: 0)"
    assert "predicted_motion_explained" in after and "track_error" not in after
    assert said in capsys.readouterr().err and "flow_error" not in after


def test_exports_and_tiles_follow_the_stride(shards, tmp_path, group):
    run = trained((8, 8), shards, tmp_path)
    x = torch.rand(1, 3, 9, 24, 40, generator=torch.Generator().manual_seed(0)) * 2 - 1
    expected = Autoencoder.from_run(run)(x).sample
    for name, format in (("vae.safetensors", "safetensors"), ("folder", "pretrained")):
        assert cli.main(["export", str(run), str(tmp_path / name), "--format", format]) == 0
        vae = Autoencoder.from_pretrained(tmp_path / name)
        assert (vae.config.scale_factor_temporal, vae.config.scale_factor_spatial) == (8, 8)
        assert torch.equal(vae(x).sample, expected)
    vae.enable_tiling(24, 8)
    z = vae.encode(x).latent_dist.mean
    assert z.shape == (1, 4, 2, 3, 5) and vae.decode(z).sample.shape == x.shape
