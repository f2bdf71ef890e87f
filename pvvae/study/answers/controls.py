"""Warnings about a gFVD that may measure the decoder rather than the denoiser."""

from pvvae.study.answers.analysis import Analysis
from pvvae.study.answers.claims import effect_of
from pvvae.study.cells import Condition
from pvvae.study.spec.entries import Measure


def control_warnings(analysis: Analysis) -> list[str]:
    """Name the cells whose denoiser does not clearly beat an untrained one."""
    columns, warnings = analysis.study.columns, []
    controlled = [measure for measure in columns if measure.untrained]
    for measure in controlled:
        if weak := [cell.name for cell in analysis.cells if _is_weak(cell, measure)]:
            warnings.append(
                f"Warning: {measure.label} is not clearly better than with an untrained denoiser "
                f"for {'; '.join(weak)}. There it may measure only the decoder."
            )
    if not controlled and any(measure.value == "fvd" for measure in columns):
        warnings.append(
            "Warning: this study has no untrained denoiser to compare with, so its gFVD may "
            "measure only the decoder."
        )
    return warnings


def _is_weak(cell: Condition, measure: Measure) -> bool:
    """Whether the interval over seeds allows no gain; a single seed only has to be ahead."""
    effect = effect_of(measure, cell.values(measure.name), cell.values(measure.untrained or ""))
    if effect is None:
        return False
    ahead = effect.change > 0 if measure.higher_is_better else effect.change < 0
    return not ahead or (effect.interval is not None and not effect.seen)
