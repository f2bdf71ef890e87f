"""Warnings about rows in which a change to the VAE did not take effect."""

from collections.abc import Mapping
from statistics import fmean

from pvvae.config import apply_values
from pvvae.metrics.closing_line import LEAST_MOTION
from pvvae.study.answers.analysis import Analysis
from pvvae.study.answers.claims import plain_minus
from pvvae.study.outcomes import Arm
from pvvae.study.spec.references import references
from pvvae.study.spec.study import Study

LINEAR, DECIBELS = 0.95, 0.5
"""Linear share above which, and change of PSNR below which, two VAEs count as alike. Ours: the
paper's objective costs 2.0 dB."""


def weak_row_warnings(analysis: Analysis) -> list[str]:
    """Lines about such rows, in a study that reads the stage ``evaluate_effect``."""
    names = {measure.value: measure.name for measure in analysis.study.columns}
    return [*_without_motion(analysis, names), *_like_control(analysis, names)]


def _without_motion(analysis: Analysis, names: Mapping[str, str]) -> list[str]:
    if (name := names.get("predicted_motion_explained")) is None:
        return []
    study, warnings = analysis.study, []
    for cell in analysis.cells:
        if not _is_meant_to_predict(study, cell.arm, study.measures[name].stage):
            continue
        motion = cell.values(name).values()
        lost = cell.values(names.get("psnr_lost", "")).values()
        is_control = bool(lost) and not any(lost)
        if motion and fmean(motion) < LEAST_MOTION and not is_control:
            warnings.append(
                f"Warning: the VAE of {cell.name} hardly predicts motion: its own prediction "
                + plain_minus(f"explains {fmean(motion):z.2f}")
                + ", where a frozen frame has 0. A lower prediction error may come from blurring, "
                "so the row says little about prediction."
            )
    return warnings


def _is_meant_to_predict(study: Study, arm: Arm, stage: str) -> bool:
    """Whether the VAE that ``stage`` scores was trained on groups that were withheld from it."""
    sets = study.sets(arm, stage)
    trained = next(references(sets.get("predictor") or sets.get("vae")), stage)
    objective = apply_values({}, study.sets(arm, trained)).get("objective") or {}
    drops = objective.get("masking") or objective.get("max_drop_ratio") != 0
    return bool(drops) and objective.get("weight_predicted") != 0


def _like_control(analysis: Analysis, names: Mapping[str, str]) -> list[str]:
    if not {"linear_share", "psnr_lost"} <= names.keys():
        return []
    warnings = []
    for cell in analysis.cells:
        shares, lost = (cell.values(names[key]).values() for key in ("linear_share", "psnr_lost"))
        if not shares or not any(lost):  # a row that loses exactly nothing is the control
            continue
        if fmean(shares) >= LINEAR and abs(fmean(lost)) < DECIBELS:
            warnings.append(
                f"Warning: {cell.name} is barely different from its control: "
                + plain_minus(f"PSNR changes by {-fmean(lost):+.2f} dB")
                + f", and a linear map explains {fmean(shares):.0%} of its latents. The row says "
                "little about its method."
            )
    return warnings
