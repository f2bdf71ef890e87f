"""Store crops of a data set under a camera that pans and zooms, as a data set of their own."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import numpy as np

from arch.ranges import Count, Positive, Range, Share, Workers
from pvvae import distributed
from pvvae.config import check_ranges
from pvvae.data.clip_shape import ClipShape
from pvvae.data.held_out import HeldOutClips, held_out_clips
from pvvae.data.prepare.crop_shards import crop_parts, index_crops, write_crops
from pvvae.data.random_crops import RandomCrops
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sides import TEST, VALIDATION, sides_of
from pvvae.errors import ConfigError
from pvvae.evaluate.moving_camera import cramped, no_room, with_room
from pvvae.evaluate.stage import SeededClips
from pvvae.run.interface import Input, Interface
from pvvae.run.items import ResumableItems
from pvvae.run.run import Run


@Interface(
    inputs={"train": Input("shards"), "held_out": Input("shards", use="validation")},
    output="crops",
    hardware="cpus",
)
@dataclass(frozen=True, kw_only=True)
class Config(ClipShape, SeededClips):
    """Each clip gives one random crop, which is stored uncompressed."""

    train: str | None
    """Shards of the training clips; null stores only held-out ones."""
    held_out: str
    """Shards of the held-out clips."""
    num: Count | None = None
    """Maximum number of training clips, taken evenly from the videos; null takes all."""
    num_held_out: Count | None = None
    """Maximum number of validation clips, and of test clips, taken evenly from the videos; null
    takes all."""
    fps: Positive | None = None
    """Frame rate of the output clips; null keeps all frames."""
    repeat: bool = False
    """Whether a folder with fewer clips than asked for gives several crops of each."""
    min_scale: Annotated[float, Range(0.0, 1.0, above=True)] = 0.7
    """Smallest side of a crop, relative to the largest that fits."""
    camera_motion: Share = 1.0
    """Share of the crops that pan and zoom, as with ``data.camera_motion``."""
    workers: Workers = 0
    """Video decoding workers per process; 0 decodes in the process itself."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def check(self, processes: int) -> None:
        self.splits()

    def splits(self) -> dict[str, HeldOutClips]:
        """The random crops of the training and held-out clips, by the name of the split.

        Raises:
            ConfigError: if a folder's frames leave the camera no room.
        """
        folders = {"train": (self.train, self.num), "held_out": (self.held_out, self.num_held_out)}
        return {
            name: self._crops(name, folder, limit)
            for name, (folder, limit) in folders.items()
            if folder is not None
        }

    def _crops(self, name: str, folder: str, limit: int | None) -> HeldOutClips:
        index, sides = ShardIndex.open(folder, cut=True), []
        seed = self.seed_of_clips if name == "held_out" else self.seed
        if name == "held_out" and self.score_on != "all":
            index.mark_sides(marks := sides_of(index))
            wanted = (VALIDATION, TEST) if self.score_on == "test" else (VALIDATION,)
            sides = [found for one in wanted if (found := np.flatnonzero(marks == one).tolist())]

        def clips_of(height: int, width: int) -> HeldOutClips:
            return held_out_clips(
                index,
                frames=self.frames,
                height=height,
                width=width,
                limit=limit,
                fps=self.fps,
                partly=True,
                seed=seed,
                sides=sides,
            )

        clips = clips_of(self.height, self.width)
        if self.camera_motion and self.frames > 1 and (small := cramped(clips)):
            if 2 * len(small) > len(clips):
                raise ConfigError(f"{name}: {no_room(clips, small[0])}")
            # A few small videos are left out, with a line that says so.
            shape, clips = clips.shape, clips_of(*with_room(self.height, self.width))
            clips.shape = shape
        if self.repeat and limit and sides:
            clips.repeat_to(limit, sides)
        return RandomCrops(
            clips,
            per_clip=-(-limit // len(clips)) if self.repeat and limit and not sides else 1,
            min_scale=self.min_scale,
            camera_motion=self.camera_motion,
            flips=False,
            seed=seed + (name == "held_out"),  # or clip i of both would move alike
        )


def run(config: Config) -> None:
    """Write the shards that are still missing, into RUN/train and RUN/held_out."""
    with Run(config, stage="add_camera_motion") as record:
        if record.finished:
            return
        splits = config.splits()
        parts = {name: crop_parts(clips, Path(config.run, name)) for name, clips in splits.items()}
        tars = [(name, path, part) for name in splits for path, part in parts[name].items()]
        missing = ResumableItems(
            record, tars, kept=lambda t: t[1].exists(), clips=lambda t: len(t[2])
        )
        for name, path, part in missing:
            write_crops(splits[name], path, part, workers=config.workers)
        if distributed.is_main():
            settings = {"camera_motion": config.camera_motion, "min_scale": config.min_scale}
            for name, clips in splits.items():
                index_crops(
                    clips, list(parts[name]), settings | {"seed": config.seed}, fps=config.fps
                )
        counts = {name: len(clips) for name, clips in splits.items()}
        lines = [{"split": name, "clips": count, "times": {}} for name, count in counts.items()]
        record.write_metrics([{"step": 0, "kind": "crops"} | line for line in lines])
        record.finish(dict(counts))
