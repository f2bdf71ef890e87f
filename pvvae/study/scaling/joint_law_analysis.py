"""What a study's outcomes say about a joint law: its fit, advice, forecast and next runs."""

import hashlib
import itertools
import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import asdict, astuple, dataclass, replace
from fractions import Fraction
from functools import cache
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np
from scipy.optimize import nnls
from scipy.special import fdtrc

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.files import write_json
from pvvae.study.outcomes import Outcome, plain_name, size_of
from pvvae.study.scaling.joint_law import (
    EXPONENTS,
    SCALES,
    Estimate,
    FittedLaw,
    LawPoint,
    TrainingLaw,
    fit_training_law,
)
from pvvae.study.scaling.power_law import different_sizes, has_enough_sizes, most_drawn
from pvvae.study.scaling.power_law_analysis import LARGE_FALL
from pvvae.study.scaling.solver import LARGEST_EXPONENT
from pvvae.study.spec.entries import fractions
from pvvae.study.spec.law_study import (
    ALL_VIDEOS,
    BRANCH,
    FEWEST,
    LOSS,
    MODEL,
    STEPS,
    TRUNK,
    VALIDATION,
    VIDEOS,
    LawDesign,
    LawStudy,
    ModelSize,
)
from pvvae.study.spec.variations import built_width, scaled_rate, width_of

# --- Finished runs


@dataclass(frozen=True, kw_only=True)
class LawRun:
    """One model on one share of the videos with one seed, at all lengths."""

    size: ModelSize
    lengths: tuple[Outcome, ...]
    """The outcome at each training length, shortest first."""

    @property
    def chosen(self) -> Outcome:
        """The length with the lowest validation loss."""
        return min(self.lengths, key=lambda outcome: outcome.values[VALIDATION])

    @property
    def videos(self) -> float:
        """The distinct videos that it was given."""
        return self.chosen.data["videos"]

    @property
    def start(self) -> float | None:
        """The held-out loss at step 0."""
        return dict(self.chosen.curves.get(LOSS, ())).get(0.0)

    @property
    def fitted(self) -> tuple[Outcome, ...]:
        """The lengths up to one past the chosen one, which shows where overfitting begins.

        The law is not meant for a network that has long memorised its videos.
        """
        return self.lengths[: self.lengths.index(self.chosen) + 2]

    def point(self, outcome: Outcome) -> LawPoint:
        """Convert the outcome at one of its lengths into a point for the fit."""
        return LawPoint(
            parameters=self.size.parameters,
            tokens=outcome.data["tokens"],
            videos=size_of(outcome, "videos") or outcome.data["videos"],
            seed=outcome.seed,
            loss=outcome.values[LOSS],
            steps=int(outcome.arm[STEPS]),
        )


def law_runs(
    design: LawDesign, outcomes: Sequence[Outcome], *, withheld: bool = False
) -> list[LawRun]:
    """The fitted or the withheld runs that have a valid outcome at every length."""
    arms = [dict(arm) for arm in design.arms if (arm[MODEL] == design.withheld) == withheld]
    found: dict[tuple[str, str, int], list[Outcome]] = {}
    valid = (one for one in outcomes if dict(one.arm) in arms and _is_valid(one))
    for one in sorted(valid, key=lambda one: (arms.index(dict(one.arm)), one.seed)):
        found.setdefault((one.arm[MODEL], one.arm[VIDEOS], one.seed), []).append(one)
    return [
        LawRun(size=design.models[model], lengths=tuple(lengths))
        for (model, _, _), lengths in found.items()
        if tuple(int(one.arm[STEPS]) for one in lengths) == design.lengths_of(model)
    ]


def _is_valid(outcome: Outcome) -> bool:
    losses = (outcome.values.get(name, math.nan) for name in (LOSS, VALIDATION))
    return not (outcome.failed or outcome.stale) and all(0 < loss < math.inf for loss in losses)


# --- Advice for a compute budget

SIZES = np.geomspace(1e-2, 1e4, 1500)
"""The parameters that are considered, relative to the largest fitted model."""


@dataclass(frozen=True, kw_only=True)
class Pace:
    """What training cost on the study's machine: hours per token, linear in the parameters."""

    fixed: float
    per_parameter: float
    tokens_per_step: float
    longest: float
    """Hours of the costliest fitted run."""


