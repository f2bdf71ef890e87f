"""Finished runs of any studies: statistics of each VAE, and FVD of samples made with it."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pvvae.errors import ConfigError
from pvvae.lab.study.analysed_runs import (
    AnalysedRun,
    compared,
    notes_on,
    numbers_of,
    owners,
    read_analyses,
)
from pvvae.lab.study.predictors import RatedRun
from pvvae.study.outcomes import OUTCOMES, Outcome, arm_name, read_outcomes
from pvvae.study.spec.implied_controls import UNTRAINED
from pvvae.study.spec.study import read_study

QUALITY = "gfvd"
"""Name by which studies measure FVD of samples."""
NOT_OF_THE_VAE = ("gfvd", QUALITY + UNTRAINED, "kvd", "is", "ispeed", "tspeed", "repeated")
"""Measures that are no number of a VAE: of samples, of speed, of the clips alone."""
RATIO = "predicted_to_repeated"
"""Error of withheld frames over that of the last frame seen, repeated: below 1 a VAE predicts."""


@dataclass(frozen=True, kw_only=True)
class Gathered:
    """The runs that can be compared, and how many of each study cannot, with why."""

    runs: Sequence[RatedRun]
    left_out: Sequence[str]
    notes: Sequence[str] = ()
    """What has to be read beside the numbers."""


def gather(studies: Sequence[Path], analyses: Sequence[Path] = ()) -> Gathered:
    """Read outcomes; no run is opened.

    Args:
        studies: YAML files of studies, or folders with ``outcomes/``.
        analyses: files of `pvvae analyze latents` and `pvvae analyze paths`; their numbers are
            added to outcomes whose runs they name.

    Raises:
        ConfigError: if a study is none, is named twice, or no outcome of any has FVD of samples;
            if an analysed run may be any of several, or was measured otherwise than others of its
            study.
    """
    folders = [_folder(path) for path in studies]
    names = [folder.resolve().name for folder in folders]
    for folder in folders:
        if names.count(folder.resolve().name) > 1:
            raise ConfigError(f"{folder}: a study of this name is given twice")
    found = {name: read_outcomes(folder) for name, folder in zip(names, folders, strict=True)}
    analysed = read_analyses(analyses)
    owned = owners(analysed, [one for outcomes in found.values() for one in outcomes])
    notes = compared(found, analysed, owned)
    runs: list[RatedRun] = []
    left_out: list[str] = []
    for name, outcomes in found.items():
        sound = [one for one in outcomes if _is_sound(one)]
        if len(sound) < len(outcomes):
            number = len(outcomes) - len(sound)
            left_out.append(f"{name}: {number} of {len(outcomes)} failed, stale or without gFVD")
        more, missing = _joined(sound, analysed, owned)
        left_out += [f"{name}: {line}" for line in missing]
        runs += [_run(name, one, each) for one, each in zip(sound, more, strict=True)]
    if not runs:
        raise ConfigError(
            f"{', '.join(map(str, studies))}: no outcome has {QUALITY!r}, so there is nothing to "
            "predict; a study needs a measure of that name"
        )
    left_out += [
        f"{one.label}: analysed, but no study has this run"
        for place, one in enumerate(analysed)
        if place not in owned
    ]
    return Gathered(runs=runs, left_out=left_out, notes=[*notes, *notes_on(analysed, owned)])


def _joined(
    outcomes: Sequence[Outcome], analysed: Sequence[AnalysedRun], owned: Mapping[int, str]
) -> tuple[list[dict[str, float]], list[str]]:
    """What was analysed of each outcome of a study, and how many lack it."""
    more: list[dict[str, float]] = [{} for _ in outcomes]
    missing = []
    for kind in dict.fromkeys(one.kind for one in analysed):
        known = [numbers_of(one, analysed, owned, kind=kind) for one in outcomes]
        for numbers, of_outcome in zip(known, more, strict=True):
            of_outcome.update(numbers)
        if not all(known):
            without = sum(not numbers for numbers in known)
            missing.append(f"{kind} of {without} of {len(outcomes)} runs are not analysed")
    return more, missing


def _folder(path: Path) -> Path:
    folder = Path(read_study(path, ()).folder) if path.suffix in (".yaml", ".yml") else path
    if not (folder / OUTCOMES).is_dir():
        raise ConfigError(
            f"{path}: no study with outcomes ({folder / OUTCOMES} is missing); give a study's YAML "
            "or its folder"
        )
    return folder


def _is_sound(outcome: Outcome) -> bool:
    known = outcome.values.get(QUALITY, math.nan)
    return not (outcome.failed or outcome.stale) and math.isfinite(known) and known > 0


def _run(study: str, outcome: Outcome, more: Mapping[str, float]) -> RatedRun:
    values = {k: v for k, v in outcome.values.items() if math.isfinite(v)}
    numbers = {k: v for k, v in values.items() if k not in NOT_OF_THE_VAE}
    if values.get("repeated", 0.0) > 0 and "predicted" in values:
        numbers[RATIO] = values["predicted"] / values["repeated"]
    return RatedRun(
        study=study,
        arm=arm_name(outcome.arm),
        seed=outcome.seed,
        quality=values[QUALITY],
        numbers=numbers | dict(more),
    )
