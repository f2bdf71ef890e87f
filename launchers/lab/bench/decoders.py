"""Three ways to decode the same clips from shards, with equally many processes."""

import io
import resource
import time
from collections.abc import Callable
from functools import lru_cache
from multiprocessing import get_context
from pathlib import Path

import av
import numpy as np
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

from pvvae.data.loader import Batches, ClipReader
from pvvae.data.schedule import Bucket, FittingSamples, Samples, Schedule, SlotDraw
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.conversion import EXACT
from pvvae.workflows.prepare.pack import pack

VIDEOS, SIDE, GROUP, FRAMES = 8, 256, 30, 17
"""Ours: enough files to differ, the paper's side, a key frame each second, the paper's clip."""

LapTimes = tuple[float, float]
"""Seconds by the clock, and of this process and its children on cores."""


def make_videos(folder: Path, *, frames: int, videos: int = VIDEOS) -> Path:
    """Videos of ``encode_videos``, as files in shards."""
    encode_videos(folder / "videos", frames=frames, videos=videos)
    pack(folder / "videos", folder / "shards", frames=FRAMES, short_side=SIDE, store="file")
    return folder / "shards"


def encode_videos(folder: Path, *, frames: int, videos: int, side: int = SIDE) -> Path:
    """Smooth noise that slides, as H.264 in MP4."""
    folder.mkdir(parents=True)
    options = {"g": str(GROUP), "preset": "ultrafast"}
    for number in range(videos):
        coarse = np.random.default_rng(number).integers(0, 255, (16, 16, 3), np.uint8)
        picture = coarse.repeat(side // 16, 0).repeat(side // 16, 1)
        with av.open(str(folder / f"{number}.mp4"), "w") as container:
            stream = container.add_stream("libx264", rate=30, options=options)
            stream.height = stream.width = side
            for i in range(frames):
                frame = av.VideoFrame.from_ndarray(np.roll(picture, i, axis=1), format="rgb24")
                container.mux(stream.encode(frame))
            container.mux(stream.encode(None))
    return folder


def loader(shards: Path | str, clips: int, workers: int) -> LapTimes:
    """Ours: batches of bytes in this process."""
    index = ShardIndex.open(shards)
    return timed(lambda: read_clips(index, clips, workers))


def read_clips(index: ShardIndex, clips: int, workers: int) -> None:
    """Have the loader read ``clips`` clips in batches of four."""
    bucket = Bucket(frames=FRAMES, height=SIDE, width=SIDE, batch=4)
    schedule = Schedule([bucket], slots=1, steps=clips // 4, num_samples=len(index), seed=0)
    samples = FittingSamples(Samples([index]), seed=0)
    reader = ClipReader(
        samples, seed=0, stride=1, fps=None, min_scale=1.0, flip=0.5, resize="pillow"
    )

    def choose(draw: SlotDraw) -> NDArray[np.int64]:
        return schedule.sample_ids(draw.positions)

    for batch in Batches(schedule, reader, choose, [0]).read_ahead(0, workers=workers):
        assert batch.clips.shape == (4, FRAMES, SIDE, SIDE, 3)


def bare(shards: Path, clips: int, workers: int) -> LapTimes:
    """PyAV from the key frame before each clip, to arrays that stay there; colours as ours."""
    starts = np.random.default_rng(0).random(clips).tolist()
    tasks = [(shards, i, start) for i, start in enumerate(starts)]

    def read() -> None:
        with get_context("fork").Pool(workers) as pool:
            assert sum(pool.imap_unordered(_decode, tasks)) == clips * FRAMES
            pool.close()
            pool.join()

    return timed(read)


@lru_cache(1)
def _index(shards: Path) -> ShardIndex:
    return ShardIndex.open(shards)


def _decode(task: tuple[Path, int, float]) -> int:
    """Number of frames decoded of a clip that begins at a share of its video."""
    shards, i, begin = task
    index = _index(shards)
    with av.open(io.BytesIO(index.read(i % len(index)))) as container:
        stream = container.streams.video[0]
        stream.codec_context.thread_count = 1
        first = int(begin * (stream.frames - FRAMES + 1))
        at = round(first / 30 / stream.time_base)
        container.seek(at, stream=stream)
        found: list[np.ndarray] = []
        reformatter = VideoReformatter()
        for frame in container.decode(stream):
            if frame.pts is not None and frame.pts >= at:
                rgb = reformatter.reformat(frame, format="rgb24", interpolation=EXACT, threads=1)
                found.append(rgb.to_ndarray())
            if len(found) == FRAMES:
                break
    return len(found)


def webdataset(shards: Path, clips: int, workers: int) -> LapTimes:
    """webdataset's pipeline and torch's loader: the first frames of each file, whole files read."""
    from torch.utils.data import DataLoader
    from webdataset import WebDataset

    paths = [str(path) for path in sorted(shards.glob("[!.]*.tar"))]
    data = WebDataset(paths, shardshuffle=False, empty_check=False).map(_first).repeat()

    def read() -> None:
        seen = 0
        for batch in DataLoader(data, batch_size=4, num_workers=workers):
            seen += len(batch)
            if seen >= clips:
                return

    return timed(read)


def _first(sample: dict[str, bytes]) -> np.ndarray:
    with av.open(io.BytesIO(sample["mp4"])) as container:
        whole = [frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)]
    return np.stack(whole[:FRAMES])


def timed(work: Callable[[], object]) -> LapTimes:
    """What some work takes."""
    began, worked = time.perf_counter(), _cores()
    work()
    return time.perf_counter() - began, _cores() - worked


def _cores() -> float:
    """Seconds of this process, and of its children that have ended."""
    used = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    return sum(of.ru_utime + of.ru_stime for of in used)
