"""The measurements of ``pvvae bench data``: decoding, the cost of clips and indexes, and faults."""

import io
import os
import resource
import shutil
import time
from collections.abc import Callable, Sequence
from contextlib import redirect_stderr
from dataclasses import replace
from functools import lru_cache
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from typing import Any
from unittest.mock import patch

import av
import cv2
import numpy as np
import torch
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

from launchers.bench.ratio import Ratio, by_clocks, cpu_seconds
from pvvae import distributed
from pvvae.data.clips import DataConfig, SentClips, TrainingClips
from pvvae.data.latents.shards import (
    LatentDataset,
    channel_statistics,
    shard_path,
    write_index,
    write_shard,
    write_statistics,
)
from pvvae.data.loader import Batches, ClipReader
from pvvae.data.prepare.pack import pack
from pvvae.data.schedule import Bucket, FittingSamples, MicroBatchDraw, Samples, Schedule
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.samples import Contents, Shard, save_contents
from pvvae.data.shards.tars import write_tar
from pvvae.data.video.conversion import EXACT
from pvvae.evaluate.timing import rounds

# --- Decoding the same clips in three ways

VIDEOS, SIDE, GROUP, FRAMES = 8, 256, 30, 17
"""The number of videos (ours: enough to differ), the paper's frame size, the key frame interval
(ours: one second), and the paper's clip length."""

LapTimes = tuple[float, float]
"""Wall-clock seconds, and CPU seconds of this process and its children."""


def make_videos(folder: Path, *, frames: int, videos: int = VIDEOS) -> Path:
    """Encode synthetic videos, pack the files into shards, and return the shards' folder."""
    encode_videos(folder / "videos", frames=frames, videos=videos)
    pack(folder / "videos", folder / "shards", frames=FRAMES, short_side=SIDE, store="file")
    return folder / "shards"


