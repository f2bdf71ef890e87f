"""Formulas for statistics of latents: VIV, correlation with motion, LDS, CDS and straightness."""

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

import numpy as np
import torch
from numpy.typing import NDArray
from scipy.stats import rankdata
from torch import Tensor

from pvvae.errors import ConfigError
from pvvae.metrics.intervals import BLOCKS, ConfidenceInterval, jackknife_interval

# --- VIV, from a factored covariance

LatentBatches = Callable[[], Iterable[Tensor]]
"""Normalised latents (N, c, t, h, w) of clips, batch by batch; every call begins anew and gives the
same."""
ITERATIONS = 5
"""Rounds of flip-flop, as in the supplement of arXiv 2606.03578."""
FLOOR = 1e-6
"""Smallest eigenvalue that is inverted, relative to the mean one. Ours: clips of float32 leave
rounding errors of 1e-14 in place of the zeros of a channel that is never used."""
MOST_CELLS = 1024
"""Cells of a frame up to which VIV has an interval. Ours: twenty matrices of 1024 x 1024 in float64
are 168 MB; a frame of 512 x 512 at stride 16 has that many cells."""


@dataclass(frozen=True)
class FactoredCovariance:
    """Sigma = Sigma_time (x) Sigma_space (x) Sigma_channels, scaled to the true total variance.

    VIV is the velocity's irreducible variance of "Diffusing in the Right Space" (arXiv 2606.03578,
    Eq. 1 to 6): how much of rectified flow's velocity stays unknown to the best denoiser, for
    Gaussian latents. Theirs is of images, with factors for space and channels; the factor for time
    is ours.
    """

    time: Tensor
    """(t,) eigenvalues, largest first; they sum to t."""
    space: Tensor
    """(h w,) eigenvalues, largest first; they sum to h w."""
    channels: Tensor
    """(c,) eigenvalues, largest first; they sum to c."""
    variance: float
    """Mean variance of an element."""
    viv: float
    """pi / 2 times the mean over elements of sqrt(lambda): 1.57 where latents are white."""
    interval: ConfidenceInterval | None
    """VIV's 95% interval over clips; None below three clips or above ``MOST_CELLS`` cells."""
    clips: int

    @property
    def elements(self) -> int:
        """How many numbers a latent has: VIV of latents of other sizes is not comparable."""
        return len(self.time) * len(self.space) * len(self.channels)

    @property
    def by_size(self) -> float:
        """VIV times the root of the number of elements (nVIV): a fixed number of directions that
        vary makes VIV fall with that root."""
        return self.viv * math.sqrt(self.elements)


def factored_covariance(batches: LatentBatches) -> FactoredCovariance:
    """Fit the three factors by flip-flop (Dutilleul 1999): each in turn, the others whitened away.

    All clips are one class: the mean of each element over them is taken away first. The interval
    leaves out one of twenty blocks of clips at a time, with the whitening of all clips kept.

    Raises:
        ConfigError: with fewer than two clips.
    """
    mean, count = _mean_over_clips(batches)
    if count < 2:
        raise ConfigError(f"a covariance needs two clips or more, got {count}")

    def centred() -> Iterable[Tensor]:
        return (_tensor3(z) - mean for z in batches())

    sides = mean.shape  # (t, s, c)
    factors = [torch.eye(side, dtype=torch.float64) for side in sides]
    for _ in range(ITERATIONS):
        for axis in range(3):
            roots = [_inverse_root(factor) for factor in factors]
            total = torch.zeros_like(factors[axis])
            for z in centred():
                total += _scatter(z, roots, axis)
            factors[axis] = _unit_trace(total)
    rows = _block_rows(centred, factors, count=count, sides=sides)
    eigenvalues, variance = _spectra(rows, sides)
    viv = _viv(eigenvalues, variance)
    interval = None
    if count >= 3 and sides[1] <= MOST_CELLS:
        interval = jackknife_interval(viv, lambda kept: _viv(*_spectra(kept, sides)), rows, seed=0)
    time, space, channels = eigenvalues
    return FactoredCovariance(time, space, channels, variance, viv, interval, count)


def _tensor3(z: Tensor) -> Tensor:
    """(N, c, t, h, w) -> (N, t, h w, c), float64."""
    return z.double().flatten(3).permute(0, 2, 3, 1)


def _mean_over_clips(batches: LatentBatches) -> tuple[Tensor, int]:
    """(t, h w, c) mean over clips, and how many there are."""
    total, count = torch.zeros((), dtype=torch.float64), 0
    for z in batches():
        total = total + _tensor3(z).sum(dim=0)
        count += len(z)
    return total / max(count, 1), count


def _inverse_root(factor: Tensor) -> Tensor:
    values, axes = torch.linalg.eigh(factor)
    values = values.clamp_min(FLOOR * float(values.mean()))
    root: Tensor = (axes * values.rsqrt()) @ axes.mT
    return root


