"""``recipe=fast``: savings that change the numbers, but not the steps or the clips."""

from collections.abc import Mapping
from typing import Any

from launchers.recipe.keys import Stage
from launchers.recipe.resolutions import buckets

LPIPS_FRAMES = 4
"""Frames of a clip that LPIPS compares. Ours: each of 17 frames is in about every fourth step."""


def with_cheaper_pixels(stage: Stage) -> Stage:
    """A VAE's stage with LPIPS in bf16 and on a few frames, and a loader that keeps up with it."""
    if not buckets(stage):
        return stage
    sets: dict[str, Any] = {"objective.lpips_precision": "bf16", "data.resize": "swscale"}
    has_videos = any(bucket["frames"] > 1 for bucket in buckets(stage))
    if has_videos and stage.plain.get("objective", {}).get("lpips_frames") is None:
        sets["objective.lpips_frames"] = LPIPS_FRAMES
    return stage.with_sets(sets)


def with_larger_slots(stage: Stage, gpus: Mapping[str, int]) -> Stage:
    """Merge the stage's micro-batches until each of its ``gpus`` has one, if they divide evenly."""
    if stage.kind not in gpus:
        return stage
    config = stage.load()
    slots = config.data.slots if buckets(stage) else config.slots
    fewer, rest = divmod(gpus[stage.kind], config.sequence_parallel)
    if rest or slots <= fewer or slots % fewer:
        return stage
    sets: dict[str, Any] = {"slots": fewer}
    if buckets(stage):
        larger = [{**one, "batch": one["batch"] * slots // fewer} for one in buckets(stage)]
        sets = {"data.slots": fewer, "data.buckets": larger}
    return stage.with_sets(sets)
