"""The answer of a scaling study: each curve's law and forecasts, and the gain between two."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise

import numpy as np

from pvvae.errors import ConfigError
from pvvae.study.answers.claims import change_words, effect_of, is_relative, sentence_of
from pvvae.study.answers.doubts import curve_doubt, sized_cells, step_zero
from pvvae.study.cells import Condition, listed
from pvvae.study.outcomes import size_name
from pvvae.study.scaling.power_law import (
    APART,
    Repetition,
    different_sizes,
    grouped,
    has_enough_sizes,
    most_seen,
    repetitions,
)
from pvvae.study.scaling.power_law_analysis import (
    ExponentDifference,
    Scaling,
    difference_of_exponents,
    measure_scaling,
    without_smallest,
)
from pvvae.study.scaling.power_law_sentences import (
    ONE_SEED,
    about,
    difference_sentence,
    doubling_sentence,
    forecast_sentences,
    identified,
    law_sentences,
    repetition_sentence,
    target_sentence,
    too_few_sizes,
)
from pvvae.study.scaling.stored_forecasts import (
    ForecastTest,
    forecast_tests,
    rows_of_size,
)
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.study import Study
from pvvae.study.statistics.effects import Effect, paired_effect
from pvvae.study.wording import counted, named

# --- Whether the gain of one curve over another grows with the data


@dataclass(frozen=True, kw_only=True)
class Gain:
    """How the difference between two curves changes with the size."""

    curve: str
    against: str
    measure: str
    sizes: tuple[float, ...]
    """The sizes that both curves have, in ascending order."""
    effects: tuple[Effect, ...]
    """The paired change from ``against`` to ``curve`` at each size."""
    trend: Effect
    """By how much that ratio or difference changes with ten times the size. Each seed gives one
    slope over the logarithm of the size, and the interval is over those slopes."""
    grows: bool | None
    """Whether the gain grows or shrinks; None if the interval allows both."""
    left_out: tuple[float, ...] = ()
    """The sizes that are left out because one of their runs is no better than at step 0."""


def gain_over_sizes(
    study: Study,
    cells: Sequence[Condition],
    measure: Measure,
    curve: str,
    against: str,
    *,
    only_learned: bool = False,
) -> Gain | None:
    """Fit the trend of the gain of ``curve``; None unless a seed has three sizes on both curves.

    Rows that have learned nothing score alike on both curves, which can fake a growing gain.
    ``only_learned`` leaves out their sizes.
    """
    others = sized_cells(against, study, cells, measure=measure)
    pairs, left_out = [], []
    for size, cell in sized_cells(curve, study, cells, measure=measure):
        # The same row of the other curve, or in a benchmark its row of about the same size.
        near = [
            other
            for own, other in others
            if (
                {**other.arm, study.answer.by: curve} == dict(cell.arm)
                if study.answer.by
                else abs(math.log(own / size)) < math.log(APART)
            )
        ]
        if only_learned and any(_has_unlearned_run(row, measure) for row in (cell, *near[:1])):
            left_out.append(size)
        elif near and cell.comparable(measure).keys() & near[0].comparable(measure).keys():
            pairs.append((size, cell.comparable(measure), near[0].comparable(measure)))
    relative = is_relative(measure, (v for _, *both in pairs for one in both for v in one.values()))
    by_seed: dict[int, list[tuple[float, float]]] = {}
    for size, own, theirs in pairs:
        for seed in own.keys() & theirs.keys():
            step = math.log(own[seed] / theirs[seed]) if relative else own[seed] - theirs[seed]
            by_seed.setdefault(seed, []).append((size, step))
    slopes = {
        seed: float(np.polyfit(np.log10(sizes), steps, 1)[0])
        for seed, points in by_seed.items()
        for sizes, steps in [zip(*points, strict=True)]
        if has_enough_sizes(sizes)
    }
    after = {seed: math.exp(slope) if relative else slope for seed, slope in slopes.items()}
    trend = paired_effect(after, dict.fromkeys(after, float(relative)), relative=relative)
    if trend is None:
        return None
    effects = (paired_effect(own, theirs, relative=relative) for _, own, theirs in pairs)
    return Gain(
        curve=curve,
        against=against,
        measure=measure.name,
        sizes=tuple(size for size, _, _ in pairs),
        effects=tuple(filter(None, effects)),
        trend=trend,
        grows=(trend.change > 0) == measure.higher_is_better if trend.seen else None,
        left_out=tuple(left_out),
    )


def _has_unlearned_run(cell: Condition, measure: Measure) -> bool:
    starts, sign = step_zero(cell, measure), -1 if measure.higher_is_better else 1
    values = cell.values(measure.name).items()
    return any(sign * value >= sign * starts[seed] for seed, value in values if seed in starts)


def gain_sentence(gain: Gain, measure: Measure, *, size: str) -> str:
    """Whether the gain grows, with its trend and its values at both ends.

    A curve that is worse at both ends has a disadvantage, and not a gain. The sentence that leaves
    out sizes follows the one that has them all, and so gives only the trend.
    """
    ends, sign = (gain.effects[0], gain.effects[-1]), 1 if measure.higher_is_better else -1
    is_behind = all(sign * one.change < 0 for one in ends)
    noun, word = ("disadvantage", "against") if is_behind else ("gain", "over")
    verdict = "does not clearly change"
    if gain.grows is not None:
        verdict = "grows" if gain.grows != is_behind else "shrinks"
    kind = "ratio" if gain.trend.relative else "difference"
    trend = (
        f"the {kind} changes by {change_words(gain.trend, measure.unit)} with each tenfold increase"
    )
    if gain.left_out:
        sizes = listed([counted(one, size) for one in gain.left_out])
        said = f"the {noun} {verdict}, and " if gain.trend.interval else ""
        return (
            f"Without the rows of {sizes}, where a run is no better than at step 0, {said}{trend}."
        )
    subject = f"{noun} of {named(gain.curve)} {word} {named(gain.against)}"
    opening = f"The {subject} {verdict} with the data"
    if gain.trend.interval is None:
        opening = f"One seed cannot say whether the {subject} grows with the data"
    first, last = (
        f"{change_words(replace(one, change=abs(one.change), interval=None), measure.unit)} "
        f"{'higher' if one.change > 0 else 'lower'}"
        if one.change
        else "the same"
        for one in ends
    )
    return (
        f"{opening}: its {measure.label} is {first} with {counted(gain.sizes[0], size)} and {last} "
        f"with {gain.sizes[-1]:,.0f}, and {trend}."
    )


def _gains(study: Study, cells: Sequence[Condition], curves: Sequence[str]) -> list[Gain]:
    """The gain in each measure, beginning with ``answer.y``, if the study has two curves.

    It is that of the curve that a claim tests, or else the one that ends ahead.
    """
    if len(curves) != 2 or not (main := gain_over_sizes(study, cells, study.drawn, *curves)):
        return []
    sides = (
        [study.answer.curve_of(study.arm(side)) or "" for side in (claim.arm, claim.against)]
        for claim in study.comparisons
    )
    is_ahead = (main.effects[-1].change > 0) == study.drawn.higher_is_better
    better_first = curves if is_ahead else curves[::-1]
    pair = next((pair for pair in sides if set(pair) == set(curves)), better_first)
    measures = dict.fromkeys((study.drawn, *study.scores))
    gains = [gain for one in measures if (gain := gain_over_sizes(study, cells, one, *pair))]
    learned = gain_over_sizes(study, cells, study.drawn, *pair, only_learned=True)
    # A baseline, such as the PCA, is the same on both curves.
    others = [gain for gain in gains[1:] if any(any(one.changes) for one in gain.effects)]
    return [gains[0], *([learned] if learned and learned.left_out else []), *others]


# --- The whole answer


@dataclass(frozen=True, kw_only=True)
class ScalingAnswer:
    """The power laws of a scaling study, and the sentences about them."""

    found: Mapping[str, Scaling]
    """The fitted law of each curve; curves that no law can be fitted to are left out."""
    differences: Mapping[tuple[str, str], ExponentDifference]
    repetitions: tuple[Repetition, ...]
    sentences: tuple[str, ...]
    """All findings, the most important first."""
    doubts: Mapping[str, str]
    """For each doubtful curve, why training may not explain it. Its fit counts as degenerate."""
    forecasts: tuple[ForecastTest, ...] = ()
    gains: tuple[Gain, ...] = ()


@dataclass(kw_only=True)
class _Curve:
    """One curve's law, and its sentences by their importance."""

    law: Scaling | None = None
    forecasts: Sequence[ForecastTest] = ()
    verdict: list[str] = field(default_factory=list)
    asked: list[str] = field(default_factory=list)
    """The answers to what the study's file asks for: forecasts, doubling and targets."""
    details: list[str] = field(default_factory=list)


