"""Saving and loading a VAE as a folder to share: ``config.json`` and safetensors.

Named and laid out as models of diffusers are, so that a pipeline of theirs can hold one.
"""

import inspect
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any

import torch
from safetensors.torch import save_file

from arch.interface import BackboneConfig, bottleneck_of, wan_file
from arch.offline import hub_follows_offline, is_offline
from arch.ranges import Channels, Count, Length, Positive, Range
from pvvae import config as codec
from pvvae import formats
from pvvae.config import check_ranges
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError, quoted, said_of
from pvvae.files import is_file, is_folder, write_atomic, write_json
from pvvae.model import Pad, PredictiveVAE
from pvvae.pretrained import weight_files
from pvvae.pretrained.exported_code import exported_code, write_code
from pvvae.pretrained.stored_facts import (
    CLASS,
    ENDINGS,
    TRAINED_FRAMES,
    PredictionFacts,
    Sizes,
    bundled_sizes,
    file_facts,
    file_network,
    file_prediction,
    folder_facts,
    is_single_file,
    vae_tensors,
)
from pvvae.pretrained.weight_files import CONFIG, check_finite, fill

WEIGHTS = weight_files.name_of(None)
"""The name of the weight file, if it is neither sharded nor a variant."""
STAMP = formats.stamp(prefix="_")


@dataclass(frozen=True, kw_only=True)
class AutoencoderConfig:
    """Everything in ``config.json``: the network, and what a pipeline asks of its VAE.

    Names are those of diffusers where it has one.
    """

    backbone: BackboneConfig
    """The network, as in a run's config."""
    pad: Pad
    """What stands in for dropped groups; generation and reconstruction drop none."""
    plugin: str | None
    """Name of the user's file that registers the backbone or its bottleneck, if there is one."""
    latents_mean: tuple[Annotated[float, Range(-1e6, 1e6)], ...]
    """Mean of each latent channel; a pipeline denoises (z - mean) / std."""
    latents_std: tuple[Positive, ...]
    """Standard deviation of each latent channel."""
    latents_measured_on: str | None
    """The source of the statistics; null if they are only the defaults, 0 and 1."""
    z_dim: Channels
    """c, the channels of one latent cell."""
    scale_factor_temporal: Count
    """Video frames per latent frame. The first latent frame covers only one."""
    scale_factor_spatial: Count
    """Pixels of a latent cell along height and width."""
    in_channels: Channels = 3
    """RGB."""
    out_channels: Channels = 3
    """RGB."""
    scaling_factor: Positive = 1.0
    """An extra factor on normalised latents, which LTX and Mochi read. Our VAEs need none."""
    trained_frames: Length = TRAINED_FRAMES
    """Frames of the longest clips in training. Causal attention looks back no farther."""
    trained_sizes: Sizes = ()
    """Height and width of the training videos; empty if unknown. A Transformer's default tiles."""
    predicts: bool | None = None
    """Whether the decoder's last stage of training dropped frames; null if that is unknown."""
    predictor: str | None = None
    """The run to use for prediction if this VAE cannot predict."""

    def __post_init__(self) -> None:
        """Refuse statistics that do not fit the network.

        Raises:
            ConfigError: naming the key.
        """
        channels = self.backbone.latent_channels
        if self.z_dim != channels:
            raise ConfigError(f"z_dim: the backbone has {channels} channels, got {self.z_dim}")
        for key, values in (("mean", self.latents_mean), ("std", self.latents_std)):
            if len(values) != channels:
                raise ConfigError(
                    f"latents_{key}: needs a number for each of {channels} channels, "
                    f"got {len(values)}"
                )
        check_ranges(self)

    @property
    def prediction(self) -> PredictionFacts:
        """Whether this VAE was trained to predict, and which one to use if not."""
        return PredictionFacts(predicts=self.predicts, predictor=self.predictor)

    def with_prediction(self, facts: PredictionFacts) -> AutoencoderConfig:
        """A copy with ``predicts`` and ``predictor`` from ``facts``, without absolute paths."""
        return replace(self, **vars(facts.portable()))

    @property
    def latent_channels(self) -> int:
        """Another name for ``z_dim``."""
        return self.z_dim

    @property
    def temporal_compression_ratio(self) -> int:
        """Another name for ``scale_factor_temporal``."""
        return self.scale_factor_temporal

    @property
    def spatial_compression_ratio(self) -> int:
        """Another name for ``scale_factor_spatial``."""
        return self.scale_factor_spatial


