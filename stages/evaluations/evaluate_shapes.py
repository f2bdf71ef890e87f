"""Measure the motion in generated clips of one moving shape, as a complement to FVD."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from arch.ranges import Several
from pvvae import distributed
from pvvae.denoiser.samples import find_samples, read_labels, read_sample
from pvvae.errors import ConfigError
from pvvae.evaluate.stage import finish_with_results
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.results import Results, Value
from pvvae.run.interface import Input, Interface
from pvvae.run.run import Run, RunConfig
from pvvae.toy.shapes import CLASSES
from pvvae.toy.tracking import Course, course_of


@Interface(inputs={"samples": Input("samples")}, output="scores", hardware="one_gpu")
@dataclass(frozen=True, kw_only=True)
class Config(RunConfig):
    """Samples of a denoiser that was trained on clips of ``pvvae data shapes``."""

    samples: str
    """Run folder of stage generate."""
    num: Several = 1024
    """Number of generated samples in which the shape is tracked. The default is half the number in
    section 4.1, and estimates a rate of 90% to within 2%."""


def run(config: Config) -> None:
    """Track the shape in every sample, and write RUN/results.json."""
    with Run(config, stage="evaluate_shapes") as record:
        if record.finished:
            return
        folder = Path(config.samples)
        paths, _ = find_samples(folder, num=config.num)
        asked = _asked(folder)[: config.num]
        # A thousand clips take two seconds, so one process follows them all.
        courses = [course_of(read_sample(path)) for path in paths] if distributed.is_main() else []
        results = Results(
            metrics=_metrics(courses, asked, seed=config.seed),
            protocol={"course": "centre of gravity over the ground, means of fifths of a clip"},
            counts={"samples": config.num},
            seeds={"intervals": config.seed},
        )
        finish_with_results(record, results, kind="shapes", done={"clips": config.num})


def _asked(folder: Path) -> Sequence[str]:
    """The direction that each sample was conditioned on.

    Raises:
        ConfigError: if the labels are not directions.
    """
    labels = [label or "" for label in read_labels(folder)]
    if not labels or not set(labels) <= set(CLASSES):
        raise ConfigError(
            f"samples: {folder} has no samples of moving shapes, whose classes are "
            f"{', '.join(CLASSES)}; train Latte on clips of `pvvae data shapes`"
        )
    return labels


def _metrics(
    courses: Sequence[Course | None], asked: Sequence[str], *, seed: int
) -> Mapping[str, Value]:
    """Means over samples. Direction and speed use only those whose shape can be tracked."""
    pairs = [(course, way) for course, way in zip(courses, asked, strict=False)]
    seen = [(course, way) for course, way in pairs if course is not None]
    angles = [course.off(way) for course, way in seen]
    speeds = [course.speed_error(way) for course, way in seen]
    found = {
        "followed": [float(course is not None) for course in courses],
        "right_way": [float(course is not None and course.way == way) for course, way in pairs],
        "degrees_off": [angle for angle in angles if angle is not None],
        "speed_error": [error for error in speeds if error is not None],
        "unsteadiness": [course.unsteadiness for course, _ in seen],
    }
    return {name: _mean(values, seed=seed) for name, values in found.items()}


def _mean(values: Sequence[float], *, seed: int) -> Value:
    if not values:
        return Value(value=None)
    return Value(value=float(np.mean(values)), interval=mean_interval(values, seed=seed))
