"""The answer of a scaling study: each curve's law and forecasts, and how the curves compare."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise

from pvvae.errors import ConfigError
from pvvae.study.answers.claims import effect_of, sentence_of
from pvvae.study.answers.doubts import TRIVIAL, curve_doubt, sized_cells
from pvvae.study.cells import Condition
from pvvae.study.outcomes import size_name
from pvvae.study.scaling.gains import Gain, gain_sentence, gains_of, leading_pair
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
    FEWEST,
    ExponentDifference,
    Scaling,
    difference_of_exponents,
    measure_scaling,
    without_smallest,
)
from pvvae.study.scaling.power_law_sentences import (
    ONE_SEED,
    about,
    all_forecasts,
    all_laws,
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
from pvvae.study.spec.study import Study
from pvvae.study.wording import counted, named

NETWORKS = "backbone"
"""The factor whose values are the networks of a comparison."""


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
    pairs = _against_baseline(study)
    as_gaps, wanted = bool(pairs), study.scores
    if as_gaps:  # each pair would otherwise get a sentence for each of a dozen artefacts
        wanted = tuple(one for one in wanted if one.of or not one.optional)
        wanted = tuple(one for one in wanted if not one.value.startswith(TRIVIAL))
    pairs = pairs or leading_pair(study, cells, names)
    sound = [pair for pair in pairs if doubts.keys().isdisjoint(pair)]
    gains = [gain for pair in sound for gain in gains_of(study, cells, pair, wanted)]
    measures = {measure.name: measure for measure in study.columns}
    of_gains = {
        gain: gain_sentence(gain, measures[gain.measure], size=size, as_gap=as_gaps)
        for gain in gains
    }
    main = {gain: line for gain, line in of_gains.items() if gain.measure == answer.y}
    # The curve whose gain is stated comes first.
    said = sorted(curves.items(), key=lambda item: bool(gains) and item[0] != gains[0].curve)
    verdicts = [line for _, curve in said for line in curve.verdict]
    asked = [line for _, curve in said for line in curve.asked]
    first = [*main.values(), *verdicts]
    first[2:2] = asked[:1]
    if any(law.intervals is None for name, law in found.items() if name not in doubts):
        first.insert(2, ONE_SEED)
    if as_gaps and main:
        first = [*_overview(study, curves, pairs, main, doubts), *verdicts, *asked[:1]]
        of_gains = {gain: line for gain, line in of_gains.items() if gain not in main}
    details = [line for _, curve in said for line in curve.details]
    laws = {name: law for name, law in found.items() if name not in doubts}
    neighbours = [pair[::-1] for pair in pairs] if as_gaps else pairwise(laws)
    differences, compared = _differences(laws, [p for p in neighbours if laws.keys() >= set(p)])
    on_curves = [cell for cell in cells if answer.curve_of(cell.arm) is not None]
    repeated = repetitions(on_curves, answer.x)
    lengths = [repetition_sentence(repeated, size=size)]
    if as_gaps:  # networks of equal cost differ in their steps
        rows = {name: [c for c in cells if answer.curve_of(c.arm) == name] for name in names}
        lengths = [
            repetition_sentence(repetitions(own, answer.x), size=size, name=name)
            for name, own in rows.items()
        ]
    rest = [*lengths, _at_limit(on_curves)]
    sentences = (*first, *asked[1:], *details, *of_gains.values(), *compared, *rest)
    return ScalingAnswer(
        found=found,
        differences=differences,
        repetitions=tuple(repeated),
        sentences=tuple(dict.fromkeys(filter(None, sentences))),
        doubts=doubts,
        forecasts=tuple(test for curve in curves.values() for test in curve.forecasts),
        gains=tuple(gains),
    )


def _against_baseline(study: Study) -> list[tuple[str, str]]:
    """Each other network with the first, if the curves are those of networks."""
    if (study.answer.kind, study.answer.by) != ("scaling", NETWORKS):
        return []
    first = study.arm({})[NETWORKS]
    return [(name, first) for name in study.factors[NETWORKS] if name != first]


def _overview(
    study: Study,
    curves: Mapping[str, _Curve],
    pairs: Sequence[tuple[str, str]],
    gaps: Mapping[Gain, str],
    doubts: Mapping[str, str],
) -> list[str]:
    """The three lines of an answer about several curves: their gaps, forecasts and laws."""
    loss, size = study.drawn.label, size_name(study.answer.x)
    lines = []
    for one, other in pairs:
        unknown = (
            f"These runs cannot tell how the gap between {named(one)} and {named(other)} changes, "
            f"since no seed has {FEWEST} different sizes of both."
        )
        own = [line for gain, line in gaps.items() if gain.curve == one]
        lines += own or [doubts.get(one, unknown)]
    sound = {name: curve for name, curve in curves.items() if name not in doubts}
    tests = [test for curve in sound.values() for test in curve.forecasts]
    laws = {name: curve.law for name, curve in sound.items()}
    return [" ".join(lines), all_forecasts(tests, loss=loss, size=size), all_laws(laws, loss=loss)]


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
    laws: Mapping[str, Scaling], pairs: Sequence[tuple[str, str]]
) -> tuple[dict[tuple[str, str], ExponentDifference], list[str]]:
    """The differences between the exponents of these pairs of curves, and their sentences."""
    found, sentences = {}, []
    for one, other in pairs:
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