@dataclass(frozen=True, kw_only=True)
class Advice:
    """The recommended model size and training length for a compute budget and number of videos."""

    hours: float
    videos: float
    parameters: Estimate
    steps: Estimate
    width: int
    """Width of the nearest network that can be built."""
    built_steps: int
    """The best length of that network within the budget."""
    rate: float
    """Its learning rate."""
    used: float
    """Hours that it takes: less than the budget if it would overfit."""
    loss: Estimate
    gain: Estimate | None
    """Share of the loss that twice the videos remove, within the same budget. It always
    extrapolates, so only a law that has passed its test gives it."""
    beyond: dict[str, float]
    """Ratios of parameters, steps and videos to the nearest fitted value; 1 within the range."""


def pace_of(runs: Sequence[LawRun]) -> Pace | None:
    """Fit the training time per token to the runs' timings; None if they were not timed."""
    timed = [(run, run.lengths[-1]) for run in runs if run.lengths[-1].hours.get(LOSS)]
    hours = np.array([max(one.hours[LOSS])[0] for _, one in timed])
    if not timed or hours.min() <= 0:
        return None
    tokens = np.array([one.data["tokens"] for _, one in timed])
    sizes = np.array([run.size.parameters for run, _ in timed], float)
    terms = np.column_stack([tokens, tokens * sizes]) / hours[:, None]
    units = terms.mean(axis=0)
    fixed, slope = nnls(terms / units, np.ones(len(timed)))[0] / units
    return Pace(
        fixed=float(fixed),
        per_parameter=float(slope),
        tokens_per_step=float(tokens.sum() / sum(one.data["steps"] for _, one in timed)),
        longest=float(hours.max()),
    )


def advise(
    fitted: FittedLaw,
    pace: Pace,
    design: LawDesign,
    runs: Sequence[LawRun],
    *,
    hours: float,
    has_passed: bool,
) -> Advice | None:
    """Recommend the model size and steps with the lowest predicted loss within ``hours``.

    Unless the law ``has_passed`` its test, parameters, steps and videos stay within the fitted
    range, and there is no advice for a budget that is too small for that.
    """
    amounts = np.array([(p.parameters, p.tokens, p.videos) for p in fitted.points])
    least, most = amounts.min(axis=0), amounts.max(axis=0)
    low, high = (np.zeros(3), np.full(3, math.inf)) if has_passed else (least, most)

    def affordable(parameters: Any) -> Any:
        return hours / (pace.fixed + pace.per_parameter * parameters)

    def tokens_for(law: TrainingLaw, parameters: Any, videos: float) -> Any:
        useful = np.clip(law.best_tokens(parameters, videos), low[1], high[1])
        return np.minimum(affordable(parameters), useful)

    sizes = np.unique(np.clip(SIZES * fitted.law.largest[0], low[0], high[0]))
    if not len(sizes := sizes[affordable(sizes) >= low[1]]):
        return None

    @cache
    def best(law: TrainingLaw, videos: float) -> tuple[float, float, float]:
        """The optimal parameter and token counts within the budget, and their predicted loss."""
        tokens = tokens_for(law, sizes, videos)
        losses = law.loss(sizes, tokens, videos)
        at = int(np.argmin(losses))
        return float(sizes[at]), float(tokens[at]), float(losses[at])

    def amount(axis: int, unit: float) -> Estimate:
        found = fitted.positive(lambda law: best(law, videos)[axis])
        return Estimate(*(np.clip(astuple(found), low[axis], high[axis]) / unit).tolist())

    def gain(law: TrainingLaw) -> float:
        return 1 - best(law, 2 * videos)[2] / best(law, videos)[2]

    videos = float(min(runs[0].chosen.data[ALL_VIDEOS], high[2]))
    parameters, tokens, _ = best(fitted.law, videos)
    wanted = np.array([parameters, tokens, videos])
    beyond = wanted / np.clip(wanted, least, most)
    width = built_width(design.network, design.width_near(parameters))
    if not has_passed:
        widths = [run.size.width for run in runs]
        width = min(max(width, min(widths)), max(widths))
        if affordable(design.parameters_near(width)) < low[1]:  # it was rounded up
            width = max((one for one in widths if one < width), default=width)
    built = tokens_for(fitted.law, design.parameters_near(width), videos) / pace.tokens_per_step
    return Advice(
        hours=hours,
        videos=videos,
        parameters=amount(0, 1.0),
        width=width,
        built_steps=max(1, round(built)),
        rate=_rate(design, runs, width, max(1, built)),
        steps=amount(1, pace.tokens_per_step),
        used=tokens * (pace.fixed + pace.per_parameter * parameters),
        loss=fitted.positive(lambda law: best(law, videos)[2]),
        gain=fitted.estimate(gain) if has_passed else None,
        beyond=dict(zip(("parameters", "steps", "videos"), beyond.tolist(), strict=True)),
    )


