"""Distributions of the flow's time in training, and the time shift by latent dimension.

Time is 0 at the data and 1 at noise, as in :mod:`pvvae.denoiser.rectified_flow`. Esser et al. (SD3,
arXiv 2403.03206) introduced the shift for higher resolutions. RAE (arXiv 2510.11690) lets it grow
with the number of elements in an image's latent, including channels.
"""

import math
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import TypeVar

import torch
from torch import Tensor

from arch.ranges import Count

Time = TypeVar("Time", float, Tensor)


def uniform_times(generator: torch.Generator, n: int) -> Tensor:
    """(n,) float32 times from U[0, 1), as in the rectified flow paper; on the CPU."""
    return torch.rand(n, generator=generator)


def logit_normal_times(generator: torch.Generator, n: int) -> Tensor:
    """(n,) float32 times from sigmoid(N(0, 1)), as in SD3, favouring the middle; on the CPU."""
    return torch.randn(n, generator=generator).sigmoid()


TIME_LAWS: dict[str, Callable[[torch.Generator, int], Tensor]] = {
    "uniform": uniform_times,
    "logit_normal": logit_normal_times,
}
"""The distributions of training times, by name."""


def shift_of(shape: Sequence[int], *, base: Count | None) -> float:
    """The shift s = sqrt(d / base) for a latent (c, t, h, w) of d elements; 1 if base is None.

    RAE counts an image's channels and positions; counting a video's groups too is our extension.
    The paper's t4 s16 c64 of 17 x 256 x 256 has d = 81,920, so s = 4.47 at RAE's base of 4,096.
    """
    return math.sqrt(math.prod(shape) / base) if base is not None else 1.0


def shifted(time: Time, shift: float) -> Time:
    """s t / (1 + (s - 1) t) for s = ``shift``. An s above 1 moves times towards noise.

    The map is increasing and fixes 0 and 1. The form below keeps 1 exact in floating point.
    """
    return time / (time + (1 - time) / shift)


def grid(steps: int, *, shift: float) -> list[tuple[float, float]]:
    """The (current, next) times of a sampler's steps from 1 to 0: uniform, then shifted."""
    times = torch.linspace(1, 0, steps + 1, dtype=torch.float64).tolist()
    return list(pairwise(times if shift == 1 else [shifted(time, shift) for time in times]))
