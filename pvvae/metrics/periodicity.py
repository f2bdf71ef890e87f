"""Periods in images and cycles in time, with the measures of them that every validation reports."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import numpy as np
from numpy.typing import NDArray
from scipy import fft
from scipy.special import fdtrc

# --- Periodic patterns in an image (C, H, W)

Floats = NDArray[np.floating[Any]]
Frames = NDArray[np.uint8]
"""(T, H, W, 3)."""

LONGEST_PERIOD = 128
"""Longest whole period in pixels that is tried. A period must also fit twice into the frame."""
CLEAR_SCORE = 6.0
"""The minimum score of a pattern in the differences between neighbouring pixels."""
SHORTER_PERIOD_SHARE = 0.85
"""A shorter period is preferred if it explains this share of what a multiple of it explains."""


@dataclass(frozen=True, kw_only=True)
class Fit:
    """A periodic pattern that was fitted to an image."""

    periods: tuple[float, float]
    """The vertical and horizontal period in pixels; 0 along an axis of length 1."""
    pattern: Floats
    """(C, H, W)."""
    power: Floats
    """(C,) mean square of the pattern, without the part that fitting noise would also give."""
    is_sinusoid: bool = False


def candidates(image: Floats, *, least_score: float, least_power: float) -> list[Fit]:
    """The best sinusoid of any period, then the best pattern of any shape with a whole period.

    Those that explain too little are left out: the score is about a z-score in white noise.
    """
    _, height, width = image.shape
    power = np.square(image).mean(axis=(1, 2), keepdims=True)
    if power.sum() < least_power:
        return []
    scaled = image / np.sqrt(power + 0.003)
    padded = (2 * height if height > 1 else 1, 2 * width)
    spectrum = np.square(np.abs(fft.rfft2(scaled, padded))).sum(axis=0)
    found = []
    frequencies, peak = _peak(spectrum, height, width)
    if peak / (height * width) > len(image) + np.log(height * width) + least_score:
        found.append(sinusoid(image, _refined(scaled, frequencies)))
    periods, score = _whole_periods(fft.irfft2(spectrum, padded), height, width)
    if score > least_score:
        found.append(folded(image, periods))
    return found


def fine_pattern(image: Floats) -> Fit | None:
    """Find a pattern of integer period from pixel differences, which suppress smooth blotches."""
    steps = np.diff(image, axis=2)
    steps = np.diff(steps, axis=1) if image.shape[1] > 1 else steps
    _, height, width = steps.shape
    scaled = steps / np.sqrt(np.square(steps).mean(axis=(1, 2), keepdims=True) + 0.003)
    padded = (2 * height if height > 1 else 1, 2 * width)
    spectrum = np.square(np.abs(fft.rfft2(scaled, padded))).sum(axis=0)
    periods, score = _whole_periods(fft.irfft2(spectrum, padded), height, width)
    return folded(image, periods) if score > CLEAR_SCORE else None


def folded(image: Floats, periods: tuple[int, int]) -> Fit:
    """Fit a pattern with the given periods by averaging all its repeats in the image.

    Its power is the mean product of repeats that share neither rows nor columns, which is 0 on
    average for noise, and also for a single line.
    """
    down, across = (_same_phase(n, p) for n, p in zip(image.shape[1:], periods, strict=True))
    counts = np.outer(down.sum(axis=1), across.sum(axis=1))
    by_rows, by_columns = down @ image, image @ across.T
    sums = by_rows @ across.T
    products = _squares(sums) - _squares(by_rows)
    in_row = float(np.square(across.sum(axis=1)).sum()) - image.shape[2]
    in_column = 1.0
    if image.shape[1] > 1:
        products += _squares(image) - _squares(by_columns)
        in_column = float(np.square(down.sum(axis=1)).sum()) - image.shape[1]
    pairs = max(in_row * in_column, 1.0)
    return Fit(periods=periods, pattern=down.T @ (sums / counts) @ across, power=products / pairs)


def sinusoid(image: Floats, periods: tuple[float, float]) -> Fit:
    """The least-squares fit of products of sinusoids with these periods."""
    down, across = (
        _waves(n, np.array([1 / p if p else 0.0]))[0]
        for n, p in zip(image.shape[1:], periods, strict=True)
    )
    pattern = down.T @ (down @ image @ across.T) @ across
    power = np.square(pattern).mean(axis=(1, 2))
    return Fit(periods=periods, pattern=pattern, power=power, is_sinusoid=True)


def _squares(array: Floats) -> Floats:
    sums: Floats = np.square(array, dtype=np.float64).sum(axis=(1, 2))
    return sums


@lru_cache(maxsize=64)
def _same_phase(length: int, period: int) -> Floats:
    """(period, length): 1 where a pixel has that phase."""
    period = max(period, 1)
    return np.asarray(np.arange(length) % period == np.arange(period)[:, None], np.float32)


@lru_cache(maxsize=16)
def _combs(length: int) -> tuple[Floats, Floats, Floats]:
    """Candidate periods (P,), masks (P, 2 * length) of their multiples, and pixel pairs in each."""
    if length == 1:
        return np.zeros(1), np.ones((1, 1), np.float32), np.ones(1)
    periods = np.arange(2, min(length // 2, LONGEST_PERIOD) + 1)
    lags = np.abs(np.r_[0:length, -length:0])
    combs = ((lags % periods[:, None] == 0) & (lags > 0)).astype(np.float32)
    return periods.astype(float), combs, combs @ (length - lags)


def _whole_periods(correlation: Floats, height: int, width: int) -> tuple[tuple[int, int], float]:
    """The best whole periods and their score, from the autocorrelation at all lags."""
    (ys, down, in_column), (xs, across, in_row) = _combs(height), _combs(width)
    pairs = np.outer(in_column, in_row)
    power = down @ correlation @ across.T / pairs
    score = power * np.sqrt(pairs / 2)
    i, j = np.unravel_index(score.argmax(), score.shape)
    if score[i, j] <= 0:
        return (0, 0), 0.0
    # A strong harmonic has the best score, but the whole pattern repeats at a multiple of it.
    multiples = np.logical_and.outer(ys % np.maximum(ys[i], 1) == 0, xs % xs[j] == 0)
    sure = np.where(multiples, power - 3 / np.sqrt(pairs / 2) * max(1 - power[i, j], 0), 0)
    enough = multiples & (power >= SHORTER_PERIOD_SHARE * max(sure.max(), power[i, j]))
    k, m = np.unravel_index(np.where(enough, pairs, 0).argmax(), pairs.shape)
    return (int(ys[k]), int(xs[m])), float(score[i, j])


def _peak(spectrum: Floats, height: int, width: int) -> tuple[tuple[float, float], float]:
    """Frequencies and power of the highest peak with at least two cycles in the frame."""
    allowed = spectrum.copy()
    allowed[:, :4] = 0
    if height > 1:
        allowed[:4] = allowed[-3:] = 0
    i, j = np.unravel_index(allowed.argmax(), allowed.shape)
    return (float(min(i, 2 * height - i) / (2 * height)), float(j / (2 * width))), allowed[i, j]


def _waves(length: int, frequencies: Floats) -> Floats:
    """(F, 2, length): an orthonormal cosine and sine without a mean, for each frequency."""
    if length == 1:
        return np.ones((1, 1, 1), np.float32)
    angles = 2 * np.pi * frequencies[:, None] * (np.arange(length) - (length - 1) / 2)
    waves = np.stack([np.cos(angles), np.sin(angles)], axis=1)
    waves -= waves.mean(axis=2, keepdims=True)
    norms = np.linalg.norm(waves, axis=2, keepdims=True)
    return np.asarray(waves / np.where(norms > 1e-6, norms, np.inf), np.float32)


def _refined(image: Floats, frequencies: tuple[float, float]) -> tuple[float, float]:
    """The periods near a peak that fit best; whole numbers if those fit nearly as well."""
    _, height, width = image.shape

    def explained(ys: Floats, xs: Floats) -> Floats:
        down, across = _waves(height, ys), _waves(width, xs)
        parts = down.reshape(-1, height) @ image @ across.reshape(-1, width).T
        power: Floats = np.square(parts).reshape(len(image), len(down), -1, len(across), 2)
        return np.asarray(power.sum(axis=(0, 2, 4)))

    offsets = np.linspace(-0.5, 0.5, 21)
    ys, xs = (
        np.clip(f + offsets / n, 2 / n, 0.5) if n > 1 else np.zeros(1)
        for f, n in zip(frequencies, (height, width), strict=True)
    )
    power = explained(ys, xs)
    i, j = np.unravel_index(power.argmax(), power.shape)
    y, x = (float(1 / f) if f else 0.0 for f in (ys[i], xs[j]))
    whole = explained(np.array([1 / max(round(y), 1)]), np.array([1 / round(x)]))
    return (round(y), round(x)) if whole[0, 0] > 0.95 * power[i, j] else (y, x)


def column_means(array: Floats) -> Floats:
    """Average (..., H, W, N) to (..., 1, W, N) by a product, several times faster than ``mean``."""
    *before, height, width, count = array.shape
    if not array.flags.c_contiguous and array.swapaxes(-3, -2).flags.c_contiguous:
        return row_means(array.swapaxes(-3, -2)).swapaxes(-3, -2)
    means = np.full(height, 1 / height, array.dtype) @ array.reshape(*before, height, -1)
    return np.asarray(means.reshape(*before, 1, width, count))


def row_means(array: Floats) -> Floats:
    """Average over the width: (..., H, W, N) to (..., H, 1, N)."""
    return np.asarray(np.full((1, array.shape[-2]), 1 / array.shape[-2], array.dtype) @ array)


# --- Cycles in a series with one row for each frame

LONGEST_CYCLE = 16
"""Longest period in frames that is tried, unless the VAE's groups are longer."""
MAX_P_VALUE = 3e-4
"""Largest p-value of a cycle."""


