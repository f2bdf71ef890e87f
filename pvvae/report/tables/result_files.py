"""Reading the scores of runs and of ``results.json`` files, in the order of comparison tables."""

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.config.reading import read_json
from pvvae.errors import ConfigError, prefixed, shown
from pvvae.metrics import score_catalog
from pvvae.metrics.results import Value
from pvvae.metrics.score_catalog import LABELS, are_labels
from pvvae.report.tables.paper import INCEPTION_SCORES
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

# --- Reading and validating results.json

OTHER_FORM = (
    "is not in this version's format (see pvvae/metrics/results.py); evaluate again in a new run "
    "folder"
)


def read_results(path: Path) -> dict[str, Any]:
    """Read and validate the results file of an evaluation or of ``pvvae metrics --json``.

    Raises:
        ConfigError: if the file is missing or is not a results file.
    """
    if not path.exists():
        raise ConfigError(f"{path}: no such results file")
    with prefixed(f"{path}: cannot be read as results"):
        data = read_json(path)
    if isinstance(data, dict):
        formats.check(data, path)
    if not _has_form(data):
        raise ConfigError(f"{path}: {OTHER_FORM}")
    for name, form in FORMS.items():
        if name in data and not form(data[name]):
            raise ConfigError(f"{path}: damaged: {name} is {shown(data[name])}")
    return dict(data)


def _is_number(data: Any) -> bool:
    return isinstance(data, int | float) and not isinstance(data, bool)


def _is_counted(data: Any) -> bool:
    return isinstance(data, Mapping) and all(
        value is None or _is_number(value) for value in data.values()
    )


DRAWN = ("psnr", "ssim", "lpips", "raw", "normalised")
"""The curves that the report plots; each must be a list if it is present."""


def _is_curves(data: Any) -> bool:
    return isinstance(data, Mapping) and all(
        all(one is None or _is_number(one) for one in value)
        if isinstance(value, list)
        else name not in DRAWN
        for name, value in data.items()
    )


def _is_prediction(data: Any) -> bool:
    """Whether it has the number of frames that the encoder saw, and curves over all frames."""
    if not isinstance(data, Mapping) or not isinstance(data.get("observed"), int):
        return False
    curves = data.get("curves", {})
    return _is_curves(curves) and data["observed"] > 0


def _is_protocol(data: Any) -> bool:
    """Whether the LPIPS network and the FVD features of a protocol are strings, where present."""
    named = {"lpips": "network", "fvd": "features"}
    return isinstance(data, Mapping) and all(
        isinstance(data[part], Mapping) and isinstance(data[part].get(key, ""), str)
        for part, key in named.items()
        if part in data
    )


def _is_artefacts(data: Any) -> bool:
    return (
        isinstance(data, Mapping)
        and all(isinstance(data.get(key), str) for key in ("rare", "not_found"))
        and isinstance(data.get("findings"), list)
        and all(map(_is_finding, data["findings"]))
    )


def _is_finding(data: Any) -> bool:
    match data:
        case {"sentence": str(), "picture": {"png": str(), "difference": str()}}:
            return True
        case {"sentence": str(), "picture": {"x": str(), "y": str(), "first": int()} as picture}:
            lines = picture.get("lines")
            return (
                "png" not in picture
                and isinstance(lines, list)
                and all(isinstance(line, list) and all(map(_is_number, line)) for line in lines)
            )
    return False


FORMS: Mapping[str, Callable[[Any], bool]] = {
    "protocol": _is_protocol,
    "counts": _is_counted,
    "times": _is_counted,
    "floor": _is_counted,
    "curves": _is_curves,
    "latent_distance": _is_curves,
    "flicker": lambda data: isinstance(data, Mapping),
    "prediction": _is_prediction,
    "artefacts": _is_artefacts,
    LABELS: are_labels,
}
"""A validator for each section of the results that tables and pages read, if it is present."""


def _has_form(data: Any) -> bool:
    if not isinstance(data, Mapping):
        return False
    metrics, protocol = data.get("metrics"), data.get("protocol")
    return (
        isinstance(metrics, Mapping)
        and isinstance(protocol, Mapping)
        and isinstance(data.get("counts"), Mapping)
        and all(_is_value(value) for value in metrics.values())
    )


def _is_value(data: Any) -> bool:
    if not isinstance(data, Mapping) or "value" not in data:
        return False
    interval = data.get("interval")
    return (
        (data["value"] is None or _is_number(data["value"]))
        and isinstance(data.get("note"), str | None)
        and (
            interval is None
            or (
                isinstance(interval, list) and len(interval) == 2 and all(map(_is_number, interval))
            )
        )
    )


# --- The scores of comparison tables


def against_repeating(found: Found) -> float | None:
    """The relative change in prediction MSE from repeating the last frame; negative is better."""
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
    """The compression ratio: pixel values per latent value, in the limit of long clips."""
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
    """A metric's columns: for reconstructions, and a prediction's observed and predicted frames."""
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
    measured(RECONSTRUCTION, "predicted_displacement_explained"),
    measured(RECONSTRUCTION, "predicted_motion_explained"),
    measured(RECONSTRUCTION, "position_error"),
    _latent_distance(),
    *(measured(GENERATION, name) for name in score_catalog.BALL_SCORES),
    measured(GENERATION, "fvd"),
    replace(measured(GENERATION, "held_out_fvd"), beside=_held_out_clips),
    replace(measured(GENERATION, "kvd"), beside=counts_of(GENERATION)),
    measured(GENERATION, "motion_distance"),
    measured(GENERATION, "track_distance"),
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
"""The validation scores, which are shown when a training run is compared directly."""
