"""Sentences about a fitted scaling law."""

from collections.abc import Sequence

from pvvae.study.answers.claims import plain_minus
from pvvae.study.outcomes import loss_format
from pvvae.study.statistics.forecast import Forecast
from pvvae.study.statistics.model_selection import UNDECIDED, Rivals
from pvvae.study.statistics.observations import Repetition
from pvvae.study.statistics.scaling import ExponentDifference, Scaling
from pvvae.study.statistics.scaling_law_bootstrap import ConfidenceInterval

DETECTABLE = (1.645 + 0.842) / 1.645
"""The difference that is found with a power of 80%, in half-widths of a normal 90% interval."""


def law_sentences(name: str, found: Scaling, *, loss: str, size: str) -> list[str]:
    """The law of one arm, whether it may be believed, and what it would have forecast.

    Args:
        name: of the arm.
        found: of it.
        loss: label of the measure.
        size: what D counts.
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
    """Whether a law is better than a constant by more than decides nothing."""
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
        one: the arm that is held against.
        other: the arm that is steeper, if the difference is positive.
        difference: of their exponents.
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
