"""A scaling law over one size in words: its verdict, its fit and its forecasts."""

import math
from collections.abc import Mapping, Sequence
from statistics import fmean

import numpy as np

from pvvae.study.answers.claims import change_words
from pvvae.study.cells import listed
from pvvae.study.outcomes import loss_format
from pvvae.study.scaling.joint_law_analysis import AIM
from pvvae.study.scaling.power_law import (
    APART,
    ConfidenceInterval,
    Repetition,
    sample_of,
)
from pvvae.study.scaling.power_law_analysis import (
    FEWEST,
    NO_FLOOR,
    SATURATED,
    ExponentDifference,
    Forecast,
    Scaling,
    at_edge,
    gain_of_doubling,
    saturated_from,
)
from pvvae.study.scaling.solver import LEVEL
from pvvae.study.scaling.stored_forecasts import ForecastTest
from pvvae.study.wording import (
    capitalised,
    counted,
    estimate_words,
    named,
    off_by,
)

# --- The verdict and the law

ONE_SEED = "One seed gives no interval, so add seeds to learn how much of this is chance."
DETECTABLE = (1.645 + 0.842) / 1.645
"""The difference that is found with a power of 80%, in half-widths of a normal 90% interval."""


def scales(found: Scaling) -> bool:
    """Whether the loss clearly falls with size, by a power law or otherwise."""
    return found.fall.is_clear


def identified(found: Scaling) -> bool:
    """Whether the runs determine a law; only then is it stated and drawn."""
    return scales(found) and not found.degenerate


def about(name: str, clause: str) -> str:
    """Turn a clause about a curve into a sentence. A study's only curve has no ``name``."""
    return f"For {named(name)}, {clause}." if name else f"{capitalised(clause)}."


def law_sentences(name: str, found: Scaling, *, loss: str, size: str) -> list[str]:
    """Describe one curve: first its verdict, and then its law and how well that forecasts.

    Args:
        name: the curve's name, or empty if the study has no other.
        found: its fitted law.
        loss: label of the measure.
        size: the name of the quantity D, such as parameters.
    """
    clauses = [_verdict(found, loss, size)]
    if (enough := saturated_from(sample_of(found.observations))) is not None:
        level = f"within {SATURATED:.0%} of {found.fall.last:{loss_format(found.fall.last)}}"
        clauses.append(f"the {loss} is saturated from {counted(enough, size)} on, staying {level}")
    if identified(found):
        clauses.append(_law(found, loss, size))
    if found.forecast is not None and scales(found):
        clauses.append(_check(found.forecast, found.of_all_sizes, size))
    return [about(name, clause) for clause in clauses]


def _verdict(found: Scaling, loss: str, size: str) -> str:
    fall, (least, *_, most) = found.fall, found.sizes
    first, last = (f"{value:{loss_format(value)}}" for value in (fall.first, fall.last))
    ends = f"from {first} with {counted(least, size)} to {last} with {most:,.0f}"
    if identified(found):
        return f"the {loss} falls {ends}, {_form(found)}"
    if scales(found):
        return f"the {loss} falls {ends}, but no power law is given, since {found.degenerate[0]}"
    if fall.effect is None or fall.effect.interval is None:
        return f"the {loss} goes {ends}, and these runs cannot tell that from chance"
    change = change_words(fall.effect)
    if fall.effect.seen and fall.effect.change > 0:
        return f"the {loss} rises {ends}, which is {change}"
    return f"the {loss} does not clearly fall: it goes {ends}, which is a change of {change}"


def all_laws(laws: Mapping[str, Scaling | None], *, loss: str) -> str:
    """The exponent of each curve's law in one sentence."""
    known = {name: law for name, law in laws.items() if law and identified(law)}
    each = [f"{_exponent(law)} for {named(name)}" for name, law in known.items()]
    clauses = [f"the power law of the {loss} has an exponent of {listed(each)}"] * bool(each)
    if not all(law.is_tested for law in known.values()):
        clauses[0] += ", but three sizes cannot test a law"
    if without := [named(name) for name in laws if name not in known]:
        clauses.append(f"the runs give no power law for {listed(without)}")
    return about("", "; ".join(clauses))


