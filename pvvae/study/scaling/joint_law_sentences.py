"""A joint law in words: whether it is identified, what it advises, and how its forecast fared."""

import math
import shlex
from collections.abc import Callable

from pvvae.study.cells import listed
from pvvae.study.scaling.joint_law import Estimate
from pvvae.study.scaling.joint_law_analysis import (
    AIM,
    AXES,
    LARGEST_ERROR,
    Advice,
    LawAnalysis,
    mean_loss,
    measured_falls,
    runs_digest,
)
from pvvae.study.scaling.solver import LEVEL
from pvvae.study.spec.law_study import PCA, STEPS
from pvvae.study.wording import interval_words, off_by


def law_sentences(law: LawAnalysis) -> list[str]:
    """Describe a law's fit, advice and forecast in sentences, the most important first."""
    if law.is_cut_short:
        seen = listed([f"{videos:,.0f}" for videos in law.seen_videos])
        return [
            f"There is no law, because the runs ended after seeing only {seen} videos; train for "
            "more steps, or choose smaller shares of the videos."
        ]
    if law.fitted is None:
        return [
            f"There is no law yet: {len(law.runs)} of {law.planned} runs have finished at all "
            "their lengths, and a fit needs two widths, two numbers of videos and two lengths."
        ]
    found = [*_identification(law), *_fit(law)]
    if len(law.runs) < law.planned:
        found.append(f"This is provisional: {len(law.runs)} of {law.planned} runs are in the fit.")
    if law.advice or law.too_small:
        found += [*_scope(law), *(_advice(law, advice) for advice in law.advice)]
    elif law.identified:
        found.append("The runs' steps were not timed, so there is no advice for a budget.")
    return [*found, *_forecast(law)]


def law_answer(law: LawAnalysis) -> list[str]:
    """A law's fit, forecast and first advice in one sentence each, for the opening of a page."""
    if law.fitted is None:
        return law_sentences(law)
    falls = listed([f"{percent(fall.value)} with {axis}" for axis, fall in law.falls.items()])
    found = _identification(law)[:1] or [
        f"Over the fitted range, the held-out {law.design.loss} falls by {falls}."
    ]
    if (forecast := law.forecast) is not None:
        said = f"The forecast of {ranged(forecast.loss, digits)} for the withheld {forecast.model}"
        if not law.withheld:
            found.append(f"{said} has not been tested yet.")
        else:
            result, largest = mean_loss(law.withheld), law.largest
            doubt = ", but the test is inconclusive, since a learning rate was probably mistuned"
            found.append(
                f"{said} was {off_by(forecast.loss.value / result - 1)}, and the trivial forecast "
                f"was {off_by(mean_loss(largest) / result - 1)}"
                f"{doubt if law.mistuned else ''}."
            )
    within = "; this is the best within the measured range, since the law has not passed its test"
    return found + [
        f"{_budget(law, advice)}, train about {count(advice.parameters.value)} parameters for "
        f"{count(advice.steps.value)} steps{'' if advice.gain else within}."
        for advice in law.advice[:1]
    ]


def _identification(law: LawAnalysis) -> list[str]:
    assert law.fitted is not None
    if law.identified:
        return []
    opening = "The runs do not identify the law, so it gives no advice"
    if not law.fitted.left_out:
        return [f"{opening}: one seed gives no intervals, so add a second."]
    if law.flat:
        why = f"the held-out {law.design.loss} does not clearly fall with {listed(law.flat)}"
    else:
        names = listed([f"{axis} ({AXES[axis]})" for axis in law.loose])
        why = f"they do not determine the exponent{'s' * (len(law.loose) > 1)} of {names}"
    if (more := law.next_runs) is None:
        return [f"{opening}: {why}.", "Finish the study's runs first."]
    outlook = (
        "should identify it, if the fitted exponents are right"
        if more.suffices and not law.flat
        else "may identify it, but the effect is so small that it may need a larger size"
    )
    adding = f"add {shlex.join(more.words)} to the command"
    return [f"{opening}: {why}.", f"{more.runs} further runs {outlook}: {adding}."]


def _fit(law: LawAnalysis) -> list[str]:
    """Sentences that compare the fitted law with the measurements and name any mismatch."""
    assert law.fitted is not None
    measured = measured_falls(law.sound)
    falls = [f"{ranged(fall, percent)} with {axis}" for axis, fall in law.falls.items()]
    misses = f"The law's root mean square error at the fitted runs is {percent(law.fitted.error)}."
    if (misfit := law.misfit) is not None:
        verdict = (
            "its form is wrong, so distrust it" if misfit.is_seen else "this test shows no misfit"
        )
        misses += (
            f" Its errors are {misfit.ratio:.1f} times what the seeds' scatter explains "
            f"(p = {misfit.p:.1g}): {verdict}."
        )
    outside = [
        axis
        for axis, fall in law.falls.items()
        if measured[axis] and (min(measured[axis]) > fall.high or max(measured[axis]) < fall.low)
    ]
    if outside:
        misses += f" It misses every seed's fall with {listed(outside)} by more than its interval."
    labels = {float(size.parameters): label for label, size in law.design.models.items()}
    steps: dict[str, list[str]] = {}
    for point in law.fitted.diverged:
        name = f"{labels[point.parameters]} on {point.videos:,.0f} videos, seed {point.seed}"
        steps.setdefault(name, []).append(f"{point.steps:,}")
    return [
        f"Over the fitted range, the law's held-out {law.design.loss} falls by {listed(falls)}.",
        misses,
        *(
            f"{name}, is left out at {listed(lengths)} steps: its loss is far above the law, as "
            "after a divergence."
            for name, lengths in steps.items()
        ),
    ]


