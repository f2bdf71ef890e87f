"""The further runs that should identify a joint law."""

import itertools
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction

import numpy as np

from pvvae.study.answers.law_runs import LawRun
from pvvae.study.spec.law_entry import fractions
from pvvae.study.spec.law_study import ALL_VIDEOS, LawDesign, LawStudy
from pvvae.study.spec.widths import built_width, width_of
from pvvae.study.statistics.training_law import FittedLaw

MOST_SEEDS = 10
"""Ours: beyond that, larger runs are the better use of the time."""


@dataclass(frozen=True, kw_only=True)
class NextRuns:
    """How to extend a study."""

    words: tuple[str, ...]
    """What to add to its command."""
    runs: int
    """Trainings that this adds to the law, without sweeps."""
    suffices: bool
    """Whether the intervals should then exclude zero, if the fitted exponents are right."""


def next_runs(
    study: LawStudy,
    design: LawDesign,
    runs: Sequence[LawRun],
    fitted: FittedLaw,
    weak: Mapping[str, str],
) -> NextRuns:
    """One smaller value on each ``weak`` axis, and as many seeds as its exponent then needs.

    Smaller values cost least, and keep the withheld run as far away as it was.
    """
    entry, points = study.laws[design.name], fitted.points
    tokens = [one.data["tokens"] for one in runs[0].lengths]
    before = [sorted({p.parameters for p in points}), tokens, sorted({p.videos for p in points})]
    after, lists = [list(values) for values in before], dict[str, list[Fraction]]()
    widths, lengths = fractions("", entry.widths), fractions("", entry.lengths)
    narrower = built_width(design.network, float(widths[0]) / 2 * (width_of(design.network) or 0))
    if "parameters" in weak and narrower < min(size.width for size in design.models.values()):
        lists["widths"] = [widths[0] / 2, *widths]
        after[0].append(design.parameters_near(narrower))
    if "steps" in weak and design.lengths[0] >= 4:
        lists["lengths"] = [lengths[0] / 2, *lengths]
        after[1].append(tokens[0] / 2)
    fewer = int(design.videos[0] / 3 * int(runs[0].chosen.data[ALL_VIDEOS]))
    if "videos" in weak and fewer:
        lists["videos"] = [design.videos[0] / 3, *design.videos[:-1]]
        after[2].append(fewer)

    now, then = (
        fitted.law.variances(np.array(list(itertools.product(*grid)))) for grid in (before, after)
    )

    def seeds_for(name: str) -> float:
        one = fitted.estimate(lambda law: law[name])
        reach = (one.high - one.value) / max(one.value, 1e-9)
        return len(study.seeds) * reach**2 * then[name] / now[name]

    needed, have = max(map(seeds_for, weak.values())), len(study.seeds)
    suffices = bool(needed <= MOST_SEEDS)
    seeds = max(math.ceil(needed) if suffices else have + 1, have + (not lists))
    words = [f"laws.{design.name}.{k}=[{','.join(map(str, v))}]" for k, v in lists.items()]
    if seeds > have:
        more = range(max(study.seeds) + 1, max(study.seeds) + 1 + seeds - have)
        words.append(f"seeds=[{','.join(map(str, (*study.seeds, *more)))}]")
    anew = "lengths" in lists  # finished runs have no checkpoint to branch from so early
    return NextRuns(
        words=(*words, *["--rerun"] * anew),
        runs=len(after[0]) * len(after[2]) * seeds - (0 if anew else len(runs)),
        suffices=suffices,
    )