def answer_scaling(study: Study, cells: Sequence[Condition]) -> ScalingAnswer:
    """Fit and describe every scaling curve of a study.

    Raises:
        ConfigError: if a forecast's file is damaged.
    """
    answer, size = study.answer, size_name(study.answer.x)
    names = list(grouped(cells, answer))
    doubts = {name: doubt for name in names if (doubt := curve_doubt(name, study, cells))}
    curves = {name: _curve(study, cells, name, doubt=doubts.get(name, "")) for name in names}
    found = {name: curve.law for name, curve in curves.items() if curve.law}
    gains = [] if doubts else _gains(study, cells, names)
    measures = {measure.name: measure for measure in study.columns}
    of_gains = [gain_sentence(gain, measures[gain.measure], size=size) for gain in gains]
    # The curve whose gain is stated comes first.
    said = sorted(curves.items(), key=lambda item: bool(gains) and item[0] != gains[0].curve)
    verdicts = [line for _, curve in said for line in curve.verdict]
    asked = [line for _, curve in said for line in curve.asked]
    main = sum(gain.measure == answer.y for gain in gains)
    first = [*of_gains[:main], *verdicts]
    first[2:2] = asked[:1]
    if any(law.intervals is None for name, law in found.items() if name not in doubts):
        first.insert(2, ONE_SEED)
    details = [line for _, curve in said for line in curve.details]
    differences, compared = _differences({n: law for n, law in found.items() if n not in doubts})
    on_curves = [cell for cell in cells if answer.curve_of(cell.arm) is not None]
    repeated = repetitions(on_curves, answer.x)
    rest = [repetition_sentence(repeated, size=size), _at_limit(on_curves)]
    sentences = (*first, *asked[1:], *details, *of_gains[main:], *compared, *rest)
    return ScalingAnswer(
        found=found,
        differences=differences,
        repetitions=tuple(repeated),
        sentences=tuple(dict.fromkeys(filter(None, sentences))),
        doubts=doubts,
        forecasts=tuple(test for curve in curves.values() for test in curve.forecasts),
        gains=tuple(gains),
    )


