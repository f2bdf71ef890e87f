"""Testing a study's claims: two arms compared over paired seeds, or two measures correlated."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Literal

from pvvae.study.cells import Condition, cell_of, left_out
from pvvae.study.outcomes import arm_name
from pvvae.study.spec.entries import ClaimEntry, Measure, references
from pvvae.study.spec.study import Study
from pvvae.study.statistics.correlation import LEVEL, Estimate, Relation, relation
from pvvae.study.statistics.effects import Effect, paired_effect
from pvvae.study.wording import (
    capitalised,
    decimals,
    interval_words,
    named,
    plain_minus,
    with_space,
)

# --- Runs and weights that all seeds of an arm share

WEIGHTS = ("vae", "latte", "init", "predictor")
"""Keys of stages that name trained weights."""


def unrepeated_runs(study: Study, one: Condition, other: Condition, stage: str) -> list[str]:
    """The stages before ``stage`` that differ between two arms but run only once for all seeds."""
    return [
        name
        for name in _ancestors(study, one, other, stage)
        if name != stage
        and study.stages[name].config is not None  # commands prepare data, which is taken as given
        and not study.stages[name].seeded
        and any(
            study.sets(one.arm, earlier) != study.sets(other.arm, earlier)
            for earlier in _ancestors(study, one, other, name)
        )
    ]


def differ_in_given_weights(study: Study, one: Condition, other: Condition, stage: str) -> bool:
    """Whether, up to ``stage``, two arms differ in weights that the study does not train."""
    for name in _ancestors(study, one, other, stage):
        for key in WEIGHTS:
            values = [study.sets(cell.arm, name).get(key) for cell in (one, other)]
            if values[0] != values[1] and any(v and not [*references({key: v})] for v in values):
                return True
    return False


def _ancestors(study: Study, one: Condition, other: Condition, stage: str) -> list[str]:
    """List ``stage`` and every stage that it depends on in either arm."""
    found = [stage]
    for name in found:
        needed = {need for cell in (one, other) for need in references(study.sets(cell.arm, name))}
        found.extend(sorted(needed - set(found)))
    return found


# --- Two arms compared over paired seeds

DIFFERENCES = ("dB", "%")
"""Units that are ratios already, so that their changes are given as absolute differences."""
SHARES = ("motion_explained", "displacement_explained", "linear_share", "good_clips")
"""Suffixes of metrics that are fractions; their changes are absolute differences too."""
SIGNED = ("_steadiness", "_text_gain", "_against_repeated", "_against_extrapolated")
"""Last words of other metrics that can be zero or negative. A ratio of two such values is
unstable near zero, even if all values of a study happen to be positive."""

Verdict = Literal["better", "worse", "no effect", "open"]


@dataclass(frozen=True, kw_only=True)
class Answered:
    """The result of testing a claim: the effect, the verdict and a sentence that reports them."""

    claim: ClaimEntry
    """The claim, with a value of every factor on both sides."""
    measure: Measure
    effect: Effect | None
    verdict: Verdict
    """``open`` where one seed or none has both arms, or the study cannot tell."""
    sentence: str
    gaps: tuple[str, ...]
    """The seeds that the comparison lacks, and why."""


def answer_claims(study: Study, cells: Sequence[Condition]) -> list[Answered]:
    """Test each of the study's claims, in the order in which they are declared."""
    measures = {measure.name: measure for measure in study.columns}
    return [
        _answer(study, claim, measures[claim.measure], compared_cells(study, claim, cells))
        for claim in study.comparisons
    ]


def compared_cells(
    study: Study, claim: ClaimEntry, cells: Sequence[Condition]
) -> list[tuple[Condition, Condition]]:
    """A claim's arm and the cell that it is compared with, at each value of ``claim.over``."""
    places = [{}] if not claim.over else [{claim.over: v} for v in study.factors[claim.over]]
    return [
        (arm, against)
        for place in places
        if (arm := cell_of(cells, study.arm(claim.arm) | place)) is not None
        and (against := cell_of(cells, study.arm(claim.against) | place)) is not None
    ]


