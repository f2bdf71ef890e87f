"""What an exported VAE's file or folder says about its network, its latents and its training."""

import inspect
import json
import os
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from safetensors import SafetensorError, safe_open
from torch import Tensor

from arch.interface import BackboneConfig, import_torchvision, read_weights, wan_file
from arch.ranges import Pixels
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError, said_of
from pvvae.model import Pad
from pvvae.pretrained.weight_files import CONFIG, check_finite, open_tensors

# --- A VAE in a single file, ours or Wan's

ENDINGS = (".safetensors", ".pth")
NETWORK_KEY = "pvvae_network"
"""Key in the metadata of an exported file: its backbone and pad."""
TRUST_VARIABLE = "PVVAE_TRUSTED_PICKLE"


def is_single_file(path: Path) -> bool:
    """Whether ``path`` is a file of weights."""
    return path.suffix in ENDINGS and path.is_file()


def file_tensors(path: Path) -> Mapping[str, Tensor]:
    """All tensors; those of a .pth only if the user trusts it, with torch's reader for tensors."""
    if path.suffix != ".pth":
        return open_tensors(path)
    if os.environ.get(TRUST_VARIABLE) != "1":
        raise ConfigError(
            f"{path}: a pickle is not opened, because it may run code; name a .safetensors file, "
            f"or set {TRUST_VARIABLE}=1 if you trust it"
        )
    with said_of("weights"):
        found = read_weights(path, trusted_pickle=True)
    tensors = {str(name): value for name, value in found.items() if isinstance(value, Tensor)}
    check_finite(tensors, where=str(path))
    return tensors


def header(path: Path) -> tuple[dict[str, list[int]], dict[str, str]]:
    """The shapes of a file's tensors, and its metadata."""
    try:
        with safe_open(path, framework="pt") as file:
            names = file.keys()
            return {n: file.get_slice(n).get_shape() for n in names}, file.metadata() or {}
    except SafetensorError:
        return {name: list(value.shape) for name, value in file_tensors(path).items()}, {}


def file_network(path: Path) -> tuple[BackboneConfig, Pad] | None:
    """The backbone and pad of a file; None if it does not tell."""
    shapes, metadata = header(path)
    if wan_file.is_layout(shapes):
        with said_of("weights"):
            sizes = wan_file.sizes_of_file(shapes, where=path)
        return codec.decode(BackboneConfig, sizes, str(path)), "gaussian"
    if NETWORK_KEY not in metadata:
        return None
    with expected_form(path):
        plain: dict[str, Any] = json.loads(metadata[NETWORK_KEY])
        return codec.decode(BackboneConfig, plain["backbone"], str(path)), plain["pad"]


def network_metadata(backbone: BackboneConfig, pad: Pad) -> dict[str, str]:
    """Encode the backbone config and pad as safetensors metadata, for :func:`file_network`."""
    return {NETWORK_KEY: json.dumps({"backbone": codec.encode(backbone), "pad": pad})}


def vae_tensors(path: Path, backbone: BackboneConfig) -> Mapping[str, Tensor]:
    """The weights of a file, or of a folder of diffusers, under the names of a PredictiveVAE."""
    tensors: Mapping[str, Tensor]
    if path.is_dir():
        with said_of("weights"):
            tensors = backbone.pretrained(path)
    elif wan_file.is_layout(tensors := file_tensors(path)):
        with said_of("weights"):
            tensors = backbone.from_single_file(tensors, where=path)
    else:
        return tensors
    return {f"backbone.{name}": value for name, value in tensors.items()}


# --- Latent statistics and facts of training

CLASS = "AutoencoderPV"
"""The ``_class_name`` in our VAEs' ``config.json``; the class is in ``pvvae.diffusers``."""
TRAINED_FRAMES = 17
"""The training clips' length if none is recorded: that of section 4.1 and of the box."""
METADATA = "pvvae"
"""Key in the metadata of an exported safetensors file."""
PREDICTION = "pvvae_prediction"
"""Key of its :class:`PredictionFacts`."""
MANIFEST = "box.json"
"""The file that lists the bundled models of one folder."""

Sizes = tuple[tuple[Pixels, Pixels], ...]
"""Heights and widths of frames."""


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
    """The latent statistics; None if they were never measured for this encoder."""
    trained_frames: int = 0
    """The number of frames in the longest training clips; 0 if unknown."""
    trained_sizes: Sizes = field(default=(), metadata={"omit_default": True})
    """Sizes of the training videos, or of the images if it never saw a video; empty if unknown."""
    lost_source: str | None = None
    """Where the encoder came from, if that is gone and may have had statistics."""