def _rate(design: LawDesign, runs: Sequence[LawRun], width: int, steps: float) -> float:
    """The learning rate of a run by the law's formula, or else by a power law through the swept
    widths, with an exponent between -1 and 0."""
    swept = {run.size.width: one.rate for run in runs if (one := run.chosen.sweeps.get(TRUNK))}
    if design.rate_formula:
        rate = next(iter(swept.values()), design.unswept_rate)
        return scaled_rate(rate, design.rate_times(width, steps))
    if len(swept) < 2:
        return float(design.plain["optimizer"]["lr"])
    widths, rates = np.log(list(swept.items())).T
    slope = np.clip(np.polyfit(widths, rates, 1)[0], -1, 0)
    return float(f"{np.exp(rates.mean() + slope * (np.log(width) - widths.mean())):.2g}")


# --- The forecast of the withheld run


@dataclass(frozen=True, kw_only=True)
class Forecast:
    """The withheld run's expected loss, as a mean over seeds; it is stored before that run."""

    model: str
    parameters: int
    videos: int
    steps: int
    """The length that should be the best."""
    loss: Estimate
    """The held-out loss at the best length."""
    by_steps: dict[str, float]
    law: dict[str, float]
    identified: bool
    fitted_runs: str
    """Digest of the runs that the law was fitted to."""


def forecast_path(folder: Path, design: LawDesign) -> Path:
    """Where a study keeps the forecast of one law."""
    return folder / f"forecast-{plain_name(design.name)}.json"


def make_forecast(
    design: LawDesign, runs: Sequence[LawRun], fitted: FittedLaw, *, identified: bool
) -> Forecast:
    """The forecast from the fitted ``runs``. Its interval also covers the scatter of runs."""
    parameters = design.models[design.withheld].parameters
    videos = int(design.videos[-1] * int(runs[0].chosen.data[ALL_VIDEOS]))
    lengths = design.lengths_of(design.withheld)
    tokens = [
        design.withheld_length * fmean(run.lengths[i].data["tokens"] for run in runs)
        for i in range(len(lengths))
    ]
    # A run sees no more videos than it draws clips.
    seen = [min(videos, design.withheld_length * most_drawn(one)) for one in runs[0].lengths]
    losses = dict(zip(lengths, fitted.law.loss(parameters, tokens, seen), strict=True))
    noise = fitted.error / math.sqrt(len({point.seed for point in fitted.points}))
    return Forecast(
        model=design.withheld,
        parameters=parameters,
        videos=videos,
        steps=min(losses, key=losses.__getitem__),
        loss=fitted.positive(lambda law: law.loss(parameters, tokens, seen).min(), noise=noise),
        by_steps={str(steps): float(loss) for steps, loss in losses.items()},
        law=dict(zip((*SCALES, *EXPONENTS), fitted.law.values, strict=True)),
        identified=identified,
        fitted_runs=runs_digest(runs),
    )


def runs_digest(runs: Sequence[LawRun]) -> str:
    """A digest of the runs' folder names, which stays the same when the study is moved."""
    names = sorted(Path(one.runs.get(BRANCH, "")).name for run in runs for one in run.lengths)
    return hashlib.sha256("\n".join(names).encode()).hexdigest()[:16]


def write_forecast(path: Path, forecast: Forecast) -> None:
    """Write it as JSON."""
    write_json(path, asdict(forecast) | {"loss": plain_loss(forecast.loss)} | formats.stamp())


def plain_loss(loss: Estimate) -> dict[str, float | None]:
    """A forecast loss as JSON data, in which an unknown end of the interval is null."""
    return {key: value if math.isfinite(value) else None for key, value in asdict(loss).items()}


def stored_loss(plain: Mapping[str, Any]) -> Estimate:
    """The inverse of :func:`plain_loss`; call it within ``expected_form``."""
    if not 0 < float(plain["value"]) < math.inf:
        raise ValueError("loss.value must be above 0")
    high = math.inf if plain["high"] is None else float(plain["high"])
    return Estimate(float(plain["value"]), float(plain["low"]), high)


