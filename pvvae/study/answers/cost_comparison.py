"""Comparing a study's arms at equal cost, and by the steps that they need for equal quality."""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import fmean

from pvvae.metrics.score_catalog import SCORES
from pvvae.study.answers.claims import (
    change_words,
    compared_cells,
    detectable_words,
    effect_of,
    sentence_of,
)
from pvvae.study.cells import (
    Condition,
    cell_of,
    left_out,
    listed,
    looks,
    without_repeated_curves,
)
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.study import Study
from pvvae.study.statistics.effects import Effect, paired_effect
from pvvae.study.statistics.equal_cost import (
    HOURS,
    SAME_COST,
    Equal,
    at_equal_cost,
    cost_of_reaching,
    curves_of,
    time_of_curves,
)
from pvvae.study.wording import named

# --- Equal cost and the Pareto front


@dataclass(frozen=True, kw_only=True)
class Cost:
    """How one kind of cost in ``Outcome.costs`` is displayed and compared."""

    name: str
    """The cost's name in sentences and column headings."""
    factor: float
    """The factor that converts the stored value to the displayed unit."""
    unit: str
    equal: bool = False
    """Whether arms are compared at equal amounts of this cost."""
    higher_is_better: bool = False


def _of_score(name: str, value: str, *, equal: bool = False) -> Cost:
    """Build a cost with the unit and direction of the score catalog's entry ``value``."""
    entry = SCORES[value]
    return Cost(
        name=name,
        factor=entry.scale,
        unit=entry.unit,
        equal=equal,
        higher_is_better=entry.better == "higher",
    )


COSTS = {
    "parameters": _of_score("parameters", "parameters", equal=True),
    "flops": Cost(name="FLOPs", factor=1e-12, unit="TFLOPs", equal=True),
    "seconds": Cost(name="training time", factor=1 / 60, unit="min", equal=True),
    "memory": _of_score("memory", "times.tmem"),
    "speed": _of_score("speed", "times.tspeed"),
}
"""Costs that tables and plots show."""


def cost_of(key: str) -> Cost:
    """A known cost, or one that a study has named itself, in its own unit."""
    return COSTS.get(key, Cost(name=key.replace("_", " "), factor=1.0, unit=key.replace("_", " ")))


def shown(amount: float, key: str, *, more: int = 0) -> str:
    """Format an amount of the cost ``key`` in its display unit, with ``more`` digits than usual."""
    cost = cost_of(key)
    value = amount * cost.factor
    return f"{value:{f',.{more}f' if value >= 1000 else f'.{3 + more}g'}} {cost.unit}"


def title(key: str) -> str:
    """The capitalised name of a cost, for a column heading or a plot title."""
    name = cost_of(key).name
    return name[0].upper() + name[1:]


CostPoint = tuple[float, ...]


def front(points: Sequence[CostPoint], *, higher_is_better: Sequence[bool]) -> list[int]:
    """Indices of the points that no other point dominates, in their order.

    One dominates another if it is at least as good in every coordinate, and better in one; equal
    points do not dominate each other.

    Args:
        points: one point for each arm.
        higher_is_better: the direction of each coordinate.
    """
    signs = [1.0 if higher else -1.0 for higher in higher_is_better]
    gains = [tuple(s * x for s, x in zip(signs, point, strict=True)) for point in points]
    return [i for i, gain in enumerate(gains) if not any(_beats(other, gain) for other in gains)]


def _beats(one: CostPoint, other: CostPoint) -> bool:
    pairs = list(zip(one, other, strict=True))
    return all(a >= b for a, b in pairs) and any(a > b for a, b in pairs)


@dataclass(frozen=True, kw_only=True)
class Compared:
    """The comparison of all arms at one common cost."""

    equal: Equal
    effects: dict[str, Effect | None]
    """The effect of each other arm relative to the first, by name."""
    sentences: tuple[str, ...]
    """One for each other row, or one that says why the rows cannot be compared."""

    @property
    def sentence(self) -> str:
        """All its sentences."""
        return " ".join(self.sentences)


def compare_at_equal_costs(study: Study, cells: Sequence[Condition]) -> list[Compared]:
    """Compare the arms on ``answer.y``, for each kind of cost that at least two of them have."""
    measure, found = study.drawn, []
    keys = [key for key, cost in COSTS.items() if cost.equal]
    if study.answer.kind == "curves":  # parameters do not grow during training
        keys = ["flops", time_of_curves(cells, measure)]
        cells = without_repeated_curves(without_short_controls(study, cells, measure), measure)
    for key in keys:
        curves = curves_of(cells, measure, key, by=study.answer.by)
        if len(curves) > 1:
            equal, whose = at_equal_cost(curves, key), _whose(cells, measure, key)
            found.append(_compared(measure, equal, whose=whose, remark=left_out(cells, measure)))
    return found


