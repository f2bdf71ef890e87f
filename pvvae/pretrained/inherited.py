"""Facts that travel with a VAE's weights: its latent statistics and its longest training clips.

A run copies them from ``init`` into ``inherited.json`` when it begins, so an export needs nothing
but the run. For runs of pvvae 0.1.0 they are looked up along the chain of ``init``.
"""

import inspect
import json
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from safetensors import SafetensorError, safe_open

from arch.interface import import_torchvision
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.pretrained.box import located
from pvvae.pretrained.vae_folder import CLASS, TRAINED_FRAMES, is_published
from pvvae.pretrained.weight_files import CONFIG
from pvvae.run.data_seen import value_at
from pvvae.run.folder import INHERITED, is_run, read_config

METADATA = "pvvae"
"""Key in the metadata of an exported safetensors file."""


@dataclass(frozen=True)
class ChannelFacts:
    """Mean and deviation of each latent channel, and whose latents were measured."""

    mean: tuple[float, ...]
    std: tuple[float, ...]
    measured_on: str


@dataclass(frozen=True, kw_only=True)
class WeightFacts:
    """What is known about a VAE besides its weights."""

    latents: ChannelFacts | None = None
    """None if they were never measured for this encoder."""
    trained_frames: int = 0
    """0 if unknown."""
    lost_source: str | None = None
    """Where the encoder came from, if that is gone and may have had statistics."""


def inherited_from(init: str | None, *, frozen_encoder: bool) -> dict[str, Any] | None:
    """The content of ``inherited.json`` for a run that starts from ``init``, if that exists."""
    if init is None or not (source := located(init)).exists():
        return None
    facts = weight_facts(source)
    if facts.lost_source and frozen_encoder:
        return None  # keep looking for it: the user may put it back
    return dict(codec.encode(_after_training(facts, frozen_encoder=frozen_encoder)))


def weight_facts(source: Path, *, seen: tuple[Path, ...] = ()) -> WeightFacts:
    """The facts of a run, an exported file or folder, a folder of diffusers, or ``box:NAME``."""
    source = located(source)
    if source.resolve() in seen:
        return WeightFacts()
    if is_run(source):
        return _of_run(source, (*seen, source.resolve()))
    if is_published(source):
        return _of_folder(source)
    if source.is_file():
        return _of_file(source)
    return WeightFacts(lost_source=None if source.exists() else str(source))


def file_metadata(facts: WeightFacts) -> dict[str, str]:
    """Metadata for an exported safetensors file: its version stamp and ``facts``."""
    return {METADATA: json.dumps(codec.encode(facts) | formats.stamp())}


def lost_statistics(run: Path, facts: WeightFacts) -> str:
    """The line for a run whose ``facts`` have a lost source."""
    return (
        f"{run}: latents_mean and latents_std are unknown, because its encoder came from "
        f"{facts.lost_source}, which is gone; put that back, or pass a run of extract_latents "
        "as --latents"
    )


def path_in_run(run: Path, name: str) -> Path:
    """A path from a run's config, which is relative to the folder that the run was started in."""
    own = Path(str(read_config(run).get("run", "")))
    for whole in (run.absolute(), run.resolve()):
        if not own.is_absolute() and own.parts and whole.parts[-len(own.parts) :] == own.parts:
            path = whole.parents[len(own.parts) - 1] / name
            if path.exists():
                return path
    return Path(name)


def _after_training(facts: WeightFacts, *, frozen_encoder: bool) -> WeightFacts:
    return facts if frozen_encoder else WeightFacts(trained_frames=facts.trained_frames)


def _of_run(run: Path, seen: tuple[Path, ...]) -> WeightFacts:
    plain, facts = read_config(run), WeightFacts()
    with expected_form(run / "config.yaml"):
        if (run / INHERITED).is_file():
            facts = codec.decode(WeightFacts, read_object(run / INHERITED), str(run / INHERITED))
        elif plain.get("init"):
            facts = weight_facts(path_in_run(run, plain["init"]), seen=seen)
            facts = _after_training(facts, frozen_encoder=plain["stage"] == "decoder_finetune")
        buckets = value_at(plain, "data.buckets") or ()
        own = max((int(bucket["frames"]) for bucket in buckets), default=TRAINED_FRAMES)
    return replace(facts, trained_frames=max(own, facts.trained_frames))


def _of_folder(folder: Path) -> WeightFacts:
    config = read_object(folder / CONFIG)
    if config.get("_class_name") == "AutoencoderKLWan":
        config = _wan_defaults(config.get("z_dim")) | config
    with expected_form(folder / CONFIG):
        ours = config.get("_class_name") == CLASS
        frames = int(config.get("trained_frames", TRAINED_FRAMES)) if ours else 0
        mean, std = (tuple(map(float, config.get(f"latents_{k}") or ())) for k in ("mean", "std"))
    if not (mean and std) or (set(mean), set(std)) == ({0.0}, {1.0}):
        return WeightFacts(trained_frames=frames)
    measured_on = config.get("latents_measured_on") or f"the source VAE, {folder.name}"
    return WeightFacts(latents=ChannelFacts(mean, std, str(measured_on)), trained_frames=frames)


def _wan_defaults(channels: int | None) -> dict[str, Any]:
    """The statistics that diffusers assumes for a config without any: those of Wan2.1."""
    import_torchvision()
    try:
        from diffusers import AutoencoderKLWan
    except ImportError:
        raise ConfigError("init: Wan's VAE needs diffusers; install the extra 'peers'") from None
    parameters = inspect.signature(AutoencoderKLWan.__init__).parameters
    if channels not in (None, parameters["z_dim"].default):
        return {}
    return {key: parameters[key].default for key in ("latents_mean", "latents_std")}


def _of_file(path: Path) -> WeightFacts:
    try:
        with safe_open(path, framework="pt") as file:
            text = (file.metadata() or {}).get(METADATA, "{}")
    except SafetensorError:  # reading its weights says what is wrong with it
        return WeightFacts()
    with expected_form(path):
        return codec.decode(WeightFacts, formats.check(json.loads(text), path), str(path))
