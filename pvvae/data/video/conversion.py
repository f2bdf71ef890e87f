"""Converting FFmpeg's decoded frames to upright RGB frames with square pixels."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

import av
import cv2
import numpy as np
from av.sidedata.sidedata import SideDataContainer
from av.video.reformatter import ColorRange, Colorspace, Interpolation, VideoReformatter
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.video.corrections import HLG, PQ, on_white, tone_mapped

# --- Orientation and pixel aspect ratio

MAX_PIXELS = 2**25
"""Most pixels of a video's frame. Ours: 8K (7680 x 4320) fits; a few bytes can declare a thousand
times as many."""
ALMOST_SQUARE = Fraction(1, 100)
"""Pixels this close to square are taken for square. Ours: encoders note 1280:1279 where a size was
rounded, and resampling costs more sharpness than that costs shape."""
ALMOST_UPRIGHT = 0.01  # ours: rounding of a matrix's 16.16 fixed point stays far below


class DisplayError(Exception):
    """The frame cannot be shown as the file asks."""


def display_matrix(frame: Any) -> tuple[int, ...] | None:
    """The nine 32-bit numbers of an ``av.VideoFrame``'s display matrix; None if it has none."""
    # `frame.side_data` would tie the frame into a cycle, and keep its pixels from being freed.
    data = SideDataContainer(frame).get("DISPLAYMATRIX")  # type: ignore[call-arg]
    return None if data is None else tuple(memoryview(data).cast("i").tolist())


def upright(pixels: NDArray[np.uint8], matrix: tuple[int, ...] | None) -> NDArray[np.uint8]:
    """Flip a frame (H, W, 3) and rotate it by multiples of 90 degrees, as its display matrix says.

    Args:
        pixels: as stored.
        matrix: a b u c d v x y w; a stored point (p, q) is shown at (a p + c q, b p + d q), rows
            downwards (ISO 14496-12, section 6.2.2). Translation and scale are not looked at: the
            scale is in the sample aspect ratio.

    Raises:
        DisplayError: if it is turned by another angle.
    """
    if matrix is None:
        return pixels
    a, b, _, c, d, *_ = matrix
    swapped = is_transposed(matrix)
    large, small = ((b, c), (a, d)) if swapped else ((a, d), (b, c))
    if not any(large):  # no matrix at all: some writers leave it empty
        return pixels
    if min(map(abs, large)) == 0 or max(map(abs, small)) > ALMOST_UPRIGHT * min(map(abs, large)):
        raise DisplayError("its rotation is not 0, 90, 180 or 270 degrees; re-encode it upright")
    if swapped:
        pixels, columns, rows = pixels.swapaxes(0, 1), c, b
    else:
        columns, rows = a, d
    return np.ascontiguousarray(pixels[:: 1 if rows > 0 else -1, :: 1 if columns > 0 else -1])


def is_transposed(matrix: tuple[int, ...] | None) -> bool:
    """Whether stored rows are shown as columns."""
    if matrix is None:
        return False
    a, b, _, c, d, *_ = matrix
    return max(abs(b), abs(c)) > max(abs(a), abs(d))


def is_square(aspect: Fraction) -> bool:
    """Whether pixels ``aspect`` times as wide as high are taken for square."""
    return abs(aspect - 1) <= ALMOST_SQUARE


def square(pixels: NDArray[np.uint8], aspect: Fraction) -> NDArray[np.uint8]:
    """Resample a frame (H, W, 3) with the pixel aspect ratio ``aspect`` to square pixels.

    The shorter way is stretched, so that nothing stored is lost; with Pillow's bicubic, integer
    arithmetic, so that equal videos give equal bytes on any machine.

    Raises:
        DisplayError: if that has more than ``MAX_PIXELS``.
    """
    if is_square(aspect):
        return pixels
    rows, columns = pixels.shape[:2]
    size = (max(round(columns * aspect), columns), max(round(rows / aspect), rows))
    check_size(width=size[0], height=size[1])
    return np.asarray(Image.fromarray(pixels).resize(size, Image.Resampling.BICUBIC))


def check_size(*, width: int, height: int) -> None:
    """Refuse frames that would take gigabytes.

    Raises:
        DisplayError: if there are more than ``MAX_PIXELS``.
    """
    if width * height > MAX_PIXELS:
        raise DisplayError(
            f"frames of {width} x {height} pixels (width x height) are too large: at most "
            f"{MAX_PIXELS // 10**6} megapixels are read; make the video smaller first"
        )


