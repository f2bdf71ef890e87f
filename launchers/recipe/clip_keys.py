"""Keeping the length, rate and size of clips equal across stages, whose keys for them differ."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from launchers.recipe.keys import Stage
from launchers.recipe.resolutions import buckets
from pvvae import formats
from pvvae.errors import ConfigError
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import read_provenance
from pvvae.run.folder import is_begun, read_config

RATES = ("fps", "frame_stride")
EARLIER_RELEASES = ("0.1.", "0.2.", "0.3.", "0.4.")
"""The versions in which ``fps=`` and its like reached only stages with exactly that key."""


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
        """The rate in words."""
        return f"fps={self.fps:g}" if self.fps else f"frame_stride={self.stride}"


def shared_values(*layers: Mapping[str, Any]) -> dict[str, Any]:
    """``frames``, ``fps`` and ``frame_stride``, from keys for all stages; later layers win.

    Raises:
        ConfigError: if one layer gives a rate twice.
    """
    found: dict[str, Any] = {}
    for keys in layers:
        for name in RATES:
            values = [keys[key] for key in (name, f"data.{name}") if key in keys]
            if values and values[0] != values[-1]:
                raise ConfigError(f"{name}: differs from data.{name}; give one, for all stages")
            found |= {name: values[0]} if values else {}
        found |= {"frames": keys["frames"]} if "frames" in keys else {}
    return found


def with_shared(stage: Stage, values: Mapping[str, Any], *, stated: Collection[str]) -> Stage:
    """The stage with the shared ``values`` under its own keys, except those ``stated`` for it."""
    sets = {
        key: value for key, value in _under_own_keys(stage, values).items() if key not in stated
    }
    # Other stages read the crops again with their own stride.
    if stage.output == "crops" and isinstance(stride := values.get("frame_stride"), int):
        sets["frames"] = Reading(frames=stage.load().frames, stride=stride).span
    stored = _of_earlier_release(stage)
    if stored is not None:  # it continues as it began, and `disagreement` says so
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
    """A line if the stages read clips at different rates."""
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


def _of_earlier_release(stage: Stage) -> dict[str, Any] | None:
    run = Path(str(stage.plain.get("run")))
    with suppress(ConfigError):
        if is_begun(run) and not stage.label:
            version = str(read_provenance(run).get(formats.RELEASE_KEY, "0.1.0"))
            return read_config(run) if version.startswith(EARLIER_RELEASES) else None
    return None
