"""Clips beside the decoder's response to single components of their latents."""

from collections.abc import Sequence
from functools import partial

import numpy as np
import torch
from torch import Tensor

from pvvae import distributed
from pvvae.data.latents.metadata import LatentScale
from pvvae.data.video.pixels import to_uint8
from pvvae.data.video.video import Frames
from pvvae.lab.analysis.clips import AnalysedClips
from pvvae.lab.analysis.components import responses
from pvvae.lab.analysis.latents import AnalysedVAE, Sources, opened
from pvvae.lab.report.latents.pictures import Basis, Picture, bases_of, normalised
from pvvae.model import PredictiveVAE

MOST = 2
"""Clips shown of each VAE. Ours: every one is decoded seven times."""
GAIN = 2.0
"""How much stronger a difference is shown: the strongest are about half of the range. Ours."""


def component_pictures(
    found: Sequence[AnalysedVAE],
    sources: Sources,
    clips: AnalysedClips,
    *,
    shown: int,
    basis: Basis,
) -> list[Picture]:
    """The first clips, rebuilt by each VAE, beside the responses to the page's three colours.

    Raises:
        ConfigError: if a VAE cannot be had any more.
    """
    bases, made = bases_of(found, shared=basis == "shared"), []
    for one in found:
        decode = partial(_decoded, opened(sources, one.label), one.kept.scale())
        axes = torch.from_numpy(bases[one.label].axes).float()
        axes = axes[:, axes.abs().sum(dim=0) > 0]  # latents of fewer channels have fewer
        for number in range(min(shown, MOST, len(clips))):
            z = torch.from_numpy(normalised(one, [number])[0])
            whole, parts = responses(decode, z, axes)
            columns = {f"{one.label}, rebuilt": to_uint8(whole[None])[0]}
            for place, part in enumerate(parts, start=1):
                for what, change in (("content", part.content), ("motion", part.motion)):
                    columns[f"{place}, {what}: {_strength(change):z.1f}"] = _on_grey(change)
            made.append(Picture(f"{one.label}: {clips.title(number)}", columns))
    return made


def _decoded(vae: PredictiveVAE, scale: LatentScale, z: Tensor) -> Tensor:
    """Normalised latents as pixels, on the CPU."""
    return vae.backbone.decode(scale.denormalize(z).to(distributed.device())).cpu()


def _strength(change: Tensor) -> float:
    """Root mean square in levels of 255; pixels are in [-1, 1]."""
    return float(change.square().mean().sqrt()) * 127.5


def _on_grey(change: Tensor) -> Frames:
    """(C, T, H, W) -> (T, H, W, 3)."""
    shown: Frames = to_uint8((GAIN * change)[None])[0]
    return np.ascontiguousarray(shown)
