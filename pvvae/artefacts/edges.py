"""Blocks and seams: columns or rows across which the error jumps, with whatever sign."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np

from pvvae.artefacts.residual import Residual, means_of_parts
from pvvae.metrics.periodicity import LONGEST_PERIOD, Floats, Frames

Span = tuple[int, int]
"""A range of pixels (start, stop), where stop is exclusive."""

LEAST_STEP = 0.8
"""Minimum RMS, in 8-bit levels, by which the error's jumps at borders must exceed other jumps."""
LEAST_Z = {"blocks": 8.0, "expected blocks": 3.0, "seam": 12.0, "known seam": 5.0}
"""Minimum excess of the squared error jumps at borders, in standard errors, by kind of artefact."""
LEAST_RATIO = {"blocks": 1.35, "expected blocks": 1.2, "seam": 3.0, "known seam": 1.6}
"""Minimum ratio of the squared error jumps at borders to those elsewhere, by kind of artefact."""
LARGEST_STEP = 8.0
"""The cap on differences between a video's adjacent pixels; larger ones are real edges."""
MARGIN = 4
"""Pixels at the frame's sides in which no seam is sought, since padding causes errors there."""
BLACK, BAR_NOISE = 40, 6
"""The highest level of a black bar, and the levels by which compression may vary it."""


@dataclass(frozen=True, kw_only=True)
class Borders:
    """Block borders or seams: columns where the error jumps unusually from the previous column."""

    positions: tuple[int, ...]
    power: float
    """The amount by which the error's mean squared jump here exceeds that at other columns."""
    period: int | None = None

    @property
    def levels(self) -> float:
        """The size of the excess jump in 8-bit levels: the square root of ``power``."""
        return float(np.sqrt(max(self.power, 0.0)))


