"""A scaling law over one size in words: its fit, its forecast and the data for a target loss."""

import math
from collections.abc import Sequence

from pvvae.workflows.study.answers.claims import effect_of, plain_minus, sentence_of
from pvvae.workflows.study.answers.doubts import sized_cells
from pvvae.workflows.study.cells import Condition
from pvvae.workflows.study.outcomes import loss_format, size_name
from pvvae.workflows.study.scaling.power_law import ConfidenceInterval, Repetition, sample_of
from pvvae.workflows.study.scaling.power_law_analysis import (
    SATURATED,
    UNDECIDED,
    ExponentDifference,
    Forecast,
    Needed,
    Rivals,
    Scaling,
    gain_of_doubling,
    saturated_from,
)
from pvvae.workflows.study.spec.study import Study

# --- The detailed answer

DETECTABLE = (1.645 + 0.842) / 1.645
"""The difference that is found with a power of 80%, in half-widths of a normal 90% interval."""


def law_sentences(name: str, found: Scaling, *, loss: str, size: str) -> list[str]:
    """Describe one arm's power law, its reliability and its forecast of the largest size.

    Args:
        name: the arm's name.
        found: its fitted law.
        loss: label of the measure.
        size: the name of the quantity D, such as parameters.
    """
    sentences = [_verdict(name, found, loss, size)]
    if identified(found):
        sentences.append(_law(found))
    if found.degenerate:
        sentences.append(
            f"The fit is degenerate, so no law is given: {'; '.join(found.degenerate)}."
        )
    if found.forecast is not None and scales(found):
        sentences.append(_forecast(found.forecast))
    return sentences


def scales(found: Scaling) -> bool:
    """Whether the loss falls with size, and a law beats a constant by over ``UNDECIDED`` in AIC."""
    constant = found.rivals.constant
    return constant is not None and constant > UNDECIDED and found.scale > 0


def identified(found: Scaling) -> bool:
    """Whether the runs determine a law; only then is it stated and drawn."""
    return scales(found) and not found.degenerate


def _verdict(name: str, found: Scaling, loss: str, size: str) -> str:
    runs = f"{len(found.sizes)} sizes, {len(found.observations)} runs"
    constant = found.rivals.constant
    if constant is None:
        return f"{name}: too few runs to tell whether {loss} falls with {size} ({runs})."
    verdict = f"{loss} falls with {size}" if scales(found) else f"no scaling with {size} seen"
    return plain_minus(f"{name}: {verdict} (ΔAIC {constant:.1f} over a constant; {runs}).")


def _law(found: Scaling) -> str:
    ends, form = found.intervals, loss_format(found.floor + found.scale)
    exponent = f"β = {found.exponent:.2f}{interval_text(ends.exponent if ends else None, '.2f')}"
    floor = f"E = {found.floor:{form}}{interval_text(ends.floor if ends else None, form)}"
    if found.pure:
        law = f"{found.scale:{form}} · (D / {found.smallest:,.0f})^−{found.exponent:.2f}"
        return f"It falls as {law}: {exponent}. No floor shows, so the law is fitted without one."
    law = f"{found.floor:{form}} + {found.scale:{form}} · (D / {found.smallest:,.0f})^−"
    return f"It falls as {law}{found.exponent:.2f}: {exponent}, {floor}. {_floor(found.rivals)}"


def _floor(rivals: Rivals) -> str:
    if rivals.no_floor is None:
        return "The runs are too few to tell whether there is a floor."
    verdict = "is open" if abs(rivals.no_floor) <= UNDECIDED else "shows"
    if rivals.no_floor < -UNDECIDED:
        verdict = "does not show"
    return plain_minus(f"A floor {verdict} (ΔAIC {rivals.no_floor:.1f} over a law without one).")


def _forecast(forecast: Forecast) -> str:
    repeated = abs(forecast.repeated / forecast.measured - 1)
    form = loss_format(forecast.measured)
    way = "too high" if forecast.error > 0 else "too low"
    return (
        f"Its smaller sizes forecast {forecast.predicted:{form}}"
        f"{interval_text(forecast.interval, form)} at {forecast.size:,.0f}, measured is "
        f"{forecast.measured:{form}}: {abs(forecast.error):.1%} {way}, where repeating the size "
        f"before is {repeated:.1%} off."
    )


def difference_sentence(
    one: str, other: str, difference: ExponentDifference, *, degenerate: Sequence[str]
) -> str:
    """Which of two arms gains more from size.

    Args:
        one: the reference arm.
        other: the arm that is steeper, if the difference is positive.
        difference: the exponent of ``other`` minus that of ``one``.
        degenerate: names of those whose exponents mean nothing.
    """
    if degenerate:
        who = " and ".join(degenerate)
        what = f"{who} {'is' if len(degenerate) == 1 else 'are'} degenerate"
        return f"Exponents of {one} and {other} cannot be compared: {what}."
    size = f"{difference.value:+z.2f}{interval_text(difference.interval, '+z.2f')}"
    runs = f"β differs by {size}, {difference.pairs} pairs of runs"
    if (ends := difference.interval) is None or ends[0] <= 0 <= ends[1]:
        least = DETECTABLE * (ends[1] - ends[0]) / 2 if ends else 0.0
        found = f"; one of {least:.2f} could have been found" if least else ""
        return plain_minus(f"{other} and {one}: no difference in scaling seen ({runs}){found}.")
    gain = "more" if difference.value > 0 else "less"
    return plain_minus(f"{other} gains {gain} from size than {one} ({runs}).")


