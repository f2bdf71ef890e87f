"""Time to quality: the CPU time in which one recipe reaches the scores of another."""

import argparse
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from launchers.bench.ratio import cpu_seconds
from pvvae.errors import ConfigError
from pvvae.launch import python_module

HELP = "CPU time that VAE or denoiser recipes need to reach each other's scores"
EXAMPLE = """\
examples:
  pvvae bench quality configs/lapped/quality/*.yaml
  pvvae bench quality latte.yaml tube.yaml --evaluate configs/tube/quality/evaluate.yaml

Trains each config in one process and counts its CPU time, including start-up and validation. All
must validate on the same clips. There is a ratio a/b wherever a took less time than b and ended at
the same PSNR or above. Repeating the command reuses finished runs and resumes the others.

Denoisers are scored by a config of stage evaluate_continuation, each with its own sampler. There,
a needs at least the motion explained of b, and at most its FVD.
"""
COST = "cpu_time.json"
SCORES = {"psnr": 1, "motion_explained": 1, "fvd": -1}
"""The scores that runs are compared by, with 1 if higher is better and -1 if lower is."""


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    parser.add_argument(
        "configs", nargs="+", type=Path, metavar="CONFIG", help="a VAE stage, or stage latte"
    )
    parser.add_argument(
        "--evaluate", type=Path, metavar="CONFIG", help="for denoisers: how they are scored"
    )


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Train any unfinished runs, and compare their CPU times and scores."""
    evaluation: Path | None = vars(arguments).get("evaluate")
    runs = {}
    for path, folder in _folders(arguments.configs, denoisers=evaluation is not None):
        seconds = _trained(path, folder)
        scores = _validated(folder) if evaluation is None else _continued(folder, evaluation)
        runs[str(folder)] = {"cpu_seconds": seconds, **scores}
    return {"runs": runs, "ratios": speedups(runs)}


def speedups(runs: Mapping[str, Mapping[str, float]]) -> dict[str, float]:
    """The CPU-time speed-up of each run over each slower run whose scores it matches or beats."""
    return {
        f"{a} / {b}": slow["cpu_seconds"] / fast["cpu_seconds"]
        for a, fast in runs.items()
        for b, slow in runs.items()
        if fast["cpu_seconds"] < slow["cpu_seconds"]
        and all(sign * fast[key] >= sign * slow[key] for key, sign in SCORES.items() if key in fast)
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    rows = [f"{name}: {_described(row)}" for name, row in result["runs"].items()]
    return "\n".join([*rows, *(f"{pair}: {x:.1f}" for pair, x in result["ratios"].items())])


def _described(row: Mapping[str, Any]) -> str:
    time = f"in {row['cpu_seconds'] / 60:.1f} CPU minutes"
    if "psnr" in row:
        baseline = "" if row["pca_psnr"] is None else f" (PCA {row['pca_psnr']:.2f} dB)"
        return f"{row['psnr']:.2f} dB {time}{baseline}"
    return (
        f"motion explained {row['motion_explained']:.2f}, FVD {row['fvd']:,.0f} {time} "
        f"(decoded frozen frame: FVD {row['decoded_frozen_fvd']:,.0f})"
    )


def _folders(paths: list[Path], *, denoisers: bool) -> list[tuple[Path, Path]]:
    """Each config with its run folder, after checking that they can be compared."""
    from pvvae.denoiser.config import DenoiserTrainingConfig
    from pvvae.vae.config import VAETrainingConfig
    from stages.program import load

    found: dict[Path, Path] = {}
    clips = set()
    for path in paths:
        _, config = load(path, [])
        if denoisers:
            if not isinstance(config, DenoiserTrainingConfig) or not config.history:
                raise ConfigError(f"{path}: --evaluate needs a stage latte with history above 0")
        elif isinstance(config, VAETrainingConfig) and config.data.held_out is not None:
            clips.add((config.data.held_out, config.held_out))
        else:
            raise ConfigError(
                f"{path}: has no PSNR; name a VAE stage that sets data.held_out, or add --evaluate "
                "for a denoiser"
            )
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


def _trained(path: Path, folder: Path) -> float:
    """Train a run to its end, and return its CPU seconds, summed over all restarts."""
    from pvvae.config.reading import read_object
    from pvvae.files import write_json
    from pvvae.run.folder import NewestMetrics

    cost, finished = folder / COST, folder / "finished.json"
    seconds: float = read_object(cost)["cpu_seconds"] if cost.exists() else 0.0
    step, began = NewestMetrics.read(folder).step, cpu_seconds()
    # A finished run is started too: that refuses a config which has changed since.
    with subprocess.Popen([*python_module("launchers"), "train", "--processes", "1", path]) as job:
        try:
            job.wait()
        finally:
            job.wait()  # after Ctrl-C it saves first
            newest = NewestMetrics.read(folder)
            if newest.lines and (newest.step != step or not cost.exists()):
                seconds += cpu_seconds() - began
                write_json(cost, {"cpu_seconds": seconds})
    if job.returncode or not finished.exists():
        raise ConfigError(f"{path}: training did not finish; see above, then repeat the command")
    return seconds


def _validated(folder: Path) -> dict[str, Any]:
    from pvvae.run.folder import NewestMetrics

    last = NewestMetrics.read(folder).lines["held_out"]
    return {"psnr": last["psnr"], "pca_psnr": last.get("pca_psnr")}


def _continued(folder: Path, evaluation: Path) -> dict[str, Any]:
    """Scores of a denoiser's run, from an evaluation in a folder beside it."""
    from launchers.jobs.command import StageCommand
    from pvvae.config.reading import read_object
    from pvvae.denoiser.generator import open_generator

    run = folder.with_name(f"{folder.name}_continued")
    sets = {"run": str(run), "latte": str(folder), "sampler": open_generator(folder).facts.sampler}
    words = StageCommand(config=evaluation, sets=sets).words
    if subprocess.run([*python_module("launchers"), *words], check=False).returncode:
        raise ConfigError(f"{evaluation}: did not finish; see above, then repeat the command")
    metrics = read_object(run / "results.json")["metrics"]
    if metrics.get("motion_explained", {}).get("value") is None:
        raise ConfigError(
            f"{evaluation}: gave no motion explained; name a config of stage "
            "evaluate_continuation whose clips move"
        )
    return {key: metrics[key]["value"] for key in ("motion_explained", "fvd", "decoded_frozen_fvd")}
