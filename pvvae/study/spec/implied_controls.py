"""The controls that a study shows without declaring them, where its runs measured them."""

from collections.abc import Mapping

from pvvae.study.spec.entries import MeasureEntry

UNTRAINED, RECONSTRUCTION, HELD_OUT = "_untrained", "_reconstruction", "_held_out"
"""Suffixes that turn the name of a measure into the names of its controls."""


def implied_controls(measures: Mapping[str, MeasureEntry]) -> dict[str, MeasureEntry]:
    """Optional measures by name: each metric at step 0, and beside a gFVD that of reconstructions.

    A study that names any ``untrained`` measure lists the reconstructions itself.
    """
    declares = any(measure.untrained for measure in measures.values())
    controls = {}
    for name, measure in measures.items():
        label, wanted = measure.measure(name).label, {}
        if measure.of is None and measure.untrained is None:
            wanted[UNTRAINED] = (f"untrained_{measure.value}", f"{label} at step 0")
        if measure.value == "fvd" and not declares:
            value = "reconstruction_fvd" if measure.of is None else "fvd_floor"
            wanted[RECONSTRUCTION] = (value, f"{label} of reconstructions")
        if measure.value == "fvd" and measure.of is None:
            wanted[HELD_OUT] = ("held_out_fvd", f"{label} against held-out clips")
        for suffix, (value, heading) in wanted.items():
            controls[name + suffix] = MeasureEntry(
                stage=measure.stage, of=measure.of, value=value, label=heading, optional=True
            )
    return {name: control for name, control in controls.items() if name not in measures}
