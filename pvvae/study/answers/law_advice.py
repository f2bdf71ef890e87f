"""What a joint law advises for a budget: size, steps, and the gain from twice the videos."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache

import numpy as np
from scipy.optimize import nnls

from pvvae.study.answers.law_runs import LawRun
from pvvae.study.spec.law_study import LOSS, ModelSize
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
    width: int
    steps: Estimate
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
    fitted: FittedLaw, pace: Pace, sizes: Sequence[ModelSize], *, hours: float, videos: float
) -> Advice:
    """The size and length with the lowest loss; ``sizes`` tell which width that is."""

    @cache
    def best(law: TrainingLaw, videos: float) -> tuple[float, float, float]:
        """Parameters, tokens and loss."""
        parameters = SIZES * law.largest[0]
        affordable = hours / (pace.fixed + pace.per_parameter * parameters)
        tokens = np.minimum(affordable, law.best_tokens(parameters, videos))
        losses = law.loss(parameters, tokens, videos)
        at = int(np.argmin(losses))
        return float(parameters[at]), float(tokens[at]), float(losses[at])

    parameters, tokens, _ = best(fitted.law, videos)
    amounts = np.array([(p.parameters, p.tokens, p.videos) for p in fitted.points])
    wanted = np.array([parameters, tokens, videos])
    beyond = wanted / np.clip(wanted, amounts.min(axis=0), amounts.max(axis=0))
    return Advice(
        hours=hours,
        videos=videos,
        parameters=fitted.positive(lambda law: best(law, videos)[0]),
        width=_width(parameters, sizes),
        steps=fitted.positive(lambda law: best(law, videos)[1] / pace.tokens_per_step),
        used=tokens * (pace.fixed + pace.per_parameter * parameters),
        loss=fitted.positive(lambda law: best(law, videos)[2]),
        gain=fitted.estimate(lambda law: 1 - best(law, 2 * videos)[2] / best(law, videos)[2]),
        beyond=dict(zip(("parameters", "steps", "videos"), beyond.tolist(), strict=True)),
    )


def _width(parameters: float, sizes: Sequence[ModelSize]) -> int:
    """A Transformer has about a w^2 + b w parameters at width w."""
    widths = np.array([size.width for size in sizes], float)
    per_width = np.array([size.parameters for size in sizes]) / widths
    a, b = nnls(np.column_stack([widths, np.ones_like(widths)]), per_width)[0]
    return max(1, round(float(2 * parameters / (b + np.sqrt(b * b + 4 * a * parameters)))))
