"""Giving all stages clips of one length, rate, size and camera motion, though their keys differ.

Resolutions that would enlarge the user's videos are dropped.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from launchers.recipe.keys import Stage, keys_for
from pvvae.errors import ConfigError, quoted
from pvvae.run.data_seen import value_at
from pvvae.run.folder import is_begun, read_config
from pvvae.stored.begun import had_shared_clip_keys

# --- Resolution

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
    """Set all of a stage's clips to one resolution, keeping the pixels per micro-batch similar."""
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
    """Yield a warning if ``height=`` or ``width=`` gives a size that the VAE is not trained on."""
    if "height" not in keys and "width" not in keys:
        return
    used = {size for stage in stages if (size := clip_resolutions(stage).get(""))}
    if others := used - (trained := resolutions(stages)):
        yield (
            "height and width reach only latents, samples and evaluations, and the VAE still "
            f"trains at {in_words(trained)}; {as_variable(min(others))} sets all stages"
        )


def as_variable(resolution: Resolution) -> str:
    """Format a resolution as a command-line variable, such as ``resolution=144x256``."""
    return f"{RESOLUTION}={resolution[0]}x{resolution[1]}"


def largest_filled(sizes: NDArray[np.int64], wanted: Resolution, *, cell: int) -> Resolution | None:
    """Find a resolution that enough videos can be cropped to, or None.

    Tries ``wanted`` with height and width swapped, then scaled down to multiples of ``cell``.
    """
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


# --- Length and frame rate

RATES = ("fps", "frame_stride")
UNSET_RATES = {"fps": None, "frame_stride": 1}


@dataclass(frozen=True, kw_only=True)
class Reading:
    """How a stage takes clips from stored frames."""

    frames: int
    stride: int = 1
    fps: float | None = None

    @property
    def span(self) -> int:
        """The number of stored frames that one clip spans, if they are stored at its rate."""
        return (self.frames - 1) * self.stride + 1

    @property
    def rate(self) -> str:
        """The frame rate setting as text, such as ``fps=10`` or ``frame_stride=2``."""
        return f"fps={self.fps:g}" if self.fps else f"frame_stride={self.stride}"


def shared_values(*layers: Mapping[str, Any]) -> dict[str, Any]:
    """``frames``, ``fps`` and ``frame_stride``, from keys for all stages; later layers win.

    A layer that gives the frame rate in one way cancels an earlier one that gave it in the other.

    Raises:
        ConfigError: if one layer gives a rate twice.
    """
    found: dict[str, Any] = {}
    for keys in layers:
        if any(name in keys or f"data.{name}" in keys for name in RATES):
            found |= {name: UNSET_RATES[name] for name in RATES if name in found}
        for name in RATES:
            values = [keys[key] for key in (name, f"data.{name}") if key in keys]
            if values and values[0] != values[-1]:
                raise ConfigError(f"{name}: differs from data.{name}; give one, for all stages")
            found |= {name: values[0]} if values else {}
        found |= {"frames": keys["frames"]} if "frames" in keys else {}
    return found


def with_shared(stage: Stage, values: Mapping[str, Any], *, stated: Collection[str]) -> Stage:
    """Apply the shared clip length and frame rate to a stage, except for its ``stated`` keys."""
    sets = {
        key: value for key, value in _under_own_keys(stage, values).items() if key not in stated
    }
    # Other stages read the crops again with their own stride.
    if stage.output == "crops" and isinstance(stride := values.get("frame_stride"), int):
        sets["frames"] = Reading(frames=stage.load().frames, stride=stride).span
    run = Path(str(stage.plain.get("run")))
    if not stage.label and is_begun(run) and not had_shared_clip_keys(run):
        stored = read_config(run)  # it continues as it began, and `disagreement` says so
        sets = {key: value for key, value in sets.items() if value_at(stored, key) == value}
    return stage.with_sets(sets)


def reading_of(stage: Stage) -> Reading | None:
    """How a stage reads its longest clips. None if it reads none, or follows its generator."""
    if (section := stage.clip_section) is None:
        return None
    config = stage.load()
    rate = getattr(config, section) if section else config
    shapes = [*rate.buckets, *[config.held_out] * bool(rate.held_out)] if buckets(stage) else [rate]
    return Reading(frames=max(one.frames for one in shapes), stride=rate.frame_stride, fps=rate.fps)


