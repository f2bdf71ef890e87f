"""Training crops that are cut and scaled on a video's YUV planes, before they become RGB.

Each frame goes to its place in the batch as soon as it is decoded, while it is still in the CPU's
cache. The pixels are within a level, on average, of those that Pillow makes of whole RGB frames.
"""

from collections.abc import Callable
from typing import Any

import cv2
import numpy as np
from av.video.reformatter import ColorRange, VideoReformatter
from numpy.typing import NDArray

from pvvae.data.video.conversion import (
    EXACT,
    QUICK,
    SHRINKING,
    Looked,
    Region,
    Shrunk,
    blank_like,
    display_matrix,
    is_even,
    plane_values,
    shrinks,
)

BT601_TAGS = (2, 5, 6)
"""FFmpeg's colour spaces that swscale converts as BT.601: unspecified, BT.470BG and SMPTE 170M."""
_RGB_OF_YUV = np.array([[1, 0, 1.402], [1, -0.344136, -0.714136], [1, 1.772, 0]]) * 255
_RGB_OF_LEVELS = _RGB_OF_YUV / (219, 224, 224)
BT601 = np.column_stack([_RGB_OF_LEVELS, -_RGB_OF_LEVELS @ (16, 128, 128)]).astype(np.float32)
"""The affine map (3, 4) from limited-range Y, U and V to R, G and B."""


class PlanarCrop:
    """Writes the crop of one clip, frame by frame.

    It is also a ``Looked``, for videos whose frames it cannot take.
    """

    def __init__(
        self,
        out: NDArray[np.uint8],
        *,
        box: Callable[[int, int], tuple[float, float, float, float]],
        looked: Looked,
        mirrored: bool,
    ) -> None:
        """Fill ``out`` (T, h, w, 3); ``box`` and ``looked`` are the methods of a ``Crop``."""
        self.out, self._box, self._looked, self._mirrored = out, box, looked, mirrored
        self._writer: _FrameWriter | _PreparedWriter | None = None
        self._kind: tuple[Any, ...] = ()

    def __call__(self, rows: int, columns: int) -> Region | Shrunk:
        return self._looked(rows, columns)

    def write(self, frame: Any, place: int, *, is_prepared: bool) -> bool:
        """Write the crop of an ``av.VideoFrame`` to ``out[place]``, and say whether it could.

        Raises:
            ConfigError: if the frame is smaller than the crop.
        """
        if not shrinks(frame) or frame.interlaced_frame or display_matrix(frame):
            return False
        kind = (frame.height, frame.width, frame.format.name, frame.colorspace, frame.color_range)
        if kind != self._kind:
            self._kind, self._writer = kind, self._writer_for(frame, is_prepared)
        if self._writer is not None:
            self._writer.write(frame, self.out[place], mirrored=self._mirrored)
        return self._writer is not None

    def _writer_for(self, frame: Any, is_prepared: bool) -> _FrameWriter | _PreparedWriter | None:
        left, top, right, bottom = box = self._box(frame.height, frame.width)
        x, y, x_end, y_end = map(round, box)
        if (y_end - y, x_end - x) == self.out.shape[1:3]:
            is_bt601 = frame.colorspace in BT601_TAGS and frame.color_range != ColorRange.JPEG
            if is_prepared and is_bt601 and frame.format.name == "yuv420p":
                return _PreparedWriter(frame, (slice(y, y_end), slice(x, x_end)))
            # Chroma samples cover two rows and two columns, so the cut has even edges.
            left, top = x // 2 * 2, y // 2 * 2
            size = (y_end + y_end % 2 - top, x_end + x_end % 2 - left)
            inner = (slice(y - top, y_end - top), slice(x - left, x_end - left))
            return _FrameWriter(frame, corner=(top, left), size=size, inner=inner)
        if isinstance(part := self._looked(frame.height, frame.width), Shrunk):
            (top, bottom), (left, right) = ((side.start, side.stop) for side in part.part)
        height, width = 2 * round((bottom - top) / 2), 2 * round((right - left) / 2)
        if not is_even(bottom - top, right - left):
            return None
        corner = ((top + bottom - height) / 2, (left + right - width) / 2)
        return _FrameWriter(frame, corner=corner, size=(height, width), inner=None)


