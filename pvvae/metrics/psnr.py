"""Peak signal-to-noise ratio."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from statistics import fmean

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.per_frame import check_pair
from pvvae.metrics.results import Value

_LEAST_ERROR = 1e-10
"""Caps PSNR at 100 dB, as the common video metric code does: an exact frame counts finitely."""
FLAT = 2.0
"""Mean distance in levels from a frame's median colour, below which it is flat. Ours: it allows for
a codec's noise or a small logo."""
LEAST_INFLATION = 0.1
"""Decibels that flat or exact frames must add to a PSNR to be mentioned. Ours."""
NONTRIVIAL = "_nontrivial"
"""Ends the name of a PSNR without flat or exact frames."""


def frame_psnr(recon: Tensor, x: Tensor) -> Tensor:
    """PSNR in dB of every frame: pixels (B, 3, T, H, W) in [0, 1] twice -> (B, T), float64.

    Averaged frame by frame, as the papers do; pooling the error over a clip first reads lower.

    Raises:
        ConfigError: if the clips differ in shape or leave [0, 1].
    """
    check_pair(recon, x)
    return -10.0 * torch.log10(frame_errors(recon, x).clamp_min(_LEAST_ERROR))


def frame_errors(recon: Tensor, x: Tensor) -> Tensor:
    """Mean squared error of every frame: (B, C, T, H, W) twice -> (B, T), float64."""
    return (recon.double() - x.double()).square().mean(dim=(1, 3, 4))


def flat_frames(clip: NDArray[np.uint8]) -> Tensor:
    """(T,) whether each frame of (T, H, W, C) has nearly one colour, such as black or white."""
    step = min(clip.shape[1:3]) // 64 | 1  # odd, so that it meets every phase of a fine pattern
    levels = torch.from_numpy(clip[:, ::step, ::step].astype(np.float32)).flatten(1, 2)
    return (levels - levels.median(dim=1, keepdim=True).values).abs().mean(dim=1).amax(1) < FLAT


def inflation(psnrs: Sequence[Tensor], flat: Sequence[Tensor], *, seed: int = 0) -> Value | None:
    """The PSNR without flat or exact frames, with a note that says so; None if they add little.

    Args:
        psnrs: (T,) of each clip.
        flat: :func:`flat_frames` of each clip's source.
        seed: of the interval.
    """
    clips = [one.cpu() for one in psnrs]
    kept = [one[~skip.cpu() & (one < 99.99)] for one, skip in zip(clips, flat, strict=True)]
    frames, means = sum(map(len, clips)), [float(one.mean()) for one in kept if len(one)]
    if not means:
        return Value(value=None, note="every frame is black, flat or exact, which inflates PSNR")
    psnr = fmean(means)
    if fmean(float(one.mean()) for one in clips if len(one)) - psnr < LEAST_INFLATION:
        return None
    return Value(
        value=psnr,
        interval=mean_interval(means, seed=seed),
        note=f"black, flat or exact frames ({frames - sum(map(len, kept)):,} of {frames:,}) "
        f"inflate the PSNR, which is {psnr:.2f} dB without them",
    )


def with_inflation(
    metrics: Mapping[str, Value],
    name: str,
    rows: Sequence[Mapping[str, Tensor]],
    *,
    seed: int,
    key: str = "psnr",
    frames: slice = np.s_[:],
) -> dict[str, Value]:
    """The metric ``name`` with a note, and its value without flat or exact frames; or nothing.

    Each row has a clip's PSNRs (1, T) under ``key``. Rows of earlier releases lack ``flat`` (T,).
    """
    if name not in metrics or not all("flat" in row for row in rows):
        return {}
    psnrs, flat = [row[key][0, frames] for row in rows], [row["flat"][frames] for row in rows]
    if (found := inflation(psnrs, flat, seed=seed)) is None:
        return {}
    rest = {} if found.value is None else {name + NONTRIVIAL: replace(found, note=None)}
    return {name: replace(metrics[name], note=found.note), **rest}
