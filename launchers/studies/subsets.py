"""Leaving out the subsets of a study that would hold none of the user's videos."""

import math
from contextlib import suppress
from dataclasses import replace

import numpy as np

from launchers import cli
from launchers.recipe import Recipe
from launchers.recipe.prepared import list_sources
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.subset import parse_fraction
from pvvae.errors import ConfigError
from pvvae.workflows.study.scaling.power_law_analysis import FEWEST
from pvvae.workflows.study.spec.study import Study

COMMAND = "pvvae data subset "
HELD_OUT = 0.1
"""Share of the videos that ``pvvae data prepare`` holds out by default."""


def without_empty_subsets(study: Study, recipe: Recipe) -> Study:
    """The study without the values of factors whose fraction is less than one video.

    The recipe gets a note that names them. A study that lists its cells or curves is left as it is.

    Raises:
        ConfigError: if too few subsets remain to say what twice the videos would gain.
    """
    commands = {name: entry.command or "" for name, entry in study.stages.items()}
    stages = [
        n for n, words in commands.items() if words.startswith(COMMAND) and "--videos" in words
    ]
    if not stages or recipe.problems or recipe.train is None or study.cells or study.answer.curves:
        return study
    count, factors = training_videos(recipe), {}
    for factor, values in study.factors.items():
        empty = [
            label
            for label, sets in values.items()
            if any(_is_empty(sets.get(stage, {}).get("fraction"), count) for stage in stages)
        ]
        factors[factor] = {label: sets for label, sets in values.items() if label not in empty}
        if empty and study.answer.doubling and len(factors[factor]) < FEWEST:
            shares = (values[label].get(stage, {}) for label in empty for stage in stages)
            least = min(parse_fraction(str(sets.get("fraction", 1))) for sets in shares)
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


def _is_empty(fraction: object, count: int) -> bool:
    with suppress(ConfigError):  # the command refuses what is no fraction
        return parse_fraction(str(fraction)) * count < 1
    return False


def training_videos(recipe: Recipe) -> int:
    """The number of training videos. If the study prepares them, this is always an estimate."""
    for words in recipe.preparations:
        if recipe.train == f"{words[3]}/train":
            arguments = cli.parse(words)
            if words[1] == "shapes":
                return int(arguments.clips)
            count = len(list_sources(arguments).sources)
            return count - math.ceil(count * (arguments.held_out_fraction or HELD_OUT))
    return len(np.unique(ShardIndex.open(str(recipe.train), cut=True).column("source")))
