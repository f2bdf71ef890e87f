"""The controls that stand beside each gFVD of a study that declares none."""

from collections.abc import Mapping

from pvvae.study.spec.entries import MeasureEntry

UNTRAINED, RECONSTRUCTION = "_untrained", "_reconstruction"
"""Suffixes that turn the name of a gFVD into the names of its controls."""


def implied_controls(measures: Mapping[str, MeasureEntry]) -> dict[str, MeasureEntry]:
    """Optional measures by name. Of a curve, the untrained denoiser's value is that at step 0."""
    if any(measure.untrained for measure in measures.values()):
        return {}
    controls = {}
    for name, measure in measures.items():
        if measure.value != "fvd":
            continue
        label, curve = measure.measure(name).label, measure.of is not None
        wanted = {
            UNTRAINED: ("fvd" if curve else "untrained_fvd", f"{label} untrained"),
            RECONSTRUCTION: (
                "fvd_floor" if curve else "reconstruction_fvd",
                f"{label} of reconstructions",
            ),
        }
        for suffix, (value, heading) in wanted.items():
            controls[name + suffix] = MeasureEntry(
                stage=measure.stage, of=measure.of, value=value, label=heading, optional=True
            )
    return {name: control for name, control in controls.items() if name not in measures}
