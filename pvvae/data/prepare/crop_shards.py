"""Storing seeded crops as shards, so that many runs read the same pixels without redrawing them."""

import io
import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from pvvae.config.reading import file_digest
from pvvae.data.held_out import HeldOutClips
from pvvae.data.read_ahead import read_all
from pvvae.data.shards import tars
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.data.shards.samples import Contents, Shard, columns_of, save_contents
from pvvae.distributed.collectives import alive
from pvvae.files import write_text

CLIPS_PER_SHARD = 256
"""The maximum number of clips in a tar, equal to the default for packing videos."""


def crop_parts(clips: HeldOutClips, folder: Path) -> dict[Path, range]:
    """Map the path of each tar to the range of clip indices that it will hold."""
    numbers = range(len(clips))
    return {
        folder / f"{number:05d}.tar": numbers[first : first + CLIPS_PER_SHARD]
        for number, first in enumerate(numbers[::CLIPS_PER_SHARD])
    }


def write_crops(clips: HeldOutClips, path: Path, part: range, *, workers: int) -> None:
    """Write one tar, whole or not at all.

    Raises:
        ConfigError: naming a clip that cannot be read.
    """

    def samples() -> Iterator[tuple[str, tars.Members]]:
        for i, clip in zip(part, read_all(clips, part, workers=workers), strict=True):
            file = io.BytesIO()
            np.save(file, clip.frames, allow_pickle=False)
            facts = json.dumps({"source": clip.source, "clip": clip.key}).encode()
            yield f"{i:09d}", {"npy": file.getvalue(), "json": facts}

    _digest_path(path).unlink(missing_ok=True)
    tars.write_tar(path, samples())
    write_text(_digest_path(path), file_digest(path))  # here, so that all processes share the work


def _digest_path(tar: Path) -> Path:
    return tar.with_name(f".{tar.name}.sha256")


def _digest(tar: Path) -> str:
    """The sha256 of a tar, as noted when it was written if that note exists."""
    alive()
    note = _digest_path(tar)
    return note.read_text() if note.is_file() else file_digest(tar)


def index_crops(
    clips: HeldOutClips,
    paths: Sequence[Path],
    settings: Mapping[str, Any],
    *,
    fps: float | None = None,
) -> None:
    """Write the index of the tars. A crop keeps the video and the label of its clip."""
    frames, height, width, _ = clips.shape
    samples = [
        replace(
            clips.sample(int(key)),
            key=key,
            shard=number,
            extension="npy",
            offset=members["npy"].offset,
            size=members["npy"].size,
            frames=frames,
            height=height,
            width=width,
            fps=fps or clips.sample(int(key)).fps,
            digest="",
            key_every=1,
        )
        for number, path in enumerate(paths)
        for key, members in tars.list_tar(path).items()
    ]
    shards = (Shard(name=p.name, size=p.stat().st_size, sha256=_digest(p)) for p in paths)
    contents = Contents(shards=tuple(shards), classes=clips.classes, columns=columns_of(samples))
    save_contents(paths[0].with_name(PACKED_INDEX), contents, settings=settings)