def without_short_controls(
    study: Study, cells: Sequence[Condition], measure: Measure
) -> list[Condition]:
    """The cells, without the positive controls that get fewer FLOPs than every other row.

    With such a control, the other rows would be compared early in their training, where it ends.
    """
    controls = {
        arm.name
        for claim in study.comparisons
        if claim.expected == "worse"
        for arm, _ in compared_cells(study, claim, cells)
    }
    ends = {
        name: max(curve[-1][0] for curve in seeds.values())
        for name, seeds in curves_of(cells, measure, "flops", by="").items()
    }
    others = [end for name, end in ends.items() if name not in controls]
    if len(others) < 2:  # the control is then a part of the only comparison
        return list(cells)
    short = {name for name in controls & ends.keys() if SAME_COST * ends[name] < min(others)}
    return [cell for cell in cells if cell.name not in short]


def _whose(cells: Sequence[Condition], measure: Measure, cost: str) -> str:
    """A remark on whether a curve's cost includes the other stages. Their time is spread evenly
    over the measured stage's steps, so it does not show when each step was taken."""
    several = any(looks(o, measure.name) and len(o.runs) > 1 for c in cells for o in c.sound)
    own = cost == "flops" and any(measure.name in o.flops for c in cells for o in c.sound)
    if several and (cost in HOURS or own):
        return " of the measured stage alone"
    if cost != "seconds" or not several:
        return ""
    return " of all stages, spread evenly over the steps of the measured one"


def _compared(measure: Measure, equal: Equal, *, whose: str, remark: str) -> Compared:
    name = cost_of(equal.cost).name
    if equal.at is None:
        words = f"The runs cannot be compared at equal {name}{whose}: {_gap(equal)}{remark}."
        return Compared(equal=equal, effects={}, sentences=(words,))
    first, *others = equal.values
    before = equal.values[first]
    effects = {who: effect_of(measure, equal.values[who], before) for who in others}
    at = f"At equal {name} ({shown(equal.at, equal.cost)}{whose})"
    against = f" compared with {named(first)}"
    sentences = tuple(
        f"{at}, {sentence_of(named(who), measure, effect, against=against)}{remark}."
        for who, effect in effects.items()
    )
    return Compared(equal=equal, effects=effects, sentences=sentences)


def pareto_front(cells: Sequence[Condition], measure: Measure, cost: str) -> dict[str, bool]:
    """For each cell with both the measure and the cost, whether it is on the Pareto front."""
    points = {
        cell.name: (_mean(cell.costs(cost)), _mean(cell.values(measure.name)))
        for cell in cells
        if cell.costs(cost) and cell.values(measure.name)
    }
    best = front(
        list(points.values()),
        higher_is_better=(cost_of(cost).higher_is_better, measure.higher_is_better),
    )
    return {name: i in best for i, name in enumerate(points)}


def _gap(equal: Equal) -> str:
    """Name the two runs that share no cost, with enough digits to tell their costs apart.

    The ranges of whole rows would not show the reason, since those may well overlap.
    """
    for more in range(15):
        end, start = (shown(one.cost, equal.cost, more=more) for one in equal.apart)
        if end != start:
            break
    if equal.cost == "parameters":  # all seeds have the same
        small, large = (named(one.name) for one in equal.apart)
        return f"{small} has at most {end}, and {large} has at least {start}"
    short, late = (f"seed {one.seed} of {named(one.name)}" for one in equal.apart)
    return f"{short} ends at {end}, and {late} is first measured at {start}"


def _mean(values: dict[int, float]) -> float:
    return sum(values.values()) / len(values)


# --- Steps to equal quality


@dataclass(frozen=True, kw_only=True)
class Sooner:
    """How many steps an arm takes to reach another arm's final value.

    For each seed, both curves are timed to their first crossing of that value. A noisy curve
    crosses it early by chance, and this way that affects both alike.
    """

    arm: str
    against: str = ""
    measure: Measure
    effect: Effect | None
    """Relative difference of the steps; None unless every seed has them."""
    never: tuple[int, ...]
    """The seeds in which the arm never reaches the other arm's final value."""
    sentence: str
    remarks: tuple[str, ...] = ()
    """Further sentences: the hours that those steps take, and the seeds that fall short."""


def convergence(study: Study, cells: Sequence[Condition]) -> list[Sooner]:
    """Compare the steps to equal quality: each arm with the baseline, then each claim's pair."""
    baseline = cell_of(cells, study.arm({}))
    if baseline is None:
        return []
    claimed = [pair for claim in study.comparisons for pair in compared_cells(study, claim, cells)]
    pairs = [*((cell, baseline) for cell in cells), *claimed]
    found = []
    for measure in [study.drawn] if study.answer.steps else study.columns:
        own = {cell.name for cell in without_repeated_curves([baseline, *cells], measure)}
        curves = {cell.name: cell.looks(measure.name) for cell in cells}
        if not any(len(curve) > 1 for seeds in curves.values() for curve in seeds.values()):
            continue  # a score of the last step alone does not say when a value was reached
        distinct = {
            (cell.name, other.name): (cell, other)
            for cell, other in pairs
            if cell.name in own and curves[cell.name] != curves[other.name]
        }
        found += [
            _sooner(measure, cell, other, every_seed=study.answer.steps)
            for cell, other in distinct.values()
            if curves[cell.name] and curves[other.name] and not _is_constant(other, measure)
        ]
    return found


