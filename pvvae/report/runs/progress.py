"""The report's first section: held-out clips beside the PCA baseline, before and after training."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from pvvae.report.runs import film
from pvvae.report.runs.player import Screen, player
from pvvae.report.runs.run_records import RunGroup
from pvvae.report.runs.summary import name
from pvvae.run.interface import VAES

SHOWN = 2
"""Clips of each VAE; the section of reconstructions has more."""


def before_and_after(groups: Sequence[RunGroup]) -> str:
    """One card for each clip and VAE; empty for runs that kept no baseline."""
    cards = []
    for number, group in enumerate(groups):
        runs = [run.folder for output in VAES[1:] if (run := group.holding(output)) and run.steps]
        for index in range(SHOWN if runs else 0):
            cards.append(_card(f"b{number}-{index}", group, index, first=runs[0], last=runs[-1]))
    return "".join(cards)


def _card(key: str, group: RunGroup, index: int, *, first: Path, last: Path) -> str:
    def path(run: Path, kind: str) -> Path:
        return run / "clips" / f"{index:06d}_{kind}.npy"

    inputs = path(first, "original"), path(last, "original")
    if not all(file.exists() for file in inputs):
        return ""
    earlier, truth = (np.load(file) for file in inputs)
    files = {
        "PCA": path(last, "baseline"),
        "before": path(first if np.array_equal(earlier, truth) else last, "start"),
        "after": path(last, "reconstruction"),
    }
    if not all(file.exists() for file in files.values()):
        return ""
    clips = {label: np.load(file) for label, file in files.items()}
    screens = [
        Screen(
            head=f"{label} <small>{film.psnr_caption(clip, truth)}</small>",
            words=f"Clip {index + 1}, {group.name}: {label}",
            clip=clip,
            group=group.name,
        )
        for label, clip in clips.items()
    ]
    original = Screen(head="input", words=f"Clip {index + 1}", clip=truth)
    return (
        f'<figure class="card wide">{player(key, original, screens, observed=None, stills=())}'
        f"<figcaption>{name(group)}, clip {index + 1}</figcaption></figure>"
    )
