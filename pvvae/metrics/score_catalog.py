"""Every score, declared once: label, unit, which way is better, and how its digits are written.

Columns of tables, rows of run pages and measures of studies take their words from here. A key is
where results.json has the number: a metric's name, or with dots a path (times.ispeed).
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.metrics.results import FILE

Better = Literal["higher", "lower"]
GIB = 2.0**-30
"""From bytes to GiB."""
PLUGIN_PREFIX = "metric_"
"""How the names of plugins' scores begin. No built-in name may contain it."""


@dataclass(frozen=True, kw_only=True)
class ScoreEntry:
    """How a score is labelled and formatted wherever it is shown."""

    label: str
    unit: str = ""
    """Unit of the number as tables show it, which is ``scale`` times the stored one."""
    better: Better | None = None
    """None if neither direction is better."""
    form: str
    """Format specification of the number."""
    printed: str = ""
    """The format that the paper uses, if it differs from ``form``."""
    scale: float = 1.0
    stored_unit: str = ""
    """Unit of the number as it is stored; needed only where ``scale`` is not 1."""
    group: str = ""
    """The heading above its column, which distinguishes scores with the same label."""
    in_study: str = ""
    """Label in a study's columns and sentences; empty is group and label."""
    parts: tuple[str, ...] = ()
    """The keys of the protocol that it depends on."""

    @property
    def unscaled_unit(self) -> str:
        """Unit of the number as results.json has it."""
        return self.unit if self.scale == 1.0 else self.stored_unit

    @property
    def study_label(self) -> str:
        """The full label, for use without a table's group heading."""
        return self.in_study or f"{self.group} {self.label}".strip()


CLOCKED = ("ispeed", "tspeed")
"""Parts of the protocol that all times, speeds and memories depend on."""
BYTES = ("imem", "tmem", "tmem_cached")
"""The entries of ``times`` that are memory sizes."""
CACHED = "Latents cached"
"""The column heading for TSpeed and TMem of a step without the encoder."""

_FVD = ScoreEntry(label="FVD", better="lower", form=",.2f", parts=("fvd",))
_INCEPTION = ScoreEntry(label="IS", better="higher", form=".2f", parts=("is_c3d_ucf101",))
_OVER_I3D = replace(_INCEPTION, label="IS over I3D", parts=("is_i3d_k400",))
_ERROR = ScoreEntry(
    label="MSE of predicted frames",
    unit="× 1000",
    better="lower",
    form=".3f",
    scale=1000.0,
    parts=("prediction",),
)
_MOVING = replace(
    _ERROR, label="MSE of predicted frames, what moves", parts=("scenes", "observed", "errors")
)
_AGAINST = replace(
    _MOVING, label="against repetition", unit="%", form="+.1f", scale=100.0, stored_unit="as share"
)
_SPEED = ScoreEntry(label="ISpeed", unit="it/s", better="higher", form=".2f", parts=CLOCKED)
_MEMORY = ScoreEntry(
    label="IMem",
    unit="GiB",
    better="lower",
    form=".2f",
    scale=GIB,
    stored_unit="bytes",
    parts=CLOCKED,
)
_SECONDS = ScoreEntry(
    label="Encode",
    unit="ms per clip",
    better="lower",
    form=",.1f",
    scale=1000.0,
    stored_unit="s per clip",
    parts=CLOCKED,
)

_LEVELS = ScoreEntry(label="", unit="levels", better="lower", form=".2f", parts=("psnr",))
ARTEFACTS: Mapping[str, ScoreEntry] = {
    "vertical_stripes": replace(_LEVELS, label="Vertical stripes"),
    "horizontal_stripes": replace(_LEVELS, label="Horizontal stripes"),
    "checkerboard": replace(_LEVELS, label="Checkerboard"),
    "blocking": replace(_LEVELS, label="Blocking"),
    "flicker": replace(_LEVELS, label="Flicker of colour"),
    "psnr_flicker": replace(_LEVELS, label="Flicker of PSNR", unit="dB"),
    "first_frame_shift": replace(_LEVELS, label="Colour shift of the first frame"),
    "shimmer": replace(_LEVELS, label="Shimmer"),
    "flat_pattern": replace(_LEVELS, label="Pattern on flat colours"),
    "drift": replace(_LEVELS, label="Drift in five round trips"),
    "tile_seam": replace(_LEVELS, label="Seams of tiles"),
    "chunk_seam": replace(_LEVELS, label="Seams of chunks"),
}
"""The measures of docs/artefacts.md. Each is also taken of the source, as ``source_...``."""


