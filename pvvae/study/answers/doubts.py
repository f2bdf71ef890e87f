"""Reasons why a study's outcomes cannot answer its question, and the conclusions they withhold."""

import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from statistics import fmean

from pvvae.study.answers.claims import Answered, compared_cells, effect_of, opened
from pvvae.study.answers.learning_rates import own_rate_twin
from pvvae.study.cells import Condition, listed
from pvvae.study.outcomes import loss_format, size_name, size_of
from pvvae.study.spec.entries import UNTRAINED, WHOLE, Measure
from pvvae.study.spec.study import Study
from pvvae.study.wording import capitalised, named


def step_zero(cell: Condition, measure: Measure) -> dict[int, float]:
    """The scores of the untrained network by seed, with all that is fitted or built into it.

    They come from an evaluation, or else from the start of the curve.
    """
    if measured := cell.values(measure.untrained or measure.name + UNTRAINED):
        return measured
    starts = {o.seed: dict(o.curves.get(measure.name, ())).get(0.0, math.nan) for o in cell.sound}
    return {seed: starts[seed] for seed in cell.values(measure.name) if math.isfinite(starts[seed])}


def is_unlearned(cell: Condition, measure: Measure) -> bool:
    """Whether a cell is not clearly better than its step 0; False if step 0 is unknown.

    The 95% interval over seeds has to exclude zero gain. A single seed only has to be ahead.
    """
    effect = effect_of(measure, cell.values(measure.name), step_zero(cell, measure))
    if effect is None:
        return False
    ahead = effect.change > 0 if measure.higher_is_better else effect.change < 0
    return not ahead or (effect.interval is not None and not effect.seen)


CANNOT_TELL = "This study cannot tell"
TRIVIAL = ("pca_", "frozen_", "repeated_")
"""The prefixes of the scores of trivial baselines, which no training improves."""
BUILT_IN = 0.5
"""Share of a curve's fall, in logarithms, above which its step 0 is taken to explain it. Ours."""


def withheld_measures(
    study: Study, cells: Sequence[Condition], claims: Sequence[Answered]
) -> dict[str, str]:
    """By name, the measures that fail a control, and why."""
    rows = [cell for cell in judged_cells(study, cells) if not study.answer.is_smaller(cell.arm)]
    found = {
        one.measure.name: _unconfirmed(one)
        for one in claims
        if one.claim.expected not in (None, one.verdict)
    }
    for measure in deciding_measures(study):
        if names := [cell.name for cell in rows if is_unlearned(cell, measure)]:
            found[measure.name] = _unlearned(measure, names)
    return found


def study_doubts(
    study: Study, withheld: Mapping[str, str], claims: Sequence[Answered]
) -> tuple[str, ...]:
    """Why nothing can be concluded: a flaw of the design, or no measure has kept a verdict."""
    reasons = [study.inconclusive.strip().removesuffix(".")] if study.inconclusive else []
    left = {measure.name for measure in deciding_measures(study)} - withheld.keys()
    decided = any(one.verdict != "open" and one.claim.expected is None for one in claims)
    if reasons or not (left or decided):
        reasons += withheld.values()
    return tuple(f"{CANNOT_TELL}: {reason}." for reason in dict.fromkeys(reasons))


def deciding_measures(study: Study) -> list[Measure]:
    """The measures on which every cell must beat step 0; scaling studies are judged per curve."""
    if study.answer.kind == "scaling":
        return []
    names = [study.answer.y] if study.answer.y else [claim.measure for claim in study.claims]
    if not names:
        return [measure for measure in study.columns if not measure.value.startswith(TRIVIAL)]
    return [measure for measure in study.columns if measure.name in names]


def judged_cells(study: Study, cells: Sequence[Condition]) -> list[Condition]:
    """The cells expected to learn: those without a deliberate defect or borrowed learning rate."""
    planted = [
        arm.name
        for claim in study.comparisons
        if claim.expected == "worse"
        for arm, _ in compared_cells(study, claim, cells)
    ]
    return [
        cell for cell in cells if cell.name not in planted and not own_rate_twin(study, cell.arm)
    ]


