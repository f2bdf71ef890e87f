"""Everything that a study's outcomes say about one joint law."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from pvvae.study.answers.law_advice import Advice, advise, pace_of
from pvvae.study.answers.law_forecast import Forecast, forecast_path, read_forecast
from pvvae.study.answers.law_misfit import Misfit, misfit_of
from pvvae.study.answers.law_next_runs import NextRuns, next_runs
from pvvae.study.answers.law_runs import LawRun, law_runs
from pvvae.study.outcomes import Outcome
from pvvae.study.spec.law_study import ALL_VIDEOS, FEWEST, LawDesign, LawStudy
from pvvae.study.statistics.training_law import (
    EXPONENTS,
    SCALES,
    Estimate,
    FittedLaw,
    TrainingLaw,
    fit_training_law,
)

AXES = {"parameters": "alpha", "steps": "beta", "videos": "gamma"}
"""What the loss should fall with, and the exponent of each."""
SMALLEST_FALL = 0.005
"""Share of the loss that counts as no effect. Ours: a fit is never exactly flat."""
BUDGETS = (1, 10, 100)
"""Budgets to advise on, in multiples of the costliest fitted run, unless ``hours`` names some."""


@dataclass(frozen=True, kw_only=True)
class LawAnalysis:
    """One law; without ``fitted`` while too few runs have finished."""

    design: LawDesign
    runs: Sequence[LawRun]
    planned: int
    """Number of the runs to fit."""
    withheld: Sequence[LawRun]
    seeds: int
    forecast: Forecast | None
    fitted: FittedLaw | None = None
    values: dict[str, Estimate]
    """The law's scales and exponents."""
    falls: dict[str, Estimate]
    """For each of ``AXES``, the share by which the loss falls over its fitted range."""
    misfit: Misfit | None = None
    advice: Sequence[Advice] = ()
    """Only of a law that is identified."""
    next_runs: NextRuns | None = None
    """Only of one that is not, although all its runs have finished."""

    @property
    def sound(self) -> list[LawRun]:
        """The runs that have not diverged at their chosen length."""
        diverged = self.fitted.diverged if self.fitted else ()
        return [run for run in self.runs if run.point(run.chosen) not in diverged]

    @property
    def flat(self) -> list[str]:
        """Those of ``AXES`` with which the loss is not shown to fall."""
        return [axis for axis, fall in self.falls.items() if not fall.low > SMALLEST_FALL]

    @property
    def loose(self) -> list[str]:
        """Those whose exponent is not determined."""
        counts = self.counts
        return [
            axis
            for axis, name in AXES.items()
            if not self.values[name].low > 0 or counts[axis] < min(FEWEST.values())
        ]

    @property
    def counts(self) -> dict[str, int]:
        """The different values of each of ``AXES`` among the runs."""
        return {
            "parameters": len({run.size for run in self.runs}),
            "steps": max((len(run.fitted) for run in self.runs), default=0),
            "videos": len({run.videos for run in self.runs}),
        }

    @property
    def identified(self) -> bool:
        """Whether the runs determine how the loss falls with each of ``AXES``."""
        return self.fitted is not None and not (self.flat or self.loose)

    @property
    def on_cpu(self) -> bool:
        """Whether its hours are those of processes on a CPU."""
        machines = {one for run in self.runs for one in run.chosen.machine.split("; ")}
        return all(not one or "CPU" in one for one in machines)


def analyse_law(study: LawStudy, design: LawDesign, outcomes: Sequence[Outcome]) -> LawAnalysis:
    """Fit the law to all its finished runs but the withheld ones.

    Raises:
        ConfigError: if its forecast's file is damaged.
    """
    runs = law_runs(design, outcomes)
    found = LawAnalysis(
        design=design,
        runs=runs,
        planned=(len(design.models) - 1) * (len(design.videos) - 1) * len(study.seeds),
        withheld=law_runs(design, outcomes, withheld=True),
        seeds=len(study.seeds),
        forecast=read_forecast(forecast_path(Path(study.folder), design)),
        values={},
        falls={},
    )
    if min(found.counts.values()) < 2:
        return found
    fitted = fit_training_law([run.point(one) for run in runs for one in run.fitted])
    found = replace(
        found,
        fitted=fitted,
        misfit=misfit_of(fitted),
        values={name: _value(fitted, name) for name in (*SCALES, *EXPONENTS)},
        falls={axis: _fall(fitted, number) for number, axis in enumerate(AXES)},
    )
    weak = {axis: name for axis, name in AXES.items() if axis in found.flat + found.loose}
    if weak and fitted.left_out and len(runs) >= found.planned:
        return replace(found, next_runs=next_runs(study, design, runs, fitted, weak))
    if weak or (pace := pace_of(runs)) is None:
        return found
    budgets = study.hours or [float(f"{times * pace.longest:.2g}") for times in BUDGETS]
    videos = runs[0].chosen.data[ALL_VIDEOS]
    advice = [advise(fitted, pace, design, runs, hours=hours, videos=videos) for hours in budgets]
    return replace(found, advice=advice)


def _value(fitted: FittedLaw, name: str) -> Estimate:
    found = fitted.estimate(lambda law: law[name])
    return replace(found, low=max(found.low, 0.0))


def _fall(fitted: FittedLaw, axis: int) -> Estimate:
    """From the smallest fitted value of one axis to the largest, with the others at theirs."""
    least = min((p.parameters, p.tokens, p.videos)[axis] for p in fitted.points)

    def fall(law: TrainingLaw) -> float:
        def within(parameters: float, tokens: float, videos: float) -> float:
            """The loss of a run that stops before it overfits."""
            best = max(law.best_tokens(parameters, videos), min(p.tokens for p in fitted.points))
            return float(law.loss(parameters, min(tokens, best), videos))

        smaller = [least if i == axis else most for i, most in enumerate(law.largest)]
        return 1 - within(*law.largest) / within(*smaller)

    return fitted.estimate(fall)