def _exact(label: str, unit: str, better: Better | None) -> ScoreEntry:
    return ScoreEntry(
        label=label, in_study=label.lower(), unit=unit, better=better, form=".2f", parts=("balls",)
    )


BALL_SCORES: Mapping[str, ScoreEntry] = {
    "path_error": _exact("Path error", "px", "lower"),
    "velocity_error": _exact("Velocity error", "px a frame", "lower"),
    "roundness": _exact("Roundness", "", "higher"),
    "ball_sharpness": _exact("Sharpness", "", "higher"),
    "colour_constancy": _exact("Constancy of colour", "", "higher"),
    "size_constancy": _exact("Constancy of size", "", "higher"),
    "ball_speed": _exact("Speed of the ball", "px a frame", None),
    "good_clips": _exact("Share of good clips", "", "higher"),
}
"""The exact scores of generated balls, which docs/balls.md defines."""

SCORES: Mapping[str, ScoreEntry] = {
    **BALL_SCORES,
    "position_error": _exact("Error of the predicted position", "px", "lower"),
    **ARTEFACTS,
    "psnr": ScoreEntry(label="PSNR", unit="dB", better="higher", form=".2f", parts=("psnr",)),
    "psnr_nontrivial": ScoreEntry(
        label="PSNR without flat or exact frames",
        unit="dB",
        better="higher",
        form=".2f",
        parts=("psnr",),
    ),
    "pca_psnr": ScoreEntry(label="PSNR of the PCA", unit="dB", form=".2f", parts=("psnr",)),
    "psnr_over_pca": ScoreEntry(
        label="PSNR over the PCA", unit="dB", better="higher", form="+.2f", parts=("psnr",)
    ),
    "motion_explained": ScoreEntry(label="motion explained", better="higher", form=".2f"),
    "predicted_motion_explained": ScoreEntry(
        label="Motion explained by the VAE's prediction",
        better="higher",
        form=".2f",
        parts=("prediction",),
    ),
    "displacement_explained": ScoreEntry(
        label="displacement explained", better="higher", form=".2f"
    ),
    "predicted_displacement_explained": ScoreEntry(
        label="Displacement explained by the VAE's prediction",
        better="higher",
        form=".2f",
        parts=("prediction",),
    ),
    "steadiness": ScoreEntry(
        label="Steadiness",
        in_study="steadiness",
        better="higher",
        form=".2f",
        parts=("steadiness",),
    ),
    "speed": ScoreEntry(
        label="Speed of motion",
        in_study="speed",
        unit="px a frame",
        form=".2f",
        parts=("steadiness",),
    ),
    "movement": ScoreEntry(
        label="Movement", in_study="movement", unit="% of the side per frame", form=".2f"
    ),
    "psnr_lost": ScoreEntry(label="PSNR lost", unit="dB", better="lower", form="+.2f"),
    "linear_share": ScoreEntry(label="Share of latents linear in the control's", form=".3f"),
    "seam_ratio": ScoreEntry(label="Seam ratio", form=".2f", parts=("psnr",)),
    "moving_error_ratio": ScoreEntry(
        label="Error on moving pixels over the best blur's",
        better="lower",
        form=".2f",
        parts=("prediction",),
    ),
    "ssim": ScoreEntry(label="SSIM", better="higher", form=".4f", printed=".2f", parts=("ssim",)),
    "lpips": ScoreEntry(label="LPIPS", better="lower", form=".4f", printed=".3f", parts=("lpips",)),
    "rfvd": replace(_FVD, label="rFVD", parts=("fvd", "rfvd")),
    "tfvd": replace(_FVD, label="tFVD", parts=("fvd", "tfvd")),
    "motion_distance": replace(_FVD, label="Motion distance", parts=("motion_distance",)),
    "track_distance": ScoreEntry(
        label="Track distance", better="lower", form=".3f", parts=("track_distance",)
    ),
    "predicted_mse": _ERROR,
    "repeated_mse": replace(_ERROR, label="MSE of the last frame seen, repeated", better=None),
    "moving_predicted_mse": _MOVING,
    "moving_repeated_mse": replace(_MOVING, label="the last frame seen, repeated", better=None),
    "moving_extrapolated_mse": replace(_MOVING, label="true velocities kept", better=None),
    "moving_against_repeated": _AGAINST,
    "moving_against_extrapolated": replace(_AGAINST, label="against true velocities"),
    "latent_distance.adjacent_median": ScoreEntry(
        label="Latent temporal distance, adjacent, median",
        in_study="LTD, adjacent (Figure 5c)",
        better="lower",
        form=".3f",
        parts=("latent_distance",),
    ),
    "fvd": replace(_FVD, in_study="gFVD"),
    "held_out_fvd": replace(_FVD, label="Held-out FVD", in_study="held-out gFVD"),
    "kvd": replace(_FVD, label="KVD", parts=("fvd", "kvd")),
    # The paper's IS is C3D's, of ten splits as far as one can tell; over I3D's classes it is
    # another metric, with a label of its own.
    "is_c3d_ucf101": _INCEPTION,
    "is_c3d_ucf101_one_split": replace(_INCEPTION, unit="one split"),
    "is_i3d_k400": _OVER_I3D,
    "is_i3d_k400_one_split": replace(_OVER_I3D, unit="one split"),
    # Three digits: the paper prints whole millions, toys have less than one.
    "parameters": ScoreEntry(label="Parameters", unit="million", form=",.3g", scale=1e-6),
    "times.encode_seconds": _SECONDS,
    "times.decode_seconds": replace(_SECONDS, label="Decode"),
    "times.ispeed": _SPEED,
    "times.imem": _MEMORY,
    "times.tspeed": replace(_SPEED, label="TSpeed"),
    "times.tmem": replace(_MEMORY, label="TMem"),
    "times.tspeed_cached": replace(_SPEED, label="TSpeed", group=CACHED),
    "times.tmem_cached": replace(_MEMORY, label="TMem", group=CACHED),
}
"""Scores of results.json."""

