"""The time that the artefact measures add to an evaluation: ``pvvae bench metrics --artefacts``."""

import statistics
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from launchers.machines.shipped_configs import config_named
from pvvae.errors import ConfigError

ARMS = {"with": [], "without": ["artefact_clips=0"]}


def measure_artefacts(config: str, overrides: Sequence[str], *, rounds: int) -> dict[str, Any]:
    """Run a whole evaluation with and without the measures, in turns, after one run to warm up.

    Raises:
        ConfigError: if the config is not of stage evaluate_reconstruction, or cannot run.
    """
    from stages import evaluate_reconstruction, program

    def timed(arm: str, folder: Path) -> tuple[float, float]:
        sets = [*overrides, *ARMS[arm], f"run={folder}"]
        stage, loaded = program.load(config_named(config), sets)
        if not isinstance(loaded, evaluate_reconstruction.Config):
            raise ConfigError(f"--artefacts: {config} is not of stage evaluate_reconstruction")
        began = time.perf_counter(), time.process_time()
        stage(loaded)
        return time.perf_counter() - began[0], time.process_time() - began[1]

    laps: dict[str, list[tuple[float, float]]] = {arm: [] for arm in ARMS}
    with tempfile.TemporaryDirectory() as folder:
        timed("with", Path(folder) / "first")
        for number in range(rounds):
            for arm in sorted(ARMS, reverse=number % 2 == 1):
                laps[arm].append(timed(arm, Path(folder) / f"{arm}_{number}"))
    seconds, cpu = ({arm: [lap[i] for lap in laps[arm]] for arm in ARMS} for i in (0, 1))
    return {
        "ratios": {"with/without": 1 / _ratio(seconds)},
        "overhead": _ratio(seconds),
        "cpu_overhead": _ratio(cpu),
        "seconds": seconds,
        "cpu_seconds": cpu,
        "protocol": {"artefacts": [config, *overrides], "rounds": rounds},
    }


def _ratio(seconds: Mapping[str, Sequence[float]]) -> float:
    return statistics.median(
        a / b for a, b in zip(seconds["with"], seconds["without"], strict=True)
    )


def artefacts_table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    lines = [
        f"{arm:8}{statistics.median(result['seconds'][arm]):9.2f} s, "
        f"{statistics.median(result['cpu_seconds'][arm]):9.2f} s of CPU"
        for arm in ARMS
    ]
    return "\n".join(
        [
            *lines,
            f"With artefact measures the evaluation takes {result['overhead']:.3f} times as long, "
            f"and {result['cpu_overhead']:.3f} times as much CPU time",
        ]
    )
