"""An evaluation's clip set: drawn by seed, checked beforehand, written down with checksums.

It follows the usual protocol (WF-VAE, LeanVAE, Latte): one clip per video, resized on its shorter
side by Pillow's antialiased bicubic filter, then centre-cropped. Clips from shards are resized
already, so they are cropped, and scaled down only if they are larger than requested.

An unusable clip is listed as skipped, and the next one drawn takes its place. Only decoding shows
whether a clip is usable, so all clips are read once before the first is measured.
"""

from collections.abc import Iterator, Set
from contextlib import closing
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from pvvae import distributed, formats, seeding
from pvvae.config import differences
from pvvae.config.reading import expected_form
from pvvae.data.held_out import FixedClips, HeldOutClip
from pvvae.data.read_ahead import look_ahead
from pvvae.data.shards.samples import Reject
from pvvae.data.video.crops import ENLARGEMENT, Crop, random_crop, resize_to_cover
from pvvae.data.video.pixels import clip_digest, set_digest
from pvvae.data.video.video import Frames
from pvvae.data.windows import Windows
from pvvae.errors import ConfigError
from pvvae.evaluate.candidates import Candidates, open_candidates
from pvvae.files import write_json
from pvvae.run.progress import progress, say
from pvvae.stored.steps import read

# --- Drawing and checking clips


