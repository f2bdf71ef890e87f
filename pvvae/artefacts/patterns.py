"""Stripes, grids and checkerboards: patterns that are added to the frames periodically."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from typing import Literal

import numpy as np
from scipy import fft
from scipy.ndimage import uniform_filter

from pvvae.artefacts.findings import CROP, Finding, window
from pvvae.artefacts.residual import TO_RGB, Residual, means_of_parts
from pvvae.metrics.periodicity import (
    LONGEST_PERIOD,
    SHORTER_PERIOD_SHARE,
    Fit,
    Floats,
    candidates,
    column_means,
    fine_pattern,
    folded,
    row_means,
    sinusoid,
)

Direction = Literal["columns", "rows", "both"]

LEAST_LEVELS = 0.7
"""Minimum peak amplitude of a pattern, in 8-bit levels, in its strongest channel."""
LEAST_POWER = 0.002
"""Error images with a lower mean square are not searched; even the faintest lines exceed it."""
LEAST_SCORE = 3.0
"""Candidates with a lower score are not examined."""
LEAST_T = 8.0
"""Least strength of a pattern in standard errors, by regions of the frame and by the spectrum."""
LEAST_SHARE = 0.25
"""Least share of the error that a pattern must explain if it has a period above 8 pixels in two
directions. The blotches of a weak VAE resemble such patterns by chance."""
REGIONS = 16
"""The maximum number of regions per axis into which a frame is split for standard errors."""


@dataclass(frozen=True, kw_only=True)
class Pattern:
    """A periodic pattern in the part of the reconstruction error that blur does not explain."""

    direction: Direction
    fit: Fit
    weights: Floats
    """The pattern's sign and strength in each frame, (T,), with a mean square of 1."""
    t: float
    """The pattern's strength in standard errors (its t-statistic)."""
    levels: float
    """The pattern's peak amplitude, in 8-bit levels."""
    in_source: float
    """A lower bound on the pattern's amplitude in the source, relative to that in the error."""
    removed: bool
    """Whether this is a pattern of the source that the reconstruction lost, not an added one."""

    @property
    def power(self) -> float:
        """Mean square over pixels and RGB; noise can make it negative."""
        return float(self.fit.power.sum())

    @property
    def rgb(self) -> Floats:
        """The pattern's pixels in RGB, (N, 3)."""
        return np.asarray(self.fit.pattern.reshape(3, -1).T @ TO_RGB.T)

    @property
    def step_power(self) -> float:
        """The pattern's largest mean squared difference between two adjacent columns or rows."""
        axes = (1, 2) if self.direction == "both" else (2,)
        steps = (np.square(np.diff(self.fit.pattern, axis=a)).mean(axis=3 - a) for a in axes)
        return max(float(step.sum(axis=0).max()) for step in steps)

    @property
    def crop_side(self) -> int:
        """The side, in pixels, of a crop that shows at least two periods of the pattern."""
        return max(CROP, int(2 * max(self.fit.periods)))

    @property
    def shape(self) -> Literal["checkerboard", "diagonal", "other"]:
        """Classify a pattern that is periodic in both directions."""
        pattern = self.fit.pattern
        if sinusoid(pattern, self.fit.periods).power.sum() < 0.5 * np.square(pattern).mean() * 3:
            return "other"
        if 2 in self.fit.periods:
            return "checkerboard"
        down, across = (
            np.exp(2j * np.pi * np.arange(n) / p)
            for n, p in zip(pattern.shape[1:], self.fit.periods, strict=True)
        )
        slopes = [np.square(np.abs(wave @ pattern @ across)).sum() for wave in (down, down.conj())]
        return "diagonal" if max(slopes) > 5 * min(slopes) else "checkerboard"


