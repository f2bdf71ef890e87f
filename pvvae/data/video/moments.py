"""Which frames are shown at which moments, where a video's own rate varies."""

from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pvvae.data.video.decoding import opened
from pvvae.data.video.seeking import frame_times, lists_frames

EVEN = 0.002
"""Seconds that frames of a constant rate may be away from their places. Ours: containers round
times, Matroska to a thousandth, old QuickTime to a 600th."""


def uneven_times(
    source: Path | str | bytes, *, name: str | None = None
) -> NDArray[np.float64] | None:
    """Seconds at which each frame is shown; None of a constant rate, or if the file does not say.

    Of a file that lists its frames, only one of variable rate is read.

    Raises:
        ConfigError: if it is no video.
    """
    with opened(source, name) as (container, stream):
        if lists_frames(container, stream):
            coded = np.array([entry.timestamp for entry in stream.index_entries])
            if _is_even(coded * float(stream.time_base)):
                return None
    times = frame_times(source, name=name)
    return None if times is None or _is_even(times) else times


def _is_even(times: NDArray[np.float64]) -> bool:
    """Whether times are a constant rate's, but for rounding."""
    if not len(times):
        return True
    return bool(np.abs(times - np.linspace(times[0], times[-1], len(times))).max() <= EVEN)


def nearest(times: NDArray[np.float64], moments: NDArray[np.float64]) -> NDArray[np.int64]:
    """Number of the frame that is shown nearest to each moment, the earlier one of two.

    Args:
        times: the frames' timestamps, in increasing order.
        moments: the target times, in the same unit.
    """
    later = np.searchsorted(times, moments).clip(0, len(times) - 1)
    earlier = np.maximum(later - 1, 0)
    return np.where(moments - times[earlier] <= times[later] - moments, earlier, later)


def evenly(times: NDArray[np.float64], rate: float) -> NDArray[np.int64]:
    """Numbers of the frames that show a video at a constant rate, from its first one on.

    They are those nearest in time; one that stays for longer comes several times.

    Args:
        times: seconds at which each frame is shown, increasing; there may be none.
        rate: frames a second.
    """
    if not len(times):
        return np.zeros(0, np.int64)
    steps = int((times[-1] - times[0]) * rate + 0.5)
    moments = times[0] + np.arange(steps + 1) / rate
    found = nearest(times, moments)
    found[times[found] - moments > 0.5 / rate] -= 1  # what has yet to come is not shown
    return found
