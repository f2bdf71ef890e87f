"""The PCA baseline of a VAE: fitted to training clips, at the VAE's own latent shape."""

from collections.abc import Iterable, Sequence
from pathlib import Path

import torch
from torch import Tensor

from arch import registry
from arch.interface import Backbone, BackboneConfig
from pvvae import seeding
from pvvae.distributed.collectives import alive
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_folder import describe, is_published, read_folder, write_folder
from pvvae.run.folder import run_of

FOLDER = "baseline"
"""Where a run keeps its baseline, in the format of an exported VAE."""
FIT_CLIPS = 384
"""Maximum number of clips in a fit, which gives about 30,000 patches and takes seconds."""
FIT_CELLS, FIT_GROUPS = 4, 5
"""Latent cells a side and groups that a fit takes from each clip, which bounds its memory."""


def fit_crops(batches: Iterable[Tensor], backbone: Backbone) -> list[Tensor]:
    """A small random crop of each batch (B, 3, T, H, W), on the CPU."""
    side, frames = FIT_CELLS * backbone.stride.space, 1 + (FIT_GROUPS - 1) * backbone.stride.time
    generator = seeding.numpy_generator(0, "fit")
    crops = []
    for x in batches:
        top, left = (int(generator.integers(max(size - side, 0) + 1)) for size in x.shape[3:])
        crops.append(x[:, :, :frames, top : top + side, left : left + side].cpu().clone())
        alive()
    return crops


def write_baseline(run: Path, *, like: Backbone, clips: Sequence[Tensor]) -> None:
    """Fit a PCA with the latent shape of ``like`` to ``clips``, and store it in ``run``."""
    time, space = like.stride
    channels = min(like.latent_channels, 3 * time * space**2)
    config = registry.lookup(BackboneConfig, "pca")(latent_channels=channels, stride=(time, space))
    with torch.random.fork_rng(devices=[]):
        pca = config.build()
    pca.load_state_dict(pca.fitted_weights(clips))
    vae = PredictiveVAE(pca)
    write_folder(run / FOLDER, vae, describe(vae, config))


def read_baseline(run: Path) -> PredictiveVAE | None:
    """The baseline stored in ``run``, on the CPU; None if it has none."""
    run = run_of(run)
    if not is_published(run / FOLDER):
        return None
    with torch.random.fork_rng(devices=[]):
        return read_folder(run / FOLDER)[0].requires_grad_(False)
