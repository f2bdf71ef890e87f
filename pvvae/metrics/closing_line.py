"""The line that every stage ends with: its result, and where it is."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pvvae.config.reading import read_object
from pvvae.metrics.results import FILE, counted_label
from pvvae.metrics.score_catalog import PLUGIN_PREFIX, SCORES, ScoreEntry, formatted
from pvvae.metrics.still_samples import stillness
from pvvae.run.folder import is_in_overfitting_test, read_metrics
from pvvae.run.scored import reported

LEAST_MOTION = 0.15
"""The motion or displacement explained below which a VAE hardly predicts motion. Ours: one that
halved its prediction error by blurring explained 0.11 of the motion."""


def verdict(lines: Sequence[Mapping[str, Any]]) -> str:
    """Compare a VAE's held-out PSNR with the PCA baseline and with step 0, in one sentence.

    ``lines`` are those of metrics.jsonl. The result is empty until a later step is validated.
    """
    held_out = (reported(line) for line in lines if line["kind"] == "held_out")
    scored = [line for line in held_out if isinstance(line.get("psnr"), float)]
    if not scored or scored[-1]["step"] == 0:
        return ""
    first, last = scored[0], scored[-1]
    references = {
        "the PCA baseline": last.get("pca_psnr"),
        "its own start": first["psnr"] if first["step"] == 0 else None,
    }
    gains = [
        f"{_relation(last['psnr'] - psnr)} {name}"
        for name, psnr in references.items()
        if isinstance(psnr, float)
    ]
    return f"held-out PSNR is {last['psnr']:.2f} dB, {' and '.join(gains)}" if gains else ""


def _relation(gain: float) -> str:
    if round(gain, 2) == 0:
        return "equal to"
    if -0.05 < gain < 0:
        return "nearly equal to"
    return f"{abs(gain):.2f} dB {'BELOW' if gain < 0 else 'above'}"


Line = Mapping[str, Any]

HEADLINES = {
    "reconstruction": (
        "psnr",
        "psnr_nontrivial",
        "pca_psnr",
        "ssim",
        "lpips",
        "rfvd",
        "position_error",
    ),
    "generation": ("path_error", "roundness", "good_clips", "fvd", "kvd", "is_c3d_ucf101"),
    "continuation": ("displacement_explained", "motion_explained", "fvd", "frozen_fvd"),
    "effect": ("psnr_lost", "moving_error_ratio", "linear_share"),
    "scenes": ("psnr", "moving_predicted_mse"),
    "shape_futures": ("moving_predicted_mse",),
    "shapes": ("right_way",),
    "reconstruction_speed": ("times.ispeed", "times.imem"),
    "training_speed": ("times.tspeed", "times.tmem"),
}
"""The scores to print for each kind of evaluation; results.json has all of them."""
_SCORES = {
    **SCORES,
    "frozen_fvd": ScoreEntry(label="FVD of a frozen frame", form=SCORES["fvd"].form),
    "moving_predicted_mse": ScoreEntry(label="prediction MSE on moving pixels", form=".3g"),
    "right_way": ScoreEntry(label="samples that move in the requested direction:", form=".0%"),
}


def closing_line(folder: Path) -> str:
    """Summarise a finished run from its metrics.jsonl."""
    lines = read_metrics(folder)
    result, where = _result(lines, folder) if lines else ("", folder)
    return f"Finished: {result}. See {where}" if result else f"Finished. See {where}"


def _result(lines: Sequence[Line], folder: Path) -> tuple[str, Path]:
    last = lines[-1]
    # An overfitting test memorises its clips on purpose, so scores on others would only alarm.
    memorises = is_in_overfitting_test(folder)
    match last["kind"]:
        case "train" | "held_out" | "best":
            return _count(last["step"], "step") if memorises else _training(lines), folder
        case "latents" | "crops":
            names = {"train": "training", "held_out": "held-out"}
            counts = [f"{line['clips']:,} {names[line['split']]}" for line in lines]
            verb = "encoded" if last["kind"] == "latents" else "stored"
            return f"{verb} {' and '.join(counts)} clips", folder
        case "samples":
            shown = folder / "samples"  # missing with `formats: []`
            where = shown if shown.exists() else folder / "clips"
            return f"generated {_count(last['clips'], 'video')}", where
        case "verdict":
            return str(last["verdict"]), folder / "index.html"
        case "shown":
            return f"reconstructed {_count(last['clips'], 'clip')}", folder / "clips"
        case "generation" if not memorises and (folder / FILE).is_file():
            still = stillness(read_object(folder / FILE)).removesuffix(".")
            return ". ".join(filter(None, (_evaluation(last, folder), still))), folder / FILE
    return "" if memorises else _evaluation(last, folder), folder / FILE


def _training(lines: Sequence[Line]) -> str:
    steps = _count(lines[-1]["step"], "step")
    if against_baselines := verdict(lines):
        return f"{steps}; {against_baselines}"
    flow = [reported(line) for line in lines if line["kind"] == "held_out" and "flow" in line]
    if len(flow) < 2:  # no held-out clips
        return steps
    first, last = flow[0], flow[-1]
    return f"{steps}; held-out flow loss is {last['flow']:.3g}, from {first['flow']:.3g} at step 0"


def _evaluation(line: Line, folder: Path) -> str:
    results = read_object(folder / FILE) if (folder / FILE).is_file() else {}
    values = {**line, **{f"times.{name}": value for name, value in line["times"].items()}}
    parts = []
    for name in HEADLINES.get(line["kind"], ()):
        if (value := values.get(name)) is not None:
            score = _SCORES[name]
            number = formatted(value * score.scale, score.form)
            label = counted_label(name, score.label, results)
            parts.append(f"{label} {number} {score.unit}".rstrip())
    own = (name for name in line if name.startswith(PLUGIN_PREFIX))
    parts += [f"{name} {line[name]:.4g}" for name in own if isinstance(line[name], float)]
    return ", ".join(parts)


def _count(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"