def _scatter(z: Tensor, roots: list[Tensor], axis: int) -> Tensor:
    """Sum of outer products along one axis of z (N, t, s, c), whitened along the other two."""
    for other in range(3):
        if other != axis:
            z = torch.movedim(torch.movedim(z, other + 1, -1) @ roots[other], -1, other + 1)
    flat = torch.movedim(z, axis + 1, 0).flatten(1)
    return flat @ flat.mT


def _unit_trace(total: Tensor) -> Tensor:
    """Scaled so that the mean eigenvalue is 1; the identity where nothing varies."""
    trace = float(total.trace())
    if not trace > 0:
        return torch.eye(len(total), dtype=total.dtype)
    return total * (len(total) / trace)


def _block_rows(
    centred: Callable[[], Iterable[Tensor]], factors: list[Tensor], *, count: int, sides: torch.Size
) -> Tensor:
    """Sums (blocks, t t + s s + c c + 2) per jackknife block: scatters, squares and clip count.

    They add up over blocks, so that what is left without a block follows from the others.
    """
    roots = [_inverse_root(factor) for factor in factors]
    blocks = min(BLOCKS, count) if sides[1] <= MOST_CELLS else 1
    rows = torch.zeros(blocks, sum(side * side for side in sides) + 2, dtype=torch.float64)
    seen = 0
    for z in centred():
        for clip in z:
            one = clip[None]
            parts = [_scatter(one, roots, axis).flatten() for axis in range(3)]
            ends = torch.tensor([float(one.square().sum()), 1.0], dtype=torch.float64)
            rows[seen * blocks // count] += torch.cat([*parts, ends])
            seen += 1
    return rows


def _spectra(rows: Tensor, sides: torch.Size) -> tuple[list[Tensor], float]:
    """Eigenvalues of the factors, largest first, and the mean variance of an element."""
    total = rows.sum(dim=0)
    found = []
    parts = torch.split(total[:-2], [n * n for n in sides])
    for side, part in zip(sides, parts, strict=True):
        values = torch.linalg.eigvalsh(_unit_trace(part.reshape(side, side)))
        found.append(values.flip(0).clamp_min(0.0))
    squares, clips = float(total[-2]), float(total[-1])
    return found, squares / (max(clips - 1.0, 1.0) * math.prod(sides))


def _viv(eigenvalues: list[Tensor], variance: float) -> float:
    roots = math.prod(float(values.sqrt().mean()) for values in eigenvalues)
    return math.pi / 2 * math.sqrt(variance) * roots


# --- Correlation with optical flow


def motion_of_cells(speed: NDArray[np.float32], *, time: int, space: int) -> NDArray[np.float32]:
    """Mean speed (t - 1, h, w) of the pixels and frames that each cell of later groups covers.

    Args:
        speed: (T - 1, H, W) pixels that each pixel of frame k moves until frame k + 1.
        time: frames of a group; group g covers the moves into its frames.
        space: the VAE's spatial stride.
    """
    moves, height, width = speed.shape
    cells = speed.reshape(moves // time, time, height // space, space, width // space, space)
    found: NDArray[np.float32] = cells.mean(axis=(1, 3, 5))
    return found


def motion_matches(z: Tensor, motion: Tensor) -> Mapping[str, float]:
    """Correlate one clip's latents with its motion, over all latent frames but the first.

    ``activation``: of the length of the normalised latent; ``change``: of the length of its change
    since the group before; each Pearson's and Spearman's. NaN where one of the two is constant.

    The paper shows "activation patterns strongly aligned with optical flow" (section 4.3, Figure 4)
    without a number; these measures are ours.

    Args:
        z: (c, t, h, w), normalised channel by channel.
        motion: (t - 1, h, w) of :func:`motion_of_cells`.
    """
    z = z.double()
    strength = torch.linalg.vector_norm(z[:, 1:], dim=0)
    change = torch.linalg.vector_norm(z.diff(dim=1), dim=0)
    moves = motion.double().flatten().numpy()
    found = {}
    for name, values in (("activation", strength), ("change", change)):
        flat = values.flatten().cpu().numpy()
        found[f"{name}_pearson"] = _correlation(flat, moves)
        found[f"{name}_spearman"] = _correlation(rankdata(flat), rankdata(moves))
    return found


def _correlation(a: NDArray[np.float64], b: NDArray[np.float64]) -> float:
    if np.ptp(a) == 0 or np.ptp(b) == 0:
        return float("nan")
    a, b = a - a.mean(), b - b.mean()
    scale = float(np.sqrt((a * a).sum() * (b * b).sum()))
    return float((a * b).sum()) / scale


# --- LDS and CDS

NEAR, FAR = 24.0, 96.0
"""Distances up to which cells are near and from which on they are far."""
RING = 16.0
"""The width in pixels of the distance bins between ``NEAR`` and ``FAR``."""
SHORT_SIDE = 256


@dataclass(frozen=True)
class NeighbourCosines:
    """LDS and CDS: cosine similarity of near and far cells; NaN if a frame has too few cells.

    Defined by iREPA (End2End-Diffusion/iREPA, issue 6) for 256 x 256 images. The mean of a frame's
    cells is taken away first, else what all cells share makes every pair alike. Distances are
    pixels of a frame whose shorter side is 256, whatever the frame's own size: that rule is ours.
    """

    lds: Tensor
    """(N,) mean cosine of near pairs less that of far pairs: higher is more local."""
    cds: Tensor
    """(N,) minus the slope of the rings' mean cosine over distance, for 100 pixels."""


def neighbour_cosines(z: Tensor, *, stride: int, short_side: int) -> NeighbourCosines:
    """LDS and CDS of clips (N, c, t, h, w), mean over the groups of each.

    Args:
        z: normalised latents.
        stride: the VAE's spatial stride.
        short_side: pixels of a frame's shorter side.
    """
    tokens = z.double().flatten(3).permute(0, 2, 3, 1)  # (N, t, h w, c)
    tokens = torch.nn.functional.normalize(tokens - tokens.mean(dim=2, keepdim=True), dim=-1)
    cosines = (tokens @ tokens.mT).mean(dim=1)  # (N, h w, h w)
    apart = _distances(z.shape[3], z.shape[4]) * (stride * SHORT_SIDE / short_side)
    pairs = ~torch.eye(len(apart), dtype=torch.bool)
    lds = _mean_over_pairs(cosines, (apart <= NEAR) & pairs) - _mean_over_pairs(
        cosines, apart >= FAR
    )
    edges = torch.arange(NEAR, FAR - RING + 1, RING)
    middles, means = [], []
    for edge in edges.tolist():
        inside = (apart >= edge) & (apart < edge + RING)
        if inside.any():
            middles.append(float(apart[inside].mean()))
            means.append(_mean_over_pairs(cosines, inside))
    if len(means) < 2:
        return NeighbourCosines(lds, torch.full_like(lds, torch.nan))
    at = torch.tensor(middles, dtype=torch.float64)
    weights = (at - at.mean()) / (at - at.mean()).square().sum()  # of least squares
    slope = (torch.stack(means, dim=1) * weights).sum(dim=1)
    return NeighbourCosines(lds, -100.0 * slope)


def _distances(rows: int, columns: int) -> Tensor:
    """The distances (h w, h w) between all pairs of latent cells, in cells."""
    y, x = torch.meshgrid(torch.arange(rows), torch.arange(columns), indexing="ij")
    places = torch.stack([y.flatten(), x.flatten()], dim=1).double()
    return torch.cdist(places, places)


def _mean_over_pairs(cosines: Tensor, chosen: Tensor) -> Tensor:
    """Each clip's mean cosine (N,) over the chosen pairs of cells; NaN if there are none."""
    return (cosines * chosen).sum(dim=(1, 2)) / chosen.sum()


# --- Straightness of paths


class PathShape:
    """Straightness and efficiency of paths that come point by point; keeps three points of each.

    Straightness and efficiency predict gFID with r = .83 and .90 over image tokenizers where the
    path is a trained denoiser's ("Diffusing in the Right Space", arXiv 2606.03578).
    """

    def __init__(self, start: Tensor) -> None:
        """``start``: (N, ...) first point of every path."""
        self._start = self._last = start.detach().flatten(1).clone()
        self._step: Tensor | None = None
        self._length = torch.zeros(len(start), dtype=torch.float64)
        self._cosines = torch.zeros_like(self._length)
        self._turns = 0

    def add(self, point: Tensor) -> None:
        """The next point (N, ...) of every path, which may be overwritten afterwards."""
        here = point.detach().flatten(1).clone()
        step = (here - self._last).double()
        self._length += torch.linalg.vector_norm(step, dim=1).cpu()
        if self._step is not None:
            self._cosines += torch.nn.functional.cosine_similarity(self._step, step, dim=1).cpu()
            self._turns += 1
        self._last, self._step = here, step

    @property
    def straightness(self) -> Tensor:
        """(N,) mean cosine between one step and the next: 1 is a straight line; NaN below two."""
        turns = float(self._turns) if self._turns else torch.nan
        return self._cosines / turns

    @property
    def efficiency(self) -> Tensor:
        """(N,) distance between the ends over the path's length: 1 is a straight line."""
        whole = (self._last - self._start).double()
        distance: Tensor = torch.linalg.vector_norm(whole, dim=1).cpu()
        return distance / self._length


def time_path(z: Tensor) -> PathShape:
    """The path of clips (N, c, t, h, w) from group to group."""
    path = PathShape(z[:, :, 0])
    for group in range(1, z.shape[2]):
        path.add(z[:, :, group])
    return path
