"""Comparing arms at equal parameters, FLOPs or seconds.

A measure is interpolated on a logarithmic scale of cost, between two validations of a run or
between two sizes of an arm. Nothing is extrapolated: such a cost is reported as not reached.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from pvvae.study.cells import Condition, looks
from pvvae.study.outcomes import Outcome, Point
from pvvae.study.spec.entries import Measure

CostCurve = Sequence[Point]
"""Pairs of cost and value, sorted by cost."""
CostCurves = Mapping[str, Mapping[int, CostCurve]]
"""By arm, or by value of the factor that is compared; then by seed."""


HOURS = ("GPU-hours", "process-hours")
"""Costs that the measured run's log gives at every validation. Processes on a CPU share its cores,
so their hours have another name."""
SAME_COST = 1.01
"""Final costs within this factor count as equal, since a budget is spent in whole steps."""


class Measured(NamedTuple):
    """The cost at which one run was measured."""

    cost: float
    name: str
    seed: int


@dataclass(frozen=True, kw_only=True)
class Equal:
    """The values of all arms at one common cost."""

    cost: str
    at: float | None
    """The largest cost that every arm reaches with every seed; None if they share none."""
    values: Mapping[str, Mapping[int, float]]
    """By name, then seed; empty without a common cost."""
    apart: tuple[Measured, ...] = ()
    """Without a common cost: the last measurement of one run, and the later first of another."""


def value_at(curve: CostCurve, cost: float) -> float | None:
    """The value at a cost; None outside the curve."""
    for (left, before), (right, after) in pairwise(curve):
        if left <= cost <= right:
            if left == right:
                return after
            share = math.log(cost / left) / math.log(right / left)
            return before + share * (after - before)
    return curve[0][1] if len(curve) == 1 and curve[0][0] == cost else None


def cost_of_reaching(curve: CostCurve, value: float, *, higher_is_better: bool) -> float | None:
    """The first cost at which a curve is as good as ``value``; None if it never is.

    If the curve is that good from the start, its first cost is returned as an upper bound.
    """
    sign = 1.0 if higher_is_better else -1.0
    for i, (cost, found) in enumerate(curve):
        if sign * (found - value) >= 0:
            if i == 0:
                return cost
            before, worse = curve[i - 1]
            share = (value - worse) / (found - worse)
            return float(before * (cost / before) ** share)
    return None


def at_equal_cost(curves: CostCurves, cost: str) -> Equal:
    """Interpolate every curve at the largest cost that all of them reached.

    Curves that have no cost in common are compared at their ends, if those nearly coincide.
    """
    every = [(name, seed, one) for name, seeds in curves.items() for seed, one in seeds.items()]
    latest = max(Measured(curve[0][0], name, seed) for name, seed, curve in every)
    shortest = min(Measured(curve[-1][0], name, seed) for name, seed, curve in every)
    if latest.cost > (high := shortest.cost):
        if max(curve[-1][0] for *_, curve in every) > SAME_COST * high:
            return Equal(cost=cost, at=None, values={}, apart=(shortest, latest))
        ends = {name: {s: c[-1][1] for s, c in seeds.items()} for name, seeds in curves.items()}
        return Equal(cost=cost, at=high, values=ends)
    values = {
        name: {s: v for s, curve in seeds.items() if (v := value_at(curve, high)) is not None}
        for name, seeds in curves.items()
    }
    return Equal(cost=cost, at=high, values=values)


def time_of_curves(cells: Sequence[Condition], measure: Measure) -> str:
    """The cost to use as the time axis: logged hours if all curves have them, else ``seconds``."""
    drawn = [o for cell in cells for o in cell.sound if looks(o, measure.name)]
    if not drawn or not all(looks(o, measure.name, over_hours=True) for o in drawn):
        return "seconds"
    on_gpus, on_cpu = HOURS
    machines = {one for o in drawn for one in o.machine.split("; ")}
    # Stages before, such as scenes that are drawn, may have run on machines without a GPU.
    return on_gpus if any(one and "CPU" not in one for one in machines) else on_cpu


def curves_of(cells: Sequence[Condition], measure: Measure, cost: str, *, by: str) -> CostCurves:
    """The curves of a measure over ``cost``, which is a key of ``Outcome.costs`` or in ``HOURS``.

    If the measure was logged during training, each cell is a curve: over the hours at each
    validation, or with its whole cost spread evenly over its steps. Otherwise, and always for
    parameters, each cell is a point, and those that share a value of the factor ``by`` form a
    curve. An empty ``by`` keeps all cells apart.
    """
    points: dict[str, dict[int, list[Point]]] = {}
    for cell in cells:
        for outcome in cell.sound:
            on_the_way = _on_the_way(outcome, measure, cost)
            name = cell.name if on_the_way else cell.arm.get(by, cell.name)
            found = on_the_way or _at_the_end(outcome, measure, cost)
            if found:
                points.setdefault(name, {}).setdefault(outcome.seed, []).extend(found)
    return {
        name: {seed: sorted(curve) for seed, curve in seeds.items()}
        for name, seeds in points.items()
    }


def _on_the_way(outcome: Outcome, measure: Measure, cost: str) -> list[Point]:
    """The (cost, value) of each validation, by logged hours or in proportion to its step."""
    if cost in HOURS:
        return looks(outcome, measure.name, over_hours=True)
    found, spent = looks(outcome, measure.name), _spent(outcome, cost)
    if cost == "flops":
        spent = outcome.flops.get(measure.name, spent)
    if not found or spent is None or cost == "parameters":
        return []
    last = max(steps for steps, _ in outcome.curves[measure.name])  # even if its value is NaN
    return [(spent * steps / last, value) for steps, value in found]


def _at_the_end(outcome: Outcome, measure: Measure, cost: str) -> list[Point]:
    value, spent = outcome.values.get(measure.name, math.nan), _spent(outcome, cost)
    return [(spent, value)] if spent is not None and math.isfinite(value) else []


def _spent(outcome: Outcome, cost: str) -> float | None:
    spent = outcome.costs.get(cost, 0.0)
    return spent if spent > 0 and math.isfinite(spent) else None
