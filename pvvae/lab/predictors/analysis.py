"""Which statistic of a VAE predicts the quality of samples, over the finished runs of studies.

The level of FVD differs between studies, and each seed trains a different denoiser. So runs are
compared within a *block*: one study at one seed. Quality is log FVD, which turns ratios into
differences. Intervals are over seeds, because at equal seed studies share initial weights and often
whole runs.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePath
from typing import Any

import numpy as np

from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.lab.latents.catalog import ANALYSIS, OF_AS_MANY_CHANNELS, OF_ONE_SIZE
from pvvae.study.outcomes import OUTCOMES, Outcome, arm_name, read_outcomes
from pvvae.study.spec.entries import UNTRAINED
from pvvae.study.spec.study import read_study
from pvvae.study.statistics.correlation import (
    FEWEST,
    XY,
    Estimate,
    correlation,
    estimated,
    leave_one_out,
    ranked,
)
from pvvae.study.statistics.effects import Floats

# --- Correlating a statistic with quality


@dataclass(frozen=True, kw_only=True)
class RatedRun:
    """A finished run of a study, with its VAE's statistics and its samples' FVD."""

    study: str
    arm: str
    seed: int
    quality: float
    """FVD of samples: lower is better."""
    numbers: Mapping[str, float]


@dataclass(frozen=True, kw_only=True)
class Predictor:
    """How well one statistic predicts log FVD."""

    runs: int
    blocks: int
    studies: int
    pearson: Estimate
    """Correlation at equal study and seed: of differences from each block's mean."""
    spearman: Estimate
    """Correlation of the ranks of those differences; the interval keeps the ranks."""
    pooled_pearson: Estimate
    """Correlation over all runs, whatever their blocks: between studies much else differs."""
    pooled_spearman: Estimate
    """Correlation of ranks over all runs."""
    pairs: Estimate
    """Share of pairs in a block that the statistic ranks correctly, its direction being
    that of the other studies; 0.5 is guessing."""
    explained: Estimate
    """The R² within blocks (1 minus squared error over variance), using the line fitted to the
    other studies; at 0 nothing is predicted, below it the statistic misleads."""


@dataclass(frozen=True)
class _Block:
    """Runs of one study and seed: the statistic (n,) and log FVD (n,)."""

    study: str
    seed: int
    x: Floats
    y: Floats


def predictor(runs: Sequence[RatedRun], name: str, *, seed: int = 0) -> Predictor | None:
    """Measure how well the statistic ``name`` predicts the FVD of samples.

    Args:
        runs: the rated runs; those without the number, or whose FVD is not above zero, do not
            count, nor does a run that is alone in its block.
        name: the statistic's key in ``numbers``.
        seed: has no effect, since nothing is drawn.

    Returns:
        None with fewer than three such runs, or where the number is the same throughout each block.
    """
    blocks = _blocks(runs, name)
    num = sum(len(block.x) for block in blocks)
    if num < FEWEST or not any(np.ptp(block.x) > 0 for block in blocks):
        return None
    counts = leave_one_out([block.seed for block in blocks])
    within, pooled = _differences(blocks), [(block.x, block.y) for block in blocks]
    slopes = _slopes_of_others(blocks)
    return Predictor(
        runs=num,
        blocks=len(blocks),
        studies=len({block.study for block in blocks}),
        pearson=correlation(within, counts),
        spearman=correlation(ranked(within), counts),
        pooled_pearson=correlation(pooled, counts),
        pooled_spearman=correlation(ranked(pooled), counts),
        pairs=_share([_pairs(block, slopes) for block in blocks], counts, most=1.0),
        explained=_less(_share([_errors(block, slopes) for block in blocks], counts)),
    )


def _blocks(runs: Sequence[RatedRun], name: str) -> list[_Block]:
    found: dict[tuple[str, int], list[RatedRun]] = defaultdict(list)
    for run in runs:
        if name in run.numbers and run.quality > 0:
            found[run.study, run.seed].append(run)
    return [
        _Block(
            study,
            seed,
            np.array([run.numbers[name] for run in some]),
            np.log([run.quality for run in some]),
        )
        for (study, seed), some in sorted(found.items())
        if len(some) > 1
    ]


def _differences(blocks: Sequence[_Block]) -> list[XY]:
    return [(block.x - block.x.mean(), block.y - block.y.mean()) for block in blocks]


def _share(
    parts: Sequence[tuple[float, float]], counts: Floats, *, most: float = np.inf
) -> Estimate:
    """Estimate summed numerators over summed denominators; the interval stays in [0, ``most``]."""
    first, second = (counts @ np.array(parts, dtype=np.float64)).T
    with np.errstate(invalid="ignore", divide="ignore"):
        values = first / second
    share = estimated(values)
    if share.interval is None:
        return share
    low, high = share.interval
    return Estimate(value=share.value, interval=(max(low, 0.0), min(high, most)))


