"""Every registered denoiser learns from the given groups, and is given nothing of the future."""

from pathlib import Path

import pytest
import torch

from arch import registry
from arch.interface import DenoiserConfig
from pvvae import config as codec
from pvvae.data.latents.shards import (
    LatentDataset,
    channel_statistics,
    shard_path,
    write_shard,
    write_statistics,
)
from pvvae.denoiser import trainer
from pvvae.denoiser.generator import open_generator
from pvvae.denoiser.given_latents import encode_given_alone, with_encoded_prefixes
from pvvae.denoiser.rectified_flow import SamplerConfig, continuing, sample
from pvvae.errors import ConfigError
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.folder import read_metrics
from stages import latte
from tests.stages.flat_project import train

SHARED = {"num_classes": 0, "width": 32, "mlp_ratio": 2, "attention_backend": "auto"}
DENOISERS = {
    "latte": {"depth": 2, "heads": 2, "qk_norm": False, "mlp": "gelu", "positions": "rope"},
    "tube": {"groups": 2, "depth": 1, "heads": 0, "memory": 0, "memory_terms": 1}
    | {"warp": False, "gaussian": True},
}


def clips(count, *, seed):
    """Latents (N, 4, 2, 1, 1) whose second group is the first with its channels reversed."""
    first = torch.randn(count, 4, 1, 1, 1, generator=torch.Generator().manual_seed(seed))
    return torch.cat([first, first.flip(1)], dim=2)


def test_every_shipped_denoiser_is_tested_here():
    modules = {
        n: registry.lookup(DenoiserConfig, n).__module__ for n in registry.names(DenoiserConfig)
    }
    assert {name for name, module in modules.items() if module.startswith("arch.")} == {*DENOISERS}


@pytest.mark.parametrize("name", DENOISERS)
def test_a_denoiser_generates_the_future_that_follows_from_the_given_group(name, tmp_path, group):
    for seed, split in enumerate(("train", "held_out")):
        z, folder = clips(512, seed=seed), tmp_path / "latents" / split
        logvar, labels = torch.full_like(z, -20), torch.full((512,), -1)
        write_shard(shard_path(folder, 0), mean=z, logvar=logvar, labels=labels)
        write_statistics(folder, channel_statistics(folder), classes=[])
    plain = {
        "run": str(tmp_path / "run"),
        "latents": str(tmp_path / "latents"),
        "denoiser": {"name": name, "latent_channels": 4, **SHARED, **DENOISERS[name]},
        "history": 1.0,
        "steps": 200,
        "batch": 32,
        "slots": 1,
        "validation_clips": 8,
        "optimizer": {"lr": 1e-2, "warmup": 10, "schedule": "cosine"},
        "engine": {"zero_stage": 0, "precision": "fp32", "ema_decay": 0.9999, "ema_warmup": True},
    }
    latte.run(codec.decode(latte.Config, plain))
    generator = open_generator(tmp_path / "run")
    z = generator.scale.normalize(clips(64, seed=2))
    velocity = continuing(generator.denoiser(), z[:, :, :1])
    noise = torch.randn(z.shape, generator=torch.Generator().manual_seed(3))
    made = sample(lambda x, time: velocity(x, time, None), noise, SamplerConfig(steps=10))
    # Ignoring or copying the given group gives an error of 2, and a validation loss above 1.5.
    assert (made - z)[:, :, 1].square().mean() < 0.2
    assert read_metrics(tmp_path / "run", "held_out")[-1]["flow"] < 0.5


@pytest.fixture
def full_attention(project):
    """A VAE in runs/full whose encoder sees the whole clip."""
    backbone = "backbone={like: 'box:lapped_vit', attention: full}"
    train("vae", "run=runs/full", "init=null", backbone, "steps=2", "optimizer.lr=0.03")

    return open_vae("runs/full").backbone


def test_training_encodes_the_given_frames_alone_if_the_encoder_is_not_causal(
    full_attention, monkeypatch
):
    x = torch.randn(1, 3, 9, 32, 32, generator=torch.Generator().manual_seed(0)).clamp(-1, 1)
    x = torch.cat([x, torch.cat([x[:, :, :5], -x[:, :, 5:]], dim=2)])  # two futures of one past
    z = full_attention.encode(x).mean
    assert not torch.allclose(z[0, :, :2], z[1, :, :2], atol=1e-4)
    given = with_encoded_prefixes(full_attention, z, torch.tensor([2, 2]), pixels=x)
    assert torch.equal(given[0, :, :2], given[1, :, :2]) and torch.equal(given[:, :, 2], z[:, :, 2])

    had_pixels = []

    def noted(backbone, z, known, *, pixels):
        had_pixels.append(pixels is not None)
        return with_encoded_prefixes(backbone, z, known, pixels=pixels)

    monkeypatch.setattr(trainer, "with_encoded_prefixes", noted)
    train("latents", "run=runs/leaking", "vae=runs/full")
    online = "{vae: runs/full, train: data, frames: 9, height: 32, width: 32}"
    for number, latents in enumerate(("runs/latents", "runs/leaking", online)):
        train("latte", f"run={Path('runs', str(number))}", f"latents={latents}", "steps=1")
    assert had_pixels == [False, True]  # the causal VAE's latents are used as they are

    stored = encode_given_alone(full_attention, x, known=2).mean
    torch.testing.assert_close(stored, given, rtol=0, atol=1e-4)
    train("latents", "run=runs/known", "vae=runs/full", "known=2")
    (alone, *_), (whole, *_) = (
        LatentDataset(Path("runs", name, "train"))[0] for name in ("known", "leaking")
    )
    assert not torch.equal(alone[:, :2], whole[:, :2]) and torch.equal(alone[:, 2], whole[:, 2])
    for groups, encoded_again in (("[2]", []), ("[1, 2]", [False])):
        had_pixels.clear()
        keys = (f"history_groups={groups}", "latents=runs/known", "steps=1")
        train("latte", f"run=runs/given{len(groups)}", *keys)
        assert had_pixels == encoded_again


def test_given_frames_are_not_taken_as_they_are_when_their_encoder_is_gone(full_attention):
    train("latents", "run=runs/leaking", "vae=runs/full")
    Path("runs/full").rename("elsewhere")
    with pytest.raises(ConfigError, match=r"^history: the given frames need the VAE.*put it back"):
        train("latte", "run=runs/new", "latents=runs/leaking", "steps=1")