# --- Colour conversion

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
"""The swscale flags for downscaling during conversion, which nearly match Pillow's bicubic."""
QUICK: dict[str, type[np.generic]] = {
    "yuv420p": np.uint8,
    "yuvj420p": np.uint8,
    "yuv420p10le": np.uint16,
}
"""The pixel formats of nearly all videos, with their dtypes. swscale converts them to planar RGB
four times as fast as to packed RGB, since only that path is vectorised. Both give the same values
if the height is even; if it is odd, some differ by one."""
MARGIN = 8
"""The margin that is converted around a crop. Ours: 4:2:0 chroma needs two pixels, but pictures of
6 rows or columns give other values (seen on swscale 9.5)."""
SIZE_TOLERANCE = 0.25
"""Pixels by which a crop's side may differ from an even number, which 4:2:0 planes need. Ours: its
edges then move by an eighth of a pixel at most."""

Region = tuple[slice, slice]
"""A rectangle of a frame, as slices of its rows and columns."""


@dataclass(frozen=True)
class Shrunk:
    """A region of a frame, and the smaller size to which it may be scaled."""

    part: Region
    """Its edges are at even coordinates."""
    height: int
    width: int


class Colours:
    """Converts regions of one video's frames to RGB.

    A region is cut out with a margin first, so its pixels equal those of a whole converted frame.
    """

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
        rows, columns = part
        if not width % 2 and part != (whole := everything(height, width)):
            sides = _widened(rows, height), _widened(columns, width)
            frame = frame if sides == whole else self._cut_out(frame, *sides)
            rows, columns = (
                slice(side.start - wide.start, side.stop - wide.start)
                for side, wide in zip(part, sides, strict=True)
            )
        planes = self._converted(frame, "gbrp", height=frame.height, width=frame.width).planes
        green, blue, red = (plane_values(plane, np.uint8)[rows, columns] for plane in planes)
        cv2.merge((red, green, blue), dst=out[part])

    def shrink(self, frame: Any, out: NDArray[np.uint8], part: Region) -> None:
        """Downscale a region into ``out`` (h, w, 3). The frame must pass :func:`shrinks`.

        It is scaled and converted in one pass, so no full-size RGB frame is made.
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
        """Crop a 4:2:0 frame to a region whose edges are at even coordinates."""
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
    """A scratch frame of this size in the format of ``frame``, reusing ``spare`` if it matches."""
    wanted = (height, width, frame.format.name)
    if spare is None or (spare.height, spare.width, spare.format.name) != wanted:
        # Made by scaling, because PyAV cannot set the chroma location of a new frame.
        spare = VideoReformatter().reformat(frame, width, height, threads=1)
    spare.colorspace, spare.color_range = frame.colorspace, frame.color_range
    return spare


def is_even(*sides: float) -> bool:
    """Whether a crop with these sides can be cut out of 4:2:0 planes."""
    return all(abs(side - 2 * round(side / 2)) <= SIZE_TOLERANCE for side in sides)


def shrinks(frame: Any) -> bool:
    """Whether an ``av.VideoFrame`` can be cropped in YUV: it is SDR, 4:2:0 and of even size."""
    if frame.color_trc in (HLG, PQ):
        return False
    return frame.format.name in QUICK and not (frame.height % 2 or frame.width % 2)


def _widened(side: slice, size: int) -> slice:
    """Widen a range of rows or columns by ``MARGIN``, to even edges within the frame."""
    start, stop = side.start - MARGIN, side.stop + MARGIN
    return slice(max(start - start % 2, 0), min(stop + stop % 2, size))


def plane_values(plane: Any, kind: type[np.generic]) -> NDArray[Any]:
    """A plane as an array (H, W), including the padding at the end of each row."""
    return np.frombuffer(plane, kind).reshape(plane.height, -1)


# --- Whole frames and clips

Looked = Callable[[int, int], Region | Shrunk]
"""Given a frame's height and width, returns the region that the caller needs. A ``Shrunk`` allows
the reader to return only that region, scaled down."""


def everything(height: int, width: int) -> Region:
    """The region that covers a whole frame."""
    return slice(0, height), slice(0, width)


class Conversion:
    """Converts the frames of one video, all to the size of its first."""

    def __init__(self, aspect: Fraction, size: tuple[int, int] | None = None) -> None:
        """``aspect`` is the stored pixel aspect ratio (width over height).

        After a seek, ``size`` gives the stored rows and columns of the video's first frame.
        """
        self._aspect = aspect
        self._colours = Colours()
        self._size = size

    def __call__(self, frame: Any) -> NDArray[np.uint8]:
        """Convert an ``av.VideoFrame`` to upright RGB (H, W, 3) with square pixels.

        Raises:
            DisplayError: if it cannot be shown as the file asks.
        """
        if self._size is None:
            self._size = frame.height, frame.width
        pixels = np.empty((*self._size, 3), np.uint8)
        self._colours.write(frame, pixels, everything(*self._size))
        return upright(square(pixels, self._aspect), display_matrix(frame))

    def clip(self, frames: Sequence[Any], looked: Looked = everything) -> NDArray[np.uint8]:
        """Convert frames to (T, H, W, 3). Pixels outside the region ``looked`` are undefined.

        For a ``Shrunk`` and a common pixel format, the result is the scaled region (T, h, w, 3).

        Raises:
            DisplayError: if a frame cannot be shown as the file asks.
        """
        if not is_square(self._aspect) or any(map(display_matrix, frames)):
            return np.stack(list(map(self, frames)))
        size = self._size or (frames[0].height, frames[0].width)
        part = looked(*size)
        if isinstance(part, Shrunk):
            if all(shrinks(frame) and (frame.height, frame.width) == size for frame in frames):
                return self._shrunk(frames, part)
            part = everything(*size)
        pixels = np.empty((len(frames), *size, 3), np.uint8)
        for frame, out in zip(frames, pixels, strict=True):
            self._colours.write(frame, out, part)
        return pixels

    def _shrunk(self, frames: Sequence[Any], wanted: Shrunk) -> NDArray[np.uint8]:
        pixels = np.empty((len(frames), wanted.height, wanted.width, 3), np.uint8)
        for frame, out in zip(frames, pixels, strict=True):
            self._colours.shrink(frame, out, wanted.part)
        return pixels


def coded_frame(
    pixels: NDArray[np.uint8], stream: Any, reformatter: VideoReformatter, *, aligned: bool = True
) -> Any:
    """Convert RGB (H, W, 3) to an ``av.VideoFrame`` in the pixel format of an output stream.

    H.264's chroma lies on the even columns. swscale samples it between two columns, which would
    move all colours by half a pixel, so that codec's chroma is subsampled here if ``aligned``.
    """
    rgb = av.VideoFrame.from_ndarray(np.ascontiguousarray(pixels), format="rgb24")
    if not aligned or stream.cctx.pix_fmt != "yuv420p" or stream.cctx.name != "libx264":
        return reformatter.reformat(rgb, format=stream.cctx.pix_fmt, interpolation=EXACT, threads=1)
    full = reformatter.reformat(rgb, format="yuv444p", interpolation=EXACT, threads=1)
    luma, *chroma = (plane_values(plane, np.uint8)[:, : full.width] for plane in full.planes)
    planes = np.concatenate([luma, *map(_halved, chroma)], axis=None)
    return av.VideoFrame.from_ndarray(planes.reshape(-1, full.width), format="yuv420p")


def _halved(chroma: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Average pairs of rows, and filter the even columns with the weights 1, 2, 1."""
    rows = chroma[::2].astype(np.uint16) + chroma[1::2]
    left = np.concatenate([rows[:, :1], rows[:, 1:-1:2]], axis=1)
    return np.asarray((left + 2 * rows[:, ::2] + rows[:, 1::2] + 4) >> 3, np.uint8)


def tag_colours(stream: Any) -> None:
    """Tag an output stream with the colour space to which swscale converts RGB by default.

    That is BT.601 with black at 16. Players guess BT.709 of large videos that say nothing.
    """
    context = stream.codec_context
    context.colorspace, context.color_range = Colorspace.ITU601, ColorRange.MPEG


def sample_aspect(stream: Any) -> Fraction:
    """A stream's pixel aspect ratio (width over height); 1 if the file does not give it."""
    return Fraction(stream.sample_aspect_ratio or 1)
