"""The controls of a gFVD, and warnings where it may measure the decoder, not the denoiser."""

from dataclasses import replace

from pvvae.study.answers.analysis import Analysis
from pvvae.study.answers.claims import effect_of
from pvvae.study.cells import Condition
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.implied_controls import UNTRAINED, implied_controls


def measured_controls(analysis: Analysis) -> list[Measure]:
    """The implied controls that any cell has values of."""
    return [
        control.measure(name)
        for name, control in implied_controls(analysis.study.measures).items()
        if any(cell.values(name) for cell in analysis.cells)
    ]


def control_warnings(analysis: Analysis) -> list[str]:
    """Name the cells whose denoiser does not clearly beat an untrained one."""
    columns, warnings = analysis.study.columns, []
    implied = {control.name for control in measured_controls(analysis)}
    controlled = [measure for measure in columns if measure.untrained]
    controlled += [
        replace(measure, untrained=measure.name + UNTRAINED)
        for measure in columns
        if measure.name + UNTRAINED in implied
    ]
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
