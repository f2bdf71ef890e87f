"""What a batch costs the training process, and what indexes of large sets cost to open."""

import os
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from statistics import median

import numpy as np
import torch

from launchers.lab.bench.ratio import Ratio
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
from pvvae.data.schedule import Bucket, Schedule
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.samples import Contents, Shard, save_contents
from pvvae.data.shards.tars import write_tar

LINKS = 30_000
"""Names of one file. Ours: ext4 allows 65,000."""
FEWER = 10**5
"""Samples of a set that is beside a large one; its order is sorted once and kept."""
LATE = 10**6
"""Steps that a long run has taken when it goes on."""
SLOTS, WARM, DRAWS = 16, 8, 408
"""Slots of a step, the paper's; steps that do not count, and all. Ours: a tenth of a second."""
STEPS_PER_SAMPLE = 8
"""Steps whose mean is a sample. Ours: some draws compute what those after them find."""


def batch_costs() -> dict[str, float]:
    """Milliseconds of this process for 4 clips of 17 x 256 x 256, which come as bytes."""
    clips = np.random.default_rng(0).integers(0, 255, (4, 17, 256, 256, 3), np.uint8)
    torch.set_num_threads(1)
    device = distributed.device()

    def on_device() -> float:
        began = time.process_time()
        SentClips(clips, device).pixels()
        return 1000 * (time.process_time() - began)

    return {f"batch to floats on {device.type}, cpu ms": _middle(on_device)}


def index_costs(folder: Path, samples: int) -> dict[str, float]:
    """Opening an index of made-up samples of one tar, its first draw, and what it holds."""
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
    before, began, worked = _private(), time.perf_counter(), time.process_time()
    index = ShardIndex.open(folder)
    opened, used = time.perf_counter() - began, time.process_time() - worked
    bucket = Bucket(frames=17, height=256, width=256, batch=4)
    plan = Schedule([bucket], slots=16, steps=10, num_samples=len(index), seed=0)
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
        "private memory, MB": (_private() - before) / 1e6,
    }


def late_costs(shards: Path, *, workers: int) -> dict[str, float]:
    """Until a run that goes on after LATE steps has its first batch, read by ``workers``."""
    bucket = Bucket(frames=17, height=256, width=256, batch=4)
    config = DataConfig(train=str(shards), slots=SLOTS, buckets=(bucket,), workers=workers)
    began, worked = time.perf_counter(), time.process_time()
    clips = TrainingClips(config, steps=LATE + 1000, seed=0)
    batches = clips.iterate(LATE, [0])
    next(batches)
    return {
        f"first batch after {LATE:,} steps, s": time.perf_counter() - began,
        f"first batch after {LATE:,} steps, cpu s": time.process_time() - worked,
    }


def draw_costs(samples: int) -> Ratio:
    """Draws from ``samples`` beside those from FEWER, in turn, when both have drawn before.

    Their seconds on a core: what else runs makes single draws of microseconds worthless.
    """
    bucket = Bucket(frames=17, height=256, width=256, batch=4)
    plans = [
        Schedule([bucket], slots=SLOTS, steps=DRAWS, num_samples=count, seed=0)
        for count in (samples, FEWER)
    ]

    def draw(plan: Schedule, step: int) -> float:
        began = time.process_time()
        for slot in range(SLOTS):
            plan.sample_ids(plan.draw(step, slot).positions)
        return time.process_time() - began

    laps = [[draw(plan, step) for plan in plans] for step in range(DRAWS)][WARM:]
    return Ratio.of([lap[0] for lap in laps], [lap[1] for lap in laps], block=STEPS_PER_SAMPLE)


def latent_costs(folder: Path, shards: int) -> dict[str, float]:
    """Opening a folder of latents of many files, most of them names of others."""
    folder.mkdir()
    mean, label = torch.zeros(1, 4, 1, 2, 2), torch.tensor([0])
    write_shard(shard_path(folder, 0), mean=mean, logvar=mean, labels=label)
    # What is known of one is known of all: to look at each would take minutes.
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


def _private() -> int:
    """Bytes that this process shares with no other and no file."""
    lines = Path("/proc/self/smaps_rollup").read_text().splitlines()
    sizes = dict(line.split(":", 1) for line in lines[1:])
    return sum(int(sizes[name].split()[0]) for name in ("Private_Dirty",)) * 1024


def _middle(measure: Callable[[], float], *, times: int = 7) -> float:
    """The median of some measurements, after one that does not count."""
    measure()
    return median(measure() for _ in range(times))
