"""Scaling and cropping uint8 frames, with a fixed or moving crop."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import batched
from math import ceil, floor
from typing import Literal

import cv2
import numpy as np
from PIL import Image

from pvvae.data.video.conversion import Region, Shrunk
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError

# --- Scaling

CropBox = tuple[float, float, float, float]
"""Left, top, right and bottom edge."""


STACKED, MOST_STACKED = 2**20, 32
"""The most pixels and frames that wait to be handled together, and so share the cost of calls."""
JOINED = 2**14
"""The most pixels of a frame for which joining it with others costs less than a call. Ours."""


def per_stack(frame: Frames) -> int:
    """The number of frames of this size that are best handled together."""
    return max(min(STACKED // int(frame.shape[0] * frame.shape[1]), MOST_STACKED), 1)


def resize_frames(
    frames: Sequence[Frames] | Frames,
    *,
    height: int,
    width: int,
    box: CropBox | None = None,
    kernel: Image.Resampling = Image.Resampling.BICUBIC,
    grey: bool = False,
) -> Frames:
    """Resize ``box`` of equally sized frames, or of their luminance, as Pillow resizes each.

    The frames are (T, H, W, 3) or (T, H, W). The result is (T, height, width, 3), and lacks the
    last axis if it is grey.

    Pillow resizes one side and then the other, and rounds in between. Each pass gives the same
    bytes for many frames at once, if they are joined along the side that it leaves alone.
    """
    count, (rows, columns) = len(frames), frames[0].shape[:2]
    left, top, right, bottom = box = box or (0, 0, columns, rows)

    def resized(pixels: Frames, size: tuple[int, int], part: CropBox) -> Frames:
        image = Image.fromarray(pixels)
        image = image.convert("L") if grey and pixels.ndim == 3 else image
        return np.asarray(image.resize(size, kernel, part))

    def across(some: Sequence[Frames] | Frames) -> Frames:
        tall = np.concatenate(some)
        tall = resized(tall, (width, len(tall)), (left, 0, right, len(tall)))
        return tall.reshape(count, -1, *tall.shape[1:])

    def down(some: Sequence[Frames] | Frames) -> Frames:
        wide = np.concatenate(some, axis=1)
        wide = resized(wide, (wide.shape[1], height), (0, top, wide.shape[1], bottom))
        return wide.reshape(height, count, -1, *wide.shape[2:]).swapaxes(0, 1)

    if count == 1:
        return resized(frames[0], (width, height), box)[None]
    if rows * columns > JOINED:
        return np.stack([resized(frame, (width, height), box) for frame in frames])
    is_height_first = rows - height > max(2 * (columns - width), 0)  # Pillow's own choice
    return across(down(frames)) if is_height_first else down(across(frames))


def resize_short_side(frame: Frames, short_side: int) -> Frames:
    """One frame (H, W, 3) with its shorter side at ``short_side``, antialiased.

    Pillow's bicubic, the resize of evaluation protocols; integer arithmetic, so that equal videos
    give equal bytes on any machine.
    """
    return resize_to_cover(frame, height=short_side, width=short_side)


def resize_to_cover(frame: Frames, *, height: int, width: int) -> Frames:
    """One frame (H, W, 3) at the least size that covers (height, width), its aspect kept.

    It resamples as :func:`resize_short_side` does, and equals it for a square target.
    """
    resized: Frames = resize_all_to_cover([frame], height=height, width=width)[0]
    return resized


def resize_all_to_cover(
    frames: Sequence[Frames], *, height: int, width: int
) -> Sequence[Frames] | Frames:
    """:func:`resize_to_cover` for equally sized frames."""
    rows, columns = frames[0].shape[:2]
    scale = max(height / rows, width / columns)
    width, height = max(round(columns * scale), width), max(round(rows * scale), height)
    if (height, width) == (rows, columns):
        return frames
    return resize_frames(frames, height=height, width=width)


def _cut_out(clip: Frames, *, box: CropBox, height: int, width: int) -> Iterator[Frames]:
    """Each frame of a clip (T, H, W, 3), cropped to ``box`` and resized to (height, width)."""
    left, top, right, bottom = (round(edge) for edge in box)
    if (bottom - top, right - left) == (height, width):  # nothing to resample: exact pixels
        yield from clip[:, top:bottom, left:right]
        return
    for stack in batched(clip, per_stack(clip[0]), strict=False):
        yield from resize_frames(stack, height=height, width=width, box=box)


def crop_resize(clip: Frames, *, box: CropBox, height: int, width: int) -> Frames:
    """Crop a clip (T, H, W, 3) to ``box``, and resize it to (height, width)."""
    return np.stack(list(_cut_out(clip, box=box, height=height, width=width)))


# --- Fixed crops

Resize = Literal["pillow", "swscale"]
"""The library that downscales a clip: Pillow after conversion to RGB, or swscale during it."""
REACH = 2
"""The radius of Pillow's bicubic kernel, in output pixels."""


