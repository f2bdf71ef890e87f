"""The variables ``optimizer=`` and ``recipe=fast``, which change how the networks are trained.

``optimizer=NAME`` applies to the VAE and Latte, while the discriminator keeps AdamW. The savings of
``recipe=fast`` change the numbers, but not the steps or the clips.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from arch import registry
from launchers.recipe.clip_keys import buckets
from launchers.recipe.keys import Stage
from launchers.recipe.sizes import Size, SizeFiles
from pvvae.config.layers import found_at
from pvvae.errors import ConfigError
from stages import program

PAPERS = "adamw"


def with_own_rates(stages: Sequence[Stage], files: SizeFiles) -> tuple[list[Stage], list[str]]:
    """Give each optimizer that has replaced another its own rate, and list what the user is told.

    Raises:
        ConfigError: if the user must choose a rate.
    """
    # A user's size file hides the optimizer for which the shipped size has its rates.
    of_size = [
        replace(one, sets={"optimizer.name": one.sets["optimizer.name"]})
        for one in files.sections(None)
        if one.author == "us" and "optimizer.name" in one.sets
    ]
    changed, notes = [], []
    for stage in stages:
        if isinstance(found_at(stage.plain, "optimizer.name"), str):
            # The stage's own changes begin with what the user has changed in its files.
            ours = [one for one in program.changes_in(stage.config) if one.author == "us"]
            changes = [*ours, *of_size, *stage.changes]
            change, note = program.own_rate(stage.plain, stage.config, changes)
            stage = stage.under(change)
            notes.append(note)
        changed.append(stage)
    return changed, list(filter(None, dict.fromkeys(notes)))


def with_optimizer(stage: Stage, name: str, size: Size, keys: Mapping[str, Any]) -> Stage:
    """Switch a stage to the named optimizer, with ``lr: auto`` if that can follow the width.

    If the stage's ``keys`` name an optimizer, they decide whether it changes, and not the size.

    Raises:
        ConfigError: for an unknown name.
    """
    from pvvae.engine.auto_rate import network_width  # these import torch
    from pvvae.engine.settings import OptimizerConfig

    try:
        optimizer = registry.lookup(OptimizerConfig, name)
    except ValueError as error:
        raise ConfigError(f"optimizer: {error}") from None
    section = stage.plain.get("optimizer")
    wanted = keys.get("optimizer.name", PAPERS if stage.kind in size.keep_adamw else name)
    if not section or section.get("name", PAPERS) == name or wanted != name:
        return stage
    width = network_width(stage.plain)
    rate = {"optimizer.lr": "auto"} if width and optimizer.rate_at_width(width) else {}
    return stage.with_sets({"optimizer.name": name} | rate)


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


def with_larger_micro_batches(stage: Stage, gpus: Mapping[str, int]) -> Stage:
    """Merge the stage's micro-batches until each of its ``gpus`` has one, if they divide evenly."""
    if stage.kind not in gpus:
        return stage
    config = stage.load()
    micro_batches = config.data.slots if buckets(stage) else config.slots
    fewer, rest = divmod(gpus[stage.kind], config.sequence_parallel)
    if rest or micro_batches <= fewer or micro_batches % fewer:
        return stage
    sets: dict[str, Any] = {"slots": fewer}
    if buckets(stage):
        larger = [{**one, "batch": one["batch"] * micro_batches // fewer} for one in buckets(stage)]
        sets = {"data.slots": fewer, "data.buckets": larger}
    return stage.with_sets(sets)
