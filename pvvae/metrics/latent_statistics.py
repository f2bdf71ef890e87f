"""Statistics of latents: temporal distance, effective rank, spectra and linear similarity."""

import math
from dataclasses import dataclass
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from scipy.fft import dctn
from torch import Tensor

from pvvae.errors import ConfigError

# --- Latent Temporal Distance (LTD; section 4.3, Figure 5c and d)


def latent_distance(z: Tensor) -> Tensor:
    """Mean L2 distance between latents k groups apart: (N, c, t, h, w) -> (N, t - 1), k = 1..t - 1.

    The distance is that of the vectors of c channels at one cell, averaged over the cells and over
    all pairs (i, i + k). The paper says only "average L2 distance"; taken per cell it does not grow
    with the frame size. Its scale is the latents': compare models on latents normalised channel by
    channel, or by ``Distances.normalised``.

    Raises:
        ConfigError: if the clips have a single group, which has no interval.
    """
    if z.dim() != 5 or z.shape[2] < 2:
        raise ConfigError(f"latents must be (N, c, t, h, w) with t >= 2, got {tuple(z.shape)}")
    z = z.double()
    columns = []
    for interval in range(1, z.shape[2]):
        steps = z[:, :, interval:] - z[:, :, :-interval]  # (N, c, t - k, h, w)
        columns.append(torch.linalg.vector_norm(steps, dim=1).mean(dim=(1, 2, 3)))
    return torch.stack(columns, dim=1)


@dataclass(frozen=True, kw_only=True)
class Distances:
    """Latent temporal distances (LTD). The lists have one entry for each interval k = 1..t - 1."""

    raw: list[float]
    """LTD(k): mean over clips."""

    normalised: list[float]
    """LTD(k) / LTD(1), Figure 5d; NaN if nothing moved."""

    adjacent: NDArray[np.float64]
    """LTD(1) of every clip, whose histogram is Figure 5c."""

    adjacent_median: float
    """Median of ``adjacent``: lower is smoother."""

    num_clips: int


class LatentDistance:
    """Accumulates the latent temporal distance over clips. Batching does not change the result."""

    def __init__(self) -> None:
        self.clips: list[NDArray[np.float64]] = []

    def update(self, z: Tensor) -> Tensor:
        """Measure latents (N, c, t, h, w) and return their distances (N, t - 1)."""
        values = latent_distance(z)
        self.add(values)
        return values

    def add(self, values: Tensor) -> None:
        """Take distances (N, t - 1) measured elsewhere, e.g. gathered from another process.

        Raises:
            ConfigError: if the clips have another length than those before, or if a distance is
                not finite.
        """
        rows = values.detach().double().cpu().numpy()
        if not np.isfinite(rows).all():
            raise ConfigError("latents must be finite, some distances are NaN or infinite")
        if self.clips and rows.shape[1] != len(self.clips[0]):
            raise ConfigError(
                f"clips have {rows.shape[1]} intervals, those before {len(self.clips[0])}"
            )
        self.clips.extend(rows)

    def compute(self) -> Distances:
        """The raw and normalised distances of all clips so far, as plotted in Figure 5.

        Raises:
            ConfigError: if there were no clips.
        """
        if not self.clips:
            raise ConfigError("no latents were measured")
        table = np.stack(self.clips)  # (N, t - 1)
        raw = [math.fsum(column) / len(table) for column in table.T]
        return Distances(
            raw=raw,
            normalised=[value / raw[0] if raw[0] else math.nan for value in raw],
            adjacent=table[:, 0],
            adjacent_median=float(np.median(table[:, 0])),
            num_clips=len(table),
        )


# --- Effective rank and frequency spectra

Energy = NDArray[np.float64]
RHOS = (0.25, 0.5)
"""Shares of the highest frequency beyond which SEC counts ("Diffusing in the Right Space", arXiv
2606.03578, Eq. 9)."""
BINS = 16
"""Rings of frequencies that spectra are compared in, as Spectrum Matching's public code has."""


def effective_rank(eigenvalues: Tensor) -> float:
    """(sum of lambda) squared over the sum of lambda squared: n for n equal ones, 1 for one alone.

    NaN where all are zero.
    """
    values = eigenvalues.double()
    return float(values.sum().square() / values.square().sum())


