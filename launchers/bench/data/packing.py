"""Packing videos: the gain from a second process, the cost of copying, and memory per clip."""

import argparse
import resource
import shutil
import tempfile
import time
from collections.abc import Callable
from multiprocessing import get_context
from pathlib import Path
from typing import Any

from launchers.arguments import add_blocks
from launchers.bench.data.loader import result_of
from launchers.bench.data.loader import table as table
from launchers.bench.ratio import Ratio, by_clocks, cpu_seconds
from launchers.memory_budget import peak_resident
from pvvae.evaluate.timing.rounds import interleaved

HELP = "packing videos: processes, copying, memory"
EXAMPLE = """\
example:
  pvvae bench prepare --json prepare.json

Videos are made first. One process and two then pack them in turn, and one copies large ones, with
--store file --check headers, beside webdataset's own writer, which looks at none. "cpu" is the time
that it would take with a core for each process, whatever else the machine does. Memory is that of
packing 50,000 clips beside 5,000, a clip.
"""
BLOCKS = 4
"""Timed rounds of each way to pack. Ours: enough for quartiles, within minutes."""
VIDEOS, FRAMES = 48, 100
"""The number and length of the videos. Ours: a second's work for two processes; six clips each."""
SIZE = 8_000_000
"""The size in bytes of each copied video. Ours: four seconds of phone footage."""
MANY, FEW = 50_000, 5_000
"""Numbers of clips whose peak memory is compared: a data set's size, and a test's."""
LENGTH, SIDE = 500, 16
"""Frames and side of the videos that are cut into one-frame clips. Ours: quick to decode."""


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    add_blocks(parser, default=BLOCKS, what="way of packing")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Measure the speed and memory of packing videos into shards.

    Returns:
        ``ratios`` above 1 where the first is faster, by the clock and by cores, ``details`` with
        quartiles, and ``figures``: kibibytes that one more clip takes.
    """
    from launchers.bench.data.measurements import encode_videos
    from pvvae.data.prepare.pack import pack
    from pvvae.data.shards.tars import write_tar

    with tempfile.TemporaryDirectory(prefix="pvvae-bench-") as name:
        folder = Path(name)
        videos = encode_videos(folder / "videos", frames=FRAMES, videos=VIDEOS)
        large = _enlarged(videos, folder / "large")
        out = folder / "out"

        def packed(processes: int) -> tuple[float, float]:
            return _timed(out, lambda: pack(videos, out, processes=processes), processes=processes)

        def copied() -> tuple[float, float]:
            return _timed(
                out, lambda: pack(large, out, store="file", check="headers", shards=1), processes=0
            )

        def written() -> tuple[float, float]:
            samples = ((p.stem, {"mp4": p.read_bytes()}) for p in sorted(large.iterdir()))
            return _timed(out, lambda: write_tar(out / "0.tar", samples), processes=0)

        found = interleaved(
            {
                "2 processes": lambda: packed(2),
                "1 process": lambda: packed(1),
                "copying": copied,
                "writing tars": written,
            },
            warmup=1,
            rounds=arguments.blocks,
        )
        grown = _peak(folder / "many", MANY) - _peak(folder / "few", FEW)
    ratios: dict[str, Ratio] = {}
    for first, second in (("2 processes", "1 process"), ("copying", "writing tars")):
        ratios |= by_clocks(f"{first}/{second}", found[first], found[second])
    return result_of(ratios, {"memory a clip, KiB": grown / (MANY - FEW)})


def _enlarged(videos: Path, out: Path) -> Path:
    """Copy MP4 files to ``out``, padded to ``SIZE`` bytes with a box that readers skip."""
    out.mkdir()
    for path in videos.iterdir():
        data = path.read_bytes()
        missing = SIZE - len(data)
        box = missing.to_bytes(4, "big") + b"free" + bytes(missing - 8)
        (out / path.name).write_bytes(data + box)
    return out


def _timed(out: Path, work: Callable[[], object], *, processes: int) -> tuple[float, float]:
    """Time ``work`` by the wall clock and as if each process had a core, then delete ``out``."""

    def used() -> tuple[float, float, float]:
        return time.perf_counter(), cpu_seconds(resource.RUSAGE_SELF), cpu_seconds()

    before = used()
    work()
    clock, own, helpers = (now - then for now, then in zip(used(), before, strict=True))
    shutil.rmtree(out)
    return clock, own + helpers / max(processes, 1)


def _peak(folder: Path, clips: int) -> int:
    """The peak memory, in KiB, of a fresh process that packs ``clips`` one-frame clips."""
    with get_context("spawn").Pool(1) as pool:
        return pool.apply(_pack_small, (folder, clips // LENGTH))


def _pack_small(folder: Path, videos: int) -> int:
    from launchers.bench.data.measurements import encode_videos
    from pvvae.data.prepare.pack import pack

    small = encode_videos(folder / "videos", frames=LENGTH, videos=videos, side=SIDE)
    report = pack(small, folder / "shards", frames=1, short_side=SIDE)
    assert sum(side.num_clips for side in report.folders) == LENGTH * videos
    return peak_resident() // 1024
