"""Errors of pixels: PSNR, SSIM, and the squared error on withheld frames or under a mask."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from statistics import fmean

import numpy as np
import torch
from einops import rearrange
from numpy.typing import NDArray
from torch import Tensor

from pvvae.errors import ConfigError
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.per_frame import check_pair
from pvvae.metrics.results import FRAME_PROTOCOL, Value

# --- Peak signal-to-noise ratio

_LEAST_ERROR = 1e-10
"""Caps PSNR at 100 dB, as the common video metric code does: an exact frame counts finitely."""
FLAT = 2.0
"""Mean distance in levels from a frame's median colour, below which it is flat. Ours: it allows for
a codec's noise or a small logo."""
EXACT = 99.99
"""The decibels of a frame that is identical on both sides."""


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


def trivial_frames(psnrs: Tensor, flat: Tensor) -> Tensor:
    """(T,) whether a PSNR leaves each frame out: it is flat, or identical on both sides."""
    return flat.cpu() | (psnrs.cpu() >= EXACT)


def counted_means(values: Sequence[Tensor], trivial: Sequence[Tensor]) -> list[float]:
    """The mean of each clip's values (T,) without its ``trivial`` frames.

    A clip that has no other frame is left out. If no clip has any, all frames count.
    """
    kept = [one.cpu()[~skip] for one, skip in zip(values, trivial, strict=True)]
    return [float(one.mean()) for one in (kept if any(map(len, kept)) else values) if len(one)]


def clip_psnrs(recon: Tensor, x: Tensor, *, frames: str = "nontrivial") -> Tensor:
    """(B,) the PSNR of each clip over its nontrivial ``frames``, or over ``all`` of them."""
    psnrs = frame_psnr(recon, x)
    if frames == "all":
        return psnrs.mean(1)
    levels = rearrange((255 * x).round().byte(), "b c t h w -> b t h w c").cpu().numpy()
    pairs = zip(psnrs, map(flat_frames, levels), strict=True)
    return psnrs.new_tensor([counted_means([p], [trivial_frames(p, f)])[0] for p, f in pairs])


def without_trivial(
    metrics: Mapping[str, Value],
    name: str,
    rows: Sequence[Mapping[str, Tensor]],
    *,
    seed: int,
    key: str = "psnr",
    frames: slice = np.s_[:],
) -> dict[str, Value]:
    """The PSNR ``name`` without flat or exact frames, if it has any, with a note on their number.

    Each row has a clip's PSNRs (1, T) under ``key``, and :func:`flat_frames` under ``flat``.
    """
    if name not in metrics:
        return {}
    psnrs = [row[key][0, frames] for row in rows]
    pairs = zip(psnrs, rows, strict=True)
    trivial = [trivial_frames(one, row["flat"][frames]) for one, row in pairs]
    count, total = sum(int(one.sum()) for one in trivial), sum(map(len, trivial))
    if count in (0, total):
        note = "every frame is black, flat or exact, which inflates PSNR"
        return {name: replace(metrics[name], note=note)} if count else {}
    means = counted_means(psnrs, trivial)
    note = f"the PSNR leaves out black, flat or exact frames ({count:,} of {total:,})"
    return {name: Value(value=fmean(means), interval=mean_interval(means, seed=seed), note=note)}


def psnr_protocol(rows: Sequence[Mapping[str, Tensor]]) -> dict[str, str]:
    """The protocol of a PSNR from :func:`without_trivial`; the usual one without flat frames."""
    flat = torch.cat([row["flat"] for row in rows])
    own = {"frames": "all but flat or exact ones"} if flat.any() and not flat.all() else {}
    return {**FRAME_PROTOCOL["psnr"], **own}


# --- Structural similarity

