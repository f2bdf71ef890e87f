"""On the bouncing balls, a shipped study judges its samples by their exact scores.

At the sizes that the balls are made for, gFVD fails its positive control. The denoiser's validation
measures the exact scores without I3D, so it takes the place of the stages that sample and evaluate.
"""

from collections.abc import Mapping
from dataclasses import replace

from pvvae.metrics.score_catalog import Better
from pvvae.study.spec.entries import MeasureEntry, Sets, references
from pvvae.study.spec.removal import is_users
from pvvae.study.spec.sections import MergedStudy
from pvvae.study.spec.study import DeclaredStudy

SAMPLES = 1024
"""Samples that are scored. Ours: as in the study of prediction on balls."""
AT_THE_ENDS = 10_000_000
"""An interval of validations that leaves only those before the first step and after the last."""
BY_NETWORKS = ("kvd", "is_c3d_ucf101")
"""Other scores of samples that rest on networks for real video."""
BESIDE: Mapping[str, tuple[str, str, Better]] = {
    "good": ("good_clips", "share of good clips", "higher"),
    # A slow ball strays less from its path. Faster is better while it is below the real 1.75.
    "speed": ("ball_speed", "speed of the ball", "higher"),
    "floor": ("reconstruction_path_error", "path error of reconstructions", "lower"),
}
"""The measures that stand beside the path error."""


def with_exact_scores(study: DeclaredStudy, merged: MergedStudy) -> DeclaredStudy:
    """The study with the path error in place of its gFVD, unless the user has asked for that."""
    ours = {n: one for n, one in study.measures.items() if not is_users(merged, "measures", n)}
    old = next((name for name, entry in ours.items() if entry.value == "fvd"), None)
    scoring = None if old is None else _scoring(study, ours[old])
    if scoring is None or "path" in study.measures or not study.exact_scores:
        return study
    stage, sets = scoring
    path = MeasureEntry(stage=stage, of="held_out", value="path_error")
    is_named = {study.answer.x, study.answer.y, *(claim.measure for claim in study.claims)}
    measures: dict[str, MeasureEntry] = {}
    for name, entry in study.measures.items():
        if name == old:
            measures["path"] = path
        elif name in is_named or not (name in ours and entry.value in BY_NETWORKS):
            measures[name] = entry
    for name, (value, label, better) in BESIDE.items():
        beside = replace(path, value=value, label=label, better=better, optional=True)
        measures.setdefault(name, beside)

    def renamed(name: str) -> str:
        return "path" if name == old else name

    denoiser = replace(study.stages[stage], set=sets | study.stages[stage].set)
    return replace(
        study,
        stages=study.stages | {stage: denoiser},
        measures=measures,
        claims=tuple(replace(claim, measure=renamed(claim.measure)) for claim in study.claims),
        answer=replace(study.answer, x=renamed(study.answer.x), y=renamed(study.answer.y)),
        note=study.note.replace("gFVD beside the FVD", "the path error beside that"),
    )


def _scoring(study: DeclaredStudy, fvd: MeasureEntry) -> tuple[str, Sets] | None:
    """The denoiser whose samples a gFVD judges, and the keys that let its validation judge them."""

    def read_by(stage: str | None, key: str) -> str | None:
        entry = study.stages.get(stage or "")
        found = next(references(entry.set.get(key)), None) if entry else None
        return found if found in study.stages else None

    if fvd.of is not None:
        return (fvd.stage, {"early.fvd": False}) if fvd.stage in study.stages else None
    samples = read_by(fvd.stage, "samples")
    if (denoiser := read_by(samples, "latte")) is None:
        return None
    sets = {"early.fvd": False, "early.num": SAMPLES, "loop.evaluate_every": AT_THE_ENDS}
    return denoiser, sets | ({"early.vae": f"{{{samples}.vae}}"} if read_by(samples, "vae") else {})
