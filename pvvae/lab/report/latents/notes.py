"""What has to be said beside the numbers of latents, once for all that it is about."""

from collections.abc import Callable, Sequence

from pvvae.lab.analysis.latents import AnalysedVAE
from pvvae.lab.metrics.analysis_catalog import ANALYSIS


def notes_on(found: Sequence[AnalysedVAE], *, named: Callable[[str], str]) -> list[str]:
    """A line a note: which numbers have it, and which VAEs where not all.

    Args:
        found: at least one VAE.
        named: how a reader knows a number, from its key in ``ANALYSIS``.
    """
    notes: dict[str, dict[str, list[str]]] = {}
    for name in ANALYSIS:
        for one in found:
            value = one.results.metrics.get(name)
            if value is not None and value.note:
                notes.setdefault(value.note, {}).setdefault(named(name), []).append(one.label)
    lines = []
    for note, numbers in notes.items():
        listed = [
            number if len(labels) == len(found) else f"{number} ({', '.join(labels)})"
            for number, labels in numbers.items()
        ]
        lines.append(f"{'; '.join(listed)}: {note}.")
    return [*_on_sizes(found), *lines]


def shape_of(one: AnalysedVAE) -> str:
    """Channels, groups, rows and columns of a VAE's latents."""
    return " × ".join(map(str, one.results.facts["latent_shape"]))


def _on_sizes(found: Sequence[AnalysedVAE]) -> list[str]:
    if len({shape_of(one) for one in found}) == 1:
        return []
    sizes = ", ".join(f"{one.label} {shape_of(one)}" for one in found)
    return [f"These latents differ in size ({sizes}): numbers that depend on it do not compare."]
