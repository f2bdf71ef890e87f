"""Choosing a learning rate from the runs of a sweep. The choice is made once, and stored.

While the best rate is the lowest or the highest, the sweep asks for one further run beyond it.
These runs follow from the scores alone, so every job finds the same ones.
"""

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_json
from pvvae.run.fingerprints import digest_of
from pvvae.run.folder import is_finished, read_config, read_metrics
from pvvae.study.outcomes import RateChoice
from pvvae.study.runs.journal import Journal
from pvvae.study.spec.expansion import DIGITS, RUNS
from pvvae.study.spec.variations import Sweep

DIVERGED = "diverged: "
"""The prefix of the failure reason of a diverged run. A sweep continues without such a run."""
MOST_FURTHER = 6
"""The rates that a sweep may add. Ours: they reach at least 64 times beyond its grid."""
LEAST_FACTOR, HIGHEST_RATE = 2.0, 1.0
"""The least ratio between an added rate and its neighbour, and the highest added rate. Ours: a
dense grid must still reach far, and a rate above 1 takes steps larger than the weights."""


@dataclass(frozen=True, kw_only=True)
class SweepRun:
    """The run of a sweep at one rate."""

    rate: float
    address: str
    folder: Path


def stored_choice(sweep: Sweep) -> RateChoice | None:
    """Read the sweep's choice of learning rate; None if it has not been made yet.

    Raises:
        ConfigError: if its file is damaged.
    """
    path = Path(sweep.file)
    if not path.is_file():
        return None
    with expected_form(path):
        return RateChoice.of(formats.check(read_object(path), path))


def choose(sweep: Sweep, journal: Journal) -> RateChoice:
    """Choose and store the best learning rate, unless one is stored. Concurrent jobs agree.

    Raises:
        ConfigError: if a run is missing for another reason than its rate, all have diverged, or
            the best rate is still at an edge when no further one may be tried.
    """
    if (stored := stored_choice(sweep)) is not None:
        return stored
    runs = sweep_runs(sweep, journal)
    if missing := [run for run in runs if not _is_over(run, journal)]:
        raise ConfigError(
            f"no learning rate can be chosen, because {missing[0].folder} is not complete; look "
            "there for the reason, then run the study again"
        )
    if (choice := _best(sweep, runs)) is None:
        raise ConfigError(
            f"the sweep diverged at every rate, down to {runs[0].rate:g}; give it lower ones"
        )
    if sweep.extends and choice.edge:
        raise ConfigError(
            f"the best learning rate, {choice.rate:g}, is still the {choice.edge} of a sweep that "
            f"has grown to {len(runs)} rates; give the stage's sweep `rates` around it, or set "
            "that sweep to null and choose optimizer.lr yourself"
        )
    write_json(Path(sweep.file), asdict(choice) | formats.stamp(), shared=True)
    return choice


def further_run(sweep: Sweep, journal: Journal) -> SweepRun | None:
    """The run beyond its grid that a sweep needs next; None also while that grid is unfinished."""
    if not sweep.extends or stored_choice(sweep) is not None:
        return None
    with suppress(ConfigError):  # `choose` reports a damaged run
        further = (run for run in sweep_runs(sweep, journal) if run.address not in sweep.addresses)
        return next((run for run in further if not _is_over(run, journal)), None)
    return None


def sweep_runs(sweep: Sweep, journal: Journal) -> list[SweepRun]:
    """The runs of the grid, and the further ones that their scores call for, by rising rate."""
    runs = [
        SweepRun(rate=rate, address=address, folder=Path(folder))
        for rate, address, folder in zip(sweep.rates, sweep.addresses, sweep.folders, strict=True)
    ]
    parent = Path(sweep.file).parents[1] / RUNS / runs[0].folder.parent.name
    for _ in range(MOST_FURTHER if sweep.extends else 0):
        if not all(_is_over(run, journal) for run in runs):
            break
        edge = best.edge if (best := _best(sweep, runs)) else "lowest"
        if edge == "lowest":
            rate = runs[0].rate / max(LEAST_FACTOR, runs[1].rate / runs[0].rate)
        else:
            rate = runs[-1].rate * max(LEAST_FACTOR, runs[-1].rate / runs[-2].rate)
        if not edge or (rate := float(f"{rate:.6g}")) > HIGHEST_RATE:
            break
        address = digest_of([sweep.identity, rate])
        further = SweepRun(
            rate=rate, address=address, folder=parent / f"{rate:g}-{address[:DIGITS]}"
        )
        runs.insert(0 if edge == "lowest" else len(runs), further)
    return runs


def _is_over(run: SweepRun, journal: Journal) -> bool:
    names_in(run.folder)  # another node may have written it
    return is_finished(run.folder) or journal.failed(run.address).startswith(DIVERGED)


def _best(sweep: Sweep, runs: Sequence[SweepRun]) -> RateChoice | None:
    """The choice among runs that are over; None if all have diverged."""
    found = [_score(run.folder, prediction=sweep.prediction) for run in runs]
    scored = [(run.rate, *one) for run, one in zip(runs, found, strict=True) if one]
    if not scored:
        return None
    if sweep.extends:  # equal scores mean that nothing was learned, so the higher rate wins
        scored.reverse()
    rate, measure, _ = max(scored, key=lambda one: one[2] if one[1] == "psnr" else -one[2])
    return RateChoice(
        rate=rate,
        measure=measure,
        steps=sweep.steps,
        rates=tuple(run.rate for run in runs),
        scores=tuple(one and one[1] for one in found),
    )


def _score(folder: Path, *, prediction: bool) -> tuple[str, float] | None:
    """The validation measure and its value at the step where a run ends; None if it diverged."""
    if not is_finished(folder):
        return None
    lines = [line for line in read_metrics(folder, "held_out") if line["step"]]
    if not lines:
        raise ConfigError(f"{folder}: has no validation; delete it, and run the study again")
    name, best = ("psnr", max) if "psnr" in lines[-1] else ("flow", min)
    if prediction and "prediction_mse" in lines[-1]:
        name, best = "mean_mse", min
        lines = [line | {name: _mean_mse(line)} for line in lines]
    counted = lines if read_config(folder)["loop"].get("patience") else lines[-1:]
    values = [v for line in counted if isinstance(v := line.get(name), float) and math.isfinite(v)]
    return (name, best(values)) if values else None


def _mean_mse(line: Mapping[str, Any]) -> float:
    """Mean of the reconstruction and prediction errors of a validation, with pixels in [0, 1]."""
    psnr, predicted = line["psnr"], line["prediction_mse"]
    if not (isinstance(psnr, float) and isinstance(predicted, float)):
        return math.nan
    return (math.pow(10, -psnr / 10) + predicted) / 2