def repetition_sentence(found: Sequence[Repetition], *, size: str) -> str:
    """Whether steps or epochs were kept equal; empty where runs do not say."""
    if len(found) < 2:
        return ""
    first, last = found[0], found[-1]
    steps = {bound for one in found for bound in one.steps}
    epochs = {bound for one in found for bound in one.epochs}
    if len(steps) == 1:
        return (
            f"All sizes were trained for {steps.pop():,.0f} steps: {first.size:,.0f} {size} were "
            f"seen {first.epochs[1]:,.3g} times each, {last.size:,.0f} were seen "
            f"{last.epochs[0]:,.3g} times."
        )
    if len(epochs) == 1:
        return (
            f"All sizes were seen {epochs.pop():,.3g} times: {first.size:,.0f} {size} in "
            f"{first.steps[1]:,.0f} steps, {last.size:,.0f} in {last.steps[0]:,.0f}."
        )
    return (
        f"Steps go from {min(steps):,.0f} to {max(steps):,.0f} and epochs from "
        f"{min(epochs):,.3g} to {max(epochs):,.3g}: sizes differ in both."
    )


def interval_text(ends: ConfidenceInterval | None, form: str) -> str:
    """An interval in brackets after a space; empty without one."""
    return "" if ends is None else f" [{ends[0]:{form}}, {ends[1]:{form}}]"


# --- The summary


def summary_lines(name: str, found: Scaling, study: Study, cells: Sequence[Condition]) -> list[str]:
    """The summary sentences for one scaling curve, the most important first."""
    loss, size = study.drawn.label, size_name(study.answer.x)
    sample = sample_of(found.observations)
    enough, form = saturated_from(sample), loss_format(sample.middle[-1])
    limit = _limit([cell for cell in cells if study.answer.curve_of(cell.arm) == name])
    if enough is not None:
        return [
            f"{name}: saturated; from {enough:,.0f} {size} on, {loss} stays within "
            f"{SATURATED:.0%} of {sample.middle[-1]:{form}}{limit}."
        ]
    if not identified(found):
        trend = "falls, but follows no clear law," if scales(found) else "shows no scaling"
        return [f"{name}: {loss} {trend} from {_span(found)} {size}{limit}."]
    floor = f"{found.floor:{form}} + " if found.floor else ""
    ends = interval_text(found.intervals.exponent if found.intervals else None, ".3f")
    base = "D" if found.smallest == 1 else f"(D / {found.smallest:,.0f})"
    span = f"D ≥ {found.smallest:,.0f}" if found.of_all_sizes else "D"
    lines = [
        f"{name}: {loss} = {floor}{found.scale:{form}} · {base}^−β for {span} "
        f"{size}, with β = {found.exponent:.3f}{ends}{limit}."
    ]
    if found.needed is not None:
        lines.append(f"{name}: {loss} of {found.needed.target:{form}} {_need(found.needed, size)}.")
    if (forecast := found.forecast) is not None:
        whole = found.of_all_sizes
        other = f"; {abs(whole.error):.1%} with the sizes that the law leaves out" if whole else ""
        lines.append(
            f"{name}: the smaller sizes forecast {forecast.predicted:{form}} at "
            f"{forecast.size:,.0f} {size}, {abs(forecast.error):.1%} off the measured "
            f"{forecast.measured:{form}}{other}."
        )
    return lines


def doubling_lines(
    name: str, found: Scaling, study: Study, cells: Sequence[Condition]
) -> list[str]:
    """What twice the largest size would gain, and what the last increase did gain."""
    measure, size = study.drawn, size_name(study.answer.x)
    (fewer, smaller), (most, largest) = sized_cells(name, study, cells)[-2:]
    twice = f"{name}: twice the {size} ({2 * most:,.0f} instead of {most:,.0f})"
    if saturated_from(sample_of(found.observations)) is not None:
        answer = f"would probably lower {measure.label} by less than {SATURATED:.0%}"
    elif scales(found):
        gain, ends = gain_of_doubling(found)
        verb = "would" if identified(found) else "might"
        answer = f"{verb} lower {measure.label} by {gain:.1%}{interval_text(ends, 'z.1%')}"
        answer += f", or {-10 * math.log10(1 - gain):.2f} dB" * (measure.value == "mse")
        answer += "; this is a rough estimate, so add seeds" * (not identified(found))
    else:
        answer = "cannot be judged, since these runs show no clear trend; add seeds or steps"
    effect = effect_of(measure, largest.comparable(measure), smaller.comparable(measure))
    last = sentence_of(f"Going from {fewer:,.0f} to {most:,.0f} {size}", measure, effect)
    return [plain_minus(f"{twice} {answer}."), f"{last}."]


def _span(found: Scaling) -> str:
    return f"{found.sizes[0]:,.0f} to {found.sizes[-1]:,.0f}"


def _need(needed: Needed, size: str) -> str:
    if math.isinf(needed.size):
        return "is below the law's floor, so more data alone will not reach it"
    ends = f" [{', '.join(map(_rounded, needed.interval))}]" if needed.interval else ""
    return f"needs about {_rounded(needed.size)}{ends} {size}"


def _rounded(size: float) -> str:
    return "∞" if math.isinf(size) else f"{float(f'{size:.2g}'):,.0f}"


def _limit(cells: Sequence[Condition]) -> str:
    """How many runs reached their last step before early stopping ended them."""
    runs = [outcome.data.get("at_limit") for cell in cells for outcome in cell.sound]
    count = sum(map(bool, runs))
    return f" ({count} of {len(runs)} runs hit the step limit)" if count else ""
