"""Setting the resolution of all stages, and dropping those that would enlarge the data."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from launchers.recipe.keys import Stage, keys_for
from pvvae.errors import ConfigError, quoted

RESOLUTION = "resolution"
Resolution = tuple[int, int]
"""Height and width."""
SMALLEST = 32
"""The shortest side that is advised, since LPIPS cannot score much smaller frames."""
ENOUGH = 0.5
"""The share of the videos that must be as large as a resolution. Ours: each resolution gets an
equal share of the steps, so a few large videos would otherwise be overused."""


def read_resolution(text: str) -> Resolution:
    """The height and width in ``144x256``, or those of a square in ``256``.

    Raises:
        ConfigError: for any other text.
    """
    found = re.fullmatch(r"([1-9]\d{0,4})(?: *[xX\u00d7] *([1-9]\d{0,4}))?", text.strip())
    if found is None:
        raise ConfigError(f"{RESOLUTION}: must be HEIGHTxWIDTH, as in 144x256; got {quoted(text)}")
    return int(found[1]), int(found[2] or found[1])


def with_resolution(stage: Stage, resolution: Resolution) -> Stage:
    """The stage with all its clips at one resolution. A micro-batch keeps about its pixels."""
    height, width = resolution
    by_length: dict[int, dict[str, Any]] = {}
    for one in sorted(buckets(stage), key=lambda b: abs(b["height"] * b["width"] - height * width)):
        batch = max(1, round(one["batch"] * one["height"] * one["width"] / (height * width)))
        by_length.setdefault(
            one["frames"], {**one, "height": height, "width": width, "batch": batch}
        )
    sets: dict[str, Any] = {"data.buckets": list(by_length.values())} if by_length else {}
    names = ("", "held_out.", *["latents."] * (stage.clip_section == "latents"))
    sides = {
        f"{name}{side}": size
        for name in names
        for side, size in (("height", height), ("width", width))
    }
    return stage.with_sets(sets | keys_for(stage, sides, names=set()))


def untrained_size(stages: Sequence[Stage], keys: Mapping[str, Any]) -> Iterator[str]:
    """A line if ``height=`` or ``width=`` has asked for clips that the VAE is not trained on."""
    if "height" not in keys and "width" not in keys:
        return
    used = {size for stage in stages if (size := clip_resolutions(stage).get(""))}
    if others := used - (trained := resolutions(stages)):
        yield (
            "height and width reach only latents, samples and evaluations, and the VAE still "
            f"trains at {in_words(trained)}; {as_variable(min(others))} sets all stages"
        )


def as_variable(resolution: Resolution) -> str:
    """As a user types it, as in ``resolution=144x256``."""
    return f"{RESOLUTION}={resolution[0]}x{resolution[1]}"


def largest_filled(sizes: NDArray[np.int64], wanted: Resolution, *, cell: int) -> Resolution | None:
    """A resolution in whole cells that the videos fill: ``wanted`` turned, or else scaled down."""
    if fills(sizes, turned := (wanted[1], wanted[0])):
        return turned
    for longer in range(max(wanted), 0, -1):
        height, width = (side * longer // max(wanted) // cell * cell for side in wanted)
        if min(height, width) >= SMALLEST and fills(sizes, (height, width)):
            return height, width
    return None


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