def _less(share: Estimate) -> Estimate:
    """One minus an estimated share, with its interval."""
    ends = share.interval
    return Estimate(
        value=1.0 - share.value, interval=None if ends is None else (1.0 - ends[1], 1.0 - ends[0])
    )


def _slopes_of_others(blocks: Sequence[_Block]) -> dict[str, float]:
    """For each study, the slope of log FVD on the statistic, fitted on the others if possible."""
    slopes = {}
    for study in {block.study for block in blocks}:
        others = _differences([block for block in blocks if block.study != study])
        spread = sum(float(x @ x) for x, _ in others)
        if spread > 0:
            slopes[study] = sum(float(x @ y) for x, y in others) / spread
    return slopes


def _pairs(block: _Block, slopes: Mapping[str, float]) -> tuple[float, float]:
    """Counts of correctly ranked and of untied pairs; zeros if no other study has a slope."""
    if block.study not in slopes:
        return 0.0, 0.0
    one, other = np.triu_indices(len(block.x), 1)
    told = np.sign(slopes[block.study] * (block.x[one] - block.x[other]))
    signs = told * np.sign(block.y[one] - block.y[other])
    return float((signs > 0).sum()), float((signs != 0).sum())


def _errors(block: _Block, slopes: Mapping[str, float]) -> tuple[float, float]:
    """Squared error and variance within the block, summed over its runs."""
    if block.study not in slopes:
        return 0.0, 0.0
    ((x, y),) = _differences([block])
    return float(np.square(y - slopes[block.study] * x).sum()), float(y @ y)


# --- Joining analyses to the outcomes of studies

KINDS = ("latents", "paths")
"""The analyses that can be joined; their statistics get the prefix ``KIND.``."""


@dataclass(frozen=True, kw_only=True)
class AnalysedRun:
    """One run of an analysis."""

    file: Path
    kind: str
    label: str
    source: str
    """Path of the run as it was given; of older analyses the label, which is its last parts."""
    numbers: Mapping[str, float]
    protocol: Mapping[str, Any]
    shape: tuple[int, ...]
    """The latent shape (c, t, h, w); empty if the analysis does not record it."""

    def is_of(self, run: str) -> bool:
        """Whether this analysis is of ``run``, that is, one path is a suffix of the other."""
        one, other = PurePath(self.source).parts, PurePath(run).parts
        length = min(len(one), len(other))
        return length > 0 and one[-length:] == other[-length:]


def read_analyses(files: Sequence[Path]) -> list[AnalysedRun]:
    """Read the analysed runs from the result files of ``pvvae analyze latents`` or ``paths``.

    Raises:
        ConfigError: if a file is of no such analysis.
    """
    return [run for file in files for run in _read(file)]


def _read(file: Path) -> list[AnalysedRun]:
    plain: Mapping[str, Any] = read_object(file)
    with expected_form(file):
        kind = plain["kind"]
        if kind not in KINDS:
            raise ConfigError(f"{file}: is not of `pvvae analyze {'` or `'.join(KINDS)}`")
        return [
            AnalysedRun(
                file=file,
                kind=kind,
                label=label,
                source=str(plain.get("sources", {}).get(label, label)),
                numbers={
                    f"{kind}.{name}": float(value["value"])
                    for name, value in run["metrics"].items()
                    if value["value"] is not None
                },
                protocol={k: v for k, v in run.get("protocol", {}).items() if k != "latent"},
                shape=tuple(run.get("latent_shape", ())),
            )
            for label, run in plain["runs"].items()
        ]


def compared(
    studies: Mapping[str, Sequence[Outcome]],
    analysed: Sequence[AnalysedRun],
    owned: Mapping[int, str],
) -> list[str]:
    """Notes on studies that were analysed with another protocol than the first.

    Numbers are compared at equal study and seed, so within one study all must be of the same clips.

    Raises:
        ConfigError: if two runs of one study differ in what their numbers depend on.
    """
    notes: list[str] = []
    firsts: dict[str, tuple[str, AnalysedRun]] = {}
    for study, outcomes in studies.items():
        runs = {run for outcome in outcomes for run in outcome.runs.values()}
        mine: dict[str, AnalysedRun] = {}
        for one in (analysed[place] for place, run in owned.items() if run in runs):
            first = mine.setdefault(one.kind, one)
            if other := _differ(first, one):
                raise ConfigError(
                    f"{one.file}: {one.label!r} was measured with other {other} than "
                    f"{first.label!r} of {first.file}; analyse all runs of {study} alike"
                )
        for kind, one in mine.items():
            where, first = firsts.setdefault(kind, (study, one))
            if other := _differ(first, one):
                notes.append(
                    f"{kind} of {study} were measured with other {other} than those of {where}: "
                    "what is pooled over studies, or told from one to the other, compares both"
                )
    return notes