@dataclass(frozen=True, kw_only=True)
class Cycle:
    """The mean course of a series over one period."""

    means: Floats
    """(period, C) value at each position, without trend and mean."""

    @property
    def period(self) -> int:
        """Frames of one cycle."""
        return len(self.means)

    @property
    def range(self) -> float:
        """The cycle's peak-to-peak amplitude, in the channel where it is largest."""
        return float(np.ptp(self.means, axis=0).max())

    def share_in(self, series: Floats) -> float:
        """The multiple of this cycle that another series (N, C) contains."""
        other = cycle_at(series, self.period).means
        return float((other * self.means).sum() / (np.square(self.means).sum() + 1e-12))


def cycle_at(series: Floats, period: int) -> Cycle:
    """The cycle of this period in ``series`` (N, C), which must cover it at least once."""
    frames = np.arange(len(series))
    # Frames one period apart differ only by the trend.
    slope = (
        (series[period:] - series[:-period]).mean(axis=0) / period if len(series) > period else 0
    )
    level = series - frames[:, None] * slope
    means = np.stack([level[position::period].mean(axis=0) for position in range(period)])
    return Cycle(means=means - means.mean(axis=0))


def find_cycle(series: Floats, *, group: int, noise: float) -> Cycle | None:
    """The clearest cycle in ``series`` (N, C), if it is significant.

    The test is an analysis of variance of the changes between frames, which a slow drift does not
    disturb. ``noise`` is the standard deviation below which a change counts as exact.
    """
    changes = np.diff(series, axis=0)
    count = len(changes)
    periods = [
        p for p in sorted({*range(2, LONGEST_CYCLE + 1), group}) if 2 <= p <= len(series) // 2
    ]
    if not periods:
        return None
    total, between, rest = float(np.square(changes).sum()), {}, {}
    for period in periods:
        positions = np.arange(count) % period
        sums = np.stack([np.bincount(positions, column) for column in changes.T])
        counts = np.bincount(positions)
        explained = np.square(sums).sum(axis=0) / counts
        recurs = counts > 1  # a change that occurs only once is no evidence of a cycle
        trend = np.square(sums[:, recurs].sum(axis=1)).sum() / counts[recurs].sum()
        between[period], rest[period] = explained[recurs].sum() - trend, total - explained.sum()

    def within(period: int) -> float:
        return max(float(rest[period]), 0.0) + count * noise**2

    best = min(periods, key=lambda p: count * np.log(within(p)) + 1.5 * p * np.log(count))
    best = next(p for p in periods if best % p == 0 and rest[p] - rest[best] <= 0.15 * total)
    ratio = between[best] / (best - 1) / (within(best) / (count - best))
    # The VAE's own group is the one period that was expected beforehand.
    chance = MAX_P_VALUE * (10 if best == group else 1)
    return cycle_at(series, best) if fdtrc(best - 1, count - best, ratio) < chance else None