class PatternSearch:
    """Finds periodic patterns in one direction. For rows, the frames are transposed."""

    def __init__(self, residual: Residual, direction: Direction) -> None:
        """Reduce the frames to bands of rows, or for ``both`` to their centre."""
        self.direction, self._residual = direction, residual
        error = self._part(residual.error)
        self._error: Floats
        self._searched: Floats
        if direction == "both":
            error = error - column_means(error)
            self._error = self._searched = error - row_means(error)
        else:
            self._error = self._bands(error)
            self._searched = column_means(error)

    def strongest(self, *, constant: bool) -> Pattern | None:
        """The clearest pattern that passes all thresholds; ``constant`` allows only static ones."""
        found = []
        for weights in islice(self._courses(), 1 if constant else None):
            image = self._searched @ weights / len(weights)
            fits = candidates(image, least_score=LEAST_SCORE, least_power=LEAST_POWER)
            passed = [one for fit in fits if (one := self._passed(image, fit, weights))]
            if not passed and not np.ptp(weights) and (fine := fine_pattern(image)):
                passed = [one] if (one := self._passed(image, fine, weights)) else []
            found += [_better(*passed)] if len(passed) == 2 else passed
        added = [pattern for pattern in found if not pattern.removed]
        most = max((pattern.power for pattern in added), default=0.0)
        return next(
            (pattern for pattern in added if pattern.power >= SHORTER_PERIOD_SHARE * most), None
        )

    def at(self, period: int) -> Pattern | None:
        """Fit a static pattern with this period, however faint; None if two periods do not fit."""
        _, height, width, frames = self._searched.shape
        if period < 2 or 2 * period > (min(height, width) if height > 1 else width):
            return None
        weights = np.ones(frames, np.float32)
        fit = folded(self._searched @ weights / frames, (period if height > 1 else 0, period))
        return self._examined(fit, weights)

    def like(self, other: Pattern) -> Pattern | None:
        """Find stripes with the period and frame weights of ``other``, using a lower threshold."""
        period = other.fit.periods[1]
        if 2 * period > self._searched.shape[2]:
            return None
        image = self._searched @ other.weights / len(other.weights)
        fit = folded(image, (0, int(period))) if period % 1 == 0 else sinusoid(image, (0, period))
        found = self._examined(fit, other.weights)
        is_clear = found.t >= LEAST_T / 2 and found.levels >= max(LEAST_LEVELS, other.levels / 3)
        return found if is_clear and not found.removed else None

    def _passed(self, image: Floats, fit: Fit, weights: Floats) -> Pattern | None:
        if _peak(fit) < LEAST_LEVELS or not _repeats(image, fit):
            return None
        pattern = self._examined(fit, weights)
        return pattern if pattern.t >= LEAST_T else None

    def _courses(self) -> Iterator[Floats]:
        """Weights of the frames: constant, alternating, and the error's main change over time."""
        frames = self._searched.shape[3]
        yield np.ones(frames, np.float32)
        if frames > 1:
            yield np.resize(np.array([1, -1], np.float32), frames)
        if frames > 2:
            flat = self._searched.reshape(-1, frames)
            flat = flat - flat.mean(axis=1, keepdims=True)
            main = np.linalg.eigh(flat.T @ flat)[1][:, -1]
            yield main * np.sign(main[np.abs(main).argmax()]) * np.float32(np.sqrt(frames))

    def _examined(self, fit: Fit, weights: Floats) -> Pattern:
        weights_of_mean = weights / len(weights)
        rest = self._error @ weights_of_mean - fit.pattern
        trust = 1 / (np.square(rest).mean(axis=(1, 2)) + 0.003)
        products = np.tensordot(trust, rest * fit.pattern, 1)
        in_noise = _spectral_error(
            self._searched @ weights_of_mean - fit.pattern, fit.pattern, trust
        )
        t = float(trust @ fit.power) / (max(_standard_error(products), in_noise) + 1e-9)

        smooth, source, recon = self._steps
        steps = np.diff(fit.pattern, axis=2)
        expected = (smooth @ (weights * weights_of_mean)) * np.square(steps).sum(axis=0)

        def gain(video: Floats) -> tuple[float, float]:
            seen = ((video @ weights_of_mean) * steps).sum(axis=0)
            scale = float(expected.mean()) + 1e-12
            value = float(seen.mean()) / scale
            return value, _standard_error(seen - value * expected) / scale

        (in_source, doubt), (in_recon, _) = gain(source), gain(recon)
        return Pattern(
            direction=self.direction,
            fit=fit,
            weights=weights,
            t=t,
            levels=_peak(fit),
            in_source=max(abs(in_source) - 2 * doubt, 0.0),
            removed=in_source < -max(0.5, 2 * doubt) and abs(in_recon) < abs(in_source),
        )

    @cached_property
    def _steps(self) -> tuple[Floats, Floats, Floats]:
        """Weights, and the weighted steps between columns of the source and the reconstruction."""
        smooth = self._part(self._residual.smoothness[None])[:, :, 1:]
        source, recon = (
            self._bands(smooth * np.diff(self._part(video), axis=2))
            for video in (self._residual.source, self._residual.recon)
        )
        return self._bands(smooth)[0], source, recon

    def _part(self, array: Floats) -> Floats:
        if self.direction != "both":
            return array if self.direction == "columns" else array.swapaxes(1, 2)
        _, height, width, _ = array.shape
        rows, columns = window((height, width), (height // 2, width // 2), 2 * LONGEST_PERIOD)
        return array[:, rows, columns]

    def _bands(self, array: Floats) -> Floats:
        if self.direction == "both":
            return array
        return means_of_parts(array, axis=1, parts=min(array.shape[1] // 4, REGIONS))


def _better(wave: Pattern, whole: Pattern) -> Pattern:
    """Choose between a sinusoid and a pattern of any shape that were fitted to one image."""
    if wave.fit.periods == whole.fit.periods:
        return whole
    is_harmonic = all(
        not long or abs(long / short - round(long / short)) < 0.1
        for long, short in zip(whole.fit.periods, wave.fit.periods, strict=True)
    )
    if is_harmonic:
        return wave if wave.power >= SHORTER_PERIOD_SHARE * whole.power else whole
    return max(wave, whole, key=lambda pattern: pattern.t)


def _repeats(image: Floats, fit: Fit) -> bool:
    """Whether a pattern with few repeats is more than a seam or a few blotches.

    A coarse pattern or a sinusoid must explain much of the image, and other shapes' steps must
    recur.
    """
    down, across = fit.periods
    _, height, width = image.shape
    share = float(fit.power.sum() / (len(image) * np.square(image).mean()))
    if height > 1 and max(down, across) > 8 and share < LEAST_SHARE:
        return False
    if width >= 5 * across and height >= 5 * down:
        return True
    if fit.is_sinusoid:
        return height > 1 or share >= 0.5
    steps = folded(np.diff(image, axis=2), (int(down), int(across)))
    return bool(steps.power.sum() >= 0.5 * len(image) * np.square(steps.pattern).mean())


def _peak(fit: Fit) -> float:
    """The pattern's largest value in RGB, reduced by the share that is noise."""
    share = max(float(fit.power.sum()), 0.0) / (3 * float(np.square(fit.pattern).mean()) + 1e-12)
    return float(np.abs(TO_RGB @ fit.pattern.reshape(3, -1)).max() * np.sqrt(min(share, 1.0)))


def _spectral_error(rest: Floats, pattern: Floats, trust: Floats) -> float:
    """The standard error of a pattern's power, in noise with the spectrum of ``rest`` (C, H, W).

    A VAE's errors are strongest at a certain scale, and at that scale they form waves by chance.
    """
    noise, signal = (np.square(np.abs(fft.fft2(image))) for image in (rest, pattern))
    near = uniform_filter(noise, (1, min(rest.shape[1], 5), 7), mode="wrap")
    variance = np.square(trust) @ (signal * near).sum(axis=(1, 2), dtype=np.float64)
    return float(np.sqrt(max(variance, 0.0)) / rest[0].size ** 2)


def _standard_error(deviations: Floats) -> float:
    """The standard error of the mean of (H, W) values, of which neighbours may be correlated."""
    height, width = deviations.shape
    bands = means_of_parts(
        deviations, axis=0, parts=REGIONS if height <= REGIONS else min(height // 4, REGIONS)
    )
    regions = means_of_parts(bands, axis=1, parts=min(max(width // 4, 1), REGIONS))
    return float(np.sqrt(np.square(regions).mean() / regions.size))


# --- Patchy patterns

PATCH = 4
"""The side, in pixels, of the patches within which a pattern's sign is assumed to be constant."""
LEAST_PATCHY_RATIO = 5.0
"""Least ratio of the pattern's power to that of the next finest patterns."""
WALSH = np.array([[1, 1, 1, 1], [1, 1, -1, -1], [1, -1, -1, 1], [1, -1, 1, -1]], np.float32) / PATCH
"""Square waves in the order of their frequency."""
SHAPES = {
    (3, 3): ("checkerboard", "A checkerboard repeats every 2 pixels in both directions"),
    (0, 3): ("grid", "Vertical stripes repeat every 2 columns"),
    (3, 0): ("grid", "Horizontal stripes repeat every 2 rows"),
}


def patchy_pattern(residual: Residual) -> Finding | None:
    """A checkerboard or stripes with a period of two pixels, in patches of either sign.

    Their sign changes across the frame, so ``PatternSearch`` can fit no period to them.
    """
    error = _power(residual.error)
    for (i, j), (kind, what) in SHAPES.items():
        neighbours = np.maximum(error[:, abs(i - 1), j], error[:, i, abs(j - 1)])
        excess = error[:, i, j] - neighbours
        channel = int(excess.argmax())
        if (
            excess.sum() < LEAST_LEVELS**2
            or error[channel, i, j] < LEAST_PATCHY_RATIO * neighbours[channel]
        ):
            continue
        source, recon = (
            _power(video)[channel, i, j] for video in (residual.source, residual.recon)
        )
        smooth = _power(residual.recon - residual.error)[channel, i, j]
        if recon > smooth + excess[channel] / 2:
            levels = float(np.sqrt(excess.sum()))
            return Finding(
                kind=kind,
                what=f"{what}, with peaks of {levels:.1f} levels, in patches of either sign",
                size=levels,
                source=float(np.sqrt(source)),
                period_x=2 if j else None,
                period_y=2 if i else None,
                picture=residual.picture(np.eye(residual.error.shape[3], dtype=np.float32)[-1]),
            )
    return None


def _power(video: Floats) -> Floats:
    """The power (3, 4, 4) of each 2D Walsh component in the central patches of (3, H, W, T)."""
    _, height, width, frames = video.shape
    rows, columns = window((height, width), (height // 2, width // 2), 128)
    part = video[:, rows, columns]
    down, across = part.shape[1] // PATCH, part.shape[2] // PATCH
    part = part[:, : down * PATCH, : across * PATCH].reshape(3, down, PATCH, -1)
    waves = WALSH @ (WALSH @ part).reshape(3, down, PATCH, across, PATCH, frames)
    return np.asarray(np.einsum("cyixjt,cyixjt->cij", waves, waves) / (down * across * frames))