def describe(
    vae: PredictiveVAE,
    backbone: BackboneConfig,
    *,
    mean: Sequence[float] | None = None,
    std: Sequence[float] | None = None,
    measured_on: str | None = None,
    trained_frames: int = TRAINED_FRAMES,
    trained_sizes: Sizes = (),
) -> AutoencoderConfig:
    """Build the export config of ``vae``. Missing statistics default to mean 0 and deviation 1."""
    channels, stride = vae.backbone.latent_channels, vae.backbone.stride
    parts = [type(backbone), *(type(one) for one in [bottleneck_of(vae)] if one)]
    own = (one for one in parts if not one.__module__.startswith("arch."))
    return AutoencoderConfig(
        backbone=backbone,
        pad=vae.kind_of_pad,
        plugin=next((Path(inspect.getfile(one)).name for one in own), None),
        latents_mean=tuple(mean or [0.0] * channels),
        latents_std=tuple(std or [1.0] * channels),
        latents_measured_on=measured_on,
        z_dim=channels,
        scale_factor_temporal=stride.time,
        scale_factor_spatial=stride.space,
        trained_frames=trained_frames,
        trained_sizes=trained_sizes,
    )


def write_folder(folder: Path, vae: PredictiveVAE, config: AutoencoderConfig) -> None:
    """Write the weights and then ``config.json``, whose presence marks the folder as complete.

    Raises:
        ConfigError: if a weight is not finite, or the disk refuses.
    """
    tensors = weight_files.untied(vae.state_dict())
    check_finite(tensors, where=str(folder))

    def save(partial: Path) -> None:
        save_file(tensors, partial, metadata={"format": "pt"})

    write_atomic(folder / WEIGHTS, save)
    write_code(folder, config.backbone)
    write_json(folder / CONFIG, {"_class_name": CLASS, **codec.encode(config)} | STAMP)
    weight_files.remove_others(folder, {WEIGHTS}, variant=None)


def frozen_encoder_note(backbone: BackboneConfig) -> str:
    """What the receiver of a VAE must know if its frozen encoder is a local folder."""
    parts = (
        vars(one) for one in (backbone, *vars(backbone).values()) if isinstance(one, BackboneConfig)
    )
    return " ".join(
        f"This VAE also needs the frozen encoder in the folder {keys['model']}, so send that too. "
        "The environment variable PVVAE_FROZEN_ENCODER names its new place."
        for keys in parts
        if "model" in keys and str(keys.get("revision")).startswith("sha256:")
    )


def is_published(folder: Path) -> bool:
    """Whether ``folder`` is an export: a weight file, or has ``config.json`` and is not a run."""
    if is_single_file(folder):
        return True
    return (folder / CONFIG).is_file() and not (folder / "config.yaml").exists()


def is_ours(folder: Path) -> bool:
    """Whether ``folder`` is an export in our format, rather than one of diffusers' own VAEs.

    Raises:
        ConfigError: if its config cannot be read.
    """
    return _class_of(folder) == CLASS


def _class_of(folder: Path) -> object:
    published = is_folder(folder) and is_published(folder)
    return read_object(folder / CONFIG).get("_class_name") if published else None


def is_other_format(path: Path) -> bool:
    """Whether ``path`` is a single file, or Wan's folder of diffusers."""
    if _class_of(path) == wan_file.CLASS:
        return "backbone" not in read_object(path / CONFIG)
    return is_single_file(path)


def _describe_other(path: Path) -> AutoencoderConfig:
    """The config of a single file, or of Wan's folder of diffusers."""
    pad: Pad = "gaussian"
    if path.is_dir():
        with said_of("weights"):
            backbone = codec.decode(BackboneConfig, wan_file.sizes_of_folder(path), str(path))
    elif (found := file_network(path)) is not None:
        backbone, pad = found
    else:
        in_folder = path.with_name(CONFIG).is_file()
        remedy = f"name its folder, {path.parent}" if in_folder else "export it again from its run"
        raise ConfigError(f"{path}: does not say which VAE it holds; {remedy}")
    with torch.device("meta"):
        vae = PredictiveVAE(backbone.build(), pad=pad)
    facts = folder_facts(path) if path.is_dir() else file_facts(path)
    latents = {} if facts.latents is None else vars(facts.latents)
    frames = facts.trained_frames or TRAINED_FRAMES
    config = describe(
        vae, backbone, trained_frames=frames, trained_sizes=facts.trained_sizes, **latents
    )
    return config if path.is_dir() else config.with_prediction(file_prediction(path))


def read_folder(
    folder: Path, *, plugins: Sequence[str | Path] = (), variant: str | None = None
) -> tuple[PredictiveVAE, AutoencoderConfig]:
    """Load an exported VAE, in evaluation mode on the CPU, and return it with its config.

    Args:
        folder: the folder with ``config.json`` and the weights.
        plugins: files that register backbones; code in ``folder`` runs only with consent.
        variant: the variant of the weights, such as "fp16".

    Raises:
        ConfigError: if anything is missing, damaged, a pickle, or does not fit.
    """
    config = read_published_config(folder, plugins=plugins)
    with said_of(str(folder)):
        vae = PredictiveVAE(config.backbone.build(), pad=config.pad)
    check_strides(config, vae, where=f"{folder / CONFIG}: ")
    if is_other_format(folder):
        fill(vae, vae_tensors(folder, config.backbone), where=str(folder))
    else:
        fill(vae, weight_files.read(folder, variant), where=str(folder / WEIGHTS))
    return vae.eval(), config