def encode_videos(folder: Path, *, frames: int, videos: int, side: int = SIDE) -> Path:
    """Write H.264 MP4 videos of coarse, sliding noise to ``folder``, and return that folder."""
    folder.mkdir(parents=True)
    options = {"g": str(GROUP), "preset": "ultrafast"}
    for number in range(videos):
        coarse = np.random.default_rng(number).integers(0, 255, (16, 16, 3), np.uint8)
        picture = coarse.repeat(side // 16, 0).repeat(side // 16, 1)
        with av.open(str(folder / f"{number}.mp4"), "w") as container:
            stream = container.add_stream("libx264", rate=30, options=options)
            stream.cctx.height = stream.cctx.width = side
            for i in range(frames):
                frame = av.VideoFrame.from_ndarray(np.roll(picture, i, axis=1), format="rgb24")
                container.mux(stream.encode(frame))
            container.mux(stream.encode(None))
    return folder


def loader(shards: Path | str, clips: int, workers: int) -> LapTimes:
    """Time our loader, up to batches of uint8 in this process."""
    index = ShardIndex.open(shards)
    return timed(lambda: read_clips(index, clips, workers))


def read_clips(index: ShardIndex, clips: int, workers: int) -> None:
    """Have the loader read ``clips`` clips in batches of four."""
    bucket = Bucket(frames=FRAMES, height=SIDE, width=SIDE, batch=4)
    schedule = Schedule([bucket], micro_batches=1, steps=clips // 4, num_samples=len(index), seed=0)
    reader = _reader_of(index)

    def choose(draw: MicroBatchDraw) -> NDArray[np.int64]:
        return schedule.sample_ids(draw.positions)

    for batch in Batches(schedule, reader, choose, [0]).read_ahead(0, workers=workers):
        assert batch.clips.shape == (4, FRAMES, SIDE, SIDE, 3)


def _reader_of(index: ShardIndex, **more: bool) -> ClipReader:
    samples = FittingSamples(Samples([index]), seed=0)
    return ClipReader(
        samples, seed=0, stride=1, fps=None, min_scale=1.0, flip=0.5, resize="pillow", **more
    )


def bare(shards: Path, clips: int, workers: int) -> LapTimes:
    """Time bare PyAV from each clip's key frame, with our colours; arrays stay in the workers."""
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
    """Decode a clip that starts at a given fraction of its video, and return its frame count."""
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
    """Time webdataset with torch's loader, decoding whole files and keeping the first frames."""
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
    """The wall-clock and CPU seconds that ``work`` takes."""
    began, worked = time.perf_counter(), _cpu_seconds()
    work()
    return time.perf_counter() - began, _cpu_seconds() - worked


def _cpu_seconds() -> float:
    """CPU seconds of this process, and of its children that have ended."""
    return cpu_seconds(resource.RUSAGE_SELF) + cpu_seconds()


# --- The CPU time of a training clip

SIZES = {"base": (128, 256), "full": (256, 512)}
"""The sides of each size's video buckets. A pipeline stores its videos at the larger one."""
CLIPS_PER_SAMPLE = 4
"""Clips whose mean time is one sample. Ours: they start at different distances from a key frame."""


def clip_costs(video: Path, folder: Path, *, blocks: int) -> list[dict[str, Any]]:
    """The CPU time of reading a clip, now and as release 0.6.0 (commit 73809de2) did it.

    ``ratio`` is ``now_ms / before_ms``. ``levels`` is the mean absolute difference, of 255, between
    both ways of reading the same shards. Where the shards differ too, ``levels_of_encodings`` is
    that between the clips that were timed, which includes the noise of two compressions.

    There is a row for each bucket and each way to store ``video``; shards are made in ``folder``.
    That release's encoding and reading are still supported, for the data and runs that it began.
    """
    rows = []
    for size, sides in SIZES.items():
        old, new = folder / f"{size}-old", folder / size
        for out in (old, new):
            pack(video, out, short_side=max(sides), store="video", fast_decode=out is new)
        kinds = {"prepared": new, "prepared by 0.6.0": old}
        for side in sides:
            found = _compared(old, list(kinds.values()), side=side, blocks=blocks)
            rows += [
                {"name": f"{size}, {side} pixels, {kind}", **row}
                for kind, row in zip(kinds, found, strict=True)
            ]
    files = folder / "files"
    pack(video, files, store="file", min_side=0, check="headers")
    for side in SIZES["full"]:
        if side <= min(ShardIndex.open(files).column(name)[0] for name in ("height", "width")):
            (row,) = _compared(files, [files], side=side, blocks=blocks)
            rows.append({"name": f"full, {side} pixels, original file", **row})
    return rows


class _TimedReader:
    """Reads clips as a data worker does, from the tar file to their place in a batch."""

    def __init__(self, shards: Path, *, side: int, planar: bool) -> None:
        self._reader = _reader_of(ShardIndex.open(shards), planar=planar)
        self._bucket = Bucket(frames=FRAMES, height=side, width=side, batch=1)
        self._out = np.empty((FRAMES, side, side, 3), np.uint8)
        self.seconds: list[float] = []

    def read(self, position: int) -> None:
        began = time.process_time()
        self._reader.read(position % len(self._reader.samples), position, self._bucket, self._out)
        self.seconds.append(time.process_time() - began)

    def levels_from(self, other: _TimedReader) -> float:
        return cv2.norm(self._out.ravel(), other._out.ravel(), cv2.NORM_L1) / self._out.size


def _compared(
    old: Path, folders: Sequence[Path], *, side: int, blocks: int
) -> list[dict[str, Any]]:
    """Time the current reader on each of ``folders`` against release 0.6.0's on ``old``."""
    before = {shards: _TimedReader(shards, side=side, planar=False) for shards in folders}
    now = {shards: _TimedReader(shards, side=side, planar=True) for shards in folders}
    readers, levels = [*before.values(), *now.values()], []
    for position in range(1 + blocks * CLIPS_PER_SAMPLE):  # the first clip warms up
        for reader in readers[:: 1 if position % 2 else -1]:
            reader.read(position)
        levels.append([[now[one].levels_from(before[of]) for of in (one, old)] for one in folders])
    rows = []
    for shards, (same, across) in zip(folders, np.mean(levels, axis=0).tolist(), strict=True):
        ratio = Ratio.of(before[old].seconds[1:], now[shards].seconds[1:], block=CLIPS_PER_SAMPLE)
        rows.append(
            {
                "before_ms": 1000 * ratio.first,
                "now_ms": 1000 * ratio.second,
                "ratio": ratio.value,
                "quartiles": ratio.quartiles,
                "levels": same,
                "levels_of_encodings": None if shards == old else across,
            }
        )
    return rows


# --- Batches and large indexes

LINKS = 30_000
"""Hard links to one file. Ours: ext4 allows 65,000."""
FEWER = 10**5
"""Samples in the small set that a large one is compared with; its order is cached."""
LATE = 10**6
"""The step at which a long run is resumed."""
MICRO_BATCHES, WARM, DRAWS = 16, 8, 408
"""The paper's micro-batches per step; warm-up steps; all steps (ours: a tenth of a second)."""
STEPS_PER_SAMPLE = 8
"""Steps whose mean time is one sample. Ours: some draws fill a cache for later ones."""


def batch_costs() -> dict[str, float]:
    """The CPU milliseconds to turn 4 uint8 clips of 17 x 256 x 256 into floats on the device."""
    clips = np.random.default_rng(0).integers(0, 255, (4, 17, 256, 256, 3), np.uint8)
    torch.set_num_threads(1)
    device = distributed.device()

    lap = rounds.timed(lambda: SentClips(clips, device).pixels(), clock=time.process_time)
    lap()  # warms up

    return {f"batch to floats on {device.type}, cpu ms": 1000 * median(lap() for _ in range(7))}


def index_costs(folder: Path, samples: int) -> dict[str, float]:
    """Time and memory to open an index of made-up samples, and to draw from it once."""
    folder.mkdir()
    write_tar(folder / "0.tar", [("0", {"npy": b"0"})])
    numbers = np.arange(samples)
    same = {"offset": 512, "size": 1, "start": 0, "frames": 17, "height": 256, "width": 256}
    columns = {
        "key": np.char.zfill(numbers.astype("S9"), 9),
        "shard": np.zeros(samples, np.int64),
        "extension": np.full(samples, b"npy"),
        **{name: np.full(samples, value) for name, value in same.items()},
        "label": np.full(samples, -1),
        "source": np.char.zfill(numbers.astype("S9"), 9),
        "fps": np.full(samples, 25.0),
    }
    shard = Shard(name="0.tar", size=(folder / "0.tar").stat().st_size, sha256="")
    contents = Contents(shards=(shard,), classes=(), columns=columns)
    save_contents(folder / "index.json", contents, settings={})
    del columns, contents, numbers
    before, began, worked = _private_bytes(), time.perf_counter(), time.process_time()
    index = ShardIndex.open(folder)
    opened, used = time.perf_counter() - began, time.process_time() - worked
    bucket = Bucket(frames=17, height=256, width=256, batch=4)
    plan = Schedule([bucket], micro_batches=16, steps=10, num_samples=len(index), seed=0)
    plan.sample_ids(plan.draw(1, 0).positions[:0])  # nothing, so that imports are done
    began, worked = time.perf_counter(), time.process_time()
    first = plan.sample_ids(plan.draw(0, 0).positions)
    drawn, drew = time.perf_counter() - began, time.process_time() - worked
    index.sample(int(first[0]))
    return {
        f"open {samples:,} samples, s": opened,
        f"open {samples:,} samples, cpu s": used,
        "first draw, ms": 1000 * drawn,
        "first draw, cpu ms": 1000 * drew,
        "private memory, MB": (_private_bytes() - before) / 1e6,
    }


def late_costs(shards: Path, *, workers: int) -> dict[str, float]:
    """The time to the first batch of a run that resumes at step ``LATE``."""
    bucket = Bucket(frames=17, height=256, width=256, batch=4)
    config = DataConfig(train=str(shards), slots=MICRO_BATCHES, buckets=(bucket,), workers=workers)
    began, worked = time.perf_counter(), time.process_time()
    clips = TrainingClips(config, steps=LATE + 1000, seed=0)
    batches = clips.iterate(LATE, [0])
    next(batches)
    return {
        f"first batch after {LATE:,} steps, s": time.perf_counter() - began,
        f"first batch after {LATE:,} steps, cpu s": time.process_time() - worked,
    }


def draw_costs(samples: int) -> Ratio:
    """Compare the time of draws from ``samples`` samples and from ``FEWER``, after a warm-up.

    It uses CPU time, since other programs would swamp draws that take microseconds.
    """
    bucket = Bucket(frames=17, height=256, width=256, batch=4)
    plans = [
        Schedule([bucket], micro_batches=MICRO_BATCHES, steps=DRAWS, num_samples=count, seed=0)
        for count in (samples, FEWER)
    ]

    def draw(plan: Schedule, step: int) -> float:
        began = time.process_time()
        for micro_batch in range(MICRO_BATCHES):
            plan.sample_ids(plan.draw(step, micro_batch).positions)
        return time.process_time() - began

    laps = [[draw(plan, step) for plan in plans] for step in range(DRAWS)][WARM:]
    return Ratio.of([lap[0] for lap in laps], [lap[1] for lap in laps], block=STEPS_PER_SAMPLE)


def latent_costs(folder: Path, shards: int) -> dict[str, float]:
    """The time to open a folder of many latent shards, most of which are hard links."""
    folder.mkdir()
    mean, label = torch.zeros(1, 4, 1, 2, 2), torch.tensor([0])
    write_shard(shard_path(folder, 0), mean=mean, logvar=mean, labels=label)
    # All shards are equal, so the first one's statistics serve. Reading each would take minutes.
    write_statistics(folder, replace(channel_statistics(folder), clips=shards), classes=["a"])
    write_index(folder, [label] * shards, shape=mean.shape[1:])
    for number in range(1, shards):
        path = shard_path(folder, number)
        if number % LINKS:
            os.link(shard_path(folder, number - number % LINKS), path)
        else:
            write_shard(path, mean=mean, logvar=mean, labels=label)
    began, worked = time.perf_counter(), time.process_time()
    latents = LatentDataset(folder)
    latents.missing()  # a training looks for files that are gone before it begins
    latents[shards - 1]
    return {
        f"open {shards:,} latent shards, s": time.perf_counter() - began,
        f"open {shards:,} latent shards, cpu s": time.process_time() - worked,
    }


def _private_bytes() -> int:
    """Bytes that this process shares with no other and no file."""
    lines = Path("/proc/self/smaps_rollup").read_text().splitlines()
    sizes = dict(line.split(":", 1) for line in lines[1:])
    return sum(int(sizes[name].split()[0]) for name in ("Private_Dirty",)) * 1024


# --- Broken clips, remote shards and stalled disks

TROUBLE_CLIPS = 100
"""Clips in the set that has one broken clip; each is read once per round."""


class _NamedError(Exception):
    """The loader has reported which clip it is waiting for."""


class _Terminal(io.StringIO):
    """A replacement for stderr that raises when the loader reports a stalled clip."""

    def write(self, text: str) -> int:
        if text.startswith("waiting for data"):
            raise _NamedError
        return super().write(text)


def trouble_costs(folder: Path, *, workers: int, blocks: int) -> dict[str, Ratio]:
    """The loader's relative speed with 1% of broken clips, and through a warm cache.

    Args:
        folder: where the test data is created.
        workers: processes that read.
        blocks: timed rounds of each case.
    """
    whole = make_videos(folder / "whole", frames=34, videos=TROUBLE_CLIPS)
    broken = folder / "broken"
    shutil.copytree(whole, broken)
    index = ShardIndex.open(broken)
    sample = index.sample(0)
    with (broken / index.shards[sample.shard].name).open("r+b") as tar:
        tar.seek(sample.offset + sample.size // 2)
        tar.write(b"\0" * 100)
    ways: dict[str, Callable[[], LapTimes]] = {
        "whole": lambda: loader(whole, TROUBLE_CLIPS, workers),
        "1% broken": lambda: loader(broken, TROUBLE_CLIPS, workers),
        "warm cache": lambda: loader(f"file://{whole.resolve()}", TROUBLE_CLIPS, workers),
    }
    with patch.dict(os.environ, PVVAE_CACHE=str(folder / "cache")):
        laps = rounds.interleaved(ways, warmup=1, rounds=blocks)
    rival = laps.pop("whole")
    ratios: dict[str, Any] = {}
    for name, own in laps.items():
        ratios |= by_clocks(f"loader, {name}/without", own, rival)
    return ratios


def seconds_to_name_a_stall(folder: Path) -> float:
    """The seconds that the loader takes to report a clip whose file blocks forever."""
    shards = make_videos(folder, frames=34)
    index = ShardIndex.open(shards)
    for shard in index.shards:
        (shards / shard.name).unlink()
        os.mkfifo(shards / shard.name)  # opening it blocks until there is a writer
    began = time.perf_counter()
    try:
        with redirect_stderr(_Terminal()):
            read_clips(index, 4, 1)
    except _NamedError:
        return time.perf_counter() - began
    raise AssertionError("a pipe without a writer gives no clip")