@dataclass(frozen=True, kw_only=True)
class PredictionFacts:
    """Whether a VAE's decoder can predict."""

    predicts: bool | None = None
    """Whether its last stage of training dropped frames; None if that was not recorded."""
    predictor: str | None = None
    """The VAE to use for prediction if this one cannot predict."""

    def portable(self) -> PredictionFacts:
        """These facts for an export, which others may read: without this machine's folders."""
        path = Path(self.predictor or "")
        return (
            replace(self, predictor="/".join(path.parts[1:][-2:])) if path.is_absolute() else self
        )

    @property
    def warning(self) -> str | None:
        """What to tell someone who predicts with this VAE, if anything."""
        if self.predicts:
            return None
        if self.predicts is None:
            return (
                "this VAE does not record whether it was trained to predict (exports do since "
                "pvvae 0.6.0); if its decoder was fine-tuned without dropping frames, use the run "
                "of stage predictive instead"
            )
        other = self.predictor or "a run of stage predictive that drops frames"
        return (
            "this VAE's decoder was last trained without predicting dropped frames, so it will "
            f"predict badly; use {other} instead"
        )


def folder_facts(folder: Path) -> WeightFacts:
    """Read latent statistics and training clip sizes from our or diffusers' ``config.json``."""
    config = read_object(folder / CONFIG)
    if config.get("_class_name") == "AutoencoderKLWan":
        config = _wan_defaults(config.get("z_dim")) | config
    with expected_form(folder / CONFIG):
        ours = config.get("_class_name") == CLASS
        frames = int(config.get("trained_frames", TRAINED_FRAMES)) if ours else 0
        mean, std = (tuple(map(float, config.get(f"latents_{k}") or ())) for k in ("mean", "std"))
        sizes = tuple((int(h), int(w)) for h, w in config.get("trained_sizes", ())) if ours else ()
    facts = WeightFacts(trained_frames=frames, trained_sizes=sizes or bundled_sizes(folder))
    if not (mean and std) or (set(mean), set(std)) == ({0.0}, {1.0}):
        return facts
    measured_on = config.get("latents_measured_on") or f"the source VAE, {folder.name}"
    return replace(facts, latents=ChannelFacts(mean, std, str(measured_on)))


def bundled_sizes(folder: Path) -> Sizes:
    """The training sizes that the manifest beside a bundled VAE lists; empty for other folders.

    They are not in the VAE's own ``config.json``, because changing that file would make every
    result that was computed with the VAE out of date.
    """
    folder = folder.resolve()
    if not (path := folder.parent / MANIFEST).is_file():
        return ()
    with expected_form(path):
        sizes = read_object(path)["vaes"].get(folder.name, {}).get("trained_sizes", ())
        return tuple((int(height), int(width)) for height, width in sizes)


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


def _of_wan(channels: int = 0) -> WeightFacts:
    """The latent statistics of Wan2.1 or 2.2, from the authors' code, as their files have none."""
    if channels == len(wan_file.MEAN_22):
        return WeightFacts(latents=ChannelFacts(wan_file.MEAN_22, wan_file.STD_22, "Wan2.2"))
    if known := _wan_defaults(channels):
        mean, std = (tuple(known[f"latents_{key}"]) for key in ("mean", "std"))
        return WeightFacts(latents=ChannelFacts(mean, std, "Wan2.1"))
    return WeightFacts()


def prediction_metadata(facts: PredictionFacts) -> dict[str, str]:
    """Encode whether a VAE can predict as safetensors metadata, for :func:`file_prediction`."""
    return {PREDICTION: json.dumps(codec.encode(facts.portable()))}


def file_prediction(path: Path) -> PredictionFacts:
    """Read from a weight file's metadata whether its VAE was trained to predict."""
    with expected_form(path):
        plain = json.loads(header(path)[1].get(PREDICTION, "{}"))
        return codec.decode(PredictionFacts, plain, str(path))


def file_facts(path: Path) -> WeightFacts:
    """The latent statistics and training clip sizes of a VAE stored as a single file."""
    try:
        shapes, metadata = header(path)
    except ConfigError:  # reading its weights says what is wrong with it
        return WeightFacts()
    if METADATA not in metadata and wan_file.is_layout(shapes):
        return _of_wan(*shapes.get("conv2.bias", [0])[:1])
    text = metadata.get(METADATA, "{}")
    with expected_form(path):
        return codec.decode(WeightFacts, formats.check(json.loads(text), path), str(path))
