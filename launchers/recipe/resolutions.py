"""Dropping the resolutions that exceed the data's, so that no frame is enlarged."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from launchers.recipe.keys import Stage

Resolution = tuple[int, int]
"""Height and width."""
ENOUGH = 0.5
"""The share of the videos that must be as large as a resolution. Ours: each resolution gets an
equal share of the steps, so a few large videos would otherwise be overused."""


def resolutions(stages: Sequence[Stage]) -> set[Resolution]:
    """The resolutions of the stages' training buckets."""
    return {_of(bucket) for stage in stages for bucket in buckets(stage)}


def buckets(stage: Stage) -> list[Mapping[str, Any]]:
    """The stage's training buckets as plain data; none if it trains no VAE."""
    data = stage.plain.get("data")
    return list(data.get("buckets", ())) if isinstance(data, Mapping) else []


def fills(sizes: NDArray[np.int64], resolution: Resolution) -> bool:
    """Whether enough frames of the ``sizes`` (N, 2) are at least as large as ``resolution``."""
    return bool((sizes >= resolution).all(axis=1).mean() >= ENOUGH)


def without_unfilled(stage: Stage, sizes: NDArray[np.int64], *, instead: Resolution) -> Stage:
    """Drop the buckets that exceed the data, and set other oversized clips to ``instead``."""
    sets: dict[str, Any] = {}
    kept = [bucket for bucket in buckets(stage) if fills(sizes, _of(bucket))]
    if kept != buckets(stage):
        sets["data.buckets"] = kept
    for prefix, resolution in clip_resolutions(stage).items():
        if not fills(sizes, resolution):
            sets |= {f"{prefix}height": instead[0], f"{prefix}width": instead[1]}
    return stage.with_sets(sets)


def clip_resolutions(stage: Stage) -> dict[str, Resolution]:
    """The resolutions of the clips that it validates, encodes or evaluates, by their key's path."""
    config = stage.load()
    holders = {"": config, "held_out.": getattr(config, "held_out", None)}
    return {
        prefix: (holder.height, holder.width)
        for prefix, holder in holders.items()
        if getattr(holder, "height", None) and getattr(holder, "width", None)
    }


def in_words(found: Sequence[Resolution] | set[Resolution]) -> str:
    """Format resolutions, as in ``384 x 384, 512 x 512``."""
    return ", ".join(f"{width} x {height}" for height, width in sorted(found))


def typical(sizes: NDArray[np.int64]) -> Resolution:
    """The size with the median shorter side."""
    height, width = sizes[np.argsort(sizes.min(axis=1), kind="stable")[len(sizes) // 2]].tolist()
    return height, width


def _of(bucket: Mapping[str, Any]) -> Resolution:
    return int(bucket["height"]), int(bucket["width"])
