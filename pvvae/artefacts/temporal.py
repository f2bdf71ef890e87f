"""Flicker, the first frame's colour, and seams in time."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from scipy.ndimage import maximum_filter1d

from pvvae.artefacts.findings import (
    ClipArtefacts,
    Finding,
    colour_change,
    in_colour,
    listed,
    plot,
)
from pvvae.metrics.periodicity import ROUNDING, Cycle, Floats, cycle_at, find_cycle

LEAST_LEVELS = 1.0
"""The smallest change of a frame's mean colour, in 8-bit levels, that counts as an artefact."""
LEAST_DECIBELS = 1.0
"""The smallest error gap, in dB, between a cycle's best and worst frames that counts as flicker."""
LEAST_Z = 6.0
"""Minimum size of a single jump, in standard deviations of the other changes between frames."""
PLOTTED = 65
"""The maximum number of frames in a plot."""
COLUMNS = 10
"""The number of statistics that are kept for each frame: see :class:`Course`."""


@dataclass(frozen=True)
class Course:
    """A clip's time series: the mean colour, error, detail and motion of each frame."""

    table: Floats
    """The statistics (T, COLUMNS), with a row for each frame; the properties name the columns."""

    @property
    def source(self) -> Floats:
        """(T, 3) mean colour of the source."""
        return self.table[:, 0:3]

    @property
    def shift(self) -> Floats:
        """(T, 3) mean colour of the reconstruction minus that of the source."""
        return self.table[:, 3:6]

    @property
    def error(self) -> Floats:
        """(T, 1) mean squared error."""
        return self.table[:, 6:7]

    @property
    def detail(self) -> Floats:
        """(T, 1) mean squared difference between adjacent columns of the source."""
        return self.table[:, 7:8]

    @property
    def motion(self) -> Floats:
        """(T, 1) mean squared change of the source since the frame before."""
        return self.table[:, 8:9]

    @property
    def change(self) -> Floats:
        """(T, 1) mean squared change of the error since the frame before."""
        return self.table[:, 9:10]


def psnr_flicker(psnr: Floats, *, group: int) -> float | None:
    """PSNR of the best position in a cycle minus that of the worst, from each frame's PSNR (T,).

    The period is the detected one, or else ``group`` frames. None if the clip is too short.
    """
    later = np.minimum(psnr[1:, None], 10 * np.log10(255**2 / ROUNDING))
    cycle = find_cycle(later, group=group, noise=0.02) or _at_group(later, group)
    return None if cycle is None else cycle.range


def temporal_artefacts(
    course: Course,
    *,
    group: int,
    unexplained: Floats | None = None,
    chunk_starts: Sequence[int] = (),
    independent_chunks: bool = False,
) -> ClipArtefacts:
    """Find flicker, a colour shift of the first frame, and temporal seams in a clip.

    Args:
        course: the clip's statistics, frame by frame.
        group: the VAE's temporal stride, in frames.
        unexplained: (N, 1) mean square of the error that blur does not explain, for the first N
            frames.
        chunk_starts: first frames of the chunks in which the clip was made, without frame 0.
        independent_chunks: whether each chunk begins with a frame that is a group of its own.
    """
    frames = len(course.table)
    result = ClipArtefacts()
    if frames < 3:
        return result
    starts = [start for start in chunk_starts if 1 < start < frames]
    grouped = np.setdiff1d(np.arange(1, frames), starts if independent_chunks and group > 1 else [])
    cycle, flicker = _flicker(result, course, grouped, group=group, unexplained=unexplained)
    seam = _known_seams(result, course, starts) if starts else None
    if seam and flicker and (flicker.period_t or frames) > max(group, starts[0] - 2):
        flicker = None  # it repeats with the chunks
    steady = course.shift.copy()
    if cycle is not None:
        steady[grouped] -= cycle.means[np.arange(len(grouped)) % cycle.period]
    if not starts and not (flicker and flicker.period_t is None):
        seam = _seams(course, steady)
    first = _first_frame(result, course, steady, cycle)
    result.checked += ["first_frame", *(["flicker", "chunk_seam"] if frames > 4 else [])]
    result.findings += [one for one in (flicker, first, seam) if one and one.kind in result.checked]
    return result


