"""Forecasts for the amounts of data in ``answer.forecast``: their files, and their tests.

A forecast is stored once the runs of its curve have finished. When a row of that size is added to
the study, the row is not fitted. Its result is compared with the stored forecast, and with the
trivial forecast that more data changes nothing.
"""

import math
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from statistics import fmean

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.files import write_json
from pvvae.study.answers.doubts import curve_doubt
from pvvae.study.cells import Condition, cells_of
from pvvae.study.outcomes import Outcome, distinct_name, plain_name
from pvvae.study.scaling.joint_law import Estimate
from pvvae.study.scaling.joint_law_analysis import plain_loss, stored_loss
from pvvae.study.scaling.power_law import (
    Observation,
    grouped,
    has_enough_sizes,
    in_order,
    most_seen,
    seen_size,
)
from pvvae.study.scaling.power_law_analysis import forecast_at
from pvvae.study.spec.expansion import RUNS
from pvvae.study.spec.study import Study
from pvvae.study.wording import millions

SAME_SIZE = 0.05
"""The share by which a row's size may differ from the amount that it tests. Ours: users rarely know
the exact number of their training videos."""


@dataclass(frozen=True, kw_only=True)
class SizeForecast:
    """The expected loss of one curve with one amount of data, as a mean over seeds."""

    curve: str
    x: str
    y: str
    amount: float
    seen: float
    """How much of the amount a run can see in its steps. The forecast is for that much."""
    loss: Estimate
    trivial: float
    """The mean loss of the largest fitted size."""
    fitted: tuple[Observation, ...]
    """The runs that it was made from, by size and seed."""

    @property
    def file_name(self) -> str:
        """The name of its file in the study's folder."""
        return f"forecast-{plain_name(f'{self.curve} {self.y} {self.amount:.0f} {self.x}')}.json"


@dataclass(frozen=True, kw_only=True)
class ForecastTest:
    """A forecast, and the results of the row that tests it."""

    forecast: SizeForecast
    is_stored: bool
    """Whether it comes from a file. If not, it was made just now, and so tests nothing."""
    is_current: bool
    """Whether the runs that it was made from are still among the study's."""
    results: tuple[float, ...]
    """The loss of each finished seed at that size."""
    seen: float | None
    """The amount that those runs have seen."""

    @property
    def errors(self) -> tuple[float, float]:
        """The relative errors of the forecast and of the trivial forecast; they need results."""
        result = fmean(self.results)
        return self.forecast.loss.value / result - 1, self.forecast.trivial / result - 1


def has_size(outcome: Outcome, x: str, amount: float) -> bool:
    """Whether a run was given about this amount, even if it did not see or reach all of it."""
    if x == "parameters" and outcome.arm.get(x) == millions(amount):
        return True
    size = outcome.data.get(x, outcome.costs.get(x, math.nan))
    if x == "unique_samples":
        size /= min(outcome.data.get("epochs") or 1.0, 1.0)
    return abs(size / amount - 1) <= SAME_SIZE


def rows_of_size(rows: Sequence[Condition], x: str, amount: float) -> list[Condition]:
    """The rows that test a forecast for this amount."""
    return [row for row in rows if any(has_size(one, x, amount) for one in row.outcomes.values())]


def make_size_forecast(
    study: Study, curve: str, rows: Sequence[Condition], amount: float
) -> SizeForecast | None:
    """The forecast from the ``rows`` of a curve that have other sizes; None if they are too few."""
    answer = study.answer
    testing = rows_of_size(rows, answer.x, amount)
    rows = [row for row in rows if row not in testing]
    runs = in_order(grouped(rows, answer).get(curve, ()))
    if not has_enough_sizes(run.size for run in runs) or min(run.loss for run in runs) <= 0:
        return None
    seen = min(amount, most_seen(rows, answer.x))
    return SizeForecast(
        curve=curve,
        x=answer.x,
        y=answer.y,
        amount=amount,
        seen=seen,
        loss=_loss_at(runs, seen),
        trivial=fmean(run.loss for run in runs if run.size == runs[-1].size),
        fitted=tuple(runs),
    )


def _loss_at(runs: Sequence[Observation], size: float) -> Estimate:
    value, ends = forecast_at(runs, size)
    return Estimate(value, *(ends or (0.0, math.inf)))


