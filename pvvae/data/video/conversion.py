"""Decoded frames of FFmpeg as pixels: red, green and blue, upright and square."""

from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import Any

import numpy as np
from av.video.reformatter import ColorRange, Colorspace
from numpy.typing import NDArray

from pvvae.data.video.colours import Colours, Region, Shrunk, shrinks
from pvvae.data.video.display import display_matrix, is_square, square, upright

Looked = Callable[[int, int], Region | Shrunk]
"""Which part of a frame is looked at, given its numbers of rows and columns; and how large, if it
may come alone and smaller."""


def everything(height: int, width: int) -> Region:
    """All of a frame."""
    return slice(0, height), slice(0, width)


class Conversion:
    """Converts the frames of one video, all to the size of its first."""

    def __init__(self, aspect: Fraction, size: tuple[int, int] | None = None) -> None:
        """``aspect`` is the width of a stored pixel by its height.

        After a seek, ``size`` gives the stored rows and columns of the video's first frame.
        """
        self._aspect = aspect
        self._colours = Colours()
        self._size = size

    def __call__(self, frame: Any) -> NDArray[np.uint8]:
        """(H, W, 3) of an ``av.VideoFrame``.

        Raises:
            DisplayError: if it cannot be shown as the file asks.
        """
        if self._size is None:
            self._size = frame.height, frame.width
        pixels = np.empty((*self._size, 3), np.uint8)
        self._colours.write(frame, pixels, everything(*self._size))
        return upright(square(pixels, self._aspect), display_matrix(frame))

    def clip(self, frames: Sequence[Any], looked: Looked = everything) -> NDArray[np.uint8]:
        """(T, H, W, 3) of the first frames of a video; outside what is looked at it is arbitrary.

        What may come smaller comes so, (T, h, w, 3), where the frames are stored as most are.

        Raises:
            DisplayError: as for one.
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


def tag_colours(stream: Any) -> None:
    """Let a stream to be written say what swscale makes of RGB unless told otherwise.

    That is BT.601 with black at 16. Players guess BT.709 of large videos that say nothing.
    """
    context = stream.codec_context
    context.colorspace, context.color_range = Colorspace.ITU601, ColorRange.MPEG


def sample_aspect(stream: Any) -> Fraction:
    """Width of a stored pixel by its height; 1 where the file does not say."""
    return Fraction(stream.sample_aspect_ratio or 1)