def _is_constant(cell: Condition, measure: Measure) -> bool:
    """Whether a measure stays constant in training, like the PCA's score, and so is no target."""
    curves = [[value for _, value in o.curves.get(measure.name, ())] for o in cell.sound]
    return all(len(curve) > 1 and len(set(curve)) == 1 for curve in curves)


def _sooner(measure: Measure, cell: Condition, baseline: Condition, *, every_seed: bool) -> Sooner:
    own, theirs = cell.looks(measure.name), baseline.looks(measure.name)
    taken, needed, never = {}, {}, []
    ended = baseline.values(measure.name)  # a seed that ended in NaN gives no target
    for seed in sorted(own.keys() & theirs.keys() & ended.keys()):
        last = theirs[seed][-1][1]
        higher = measure.higher_is_better
        steps = cost_of_reaching(own[seed], last, higher_is_better=higher)
        if steps is None:
            never.append(seed)
            if every_seed:  # the slower row sets the target, whichever of the two it is
                last = own[seed][-1][1]
                steps = cost_of_reaching(own[seed], last, higher_is_better=higher)
        if steps is not None:
            taken[seed] = steps
            needed[seed] = cost_of_reaching(theirs[seed], last, higher_is_better=higher) or 0.0
    # The seeds that get there are the fast ones, so their mean alone would flatter the arm.
    effect = None if set(never) - taken.keys() else paired_effect(taken, needed, relative=True)
    remarks = (
        _in_hours(measure, cell, baseline, seeds=list(taken)) if taken else "",
        f"With {_seeds(never)}, {named(cell.name)} never reaches {_target(measure, baseline)}, so "
        "both rows are timed to its own final value there." * bool(never),
    )
    return Sooner(
        arm=cell.name,
        against=baseline.name,
        measure=measure,
        effect=effect,
        never=tuple(never),
        sentence=_sentence(measure, cell, baseline, effect, never, reached=len(taken))
        + f"{left_out((cell, baseline), measure)}.",
        remarks=() if effect is None else tuple(filter(None, remarks)),
    )


def _in_hours(measure: Measure, cell: Condition, baseline: Condition, *, seeds: list[int]) -> str:
    """A sentence with both rows' mean hours to the baseline's final value, as step costs differ."""
    targets, means = baseline.looks(measure.name), []
    for one in (cell, baseline):
        hours = [
            cost_of_reaching(
                looks(outcome, measure.name, over_hours=True),
                targets[outcome.seed][-1][1],
                higher_is_better=measure.higher_is_better,
            )
            for outcome in one.sound
            if outcome.seed in seeds
        ]
        if None in hours:
            return ""
        means.append(fmean(filter(None, hours)))
    unit = time_of_curves((cell, baseline), measure)
    return (
        f"Reaching {_target(measure, baseline)} takes {named(cell.name)} {means[0]:.3g} {unit}, "
        f"against {means[1]:.3g} for {named(baseline.name)}."
    ) * (unit in HOURS)


def _target(measure: Measure, baseline: Condition) -> str:
    return f"the final {measure.label} of {named(baseline.name)}"


def _seeds(seeds: Sequence[int]) -> str:
    return f"seed{'s' if len(seeds) > 1 else ''} {listed(list(map(str, seeds)))}"


def _sentence(
    measure: Measure,
    cell: Condition,
    baseline: Condition,
    effect: Effect | None,
    never: Sequence[int],
    *,
    reached: int,
) -> str:
    name, target = named(cell.name), _target(measure, baseline)
    if effect is None and not never:
        return f"No seed shows how many steps {name} needs to reach {target}"
    if effect is None and reached:
        share = f"{reached} of {reached + len(never)} seeds"
        return f"{name} reaches {target} with only {share}, and not with {_seeds(never)}"
    if effect is None:
        return f"{name} does not reach {target} with any seed"
    if not any(effect.changes):
        return f"To reach {target}, {name} needs exactly as many steps"
    if effect.interval is not None and not effect.seen:
        return (
            f"{name} needs neither clearly more nor clearly fewer steps to reach {target}: the "
            f"change is {change_words(effect)}{detectable_words(effect, measure)}"
        )
    way, sign = ("fewer", -1) if effect.change < 0 else ("more", 1)
    size, _, interval = change_words(effect, sign=sign).partition(" ")
    how_sure = f" {interval}" if interval else ", but one seed gives no interval"
    return f"To reach {target}, {name} needs {size} {way} steps{how_sure}"