def forecast_tests(study: Study, curve: str, rows: Sequence[Condition]) -> list[ForecastTest]:
    """The stored forecasts of a curve, and those that are asked for but not stored, by amount.

    Raises:
        ConfigError: if a forecast's file is damaged.
    """
    answer, found = study.answer, []
    stored = {one.amount: one for one in stored_forecasts(study) if one.curve == curve}
    runs = set(grouped(rows, answer).get(curve, ()))
    for amount in sorted({*stored, *answer.forecast}):
        if forecast := stored.get(amount) or make_size_forecast(study, curve, rows, amount):
            testing = rows_of_size(rows, answer.x, amount)
            seen = seen_size(testing[0], answer.x) if testing else None
            if answer.x == "parameters" and seen:  # the same laws, at the size that was reached
                forecast = replace(forecast, seen=seen, loss=_loss_at(forecast.fitted, seen))
            test = ForecastTest(
                forecast=forecast,
                is_stored=amount in stored,
                is_current=set(forecast.fitted) <= runs,
                results=tuple(loss for row in testing for loss in row.values(answer.y).values()),
                seen=seen,
            )
            found.append(test)
    return found


def stored_forecasts(study: Study) -> list[SizeForecast]:
    """The forecasts in the study's folder that are about its ``answer.x`` and ``answer.y``.

    Raises:
        ConfigError: if one is damaged.
    """
    found = map(_read, sorted(Path(study.folder).glob("forecast-*.json")))
    return [one for one in found if one and (one.x, one.y) == (study.answer.x, study.answer.y)]


def _read(path: Path) -> SizeForecast | None:
    with expected_form(path):
        plain = formats.check(read_object(path), path)
        if "by_steps" in plain:  # the forecast of a joint law
            return None
        fitted = tuple(
            Observation(size=float(run["size"]), seed=int(run["seed"]), loss=float(run["loss"]))
            for run in plain["fitted"]
        )
        amount, seen, trivial = (float(plain[key]) for key in ("amount", "seen", "trivial"))
        if not (fitted and all(0 < value < math.inf for value in (amount, seen, trivial))):
            raise ValueError("amount, seen and trivial must be above 0, and fitted must list runs")
        return SizeForecast(
            curve=str(plain["curve"]),
            x=str(plain["x"]),
            y=str(plain["y"]),
            amount=amount,
            seen=seen,
            loss=stored_loss(plain["loss"]),
            trivial=trivial,
            fitted=fitted,
        )


def store_forecasts(study: Study, outcomes: Sequence[Outcome]) -> list[Path]:
    """Write the forecasts that ``answer.forecast`` asks for, and return the files that changed.

    Further seeds or sizes renew a forecast, but only until a run of its own size may have begun.

    Raises:
        ConfigError: if a stored forecast is damaged, or a file cannot be written.
    """
    answer, cells, written = study.answer, cells_of(study, outcomes), []
    if not answer.forecast or study.drawn.higher_is_better:
        return []
    stored = {(one.curve, one.amount): one for one in stored_forecasts(study)}
    may_have_begun = _has_open_runs(study, outcomes)
    for curve in filter(None, dict.fromkeys(answer.curve_of(cell.arm) for cell in cells)):
        rows = [cell for cell in cells if answer.curve_of(cell.arm) == curve]
        unfinished = [row for row in rows if len(row.sound) < len(row.seeds)]
        if unfinished and (may_have_begun or any(row.outcomes for row in unfinished)):
            continue
        if curve_doubt(curve, study, cells):
            continue
        # Rows that the study no longer lists count too, since their results are known.
        known = [one for one in outcomes if answer.curve_of(one.arm) in (curve, None)]
        for amount in answer.forecast:
            before = stored.get((curve, amount))
            if any(has_size(one, answer.x, amount) for one in known) or (before and may_have_begun):
                continue
            forecast = make_size_forecast(study, curve, rows, amount)
            if forecast and not (before and set(forecast.fitted) <= set(before.fitted)):
                written.append(path := _path(Path(study.folder), forecast))
                plain = asdict(forecast) | {"loss": plain_loss(forecast.loss)}
                write_json(path, plain | formats.stamp(), shared=True)
    return written


def _path(folder: Path, forecast: SizeForecast) -> Path:
    """A forecast's file. Of curves with one plain name, the first to be stored gets that."""
    plain = folder / forecast.file_name
    distinct = plain.with_stem(f"{plain.stem}-{distinct_name(forecast.curve)}")
    other = _read(plain) if plain.is_file() else None
    return distinct if distinct.is_file() or (other and other.curve != forecast.curve) else plain


def _has_open_runs(study: Study, outcomes: Sequence[Outcome]) -> bool:
    """Whether a run has begun that no outcome with values names, so that its size is unknown."""
    named = {Path(run).parts[-2:] for one in outcomes if one.values for run in one.runs.values()}
    folders = (Path(study.folder) / RUNS / stage for stage in {parts[0] for parts in named})
    begun = (run for folder in folders for run in folder.glob("[!.]*") if run.is_dir())
    return any(run.parts[-2:] not in named for run in begun) or any(o.failed for o in outcomes)
