"""Adding a synthetic pan or zoom to the held-out clips of an evaluation."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any

import numpy as np

from arch.ranges import Range, Several, Share, Weight
from pvvae import seeding
from pvvae.data.held_out import CroppedClips, HeldOutClips, held_out_clips
from pvvae.data.random_crops import RandomCrops
from pvvae.data.scored_clips import Division, for_evaluation
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.samples import Sample
from pvvae.data.video.crops import Crop, write_between
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.run.progress import say
from pvvae.run.run import RunConfig
from pvvae.run.scored import scored_clips

PAN_SCALE = 0.75
"""Side of the crop, relative to the largest that fits; the rest is room to move."""
PAN_VERTICAL = 0.75
"""Largest vertical speed, relative to the horizontal one."""
ROOM = 1.1
"""How much larger than its crop a frame must be, in both directions, for the crop to pan and zoom.
Ours: a crop is never enlarged, and with less room a pan covers under 3% of its side."""


class PannedCrops(CroppedClips):
    """A crop of each clip that passes the frame's centre at a constant, seeded velocity."""

    def __init__(self, clips: HeldOutClips, *, speed: float, seed: int) -> None:
        """Pan over ``clips``, at their shape.

        Args:
            clips: the source.
            speed: largest horizontal speed, in pixels of the result per frame. Speeds are uniform,
                and lowered where the crop would leave the frame.
            seed: seed of the velocities and the first frames.
        """
        super().__init__(clips)
        self._speed, self._seed = speed, seed

    def frames(self, i: int) -> Frames:
        """The pixels (T, H, W, 3) of clip ``i``."""
        frames, height, width, _ = self.shape
        generator = seeding.numpy_generator(self._seed, "pan", i)
        velocity = self._speed * generator.uniform(-1, 1, 2) * (1, PAN_VERTICAL)
        clip = self.uncropped(i, lambda starts: int(generator.integers(starts)))
        centre = Crop(height=height, width=width, scale=PAN_SCALE, where=self.sample(i).key)
        left, top, right, _ = centre.box(*clip.shape[1:3])
        travel = velocity * (frames - 1) * (right - left) / width  # in pixels of the source
        x, y = (travel / (2 * np.maximum((left, top), 1e-6))).clip(-1, 1) / 2
        start, end = (replace(centre, left=0.5 + s * x, top=0.5 + s * y) for s in (-1, 1))
        out = np.empty(self.shape, np.uint8)
        write_between(clip, out, start=start, end=end, mirrored=False)
        return out


def with_room(height: int, width: int) -> tuple[int, int]:
    """The smallest frame in which a crop of this size can move."""
    return math.ceil(ROOM * height), math.ceil(ROOM * width)


def cramped(clips: HeldOutClips) -> list[Sample]:
    """Those of the clips whose stored frames leave a crop no room to move."""
    rows, columns = with_room(*clips.shape[1:3])
    samples = (clips.sample(i) for i in range(len(clips)))
    return [one for one in samples if 0 < one.height < rows or 0 < one.width < columns]


def no_room(clips: HeldOutClips, sample: Sample) -> str:
    """The warning, with a remedy, for a clip whose frames are too small to pan and zoom in."""
    _, height, width, _ = clips.shape
    return (
        f"{clips.index.where} has frames of {sample.width} x {sample.height}, which leave a crop "
        f"of {width} x {height} no room to pan and zoom; prepare the videos with --short-side "
        f"{2 * max(height, width)}, or ask for a smaller height and width"
    )


@dataclass(frozen=True, kw_only=True)
class MovingCameraConfig(RunConfig):
    """Held-out clips and their camera motion, which are the same for every model and seed."""

    clips: str
    """Shards of held-out clips, which are taken evenly from all videos."""
    num: Several = 512
    """Number of clips."""
    camera_motion: Share = 0.0
    """Share of the clips that get a pan and a zoom, as with ``data.camera_motion``. Above 0, all
    clips are random crops, the same ones in every run."""
    min_scale: Annotated[float, Range(0.0, 1.0, above=True)] = 0.7
    """Smallest side of such a crop, relative to the largest that fits."""
    pan_speed: Weight = 0.0
    """Instead of ``camera_motion``: every clip gets a straight pan of up to this many pixels a
    frame. 0 adds none."""

    def check_camera(self) -> None:
        """Refuse two kinds of camera motion at once."""
        if self.pan_speed and self.camera_motion:
            raise ConfigError("pan_speed: camera_motion moves the camera too; set one of them to 0")

    @property
    def camera_protocol(self) -> dict[str, Any]:
        """The camera motion, and any part of the folder that was scored, for results.json."""
        found: dict[str, Any] = {"pan_speed": self.pan_speed} if self.pan_speed else {}
        if self.camera_motion:
            found["camera_motion"] = {"share": self.camera_motion, "min_scale": self.min_scale}
        kept = scored_clips(Path(self.run)).get("clips")
        if kept and not (division := Division(**kept)).is_whole:
            found["videos"] = f"{division.scored}, {len(division.sides[0])} of {division.count}"
        return found

    def open_clips(
        self,
        size: tuple[int, int, int],
        *,
        models: Sequence[object],
        stride: int = 1,
        fps: float | None = None,
    ) -> HeldOutClips:
        """The ``num`` clips of ``size`` (frames, height, width) on which ``models`` are scored.

        There are fewer if the test videos, which are only a part of the folder, have no more.

        Raises:
            ConfigError: if the folder has fewer.
        """
        frames, height, width = size
        index = ShardIndex.open(self.clips)
        division = for_evaluation(self, "clips", self.clips, index, models=models)
        sides = [] if division is None or division.is_whole else division.sides
        clips = held_out_clips(
            index,
            frames=frames,
            height=height,
            width=width,
            limit=self.num,
            stride=stride,
            fps=fps,
            seed=0,  # from anywhere in each video, and the same for every run
            windows="all",
            sides=sides,
        )
        if division:
            division.keep(Path(self.run))
        if len(clips) < (2 if sides else self.num):
            raise ConfigError(
                f"clips: {self.clips} has {len(clips)} clips, num asks for {self.num}; set "
                f"num={len(clips)} or fewer"
            )
        if len(clips) < self.num:
            say(f"{self.clips}: {self.num} clips were asked for, {len(clips)} can be used")
        if self.pan_speed:
            return PannedCrops(clips, speed=self.pan_speed, seed=0)
        if not self.camera_motion:
            return clips
        if small := cramped(clips):
            say(f"camera_motion: {len(small)} of {len(clips)} clips: {no_room(clips, small[0])}")
        return RandomCrops(
            clips,
            per_clip=1,
            min_scale=self.min_scale,
            camera_motion=self.camera_motion,
            flips=False,
            seed=0,
        )
