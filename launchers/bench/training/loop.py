"""Overhead of the training loop over bare forward, backward and step."""

import argparse
import json
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from tabulate import tabulate

from launchers.arguments import add_blocks
from pvvae.errors import ConfigError

HELP = "the training loop beside bare steps of the same networks"
EXAMPLE = """\
example:
  pvvae bench loop --json loop.json

Forward, backward and step of the tiny configs at 64x64 in DeepSpeed, by the loop and without it,
step by step in turn, in two processes that it starts itself: some minutes on two cores.
"""
BLOCKS = 10
"""The default number of timed blocks. Ours: enough for quartiles, within minutes."""
NETWORKS = ("cnn", "vit", "latte")
"""Tiny configs that are measured: both backbones with discriminator and LPIPS, and the denoiser."""
PROCESSES = 2

LoopTimes = Mapping[str, Mapping[str, Any]]
"""The timings that ``loop_steps`` wrote, by network name."""


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    add_blocks(parser, default=BLOCKS, what="network")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Measure in two processes of its own, one network after the other.

    Returns:
        ``ratios``: ``loop/bare`` of each network in wall-clock and CPU time, and the lowest
        wall-clock ratio as ``loop/bare``; ``networks``: the timings behind them.

    Raises:
        ConfigError: if a network's processes failed; they have printed the reason.
    """
    from launchers.bench.training.toy_data import make_latents, make_shards
    from launchers.jobs.local import module_command, run_command

    found = {}
    with tempfile.TemporaryDirectory(prefix="pvvae-bench-") as name:
        folder = Path(name)
        make_shards(folder)
        make_latents(folder / "latents", shape=(32, 5, 4, 4), classes=3)  # as configs/tiny/latte
        for network in NETWORKS:
            words = [network, str(folder), str(arguments.blocks)]
            steps = "launchers.bench.training.loop_steps"
            status = run_command(module_command(steps, words, processes=PROCESSES))
            path = folder / f"{network}.json"
            if status or not path.exists():
                raise ConfigError(f"bench loop: {network} ended with status {status}, see above")
            found[network] = json.loads(path.read_text())
    return {"ratios": ratios(found), "networks": found}


def ratios(found: LoopTimes) -> dict[str, float]:
    """The loop's speed relative to bare steps, by network; above 1, the loop is faster."""
    clock = {f"loop/bare {name}": float(of["seconds"]["value"]) for name, of in found.items()}
    cores = {f"loop/bare {name} cpu": float(of["cpu"]["value"]) for name, of in found.items()}
    return {"loop/bare": min(clock.values())} | clock | cores


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    head = ["network", "loop ms", "bare ms", "loop/bare", "quartiles", "by cpu", "quartiles"]
    rows = [head]
    for name, of in result["networks"].items():
        clock, cpu = of["seconds"], of["cpu"]
        times = [f"{1000 * clock[way]:.1f}" for way in ("first", "second")]
        rows.append([name, *times, *_shown(clock), *_shown(cpu)])
    text = tabulate(rows, tablefmt="plain", disable_numparse=True, stralign="right")
    return f"{text}\nloop/bare: {result['ratios']['loop/bare']:.3f}, the least of these"


def _shown(ratio: Mapping[str, Any]) -> Sequence[str]:
    low, high = ratio["quartiles"]
    return [f"{ratio['value']:.3f}", f"{low:.3f}-{high:.3f}"]