def spectrum_facts(eigenvalues: Tensor) -> dict[str, Any]:
    """Summarise eigenvalues (n,): effective rank, condition number, share of the largest tenth.

    ``condition`` is None where the smallest eigenvalue is 0.
    """
    values = eigenvalues.double().sort(descending=True).values
    tenth = max(1, len(values) // 10)
    smallest = float(values[-1])
    return {
        "effective_rank": effective_rank(values),
        "condition": float(values[0]) / smallest if smallest > 0 else None,
        "largest_tenth": float(values[:tenth].sum() / values.sum()),
        "eigenvalues": values.tolist(),
    }


def dct_energy(maps: Tensor | NDArray[np.float32]) -> Energy:
    """Mean energy (h, w) of every 2D frequency over maps (..., h, w): orthonormal DCT-II."""
    values = maps.detach().cpu().numpy() if isinstance(maps, Tensor) else maps
    found = dctn(values.astype(np.float64), type=2, norm="ortho", axes=(-2, -1))
    energy: Energy = np.square(found).reshape(-1, *values.shape[-2:]).mean(axis=0)
    return energy


def time_energy(z: Tensor) -> Energy:
    """Mean energy (t,) of every frequency in time over latents (c, t, h, w)."""
    found = dctn(z.detach().cpu().numpy().astype(np.float64), type=2, norm="ortho", axes=(1,))
    energy: Energy = np.square(found).mean(axis=(0, 2, 3))
    return energy


def energy_beyond(energy: Energy, rho: float) -> float:
    """The energy at frequencies u + v > rho (h - 1 + w - 1). Its share of the total is the SEC.

    SEC of "Diffusing in the Right Space", Eq. 7 to 9: there .40 for a plain VAE's latents at rho =
    .25, .04 for good ones.
    """
    rows, columns = energy.shape
    steps = np.arange(rows)[:, None] + np.arange(columns)
    return float(energy[steps > rho * (rows - 1 + columns - 1)].sum())


def ring_spectrum(energy: Energy) -> NDArray[np.float64]:
    """Mean energy in rings of equal width around frequency 0; rings without a frequency left out.

    A frequency's radius is that of (u / h, v / w), so that both axes count alike.
    """
    rows, columns = energy.shape
    radius = np.hypot(np.arange(rows)[:, None] / rows, np.arange(columns) / columns)
    ring = np.minimum((radius / radius.max() * BINS).astype(int), BINS - 1) if radius.max() else 0
    ring = np.broadcast_to(ring, energy.shape).ravel()
    counts = np.bincount(ring, minlength=BINS)
    sums = np.bincount(ring, weights=energy.ravel(), minlength=BINS)
    known = counts > 0
    found: NDArray[np.float64] = sums[known] / counts[known]
    return found


def spectrum_mismatch(pixels: Energy, latents: Energy) -> float:
    """KL divergence of the latents' ring spectrum from the pixels', both through log(1 + s).

    Of Spectrum Matching (``utils_DCT.py``, ``latent_spectral_reg_dct``), with its delta of 0; both
    energies (h, w) are on the latents' grid.
    """
    p, q = (np.log1p(ring_spectrum(energy)) for energy in (pixels, latents))
    p, q = p / p.sum(), q / q.sum()
    tiny = np.finfo(np.float64).tiny
    return float((p * np.log(np.maximum(p, tiny) / np.maximum(q, tiny))).sum())


def on_grid(frames: NDArray[np.uint8], *, height: int, width: int) -> NDArray[np.float32]:
    """Pixels (T, H, W, 3) as maps (T, 3, h, w) in [-1, 1], the mean of each cell's pixels."""
    count, rows, columns, colours = frames.shape
    cells = frames.reshape(count, height, rows // height, width, columns // width, colours)
    found: NDArray[np.float32] = (cells.mean(axis=(2, 4)) / 127.5 - 1).astype(np.float32)
    return found.transpose(0, 3, 1, 2)


def channel_scatter(z: Tensor) -> Tensor:
    """(c, c) second moments of normalised latents (c, t, h, w), mean over cells, float64."""
    cells = z.double().flatten(1)
    return cells @ cells.mT / cells.shape[1]


def rank_of_scatters(scatters: Tensor) -> float:
    """Effective rank over channels of clips whose second moments (N, c * c) are given."""
    side = round(scatters.shape[1] ** 0.5)
    mean = scatters.double().mean(dim=0).reshape(side, side)
    return effective_rank(torch.linalg.eigvalsh(mean).clamp_min(0.0))


# --- Linear similarity of two VAEs' latents


def moment_matrices(source: Tensor, target: Tensor) -> Tensor:
    """Each clip's second moments (B, n, n) of 1 and the channels of two latents (B, c, t, h, w)."""
    cells = torch.cat([torch.ones_like(source[:, :1]), source, target], dim=1).flatten(2).double()
    return cells @ cells.mT


def linear_share(moments: Tensor, *, source_channels: int) -> float | None:
    """The share of the median target channel's variance that a linear map of the source explains.

    Near 1, both latents hold the same information in different bases. The map acts on each cell
    alone. It is fitted on every second clip and scored on the others. The result is None if no
    target channel varies.

    Args:
        moments: (N, n, n) from :func:`moment_matrices`, of at least two clips.
        source_channels: channels of the latents that the map reads.
    """
    n = 1 + source_channels
    fit, test = moments[::2].sum(0), moments[1::2].sum(0)
    weights = torch.linalg.pinv(fit[:n, :n], hermitian=True) @ fit[:n, n:]
    residual = torch.cat([-weights, torch.eye(len(test) - n).to(weights)])
    errors = (residual * (test @ residual)).sum(0)
    squares = test.diagonal()[n:]
    variances = squares - test[0, n:].square() / test[0, 0]
    varies = variances > 1e-10 * squares
    return float((1 - errors / variances)[varies].quantile(0.5)) if varies.any() else None