def _hours(law: LawAnalysis, hours: float) -> str:
    return f"{hours:,g} {'process-hours on this CPU' if law.on_cpu else 'GPU-hours'}"


def _budget(law: LawAnalysis, advice: Advice) -> str:
    videos = f"these {advice.videos:,.0f}" if advice.gain else f"{advice.videos:,.0f} of these"
    return f"With {videos} videos and {_hours(law, advice.hours)}"


def _scope(law: LawAnalysis) -> list[str]:
    """Why the advice stays within the fitted runs, and which budgets therefore get none."""
    if law.has_passed:
        return []
    return [
        "The law has not passed its test, so it advises only within the measured parameters, steps "
        f"and videos. To pass, it must forecast all seeds of the withheld run within "
        f"{LARGEST_ERROR:.0%} on average, and with at most half of the trivial forecast's error.",
        *(
            f"There is no advice for {_hours(law, hours)}, since every measured run costs more."
            for hours in law.too_small
        ),
    ]


def _advice(law: LawAnalysis, advice: Advice) -> str:
    said = (
        f"{_budget(law, advice)}, train {ranged(advice.parameters, count, ' parameters')} for "
        f"{ranged(advice.steps, count, ' steps')}, which should reach a loss of "
        f"{ranged(advice.loss, digits)}."
    )
    if advice.used < 0.9 * advice.hours:
        why = "would overfit" if advice.gain else "would overfit, or leave the measured range"
        said += f" That takes only {advice.used:.2g} of the hours; more steps {why}."
    if advice.gain:
        gain = ranged(advice.gain, percent)
        said += f" Twice the videos would lower that by {gain}. {_reach(advice)}"
    return (
        f"{said} The nearest network that can be built has width {advice.width:,}, and gets "
        f"{advice.built_steps:,} steps."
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
    times = law.design.withheld_length
    longer = f", {times} times the steps" if times > 1 else ""
    said = (
        f"The withheld {forecast.model} has {forecast.parameters / parameters:.1f} times the "
        f"parameters{longer} and {forecast.videos / videos:.1f} times the videos of any fitted "
        f"run. Its forecast is {ranged(forecast.loss, digits)} at {forecast.steps:,} steps"
        f"{'' if forecast.identified else ', from a law that was not identified'}."
    )
    other = forecast.fitted_runs != runs_digest(law.runs)
    notes = ["The forecast was made from other runs than those that are fitted here."] * other
    if not runs:
        return [f"{said} Commit it, then repeat the command with withheld=true.", *notes]
    result = mean_loss(runs)
    error = forecast.loss.value / result - 1
    trivial = mean_loss(law.largest)
    aim = "meets" if abs(error) <= AIM * abs(trivial / result - 1) else "misses"
    mistuned = _mistuned(law)
    verdict = "" if mistuned else f", so the law {aim} the aim of half that error"
    if pca := runs[0].chosen.values.get(PCA):
        notes.insert(0, f"As a forecast, the PCA's {digits(pca)} is {off_by(pca / result - 1)}.")
    steps = sorted({int(run.chosen.arm[STEPS]) for run in runs})
    inside = "inside" if forecast.loss.low <= result <= forecast.loss.high else "outside"
    within = f", and the result is {inside} its interval" if forecast.loss.high < math.inf else ""
    return [
        *mistuned,
        f"{said} The result of {len(runs)} of {law.seeds} seeds is {digits(result)} at "
        f"{listed([f'{one:,}' for one in steps])} steps. The forecast is {off_by(error)}{within}. "
        f"The trivial forecast, the largest fitted run's {digits(trivial)}, is "
        f"{off_by(trivial / result - 1)}{verdict}.",
        *notes,
    ]


def _mistuned(law: LawAnalysis) -> list[str]:
    if (rates := law.mistuned) is None:
        return []
    return [
        "The test of the forecast is inconclusive: the largest fitted run had a learning rate of "
        f"{rates[0]:g}, and the withheld run {rates[1]:g}. Their widths do not explain a factor of "
        f"{max(rates) / min(rates):.0f}, so one of them was probably mistuned, and the errors "
        "below say little about the law."
    ]


def ranged(estimate: Estimate, form: Callable[[float], str], noun: str = "") -> str:
    """A value and its ``noun`` for a sentence, with the interval if that is finite."""
    if not math.isfinite(estimate.high):
        return form(estimate.value) + noun
    ends = interval_words(form(estimate.low), form(estimate.high), level=LEVEL)
    return form(estimate.value) + noun + ends


def interval(estimate: Estimate, form: Callable[[float], str]) -> str:
    """``[low, high]``; empty if there is none."""
    if not math.isfinite(estimate.high):
        return ""
    return f"[{form(estimate.low)}, {form(estimate.high)}]"


def percent(share: float) -> str:
    """Format a fraction as a percentage with one decimal."""
    return f"{round(100 * share, 1) + 0.0:.1f}%".replace("-", "−")


def digits(value: float) -> str:
    """A loss, with the digits that a forecast within 1% needs."""
    return f"{value:.4g}"


def count(value: float) -> str:
    """Format a number of parameters or steps with two significant digits, such as 1.2M."""
    rounded = float(f"{value:.2g}")
    for unit, letter in ((1e9, "B"), (1e6, "M")):
        if rounded >= unit:
            return f"{rounded / unit:,g}{letter}"
    return f"{rounded:,.0f}"
