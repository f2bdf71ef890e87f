"""Choosing a learning rate from the runs of a sweep. The choice is made once, and stored."""

import math
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_json
from pvvae.run.folder import is_finished, read_config, read_metrics
from pvvae.study.outcomes import RateChoice
from pvvae.study.runs.journal import Journal
from pvvae.study.spec.variations import Sweep

DIVERGED = "diverged: "
"""The prefix of the failure reason of a diverged run. A sweep continues without such a run."""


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
        ConfigError: if a run is missing for another reason than its rate, or all have diverged.
    """
    if (stored := stored_choice(sweep)) is not None:
        return stored
    found = [
        _score(Path(folder), journal.failed(address), prediction=sweep.prediction)
        for address, folder in zip(sweep.addresses, sweep.folders, strict=True)
    ]
    scored = [(rate, *one) for rate, one in zip(sweep.rates, found, strict=True) if one]
    if not scored:
        raise ConfigError(
            f"the sweep diverged at every rate, down to {sweep.rates[0]:g}; give it lower ones"
        )
    rate, measure, _ = max(scored, key=lambda one: one[2] if one[1] == "psnr" else -one[2])
    choice = RateChoice(
        rate=rate,
        measure=measure,
        steps=sweep.steps,
        rates=sweep.rates,
        scores=tuple(one and one[1] for one in found),
    )
    write_json(Path(sweep.file), asdict(choice) | formats.stamp(), shared=True)
    return choice


def _score(folder: Path, failed: str, *, prediction: bool) -> tuple[str, float] | None:
    """The validation measure and its value at the step where a run ends; None if it diverged."""
    names_in(folder)  # another node may have written it
    if not is_finished(folder):
        if failed.startswith(DIVERGED):
            return None
        raise ConfigError(
            f"no learning rate can be chosen, because {folder} is not complete; look there for "
            "the reason, then run the study again"
        )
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