# --- Measures that are cheap enough for every validation

ROUNDING = 1 / 12
"""Mean squared error of rounding to whole levels; smaller errors count as this."""

CELL_PATTERN = "cell_pattern"


def cheap_measures(source: Frames, recon: Frames, *, group: int, cell: int) -> dict[str, float]:
    """Measure grid and flicker artefacts of a clip (T, H, W, 3), only at the VAE's own strides.

    Which measures there are depends only on the clip's shape. Average them over clips, and then
    call :func:`as_logged`.
    """
    frames, height, width, _ = source.shape
    error = np.subtract(recon, source, dtype=np.float32, order="C")
    shift = row_means(column_means(error))[:, 0, 0].astype(np.float64)
    values = {}
    if cell > 1 and min(height, width) >= 2 * cell:
        mean = np.moveaxis(error.mean(axis=0) - shift.mean(axis=0), -1, 0)
        values[CELL_PATTERN] = float(folded(mean, (cell, cell)).power.mean())
    if frames > max(group, 2):
        squares = np.square(error).reshape(frames, -1).mean(axis=1, dtype=np.float64)
        decibels = 10 * np.log10(np.maximum(squares, ROUNDING))[:, None]
        values["flicker"] = cycle_at(shift[1:], max(group, 2)).range
        values["psnr_flicker"] = cycle_at(decibels[1:], max(group, 2)).range
        values["first_frame_shift"] = float(np.abs(shift[0] - np.median(shift[1:5], axis=0)).max())
    return values


def as_logged(means: Mapping[str, float]) -> dict[str, float]:
    """Prepare mean artefact measures for logging: ``cell_pattern`` becomes a root mean square."""
    return {k: math.sqrt(max(v, 0.0)) if k == CELL_PATTERN else v for k, v in means.items()}
