"""A cell's scores at step 0: the same network, with all that is fitted or built in, untrained."""

import math

from pvvae.study.answers.claims import effect_of
from pvvae.study.cells import Condition
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.implied_controls import UNTRAINED


def step_zero(cell: Condition, measure: Measure) -> dict[int, float]:
    """Values by seed: those that an evaluation measured, or else the start of the curve."""
    if measured := cell.values(measure.untrained or measure.name + UNTRAINED):
        return measured
    starts = {o.seed: dict(o.curves.get(measure.name, ())).get(0.0, math.nan) for o in cell.sound}
    return {seed: starts[seed] for seed in cell.values(measure.name) if math.isfinite(starts[seed])}


def is_unlearned(cell: Condition, measure: Measure) -> bool:
    """Whether a cell is not clearly better than its step 0; False if step 0 is unknown.

    The 95% interval over seeds has to exclude no gain. A single seed only has to be ahead.
    """
    effect = effect_of(measure, cell.values(measure.name), step_zero(cell, measure))
    if effect is None:
        return False
    ahead = effect.change > 0 if measure.higher_is_better else effect.change < 0
    return not ahead or (effect.interval is not None and not effect.seen)
