"""The scores of a run, in the order of comparison tables."""

import re
from collections.abc import Callable
from dataclasses import replace

from pvvae.metrics import score_catalog
from pvvae.metrics.results import Value
from pvvae.report.tables.columns import INCEPTION_SCORES
from pvvae.report.tables.scores import (
    GENERATION,
    REBUILDING,
    RECONSTRUCTION,
    TRAINING,
    Found,
    Score,
    at,
    counts_of,
    declared,
    held_out,
    measured,
    metric,
    number,
    plain_number,
    timed,
)


def against_repeating(found: Found) -> float | None:
    """Prediction error over that of repeating the last observed frame, less one: below 0 wins."""
    predicted = number(found, RECONSTRUCTION, "predicted_mse")
    repeated = number(found, RECONSTRUCTION, "repeated_mse")
    return predicted / repeated - 1.0 if predicted is not None and repeated else None


def above_mean_frame(found: Found) -> float | None:
    """PSNR in dB over that of showing the training set's mean frame."""
    psnr = number(found, RECONSTRUCTION, "psnr")
    mean = number(found, RECONSTRUCTION, "mean_frame_psnr")
    return psnr - mean if psnr is not None and mean is not None else None


def latent_of(found: Found) -> str:
    """The latent shape ``tTsScC`` that an evaluation or a timing recorded; empty without one."""
    shapes = (at(source, "latent")(found) for source in (RECONSTRUCTION, REBUILDING, TRAINING))
    return next((shape for shape in shapes if isinstance(shape, str)), "")


def compression(found: Found) -> float | None:
    """Pixel values for each latent value, on long clips."""
    shape = re.fullmatch(r"t(\d{1,6})s(\d{1,6})c([1-9]\d{0,6})", latent_of(found))
    if shape is None:
        return None
    time, space, channels = map(int, shape.groups())
    return 3 * time * space**2 / channels


def _computed(name: str, compute: Callable[[Found], float | None]) -> Score:
    """A column of ``score_catalog.DERIVED``."""

    def read(found: Found) -> Value | None:
        value = compute(found)
        return None if value is None else Value(value=value)

    return declared(score_catalog.DERIVED[name], RECONSTRUCTION, read)


def _of_frames(name: str) -> tuple[Score, ...]:
    """A measure of reconstructions, and what was seen and predicted of predictions."""
    whole = measured(RECONSTRUCTION, name)
    return (
        whole,
        *(
            replace(
                whole,
                title=f"{whole.title} of {kind} frames",
                read=metric(RECONSTRUCTION, f"{name}_{kind}"),
                parts=(name, "prediction"),
                unit=", ".join([*([whole.unit] if whole.unit else []), "future withheld"]),
            )
            for kind in ("observed", "predicted")
        ),
    )


def _latent_distance() -> Score:
    path = "latent_distance.adjacent_median"
    read = plain_number(RECONSTRUCTION, *path.split("."))
    return declared(score_catalog.SCORES[path], RECONSTRUCTION, read)


def _held_out_clips(found: Found) -> str:
    clips = at(GENERATION, "held_out_clips", "num")(found)
    return f"{clips} held-out clips" if clips else ""


SCORES = (
    *_of_frames("psnr"),
    *(measured(RECONSTRUCTION, name) for name in ("psnr_nontrivial", "pca_psnr", "psnr_over_pca")),
    _computed("above_mean_frame", above_mean_frame),
    *_of_frames("ssim"),
    *_of_frames("lpips"),
    measured(RECONSTRUCTION, "rfvd"),
    measured(RECONSTRUCTION, "tfvd"),
    *(measured(RECONSTRUCTION, name) for name in score_catalog.ARTEFACTS),
    measured(RECONSTRUCTION, "predicted_mse"),
    measured(RECONSTRUCTION, "repeated_mse"),
    _computed("against_repeating", against_repeating),
    measured(RECONSTRUCTION, "moving_error_ratio"),
    measured(RECONSTRUCTION, "predicted_motion_explained"),
    measured(RECONSTRUCTION, "position_error"),
    _latent_distance(),
    *(measured(GENERATION, name) for name in score_catalog.BALL_SCORES),
    measured(GENERATION, "fvd"),
    replace(measured(GENERATION, "held_out_fvd"), beside=_held_out_clips),
    replace(measured(GENERATION, "kvd"), beside=counts_of(GENERATION)),
    measured(GENERATION, "motion_distance"),
    *(measured(GENERATION, name) for name in INCEPTION_SCORES),
    replace(_computed("compression", compression), beside=latent_of),
    measured(RECONSTRUCTION, "parameters"),
    timed(RECONSTRUCTION, "encode_seconds"),
    timed(RECONSTRUCTION, "decode_seconds"),
    timed(REBUILDING, "ispeed"),
    timed(REBUILDING, "imem"),
    timed(TRAINING, "tspeed"),
    timed(TRAINING, "tmem"),
)
HELD_OUT = tuple(held_out(name) for name in score_catalog.HELD_OUT)
"""Scores of a training run that was named itself: values on its held-out clips."""