HELD_OUT: Mapping[str, ScoreEntry] = {
    "step": ScoreEntry(label="Step", form=",.0f"),
    "psnr": SCORES["psnr"],
    "psnr_nontrivial": SCORES["psnr_nontrivial"],
    "pca_psnr": SCORES["pca_psnr"],
    "lpips": SCORES["lpips"],
    "mse": ScoreEntry(label="Squared error", in_study="MSE", better="lower", form=".5f"),
    "diff": ScoreEntry(label="Temporal difference", better="lower", form=".5f"),
    "prediction_mse": ScoreEntry(label="Prediction error", better="lower", form=".5f"),
    "prediction_ratio": ScoreEntry(
        label="Prediction error over that of repeating", better="lower", form=".3f"
    ),
    "predicted_motion_explained": SCORES["predicted_motion_explained"],
    "predicted_displacement_explained": SCORES["predicted_displacement_explained"],
    "position_error": SCORES["position_error"],
    **{name: ARTEFACTS[name] for name in ("flicker", "psnr_flicker", "first_frame_shift")},
    "cell_pattern": replace(_LEVELS, label="Pattern of the latent cells"),
    "latent_rank": ScoreEntry(label="Effective rank of latents", form=".2f"),
    "latent_sec": ScoreEntry(label="SEC of latents", better="lower", form=".3f"),
    "latent_ltd": ScoreEntry(label="Latent temporal distance", better="lower", form=".3f"),
    "kl": ScoreEntry(label="KL", form=",.4f"),
    "flow": ScoreEntry(
        label="Flow matching loss", in_study="flow loss", better="lower", form=".4f"
    ),
    "text_gain": ScoreEntry(
        label="Loss with shuffled captions minus with true ones",
        in_study="text gain",
        better="higher",
        form="+.4f",
    ),
}
"""Values on held-out clips of a training run, by their names in metrics.jsonl."""