class EdgeSearch:
    """Finds block borders and seams between columns, or between rows by transposing the frames."""

    def __init__(self, residual: Residual, *, rows: bool, first: int = 0) -> None:
        """Measure the steps between adjacent columns; index j is from column j to column j + 1.

        ``first`` is the column of the whole frame at which the residual begins.
        """
        self.first = first
        error, source, recon, smooth = (
            array.swapaxes(1, 2) if rows else array
            for array in (
                residual.error,
                residual.source,
                residual.recon,
                residual.smoothness[None],
            )
        )
        self.width = error.shape[2]
        self._error, source, recon, smooth = map(_in_fours, (error, source, recon, smooth))
        self._smooth = smooth[0]
        self._weights = np.minimum(smooth[0, :, 1:], smooth[0, :, :-1])
        squares = np.square(np.diff(self._error, axis=2)).sum(axis=0)
        self._steps = _weighted(squares, self._weights)
        bands = [
            means_of_parts(one, axis=0, parts=6) for one in (squares * self._weights, self._weights)
        ]
        self._throughout = np.median(bands[0].sum(axis=2) / bands[1].sum(axis=2), axis=0)
        self._own = {"source": self._own_steps(source), "recon": self._own_steps(recon)}
        self._source = source

    def own_excess(self, positions: Sequence[int], *, of: str) -> float:
        """How much larger the mean step of the ``source`` or ``recon`` is at these columns."""
        chosen = self._chosen(positions)
        if chosen.all() or not chosen.any():
            return 0.0
        return float(self._own[of][chosen].mean() - self._own[of][~chosen].mean())

    def blocks(self, *, like: Borders | None = None) -> Borders | None:
        """The borders of blocks of any size and phase, if at least two of them are in the frame.

        If ``like`` gives blocks found in the other direction, only their size is tried, which
        makes a lower threshold safe.
        """
        columns = np.arange(MARGIN - 1, self.width - MARGIN + 2)
        steps = self._steps[columns - 1]
        if steps.max() - np.median(steps) < LEAST_STEP**2:
            return None
        # A single large step, such as a seam, must not decide the period.
        excess = np.minimum(steps, np.sort(steps)[-2])
        excess -= excess.mean()
        best = (0.0, 0, 0)
        for period in range(2, min(self.width // 2, LONGEST_PERIOD) + 1):
            if like is None or period == like.period:
                counts = np.bincount(columns % period)
                sums = np.bincount(columns % period, excess) * (counts > 1)
                scores = sums / np.sqrt(np.maximum(counts, 1) * (1 - 1 / period))
                best = max(best, (float(scores.max()), period, int(scores.argmax())))
        _, period, phase = best
        if not period:
            return None
        chosen = columns % period == phase
        positions = tuple(columns[chosen].tolist())
        level = float(min(steps[chosen].mean(), np.median(steps[chosen])))
        if len(positions) < 4 and like is None:
            level = float(steps[chosen].min())
            if steps[chosen].max() > 8 * np.sort(steps[chosen])[-2]:
                return None  # one seam, and a far weaker edge of the content
        kind = "blocks" if like is None else "expected blocks"
        if not _stands_out(level, steps[~chosen], len(positions), kind):
            return None
        is_few = len(positions) < 5 and like is None
        content = sum(map(self._is_content, positions)) if is_few else 0
        if 2 * content >= len(positions) or self._undoes_source(positions):
            return None
        if len(positions) > 8 and self.own_excess(positions, of="recon") <= 0:
            return None  # the borders are less accurate, but have no visible steps
        power = float(steps[chosen].mean() - np.median(steps[~chosen]))
        return Borders(positions=positions, power=power, period=period)

    def seams(self) -> Borders | None:
        """Single columns at which the error jumps over most of the frame's height."""
        steps = self._throughout
        large = np.flatnonzero(steps - np.median(steps) >= (1.5 * LEAST_STEP) ** 2) + 1
        positions = tuple(
            int(j)
            for j in large
            if MARGIN <= j <= self.width - MARGIN
            and _stands_out(steps[j - 1], steps, 1, "seam")
            and steps[j - 1] > LEAST_RATIO["seam"] * np.median(steps[max(j - 5, 0) : j + 4])
            and not self._is_content(int(j))
        )
        if not positions:
            return None
        power = float(steps[self._chosen(positions)].mean() - np.median(steps))
        return Borders(positions=positions, power=power)

    def known_seams(self, overlaps: Sequence[Span], *, cell: int) -> tuple[Borders, bool]:
        """Measure the excess error where tiles meet, and whether it is large enough to report.

        A seam is a step at either end of an overlap, a jump from one side of it to the other, or a
        larger error inside it. Each is compared with the same measure at other borders of cells.
        """
        ends = sorted({end for span in overlaps for end in span})
        near = np.zeros(self.width + 1, bool)
        for start, stop in overlaps:
            near[start : stop + 1] = True
        wide = int(np.median([stop - start for start, stop in overlaps]))
        starts = [start for start, _ in overlaps if start + wide < self.width]
        tests = [
            (self._steps, 0, ends),
            (self._steps, 0, starts),
            (self._energy(wide), wide, starts),
        ]
        if wide:
            tests.append((self._jumps(wide), wide, starts))
        results = []
        for profile, reach, places in tests:
            free = [j for j in range(2, len(profile)) if not near[j - 1 : j + reach + 2].any()]
            aligned = [j for j in free if (self.first + j) % cell == 0]
            others = profile[np.array(aligned if len(aligned) > 1 else free, int) - 1]
            if len(others) and places:
                level = float(profile[np.array(places) - 1].mean())
                clear = _stands_out(level, others, len(places), "known seam")
                results.append((clear, level - float(np.median(others))))
        clear, power = max(results, default=(False, 0.0))
        middles = tuple((start + stop) // 2 for start, stop in overlaps)
        return Borders(positions=middles, power=power), clear

    def _jumps(self, wide: int) -> Floats:
        """Profile of the squared change of the error across the next ``wide`` columns."""
        parts = max(len(self._smooth) // 4, 1)
        error = means_of_parts(self._error, axis=1, parts=parts)
        jumps = np.square(error[:, :, wide + 1 :] - error[:, :, : -wide - 1]).sum(axis=0)
        return np.asarray(jumps.mean(axis=(0, 2)))

    def _energy(self, wide: int) -> Floats:
        """Profile of the squared error in the next ``wide`` columns and one more on each side."""
        energy = _weighted(np.square(self._error).sum(axis=0), self._smooth)
        return np.convolve(energy, np.full(wide + 2, 1 / (wide + 2)), "valid")

    def _own_steps(self, video: Floats) -> Floats:
        sizes = np.sqrt(np.square(np.diff(video, axis=2)).sum(axis=0))
        return _weighted(np.minimum(sizes, LARGEST_STEP), self._weights)

    def _undoes_source(self, positions: Sequence[int]) -> bool:
        """Whether the error's steps only weaken steps that the source has at these columns."""
        at = np.array(positions)
        weights = np.sqrt(self._weights[:, at - 1])
        steps = _across(self._error, at, 0) * weights
        edge = (1.5 * _across(self._source, at, 0) - _across(self._source, at, 1) / 2) * weights
        gain = np.clip((steps * edge).sum() / (np.square(edge).sum() + 1e-9), -1.0, 0.0)
        return bool(np.square(steps - gain * edge).sum() < 0.45 * np.square(steps).sum())

    def _is_content(self, position: int) -> bool:
        """Whether the step at one column may be the error of an edge in the source.

        Such an error changes its sign within a few pixels, whereas the two sides of a seam differ
        further out too. A thin line counts only where the source has no edge that is much larger.
        """
        at = np.array([position])
        weights = self._weights[:, at - 1]
        steps = _across(self._error, at, 0)
        power = (np.square(steps) * weights).sum()
        reaches = [k for k in (1, 2, 4, 6) if k < position < self.width - k]
        lasts = min((steps * _across(self._error, at, k) * weights).sum() for k in reaches)
        near = np.square(np.diff(self._source[:, :, position - 3 : position + 3], axis=2))
        edges = (near.sum(axis=0).max(axis=1, keepdims=True) * weights).sum()
        is_thin = lasts < 0.55 * power and edges > 4 * power
        return bool(is_thin) or self._undoes_source([position])

    def _chosen(self, positions: Sequence[int]) -> np.ndarray:
        chosen = np.zeros(self.width - 1, bool)
        chosen[np.array(positions, int) - 1] = True
        return chosen


def overlaps_of(tiles: Sequence[Span], *, length: int) -> list[Span]:
    """The pixel ranges in which neighbouring tiles overlap; empty where tiles only touch."""
    shared = [(after[0], before[1]) for before, after in pairwise(tiles)]
    return [(start, min(stop, length - 1)) for start, stop in shared if 0 < start < length]


def between_bars(source: Frames) -> tuple[Span, Span]:
    """The rows and the columns of frames (T, H, W, 3) that lie between black bars, if any."""
    levels = np.maximum(np.maximum(source[..., 0], source[..., 1]), source[..., 2])
    columns = _between(levels[:, slice(*_between(levels))].swapaxes(1, 2))
    return _between(levels[:, :, slice(*columns)]), columns


def _between(levels: Frames) -> Span:
    start, stop = _bar(levels), levels.shape[1] - _bar(levels[:, ::-1])
    return (start, stop) if start < stop else (0, levels.shape[1])


def _bar(levels: Frames) -> int:
    """The height of a bar that a quarter of the frames (T, H, W) have at the top, or else 0."""
    heights = []
    for frame in levels:
        black = np.median(frame[0])
        if black > BLACK:
            heights.append(0)
            continue
        lit = (frame > black + BAR_NOISE).mean(axis=1)
        if lit.max() > 0.5:  # a subtitle fills less of a row, and a black frame tells nothing
            edge = int(np.argmax(lit > 0.5))
            # Unlike a dark part of the scene, a bar ends in a straight line.
            heights.append(edge if edge and lit[max(edge - 4, 0) : edge].min() < 0.1 else 0)
    return sorted(heights)[3 * len(heights) // 4] if heights else 0


def _across(array: Floats, at: np.ndarray, reach: int) -> Floats:
    """The difference between columns ``at + reach`` and ``at - 1 - reach`` of (C, H, W, T)."""
    return np.asarray(array[:, :, at + reach] - array[:, :, at - 1 - reach])


def _in_fours(array: Floats) -> Floats:
    """Average (C, H, W, T) over groups of four rows, which cuts the noise power to a quarter."""
    end = array.shape[1] // 4 * 4
    total = array[:, 0:end:4] + array[:, 1:end:4] + array[:, 2:end:4] + array[:, 3:end:4]
    return np.ascontiguousarray(total / 4)


def _weighted(values: Floats, weights: Floats) -> Floats:
    """The weighted mean of each column of (H, W, T) values."""
    return np.asarray((values * weights).sum(axis=0).sum(axis=1) / weights.sum(axis=0).sum(axis=1))


def _stands_out(level: float, others: Floats, count: int, kind: str) -> bool:
    """Whether ``level``, the mean of ``count`` columns, clearly exceeds the other columns."""
    typical = float(np.median(others))
    spread = 1.48 * float(np.median(np.abs(others - typical)))
    excess = level - typical
    return bool(
        excess >= max(LEAST_STEP**2, LEAST_Z[kind] * spread / np.sqrt(count))
        and level >= LEAST_RATIO[kind] * typical
    )
