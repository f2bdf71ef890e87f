"""The controls of a gFVD, and warnings where it may measure the decoder, not the denoiser."""

from pvvae.study.answers.analysis import Analysis
from pvvae.study.answers.doubts import deciding_measures, judged_cells
from pvvae.study.answers.step_zero import is_unlearned, step_zero
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.implied_controls import HELD_OUT, RECONSTRUCTION, implied_controls


def measured_controls(analysis: Analysis) -> list[Measure]:
    """The implied FVDs of reconstructions and against held-out clips that any cell has."""
    return [
        control.measure(name)
        for name, control in implied_controls(analysis.study.measures).items()
        if name.endswith((RECONSTRUCTION, HELD_OUT))
        and any(cell.values(name) for cell in analysis.cells)
    ]


def control_warnings(analysis: Analysis) -> list[str]:
    """Warnings about the denoiser's measures that the opening of the page does not cover."""
    study, warnings = analysis.study, []
    cells, deciding = judged_cells(study, analysis.cells), deciding_measures(study)
    generated = [m for m in study.columns if m.untrained or m.value == "fvd"]
    for measure in (measure for measure in generated if measure not in deciding):
        if weak := [cell.name for cell in cells if is_unlearned(cell, measure)]:
            warnings.append(
                f"Warning: {measure.label} is not clearly better than at step 0 for "
                f"{'; '.join(weak)}. There it may measure only the decoder."
            )
    if generated and not any(step_zero(cell, m) for cell in cells for m in generated):
        warnings.append(
            "Warning: this study has no untrained denoiser to compare with, so its gFVD may "
            "measure only the decoder."
        )
    return warnings
