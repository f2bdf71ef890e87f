"""Looking at the clips of a draw: which can be used, and the pixels of each.

What cannot be used is left out and listed, and the next of the draw takes its place. That shows
only once all were decoded, so all clips are read once before the first is measured.
"""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Any

import numpy as np

from pvvae import distributed, seeding
from pvvae.data.evaluation.candidates import Candidates
from pvvae.data.read_ahead import look_ahead
from pvvae.data.shards.samples import Reject
from pvvae.data.video.crops import ENLARGEMENT, Crop, random_crop, resize_to_cover
from pvvae.data.video.pixels import clip_digest
from pvvae.data.video.video import Frames
from pvvae.data.windows import Windows
from pvvae.errors import ConfigError
from pvvae.run.progress import progress


@dataclass(frozen=True, kw_only=True)
class ClipDraw:
    """Which clips are asked for."""

    where: str
    """Shards, a folder of clips, or a list of them."""
    frames: int
    height: int
    width: int
    num: int | None
    """None is all, in their order."""
    seed: int
    frame_stride: int
    random_start: bool
    """Any clip of a video, from a place of its own, by seed and id; otherwise the first clip, from
    its first frame."""
    fps: float | None = None
    """Frames a second, in place of the stride."""
    windows: Windows = "first"
    """Whether stored videos are cut into all their clips."""
    camera_motion: float = 0.0
    """Share of the clips that pan and zoom. Above 0, all are random crops, by seed and id."""


@dataclass(frozen=True, kw_only=True)
class Chosen:
    """One clip of the set."""

    id: str
    sha256: str
    """Digest of the pixels as they are measured, not of the file: it also proves decoder and
    resize."""
    source_size: str
    """Height x width before the resize: a smaller one was enlarged."""


def survey(
    candidates: Candidates, draw: ClipDraw, *, workers: int
) -> tuple[tuple[Chosen, ...], tuple[Reject, ...]]:
    """The first ``num`` of the draw that can be used, and those before them that cannot.

    A collective call: every clip is looked at by one process, or by one of its ``workers``.

    Raises:
        ConfigError: if none can be used.
    """
    order = list(range(len(candidates)))
    if draw.num is not None:
        order = candidates.drawn(draw.seed, anywhere=draw.random_start)
    wanted = len(order) if draw.num is None else min(draw.num, len(order))
    chosen: list[Chosen] = []
    skipped: list[Reject] = []
    rank, processes = distributed.rank(), distributed.world_size()
    with progress(f"clips of {draw.where}", wanted) as bar:
        tried = 0
        while len(chosen) < wanted and tried < len(order):
            part = order[tried : tried + wanted - len(chosen)]
            tried += len(part)
            mine = []
            for seen in _look(candidates, part[rank::processes], draw, workers=workers):
                mine.append(seen)
                bar.update(processes * isinstance(seen, Chosen))
            for found in _in_turn(mine, len(part)):
                (chosen if isinstance(found, Chosen) else skipped).append(found)
    if not chosen:
        raise ConfigError(
            f"{draw.where}: none of {len(order)} clips can be used; "
            f"the first, {skipped[0].source}: {skipped[0].reason}"
        )
    return tuple(chosen), tuple(skipped)


def _in_turn(mine: list[Any], total: int) -> list[Any]:
    """What every process found of ``total`` things, dealt out one by one, in their order."""
    parts: Any = distributed.gather_objects(mine)
    return [parts[n % len(parts)][n // len(parts)] for n in range(total)]


def _look(
    candidates: Candidates, places: list[int], draw: ClipDraw, *, workers: int
) -> Iterator[Chosen | Reject]:
    """What is found at each place, in turn."""

    def look(place: int, _: int) -> Chosen:
        clip, size = read_drawn(candidates, place, draw)
        return Chosen(id=candidates.ids[place], sha256=clip_digest(clip), source_size=size)

    def name(place: int) -> str:
        return f"{draw.where}: {candidates.ids[place]}"

    with closing(look_ahead(look, places, workers=workers, name=name)) as looked:
        for place, found in zip(places, looked, strict=True):
            if isinstance(found, ConfigError):
                yield Reject(source=candidates.ids[place], reason=str(found))
            else:
                yield found


def read_drawn(candidates: Candidates, place: int, draw: ClipDraw) -> tuple[Frames, str]:
    """The clip (T, H, W, 3), and its size before the resize; one full-size frame at a time."""

    def choose(starts: int) -> int:
        return seeding.key(draw.seed, "start", candidates.ids[place]) % starts

    frames = candidates.frames(
        place,
        frames=draw.frames,
        stride=draw.frame_stride,
        fps=draw.fps,
        choose=choose if draw.random_start else None,
    )
    size, covering = "", list[Frames]()
    times = ENLARGEMENT if draw.camera_motion else 1
    for frame in frames:
        size = size or f"{frame.shape[0]}x{frame.shape[1]}"
        if not candidates.resized:
            frame = resize_to_cover(frame, height=times * draw.height, width=times * draw.width)
        covering.append(frame)
    where = f"{draw.where}: {candidates.ids[place]}"
    clip, crop = np.stack(covering), Crop(height=draw.height, width=draw.width, where=where)
    if not draw.camera_motion:
        return crop(clip), size
    generator = seeding.numpy_generator(draw.seed, "camera motion", candidates.ids[place])
    return random_crop(clip, crop, camera_motion=draw.camera_motion, generator=generator), size