def _curve(study: Study, cells: Sequence[Condition], curve: str, *, doubt: str) -> _Curve:
    answer, measure = study.answer, study.drawn
    loss, size = measure.label, size_name(answer.x)
    if measure.higher_is_better:
        return _Curve(verdict=[f"A scaling law needs a loss, but a higher {loss} is better."])
    rows = [cell for cell in cells if answer.curve_of(cell.arm) == curve]
    name = curve if len({answer.curve_of(cell.arm) for cell in cells} - {None}) > 1 else ""
    found = _Curve(forecasts=forecast_tests(study, curve, rows))
    for test in found.forecasts:
        first, *notes = forecast_sentences(
            name, test, loss=loss, size=size, seeds=len(rows[0].seeds)
        )
        (found.details if doubt else found.asked).append(first)
        found.details += notes
    amounts = [test.forecast.amount for test in found.forecasts]
    testing = [row for amount in amounts for row in rows_of_size(rows, answer.x, amount)]
    runs = grouped([row for row in rows if row not in testing], answer).get(curve, ())
    seen, at_most = different_sizes(run.size for run in runs), most_seen(rows, answer.x)
    last_step = _last_step(study, cells, curve, name)
    if not has_enough_sizes(seen):
        is_cut = bool(seen) and at_most < APART * seen[-1]
        few = [too_few_sizes(name, seen, size=size, is_cut=is_cut)] if seen else []
        return replace(found, verdict=[*filter(None, [doubt]), *few], asked=found.asked + last_step)
    target, fitted = answer.targets.get(curve), {run.size for run in runs}
    withheld = [run for run in grouped(testing, answer).get(curve, ()) if run.size not in fitted]
    try:
        law = measure_scaling(runs, target=target, withheld=withheld)
    except ConfigError as error:
        return replace(found, verdict=[doubt or about(name, str(error))])
    if doubt:
        return replace(found, law=replace(law, degenerate=(doubt,)), verdict=[doubt])
    found.law = law = without_smallest(law, target=target)
    verdict, *details = law_sentences(name, law, loss=loss, size=size)
    if answer.doubling:
        is_mse = measure.value == "mse"
        found.asked.append(
            doubling_sentence(name, law, loss=loss, size=size, at_most=at_most, in_decibels=is_mse)
        )
        found.asked += last_step
    if need := target_sentence(name, law, loss=loss, size=size):
        (found.asked if target else details).append(need)
    return replace(found, verdict=[verdict], details=found.details + details)


def _last_step(study: Study, cells: Sequence[Condition], curve: str, name: str) -> list[str]:
    """What the last increase of the size gained, unless the curve has only one."""
    measure, (*smaller, (most, largest)) = study.drawn, sized_cells(curve, study, cells)
    if not (smaller := [(size, cell) for size, cell in smaller if APART * size <= most]):
        return []
    fewer, before = smaller[-1]
    effect = effect_of(measure, largest.comparable(measure), before.comparable(measure))
    subject = f"going from {fewer:,.0f} to {counted(most, size_name(study.answer.x))}"
    return [about(name, sentence_of(subject, measure, effect))]


def _differences(
    laws: Mapping[str, Scaling],
) -> tuple[dict[tuple[str, str], ExponentDifference], list[str]]:
    """The differences between the exponents of neighbouring curves, and their sentences."""
    found, sentences = {}, []
    for one, other in pairwise(laws):
        try:
            found[one, other] = difference_of_exponents(laws[one].fitted, laws[other].fitted)
        except ConfigError:
            both = f"{named(one)} and {named(other)}"
            sentences.append(f"The curves {both} share too few sizes to compare their exponents.")
            continue
        without = [name for name in (one, other) if not identified(laws[name])]
        sentences.append(difference_sentence(one, other, found[one, other], degenerate=without))
    return found, sentences


def _at_limit(cells: Sequence[Condition]) -> str:
    """How many runs reached their last step before early stopping ended them; empty if none did."""
    runs = [outcome.data.get("at_limit") for cell in cells for outcome in cell.sound]
    count = sum(map(bool, runs))
    return f"{count} of the {len(runs)} runs reached the step limit while improving." * bool(count)