def read_published_config(
    folder: Path, *, plugins: Sequence[str | Path] = (), others: bool = False
) -> AutoencoderConfig:
    """Read the config of an exported VAE.

    Args:
        folder: the exported folder or file.
        plugins: files that register backbones.
        others: whether to ignore unknown keys, which users of diffusers may add.

    Raises:
        ConfigError: if it is missing, damaged, another model's or does not fit.
    """
    codec.load_plugins({"plugins": [str(plugin) for plugin in plugins]})
    if is_other_format(folder):
        return _describe_other(folder)
    path = folder / CONFIG
    data = _parse(path)
    known = AutoencoderConfig.__dataclass_fields__
    with exported_code(folder):
        config = _decode({k: v for k, v in data.items() if k in known} if others else data, path)
    return replace(config, trained_sizes=config.trained_sizes or bundled_sizes(folder))


def check_strides(config: AutoencoderConfig, vae: PredictiveVAE, *, where: str = "") -> None:
    """Refuse a config that tells pipelines other strides than ``vae`` has.

    Raises:
        ConfigError: with both strides, in a message that begins with ``where``.
    """
    stride = (config.scale_factor_temporal, config.scale_factor_spatial)
    if vae.backbone.stride != stride:
        raise ConfigError(
            f"{where}scale factors are {stride}, the backbone's {tuple(vae.backbone.stride)}"
        )


def find_folder(
    name: str | Path,
    *,
    subfolder: str | None,
    revision: str | None,
    variant: str | None = None,
    **hub: Any,
) -> Path:
    """Find a local model, or download only its config and weights from the hub.

    Args:
        name: a local folder, or OWNER/NAME of the hub.
        subfolder: the subfolder that holds the VAE.
        revision: a branch, tag or commit on the hub.
        variant: the variant of the weights, such as "fp16".
        hub: options of the download: ``cache_dir``, ``local_files_only``, ``token``,
            ``force_download``.

    Raises:
        ConfigError: if there is neither.
    """
    local, below = Path(name), subfolder or ""
    if local.is_dir() or is_single_file(local):
        return local / below
    if inside := re.fullmatch(
        r"(\w[\w.-]*/[\w.-]+)/(vae|\w[\w./-]*\.(?:safetensors|pth))", str(name)
    ):
        name, below = inside.groups()
    if not re.fullmatch(r"[\w.-]+/[\w.-]+", str(name)):
        raise ConfigError(f"{name}: no such folder, and not a hub id, which is written OWNER/NAME")
    try:
        from huggingface_hub import snapshot_download
    except ImportError:
        raise ConfigError(
            f"{name}: no such folder; a hub id needs huggingface_hub (the extra 'peers' has it)"
        ) from None
    wanted = [f"{below}/{file}".lstrip("/") for file in weight_files.patterns(variant)]
    wanted = [below] if below.endswith(ENDINGS) else wanted
    if is_offline():
        hub |= {"local_files_only": True, "force_download": False}
    with hub_errors(f"{name}: no such folder, and the hub does not give it"), hub_follows_offline():
        try:
            copy = snapshot_download(str(name), revision=revision, allow_patterns=wanted, **hub)
        except FileNotFoundError:
            if not is_offline():
                raise
            raise ConfigError(
                "it is not in the cache; unset PVVAE_OFFLINE to download it"
            ) from None
    return Path(copy) / below


@contextmanager
def hub_errors(what: str) -> Iterator[None]:
    """Turn any error of the hub's client into one line that begins with ``what``.

    Raises:
        ConfigError: for every exception, because a lost connection has no standard type.
    """
    try:
        yield
    except Exception as error:
        line = " ".join(str(error).split()) or type(error).__name__
        raise ConfigError(f"{what}: {line}") from None


def _parse(path: Path) -> dict[str, Any]:
    if not is_file(path):
        raise ConfigError(
            f"{path}: no such file; name the folder of the VAE itself, or a subfolder"
        )
    data = read_object(path)
    formats.check({key.removeprefix("_"): value for key, value in data.items()}, path)
    found = data.pop("_class_name", None)
    if found != CLASS:
        raise ConfigError(
            f"{path}: _class_name must be {CLASS!r}, got {quoted(found)}; in Python, open another "
            "project's VAE with its own class"
        )
    data.pop("auto_map", None)  # it names the code of a standalone export, which is never run here
    for key in [key for key in data if key.startswith("_")]:
        del data[key]  # the version of diffusers, and where it was loaded from
    return dict(data)


def _decode(data: dict[str, Any], path: Path) -> AutoencoderConfig:
    try:
        return codec.decode(AutoencoderConfig, data)
    except ConfigError as error:
        needed = data.get("plugin")
        hint = f"; name the file that registers it: plugins=[{needed!r}]" if needed else ""
        raise ConfigError(f"{path}: {error}{hint}") from None