def read_forecast(path: Path) -> Forecast | None:
    """The forecast in ``path``; None if there is no such file.

    Raises:
        ConfigError: if it is damaged.
    """
    if not path.is_file():
        return None
    with expected_form(path):
        plain = formats.check(read_object(path), path)
        by_steps = plain["by_steps"]
        return Forecast(
            model=str(plain["model"]),
            parameters=int(plain["parameters"]),
            videos=int(plain["videos"]),
            steps=int(plain["steps"]),
            loss=stored_loss(plain["loss"]),
            by_steps={steps: float(by_steps[steps]) for steps in sorted(by_steps, key=int)},
            law={name: float(value) for name, value in plain["law"].items()},
            identified=bool(plain["identified"]),
            fitted_runs=str(plain["fitted_runs"]),
        )


AIM = 0.5
"""Error that a forecast should stay within, as a share of the trivial forecast's. Ours."""
LARGEST_ERROR = 0.02
"""The relative error of its forecast up to which a law may advise beyond its runs. Ours."""
RATE_GAP = 4
"""Factor between two swept learning rates, beyond the ratio of the widths, that marks one of them
as mistuned. Ours: it is two steps of the default grid."""


def mean_loss(runs: Sequence[LawRun]) -> float:
    """The mean held-out loss of some runs, each at its chosen length."""
    return fmean(run.chosen.values[LOSS] for run in runs)


# --- Lack of fit

SIGNIFICANCE = 0.01
"""The significance level of the lack-of-fit test. Ours: it is strict, since runs that share videos
or initial weights are not quite independent."""


@dataclass(frozen=True, kw_only=True)
class Misfit:
    """An F test of the law's errors against the differences between seeds."""

    ratio: float
    """Root mean square of the errors, over what the seeds' scatter alone would give."""
    p: float

    @property
    def is_seen(self) -> bool:
        """Whether the law's form does not describe the runs."""
        return self.p < SIGNIFICANCE


def misfit_of(fitted: FittedLaw) -> Misfit | None:
    """Test the law for lack of fit; None unless some runs differ only in their seed."""
    cells: dict[tuple[float, float, int], list[float]] = defaultdict(list)
    for point in fitted.points:
        expected = fitted.law.loss(point.parameters, point.tokens, point.videos)
        length = point.steps or round(point.tokens)
        cells[point.parameters, point.videos, length].append(math.log(point.loss / expected))
    repeated = {cell: errors for cell, errors in cells.items() if len(errors) > 1}
    within = sum(len(errors) * float(np.var(errors)) for errors in repeated.values())
    if not within:
        return None
    between = sum(len(errors) * float(np.mean(errors)) ** 2 for errors in repeated.values())
    others = sum(map(len, repeated.values())) / len(repeated) - 1
    # The lengths of a run share most of their training, so they count as one.
    runs = len({cell[:2] for cell in repeated})
    f = between * others / within
    return Misfit(ratio=math.sqrt(f), p=float(fdtrc(runs, runs * others, f)))


def measured_falls(runs: Sequence[LawRun]) -> dict[str, list[float]]:
    """By axis and seed, the share by which the largest run's loss is below that of the run with
    the least of that axis alone."""
    found: dict[str, list[float]] = {"parameters": [], "steps": [], "videos": []}
    grid = {(run.chosen.seed, run.size.parameters, run.videos): run for run in runs}
    seeds, sizes, videos = (sorted({key[axis] for key in grid}) for axis in range(3))
    for seed in seeds:
        own = {(float(n), v): run for (s, n, v), run in grid.items() if s == seed}
        if (largest := own.get((sizes[-1], videos[-1]))) is None:
            continue
        ends = {"parameters": (sizes[0], videos[-1]), "videos": (sizes[-1], videos[0])}
        least = {axis: own[end].chosen for axis, end in ends.items() if end in own}
        for axis, outcome in (least | {"steps": largest.lengths[0]}).items():
            found[axis].append(1 - largest.chosen.values[LOSS] / outcome.values[LOSS])
    return found


# --- Further runs that should identify the law

MOST_SEEDS = 10
"""The most seeds to recommend. Ours: beyond that, larger runs are a better use of the time."""


@dataclass(frozen=True, kw_only=True)
class NextRuns:
    """How to extend a study."""

    words: tuple[str, ...]
    """The arguments to add to the study's command."""
    runs: int
    """Trainings that this adds to the law, without sweeps."""
    suffices: bool
    """Whether the intervals should then exclude zero, if the fitted exponents are right."""