def _at_group(series: Floats, group: int) -> Cycle | None:
    period = max(group, 2)  # an image VAE has no groups, but may still alternate
    return cycle_at(series, period) if len(series) >= period else None


def _decibels(squares: Floats) -> Floats:
    return np.asarray(10 * np.log10(np.maximum(squares, ROUNDING)))


def _flicker(
    result: ClipArtefacts,
    course: Course,
    frames: np.ndarray,
    *,
    group: int,
    unexplained: Floats | None,
) -> tuple[Cycle | None, Finding | None]:
    """Measure flicker in ``frames``; return the colour's cycle and the finding, if any."""
    source, shift, detail = course.source[frames], course.shift[frames], course.detail[frames]
    psnr = 10 * np.log10(255**2) - _decibels(course.error)
    in_psnr = psnr_flicker(psnr[np.r_[0, frames], 0], group=group)
    cycle = _colour_cycle(source, shift, group=group)
    measured = cycle or _at_group(shift, group)
    if measured is None or in_psnr is None:
        return None, None
    of_source = cycle_at(source, measured.period).range
    result.measure("flicker", measured.range, source=of_source)
    result.measure(
        "psnr_flicker", in_psnr, source=cycle_at(_decibels(detail), measured.period).range
    )
    if cycle is not None:
        deviations = cycle.means - np.median(cycle.means, axis=0)
        odd = int(np.abs(deviations).max(axis=1).argmax())
        if cycle.period == 2:
            what = f"Frames alternate by {cycle.range:.1f} levels{in_colour(cycle.means)}"
        else:
            others = np.delete(cycle.means, odd, axis=0).mean(axis=0)
            what = (
                f"The video flickers by {cycle.range:.1f} levels every {cycle.period} frames: "
                f"{_frames_at(frames, odd, cycle)} are {colour_change(cycle.means[odd] - others)} "
                "than the others"
            )
        return cycle, Finding(
            kind="flicker",
            what=what + (f", and PSNR varies by {in_psnr:.1f} dB" if in_psnr >= 1 else ""),
            size=cycle.range,
            source=of_source,
            period_t=cycle.period,
            picture=_colour_plot(course),
        )
    if (errors := _error_cycle(course, frames, group=group, unexplained=unexplained)) is not None:
        size = cycle_at(psnr[frames], errors.period).range
        worst = int(errors.means.argmax())
        varies = f"PSNR varies by {size:.1f} dB"
        if size < errors.range / 2:
            size, varies = errors.range, f"the error beyond blur varies by {errors.range:.1f} dB"
        return None, Finding(
            kind="flicker",
            what=f"The quality flickers every {errors.period} frames: "
            f"{_frames_at(frames, worst, errors)} are the worst, and {varies}",
            size=size,
            source=cycle_at(_decibels(detail), errors.period).range,
            unit="dB",
            period_t=errors.period,
            picture=plot(psnr[:PLOTTED], x="frame", y="PSNR (dB)"),
        )
    return None, _irregular(course)


def _frames_at(frames: np.ndarray, position: int, cycle: Cycle) -> str:
    return f"frames {frames[position]}, {frames[position + cycle.period]} and so on"


def _colour_cycle(source: Floats, shift: Floats, *, group: int) -> Cycle | None:
    """A cycle of the mean colour that is stronger in the reconstruction than in the source."""
    recon = source + shift
    # If blur has removed a cycle of the source, that one hides any other in the shift.
    for series in (shift, recon):
        cycle = find_cycle(series, group=group, noise=0.02)
        if cycle is None or cycle.range < LEAST_LEVELS:
            continue
        in_source = cycle.share_in(source)
        if series is recon:
            return cycle if abs(in_source) < 0.3 else None
        own = find_cycle(source, group=cycle.period, noise=0.02) is not None
        if cycle.share_in(recon) > (0.5 if own or in_source < -0.9 else 0.2):
            return cycle
    return None


