"""A law's forecast of its withheld run: a small file that is written before that run begins."""

import hashlib
import math
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import fmean

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.files import write_json
from pvvae.study.answers.law_runs import LawRun
from pvvae.study.outcomes import plain_name
from pvvae.study.spec.law_study import ALL_VIDEOS, BRANCH, LawDesign
from pvvae.study.statistics.training_law import EXPONENTS, SCALES, Estimate, FittedLaw


@dataclass(frozen=True, kw_only=True)
class Forecast:
    """What the law expects of the withheld run, as a mean over its seeds."""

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
    losses = dict(zip(lengths, fitted.law.loss(parameters, tokens, videos), strict=True))
    noise = fitted.error / math.sqrt(len({point.seed for point in fitted.points}))
    return Forecast(
        model=design.withheld,
        parameters=parameters,
        videos=videos,
        steps=min(losses, key=losses.__getitem__),
        loss=fitted.positive(lambda law: law.loss(parameters, tokens, videos).min(), noise=noise),
        by_steps={str(steps): float(loss) for steps, loss in losses.items()},
        law=dict(zip((*SCALES, *EXPONENTS), fitted.law.values, strict=True)),
        identified=identified,
        fitted_runs=runs_digest(runs),
    )


def runs_digest(runs: Sequence[LawRun]) -> str:
    """The same for the same runs, wherever they lie."""
    names = sorted(Path(one.runs.get(BRANCH, "")).name for run in runs for one in run.lengths)
    return hashlib.sha256("\n".join(names).encode()).hexdigest()[:16]


def write_forecast(path: Path, forecast: Forecast) -> None:
    """Write it as JSON, in which an end of the interval that is unknown is null."""
    loss = {k: v if math.isfinite(v) else None for k, v in asdict(forecast.loss).items()}
    write_json(path, asdict(forecast) | {"loss": loss} | formats.stamp())


def read_forecast(path: Path) -> Forecast | None:
    """The forecast in ``path``; None if there is no such file.

    Raises:
        ConfigError: if it is damaged.
    """
    if not path.is_file():
        return None
    with expected_form(path):
        plain = formats.check(read_object(path), path)
        loss, by_steps = plain["loss"], plain["by_steps"]
        high = math.inf if loss["high"] is None else float(loss["high"])
        if not 0 < float(loss["value"]) < math.inf:
            raise ValueError("loss.value must be above 0")
        return Forecast(
            model=str(plain["model"]),
            parameters=int(plain["parameters"]),
            videos=int(plain["videos"]),
            steps=int(plain["steps"]),
            loss=Estimate(float(loss["value"]), float(loss["low"]), high),
            by_steps={steps: float(by_steps[steps]) for steps in sorted(by_steps, key=int)},
            law={name: float(value) for name, value in plain["law"].items()},
            identified=bool(plain["identified"]),
            fitted_runs=str(plain["fitted_runs"]),
        )