def _exponent(found: Scaling) -> str:
    ends = found.intervals
    exponent = estimate_words(found.exponent, ends.exponent if ends else None, level=LEVEL)
    is_open = ends and at_edge(np.array(ends.exponent))[1]
    return f"{exponent.removesuffix(')')} or more)" if is_open else exponent


def _form(found: Scaling) -> str:
    """A phrase that gives the law's exponent and floor."""
    ends, exponent = found.intervals, _exponent(found)
    floor = estimate_words(found.floor, ends.floor if ends else None, level=LEVEL, least=3)
    shows = not found.pure and (ends is None or ends.floor[0] > NO_FLOOR * found.floor)
    law = f"an exponent of {exponent} and {f'a floor of {floor}' if shows else 'no clear floor'}"
    if not found.is_tested:
        return f"and a power law through these sizes has {law}, but three sizes cannot test it"
    span = f" from {found.smallest:,.0f}" if found.of_all_sizes else ""
    if (largest := max(run.size for run in found.fitted)) < found.sizes[-1]:
        span += f" up to {largest:,.0f}"
    elif span:
        span += " on"
    return f"following a power law{span} with {law}"


def _law(found: Scaling, loss: str, size: str) -> str:
    form = loss_format(found.floor + found.scale)
    floor = f"{found.floor:{form}} + " if found.floor else ""
    base = "D" if found.smallest == 1 else f"(D / {found.smallest:,.0f})"
    law = f"{floor}{found.scale:{form}} · {base}^−{found.exponent:.3f}"
    runs = f"{len(found.fitted)} runs at {len({run.size for run in found.fitted})} sizes"
    if found.withheld:
        runs += f", without those at {listed([f'{one:,.0f}' for one in found.withheld])}"
    return f"the fitted {loss} with D {size} is {law}, from {runs}"


def _check(forecast: Forecast, of_all_sizes: Forecast | None, size: str) -> str:
    value = estimate_words(forecast.predicted, forecast.interval, level=LEVEL, least=4)
    whole = ""
    if of_all_sizes:
        whole = f" ({off_by(of_all_sizes.error)} with the sizes that the law leaves out)"
    return (
        f"a check after the fact predicts {value} for {counted(forecast.size, size)} from the "
        f"smaller sizes, which is {off_by(forecast.error)}{whole}, while the loss of the next "
        f"smaller size is {off_by(forecast.repeated / forecast.measured - 1)}"
    )


def too_few_sizes(name: str, seen: Sequence[float], *, size: str, is_cut: bool) -> str:
    """Why a curve has no law. ``is_cut`` says that runs ended before they had seen their data."""
    amounts = f"{listed([f'{one:,.0f}' for one in seen])} {size}"
    remedy = "train for more steps, or choose smaller subsets" if is_cut else "add further sizes"
    few = f"the runs have seen only {counted(len(seen), 'different amounts')} of data"
    if size == "parameters":
        few = f"the network has only {counted(len(seen), 'different sizes')}"
    return about(name, f"{few} ({amounts}), but a scaling law needs {FEWEST}; {remedy}")


def difference_sentence(
    one: str, other: str, difference: ExponentDifference, *, degenerate: Sequence[str]
) -> str:
    """Which of two curves has the steeper law.

    Args:
        one: the reference curve.
        other: the curve that is steeper, if the difference is positive.
        difference: the exponent of ``other`` minus that of ``one``.
        degenerate: names of those whose exponents mean nothing.
    """
    both = f"The exponents of {named(one)} and {named(other)}"
    if degenerate:
        who = "neither has a law" if len(degenerate) > 1 else f"{named(degenerate[0])} has no law"
        return f"{both} cannot be compared, since {who}."
    size = estimate_words(difference.value, ends := difference.interval, level=LEVEL)
    if ends is None or ends[0] <= 0 <= ends[1]:
        least = DETECTABLE * (ends[1] - ends[0]) / 2 if ends else 0.0
        found = f", and these runs could have shown one of {least:.2f}" if least else ""
        return f"{both} do not clearly differ: the difference is {size}{found}."
    way = "steeper" if difference.value > 0 else "shallower"
    return (
        f"The law of {named(other)} is {way} than that of {named(one)}: their exponents differ by "
        f"{size}."
    )


