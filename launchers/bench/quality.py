"""Time to quality: the CPU time in which one VAE recipe reaches the PSNR of another."""

import argparse
import resource
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.launch import python_module

HELP = "CPU time that VAE recipes need to reach each other's PSNR"
EXAMPLE = """\
example:
  pvvae bench quality configs/lapped/quality/*.yaml

Trains each config in one process and counts its CPU time, including start-up and validation. All
must validate on the same clips. There is a ratio a/b wherever a took less time than b and ended at
the same PSNR or above. Repeating the command reuses finished runs and resumes the others.
"""
COST = "cpu_time.json"


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    parser.add_argument("configs", nargs="+", type=Path, metavar="CONFIG", help="a VAE stage")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Train what is not finished, and compare."""
    runs = {str(folder): _trained(path, folder) for path, folder in _folders(arguments.configs)}
    return {"runs": runs, "ratios": speedups(runs)}


def speedups(runs: Mapping[str, Mapping[str, float]]) -> dict[str, float]:
    """How many times sooner each run had the PSNR with which a longer one ended."""
    return {
        f"{a} / {b}": slow["cpu_seconds"] / fast["cpu_seconds"]
        for a, fast in runs.items()
        for b, slow in runs.items()
        if fast["psnr"] >= slow["psnr"] and fast["cpu_seconds"] < slow["cpu_seconds"]
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    rows = [
        f"{name}: {row['psnr']:.2f} dB in {row['cpu_seconds'] / 60:.1f} CPU minutes"
        + ("" if row["pca_psnr"] is None else f" (PCA {row['pca_psnr']:.2f} dB)")
        for name, row in result["runs"].items()
    ]
    return "\n".join([*rows, *(f"{pair}: {x:.1f}" for pair, x in result["ratios"].items())])


def _folders(paths: list[Path]) -> list[tuple[Path, Path]]:
    """Each config with its run folder, after checking that they can be compared."""
    from pvvae.vae.config import VAETrainingConfig
    from stages.program import load

    found: dict[Path, Path] = {}
    clips = set()
    for path in paths:
        _, config = load(path, [])
        if not isinstance(config, VAETrainingConfig) or config.data.held_out is None:
            raise ConfigError(f"{path}: has no PSNR; name a VAE stage that sets data.held_out")
        clips.add((config.data.held_out, config.held_out))
        if len(clips) > 1:
            raise ConfigError(
                f"{path}: validates on other clips than {paths[0]}; give both the same held_out "
                "and data.held_out"
            )
        folder = Path(config.run)
        if folder in found:
            raise ConfigError(f"{path}: has the same run as {found[folder]}; give each its own")
        if (folder / "metrics.jsonl").exists() and not (folder / COST).exists():
            raise ConfigError(f"{folder}: was trained without timing; set another run in {path}")
        found[folder] = path
    return [(path, folder) for folder, path in found.items()]


def _trained(path: Path, folder: Path) -> dict[str, Any]:
    from pvvae.config.reading import read_object
    from pvvae.files import write_json
    from pvvae.run.newest_metrics import NewestMetrics

    cost, finished = folder / COST, folder / "finished.json"
    seconds = read_object(cost)["cpu_seconds"] if cost.exists() else 0.0
    step, began = NewestMetrics.read(folder).step, _children_cpu()
    # A finished run is started too: that refuses a config which has changed since.
    with subprocess.Popen([*python_module("launchers"), "train", "--processes", "1", path]) as job:
        try:
            job.wait()
        finally:
            job.wait()  # after Ctrl-C it saves first
            newest = NewestMetrics.read(folder)
            if newest.lines and (newest.step != step or not cost.exists()):
                seconds += _children_cpu() - began
                write_json(cost, {"cpu_seconds": seconds})
    if job.returncode or not finished.exists():
        raise ConfigError(f"{path}: training did not finish; see above, then repeat the command")
    last = newest.lines["held_out"]
    return {"cpu_seconds": seconds, "psnr": last["psnr"], "pca_psnr": last.get("pca_psnr")}


def _children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
