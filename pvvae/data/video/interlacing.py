"""Deinterlacing with FFmpeg's yadif, one output frame for each stored frame."""

from collections.abc import Iterator
from itertools import islice
from typing import Any

from pvvae.data.video.filters import filtered
from pvvae.data.video.notices import announce


def with_neighbours(frames: Iterator[Any]) -> Iterator[tuple[Any, Any, Any]]:
    """Each frame between its neighbours, or None. Only interlaced frames cause a read ahead."""
    before, frame = None, next(frames, None)
    while frame is not None:
        after = next(frames, None) if frame.interlaced_frame else None
        yield before, frame, after
        before, frame = frame, next(frames, None) if after is None else after


def deinterlaced(before: Any, frame: Any, after: Any) -> Any:
    """A progressive frame at the time of the first field; it depends on these three alone."""
    if not frame.interlaced_frame:
        return frame
    announce("interlaced video is deinterlaced")
    window = [
        other if other is not None and _layout(other) == _layout(frame) else frame
        for other in (before, frame, after)
    ]
    return next(islice(filtered(window, "yadif", "mode=send_frame"), 1, None))


def _layout(frame: Any) -> tuple[int, int, str]:
    return frame.height, frame.width, frame.format.name