def _answer(
    study: Study, claim: ClaimEntry, measure: Measure, pairs: Sequence[tuple[Condition, Condition]]
) -> Answered:
    """Answer a claim from pairs of cells: one pair, or one at each value of ``claim.over``."""
    effect = pooled_effect(measure, pairs, claim.over)
    gaps = tuple(
        f"{arm_name(cell.arm)}, {gap}"
        for pair in pairs
        for cell in pair
        for gap in cell.gaps(measure)
    )
    against = _reference(claim, pairs[0])
    sentence = sentence_of(claim.subject, measure, effect, against=against)
    if effect is not None and effect.interval is not None:
        if once := [s for pair in pairs for s in unrepeated_runs(study, *pair, measure.stage)]:
            effect = replace(effect, interval=None, bootstrap=None, standardised=None)
            sentence = (
                f"{claim.subject} {_moves(effect, measure)}{against}, but there is no interval, "
                f"since all seeds of a row share one run of {once[0]}"
            )
        elif any(differ_in_given_weights(study, *pair, measure.stage) for pair in pairs):
            sentence += "; this holds for these weights only, which all seeds share"
    if gaps:
        both = len(effect.pairs) if effect is not None else 0
        asked = sum(len(arm.seeds) for arm, _ in pairs)
        noun = "pairs of runs" if claim.over else "seeds"
        count = f"only {both} of {asked} {noun} have both rows: " if both else ""
        sentence += f" ({count}{'; '.join(gaps)})"
    return Answered(
        claim=claim,
        measure=measure,
        effect=effect,
        verdict=_verdict(measure, effect),
        sentence=f"{opened(sentence, claim)}.",
        gaps=gaps,
    )


def opened(sentence: str, claim: ClaimEntry) -> str:
    """Capitalise a sentence that begins with a claim's subject, unless that is its row's name."""
    labels = [claim.arm] if isinstance(claim.arm, str) else claim.arm.values()
    return sentence if claim.subject in labels else capitalised(sentence)


def _reference(claim: ClaimEntry, pair: tuple[Condition, Condition]) -> str:
    """A phrase that says what a claim's row is compared with, unless its subject does."""
    own, other = (cell.arm for cell in pair)
    name = named(arm_name({factor: v for factor, v in other.items() if v != own[factor]}))
    phrase = "" if "instead of" in claim.subject else f" compared with {name}"
    return phrase + (f", on average over all values of {claim.over}" if claim.over else "")


def pooled_effect(
    measure: Measure, pairs: Sequence[tuple[Condition, Condition]], over: str
) -> Effect | None:
    """The effect in one pair of cells, or in one pair at each value of the factor ``over``."""
    if not over:
        return effect_of(measure, *(cell.comparable(measure) for cell in pairs[0]))
    return effect_of(measure, *(_placed(side, measure, over) for side in zip(*pairs, strict=True)))


def _placed(
    cells: Iterable[Condition], measure: Measure, over: str
) -> dict[tuple[int, str], float]:
    """Values of cells by seed and by their value of the factor ``over``."""
    return {
        (seed, cell.arm[over]): value
        for cell in cells
        for seed, value in cell.comparable(measure).items()
    }


def effect_of[P: (int, tuple[int, str])](
    measure: Measure, values: Mapping[P, float], others: Mapping[P, float]
) -> Effect | None:
    """The paired effect, as a relative change where meaningful; None without a common seed."""
    relative = is_relative(measure, (*values.values(), *others.values()))
    return paired_effect(values, others, relative=relative)


def is_relative(measure: Measure, values: Iterable[float]) -> bool:
    """Whether changes among these values are given in percent, rather than as differences."""
    is_ratio = measure.unit in DIFFERENCES or measure.value.endswith(SHARES)
    is_signed = f"_{measure.value}".endswith(SIGNED)
    return all(value > 0 for value in values) and not (is_ratio or is_signed)


def sentence_of(subject: str, measure: Measure, effect: Effect | None, *, against: str = "") -> str:
    """Describe an effect in a sentence that has neither a capital nor a full stop yet.

    ``against`` is a phrase that follows the verdict, such as " compared with AdamW".
    """
    if effect is None:
        return f"{subject} cannot be judged by the {measure.label}, since no seed has both rows"
    if effect.interval is None:
        return f"{subject} {_moves(effect, measure)}{against}, but one seed gives no interval"
    if effect.seen or not any(effect.changes):
        return f"{subject} {_moves(effect, measure)}{against}"
    return (
        f"{subject} has no clear effect on the {measure.label}{against}: the change is "
        f"{change_words(effect, measure.unit)}{detectable_words(effect, measure)}"
    )


def _moves(effect: Effect, measure: Measure) -> str:
    """A predicate that gives the direction and the size of a change."""
    if effect.change == 0:
        return f"does not change the {measure.label}"
    verb, sign = ("lowers", -1) if effect.change < 0 else ("raises", 1)
    return f"{verb} the {measure.label} by {change_words(effect, measure.unit, sign=sign)}"


def detectable_words(effect: Effect, measure: Measure) -> str:
    """A clause on the smallest change that the runs could have shown; empty if it is unknown."""
    least = effect.detectable
    return (
        f", and these runs could have shown one of {amount(least, effect, measure)}"
        if least
        else ""
    )


def amount(change: float, effect: Effect, measure: Measure) -> str:
    """Format a change with its unit, rounded to the precision of its interval."""
    text = _digits(change, effect)
    return f"{text}%" if effect.relative else f"{text} {measure.unit}".rstrip()


