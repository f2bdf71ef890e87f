"""What evaluation stages share: base configs, synthetic camera motion, and writing results."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Any, Literal

import numpy as np

from arch.ranges import Range, Several, Share, Weight, Workers
from pvvae import distributed, seeding
from pvvae.data.clip_shape import FrameSize
from pvvae.data.held_out import CroppedClips, HeldOutClips, held_out_clips
from pvvae.data.random_crops import RandomCrops
from pvvae.data.shards.samples import Sample
from pvvae.data.video.crops import ENLARGEMENT, Crop, write_between
from pvvae.data.video.video import Frames
from pvvae.data.windows import Windows
from pvvae.errors import ConfigError
from pvvae.metrics.fvd import FRAMES
from pvvae.metrics.i3d import MIN_FRAMES, SIDE, Side
from pvvae.metrics.plugins.interface import Metrics
from pvvae.metrics.results import FILE, Results
from pvvae.run.progress import say
from pvvae.run.run import Run, RunConfig
from pvvae.workflows.evaluate.clip_set import MANIFEST, EvaluationClips, evaluation_clips

# --- Synthetic camera motion

PAN_SCALE = 0.75
"""Side of the crop, relative to the largest that fits; the rest is room to move."""
PAN_VERTICAL = 0.75
"""Largest vertical speed, relative to the horizontal one."""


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


ROOM = 1.1
"""How much larger than its crop a frame must be, in both directions, for the crop to pan and zoom.
Ours: a crop is never enlarged, and with less room a pan covers under 3% of its side."""


def with_room(height: int, width: int) -> tuple[int, int]:
    """The smallest frame in which a crop of this size can move."""
    return math.ceil(ROOM * height), math.ceil(ROOM * width)


def cramped(clips: HeldOutClips) -> list[Sample]:
    """Those of the clips whose stored frames leave a crop no room to move."""
    rows, columns = with_room(*clips.shape[1:3])
    samples = (clips.sample(i) for i in range(len(clips)))
    return [one for one in samples if 0 < one.height < rows or 0 < one.width < columns]


def no_room(clips: HeldOutClips, sample: Sample) -> str:
    """What is wrong with a cramped clip, and the remedy."""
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
        """The camera motion, for results.json; empty without any."""
        if self.camera_motion:
            return {"camera_motion": {"share": self.camera_motion, "min_scale": self.min_scale}}
        return {"pan_speed": self.pan_speed} if self.pan_speed else {}

    def open_clips(
        self, size: tuple[int, int, int], *, stride: int = 1, fps: float | None = None
    ) -> HeldOutClips:
        """The ``num`` clips of ``size`` (frames, height, width).

        Raises:
            ConfigError: if the folder has fewer.
        """
        frames, height, width = size
        clips = held_out_clips(
            self.clips,
            frames=frames,
            height=height,
            width=width,
            limit=self.num,
            stride=stride,
            fps=fps,
            seed=0,  # from anywhere in each video, and the same for every run
            windows="all",
        )
        if len(clips) < self.num:
            raise ConfigError(
                f"clips: {self.clips} has {len(clips)} clips, num asks for {self.num}; set "
                f"num={len(clips)} or fewer"
            )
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


# --- Drawing clips and writing results


@dataclass(frozen=True, kw_only=True)
class DrawingConfig(FrameSize, RunConfig):
    """Base of configs of stages that draw clips by their seed."""

    num: Several = 2048
    """Number of clips, drawn by ``seed`` (section 4.1)."""
    manifest: str | None = None
    """File that lists the drawn clips with their checksums, for all runs that share them; null is
    ``RUN/eval_manifest.json``."""
    workers: Workers | None = None
    """Number of data loader workers per process; null decodes in the process itself."""
    windows: Windows = "all"
    """Whether a video may supply several consecutive clips when there are fewer than ``num`` videos
    (all), or only one (first)."""
    added_camera_motion: Share | None = None
    """Share of the clips that get a pan and a zoom, as with ``data.camera_motion``; null is 0.
    Above 0, all clips are random crops from anywhere in their videos."""

    def draw(
        self,
        where: str,
        *,
        frames: int,
        frame_stride: int = 1,
        random_start: bool = False,
        fps: float | None = None,
    ) -> EvaluationClips:
        """The clips, out of ``where``; a collective call, see :func:`evaluation_clips`.

        Raises:
            ConfigError: if they cannot be had, or are not those of the manifest.
        """
        clips = evaluation_clips(
            where,
            frames=frames,
            height=self.height,
            width=self.width,
            num=self.num,
            seed=self.seed,
            frame_stride=frame_stride,
            random_start=random_start or bool(self.added_camera_motion),
            manifest=Path(self.manifest or Path(self.run) / MANIFEST),
            workers=self.workers or 0,
            fps=fps,
            windows=self.windows,
            camera_motion=self.added_camera_motion or 0.0,
        )
        least = with_room(self.height, self.width)
        if self.added_camera_motion and (small := clips.smaller_than(*least)):
            say(
                f"added_camera_motion: {len(small)} of {len(clips)} clips of {where} leave a crop "
                f"of {self.width} x {self.height} no room to pan and zoom; prepare the videos with "
                f"--short-side {ENLARGEMENT * max(self.height, self.width)}"
            )
        return clips


@dataclass(frozen=True, kw_only=True)
class EvaluationConfig(DrawingConfig):
    """Base of the configs of evaluations that compute FVD on the drawn clips."""

    real_features: str | None = None
    """Folder in which I3D's features of the drawn clips are kept, for all runs that share it; null
    measures them again."""
    fvd_frames: Literal["all", "first16"] = "all"
    """Frames of each clip on which FVD is computed: all of them, or the first 16."""
    fvd_side: Side | None = None
    """Side length in pixels to which frames are resized for I3D; null is 224, as in published FVDs.
    Less is faster."""
    judges: tuple[str, ...] | None = None
    """Feature extractors for additional Fréchet distances: ``motion`` for optical flow, or the hub
    name or folder of a vision Transformer."""
    metrics: Metrics | None = field(default=None, metadata={"omit_default": True})
    """Metric plugins that score the clips and their controls, as in ``{KEY: {name: ...}}``."""

    @property
    def features_folder(self) -> Path | None:
        """Where ``real_features`` are."""
        return None if self.real_features is None else Path(self.real_features)

    @property
    def i3d_side(self) -> int:
        """``fvd_side``, or I3D's own."""
        return self.fvd_side or SIDE

    def check_length(self, frames: int, *, where: str) -> None:
        """Refuse clips that are too short for I3D, before any is read.

        Raises:
            ConfigError: if they are; its message begins with ``where``.
        """
        rule = FRAMES[self.fvd_frames]
        if frames < (least := rule or MIN_FRAMES):
            who = "I3D, by which FVD is measured," if rule is None else "fvd_frames=first16"
            raise ConfigError(f"{where}: {who} needs {least} frames or more, got {frames}")


def finish_with_results(
    record: Run,
    results: Results,
    *,
    kind: str,
    done: Mapping[str, int],
    beside: Mapping[str, Any] | None = None,
) -> None:
    """Write RUN/results.json and the one line of metrics.jsonl, and mark the run complete.

    Args:
        record: the run.
        results: the evaluation's results.
        kind: the value of ``kind`` in the line.
        done: counts of the processed items, for finished.json.
        beside: further entries of the line, in addition to the metrics.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    if distributed.is_main():
        results.write(record.folder / FILE)
    line: dict[str, Any] = {"step": 0, "kind": kind}
    line |= {name: value.value for name, value in results.metrics.items()}
    record.write_metrics([line | dict(beside or {}) | {"times": dict(results.times)}])
    record.finish(dict(done))
