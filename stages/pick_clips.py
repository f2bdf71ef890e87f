"""First stage of the overfitting test: choose clips that are easy to learn, each as a class."""

from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Annotated

import numpy as np

from arch.ranges import Count, Pixels, Positive, Range
from pvvae import distributed
from pvvae.data.prepare.easy_clips import (
    LARGER,
    MOST_CLIPS,
    MOST_VIDEOS,
    MovingClip,
    PickedClips,
    moving_clips,
)
from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.pack import pack
from pvvae.data.prepare.sample_videos import sample_videos
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import FoundSources, Source
from pvvae.data.prepare.toy_shards import BALLS_FPS
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.data.video.crops import crop_resize
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.run.interface import Input, Interface
from pvvae.run.progress import say
from pvvae.run.run import Run, RunConfig
from pvvae.toy.shapes import BALLS, ball_clips

FEWEST = 3
"""The minimum number of clips: two to tell apart in training, and one for validation."""
HELD_OUT = 2
HARD = 0.2
"""Ease below which a clip is only memorised if there are too few others. Ours: under AdamW, such
clips reached about half of their motion."""


@Interface(inputs={"clips": Input("clips")}, output="picked_clips", hardware="cpus")
@dataclass(frozen=True, kw_only=True)
class Config(RunConfig):
    """The clips are cropped to the training size, so that every step sees the same pixels."""

    clips: str | None = None
    """Videos in any layout that ``pvvae data prepare`` reads; null takes the packaged ones."""
    balls: bool = field(default=False, metadata={"omit_default": True})
    """Whether to draw bouncing balls instead of reading videos, as ``videos=toy:balls`` asks."""
    files: str | None = None
    """Folder with the files of a table; null is beside it."""
    columns: dict[str, str] = field(default_factory=dict)
    """Names of a table's columns, as with ``--columns``."""
    frame_folders: bool = False
    """Whether every folder of images is one video."""
    memorised: Annotated[int, Range(2, MOST_VIDEOS - HELD_OUT)] = 6
    """Maximum number of clips to overfit on; up to two more are held out."""
    frames: Count = 17
    """Frames per clip."""
    height: Pixels = 64
    """Frame height in pixels."""
    width: Pixels = 64
    """Frame width in pixels."""
    frame_stride: Count = 1
    """Keep every n-th frame."""
    fps: Positive | None = None
    """Highest frame rate; null takes all frames."""

    def check(self, processes: int) -> None:
        super().check(processes)
        is_changed = self.clips or self.fps or self.frame_stride != 1 or self.height != self.width
        if self.balls and is_changed:
            raise ConfigError(
                "balls: are drawn in square frames at their own speed; use equal height and width, "
                "and leave out clips, fps and frame_stride"
            )
        self.sources()

    def sources(self) -> list[Source]:
        """All videos; ConfigError if there are none."""
        return list(self.listing.sources)

    @cached_property
    def listing(self) -> FoundSources:
        """The videos, and the faults of their annotations, which a pipeline's check reports."""
        if self.balls:
            return FoundSources(())
        if self.clips is None:
            return FoundSources(tuple(Source(path=v.path(), name=v.name) for v in sample_videos()))
        place = Path(self.clips)
        if any((folder / PACKED_INDEX).is_file() for folder in (place, place / "train")):
            raise ConfigError(
                f"{place}: holds prepared clips, but the overfitting test compares with source "
                "files; name the original videos"
            )
        files = None if self.files is None else Path(self.files)
        return find_any(
            place,
            files=files,
            columns=self.columns,
            frame_folders=self.frame_folders,
            skip_unreadable=True,
        )


def run(config: Config) -> None:
    """Write the shards RUN/train and RUN/held_out, and the source frames into RUN/clips."""
    with Run(config, stage="pick_clips") as record:
        if record.finished:
            return
        counts = distributed.from_main(lambda: _pick(config, record.folder))
        lines = [{"split": name, "clips": count, "times": {}} for name, count in counts.items()]
        record.write_metrics([{"step": 0, "kind": "crops"} | line for line in lines])
        record.finish(dict(counts))


def _pick(config: Config, folder: Path) -> dict[str, int]:
    height, width = config.height, config.width
    for fault in config.listing.faults:
        if fault.severity != "warning":
            say(f"{fault.text} (this is skipped)")
    found = _candidates(config)
    if len(found) < FEWEST:
        raise ConfigError(
            f"{config.clips or 'the packaged videos'}: found {len(found)} clips of {config.frames} "
            f"frames with motion, and the overfitting test needs {FEWEST}. It tries up to "
            f"{MOST_CLIPS:,} clips, from start to end of up to {MOST_VIDEOS} videos; name videos "
            "with more motion, or leave out videos= to test with the packaged ones"
        )
    train = found[: min(config.memorised, len(found) - 1)]
    if len(learnable := [clip for clip in train if clip.ease >= HARD]) >= FEWEST - 1:
        train = learnable
    found = train + [clip for clip in found if clip not in train][:HELD_OUT]
    names = [f"clip{number + 1}" for number in range(len(found))]
    excerpts = [
        Source(path=folder / "clips" / f"{name}.mp4", name=name, label=names[number % len(train)])
        for number, name in enumerate(names)
    ]
    for excerpt, clip in zip(excerpts, found, strict=True):
        write_video(excerpt.path, clip.frames, fps=found[0].fps)  # so that they have one rate
    pack(
        excerpts,
        folder,
        frames=config.frames,
        short_side=min(height, width),
        store="video",
        held_out=names[len(train) :],
        processes=1,
    )
    box = (0, 0, LARGER * width, LARGER * height)
    frames = [crop_resize(clip.frames, box=box, height=height, width=width) for clip in train]
    origins = {name: _origin(clip, config) for name, clip in zip(names, train, strict=False)}
    PickedClips(origins, np.stack(frames)).write(folder)
    return {"train": len(train), "held_out": len(found) - len(train)}


def _candidates(config: Config) -> list[MovingClip]:
    wanted, size = config.memorised + HELD_OUT, (LARGER * config.height, LARGER * config.width)
    if not config.balls:
        timing = PackSettings(frames=config.frames, stride=config.frame_stride, fps=config.fps)
        return moving_clips(config.sources(), timing, size=size, wanted=wanted)
    drawn = ball_clips(wanted, seed=config.seed, frames=config.frames, side=size[0])
    return [
        MovingClip(source=BALLS, shot=shot, span=range(len(clip)), fps=BALLS_FPS, frames=clip)
        for shot, clip in enumerate(drawn)
    ]


def _origin(clip: MovingClip, config: Config) -> str:
    credits = {} if config.clips else {one.name: f"; {one.licence}" for one in sample_videos()}
    facts = [clip.source, f"frames {clip.span[0]} to {clip.span[-1]}"]
    facts += [f"zoomed in {clip.zoom} times"] if clip.zoom > 1 else []
    facts += [f"contrast raised {clip.gain:.1f} times"] if clip.gain > 1 else []
    return ", ".join(facts) + credits.get(clip.source, "")