def _error_cycle(
    course: Course, frames: np.ndarray, *, group: int, unexplained: Floats | None
) -> Cycle | None:
    """A cycle of the error's size that does not just follow the source's detail or motion."""
    spatial = course.error - np.square(course.shift).mean(axis=1, keepdims=True)
    for squares, decibels in ((spatial, LEAST_DECIBELS), (unexplained, LEAST_DECIBELS / 2)):
        if squares is None:
            continue
        known = frames[frames < len(squares)]
        cycle = find_cycle(_decibels(squares[known]), group=group, noise=0.05)
        if cycle is None or cycle.range < decibels:
            continue
        if cycle_at(squares[known], cycle.period).range < LEAST_LEVELS**2 / 2:
            continue
        around = course.motion + np.roll(course.motion, -1, axis=0)
        causes = (course.detail, course.motion, around)
        detail, *motion = (cycle.share_in(_decibels(cause[known])) for cause in causes)
        if detail < 0.15 and max(motion) < 0.6:
            return cycle
    return None


def _irregular(course: Course) -> Finding | None:
    """Flicker of the mean colour that has no period."""
    shift, source = (
        np.abs(np.diff(one[1:], axis=0)).max(axis=1) for one in (course.shift, course.source)
    )
    recon = np.abs(np.diff((course.source + course.shift)[1:], axis=0)).max(axis=1)
    if len(shift) < 7 or np.mean(shift > LEAST_LEVELS) < 0.25 or recon.mean() < source.mean() + 0.5:
        return None
    return Finding(
        kind="flicker",
        what=f"The mean colour flickers without a period, by {shift.mean():.1f} levels a frame",
        size=float(shift.mean()),
        source=float(source.mean()),
        picture=_colour_plot(course),
    )


def _first_frame(
    result: ClipArtefacts, course: Course, steady: Floats, cycle: Cycle | None
) -> Finding | None:
    """Detect a colour shift of the first frame; ``steady`` is the colour error minus ``cycle``."""
    usual = np.median(steady[1:5], axis=0)
    positions = np.zeros((1, 3)) if cycle is None else cycle.means
    shift = course.shift[0] - usual - np.median(positions, axis=0)
    in_source = np.median(course.source[1:5], axis=0) - course.source[0]
    size, of_source = float(np.abs(shift).max()), float(np.abs(in_source).max())
    result.measure("first_frame_shift", size, source=of_source)
    # A first frame that takes part in the flicker is no artefact of its own.
    apart = min(size, np.abs(course.shift[0] - usual - positions).max(axis=1).min())
    spread = 1.48 * float(np.median(np.abs(np.diff(steady[1:], axis=0)).max(axis=1)))
    # Blur over time moves the first frame's colour towards that of the next frames.
    towards = course.source[1:3] - course.source[0]
    shares = np.clip(
        towards @ shift / (np.square(towards).sum(axis=1) + 1e-9), 0, _most_blur(course, steady)
    )
    beyond_blur = np.abs(shift - shares[:, None] * towards).max(axis=1).min()
    if apart < max(LEAST_LEVELS, LEAST_Z / 2 * spread) or beyond_blur < 0.4 * size:
        return None
    if _follows_source(shift, in_source):
        return None
    return Finding(
        kind="first_frame",
        what=f"The first frame is {colour_change(shift)} than the frames after it",
        size=size,
        source=of_source,
        picture=_colour_plot(course),
    )