def next_runs(
    study: LawStudy,
    design: LawDesign,
    runs: Sequence[LawRun],
    fitted: FittedLaw,
    weak: Mapping[str, str],
) -> NextRuns:
    """Propose more runs: a smaller value on each ``weak`` axis, and enough seeds to fit it.

    Smaller values cost least, and keep the withheld run as far away as it was.
    """
    entry, points = study.laws[design.name], fitted.points
    tokens = [one.data["tokens"] for one in runs[0].lengths]
    before = [sorted({p.parameters for p in points}), tokens, sorted({p.videos for p in points})]
    after, lists = [list(values) for values in before], dict[str, list[Fraction]]()
    widths, lengths = fractions("", entry.widths), fractions("", entry.lengths)
    narrower = built_width(design.network, float(widths[0]) / 2 * (width_of(design.network) or 0))
    if "parameters" in weak and narrower < min(size.width for size in design.models.values()):
        lists["widths"] = [widths[0] / 2, *widths]
        after[0].append(design.parameters_near(narrower))
    if "steps" in weak and design.lengths[0] >= 4:
        lists["lengths"] = [lengths[0] / 2, *lengths]
        after[1].append(tokens[0] / 2)
    fewer = int(design.videos[0] / 3 * int(runs[0].chosen.data[ALL_VIDEOS]))
    if "videos" in weak and fewer:
        lists["videos"] = [design.videos[0] / 3, *design.videos[:-1]]
        after[2].append(fewer)

    now, then = (
        fitted.law.variances(np.array(list(itertools.product(*grid)))) for grid in (before, after)
    )

    def seeds_for(name: str) -> float:
        one = fitted.estimate(lambda law: law[name])
        reach = (one.high - one.value) / max(one.value, 1e-9)
        return len(study.seeds) * reach**2 * then[name] / now[name]

    needed, have = max(map(seeds_for, weak.values())), len(study.seeds)
    suffices = bool(needed <= MOST_SEEDS)
    seeds = max(math.ceil(needed) if suffices else have + 1, have + (not lists))
    words = [f"laws.{design.name}.{k}=[{','.join(map(str, v))}]" for k, v in lists.items()]
    if seeds > have:
        more = range(max(study.seeds) + 1, max(study.seeds) + 1 + seeds - have)
        words.append(f"seeds=[{','.join(map(str, (*study.seeds, *more)))}]")
    anew = "lengths" in lists  # finished runs have no checkpoint to branch from so early
    return NextRuns(
        words=(*words, *["--rerun"] * anew),
        runs=len(after[0]) * len(after[2]) * seeds - (0 if anew else len(runs)),
        suffices=suffices,
    )


# --- The whole analysis

AXES = {"parameters": "alpha", "steps": "beta", "videos": "gamma"}
"""What the loss should fall with, and the exponent of each."""
SMALLEST_FALL = 0.005
"""Share of the loss that counts as no effect. Ours: a fit is never exactly flat."""
BUDGETS, BUDGETS_WITHIN = (1, 10, 100), (0.25, 0.5, 1)
"""Budgets to advise on, in multiples of the costliest fitted run, unless ``hours`` names some: for
a law that has passed its test, and for any other."""