@dataclass(frozen=True, kw_only=True)
class ClipDraw:
    """The settings that select an evaluation's clips: source, shape, number and seed."""

    where: str
    """Shards, a folder of clips, or a list of them."""
    frames: int
    height: int
    width: int
    num: int | None
    """Number of clips; None takes all, in their order."""
    seed: int
    frame_stride: int
    random_start: bool
    """Whether a video's clip and its first frame are chosen at random, by seed and id. Otherwise
    the first clip is read from its first frame."""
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
    candidates: Candidates, draw: ClipDraw, *, workers: int, among: Set[int] | None = None
) -> tuple[tuple[Chosen, ...], tuple[Reject, ...]]:
    """The first ``num`` usable clips of the draw, and those that were skipped on the way.

    A collective call: every clip is looked at by one process, or by one of its ``workers``.

    Raises:
        ConfigError: if none can be used.
    """
    order = list(range(len(candidates)))
    if draw.num is not None:
        order = candidates.drawn(draw.seed, anywhere=draw.random_start)
    order = [place for place in order if among is None or candidates.origins[place] in among]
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
    """Gather ``total`` results that the processes computed round-robin, in their order."""
    parts: Any = distributed.gather_objects(mine)
    return [parts[n % len(parts)][n // len(parts)] for n in range(total)]


def _look(
    candidates: Candidates, places: list[int], draw: ClipDraw, *, workers: int
) -> Iterator[Chosen | Reject]:
    """Read each candidate in ``places``, and yield its checksum or why it is unusable."""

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


# --- The clip set and its manifest

MANIFEST = "eval_manifest.json"
CROP = "centre crop of shards"
CROP_RESIZE = (
    "largest centre crop of shards, then to size by Pillow's bicubic with antialiasing, uint8"
)
RESIZE = "to cover, by Pillow's bicubic with antialiasing; then centre crop, uint8"
MOVING_CROP = "random crop that may pan and zoom, by Pillow's bicubic with antialiasing, uint8"


class EvaluationClips(FixedClips):
    """The usable clips drawn for an evaluation, which are read on demand."""

    def __init__(
        self,
        draw: ClipDraw,
        candidates: Candidates,
        chosen: tuple[Chosen, ...],
        skipped: tuple[Reject, ...],
    ) -> None:
        """See :func:`evaluation_clips`."""
        self.draw, self.chosen, self.skipped = draw, chosen, skipped
        self.shape = (draw.frames, draw.height, draw.width, 3)
        self.classes = tuple(candidates.classes)
        """Names of the labels; empty if the clips have none."""
        is_whole = draw.height == draw.width and not draw.camera_motion
        is_timed = draw.frame_stride != 1 or draw.fps is not None
        self.shows_balls = candidates.holds_balls and is_whole and not is_timed
        """Whether they show the balls of ``toy:balls``, with their walls and at their speed."""
        self._candidates = candidates
        places = {name: i for i, name in enumerate(candidates.ids)}
        self._places = [places[clip.id] for clip in chosen]

    def __len__(self) -> int:
        return len(self.chosen)

    def frames(self, i: int) -> Frames:
        """See :class:`FixedClips`; a clip that has changed since it was drawn cannot be read."""
        frames, _ = read_drawn(self._candidates, self._places[i], self.draw)
        if clip_digest(frames) != self.chosen[i].sha256:
            raise ConfigError(f"{self.name(i)} has changed since it was first read")
        return frames

    def with_facts(self, i: int, frames: Frames) -> HeldOutClip:
        """See :class:`FixedClips`."""
        source, label = self.origin(i)
        key, caption = self.chosen[i].id, self._candidates.caption(self._places[i])
        return HeldOutClip(frames=frames, key=key, source=source, label=label, caption=caption)

    def name(self, i: int) -> str:
        """See :class:`FixedClips`."""
        return f"{self.draw.where}: {self.chosen[i].id}"

    def origin(self, i: int) -> tuple[str, int | None]:
        """The video that clip ``i`` is of, or cut from; and its label, if there are any."""
        place = self._places[i]
        label = self._candidates.labels[place] if self.classes else None
        return self._candidates.sources[place], label

    def protocol(self) -> dict[str, Any]:
        """The settings and the checksum of the clips, for the protocol in results.json."""
        return {
            "num": len(self),
            "seed": self.draw.seed,
            "frame_stride": self.draw.frame_stride,
            **({"fps": self.draw.fps} if self.draw.fps else {}),
            **({"camera_motion": self.draw.camera_motion} if self.draw.camera_motion else {}),
            "start": "random, by seed and id" if self.draw.random_start else "first frame",
            "resize": self._resize(),
            "sha256": set_digest(clip.sha256 for clip in self.chosen),
        }

    def _resize(self) -> str:
        """A description of how the frames are resized and cropped, for the protocol."""
        if self.draw.camera_motion:
            return MOVING_CROP
        if not self._candidates.resized:
            return RESIZE
        sizes = {tuple(map(int, clip.source_size.split("x"))) for clip in self.chosen}
        fits = all(h == self.draw.height or w == self.draw.width for h, w in sizes)
        return CROP if fits else CROP_RESIZE

    def smaller_than(self, height: int, width: int) -> list[Chosen]:
        """The clips that are stored with fewer rows or columns; videos would be enlarged."""
        if not self._candidates.resized:
            return []
        sizes = (map(int, clip.source_size.split("x")) for clip in self.chosen)
        pairs = zip(self.chosen, sizes, strict=True)
        return [clip for clip, (rows, columns) in pairs if rows < height or columns < width]

    def plain(self) -> dict[str, Any]:
        """The clip set as the contents of eval_manifest.json."""
        return {
            "draw": asdict(self.draw),
            "num_used": len(self),
            "classes": list(self.classes),
            "clips": [asdict(clip) for clip in self.chosen],
            "skipped": [asdict(reject) for reject in self.skipped],
        }


def evaluation_clips(
    where: str,
    *,
    frames: int,
    height: int,
    width: int,
    num: int | None,
    seed: int,
    frame_stride: int = 1,
    random_start: bool = False,
    manifest: Path | None = None,
    candidates: Candidates | None = None,
    workers: int = 0,
    fps: float | None = None,
    windows: Windows = "all",
    camera_motion: float = 0.0,
    among: Set[int] | None = None,
) -> EvaluationClips:
    """``num`` clips drawn by ``seed``, fewer if there are no more; a collective call.

    Every clip drawn is read once here, shared out over the processes. With ``manifest`` the draw is
    written to that file, and a later call with the same arguments takes it from there, on this
    machine or on another one with the same clips.

    Args:
        where: a folder of shards, or its address; a folder of videos, of folders of frames or of
            uint8 ``.npy`` clips; or a list of clips (``pvvae.evaluate.candidates``).
        frame_stride: keep every n-th frame of a video.
        random_start: see :class:`ClipDraw`; reconstruction is measured on first frames.
        candidates: the clips of ``where``, if they are already opened.
        workers: number of reader processes for each rank; with 0 the rank reads by itself.
        fps: frames a second, in place of the stride.
        windows: whether stored videos give all their clips if there are fewer than ``num``.
        camera_motion: see :class:`ClipDraw`.
        among: the numbers of the samples or files to draw from; None is all.

    Raises:
        ConfigError: if there is nothing that can be used, or ``manifest`` is of other clips.
    """
    draw = ClipDraw(
        where=str(where),
        frames=frames,
        height=height,
        width=width,
        num=num,
        seed=seed,
        frame_stride=frame_stride,
        random_start=random_start,
        fps=fps,
        camera_motion=camera_motion,
    )
    candidates = open_candidates(where) if candidates is None else candidates
    cut = partial(candidates.in_windows, frames=frames, stride=frame_stride, fps=fps)
    if manifest is not None:
        known = distributed.from_main(partial(_read_manifest, manifest, draw))
        if known is not None:
            draw, chosen, skipped = known
            candidates = cut() if draw.windows == "all" else candidates
            _check_there(candidates, chosen, manifest, among)
            return EvaluationClips(draw, candidates, chosen, skipped)
    if windows == "all" and num is not None and len(among or candidates) < num:
        draw, candidates = replace(draw, windows="all"), cut()
    found = survey(candidates, draw, workers=workers, among=among)
    clips = EvaluationClips(draw, candidates, *found)
    _tell(clips)
    if manifest is not None:
        write_manifest(manifest, clips)
    return clips


def write_manifest(path: Path, clips: EvaluationClips) -> None:
    """Write down which clips these are, from the main process.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    if distributed.is_main():
        write_json(path, clips.plain() | formats.stamp())


def _read_manifest(
    path: Path, draw: ClipDraw
) -> tuple[ClipDraw, tuple[Chosen, ...], tuple[Reject, ...]] | None:
    """The draw, clips and rejects of an existing manifest; None if there is no file.

    Where the clips lay then does not matter: their checksums say whether they are the same.

    Raises:
        ConfigError: if it is no manifest, or of another draw.
    """
    if not path.exists():
        return None
    known = read("clip_manifest", path)
    with expected_form(path):
        then = known["draw"] | {"where": draw.where}
        if known["ignores_fps"] and draw.fps:
            say(f"{path}: an earlier release drew these clips at their own rate; they are kept")
            draw = replace(draw, fps=None)
        draw = replace(draw, windows=then["windows"])
        changed = differences(then, asdict(draw))
        chosen = tuple(Chosen(**clip) for clip in known["clips"])
        skipped = tuple(Reject(**reject) for reject in known["skipped"])
    if changed:
        raise ConfigError(
            f"{path}: was sampled with other settings ({'; '.join(changed)}); name another file"
        )
    return draw, chosen, skipped


def _check_there(
    candidates: Candidates, chosen: tuple[Chosen, ...], path: Path, among: Set[int] | None
) -> None:
    missing = {clip.id for clip in chosen}.difference(candidates.ids)
    if missing:
        raise ConfigError(f"{path}: lists {min(missing)}, which is not among the clips")
    origins = dict(zip(candidates.ids, candidates.origins, strict=True))
    if among and (others := [clip.id for clip in chosen if origins[clip.id] not in among]):
        raise ConfigError(
            f"{path}: lists {others[0]}, which was trained on or is on the other side of the "
            "validation and test videos; delete this file, or set score_on=all"
        )


def _tell(clips: EvaluationClips) -> None:
    """Report skipped clips, and whether there are fewer clips than requested."""
    where, num = clips.draw.where, clips.draw.num
    if clips.skipped:
        first = clips.skipped[0]
        say(f"{where}: {len(clips.skipped)} skipped; the first: {first.source} ({first.reason})")
    if num is not None and len(clips) < num:
        say(f"{where}: {num} clips were asked for, {len(clips)} can be used")