def _differ(one: AnalysedRun, other: AnalysedRun) -> str:
    """The protocol keys in which two runs differ, separated by commas."""
    keys = sorted({*one.protocol, *other.protocol})
    return ", ".join(key for key in keys if one.protocol.get(key) != other.protocol.get(key))


def owners(analysed: Sequence[AnalysedRun], outcomes: Sequence[Outcome]) -> dict[int, str]:
    """Map indices of ``analysed`` to the studies' runs, omitting those that match none.

    Raises:
        ConfigError: if one may be any of several runs, or two are of one run with other numbers.
    """
    runs = dict.fromkeys(run for outcome in outcomes for run in outcome.runs.values())
    found: dict[int, str] = {}
    for place, one in enumerate(analysed):
        own = [run for run in runs if one.is_of(run)]
        if len(own) > 1:
            raise ConfigError(
                f"{one.file}: {one.source!r} may be any of {len(own)} runs ({own[0]}, {own[1]}, "
                "say); give `pvvae analyze latents` the runs by the paths that the studies have"
            )
        if own:
            found[place] = own[0]
    for place, run in found.items():
        for other in (analysed[each] for each, same in found.items() if same == run):
            if other.kind == analysed[place].kind and other.numbers != analysed[place].numbers:
                raise ConfigError(
                    f"{run}: is analysed twice with other numbers, in {other.file} and in "
                    f"{analysed[place].file}; give one of them"
                )
    return found


def numbers_of(
    outcome: Outcome, analysed: Sequence[AnalysedRun], owned: Mapping[int, str], *, kind: str
) -> Mapping[str, float]:
    """An outcome's statistics from analyses of that kind; empty if it was not analysed.

    A decoder that was tuned later has its VAE's encoder, and so its latents.

    Raises:
        ConfigError: if several of its runs were, with other numbers.
    """
    own = [analysed[place] for place, run in owned.items() if run in outcome.runs.values()]
    mine = [one for one in own if one.kind == kind]
    for one in mine[1:]:
        if one.numbers != mine[0].numbers:
            raise ConfigError(
                f"{arm_name(outcome.arm)}, seed {outcome.seed}: two of its runs are analysed, with "
                f"other numbers: {mine[0].source} and {one.source}; analyse the VAE that made the "
                "latents alone"
            )
    return mine[0].numbers if mine else {}


def notes_on(analysed: Sequence[AnalysedRun], owned: Mapping[int, str]) -> list[str]:
    """A line if the latents that are compared differ in size."""
    used = {run: analysed[place].shape for place, run in owned.items()}
    shapes = Counter("x".join(map(str, shape)) for shape in used.values() if shape)
    if len(shapes) < 2:
        return []
    channels = {shape[0] for shape in used.values() if shape}
    names = OF_ONE_SIZE + (OF_AS_MANY_CHANNELS if len(channels) > 1 else ())
    named = ", ".join(ANALYSIS[name].entry.label for name in names)
    counts = ", ".join(f"{shape} ({number} runs)" for shape, number in sorted(shapes.items()))
    return [f"latents differ in size: {counts}; {named} compare latents of one size only"]


# --- Gathering finished runs

QUALITY = "gfvd"
"""Name by which studies measure FVD of samples."""
NOT_OF_THE_VAE = ("gfvd", QUALITY + UNTRAINED, "kvd", "is", "ispeed", "tspeed", "repeated")
"""Measures that are not candidate predictors: those of samples, of speed, or of the clips."""
RATIO = "predicted_to_repeated"
"""The key of the prediction's error over that of repeating the last frame; below 1 is good."""


@dataclass(frozen=True, kw_only=True)
class Gathered:
    """The runs that can be compared, and how many of each study cannot, with why."""

    runs: Sequence[RatedRun]
    left_out: Sequence[str]
    notes: Sequence[str] = ()
    """Caveats to show beside the results."""


def gather(studies: Sequence[Path], analyses: Sequence[Path] = ()) -> Gathered:
    """Collect the studies' finished runs and their statistics, without opening any run folder.

    Args:
        studies: YAML files of studies, or folders with ``outcomes/``.
        analyses: files of `pvvae analyze latents` and `pvvae analyze paths`; their numbers are
            added to outcomes whose runs they name.

    Raises:
        ConfigError: if a study is missing or named twice, or no outcome has FVD of samples;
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
    """Each outcome's statistics from the analyses, and notes on how many outcomes lack them."""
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