class _FrameWriter:
    """Cuts the same part out of frames of one size and format, and converts it."""

    def __init__(
        self,
        frame: Any,
        *,
        corner: tuple[float, float],
        size: tuple[int, int],
        inner: Region | None,
    ) -> None:
        """Set up the cut. Its region ``inner`` is kept unscaled; with None, all is downscaled."""
        self._size, self._inner, self._reformatter = size, inner, VideoReformatter()
        self._dtype, self._cut = QUICK[frame.format.name], None
        if size != (frame.height, frame.width):
            self._cut = blank_like(frame, height=size[0], width=size[1])
            self._planes = [
                (
                    plane_values(target, self._dtype)[:, : target.width],
                    _Span(corner[0] / by, length=target.height, within=plane.height, axis=0),
                    _Span(corner[1] / by, length=target.width, within=plane.width, axis=1),
                )
                for plane, target, by in zip(frame.planes, self._cut.planes, (1, 2, 2), strict=True)
            ]

    def write(self, frame: Any, out: NDArray[np.uint8], *, mirrored: bool) -> None:
        if self._cut is not None:
            for plane, (target, rows, columns) in zip(frame.planes, self._planes, strict=True):
                target[:] = rows.of(columns.of(plane_values(plane, self._dtype)))
                if self._dtype is np.uint16:  # the cubic may overshoot ten bits
                    np.minimum(target, 1023, out=target)
            frame = self._cut
        height, width = out.shape[:2] if self._inner is None else self._size
        way = SHRINKING if self._inner is None else EXACT
        rgb = self._reformatter.reformat(frame, width, height, "gbrp", interpolation=way, threads=1)
        part = self._inner or (slice(height), slice(width))
        green, blue, red = (plane_values(plane, np.uint8)[part] for plane in rgb.planes)
        cv2.merge(_flipped([red, green, blue]) if mirrored else [red, green, blue], dst=out)


class _PreparedWriter:
    """Converts a part of a prepared video's frames at its own size, in half of swscale's time.

    Those frames are BT.601, and their chroma lies on the even columns, between two rows.
    """

    def __init__(self, frame: Any, part: Region) -> None:
        self._part = part
        sizes = (frame.height // 2, frame.width // 2)
        self._chroma = tuple(
            slice(max((side.start - 1) // 2, 0), min(side.stop // 2 + 1, size))
            for side, size in zip(part, sizes, strict=True)
        )
        self._inner = tuple(
            slice(side.start - 2 * half.start, side.stop - 2 * half.start)
            for side, half in zip(part, self._chroma, strict=True)
        )

    def write(self, frame: Any, out: NDArray[np.uint8], *, mirrored: bool) -> None:
        luma, *chroma = (plane_values(plane, np.uint8) for plane in frame.planes)
        planes = [luma[self._part], *(_doubled(one[self._chroma])[self._inner] for one in chroma)]
        cv2.transform(cv2.merge(_flipped(planes) if mirrored else planes), BT601, dst=out)


def _doubled(chroma: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Bilinear upsampling. ``cv2.resize`` would centre the columns, and start threads."""
    padded = cv2.copyMakeBorder(chroma, 1, 1, 0, 1, cv2.BORDER_REPLICATE)
    even = padded[:, :-1]
    odd = cv2.addWeighted(even, 0.5, padded[:, 1:], 0.5, 0)
    wide = cv2.merge((even, odd)).reshape(len(padded), -1)
    out = np.empty((2 * len(chroma), wide.shape[1]), np.uint8)
    cv2.addWeighted(wide[1:-1], 0.75, wide[:-2], 0.25, 0, dst=out[::2])
    cv2.addWeighted(wide[1:-1], 0.75, wide[2:], 0.25, 0, dst=out[1::2])
    return out


def _flipped(planes: list[NDArray[Any]]) -> list[NDArray[Any]]:
    return [cv2.flip(plane, 1) for plane in planes]


class _Span:
    """Rows or columns of a plane that may start between pixels, which swscale cannot do."""

    def __init__(self, start: float, *, length: int, within: int, axis: int) -> None:
        # In 16ths of a pixel, the filter's sums are exact in float32, whatever their order.
        first, fraction = divmod(round(16 * min(max(start, 0), within - length)), 16)
        before, after = (min(first, 1), 2) if fraction else (0, 0)
        others = (slice(None),) * axis
        self._read = (*others, slice(first - before, min(first + length + after, within)))
        self._kept = (*others, slice(before, before + length))
        self._anchor = (axis, 1 - axis)
        self._kernel = np.expand_dims(_catmull_rom(fraction / 16), 1 - axis) if fraction else None

    def of(self, plane: NDArray[Any]) -> NDArray[Any]:
        if self._kernel is None:
            return plane[self._read]
        return cv2.filter2D(
            plane[self._read],
            -1,
            self._kernel,
            anchor=self._anchor,
            borderType=cv2.BORDER_REPLICATE,
        )[self._kept]


def _catmull_rom(t: float) -> NDArray[np.float32]:
    """The weights of the pixels at -1, 0, 1 and 2 for the value at ``t``, between 0 and 1."""
    s = 1 - t
    doubled = [-t * s * s, 2 + t * t * (3 * t - 5), 2 + s * s * (3 * s - 5), -s * t * t]
    return np.array([weight / 2 for weight in doubled], np.float32)
