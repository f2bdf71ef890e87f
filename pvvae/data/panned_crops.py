"""Clips under a synthetic pan whose speed is stated in pixels, for evaluating continuations."""

from dataclasses import replace

import numpy as np

from pvvae import seeding
from pvvae.data.held_out import CroppedClips, HeldOutClips
from pvvae.data.video.crops import Crop, write_between
from pvvae.data.video.video import Frames

SCALE = 0.75
"""Side of the crop, relative to the largest that fits; the rest is room to move."""
VERTICAL = 0.75
"""Largest vertical speed, relative to the horizontal one."""


class PannedCrops(CroppedClips):
    """A crop of each clip that passes the frame's centre at a constant, seeded velocity."""

    def __init__(self, clips: HeldOutClips, *, speed: float, seed: int) -> None:
        """Pan over ``clips``, at their shape.

        Args:
            clips: the source.
            speed: largest horizontal speed, in pixels of the result per frame. Speeds are uniform,
                and lowered where the crop would leave the frame.
            seed: of all draws.
        """
        super().__init__(clips)
        self._speed, self._seed = speed, seed

    def frames(self, i: int) -> Frames:
        """The pixels (T, H, W, 3) of clip ``i``."""
        frames, height, width, _ = self.shape
        generator = seeding.numpy_generator(self._seed, "pan", i)
        velocity = self._speed * generator.uniform(-1, 1, 2) * (1, VERTICAL)
        clip = self.uncropped(i, lambda starts: int(generator.integers(starts)))
        centre = Crop(height=height, width=width, scale=SCALE, where=self.sample(i).key)
        left, top, right, _ = centre.box(*clip.shape[1:3])
        travel = velocity * (frames - 1) * (right - left) / width  # in pixels of the source
        x, y = (travel / (2 * np.maximum((left, top), 1e-6))).clip(-1, 1) / 2
        start, end = (replace(centre, left=0.5 + s * x, top=0.5 + s * y) for s in (-1, 1))
        out = np.empty(self.shape, np.uint8)
        write_between(clip, out, start=start, end=end, mirrored=False)
        return out
