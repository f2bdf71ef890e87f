"""Clips as grids of patches, and the patches' principal components and cosine transforms."""

import math
from collections.abc import Iterable
from typing import Any

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.latents import Stride, repeat_first
from arch.layers.devices import eager_on_cpu

# --- Clips (B, 3, T, H, W) and patches (B, t, h, w, values)

CLIP, PATCHES = "b c (t r) (h p) (w q)", "b t h w (c r p q)"
ROW = 4
"""Float32 values in the widest element that torch can copy, a complex128."""


def to_patches(x: Tensor, patch: Stride, *, first: bool = True) -> Tensor:
    """Cut a clip into patches. If it begins here (``first``), its first frame fills a group."""
    return _reordered(repeat_first(x, patch.time - 1) if first else x, CLIP, PATCHES, patch)


def from_patches(patches: Tensor, patch: Stride, *, first: bool = True) -> Tensor:
    """Invert :func:`to_patches`; the first frame is the mean of its group."""
    r = patch.time
    x = _reordered(patches, PATCHES, CLIP, patch)
    if not first:
        return x
    group, rest = torch.split(x, [r, x.shape[2] - r], dim=2)
    return torch.cat([group.mean(2, keepdim=True), rest], dim=2)


def merge(tokens: Tensor) -> Tensor:
    """Concatenate 2 x 2 neighbours: (B, t, 2h, 2w, D) -> (B, t, h, w, 4D)."""
    return rearrange(tokens, "b t (h p) (w q) d -> b t h w (p q d)", p=2, q=2)


def unmerge(tokens: Tensor) -> Tensor:
    """Invert :func:`merge`."""
    return rearrange(tokens, "b t h w (p q d) -> b t (h p) (w q) d", p=2, q=2)


def _reordered(x: Tensor, source: str, target: str, patch: Stride) -> Tensor:
    if eager_on_cpu(x) and patch.space == ROW:
        out: Tensor = _ByRows.apply(x, source, target, patch)  # type: ignore[no-untyped-call]
        return out
    return rearrange(x, f"{source} -> {target}", r=patch.time, p=patch.space, q=patch.space)


