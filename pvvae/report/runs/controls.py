"""An evaluation's scores beside those of its controls, such as step 0 and the PCA."""

from collections.abc import Mapping
from dataclasses import replace

from pvvae.metrics.score_catalog import BALL_SCORES, LABELS
from pvvae.report.tables.scores import (
    CONTINUATION,
    GENERATION,
    RECONSTRUCTION,
    Found,
    Score,
    at,
    measured,
    plugin_scores,
)
from pvvae.report.tables.table import ScoredSubject, Table, make_table

STEP_ZERO, PCA = "untrained_", "pca_"
CONTROLS = {
    STEP_ZERO: "At step 0",
    PCA: "PCA of patches",
    "repeated_": "Last frame repeated",
    "frozen_": "Frozen frame",
    "reconstruction_": "Reconstructions",
    "copied_": "Training clips",
    "real_": "Real clips",
}
"""The name of each control's row, by the prefix of its metrics."""
CONTROLLED = {
    RECONSTRUCTION: (
        "psnr",
        "psnr_nontrivial",
        "ssim",
        "lpips",
        "rfvd",
        "predicted_mse",
        "predicted_displacement_explained",
        "predicted_motion_explained",
        "position_error",
    ),
    GENERATION: (
        *BALL_SCORES,
        *("fvd", "held_out_fvd", "motion_distance", "track_distance"),
        *("steadiness", "speed", "movement"),
    ),
    CONTINUATION: ("displacement_explained", "motion_explained", "fvd"),
}
"""By stage, the metrics that can have controls."""
ALIASES = {"repeated_predicted_mse": "repeated_mse"}
"""Metrics of controls whose names do not follow the rule."""
MARGINS = {"psnr": 0.2, "psnr_nontrivial": 0.2, "ssim": 0.03, "lpips": 0.03}
MARGINS |= {"predicted_motion_explained": 0.1, "steadiness": 0.1}
MARGINS |= {"predicted_displacement_explained": 0.1}
"""Differences that decide nothing on one clip; they shrink with the root of the number of clips.
A Fréchet distance's is 60% of the larger value, and any other score's is 10%. Ours: a rule of
thumb, since the stored intervals are not those of paired differences."""
UNCLEAR, TIES = "does not clearly differ from", "ties with"


def control_table(subject: ScoredSubject) -> Table | None:
    """A row for the subject's one evaluation and for each of its controls; None without any."""
    (stage,) = subject.found
    rows = [
        ScoredSubject(name=name, found=found)
        for prefix, name in CONTROLS.items()
        if (found := _of_control(subject.found, stage, prefix))
    ]
    scores = _scores(stage) + [replace(one, group="") for one in plugin_scores([subject.found])]
    return make_table(scores, [subject, *rows], differences={}) if rows else None


def control_verdicts(found: Found, *, only_losses: bool = False) -> list[str]:
    """Compare the scores with each control, in phrases such as "loses to the PCA of patches"."""
    verdicts = []
    for stage, prefix, control in (
        (RECONSTRUCTION, PCA, "the PCA of patches"),
        (RECONSTRUCTION, STEP_ZERO, "its own step 0"),
        (GENERATION, STEP_ZERO, "an untrained denoiser"),
    ):
        theirs = _of_control(found, stage, prefix)
        compared: dict[str, list[str]] = {"loses to": [], TIES: [], "beats": [], UNCLEAR: []}
        for name, score in zip(CONTROLLED[stage], _scores(stage), strict=True):
            if verb := _verb(name, score, found, theirs):
                compared[verb].append(_with_values(score, found, theirs))
        clauses: list[str] = []
        for verb, scores in compared.items():
            if scores and not (only_losses and verb != "loses to"):
                words = f"{verb} {'that baseline' if clauses else control}"
                emphasised = words if verb in ("beats", UNCLEAR) else f"<b>{words}</b>"
                listed = " and ".join(filter(None, (", ".join(scores[:-1]), scores[-1])))
                clauses.append(f"{emphasised} in {listed}")
        verdicts += [". It ".join(clauses)] if clauses else []
    return verdicts


def _with_values(score: Score, found: Found, control: Found) -> str:
    """A score's name as it stands within a sentence, and both of its values."""
    title = score.title[0].lower() + score.title[1:] if score.title[1].islower() else score.title
    unit = f", both {score.unit}" if score.unit.startswith("×") else f" {score.unit}".rstrip()
    return f"{title} ({score.text(found)} against {score.text(control)}{unit})"


def _verb(name: str, score: Score, found: Found, control: Found) -> str:
    ours, theirs = score.value(found), score.value(control)
    if ours is None or theirs is None or score.better is None:
        return ""
    if score.text(found) == score.text(control):
        return TIES
    counts = at(score.source, "counts")(found) or {}
    is_frechet = name.endswith(("fvd", "motion_distance", "track_distance"))
    margin = MARGINS.get(name, (0.6 if is_frechet else 0.1) * max(ours, theirs))
    if abs(ours - theirs) < margin / (counts.get("clips") or counts.get("samples") or 1) ** 0.5:
        return UNCLEAR
    return "beats" if (ours > theirs) == (score.better == "higher") else "loses to"


def _scores(stage: str) -> list[Score]:
    return [measured(stage, name) for name in CONTROLLED[stage]]


def _of_control(found: Found, stage: str, prefix: str) -> Found:
    """A control's metrics, under the names of the network's own; empty if it has none."""
    metrics: Mapping[str, object] = at(stage, "metrics")(found) or {}
    names = (*CONTROLLED[stage], *(at(stage, LABELS)(found) or ()))
    keys = {name: ALIASES.get(prefix + name, prefix + name) for name in names}
    own = {name: metrics[key] for name, key in keys.items() if key in metrics}
    return {stage: {**found[stage], "metrics": own}} if own else {}
