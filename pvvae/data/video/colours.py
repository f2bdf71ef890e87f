"""Stored frames as red, green and blue: only where they are wanted, written to their place.

A crop is cut out of a frame before it is converted. Its pixels are those that the whole frame would
have there, to the last bit: some around it are converted with it, and thrown away.
"""

from dataclasses import dataclass
from typing import Any

import cv2
import numpy as np
from av.video.reformatter import Interpolation, VideoReformatter
from numpy.typing import NDArray

from pvvae.data.video.alpha import on_white
from pvvae.data.video.hdr import HLG, PQ, tone_mapped

EXACT = (
    Interpolation.BILINEAR
    | Interpolation.ACCURATE_RND
    | Interpolation.FULL_CHR_H_INT
    | Interpolation.BITEXACT
)
"""How swscale converts colours. Without these flags, or with ACCURATE_RND alone, 4:2:0 comes out
1.1 to 1.5 levels darker than BT.601's formula gives; with them the mean is right within 0.02 and
each value within rounding (0.25 on average)."""
SHRINKING = EXACT & ~Interpolation.BILINEAR | Interpolation.BICUBIC
"""How swscale makes a part smaller as it converts it: nearly as Pillow's bicubic does."""
QUICK: dict[str, type[np.generic]] = {
    "yuv420p": np.uint8,
    "yuvj420p": np.uint8,
    "yuv420p10le": np.uint16,
}
"""Formats of nearly all videos, and their kinds of numbers. Swscale makes planes of red, green and
blue of them four times as fast as pixels of three bytes: it has vector instructions only for those.
Both have the same values if the height is even; if it is odd, some differ by one."""
MARGIN = 8
"""Pixels around a part that are converted with it. Ours: colours of 4:2:0 take two; but pictures of
6 rows or columns come out otherwise (seen on swscale 9.5)."""
SIZE_TOLERANCE = 0.25
"""Pixels by which a crop's side may differ from an even number, which 4:2:0 planes need. Ours: its
edges then move by an eighth of a pixel at most."""

Region = tuple[slice, slice]
"""Rows and columns."""


@dataclass(frozen=True)
class Shrunk:
    """A part of a frame that is wanted smaller than it is."""

    part: Region
    """Between even edges."""
    height: int
    width: int


class Colours:
    """Converts the frames of one video."""

    def __init__(self) -> None:
        self._reformatter = VideoReformatter()  # one for all frames: twice as fast
        self._cut: Any = None

    def write(self, frame: Any, out: NDArray[np.uint8], part: Region) -> None:
        """Write ``part`` of an ``av.VideoFrame`` to its place in ``out`` (H, W, 3).

        A frame of another size is brought to that of ``out``. What lies outside the part may be
        written too.
        """
        height, width = out.shape[:2]
        if frame.color_trc in (HLG, PQ):
            signal = self._converted(frame, "gbrp16le", height=height, width=width).to_ndarray()
            out[:] = tone_mapped(signal, transfer=frame.color_trc, primaries=frame.color_primaries)
        else:
            self._write_sdr(frame, out, part)
        if frame.format.name not in QUICK and any(c.is_alpha for c in frame.format.components):
            alpha = self._converted(frame, "rgba", height=height, width=width).to_ndarray()[..., 3]
            # Screen recorders leave the fourth byte of 32-bit RGB at zero; that is not alpha.
            if alpha.any() or frame.format.name != "bgra":
                out[:] = on_white(out, alpha)

    def _write_sdr(self, frame: Any, out: NDArray[np.uint8], part: Region) -> None:
        height, width = out.shape[:2]
        same = (frame.height, frame.width) == (height, width)
        if not same or height % 2 or frame.format.name not in QUICK:
            out[:] = self._converted(frame, "rgb24", height=height, width=width).to_ndarray()
            return
        sides = [_widened(side, size) for side, size in zip(part, (height, width), strict=True)]
        if width % 2 or sides == [slice(0, height), slice(0, width)]:
            sides = [slice(0, height), slice(0, width)]
        else:
            frame = self._cut_out(frame, *sides)
        rows, columns = (
            slice(side.start - wide.start, side.stop - wide.start)
            for side, wide in zip(part, sides, strict=True)
        )
        planes = self._converted(frame, "gbrp", height=frame.height, width=frame.width).planes
        green, blue, red = (plane_values(plane, np.uint8)[rows, columns] for plane in planes)
        cv2.merge((red, green, blue), dst=out[part])

    def shrink(self, frame: Any, out: NDArray[np.uint8], part: Region) -> None:
        """Fill ``out`` (h, w, 3) with a part of a frame that :func:`shrinks`.

        It gets smaller as it becomes red, green and blue: there is never a large picture of those.
        """
        height, width = out.shape[:2]
        is_whole = part == (slice(0, frame.height), slice(0, frame.width))
        cut = frame if is_whole else self._cut_out(frame, *part)
        planes = self._converted(cut, "gbrp", height=height, width=width, way=SHRINKING).planes
        green, blue, red = (plane_values(plane, np.uint8)[:, :width] for plane in planes)
        cv2.merge((red, green, blue), dst=out)

    def _converted(
        self, frame: Any, kind: str, *, height: int, width: int, way: Interpolation = EXACT
    ) -> Any:
        # threads=1: several slow PyAV down from version 17 on (PyAV issue 2200)
        return self._reformatter.reformat(frame, width, height, kind, interpolation=way, threads=1)

    def _cut_out(self, frame: Any, rows: slice, columns: slice) -> Any:
        """A part, with even edges, of a frame of 4:2:0."""
        height, width, kind = (
            rows.stop - rows.start,
            columns.stop - columns.start,
            frame.format.name,
        )
        cut = self._cut = blank_like(frame, height=height, width=width, spare=self._cut)
        for plane, target, by in zip(frame.planes, cut.planes, (1, 2, 2), strict=True):
            part = (
                slice(rows.start // by, rows.stop // by),
                slice(columns.start // by, columns.stop // by),
            )
            plane_values(target, QUICK[kind])[:, : width // by] = plane_values(plane, QUICK[kind])[
                part
            ]
        return cut


def blank_like(frame: Any, *, height: int, width: int, spare: Any = None) -> Any:
    """A smaller frame to write over, in the format of ``frame``; ``spare`` if that fits."""
    wanted = (height, width, frame.format.name)
    if spare is None or (spare.height, spare.width, spare.format.name) != wanted:
        # Scaled, to be written over: PyAV lets nobody say where a new frame's colours lie.
        spare = VideoReformatter().reformat(frame, width, height, threads=1)
    spare.colorspace, spare.color_range = frame.colorspace, frame.color_range
    return spare


def is_even(*sides: float) -> bool:
    """Whether a crop with these sides can be cut out of 4:2:0 planes."""
    return all(abs(side - 2 * round(side / 2)) <= SIZE_TOLERANCE for side in sides)


def shrinks(frame: Any) -> bool:
    """Whether parts of an ``av.VideoFrame`` can be cut out of it as it is stored."""
    if frame.color_trc in (HLG, PQ):
        return False
    return frame.format.name in QUICK and not (frame.height % 2 or frame.width % 2)


def _widened(side: slice, size: int) -> slice:
    """A side with its margin, between even edges and inside the frame."""
    start, stop = side.start - MARGIN, side.stop + MARGIN
    return slice(max(start - start % 2, 0), min(stop + stop % 2, size))


def plane_values(plane: Any, kind: type[np.generic]) -> NDArray[Any]:
    """Numbers (H, W) of a plane, and behind each row what fills it up."""
    return np.frombuffer(plane, kind).reshape(plane.height, -1)