class _ByRows(torch.autograd.Function):
    """Copies each row of a patch as one element, which a CPU does three times as fast."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, source: str, target: str, patch: Stride) -> Tensor:
        ctx.inverse = target, source, patch
        if not x.is_contiguous() or x.storage_offset() % ROW:
            x = x.clone(memory_format=torch.contiguous_format)
        rows = x.view(-1).view(torch.complex128).view(*x.shape[:-1], x.shape[-1] // ROW)
        rows = rearrange(rows, f"{source} -> {target}", r=patch.time, p=ROW, q=1).contiguous()
        return rows.view(-1).view(x.dtype).view(*rows.shape[:-1], rows.shape[-1] * ROW)

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        return _reordered(grad, *ctx.inverse), None, None, None


# --- Principal components

PRIOR_CONTRAST = 0.01
"""Standard deviation of :func:`smooth_noise`: about one 8-bit level, so real detail dominates."""
EXACT_UP_TO = 768
"""Largest dimension for which a full eigendecomposition is always used."""


def smooth_noise(patch: Stride, *, patches: int) -> Tensor:
    """A faint, fixed clip of at least ``patches`` patches, with a 1/f spectrum.

    Fits include it. Where their clips are few or constant, the remaining components are then smooth
    patterns, much like a DCT's, instead of arbitrary vectors.
    """
    side = patch.space * math.ceil(math.sqrt(patches / 2))
    generator = torch.Generator().manual_seed(0)
    noise = torch.randn(1, 3, 1 + patch.time, side, side, generator=generator)
    noise = noise.mean(1, keepdim=True) + 0.2 * noise  # mostly grey
    noise = noise[:, :, :1] + 0.2 * noise.cumsum(2)  # mostly static
    frequency = torch.hypot(torch.fft.fftfreq(side)[:, None], torch.fft.rfftfreq(side))
    clip: Tensor = torch.fft.irfft2(torch.fft.rfft2(noise) / (frequency + 0.01), s=(side, side))
    return clip * (PRIOR_CONTRAST / clip.std())


def principal_components(batches: Iterable[Tensor], count: int) -> Tensor:
    """Orthonormal rows (count, D) that keep most of the energy of ``batches`` (..., D).

    They are not centred: pixels in [-1, 1] nearly are, and the first component takes the rest.
    """
    parts = [batch.flatten(0, -2) for batch in batches]
    size = parts[0].shape[1]
    subspace = None
    if size > max(EXACT_UP_TO, 4 * count):
        with torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(0)
            subspace = torch.svd_lowrank(torch.cat(parts), q=2 * count, niter=3)[2]
        parts = [part @ subspace for part in parts]
    moments = sum(part.double().T @ part.double() for part in parts)
    rows = torch.linalg.eigh(moments).eigenvectors.T.flip(0)[:count].float()
    if subspace is not None:
        rows = F.linear(rows, subspace)
    # A solver may return either sign.
    signed: Tensor = rows * rows.gather(1, rows.abs().argmax(1, keepdim=True)).sign()
    return signed


# --- The cosine transform

CORRELATION = 0.95
"""The assumed correlation of neighbouring pixels, from the literature on transform coding."""
CORRELATION_IN_TIME = 0.9
"""The assumed correlation of a pixel between adjacent frames. Ours: motion makes it lower."""
CORRELATION_OF_COLOURS = 0.9
"""The assumed red-green and green-blue correlation. Ours: natural pictures are mostly grey."""
DEVIATION = 0.5
"""Standard deviation of pixels in [-1, 1]. Ours: that of pictures that use most of the range."""


class PatchCosines(nn.Module):
    """Maps patches to their strongest DCT coefficients, each with a variance near 1, and back.

    Neighbouring pixels are alike, so a few slow cosines hold nearly all of a patch. Their variances
    come from the simplest model of video, a first-order Markov process along each axis, whose
    principal components are nearly these cosines (Ahmed, Natarajan and Rao, "Discrete Cosine
    Transform", 1974). Nothing here is trained or saved with a network's weights.
    """

    forwards: Tensor
    back: Tensor

    def __init__(self, patch: tuple[int, int, int], *, coefficients: int) -> None:
        """Build the matrices of the forward and the inverse transform.

        Args:
            patch: pixels along (time, height, width), whose values lie in the order (time, height,
                width, colour).
            coefficients: how many are kept, strongest first.

        Raises:
            ValueError: if a patch has fewer.
        """
        super().__init__()
        pixels = 3 * math.prod(patch)
        if coefficients > pixels:
            raise ValueError(f"a patch has {pixels} values, and so no {coefficients} coefficients")
        time, height, width = patch
        one = torch.ones(1, 1, dtype=torch.float64)
        cosines, variances = one, DEVIATION**2 * one[0]
        for length, correlation in (
            (time, CORRELATION_IN_TIME),
            (height, CORRELATION),
            (width, CORRELATION),
            (3, CORRELATION_OF_COLOURS),
        ):
            rows = _cosines(length)
            cosines = torch.kron(cosines, rows)
            variances = torch.kron(variances, _variances(rows, correlation))
        kept = variances.argsort(descending=True, stable=True)[:coefficients]
        sizes = variances[kept].sqrt()[:, None]
        self.register_buffer("forwards", (cosines[kept] / sizes).float(), persistent=False)
        self.register_buffer("back", (cosines[kept] * sizes).float(), persistent=False)

    def forward(self, pixels: Tensor) -> Tensor:
        """(..., pixels) -> (..., coefficients)."""
        return pixels @ self.forwards.T.to(pixels.dtype)

    def inverse(self, coefficients: Tensor) -> Tensor:
        """(..., coefficients) -> (..., pixels)."""
        return coefficients @ self.back.to(coefficients.dtype)


def _cosines(length: int) -> Tensor:
    """The orthonormal DCT-II matrix (length, length), lowest frequency first."""
    places = torch.arange(length, dtype=torch.float64)
    rows = torch.cos(math.pi / length * (places + 0.5) * places[:, None]) * math.sqrt(2 / length)
    return rows * torch.where(places == 0, math.sqrt(0.5), 1.0)[:, None]


def _variances(rows: Tensor, correlation: float) -> Tensor:
    """Variance of each cosine's coefficient, where neighbours have that correlation."""
    places = torch.arange(len(rows), dtype=torch.float64)
    covariance = correlation ** (places[:, None] - places).abs()
    return ((rows @ covariance) * rows).sum(dim=1)
