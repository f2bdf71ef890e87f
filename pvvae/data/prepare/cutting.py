"""Cutting one source into clips, and storing each as an array, a copy or a re-encoded video."""

import io
from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import count, pairwise, repeat
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

from pvvae.data.prepare.duplicates import Thumbnails, look, window_step
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Source, iterate_source
from pvvae.data.shards.tars import sealed
from pvvae.data.video.clip_files import read_array
from pvvae.data.video.conversion import coded_frame, tag_colours
from pvvae.data.video.crops import per_stack, resize_all_to_cover
from pvvae.data.video.encoders import REPEATABLE, SLOWEST
from pvvae.data.video.flaws import FlawFinder
from pvvae.data.video.scene_cuts import with_cuts
from pvvae.data.video.seeking import evenly, uneven_times
from pvvae.data.video.timeline import Listing
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError


class ShotFile:
    """An H.264 file in memory that grows frame by frame; equal frames make equal bytes."""

    def __init__(
        self,
        *,
        fps: float,
        group: int,
        quality: int,
        fast_decode: bool = False,
        aligned: bool = True,
    ) -> None:
        """Begin a file.

        Args:
            fps: frames a second.
            group: frames from one key frame to the next; short groups make seeking fast.
            quality: x264's CRF; smaller is better and larger.
            fast_decode: whether to do without arithmetic coding and the deblocking filter.
            aligned: false shifts the chroma, as the shards of earlier releases have it.
        """
        self._file = io.BytesIO()
        self._container = av.open(self._file, "w", format="mp4")
        options = {
            "crf": str(quality),
            "x264-params": f"{REPEATABLE}:keyint={group}:min-keyint={group}",
        }
        if fast_decode:
            options["tune"] = "fastdecode"
        rate = max(Fraction(fps).limit_denominator(1001), SLOWEST)  # 30000/1001 exactly
        self._stream: Any = self._container.add_stream("libx264", rate=rate, options=options)
        self._stream.codec_context.thread_count = 1
        tag_colours(self._stream)
        self._reformatter, self._aligned = VideoReformatter(), aligned
        self.frames = 0
        self.height = self.width = 0
        """The frame size, rounded down to even numbers as 4:2:0 chroma requires."""

    def add(self, frame: Frames) -> None:
        """Append a frame (H, W, 3)."""
        if not self.frames:
            self.height, self.width = (side // 2 * 2 for side in frame.shape[:2])
            self._stream.cctx.height, self._stream.cctx.width = self.height, self.width
            self._stream.cctx.pix_fmt = "yuv420p"
        pixels = frame[: self.height, : self.width]
        coded = coded_frame(pixels, self._stream, self._reformatter, aligned=self._aligned)
        self._container.mux(self._stream.encode(coded))
        self.frames += 1

    def close(self) -> bytes:
        """Finish the file and return its bytes."""
        self._container.mux(self._stream.encode(None))
        self._container.close()
        return self._file.getvalue()


# --- Cutting a source


def too_short(frames: int, needed: int) -> str:
    """The message for a shot that has too few frames for a clip."""
    return f"has {frames} of the {needed} frames that a clip needs"


class Cutting:
    """The clips of one source, found and made while it is decoded once, at constant memory.

    Its attributes are complete once :meth:`clips` or :meth:`shots` has ended. A damaged source may
    raise after it has yielded clips, which the caller must then discard.
    """

    def __init__(
        self, source: Source, settings: PackSettings, *, fps: float, is_held_out: bool = False
    ) -> None:
        """Nothing is opened yet; ``fps`` is the source's own, 0 if it has none."""
        self.thumbnails = Thumbnails(every=1 if is_held_out else window_step(fps))
        self.source, self.settings, self.fps = source, settings, fps
        self.frames = 0
        """The source's number of frames; 0 if it was rejected at its first frame."""
        self.height = self.width = 0
        """The source's displayed frame size, before resizing."""
        self.cuts: list[int] = []
        """First frames of new shots, if they were looked for."""
        self.looks: list[int] = []
        """The perceptual hash of each clip's first frame, or each shot's for whole files."""
        self.reasons: list[str] = []
        """Why the source, or a part of it, gives no clip."""
        self.flaws = FlawFinder()
        """Detects black bars and repeats in the frames that go into clips."""
        self._is_enough = False
        """Whether frames that are left are only decoded and counted."""
        self._timed: NDArray[np.int64] | None = None
        """The frames that are kept, if the settings ask for a rate and the source's own varies."""

    def clips(self) -> Iterator[tuple[int, Frames]]:
        """First frame and stored pixels (T, H, W, 3) of each clip; clips do not overlap.

        Raises:
            ConfigError: if the source cannot be read to its end.
        """
        wanted = 1 if self.source.is_image else self.settings.frames
        most = self.settings.max_clips_per_video
        made = kept = begin = 0
        last = -1
        clip: list[Frames] = []
        waiting: list[Frames] = []  # small frames are resized together
        for at, frame, begins in self.kept():
            if begins:
                clip, waiting, kept = [], [], 0
            if at == last:
                continue  # it ended a clip, and is still shown
            if made != most and kept % self.settings.stride == 0:
                begin = begin if clip or waiting else at
                self.flaws.add(frame)
                waiting.append(frame)
                if len(waiting) in (per_stack(frame), wanted - len(clip)):
                    clip += list(self.resized(waiting))
                    waiting = []
            kept += 1
            if len(clip) == wanted:
                self.looks.append(look(clip[0]))
                yield begin, np.stack(clip)
                clip, kept, made, last = [], 0, made + 1, at
                self._is_enough = made == most and not self.settings.drop_cuts
        self.end()

    def resized(self, frames: Sequence[Frames]) -> Sequence[Frames] | Frames:
        """Frames at the size of the clips."""
        side = self.settings.stored_side(min(frames[0].shape[:2]))
        return resize_all_to_cover(frames, height=side, width=side)

    def kept(self) -> Iterator[tuple[int, Frames, bool]]:
        """Yield (index, pixels, starts a new shot) for each frame kept at the target rate.

        A frame comes several times where a video of variable rate shows it for longer.

        Raises:
            ConfigError: if the source cannot be read to its end.
        """
        numbers = self._numbers()
        wanted, cut = next(numbers, None), False
        for at, frame, begins in self._frames():
            cut = cut or begins
            while at == wanted:
                yield at, frame, cut
                wanted, cut = next(numbers, None), False

    def _numbers(self) -> Iterator[int]:
        """Numbers of the frames that are kept."""
        source, every = self.source, self.settings.thinning(self.fps)
        if self.settings.fps and self.fps:
            times = uneven_times(source.file(), name=str(source.path))
            if times is not None:
                self._timed = evenly(times[source.start : source.stop], self.fps / every)
                yield from self._timed.tolist()
                return
        yield from (int(number * every) for number in count())

    def shots(self) -> list[tuple[int, int]]:
        """First frame and length of each shot that is long enough for a clip.

        Raises:
            ConfigError: if the source cannot be read to its end.
        """
        if self.source.listing is None:
            for at, frame, begins in self._frames():
                if begins or not at:
                    self.looks.append(look(frame))
                if self.settings.drop_cuts or self.source.is_image:  # else only one frame is seen
                    self.flaws.add(frame)
                self._is_enough = not self.settings.drop_cuts
        else:
            self._believe(self.source.listing)
        self.end()
        long = [(begin, end - begin) for begin, end in self._edges() if end - begin >= self._span]
        return long[: self.settings.max_clips_per_video]

    def _believe(self, listing: Listing) -> None:
        """Take the size and length from the container, instead of decoding the video."""
        stop = listing.frames if self.source.stop is None else self.source.stop
        frames = min(stop, listing.frames) - self.source.start
        if frames > 0:
            self.height, self.width = listing.height, listing.width
            is_small = min(self.height, self.width) < self.settings.smallest_side
            self.frames = 0 if is_small else frames

    @property
    def _span(self) -> int:
        """Frames of the source that a clip needs."""
        if self.source.is_image:
            return 1
        return self.settings.reach(self.fps)

    def _frames(self) -> Iterator[tuple[int, Frames, bool]]:
        """Yield (index, pixels, starts a new shot) per frame, unless frames are too small."""
        frames = iterate_source(self.source, lambda: not self._is_enough)
        found: Iterator[tuple[Frames | None, bool]] = zip(frames, repeat(False), strict=False)
        if self.settings.drop_cuts and not self.source.is_image:
            found = with_cuts(frame for frame in frames if frame is not None)
        for at, (frame, begins) in enumerate(found):
            if frame is None:
                self.frames = at + 1
                continue
            if at == 0:
                self.height, self.width = frame.shape[:2]
                if min(self.height, self.width) < self.settings.smallest_side:
                    return
            if begins:
                self.cuts.append(at)
            self.frames = at + 1
            if not self.source.is_image:
                self.thumbnails.add(at, frame)
            yield at, frame, begins

    def _edges(self) -> list[tuple[int, int]]:
        """First frame of each shot, and the frame after its last."""
        edges = [0, *self.cuts, self.frames]
        return list(pairwise(edges))

    def end(self) -> None:
        """After reading, record in ``reasons`` if frames are too small or shots too short."""
        if not self.frames:
            least = self.settings.smallest_side
            self.reasons.append(
                f"is {self.width} x {self.height} pixels (width x height), the shorter side must "
                f"have {least}"
                if self.height
                else f"has no frame {self.source.start}"
            )
            return
        for begin, end in self._edges():
            frames, needed = end - begin, self._span
            if self._timed is not None:
                first, after = np.searchsorted(self._timed, (begin, end)).tolist()
                frames, needed = after - first, self.settings.span
            if frames < needed:
                part = f", from frame {begin} to a cut or its end" if self.cuts else ""
                self.reasons.append(too_short(frames, needed) + part)


# --- Storage formats

LONGEST = 300
"""The maximum number of frames in a re-encoded video. Ours: the whole file is read to take a clip
from it, and at 256 rows that is a megabyte or two."""


class Stored(NamedTuple):
    """One sample of a tar: the bytes of a clip, or of a file with several."""

    extension: str
    data: bytes | Path
    """The bytes, or the path of a file to copy. Empty if the file was already stored."""
    height: int
    width: int
    shots: tuple[tuple[int, int], ...]
    """First frame in the source, and number of frames, of each clip in it."""


def stored(cutting: Cutting, *, again: bool = False) -> Iterator[Stored]:
    """All samples of a source, in the order of its frames.

    Args:
        cutting: the source, with the settings that cut it into clips.
        again: whether its file was stored already, whole, for another part of it.

    Raises:
        ConfigError: if it cannot be read to its end.
    """
    try:
        if cutting.settings.store == "file" and cutting.source.is_array:
            yield from _array_shots(cutting)
        elif cutting.settings.store == "file":
            yield from _files(cutting, again=again)
        elif cutting.settings.store == "video" and not cutting.source.is_image:
            yield from _videos(cutting)
        else:
            yield from _arrays(cutting)
    except OSError as error:
        raise ConfigError(
            f"{cutting.source.path}: cannot be read: {error.strerror or error}"
        ) from None


def _arrays(cutting: Cutting) -> Iterator[Stored]:
    for start, clip in cutting.clips():
        yield _as_array(clip, start)


def _array_shots(cutting: Cutting) -> Iterator[Stored]:
    """Yield each shot as its own unresized array, since an array in a tar is read whole."""
    frames = read_array(cutting.source.path)[cutting.source.start :]
    for start, length in cutting.shots():
        yield _as_array(np.ascontiguousarray(frames[start : start + length]), start)


def _as_array(clip: Frames, start: int) -> Stored:
    file = io.BytesIO()
    np.save(file, clip, allow_pickle=False)
    frames, height, width, _ = clip.shape
    return Stored("npy", file.getvalue(), height, width, ((start, frames),))


def _files(cutting: Cutting, *, again: bool) -> Iterator[Stored]:
    shots = cutting.shots()
    if shots:
        data = b"" if again else cutting.source.file()
        extension = cutting.source.suffix[1:]
        yield Stored(extension, data, cutting.height, cutting.width, tuple(shots))


def _videos(cutting: Cutting) -> Iterator[Stored]:
    """Re-encode each shot as one or more H.264 files, dropping those too short for a clip."""
    settings, begin = cutting.settings, 0
    file: ShotFile | None = None
    most = max(LONGEST, settings.span)

    def ended() -> Iterator[Stored]:
        if file is not None:
            data = sealed(file.close()) if settings.fast_decode else file.close()
            if file.frames >= settings.frames:
                yield Stored("mp4", data, file.height, file.width, ((begin, file.frames),))

    kept, last = 0, -1
    for at, frame, begins in cutting.kept():
        if begins or (file is not None and file.frames == most):
            yield from ended()
            file, kept = None, 0
        if file is None and at == last:
            continue  # it ended the piece before, and is still shown
        last = at
        if kept % settings.stride == 0:
            cutting.flaws.add(frame)
            small = cutting.resized([frame])[0]
            if file is None:
                begin = at
                cutting.looks.append(look(small))
                rate = settings.stored_rate(cutting.fps)
                file = ShotFile(
                    fps=rate,
                    group=settings.group,
                    quality=settings.quality,
                    fast_decode=bool(settings.fast_decode),
                    aligned=settings.aligned_chroma is not False,
                )
            file.add(small)
        kept += 1
    yield from ended()
    cutting.end()
