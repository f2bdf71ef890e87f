"""What a study's sweeps chose, and what one learning rate for both arms would have changed."""

from collections.abc import Sequence
from dataclasses import dataclass

from pvvae.study.answers.claims import Answered, change_words, effect_of
from pvvae.study.cells import Condition, cell_of
from pvvae.study.outcomes import Arm, RateChoice, arm_name
from pvvae.study.spec.entries import RATE_OF, Measure
from pvvae.study.spec.law_study import MODEL, TRUNK, LawStudy
from pvvae.study.spec.study import Study
from pvvae.study.spec.variations import swept_arm
from pvvae.study.statistics.effects import Effect


@dataclass(frozen=True, kw_only=True)
class Swept:
    """The result of the learning rate sweep for one stage and cell."""

    stage: str
    cell: str
    choice: RateChoice


def sweeps_of(study: Study, cells: Sequence[Condition]) -> list[Swept]:
    """The sweeps that valid outcomes took their rates from, each once, stage by stage."""
    found: dict[tuple[str, RateChoice], Swept] = {}
    for stage in study.stages:
        for cell in cells:
            for choice in (o.sweeps[stage] for o in cell.sound if stage in o.sweeps):
                name = arm_name(swept_arm(study, cell.arm, stage) or cell.arm)
                found.setdefault((stage, choice), Swept(stage=stage, cell=name, choice=choice))
    return list(found.values())


def edge_warnings(sweeps: Sequence[Swept]) -> list[str]:
    """A line for each sweep whose best rate may lie outside its grid."""
    return [
        f"Warning: in stage {one.stage}, the best learning rate of {one.cell}, "
        f"{one.choice.rate:g}, is the {one.choice.edge} that was tried, so this row may not be at "
        f"its best. Widen stages.{one.stage}.sweep."
        for one in sweeps
        if one.choice.edge
    ]


def law_edge_warnings(study: LawStudy, cells: Sequence[Condition]) -> list[str]:
    """As ``edge_warnings``, for each swept width. The laws share their multiples of the rate."""
    choices = {
        cell.arm[MODEL]: outcome.sweeps[TRUNK]
        for cell in cells
        for outcome in cell.sound
        if TRUNK in outcome.sweeps
    }
    return [
        f"Warning: the best learning rate of {model}, {choice.rate:g}, is the {choice.edge} that "
        "was tried, so this width may not be at its best. Move the grid with "
        f"{study.laws[design.name].stage}.optimizer.lr."
        for design in study.designs
        for model, choice in choices.items()
        if model in ([design.widest] if design.rate_formula else design.models) and choice.edge
    ]


def own_rate_twin(study: Study, arm: Arm) -> Arm | None:
    """For a cell that borrows its learning rates, find the same cell with rates of its own."""
    sets = [study.sets(arm, stage) for stage in study.stages]
    if not any(one.get(RATE_OF) for one in sets):
        return None
    rest = [{key: value for key, value in one.items() if key != RATE_OF} for one in sets]
    return next((a for a in study.arms if [study.sets(a, s) for s in study.stages] == rest), None)


def shared_rate_sentences(
    study: Study, cells: Sequence[Condition], claims: Sequence[Answered]
) -> list[str]:
    """Describe each claim's effect when both arms share a learning rate, where that was run."""
    found = []
    for one in claims:
        arm, other = (
            cell_of(cells, study.arm(side)) for side in (one.claim.arm, one.claim.against)
        )
        if (
            one.claim.over
            or one.verdict == "open"
            or one.effect is None
            or arm is None
            or other is None
        ):
            continue
        moved, moved_other = (
            _borrowing(study, cells, *two) for two in ((arm, other), (other, arm))
        )
        if moved is None and moved_other is None:
            continue
        if _rates(arm) == _rates(other):
            found.append(
                f"{arm.name} and {other.name} chose the same learning rates, so sharing them "
                "changes nothing."
            )
            continue
        parts = [] if moved is None else [_at(other, one.measure, moved, other)]
        parts += [] if moved_other is None else [_at(arm, one.measure, arm, moved_other)]
        found.append(
            f"With shared learning rates, {one.claim.subject} changes the {one.measure.label} not "
            f"by {_words(one.effect, one.measure)} but by {', and by '.join(parts)}."
        )
    return list(dict.fromkeys(found))


def _borrowing(
    study: Study, cells: Sequence[Condition], cell: Condition, lender: Condition
) -> Condition | None:
    """Find the variant of ``cell`` that uses the learning rates of ``lender``, if there is one."""
    for other in cells:
        if own_rate_twin(study, other.arm) == cell.arm and all(
            swept_arm(study, other.arm, stage) == swept_arm(study, lender.arm, stage)
            for stage in study.stages
        ):
            return other
    return None


def _rates(cell: Condition) -> dict[str, float]:
    return {stage: choice.rate for o in cell.sound for stage, choice in o.sweeps.items()}


def _at(lender: Condition, measure: Measure, arm: Condition, against: Condition) -> str:
    effect = effect_of(measure, arm.comparable(measure), against.comparable(measure))
    found = "an unknown amount" if effect is None else _words(effect, measure)
    return f"{found} at the rates of {lender.name}"


def _words(effect: Effect, measure: Measure) -> str:
    return f"{'+' if effect.change > 0 else ''}{change_words(effect, measure.unit)}"
