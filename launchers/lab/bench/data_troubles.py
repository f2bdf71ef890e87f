"""What trouble costs the data loader: broken clips, a stalled disk, shards that are elsewhere."""

import io
import os
import shutil
import time
from collections.abc import Callable
from contextlib import redirect_stderr
from pathlib import Path

from launchers.lab.bench.decoders import LapTimes, loader, make_videos, read_clips
from launchers.lab.bench.ratio import Ratio, in_turn
from pvvae.data.shards.index import ShardIndex

CLIPS = 100
"""Clips of the set of which one is broken: each is read once a lap."""


class _NamedError(Exception):
    """The clip that is waited for was named."""


class _Terminal(io.StringIO):
    """Raises at the loader's line about a clip that does not come."""

    def write(self, text: str) -> int:
        if text.startswith("waiting for data"):
            raise _NamedError
        return super().write(text)


def trouble_costs(folder: Path, *, workers: int, blocks: int) -> dict[str, Ratio]:
    """The loader with one clip of a hundred broken, and through a warm cache, to it without.

    Args:
        folder: for the data; made.
        workers: processes that read.
        blocks: laps of each.
    """
    whole = make_videos(folder / "whole", frames=34, videos=CLIPS)
    broken = folder / "broken"
    shutil.copytree(whole, broken)
    index = ShardIndex.open(broken)
    sample = index.sample(0)
    with (broken / index.shards[sample.shard].name).open("r+b") as tar:
        tar.seek(sample.offset + sample.size // 2)
        tar.write(b"\0" * 100)
    kept = os.environ.get("PVVAE_CACHE")
    os.environ["PVVAE_CACHE"] = str(folder / "cache")
    try:
        ways: dict[str, Callable[[], LapTimes]] = {
            "whole": lambda: loader(whole, CLIPS, workers),
            "1% broken": lambda: loader(broken, CLIPS, workers),
            "warm cache": lambda: loader(f"file://{whole.resolve()}", CLIPS, workers),
        }
        laps = in_turn(ways, blocks)
    finally:
        os.environ.pop("PVVAE_CACHE")
        if kept is not None:
            os.environ["PVVAE_CACHE"] = kept
    rival = laps.pop("whole")
    return {
        f"loader, {name}/without{' cpu' if clock else ''}": Ratio.of(
            [lap[clock] for lap in own], [lap[clock] for lap in rival], block=1
        )
        for name, own in laps.items()
        for clock in (0, 1)
    }


def seconds_to_name_a_stall(folder: Path) -> float:
    """From the first read of a file that never answers to the line that names the clip."""
    shards = make_videos(folder, frames=34)
    index = ShardIndex.open(shards)
    for shard in index.shards:
        (shards / shard.name).unlink()
        os.mkfifo(shards / shard.name)  # who opens it waits for a writer
    began = time.perf_counter()
    try:
        with redirect_stderr(_Terminal()):
            read_clips(index, 4, 1)
    except _NamedError:
        return time.perf_counter() - began
    raise AssertionError("a pipe without a writer gives no clip")