def _follows_source(shift: Floats, change: Floats) -> bool:
    """Whether a global contrast change explains a colour shift (3,), given the source's change."""
    size = np.abs(change).max()
    most = 0.5 if size > 10 else 0.2  # a larger change is a cut or a fade
    share = np.clip(shift @ change / (change @ change + 1e-9), -most, most)
    # The bound allows for clipping, and for channels that lose unequal shares.
    return bool(np.abs(shift - share * change).max() < LEAST_LEVELS / 2 + 0.02 * size)


def _most_blur(course: Course, steady: Floats) -> float:
    """Bound the temporal blur, the weight of a frame's neighbours, from the later frames."""
    source = np.concatenate([course.source, course.source[-1:]])
    bends, errors = np.diff(source, n=2, axis=0), steady[1:] - steady[1:].mean(axis=0)
    scale = float(np.square(bends).sum()) + 1e-9
    share = float((bends * errors).sum()) / scale
    doubt = float((errors - share * bends).std()) / np.sqrt(scale / 3)
    return float(np.clip(2 * (share + 2 * doubt), 0, 0.75))


def _is_cut(course: Course) -> np.ndarray:
    """(T,) whether a frame is next to a cut of the source, where any VAE's error changes."""
    motion = course.motion[:, 0]
    return np.asarray(maximum_filter1d(motion, 3) > 10 * np.median(motion[1:]) + 400)


def _seams(course: Course, steady: Floats) -> Finding | None:
    """Single jumps of the mean colour, anywhere after the first frame."""
    jumps, source = (np.abs(np.diff(one, axis=0)).max(axis=1) for one in (steady, course.source))
    least = max(1.2 * LEAST_LEVELS, LEAST_Z * 1.48 * float(np.median(jumps[1:])))
    # Blur over time turns a jump of the source into jumps of the error around it.
    clear = (jumps >= least) & (jumps > maximum_filter1d(source, 5)) & ~_is_cut(course)[1:]
    frames = np.flatnonzero(clear[1:]) + 2
    if not len(frames):
        return None
    return _seam_finding(
        course, frames, float(jumps[frames - 1].mean()), float(source[frames - 1].mean())
    )


def _known_seams(result: ClipArtefacts, course: Course, starts: Sequence[int]) -> Finding | None:
    """Measure how much more the error changes at the first frames of chunks than at others."""
    cut = _is_cut(course)
    seams = np.array([start for start in starts if not cut[start]], int)
    others = np.setdiff1d(np.flatnonzero(~cut)[2:], [*starts, *(start + 1 for start in starts)])
    if not len(seams) or not len(others):
        return None

    def excess(squares: Floats) -> tuple[bool, float]:
        # A high quantile, so that the first frames of other groups are the comparison.
        level, usual = float(squares[seams].mean()), float(np.quantile(squares[others], 0.9))
        size = float(np.sqrt(max(level - usual, 0.0)))
        return size >= LEAST_LEVELS and level >= 2 * usual, size

    jumps = np.square(np.diff(course.shift, axis=0, prepend=course.shift[:1])).max(axis=1)
    clear, size = max(excess(jumps), excess(course.change[:, 0]), excess(course.error[:, 0]))
    of_source = excess(course.motion[:, 0])[1]
    result.measure("chunk_seam", size, source=of_source)
    return _seam_finding(course, seams, size, of_source) if clear else None


def _seam_finding(course: Course, frames: np.ndarray, size: float, source: float) -> Finding:
    first = max(int(frames[0]) - PLOTTED // 2, 1)
    change = np.sqrt(course.change[first : first + PLOTTED])
    return Finding(
        kind="chunk_seam",
        what=f"The video jumps by {size:.1f} levels at frame{'s' * (len(frames) > 1)} "
        f"{listed(frames.tolist(), most=4)}",
        size=size,
        source=source,
        picture=plot(change, x="frame", y="change of the error (levels)", first=first),
    )


def _colour_plot(course: Course) -> dict[str, object]:
    return plot(course.shift[:PLOTTED], x="frame", y="mean colour minus the source's (levels)")
