"""The rows of a study that train on subsets of the videos, and the variables that choose them."""

import math
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np

from launchers import cli
from launchers.recipe import Recipe
from launchers.recipe.prepared import list_sources
from launchers.studies.resolver import BY_FRACTION, COUNT, SUBSET_COMMAND
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.subset import parse_fraction
from pvvae.errors import ConfigError, quoted
from pvvae.study.scaling.power_law_analysis import FEWEST
from pvvae.study.spec.entries import Sets
from pvvae.study.spec.removal import with_users_keys
from pvvae.study.spec.sections import MergedStudy
from pvvae.study.spec.study import DeclaredStudy, Study, with_rows

SUBSETS, FORECAST, LATTE_VIDEOS = "subsets", "forecast", "latte_videos"
"""Variables that a study of subsets may declare."""
ALL, FRACTION = "all", "fraction"
HELD_OUT = 0.1
"""Share of the videos that ``pvvae data prepare`` holds out by default."""

Amount = int | Fraction
"""A number of videos, or a share of them."""


# --- The variables


def with_subsets(
    study: DeclaredStudy, variables: Mapping[str, Any], merged: MergedStudy
) -> DeclaredStudy:
    """Apply ``subsets``, ``forecast`` and ``latte_videos`` to a study that compares subsets.

    Raises:
        ConfigError: for a value that cannot be read.
    """
    if (place := sizing(study)) is None:
        return study
    if variables.get(SUBSETS) is not None:
        study = _with_rows(study, *place, _amounts(variables[SUBSETS]), merged)
    if variables.get(FORECAST) is not None and study.answer.kind == "scaling":
        answer = replace(study.answer, forecast=_forecast_sizes(variables[FORECAST]))
        study = replace(study, answer=answer)
    if variables.get(LATTE_VIDEOS) is not None:
        study = _with_latte_videos(study, place[1], variables[LATTE_VIDEOS])
    return study


def sizing(study: DeclaredStudy) -> tuple[str, str] | None:
    """The factor that sets the size of a subset, and the stage that takes that subset."""
    for stage, entry in study.stages.items():
        if (entry.command or "").startswith(SUBSET_COMMAND) and BY_FRACTION in str(entry.command):
            for factor, values in study.factors.items():
                if any({FRACTION, COUNT} & sets.get(stage, {}).keys() for sets in values.values()):
                    return factor, stage
    return None


def as_list(given: Any) -> list[Any]:
    """A variable's list, which may also be written with commas alone."""
    return list(given) if isinstance(given, list | tuple) else str(given).split(",")


def _forecast_sizes(given: Any) -> tuple[float, ...]:
    for value in (values := as_list(given)):
        if not re.fullmatch(r"[1-9][0-9]{0,14}", str(value).strip()):
            raise ConfigError(
                f"{FORECAST}: takes numbers of videos, as in {FORECAST}=1000; got {quoted(value)}"
            )
    return tuple(dict.fromkeys(map(float, values)))


def _amounts(given: Any) -> list[Amount]:
    """Read ``subsets``. A whole number is a count, so 1 is one video, and 1.0 is all of them."""
    amounts: list[Amount] = []
    for value in as_list(given):
        word, amount = str(value).strip(), None
        with suppress(ConfigError):
            amount = Fraction(1) if word == ALL else parse_fraction(word)
        if not amount or (amount > 1 and amount.denominator != 1):
            raise ConfigError(
                f"{SUBSETS}: takes numbers of videos, fractions up to 1 or {ALL}, as in "
                f'"{SUBSETS}=[8, 32, 1/2, {ALL}]"; got {quoted(value)}'
            )
        amounts.append(int(amount) if word.isdecimal() or amount > 1 else amount)
    labels = [_label(amount) for amount in amounts]
    if not labels:
        raise ConfigError(f"{SUBSETS}: the list is empty; name some sizes, or leave it out")
    if twice := next((label for label in labels if labels.count(label) > 1), None):
        raise ConfigError(f"{SUBSETS}: {twice} is listed twice; remove one")
    return sorted(amounts, key=lambda amount: (isinstance(amount, Fraction), amount))


def _label(amount: Amount) -> str:
    if isinstance(amount, int):
        return f"{amount} video{'' if amount == 1 else 's'}"
    return ALL if amount == 1 else str(amount)


def _source(study: DeclaredStudy, stage: str) -> Any:
    """The clips of which a stage takes its subset, as the study's file names them."""
    entry = study.stages[stage]
    word = str(entry.command).removeprefix(SUBSET_COMMAND).split()[0]
    return entry.set.get(word.strip("{}"), word)


def on_all_videos(study: DeclaredStudy, stage: str) -> tuple[DeclaredStudy, dict[str, Sets]]:
    """The study whose stages read all videos, and by stage the keys that read the subset again."""
    taking, stages = _taking(study, stage), dict(study.stages)
    for name, sets in taking.items():
        whole = dict.fromkeys(sets, _source(study, stage))
        stages[name] = replace(stages[name], set=stages[name].set | whole)
    return replace(study, stages=stages), taking


def _taking(study: DeclaredStudy, stage: str) -> dict[str, Sets]:
    return {
        name: sets
        for name, entry in study.stages.items()
        if (sets := {key: value for key, value in entry.set.items() if value == f"${stage}"})
    }


