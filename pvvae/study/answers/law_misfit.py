"""Where a joint law is wrong: the falls that were measured, and a test of lack of fit."""

import math
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from scipy.special import fdtrc

from pvvae.study.answers.law_runs import LawRun
from pvvae.study.spec.law_study import LOSS
from pvvae.study.statistics.training_law import FittedLaw

SIGNIFICANCE = 0.01
"""Ours: strict, since runs that share videos or initial weights are not quite independent."""


@dataclass(frozen=True, kw_only=True)
class Misfit:
    """An F test of the law's errors against the differences between seeds."""

    ratio: float
    """Root mean square of the errors, over what the seeds' scatter alone would give."""
    p: float

    @property
    def is_seen(self) -> bool:
        """Whether the law's form does not describe the runs."""
        return self.p < SIGNIFICANCE


def misfit_of(fitted: FittedLaw) -> Misfit | None:
    """None unless some runs differ only in their seed."""
    cells: dict[tuple[float, float, int], list[float]] = defaultdict(list)
    for point in fitted.points:
        expected = fitted.law.loss(point.parameters, point.tokens, point.videos)
        length = point.steps or round(point.tokens)
        cells[point.parameters, point.videos, length].append(math.log(point.loss / expected))
    repeated = {cell: errors for cell, errors in cells.items() if len(errors) > 1}
    within = sum(len(errors) * float(np.var(errors)) for errors in repeated.values())
    if not within:
        return None
    between = sum(len(errors) * float(np.mean(errors)) ** 2 for errors in repeated.values())
    others = sum(map(len, repeated.values())) / len(repeated) - 1
    # The lengths of a run share most of their training, so they count as one.
    runs = len({cell[:2] for cell in repeated})
    f = between * others / within
    return Misfit(ratio=math.sqrt(f), p=float(fdtrc(runs, runs * others, f)))


def measured_falls(runs: Sequence[LawRun]) -> dict[str, list[float]]:
    """By axis and seed, the share by which the largest run's loss is below that of the run with
    the least of that axis alone."""
    found: dict[str, list[float]] = {"parameters": [], "steps": [], "videos": []}
    grid = {(run.chosen.seed, run.size.parameters, run.videos): run for run in runs}
    seeds, sizes, videos = (sorted({key[axis] for key in grid}) for axis in range(3))
    for seed in seeds:
        own = {(float(n), v): run for (s, n, v), run in grid.items() if s == seed}
        if (largest := own.get((sizes[-1], videos[-1]))) is None:
            continue
        ends = {"parameters": (sizes[0], videos[-1]), "videos": (sizes[-1], videos[0])}
        least = {axis: own[end].chosen for axis, end in ends.items() if end in own}
        for axis, outcome in (least | {"steps": largest.lengths[0]}).items():
            found[axis].append(1 - largest.chosen.values[LOSS] / outcome.values[LOSS])
    return found
