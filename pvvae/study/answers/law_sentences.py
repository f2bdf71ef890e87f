"""A joint law in words: whether it is identified, what it advises, and how its forecast fared."""

import math
from collections.abc import Callable, Sequence
from statistics import fmean

from pvvae.study.answers.law_advice import Advice
from pvvae.study.answers.law_analysis import AXES, LawAnalysis
from pvvae.study.answers.law_forecast import runs_digest
from pvvae.study.spec.law_study import LOSS, STEPS
from pvvae.study.statistics.training_law import Estimate

AIM = 0.03
"""Error that a forecast should stay within. Ours."""
REMEDIES = {
    "parameters": "widths that lie further apart",
    "steps": "a wider range of lengths",
    "videos": "smaller shares of the videos",
}


def law_sentences(law: LawAnalysis) -> list[str]:
    """The answer, most important first."""
    if law.fitted is None:
        return [
            f"No law yet: {len(law.runs)} of {law.planned} runs have all their lengths, and a fit "
            "needs two widths, two numbers of videos and two lengths."
        ]
    found = [_identification(law)]
    if len(law.runs) < law.planned:
        found.append(f"This is provisional: {len(law.runs)} of {law.planned} runs are in the fit.")
    found += [_advice(law, advice) for advice in law.advice]
    if not law.advice and not law.flat:
        found.append("The runs' steps were not timed, so there is no advice for a budget.")
    return [*found, *_forecast(law)]


def _identification(law: LawAnalysis) -> str:
    assert law.fitted is not None
    if not law.fitted.left_out:
        return "The runs do not identify the law: one seed gives no intervals. Add a second."
    falls = {axis: f"{ranged(fall, percent)} with {axis}" for axis, fall in law.falls.items()}
    if law.flat:
        return (
            f"The runs do not identify the law, so it gives no advice: the held-out "
            f"{law.design.loss} does not clearly fall with {listed(law.flat)}. Over the fitted "
            f"range it falls by {listed(list(falls.values()))}. Try "
            f"{listed([REMEDIES[axis] for axis in law.flat])}."
        )
    seen = (
        f"Over the fitted range, the held-out {law.design.loss} falls by "
        f"{listed(list(falls.values()))}. The law misses a run by {percent(law.fitted.error)} "
        "(root mean square)."
    )
    if not law.loose:
        return seen
    return (
        f"The runs do not identify the law's exponent of {listed(law.loose)} "
        f"({', '.join(AXES[axis] for axis in law.loose)}), so do not trust it beyond them. Try "
        f"{listed([*(REMEDIES[axis] for axis in law.loose), 'more seeds'])}. {seen}"
    )


def _advice(law: LawAnalysis, advice: Advice) -> str:
    unit = "process-hours on this CPU" if law.on_cpu else "GPU-hours"
    early = advice.used < 0.9 * advice.hours
    stops = f" That takes only {advice.used:.2g} of the hours; more steps would overfit."
    return (
        f"With these {advice.videos:,.0f} videos and {advice.hours:,g} {unit}, train "
        f"{ranged(advice.parameters, count)} parameters (a width of about {advice.width:,}) for "
        f"{ranged(advice.steps, count)} steps, to a loss of "
        f"{ranged(advice.loss, digits)}.{stops if early else ''} Twice the videos would lower that "
        f"by {ranged(advice.gain, percent)}. {_reach(advice)}"
    )


def _reach(advice: Advice) -> str:
    """How far the advised run and its gain lie outside the fitted runs."""
    outside = [
        f"{float(f'{times:.2g}'):,g} times the {'most' if times > 1 else 'fewest'} {axis}"
        for axis, times in advice.beyond.items()
        if abs(times - 1) >= 0.05
    ]
    run = f"extrapolates to {listed(outside)}" if outside else "lies within the fitted range"
    twice = f"{2 * advice.beyond['videos']:.2g} times the most videos"
    return f"That run {run}; the gain extrapolates to {twice}."


def _forecast(law: LawAnalysis) -> list[str]:
    forecast, runs = law.forecast, law.withheld
    assert law.fitted is not None
    if forecast is None:
        if runs:
            return ["No forecast was written before the withheld run, so that run tests nothing."]
        return ["The forecast is written once all fitted runs have finished."]
    parameters, _, videos = law.fitted.law.largest
    said = (
        f"Forecast for the withheld {forecast.model}, with {forecast.parameters / parameters:.1f} "
        f"times the parameters and {forecast.videos / videos:.1f} times the videos of any fitted "
        f"run: {ranged(forecast.loss, digits)} at {forecast.steps:,} steps"
        f"{'' if forecast.identified else ', by a law that was not identified'}."
    )
    other = forecast.fitted_runs != runs_digest(law.runs)
    notes = ["The forecast was made from other runs than those that are fitted here."] * other
    if not runs:
        return [f"{said} Commit it, then repeat the command with withheld=true.", *notes]
    result = fmean(run.chosen.values[LOSS] for run in runs)
    error, trivial = forecast.loss.value / result - 1, _largest_loss(law)
    steps = sorted({int(run.chosen.arm[STEPS]) for run in runs})
    inside = "inside" if forecast.loss.low <= result <= forecast.loss.high else "outside"
    within = f", and the result is {inside} its interval" if forecast.loss.high < math.inf else ""
    return [
        f"{said} Result of {len(runs)} of {law.seeds} seeds: {digits(result)} at "
        f"{listed([f'{one:,}' for one in steps])} steps. The forecast is {_off(error)}, "
        f"which {'meets' if abs(error) <= AIM else 'misses'} the aim of {AIM:.0%}{within}. "
        f"The trivial forecast, the largest fitted run's {digits(trivial)}, is "
        f"{_off(trivial / result - 1)}.",
        *notes,
    ]


def _largest_loss(law: LawAnalysis) -> float:
    """The loss of the widest fitted network on the most videos, over its seeds."""
    largest = max((run.size.parameters, run.videos) for run in law.runs)
    return fmean(
        run.chosen.values[LOSS] for run in law.runs if (run.size.parameters, run.videos) == largest
    )


def _off(error: float) -> str:
    return f"{percent(abs(error))} too {'high' if error > 0 else 'low'}"


def ranged(estimate: Estimate, form: Callable[[float], str]) -> str:
    """A value, with its interval if that is finite."""
    ends = interval(estimate, form)
    return f"{form(estimate.value)} {ends}".strip()


def interval(estimate: Estimate, form: Callable[[float], str]) -> str:
    """``[low, high]``; empty if there is none."""
    if not math.isfinite(estimate.high):
        return ""
    return f"[{form(estimate.low)}, {form(estimate.high)}]"


def percent(share: float) -> str:
    """A share, with one decimal."""
    return f"{round(100 * share, 1) + 0.0:.1f}%".replace("-", "−")


def digits(value: float) -> str:
    """A loss, with the digits that a forecast within 1% needs."""
    return f"{value:.4g}"


def count(value: float) -> str:
    """Parameters or steps, with two digits."""
    rounded = float(f"{value:.2g}")
    for unit, letter in ((1e9, "B"), (1e6, "M")):
        if rounded >= unit:
            return f"{rounded / unit:,g}{letter}"
    return f"{rounded:,.0f}"


def listed(parts: Sequence[str]) -> str:
    """``a, b and c``."""
    return " and ".join(filter(None, (", ".join(parts[:-1]), *parts[-1:])))
