"""Synthetic camera motion: a crop that pans and zooms at a constant speed."""

from dataclasses import replace

import numpy as np
from PIL import Image

from pvvae.data.video.crops import Crop
from pvvae.data.video.video import Frames

PAN, ZOOM = 0.02, 0.005
"""Standard deviations per frame, as shares of the room around the crop and of its side."""
MIN_SCALE = 0.7
"""Smallest side of an evaluation's moving crop, relative to the largest that fits."""
ENLARGEMENT = 2
"""How many times as large as a moving crop its frames should be, since it is never enlarged."""


def random_crop(
    clip: Frames, like: Crop, *, camera_motion: float, generator: np.random.Generator
) -> Frames:
    """A random crop of ``clip`` at the size of ``like``, which moves with that probability."""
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
