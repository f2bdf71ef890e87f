"""The principal components of patches, and a prior for fitting them to few clips."""

import math
from collections.abc import Iterable

import torch
import torch.nn.functional as F
from torch import Tensor

from arch.latents import Stride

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
