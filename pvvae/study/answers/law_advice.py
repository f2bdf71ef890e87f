"""What a joint law advises for a budget: size, steps, and the gain from twice the videos."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

import numpy as np
from scipy.optimize import nnls

from pvvae.study.answers.law_runs import LawRun
from pvvae.study.spec.law_study import LOSS, TRUNK, LawDesign
from pvvae.study.spec.widths import built_width
from pvvae.study.statistics.training_law import Estimate, FittedLaw, TrainingLaw

SIZES = np.geomspace(1e-2, 1e4, 1500)
"""The parameters that are considered, relative to the largest fitted model."""


@dataclass(frozen=True, kw_only=True)
class Pace:
    """What training cost on the study's machine: hours per token, linear in the parameters."""

    fixed: float
    per_parameter: float
    tokens_per_step: float
    longest: float
    """Hours of the costliest fitted run."""


@dataclass(frozen=True, kw_only=True)
class Advice:
    """The best run on some videos within a budget."""

    hours: float
    videos: float
    parameters: Estimate
    steps: Estimate
    width: int
    """Of the nearest network that can be built."""
    built_steps: int
    """The best length of that network within the budget."""
    rate: float
    """Its learning rate."""
    used: float
    """Hours that it takes: less than the budget if it would overfit."""
    loss: Estimate
    gain: Estimate
    """Share of the loss that twice the videos remove, within the same budget."""
    beyond: dict[str, float]
    """Parameters, steps and videos over the nearest fitted value; 1 within the fitted range."""


def pace_of(runs: Sequence[LawRun]) -> Pace | None:
    """The pace of the runs' measured steps; None if they were not timed."""
    timed = [(run, run.lengths[-1]) for run in runs if run.lengths[-1].hours.get(LOSS)]
    hours = np.array([max(one.hours[LOSS])[0] for _, one in timed])
    if not timed or hours.min() <= 0:
        return None
    tokens = np.array([one.data["tokens"] for _, one in timed])
    sizes = np.array([run.size.parameters for run, _ in timed], float)
    terms = np.column_stack([tokens, tokens * sizes]) / hours[:, None]
    units = terms.mean(axis=0)
    fixed, slope = nnls(terms / units, np.ones(len(timed)))[0] / units
    return Pace(
        fixed=float(fixed),
        per_parameter=float(slope),
        tokens_per_step=float(tokens.sum() / sum(one.data["steps"] for _, one in timed)),
        longest=float(hours.max()),
    )


def advise(
    fitted: FittedLaw,
    pace: Pace,
    design: LawDesign,
    runs: Sequence[LawRun],
    *,
    hours: float,
    videos: float,
) -> Advice:
    """The size and length with the lowest loss."""

    def tokens_for(law: TrainingLaw, parameters: Any, videos: float) -> Any:
        affordable = hours / (pace.fixed + pace.per_parameter * parameters)
        return np.minimum(affordable, law.best_tokens(parameters, videos))

    @cache
    def best(law: TrainingLaw, videos: float) -> tuple[float, float, float]:
        """Parameters, tokens and loss."""
        parameters = SIZES * law.largest[0]
        tokens = tokens_for(law, parameters, videos)
        losses = law.loss(parameters, tokens, videos)
        at = int(np.argmin(losses))
        return float(parameters[at]), float(tokens[at]), float(losses[at])

    parameters, tokens, _ = best(fitted.law, videos)
    amounts = np.array([(p.parameters, p.tokens, p.videos) for p in fitted.points])
    wanted = np.array([parameters, tokens, videos])
    beyond = wanted / np.clip(wanted, amounts.min(axis=0), amounts.max(axis=0))
    width = built_width(design.network, design.width_near(parameters))
    built = tokens_for(fitted.law, design.parameters_near(width), videos) / pace.tokens_per_step
    return Advice(
        hours=hours,
        videos=videos,
        parameters=fitted.positive(lambda law: best(law, videos)[0]),
        width=width,
        built_steps=max(1, int(built)),
        rate=_rate(design, runs, width),
        steps=fitted.positive(lambda law: best(law, videos)[1] / pace.tokens_per_step),
        used=tokens * (pace.fixed + pace.per_parameter * parameters),
        loss=fitted.positive(lambda law: best(law, videos)[2]),
        gain=fitted.estimate(lambda law: 1 - best(law, 2 * videos)[2] / best(law, videos)[2]),
        beyond=dict(zip(("parameters", "steps", "videos"), beyond.tolist(), strict=True)),
    )


def _rate(design: LawDesign, runs: Sequence[LawRun], width: int) -> float:
    """A power of the width through the swept rates; it never rises, nor falls faster than 1 / w."""
    swept = {run.size.width: one.rate for run in runs if (one := run.chosen.sweeps.get(TRUNK))}
    if len(swept) < 2:
        return float(design.plain["optimizer"]["lr"])
    widths, rates = np.log(list(swept.items())).T
    slope = np.clip(np.polyfit(widths, rates, 1)[0], -1, 0)
    return float(f"{np.exp(rates.mean() + slope * (np.log(width) - widths.mean())):.2g}")