def repetition_sentence(found: Sequence[Repetition], *, size: str, name: str = "") -> str:
    """Whether steps or epochs were kept equal; empty where runs do not say."""
    if len(found) < 2:
        return ""
    first, last = found[0], found[-1]
    steps = {bound for one in found for bound in one.steps}
    epochs = {bound for one in found for bound in one.epochs}
    sizes = f"sizes of {named(name)}" if name else "sizes"
    if len(steps) == 1:
        return (
            f"All {sizes} were trained for {steps.pop():,.0f} steps, which is "
            f"{_epochs(first.epochs[1])} epochs with {counted(first.size, size)} and "
            f"{_epochs(last.epochs[0])} with {last.size:,.0f}."
        )
    if len(epochs) == 1:
        return (
            f"All {sizes} were trained for {_epochs(epochs.pop())} epochs, which is "
            f"{first.steps[1]:,.0f} steps with {counted(first.size, size)} and "
            f"{last.steps[0]:,.0f} with {last.size:,.0f}."
        )
    return (
        f"The {sizes} differ both in their steps ({min(steps):,.0f} to {max(steps):,.0f}) and in "
        f"their epochs ({_epochs(min(epochs))} to {_epochs(max(epochs))})."
    )


def _epochs(count: float) -> str:
    return f"{count:,.0f}" if count >= 100 else f"{count:.3g}"


# --- What more data would give


def doubling_sentence(
    name: str, found: Scaling, *, loss: str, size: str, at_most: float, in_decibels: bool
) -> str:
    """What twice the largest size would gain, if a run can see ``at_most`` in its steps."""
    most = found.sizes[-1]
    twice = f"twice the {size} ({2 * most:,.0f} instead of {most:,.0f})"
    if at_most < APART * most:
        clause = (
            f"more {size} would gain little without more steps, since a run draws only "
            f"{at_most:,.0f} clips"
        )
    elif saturated_from(sample_of(found.observations)) is not None:
        clause = f"{twice} would probably lower the {loss} by less than {SATURATED:.0%}"
    elif scales(found):
        gain, ends = gain_of_doubling(found, at_most=at_most)
        verb = "would" if identified(found) and found.is_tested else "might"
        clause = f"{twice} {verb} lower the {loss} by "
        clause += estimate_words(gain, ends, level=LEVEL, unit="%")
        clause += f", or {-10 * math.log10(1 - gain):.2f} dB" * in_decibels
    else:
        clause = f"these runs cannot say what {twice} would gain"
    return about(name, clause)


def target_sentence(name: str, found: Scaling, *, loss: str, size: str) -> str:
    """How much data the law needs for its target; empty without a law."""
    if (needed := found.needed) is None or not identified(found):
        return ""
    target = f"{needed.target:{loss_format(needed.target)}}"
    more, which = "more data", "how much data"
    if size == "parameters":
        more, which = "a larger network", "which size"
    if found.sizes[-1] in found.withheld and found.fall.last < found.floor:
        return about(
            name,
            f"the {loss} with {counted(found.sizes[-1], size)} is already below the law's floor, "
            f"so the law cannot say {which} brings it to {target}",
        )
    if math.isinf(needed.size):
        verb = "may" if needed.interval and math.isfinite(needed.interval[0]) else "will"
        floor = "which is below the law's floor"
        return about(name, f"{more} alone {verb} not bring the {loss} to {target}, {floor}")
    amount = f"about {_rounded(needed.size)} {size}{_range(needed.interval)}"
    return about(name, f"bringing the {loss} to {target} needs {amount}")


