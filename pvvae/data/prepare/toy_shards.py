"""Storing the synthetic clips of ``pvvae.toy`` as shards.

Shapes are stored as frames. A ball is stored as six numbers, from which the reader draws it, so a
data set of balls takes a few megabytes at any resolution.
"""

import hashlib
import io
import json
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

import numpy as np

from pvvae import formats
from pvvae.data.shards import tars
from pvvae.data.shards.index import BALL, PACKED_INDEX, ShardIndex
from pvvae.data.shards.samples import Contents, Sample, Shard, columns_of, read_index, save_contents
from pvvae.data.shards.tars import stored_digest
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.stored.steps import read
from pvvae.toy.shapes import CLASSES, SIDE, draw

MADE = "shapes.json"
"""The file beside the shards that records the settings from which the clips were generated."""
BALLS_TAR = "balls.tar"
BALLS_FPS = 8.0
"""The frame rate that the balls' clips state. It only decides how fast they are played."""


def write_shapes(out: Path, *, clips: int, seed: int, shards: int, side: int = SIDE) -> None:
    """Write labelled clips (17, side, side, 3) of shapes as WebDataset tars; resumable.

    Raises:
        ConfigError: if ``out`` holds something else, or cannot be written.
    """
    made, path = {"clips": clips, "seed": seed, "shards": shards, "side": side}, out / MADE
    there = read("shapes", path) if path.is_file() else None
    if there != made and tars.shard_files(out):
        raise ConfigError(
            f"{out}: holds other clips ({there or 'of another command'}); choose another folder or "
            "delete this one"
        )
    if there != made:
        write_json(path, made | formats.stamp())
    for shard in range(shards):
        path, part = out / f"{shard:05d}.tar", range(shard, clips, shards)
        if not path.exists():
            tars.write_tar(path, ((f"{i:06d}", _sample(seed, i, side)) for i in part))


def _sample(seed: int, index: int, side: int) -> dict[str, bytes]:
    way = CLASSES[index % len(CLASSES)]
    file = io.BytesIO()
    np.save(file, draw(way, np.random.default_rng([seed, index]), side), allow_pickle=False)
    return {"npy": file.getvalue(), "json": json.dumps({"label": way}).encode()}


@dataclass(frozen=True, kw_only=True)
class BallSet:
    """Bouncing balls in the folders ``train`` and ``held_out``, which share no clip."""

    clips: int
    held_out: int
    seed: int
    side: int
    frames: int

    @property
    def counts(self) -> dict[str, int]:
        """The number of clips in each split."""
        return {"train": self.clips, "held_out": self.held_out}

    def missing(self, out: Path) -> list[str]:
        """The splits that are not complete in ``out``.

        Raises:
            ConfigError: if it holds other clips.
        """
        return [split for split in self.counts if not self._is_stored(out / split)]

    def write(self, out: Path) -> None:
        """Write the splits that are missing. It raises as :meth:`missing` does."""
        for split in self.missing(out):
            self._write_split(out / split, split)

    def _is_stored(self, folder: Path) -> bool:
        index = read_index(folder / PACKED_INDEX)
        others = [path for path in tars.shard_files(folder) if path.name != BALLS_TAR]
        if others or (index is not None and index["settings"] != {"balls": asdict(self)}):
            raise ConfigError(
                f"{folder.parent}: holds other clips; choose another folder or delete this one"
            )
        with suppress(ConfigError):  # a shard that is lost or cut is written again
            return index is not None and ShardIndex.open(folder).holds_balls
        return False

    def _write_split(self, folder: Path, split: str) -> None:
        from pvvae import seeding  # it imports torch, which the command line starts without

        generator = seeding.numpy_generator(self.seed, "balls", split)
        numbers = generator.random((self.counts[split], 6)).astype("<f8")
        path = folder / BALLS_TAR
        # All balls share one member, since a member's header is ten times as large as a ball.
        tars.write_tar(path, [("all", {BALL: numbers.tobytes()})])
        first = tars.list_tar(path)["all"][BALL].offset
        samples = (
            Sample(
                key=f"{split}-{self.seed}-{i:07d}",
                shard=0,
                extension=BALL,
                offset=first + i * ball.nbytes,
                size=ball.nbytes,
                label=-1,
                source=f"{split}-{self.seed}-{i:07d}",
                start=0,
                frames=self.frames,
                height=self.side,
                width=self.side,
                fps=BALLS_FPS,
                digest=stored_digest(ball.tobytes()),
                key_every=1,
            )
            for i, ball in enumerate(numbers)
        )
        stored = path.read_bytes()
        shard = Shard(name=path.name, size=len(stored), sha256=hashlib.sha256(stored).hexdigest())
        contents = Contents(shards=(shard,), classes=(), columns=columns_of(samples))
        save_contents(folder / PACKED_INDEX, contents, settings={"balls": asdict(self)})