def _with_rows(
    study: DeclaredStudy, factor: str, stage: str, amounts: list[Amount], merged: MergedStudy
) -> DeclaredStudy:
    """Give the factor one value for each amount. The largest is the default baseline."""
    # All videos are read without a subset, so that the runs of pipelines and studies are reused.
    source = _source(study, stage)
    whole = {name: dict.fromkeys(sets, source) for name, sets in _taking(study, stage).items()}
    rows: dict[str, dict[str, Sets]] = {}
    for amount in amounts:
        label = _label(amount)
        size = {COUNT: amount} if isinstance(amount, int) else {FRACTION: label}
        rows[label] = whole if label == ALL else {stage: size}
    rows = with_users_keys(rows, study, merged, factor)

    former = study.factors[factor]
    whole_rows = (n for n, sets in former.items() if str(sets.get(stage, {}).get(FRACTION)) == "1")
    baseline = study.baseline.get(factor)
    study = with_rows(study, factor, rows, renamed=dict.fromkeys(whole_rows, ALL))
    if baseline is None or (baseline in former and baseline not in rows):
        baseline = list(rows)[-1]
    return replace(study, baseline=study.baseline | {factor: baseline})


def _with_latte_videos(study: DeclaredStudy, stage: str, choice: Any) -> DeclaredStudy:
    """Let the latents be those of all videos, whichever subset their VAE has learned from."""
    if choice not in (ALL, "subset"):
        raise ConfigError(f"{LATTE_VIDEOS}: must be {ALL} or subset, got {quoted(choice)}")
    if (entry := study.stages.get("latents")) is None:
        raise ConfigError(f"{LATTE_VIDEOS}: the study trains no Latte; add include=latte")
    if choice != ALL:
        return study
    entry = replace(entry, set=entry.set | {"train": _source(study, stage)})
    return replace(study, stages=study.stages | {"latents": entry})


# --- Subsets that the videos cannot fill


def without_empty_subsets(study: Study, recipe: Recipe) -> Study:
    """The study without the values of factors whose fraction is less than one video.

    The recipe gets a note that names them. A study that lists its cells or curves is left as it is.

    Raises:
        ConfigError: if a row asks for more videos than there are, or if too few subsets remain to
            say what twice the videos would gain.
    """
    commands = {name: entry.command or "" for name, entry in study.stages.items()}
    stages = [
        name
        for name, words in commands.items()
        if words.startswith(SUBSET_COMMAND) and "--videos" in words
    ]
    if not stages or recipe.problems or recipe.train is None or study.cells or study.answer.curves:
        return study
    count, factors = training_videos(recipe), {}
    for factor, values in study.factors.items():
        sizes = {
            label: [sets[stage] for stage in stages if stage in sets]
            for label, sets in values.items()
        }
        _check_counts([one[COUNT] for own in sizes.values() for one in own if COUNT in one], recipe)
        empty = [
            label
            for label, own in sizes.items()
            if any(_is_empty(sets.get(FRACTION), count) for sets in own)
        ]
        factors[factor] = {label: sets for label, sets in values.items() if label not in empty}
        if empty and len(factors[factor]) < (FEWEST if study.answer.doubling else 1):
            shares = (sets for label in empty for sets in sizes[label])
            least = min(parse_fraction(str(sets.get(FRACTION, 1))) for sets in shares)
            raise ConfigError(
                f"videos: about {count} are for training, but a share of {least} needs "
                f"{math.ceil(1 / least)}; add videos, or cut long ones into several files"
            )
        if empty:
            recipe.notes.append(
                f"videos: about {count} are for training, so {factor} {', '.join(empty)} would "
                "have none, and is left out"
            )
    return replace(study, factors=factors)


def _check_counts(counts: list[Any], recipe: Recipe) -> None:
    """Refuse more videos than there can be, and warn of more than there probably are."""
    if not (largest := max((one for one in counts if isinstance(one, int)), default=0)):
        return
    likely, most = videos_for_training(recipe)
    remedy = f"list at most {likely:,}, or {ALL}"
    if largest > most:
        about = "" if likely == most else "about "
        raise ConfigError(
            f"{SUBSETS}: asks for {largest:,} videos, but {about}{likely:,} are for training; "
            f"{remedy}"
        )
    if largest > likely:
        recipe.notes.append(
            f"{SUBSETS}: asks for {largest:,} videos, but only about {likely:,} will be for "
            f"training, so that row may fail; {remedy}"
        )


def _is_empty(fraction: object, count: int) -> bool:
    with suppress(ConfigError):  # the command refuses what is no fraction
        return parse_fraction(str(fraction)) * count < 1
    return False


def training_videos(recipe: Recipe) -> int:
    """The number of training videos. If the study prepares them, this is always an estimate."""
    likely, most = _before_preparing(recipe)
    return likely if most else _prepared_videos(recipe)


def videos_for_training(recipe: Recipe) -> tuple[int, int]:
    """The likely and the largest possible number of training videos; equal once it is known."""
    if Path(str(recipe.train)).is_dir():
        with suppress(ConfigError):  # an interrupted preparation has no index yet
            return (count := _prepared_videos(recipe)), count
    likely, most = _before_preparing(recipe)
    return (likely, most) if most else ((count := _prepared_videos(recipe)), count)


def _before_preparing(recipe: Recipe) -> tuple[int, int]:
    """The estimated training videos, and all videos; zeros if the study does not prepare them."""
    for words in recipe.preparations:
        if recipe.train == f"{words[3]}/train":
            arguments = cli.parse(words)
            if words[1] == "shapes":
                return int(arguments.clips), int(arguments.clips)
            count = len(list_sources(arguments).sources)
            return count - math.ceil(count * (arguments.held_out_fraction or HELD_OUT)), count
    return 0, 0


def _prepared_videos(recipe: Recipe) -> int:
    return len(np.unique(ShardIndex.open(str(recipe.train), cut=True).videos()))