def _range(ends: ConfidenceInterval | None) -> str:
    if ends is None:
        return ""
    high = "or more" if math.isinf(ends[1]) else f"to {_rounded(ends[1])}"
    return f" ({LEVEL:.0%} interval: {_rounded(ends[0])} {high})"


def _rounded(size: float) -> str:
    return f"{float(f'{size:.2g}'):,.0f}"


def all_forecasts(tests: Sequence[ForecastTest], *, loss: str, size: str) -> str:
    """Each curve's forecast for the largest amount in one sentence; empty if there is none."""
    amount, clauses = max((test.forecast.amount for test in tests), default=0), []
    for test in (test for test in tests if test.forecast.amount == amount):
        kind = "stored" if test.is_stored else "after-the-fact" if test.results else "provisional"
        said = f"the {kind} forecast for {named(test.forecast.curve)} is {_expected(test)}"
        clauses.append(said + (f", which was {off_by(test.errors[0])}" if test.results else ""))
    return f"For the {loss} with {counted(amount, size)}, {'; '.join(clauses)}." * bool(clauses)


def _expected(test: ForecastTest) -> str:
    loss = test.forecast.loss
    return estimate_words(loss.value, (loss.low, loss.high), level=LEVEL, least=4)


def forecast_sentences(
    name: str, test: ForecastTest, *, loss: str, size: str, seeds: int
) -> list[str]:
    """A forecast with its test, if it has one, and then what qualifies it."""
    forecast, sizes = test.forecast, sorted({run.size for run in test.forecast.fitted})
    low, high, value = forecast.loss.low, forecast.loss.high, _expected(test)
    amount, trivial = counted(forecast.amount, size), loss_format(forecast.trivial)
    subject = f"the forecast for {amount}"
    notes = [f"{subject} was fitted to {len(sizes)} sizes from {sizes[0]:,.0f} to {sizes[-1]:,.0f}"]
    if len(sizes) <= FEWEST:
        notes[0] += ", which are too few to test the law that it assumes"
    else:
        notes[0] += ", and averages several laws that leave out more and more of the small sizes"
    if forecast.x == "parameters" and forecast.seen != forecast.amount:
        notes.append(f"{subject} is moved to the {forecast.seen:,.0f} that the network has reached")
    elif forecast.seen < forecast.amount:
        notes.append(f"{subject} allows for a run seeing only {forecast.seen:,.0f} of them")
    if not test.is_current:
        notes.append(f"{subject} was made from other runs than those that the study has now")
    if not test.results:
        first = (
            f"the {'stored' if test.is_stored else 'provisional'} forecast of the {loss} with "
            f"{amount} is {value}, against {forecast.trivial:{trivial}} with {sizes[-1]:,.0f}"
        )
        then = "is tested once a row of that size is added"
        if not test.is_stored:
            then = "is stored once all runs of the other sizes have finished"
        return [about(name, clause) for clause in (first, *notes, f"{subject} {then}")]
    result, (error, trivial_error) = fmean(test.results), test.errors
    made = "the stored forecast" if test.is_stored else "a forecast made after the fact"
    part = f" in {len(test.results)} of {seeds} seeds" if len(test.results) < seeds else ""
    first = (
        f"with {amount} the {loss} is {result:{loss_format(result)}}{part}, so {made} of {value} "
        f"was {off_by(error)}, while the trivial forecast, which repeats the loss with "
        f"{sizes[-1]:,.0f}, was {off_by(trivial_error)}"
    )
    aim = "meets" if abs(error) <= AIM * abs(trivial_error) else "misses"
    verdict = f"{subject} {aim} the aim of at most half of the trivial forecast's error"
    if math.isfinite(high):
        where = "inside" if low <= result <= high else "outside"
        verdict += f", and the result is {where} its interval"
    if not test.is_stored:
        verdict = f"no forecast was stored before the runs with {amount}, so they are no real test"
    return [about(name, clause) for clause in (first, verdict, *notes)]
