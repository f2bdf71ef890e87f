"""Step times that ``pvvae plan --measure`` has found, kept in the user's cache for later plans."""

import hashlib
import json
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae import formats
from pvvae.config.overrides import dotted
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.metrics.weight_catalog import default_cache
from pvvae.plan.training_configs import Training
from pvvae.plan.vae_rehearsal import shortens_clips
from pvvae.training.monitoring.gpus import DEVICES, Device
from pvvae.vae.config import VAETrainingConfig

OPTIONS = (
    *("activation_checkpointing", "zero_stage", "overlap", "compile", "memory_format"),
    *("attention_backend", "workers"),
)
"""Last parts of the keys that a measurement varies."""
WORK = (
    *("backbone.", "denoiser.", "teacher", "discriminator.", "text.", "engine."),
    *("batch", "slots", "sequence_parallel", "latents.vae", "latents.frames", "latents.height"),
    *(f"data.{key}" for key in ("slots", "bucket", "image_ratio", "resize", "key_frames")),
    *(f"objective.{key}" for key in ("lpips_", "gan_weighting", "drop", "masking")),
    *("objective.regularizers", "objective.pixel_losses"),
)
"""Beginnings of the keys that decide how long a trial's step takes."""
OF_DATA = ("denoiser.num_classes", "denoiser.groups")
"""Keys that are filled in once the latents exist, and hardly change the work."""


@dataclass(frozen=True, kw_only=True)
class Row:
    """The result of timing one set of options."""

    sets: dict[str, Any]
    """The config overrides that were tried."""
    seconds: float | None = None
    """Seconds per step; None if these options were rejected or not tried."""
    waited: float = 0.0
    peak: int = 0
    verdict: str


@dataclass(frozen=True, kw_only=True)
class Measurement:
    """All trials of one config on one kind of machine."""

    work: str
    """See :func:`work_of`."""
    device: str
    """The GPU's or the CPU's own name."""
    on_gpu: bool
    nodes: int
    processes: int
    """Number of processes on each node."""
    options: dict[str, Any]
    """The config's values of the varied options, before any override."""
    rows: tuple[Row, ...]
    best: dict[str, Any]
    """``sets`` of the row that won."""
    note: str = ""

    def stored(self) -> dict[str, Any]:
        """The measurement as JSON data, with a format stamp."""
        return dict(codec.encode(self)) | formats.stamp()

    def seconds(self, config: Training) -> float | None:
        """Seconds per step with a config's options, or the best if tuned; None if not tried."""
        wanted = options_of(config)
        if config.tuning is not None:
            wanted |= {k: v for k, v in self.best.items() if k not in config.tuning.keep}
        return next((row.seconds for row in self.rows if self.options | row.sets == wanted), None)


def options_of(config: Training) -> dict[str, Any]:
    """The values of the keys that a measurement varies."""
    main = ("engine.", "backbone.", "denoiser.", "data.", "latents.")
    keys = dotted(codec.encode(config)).items()
    return {key: value for key, value in keys if is_option(key) and key.startswith(main)}


def is_option(key: str) -> bool:
    """Whether a measurement may vary the key with this path."""
    return key.rpartition(".")[2] in OPTIONS


def network_of(config: Training) -> str:
    """The network's name, and a digest of its keys."""
    section = "backbone." if isinstance(config, VAETrainingConfig) else "denoiser."
    keys = _keys(config, (section,))
    return f"{keys[section + 'name']}-{_digest(keys)[:8]}"


def work_of(config: Training, grid: tuple[int, int, int] | None = None) -> str:
    """A digest of what decides the time of a trial's step; ``grid`` as in ``stage_of``."""
    more: object
    if isinstance(config, VAETrainingConfig):
        more = config.objective.weight_lpips > 0, config.objective.gan_start < config.steps
    else:
        from pvvae.plan.denoiser_rehearsal import latent_bucket

        more = latent_bucket(config, grid=grid)
    names = _keys(config, ("optimizer.name", "discriminator_optimizer.name"))
    # AdamW is left out, so that measurements from before optimizers had names are still found.
    keys = _keys(config, WORK) | {key: name for key, name in names.items() if name != "adamw"}
    if isinstance(config, VAETrainingConfig) and shortens_clips(config):
        keys |= _keys(config, ("objective.max_drop_ratio",))
    return _digest([type(config).__module__, keys, more])[:32]


def device_in(text: str) -> Device | None:
    """The kind of GPU that a text names, such as ``gpu:a100:8``."""
    words = re.split(r"[^a-z0-9]+|rtx", text.lower())
    return next((device for word, device in DEVICES.items() if word in words), None)


def remember(found: Measurement) -> None:
    """Keep a measurement for later plans, in place of an earlier one on such machines."""
    name = f"{in_a_name(found.device)}-{found.nodes}x{found.processes}.json"
    with suppress(ConfigError, OSError):  # plans then remain estimates
        write_json(default_cache() / "measured" / found.work / name, found.stored(), shared=True)


def measurements(
    config: Training, grid: tuple[int, int, int] | None = None
) -> Iterator[Measurement]:
    """The cached measurements that apply to this config, the newest first."""
    paths = (default_cache() / "measured" / work_of(config, grid)).glob("*.json")
    for path in sorted(paths, key=lambda path: -path.stat().st_mtime):
        with suppress(ConfigError):  # damaged, or of another version
            yield read_measurement(path)


def measured_step(
    config: Training,
    *,
    processes: int,
    device: Device | None,
    is_known: bool = True,
    grid: tuple[int, int, int] | None = None,
) -> float | None:
    """Seconds of a trial's step, if they were measured with these options on such machines.

    Args:
        config: the stage's config.
        processes: total number of processes on all nodes.
        device: the kind of GPU; None for CPUs.
        is_known: false if the kind of GPU is only assumed; any that was measured is then taken.
        grid: as in ``stage_of``.
    """
    for found in measurements(config, grid):
        kind = device_in(found.device)
        alike = device is None or not is_known or (kind is not None and kind.name == device.name)
        same = (found.on_gpu, found.nodes * found.processes) == (device is not None, processes)
        if alike and same and (seconds := found.seconds(config)) is not None:
            return seconds
    return None


def read_measurement(path: Path) -> Measurement:
    """A stored measurement.

    Raises:
        ConfigError: if the file holds none.
    """
    stored = formats.check(read_object(path), path)
    found: Measurement = codec.decode(Measurement, stored, str(path))
    return found


def in_a_name(device: str) -> str:
    """A device's name in a form that suits a file name."""
    return re.sub(r"\W+", "_", device.lower()).strip("_")


def _keys(config: Training, beginnings: tuple[str, ...]) -> dict[str, Any]:
    return {
        key: value
        for key, value in dotted(codec.encode(config)).items()
        if key.startswith(beginnings) and not is_option(key) and key not in OF_DATA
    }


def _digest(content: object) -> str:
    return hashlib.sha256(json.dumps(content, sort_keys=True, default=repr).encode()).hexdigest()