def qualified(
    claims: Sequence[Answered], study: Study, cells: Sequence[Condition], withheld: Collection[str]
) -> list[Answered]:
    """The claims, each left open if its measure is ``withheld`` or one of its rows has not learned.

    A null result is also left open where the positive control of its stage has failed.
    """
    controls = [one for one in claims if one.claim.expected not in (None, one.verdict)]
    blind = {one.measure.stage for one in controls}
    fault = "has failed"
    if controls and all(one.verdict == "open" for one in controls):
        fault = "has not finished" if any(one.gaps for one in controls) else "has no interval"

    def judged(answered: Answered) -> Answered:
        claim, measure = answered.claim, answered.measure
        if claim.expected is not None:
            return replace(answered, sentence=f"Positive control: {answered.sentence}")
        rows = [cell for pair in compared_cells(study, claim, cells) for cell in pair]
        is_blind = answered.verdict == "no effect" and measure.stage in blind
        if names := [cell.name for cell in rows if is_unlearned(cell, measure)]:
            reason = f", since {_unlearned(measure, names, subject='it')}"
        elif study.inconclusive or measure.name in withheld or is_blind:
            reason = f", since a control {fault}" * (not study.inconclusive)
        else:
            return answered
        sentence = opened(
            f"{claim.subject} cannot be judged by the {measure.label}{reason}.", claim
        )
        return replace(answered, verdict="open", sentence=sentence)

    return list(map(judged, claims))


def _unconfirmed(control: Answered) -> str:
    if control.verdict == "open" and control.gaps:
        return f"its positive control has not finished ({'; '.join(control.gaps)})"
    subject = control.claim.subject
    found = control.sentence.removesuffix(".").replace(capitalised(subject), subject, 1)
    if control.verdict == "open":
        return f"its positive control is undecided ({found})"
    return f"its positive control should have come out {control.claim.expected}, but {found}"


def _unlearned(measure: Measure, names: Sequence[str], *, subject: str = "") -> str:
    rows = listed([named(name) for name in names])
    return f"{subject or f'the {measure.label}'} is not clearly better than at step 0 for {rows}"


def curve_doubt(name: str, study: Study, cells: Sequence[Condition]) -> str:
    """Why training may not explain the fall of a scaling curve; empty if there is no such doubt."""
    measure, curve = study.drawn, sized_cells(name, study, cells)
    if not curve:
        return ""
    smallest, largest = curve[0][1], curve[-1][1]
    opening = f"{CANNOT_TELL} how {'the loss' if name == WHOLE else named(name)} scales"
    if is_unlearned(largest, measure):
        return f"{opening}: {_unlearned(measure, [largest.name])}."
    ends = (smallest, largest)
    starts = [fmean(step_zero(cell, measure).values() or [math.nan]) for cell in ends]
    losses = [fmean(cell.values(measure.name).values()) for cell in ends]
    # Networks of other widths begin at other losses, whatever their data.
    if study.answer.x == "parameters" or not all(value > 0 for value in (*starts, *losses)):
        return ""
    if not 0 < BUILT_IN * math.log(losses[0] / losses[1]) < math.log(starts[0] / starts[1]):
        return ""
    form = loss_format(losses[1])
    return (
        f"{opening}: from {curve[0][0]:,.0f} to {curve[-1][0]:,.0f} {size_name(study.answer.x)}, "
        f"the {measure.label} falls from {losses[0]:{form}} to {losses[1]:{form}}, but at step 0 "
        f"it already falls from {starts[0]:{form}} to {starts[1]:{form}}."
    )


def sized_cells(
    name: str, study: Study, cells: Sequence[Condition], *, measure: Measure | None = None
) -> list[tuple[float, Condition]]:
    """The rows of a scaling curve that have ``measure`` or ``answer.y``, by rising mean size."""
    found, y = [], measure.name if measure else study.answer.y
    for cell in cells:
        sizes = [size for one in cell.sound if (size := size_of(one, study.answer.x))]
        if study.answer.curve_of(cell.arm) == name and sizes and cell.values(y):
            found.append((fmean(sizes), cell))
    return sorted(found, key=lambda pair: pair[0])
