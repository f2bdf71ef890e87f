"""How many fewer steps one arm needs to reach the other's final quality.

By seed: the steps after which the arm's curve first reaches the last value of the other's, beside
those after which the other's own curve first does. Looks that vary between steps cross a value by
chance, in both curves alike.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from statistics import fmean

from pvvae.study.answers.claims import compared_cells, sentence_of
from pvvae.study.answers.cost_comparison import named
from pvvae.study.cells import Condition, cell_of, left_out, looks, without_repeated_curves
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.study import Study
from pvvae.study.statistics.effects import Effect, paired_effect
from pvvae.study.statistics.equal_cost import HOURS, cost_of_reaching, time_of_curves


@dataclass(frozen=True, kw_only=True)
class Sooner:
    """How many steps an arm takes to the value that another ends with."""

    arm: str
    against: str = ""
    measure: Measure
    effect: Effect | None
    """Relative difference of the steps; None unless every seed has them."""
    never: tuple[int, ...]
    """Seeds that do not get as far."""
    sentence: str


def convergence(study: Study, cells: Sequence[Condition]) -> list[Sooner]:
    """For every measure with curves: each arm against the baseline, then the claims' pairs."""
    baseline = cell_of(cells, study.arm({}))
    if baseline is None:
        return []
    claimed = [pair for claim in study.comparisons for pair in compared_cells(study, claim, cells)]
    pairs = [*((cell, baseline) for cell in cells), *claimed]
    found = []
    for measure in [study.drawn] if study.answer.steps else study.columns:
        own = {cell.name for cell in without_repeated_curves([baseline, *cells], measure)}
        curves = {cell.name: cell.looks(measure.name) for cell in cells}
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
    """Whether a logged value is a baseline, such as the PCA's score, which is nothing to reach."""
    curves = [[value for _, value in o.curves.get(measure.name, ())] for o in cell.sound]
    return all(len(curve) > 1 and len(set(curve)) == 1 for curve in curves)


def _sooner(measure: Measure, cell: Condition, baseline: Condition, *, every_seed: bool) -> Sooner:
    own, theirs = cell.looks(measure.name), baseline.looks(measure.name)
    taken, needed, never = {}, {}, []
    ended = baseline.values(measure.name)  # one that ended in no number is no target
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
    return Sooner(
        arm=cell.name,
        against=baseline.name,
        measure=measure,
        effect=effect,
        never=tuple(never),
        sentence=_sentence(measure, cell, baseline, effect, never, reached=len(taken))
        + ("" if effect is None else _in_hours(measure, cell, baseline, seeds=list(taken)))
        + left_out((cell, baseline), measure)
        + ".",
    )


def _in_hours(measure: Measure, cell: Condition, baseline: Condition, *, seeds: list[int]) -> str:
    """The mean training time that both take to that value, since steps need not cost the same."""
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
    return f"; that takes {means[0]:.3g} {unit}, against {means[1]:.3g}" if unit in HOURS else ""


def _sentence(
    measure: Measure,
    cell: Condition,
    baseline: Condition,
    effect: Effect | None,
    never: Sequence[int],
    *,
    reached: int,
) -> str:
    target = f"the last {measure.label} of {named(baseline.name)}"
    seeds = f"seed{'s' if len(never) > 1 else ''} {', '.join(map(str, never))}"
    if effect is None and not never:
        return f"{named(cell.name)}: nothing can be said of the steps to {target}"
    if never and reached and effect is None:
        share = f"{reached} of {reached + len(never)} seeds"
        return f"{named(cell.name)} reaches {target} with only {share} (not {seeds})"
    if effect is None:
        return f"{named(cell.name)} never reaches {target} ({seeds})"
    steps = replace(measure, label=f"the steps to {target}", unit="")
    short = f"; with {seeds} it falls short, so both are timed to its own last value there"
    return sentence_of(named(cell.name), steps, effect) + (short if never else "")
