"""Start-up time of ``pvvae train``, compared with creating a bare DeepSpeed engine."""

import argparse
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from launchers.arguments import add_blocks
from launchers.bench.ratio import Ratio, cpu_seconds
from pvvae.errors import ConfigError
from pvvae.evaluate.timing.rounds import interleaved
from pvvae.launch import python_module

HELP = "the start of pvvae train beside that of a bare DeepSpeed engine"
EXAMPLE = """\
example:
  pvvae bench startup --blocks 3

Alternates between two programs. One imports torch and DeepSpeed and creates an engine. The other
is a whole `pvvae train` of one tiny step without LPIPS, so its time includes that step and a
checkpoint. The ratio compares the CPU seconds of all their processes.
"""
BARE = """
import os, torch, deepspeed
deepspeed.ops.__compatible_ops__ = {"deepspeed_shm_comm": False}  # or it compiles C++ first
os.environ["LOCAL_RANK"] = "0"
backend = "nccl" if torch.cuda.is_available() else "gloo"
store = torch.distributed.HashStore()
torch.distributed.init_process_group(backend, store=store, rank=0, world_size=1)
network = torch.nn.Linear(8, 8)
settings = {"train_batch_size": 1, "zero_optimization": {"stage": 2, "reduce_bucket_size": 1000}}
optimizer = torch.optim.AdamW(network.parameters())
deepspeed.initialize(model=network, optimizer=optimizer, config=settings)
os._exit(0)
"""
ONE_STEP = (
    *("steps=1", "init=null", "discriminator=null", "objective.weight_lpips=0"),
    *("data.held_out=null", "data.buckets=[{frames: 5, height: 32, width: 32, batch: 1}]"),
)


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    add_blocks(parser, default=5, what="program")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Time both programs in turn."""
    from launchers.bench.training.toy_data import make_shards
    from pvvae.config.sources import SHIPPED_CONFIGS

    with tempfile.TemporaryDirectory(prefix="pvvae-bench-") as folder:
        train = [
            *python_module("launchers"),
            *(
                "train",
                "--processes",
                "1",
                str(SHIPPED_CONFIGS / "tiny/vit/predictive.yaml"),
                *ONE_STEP,
            ),
            f"data.train={make_shards(Path(folder))}",
        ]
        ways = {
            "train": lambda: _timed([*train, f"run={tempfile.mkdtemp(dir=folder)}"]),
            "bare": lambda: _timed([sys.executable, "-c", BARE]),
        }
        laps = interleaved(ways, warmup=1, rounds=arguments.blocks)
    ours, bare = ([cpu for _, cpu in laps[name]] for name in ways)
    ratio = Ratio.of(ours, bare, block=1)
    return {"ratios": {"train/bare": ratio.value}, "cpu": ratio.data()}


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    cpu = result["cpu"]
    low, high = cpu["quartiles"]
    return (
        f"pvvae train {cpu['first']:.2f} CPU s, bare engine {cpu['second']:.2f} CPU s\n"
        f"train/bare: {cpu['value']:.2f} (quartiles {low:.2f}-{high:.2f})"
    )


def _timed(command: Sequence[str]) -> tuple[float, float]:
    """Wall-clock and CPU seconds of a program and its children."""
    began, before = time.perf_counter(), cpu_seconds()
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        last = done.stderr.strip().rpartition("\n")[2]
        raise ConfigError(f"bench startup: a program ended with status {done.returncode}: {last}")
    return time.perf_counter() - began, cpu_seconds() - before
