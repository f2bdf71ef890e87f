"""Warnings about rows whose VAE is barely different from its control."""

from statistics import fmean

from pvvae.study.answers.analysis import Analysis
from pvvae.study.answers.claims import plain_minus

LINEAR, DECIBELS = 0.95, 0.5
"""Linear share above which, and change of PSNR below which, two VAEs count as alike. Ours: the
paper's objective costs 2.0 dB."""


def weak_row_warnings(analysis: Analysis) -> list[str]:
    """One line for each such row, in a study that reads the stage ``evaluate_effect``."""
    names = {measure.value: measure.name for measure in analysis.study.columns}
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