@dataclass(frozen=True, kw_only=True)
class LawAnalysis:
    """The analysis of one joint law; ``fitted`` is None while too few runs have finished."""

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
    """One recommendation for each budget; empty unless the law is identified."""
    too_small: Sequence[float] = ()
    """The budgets without advice, since no run within the fitted range is so cheap."""
    next_runs: NextRuns | None = None
    """The runs to add, if all have finished and the law is still not identified."""

    @property
    def sound(self) -> list[LawRun]:
        """The runs that have not diverged at their chosen length."""
        diverged = self.fitted.diverged if self.fitted else ()
        return [run for run in self.runs if run.point(run.chosen) not in diverged]

    @property
    def flat(self) -> list[str]:
        """Those of ``AXES`` with which neither the law nor every seed's loss clearly falls."""
        measured = measured_falls(self.sound)
        return [axis for axis in self._unshown if not min(measured[axis], default=0) >= LARGE_FALL]

    @property
    def _unshown(self) -> list[str]:
        """The axes along which the law's own fall is not clear; one seed gives only its value."""
        least = {a: f.low if math.isfinite(f.low) else f.value for a, f in self.falls.items()}
        return [axis for axis, fall in least.items() if not fall > SMALLEST_FALL]

    @property
    def loose(self) -> list[str]:
        """The axes whose exponent the runs do not determine, or which ends at its bound."""
        counts = self.counts
        return [
            axis
            for axis, name in AXES.items()
            if not self.values[name].low > 0
            or counts[axis] < min(FEWEST.values())
            or axis in self._unshown
            or self.values[name].value > 0.999 * LARGEST_EXPONENT
        ]

    @property
    def counts(self) -> dict[str, int]:
        """The number of distinct values of each of ``AXES`` among the runs."""
        return {
            "parameters": len({run.size for run in self.runs}),
            "steps": max((len(run.fitted) for run in self.runs), default=0),
            "videos": len(self.seen_videos),
        }

    @property
    def seen_videos(self) -> list[float]:
        """The different numbers of videos that the runs have seen at their greatest length."""
        return different_sizes(run.point(run.lengths[-1]).videos for run in self.runs)

    @property
    def is_cut_short(self) -> bool:
        """Whether the runs ended so early that they saw too few different numbers of videos."""
        given = different_sizes(run.videos for run in self.runs)
        return len(self.seen_videos) < len(given) and not has_enough_sizes(self.seen_videos)

    @property
    def identified(self) -> bool:
        """Whether the runs determine how the loss falls with each of ``AXES``."""
        return self.fitted is not None and not (self.flat or self.loose)

    @property
    def largest(self) -> list[LawRun]:
        """The runs of the widest fitted network on the most videos, one for each seed."""
        largest = max((run.size.parameters, run.videos) for run in self.sound)
        return [run for run in self.sound if (run.size.parameters, run.videos) == largest]

    @property
    def mistuned(self) -> tuple[float, float] | None:
        """The learning rates of the largest fitted and the withheld run, if they differ by more
        than their widths can explain."""
        fitted, withheld = self.largest[0], self.withheld[0]
        if not (TRUNK in fitted.chosen.sweeps and TRUNK in withheld.chosen.sweeps):
            return None
        rates = fitted.chosen.sweeps[TRUNK].rate, withheld.chosen.sweeps[TRUNK].rate
        is_near = max(rates) / min(rates) <= RATE_GAP * withheld.size.width / fitted.size.width
        return None if is_near else rates

    @property
    def has_passed(self) -> bool:
        """Whether all seeds of the withheld run have confirmed the stored forecast.

        The present fit has to forecast them as well, since runs may have been added or repeated.
        """
        if not (self.fitted and self.forecast) or len(self.withheld) < self.seeds or self.mistuned:
            return False
        result = mean_loss(self.withheld)
        allowed = min(LARGEST_ERROR, AIM * abs(mean_loss(self.largest) / result - 1))
        now = make_forecast(self.design, self.runs, self.fitted, identified=self.identified)
        return all(abs(one.loss.value / result - 1) <= allowed for one in (self.forecast, now))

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
    if min(found.counts.values()) < 2 or found.is_cut_short:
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
    has_passed = found.has_passed
    multiples = BUDGETS if has_passed else BUDGETS_WITHIN
    advice = {
        hours: advise(fitted, pace, design, runs, hours=hours, has_passed=has_passed)
        for hours in study.hours or [float(f"{times * pace.longest:.2g}") for times in multiples]
    }
    too_small = [hours for hours, one in advice.items() if one is None]
    return replace(found, advice=list(filter(None, advice.values())), too_small=too_small)


def _value(fitted: FittedLaw, name: str) -> Estimate:
    found = fitted.estimate(lambda law: law[name])
    return replace(found, low=max(found.low, 0.0))


def _fall(fitted: FittedLaw, axis: int) -> Estimate:
    """The relative fall of the loss over one axis's range, with the others at their largest."""
    least = min((p.parameters, p.tokens, p.videos)[axis] for p in fitted.points)

    def fall(law: TrainingLaw) -> float:
        def within(parameters: float, tokens: float, videos: float) -> float:
            """The loss of a run that stops before it overfits."""
            best = max(law.best_tokens(parameters, videos), min(p.tokens for p in fitted.points))
            return float(law.loss(parameters, min(tokens, best), videos))

        smaller = [least if i == axis else most for i, most in enumerate(law.largest)]
        return 1 - within(*law.largest) / within(*smaller)

    return fitted.estimate(fall)