def change_words(effect: Effect, unit: str = "", *, sign: int = 1) -> str:
    """A change with its interval, for a sentence. A ``sign`` of -1 states it as a fall."""
    suffix = "%" if effect.relative else with_space(unit)
    value, *ends = (
        _digits(one, effect) + suffix
        for one in (sign * effect.change, *sorted(sign * end for end in effect.interval or ()))
    )
    return value + (interval_words(*ends, level=LEVEL) if ends else "")


def ends_of(effect: Effect, *, sign: int) -> str:
    """An effect's interval in brackets, stated as a rise (``sign`` 1) or as a fall (-1)."""
    ends = sorted(sign * end for end in effect.interval or ())
    return f"[{', '.join(_digits(end, effect) for end in ends)}]"


def _digits(change: float, effect: Effect) -> str:
    """Round a change to the places that its interval and its own size call for.

    The interval's half-width and both its ends keep a significant digit. However wide the interval
    is, a small difference keeps a decimal, so that 0.6 dB does not become 1 dB. Without an
    interval, a change has two significant digits.
    """
    scale = 100.0 if effect.relative else 1.0
    size = scale * abs(effect.change)
    if effect.interval is None:
        places = decimals(size, 2) if size else 0
    else:
        low, high = effect.interval
        sizes = (scale * abs(one) for one in ((high - low) / 2, low, high))
        places = max((decimals(one, 1) for one in sizes if 0 < one < math.inf), default=0)
        places = max(places, int(0 < size < 5 and not effect.relative))
    return plain_minus(f"{scale * change:z,.{min(places, 6)}f}")  # z: no minus before zero


def _verdict(measure: Measure, effect: Effect | None) -> Verdict:
    if effect is None or effect.interval is None:
        return "open"
    if not effect.seen:
        return "no effect"
    return "better" if (effect.change > 0) == measure.higher_is_better else "worse"


# --- The correlation of two measures (Figure 5a)


@dataclass(frozen=True, kw_only=True)
class Related:
    """The correlation of two measures over the runs of all arms, and its sentence."""

    found: Relation | None
    """None with fewer than three runs, or where a measure is the same in all."""
    runs: tuple[tuple[str, float, float], ...]
    """Name of the cell, x and y of each run."""
    sentence: str


def relate(study: Study, cells: Sequence[Condition]) -> Related:
    """Correlate the measures ``answer.x`` and ``answer.y`` over all valid runs."""
    labels = {measure.name: measure.label for measure in study.columns}
    x, y = study.answer.x, study.answer.y
    usable = tuple(
        (cell.name, outcome)
        for cell in cells
        for outcome in cell.sound
        if all(math.isfinite(outcome.values.get(each, math.nan)) for each in (x, y))
    )
    runs = tuple((name, outcome.values[x], outcome.values[y]) for name, outcome in usable)
    seeds = [outcome.seed for _, outcome in usable]
    omitted = "".join(left_out(cells, one) for one in study.columns if one.name in (x, y))
    found = relation([x for _, x, _ in runs], [y for _, _, y in runs], units=seeds)
    if found is None:
        words = (
            f"The finished runs are too few or too alike to relate the {labels[y]} to the "
            f"{labels[x]}{omitted}."
        )
        return Related(found=None, runs=runs, sentence=words)
    return Related(
        found=found, runs=runs, sentence=f"{_sentence(found, labels[x], labels[y])}{omitted}."
    )


def is_seen(found: Relation) -> bool:
    """Whether the correlation is significant, by both its interval and its p-value."""
    ends = found.pearson.interval
    likely = found.chance <= 1.0 - LEVEL
    return likely and ends is not None and not ends[0] <= 0.0 <= ends[1]


def _sentence(found: Relation, x: str, y: str) -> str:
    if is_seen(found):
        said = f"The {y} {'rises' if found.slope > 0 else 'falls'} with the {x}"
    else:
        said = f"The {y} has no clear relation to the {x}"
    return (
        f"{said}: over {found.runs} runs, the correlation is {_words(found.pearson)} and the rank "
        f"correlation is {_words(found.spearman)}{'' if is_seen(found) else _reach(found)}"
    )


def _reach(found: Relation) -> str:
    """A clause that states the weakest correlation that the runs could have detected."""
    if found.detectable is None or found.detectable >= 0.995:
        return "; these runs could have shown only a perfect correlation"
    return f"; these runs could have shown a correlation of {found.detectable:.2f}"


def _words(one: Estimate) -> str:
    value, *ends = (plain_minus(f"{x:z.2f}") for x in (one.value, *(one.interval or ())))
    return value + (interval_words(*ends, level=LEVEL) if ends else "")