def video_readings(stages: Sequence[Stage]) -> dict[str, Reading]:
    """How each stage reads its videos, by stage name. Stages that read images are left out."""
    found: dict[str, Reading] = {}
    for stage in stages:
        name, reading = stage.label or stage.kind, reading_of(stage)
        if reading and reading.span > (found[name].span if name in found else 1):
            found[name] = reading
    return found


def disagreement(stages: Sequence[Stage]) -> Iterator[str]:
    """Yield a warning if the stages read clips at different frame rates."""
    names: dict[str, list[str]] = {}
    for name, reading in video_readings(stages).items():
        names.setdefault(reading.rate, []).append(name)
    if len(names) > 1:
        listed = "; ".join(f"{rate} in {', '.join(users)}" for rate, users in names.items())
        yield (
            f"the stages see motion at different speeds: {listed}. In a new folder, fps= or "
            "frame_stride= without a stage's name sets all"
        )


def with_size_of_samples(stage: Stage, stages: Sequence[Stage]) -> Stage:
    """Set an evaluation of samples to the samples' size. Other stages are returned unchanged."""
    samples = (
        _stage_named_by(stage, "samples", stages) if stage.output == "generation_scores" else None
    )
    latte = samples and _stage_named_by(samples, "latte", stages)
    latents = latte and _stage_named_by(latte, "latents", stages)
    if samples is None or latents is None:
        return stage
    own, made, learned = stage.load(), samples.load(), latents.load()
    size = made.height or learned.height, made.width or learned.width
    sets = {} if size == (own.height, own.width) else {"height": size[0], "width": size[1]}
    return stage.with_sets(sets | ({"num": made.num} if made.num < own.num else {}))


def with_frames(bucket: Mapping[str, Any], frames: int) -> dict[str, Any]:
    """A bucket of clips of another length, whose batch has about as many pixels."""
    batch = max(1, round(bucket["batch"] * bucket["frames"] / frames))
    return {**bucket, "frames": frames, "batch": batch}


def _under_own_keys(stage: Stage, values: Mapping[str, Any]) -> dict[str, Any]:
    rates = {name: values[name] for name in RATES if name in values}
    if (section := stage.clip_section) == "":  # ``frames`` reaches it like any other key
        return rates
    if stage.output == "crops":
        return {"fps": rates["fps"]} if "fps" in rates else {}
    if section and not buckets(stage):
        return {f"{section}.{name}": value for name, value in values.items()}
    if not (values and buckets(stage)) or all(b.is_image for b in stage.load().data.buckets):
        return {}
    sets = {f"data.{name}": value for name, value in rates.items()}
    frames = values.get("frames")
    if isinstance(frames, int) and frames > 0:  # the stages with this key refuse any other
        changed = [with_frames(one, frames) if one["frames"] > 1 else one for one in buckets(stage)]
        sets |= {"data.buckets": changed, "held_out.frames": frames}
    return sets


def _stage_named_by(stage: Stage, key: str, stages: Sequence[Stage]) -> Stage | None:
    """The stage whose run ``key`` names, either by its folder or as ``$STAGE`` in a study."""
    name = stage.plain.get(key)
    return next((s for s in stages[::-1] if name in (s.plain.get("run"), f"${s.label}")), None)


CAMERA_MOTION = "camera_motion"
CLIPS_OF = {
    "data.camera_motion": (),
    "data.held_out_camera_motion": ("data.held_out",),
    CAMERA_MOTION: ("clips",),
    "added_camera_motion": ("clips", "real"),
}
"""Each key that moves the camera, and the keys that name the evaluation clips which it moves."""


def camera_sets(stage: Stage, share: Any) -> dict[str, Any]:
    """The overrides that give this share of a stage's video clips a pan and a zoom.

    Evaluation clips that another stage of a study has made are left as they are.
    """
    if stage.output == "image_vae":
        return {}
    made = {key for key, value in stage.sets.items() if str(value).startswith("$")}
    keys = [key for key, clips in CLIPS_OF.items() if made.isdisjoint(clips)]
    return keys_for(stage, dict.fromkeys(keys, share), names=set())
