"""Seeded random crops of clips, with the synthetic camera motion of the VAE's loader."""

import numpy as np

from pvvae import seeding
from pvvae.data.held_out import CroppedClips, HeldOutClips
from pvvae.data.mirroring import is_sided
from pvvae.data.video.crops import Crop, write_moving
from pvvae.data.video.video import Frames


class RandomCrops(CroppedClips):
    """One crop of each clip, then a second one, and so on. Each depends on its number and seed."""

    def __init__(
        self,
        clips: HeldOutClips,
        *,
        per_clip: int,
        min_scale: float,
        camera_motion: float,
        flips: bool,
        seed: int,
    ) -> None:
        """Draw from ``clips``, at their shape.

        Args:
            clips: the source.
            per_clip: crops of each clip.
            min_scale: smallest side of a crop, relative to the largest that fits.
            camera_motion: share of the crops that pan and zoom.
            flips: whether half of the crops are mirrored, but none of a clip that names a side.
            seed: the seed of all draws.
        """
        super().__init__(clips, per_clip=per_clip)
        self._min_scale, self._camera_motion = min_scale, camera_motion
        self._flips, self._seed = flips, seed

    def frames(self, i: int) -> Frames:
        """The pixels (T, H, W, 3) of crop ``i``."""
        frames, height, width, _ = self.shape
        generator = seeding.numpy_generator(self._seed, "crop", i)
        begin, scale, left, top, flip, motion = generator.random(6).tolist()
        crop = Crop(
            height=height,
            width=width,
            scale=self._min_scale + scale * (1 - self._min_scale),
            left=left,
            top=top,
            where=self.sample(i).key,
        )
        clip = self.uncropped(i, lambda starts: int(begin * starts))
        out = np.empty(self.shape, np.uint8)
        mirrored = self._flips and flip < 0.5 and not is_sided(self.index, self.sample(i))
        if motion < self._camera_motion and frames > 1:
            write_moving(clip, out, crop=crop, generator=generator, mirrored=mirrored)
        else:
            crop.write(clip, out, mirrored=mirrored)
        return out