_WINDOW, _SIGMA = 11, 1.5  # Wang et al., "Image Quality Assessment" (2004), section III-C
_BELL = np.exp(-np.square(np.arange(_WINDOW) - _WINDOW // 2) / (2 * _SIGMA**2))
_WEIGHTS = (_BELL / _BELL.sum()).tolist()
_C1, _C2 = 0.01**2, 0.03**2  # its K1 and K2, for pixels of range 1

_CHUNK = {"cpu": 2**16, "cuda": 2**22}
"""Pixels per batch of SSIM. Ours: few enough for a CPU's cache, and more for a GPU."""


def frame_ssim(recon: Tensor, x: Tensor) -> Tensor:
    """SSIM of every frame: pixels (B, 3, T, H, W) in [0, 1] twice -> (B, T), float64.

    Mean over the windows that lie within the frame and over red, green and blue. On pixels in
    [-1, 1] it would be another number, even with the range set to 2: the mean enters it.

    Raises:
        ConfigError: if the clips differ in shape, leave [0, 1] or are smaller than the window.
    """
    check_pair(recon, x)
    if min(x.shape[3:]) < _WINDOW:
        raise ConfigError(f"SSIM needs frames of {_WINDOW} pixels a side, got {tuple(x.shape[3:])}")
    one, other = (rearrange(clip, "b c t h w -> (b t c) 1 h w") for clip in (recon, x))
    # float64: in float32 the difference of squares below is off by more than C2 in flat regions.
    planes = max(_CHUNK["cuda" if x.is_cuda else "cpu"] // one[0].numel(), 1)
    pairs = zip(torch.split(one, planes), torch.split(other, planes), strict=True)
    values = torch.cat([_ssim(*pair) for pair in pairs])
    channels: Tensor = rearrange(values, "(b t c) -> b t c", b=x.shape[0], c=x.shape[1])
    return channels.mean(dim=2)


def _ssim(one: Tensor, other: Tensor) -> Tensor:
    """SSIM (N,) of planes (N, 1, H, W)."""
    one, other = one.double(), other.double()
    # SSIM needs only the sum of the two variances, so four maps are blurred.
    maps = torch.cat((one, other, one.square() + other.square(), one * other), dim=1)
    mean1, mean2, squares, product = _blur(maps).unbind(dim=1)
    crossed, squared = mean1 * mean2, mean1.square() + mean2.square()
    likeness = (2 * crossed + _C1) * (2 * (product - crossed) + _C2)
    return (likeness / ((squared + _C1) * (squares - squared + _C2))).mean(dim=(1, 2))


def _blur(maps: Tensor) -> Tensor:
    """Gaussian mean of every full window: (N, K, H, W) -> (N, K, H - 10, W - 10)."""
    for dim in (2, 3):
        size = maps.shape[dim] - _WINDOW + 1
        total = maps.narrow(dim, 0, size) * _WEIGHTS[0]
        for offset in range(1, _WINDOW):
            # Shifted sums are four times as fast as a float64 convolution here.
            total.add_(maps.narrow(dim, offset, size), alpha=_WEIGHTS[offset])
        maps = total
    return maps


# --- Errors on withheld frames and under a mask


def prediction_error(recon: Tensor, x: Tensor, observed: Tensor | int) -> Tensor:
    """Mean squared error (B,), in float64, over the frames that were not observed.

    This is our definition of the "prediction accuracy" of Figure 5a.

    Args:
        recon, x: pixels (B, 3, T, H, W) in [0, 1].
        observed: number of leading frames the encoder was shown, for all clips or (B,).

    Raises:
        ConfigError: if a clip was observed whole, which leaves nothing to predict, or if the clips
            differ in shape or leave [0, 1].
    """
    check_pair(recon, x)
    errors = frame_errors(recon, x)  # (B, T)
    seen = torch.as_tensor(observed, device=errors.device).expand(len(errors))
    if seen.max() >= errors.shape[1]:
        raise ConfigError(f"observed must be less than {errors.shape[1]} frames, got {observed}")
    predicted = torch.arange(errors.shape[1], device=errors.device) >= seen[:, None]  # (B, T)
    return (errors * predicted).sum(dim=1) / predicted.sum(dim=1)


def marked_errors(recon: Tensor, x: Tensor, marked: Tensor) -> Tensor:
    """Mean squared error of the marked pixels of each frame: -> (B, T), float64.

    NaN where a frame has none of them. A mean over frames counts every pixel once where it weighs
    frames by :func:`marked_share`.

    Args:
        recon, x: pixels (B, 3, T, H, W) in [0, 1].
        marked: (B, T, H, W), bool.

    Raises:
        ConfigError: if the clips differ in shape or leave [0, 1].
    """
    check_pair(recon, x)
    errors = (recon.double() - x.double()).square().mean(dim=1)  # (B, T, H, W)
    return (errors * marked).sum(dim=(2, 3)) / marked.sum(dim=(2, 3))


def marked_share(marked: Tensor) -> Tensor:
    """(B, T) part of each frame's pixels that is marked, float64."""
    return marked.double().mean(dim=(2, 3))