DERIVED: Mapping[str, ScoreEntry] = {
    "compression": ScoreEntry(
        label="Compression", unit="pixel values per latent value", form=".4g"
    ),
    "above_mean_frame": ScoreEntry(
        label="PSNR over that of the mean frame",
        unit="dB",
        better="higher",
        form="+.2f",
        parts=("psnr",),
    ),
    "against_repeating": ScoreEntry(
        label="Prediction against repeating",
        unit="%",
        better="lower",
        form="+.1f",
        scale=100.0,
        stored_unit="as share",
        parts=("prediction",),
    ),
}
"""Scores that tables compute from other results."""

PROBES: Mapping[str, ScoreEntry] = {
    "epe": ScoreEntry(label="EPE", unit="px", better="lower", form=".3f"),
    "epe_moving": ScoreEntry(label="EPE, moving", unit="px", better="lower", form=".3f"),
    "mse": ScoreEntry(label="MSE", better="lower", form=".5f"),
    "distance": ScoreEntry(label="distance", unit="px", better="lower", form=".2f"),
    "auc": ScoreEntry(label="AUC", better="higher", form=".3f"),
    "delta": ScoreEntry(label="δ-average", better="higher", form=".3f"),
    "jaccard": ScoreEntry(label="Jaccard", better="higher", form=".3f"),
    "occlusion": ScoreEntry(label="occlusion", better="higher", form=".3f"),
}
"""Scores of probes (Table 3). In results.json a name goes before each: probe_epe, zero_epe."""


def score_entry(value: str, *, held_out: bool = False) -> ScoreEntry | None:
    """The catalogue's entry for a score; None if it has none.

    Args:
        value: a key of ``SCORES`` or ``HELD_OUT``, or a probe's score such as ``probe_epe``.
        held_out: whether it is read in metrics.jsonl instead.
    """
    if held_out and value in HELD_OUT:
        return HELD_OUT[value]
    return SCORES.get(value) or PROBES.get(value.partition("_")[2])


def formatted(value: float, form: str) -> str:
    """``format``, but a value that rounds to zero gets no minus sign."""
    text = format(value, form)
    return format(0.0, form) if text == format(-0.0, form) else text


# --- Stored labels of metric plugins

LABELS = "plugin_metrics"
"""The key that holds ``label``, ``unit``, ``better`` and ``source``, by the name of each score."""
VALIDATION_FILE = "plugin_metrics.json"
"""The file in which a training run, which has no results.json, keeps that key and ``protocol``."""
ENDS = ("low_", "high_")
"""The prefixes of an interval's ends in metrics.jsonl. A suffix could be part of a user's key."""


def are_labels(data: Any) -> bool:
    """Whether ``data`` has the form that a run stores under ``LABELS``."""
    return isinstance(data, Mapping) and all(
        re.fullmatch(rf"{PLUGIN_PREFIX}\w+", name, re.ASCII)
        and isinstance(one, Mapping)
        and all(isinstance(one.get(key), str) for key in ("label", "unit", "source"))
        and one.get("better") in ("higher", "lower")
        for name, one in data.items()
    )


def plugin_labels(run: Path, *, validation: bool) -> dict[str, dict[str, str]]:
    """The labels of a run's validation or of its results; ConfigError if they are damaged.

    Reports and studies read these, so they need neither the plugin's file nor torch.
    """
    path = run / (VALIDATION_FILE if validation else FILE)
    labels = read_object(path).get(LABELS, {}) if path.is_file() else {}
    if not are_labels(labels):
        raise ConfigError(f"{path}: damaged: each metric needs a label, a unit and a direction")
    return dict(labels)