@dataclass(frozen=True, kw_only=True)
class Crop:
    """A crop with the aspect ratio height : width, scaled to that size; central by default."""

    height: int
    width: int
    scale: float = 1.0
    """The crop's side relative to the largest that fits. It is never below the output size."""
    left: float = 0.5
    """The crop's horizontal position, from 0 (left edge) to 1 (right edge)."""
    top: float = 0.5
    where: str = "clip"
    """The clip's name in error messages."""

    def __call__(self, clip: Frames) -> Frames:
        """Crop and resize a clip (T, H, W, 3) to (T, height, width, 3).

        Raises:
            ConfigError: if it would have to be enlarged.
        """
        out = np.empty((len(clip), self.height, self.width, 3), np.uint8)
        self.write(clip, out, mirrored=False)
        return out

    def write(self, clip: Frames, out: Frames, *, mirrored: bool) -> None:
        """Write the cropped, resized and optionally mirrored clip to ``out``.

        Raises:
            ConfigError: if the frames are smaller than the result.
        """
        box = self.box(*clip.shape[1:3])
        parts = _cut_out(clip, box=box, height=self.height, width=self.width)
        for part, target in zip(parts, out, strict=True):
            if mirrored:  # numpy takes 17 times as long to turn pixels of 3 bytes
                cv2.flip(part, 1, dst=target)
            else:
                target[:] = part

    def box(self, rows: int, columns: int) -> CropBox:
        """The crop's left, top, right and bottom edges in frames of this size.

        Raises:
            ConfigError: if the frames are smaller than the result.
        """
        height, width = self.height, self.width
        if rows < height or columns < width:
            raise ConfigError(
                f"{self.where} is {columns} x {rows} pixels (width x height), but {width} x "
                f"{height} are needed; ask for smaller clips, or prepare the videos again with "
                f"--short-side {max(height, width)}"
            )
        ratio = min(rows / height, columns / width)  # of the largest part that fits
        ratio = max(ratio * self.scale, 1.0)
        x, y = self.left * (columns - width * ratio), self.top * (rows - height * ratio)
        return x, y, x + width * ratio, y + height * ratio

    def looked(self, rows: int, columns: int) -> Region:
        """The region of a frame that the crop reads, including the resize filter's margin.

        Raises:
            ConfigError: as :meth:`box`.
        """
        left, top, right, bottom = self.box(rows, columns)
        reach = ceil(REACH * (right - left) / self.width) + 1
        return (
            slice(max(floor(top) - reach, 0), min(ceil(bottom) + reach, rows)),
            slice(max(floor(left) - reach, 0), min(ceil(right) + reach, columns)),
        )

    def shrunk(self, rows: int, columns: int) -> Region | Shrunk:
        """The crop at even edges, for swscale to shrink; :meth:`looked` if it needs no scaling.

        Raises:
            ConfigError: as :meth:`box`.
        """
        left, top, right, bottom = (2 * round(edge / 2) for edge in self.box(rows, columns))
        if bottom - top <= self.height or right - left <= self.width:
            return self.looked(rows, columns)
        return Shrunk((slice(top, bottom), slice(left, right)), self.height, self.width)


# --- Synthetic camera motion: a pan and zoom at constant speed

PAN, ZOOM = 0.02, 0.005
"""Standard deviations per frame, as shares of the room around the crop and of its side."""
MIN_SCALE = 0.7
"""Smallest side of an evaluation's moving crop, relative to the largest that fits."""
ENLARGEMENT = 2
"""How many times as large as a moving crop its frames should be, since it is never enlarged."""


def random_crop(
    clip: Frames, like: Crop, *, camera_motion: float, generator: np.random.Generator
) -> Frames:
    """Crop randomly to the size of ``like``; pan and zoom with probability ``camera_motion``."""
    scale, left, top, motion = generator.random(4).tolist()
    crop = replace(like, scale=MIN_SCALE + scale * (1 - MIN_SCALE), left=left, top=top)
    if motion >= camera_motion:
        return crop(clip)
    out = np.empty((len(clip), crop.height, crop.width, 3), np.uint8)
    write_moving(clip, out, crop=crop, generator=generator, mirrored=False)
    return out


def write_moving(
    clip: Frames, out: Frames, *, crop: Crop, generator: np.random.Generator, mirrored: bool
) -> None:
    """Fill ``out`` with a crop of ``clip`` (T, H, W, 3) that starts at ``crop`` and stays inside.

    Raises:
        ConfigError: if the clip is smaller than the crop.
    """
    travel = len(clip) * generator.normal(0.0, (PAN, PAN, ZOOM))
    left, top, scale = np.clip(np.add((crop.left, crop.top, crop.scale), travel), 0.0, 1.0)
    end = replace(crop, left=left, top=top, scale=scale)
    write_between(clip, out, start=crop, end=end, mirrored=mirrored)


def write_between(clip: Frames, out: Frames, *, start: Crop, end: Crop, mirrored: bool) -> None:
    """Fill ``out`` with a crop of ``clip`` that moves from ``start`` to ``end``."""
    rows, columns = clip.shape[1:3]
    boxes = np.linspace(start.box(rows, columns), end.box(rows, columns), len(clip))
    for frame, target, box in zip(clip, out, boxes.clip(0, (columns, rows) * 2), strict=True):
        # Resampled even at the original size: whole-pixel steps would make a slow pan jerk.
        size = start.width, start.height
        image = Image.fromarray(frame).resize(size, Image.Resampling.BICUBIC, box=tuple(box))
        target[:] = image.transpose(Image.Transpose.FLIP_LEFT_RIGHT) if mirrored else image
