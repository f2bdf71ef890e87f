"""The formats of an exported generator, which are written and read without diffusers.

A single safetensors file holds the denoiser. Its metadata has the :class:`GeneratorFacts` and says
where the VAE is. The folder of a diffusers pipeline holds everything:

    model_index.json     the classes of the pipeline and of its parts
    denoiser/            ``config.json`` (:class:`GeneratorFacts`) and the weights
    vae/                 as ``Autoencoder.save_pretrained`` writes it
    text_encoder/        with ``tokenizer/``, as transformers writes them, if it takes prompts
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from safetensors.torch import save_file
from torch import Tensor

from arch.interface import DenoiserConfig, PeerConfig
from arch.offline import hub_follows_offline, is_offline
from arch.ranges import Count, Positive, Share, TileKey
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import expected_form, parse_json, read_object
from pvvae.data.latents.metadata import LatentScale, check_facts
from pvvae.errors import ConfigError, prefixed
from pvvae.files import raise_if_unwritable, write_atomic, write_json
from pvvae.model import PredictiveVAE
from pvvae.pretrained import weight_files
from pvvae.pretrained.exported_code import exported_code, write_code
from pvvae.pretrained.stored_facts import CLASS, header
from pvvae.pretrained.text_encoder import ENCODER, TOKENIZER, TextConfig, TextEncoder
from pvvae.pretrained.vae_folder import STAMP, WEIGHTS, AutoencoderConfig, hub_errors, write_folder
from pvvae.pretrained.weight_files import CONFIG, check_finite, untied
from pvvae.run.fingerprints import found_at
from pvvae.run.trust import check_stored_vae

# --- What sampling needs to know of a denoiser

Setting = bool | int | float | str | tuple[float, ...] | dict[str, Any] | None


@dataclass(frozen=True, kw_only=True)
class LearnedLatents:
    """The latents that a denoiser was trained on."""

    mean: tuple[float, ...]
    """Mean of each channel; the denoiser sees mean 0 and deviation 1."""
    std: tuple[float, ...]
    """What each channel is divided by: its deviation, unless channels are weighted."""
    data_std: tuple[float, ...] = ()
    """The measured deviation of each channel; empty if unknown."""
    recoding: float = 0.0
    """The value of ``recoding`` in the denoiser's training config."""
    shape: tuple[int, int, int, int]
    """(c, t, h, w)."""
    classes: tuple[str, ...]
    empty_classes: tuple[str, ...] = ()
    """Classes without a training clip."""
    class_clips: tuple[int, ...] = ()
    """Training latents of each class; empty if unknown."""
    encoder: str = ""
    """Digest of the encoder that made them. Empty if unknown, or if the VAE is stored alongside."""
    frame_stride: Count = 1
    """Every n-th frame of the stored clips was taken."""
    fps: Positive | None = None
    """The rate at which frames were taken instead, if one was set."""
    playback_fps: Positive | None = None
    """Frames a second of the clips that were encoded; None if unknown."""
    tile: TileKey = field(default=None, metadata={"omit_default": True})
    """The tiles in which they were encoded; None for whole frames."""

    def tile_for(self, tile: TileKey, cells: Sequence[int]) -> TileKey:
        """A stage's key ``tile``. For latents of the learned size, ``auto`` is their own."""
        return self.tile if tile == "auto" and tuple(cells) == self.shape[2:] else tile

    def __post_init__(self) -> None:
        lists = {"mean": list(self.mean), "std": list(self.std), "classes": list(self.classes)}
        facts = {**lists, "shape": self.shape, "encoder": self.encoder}
        check_facts({**facts, "class_clips": list(self.class_clips) or None})
        if self.data_std and len(self.data_std) != len(self.std):
            raise ValueError(f"data_std: must have a number for each of {len(self.std)} channels")

    @property
    def scale(self) -> LatentScale:
        """The normalisation of these latents."""
        learned = [int(name not in self.empty_classes) for name in self.classes]
        return LatentScale(
            mean=self.mean,
            deviation=self.std,
            shape=self.shape,
            classes=self.classes,
            encoder=self.encoder,
            class_clips=self.class_clips or learned,
            data_deviation=self.data_std,
            recoding=self.recoding,
        )


@dataclass(frozen=True, kw_only=True)
class GeneratorFacts(LearnedLatents):
    """A denoiser's metadata: its latent statistics, network config and sampling settings."""

    denoiser: DenoiserConfig
    history: Share = 0.0
    """Share of training clips whose first groups were given; 0 cannot continue a video."""
    history_groups: tuple[Count, ...] | None = None
    """The numbers of conditioning latent frames in training; None if unrestricted or unknown."""
    null_label: bool = True
    """Whether labels or captions were dropped in training, so that it knows "no class"."""
    text: TextConfig | None = None
    """The encoder of its prompts; a pipeline's folder holds a copy of it."""
    sampler: dict[str, Setting] = field(default_factory=dict)
    """Keys of the recommended sampler; the others have their defaults."""


def latents_of(scale: LatentScale) -> LearnedLatents:
    """Convert a ``LatentScale`` to the plain record that is stored with a denoiser."""
    learned = set(scale.learned)
    return LearnedLatents(
        mean=tuple(scale.mean.tolist()),
        std=tuple(scale.deviation.tolist()),
        data_std=tuple(scale.data_deviation.tolist()),
        recoding=scale.recoding,
        shape=scale.shape,
        class_clips=scale.class_clips,
        classes=scale.classes,
        empty_classes=tuple(name for i, name in enumerate(scale.classes) if i not in learned),
        encoder=scale.encoder,
    )


# --- A denoiser as one file

METADATA_KEY = "pvvae_generator"


@dataclass(frozen=True, kw_only=True)
class FileRecord:
    """The metadata of a denoiser exported as one file, stored under ``METADATA_KEY``."""

    facts: GeneratorFacts
    vae: str | PeerConfig | None
    """The VAE that decodes its latents. A path is relative to the file's folder."""

    def metadata(self) -> dict[str, str]:
        """This record as metadata of a safetensors file."""
        return {METADATA_KEY: json.dumps(codec.encode(self) | formats.stamp())}

    def vaes(self, file: Path) -> list[str | PeerConfig]:
        """Candidates for the VAE of the denoiser in ``file``."""
        found: list[str | PeerConfig] = [] if self.vae is None else [self.vae]
        if isinstance(self.vae, str):
            found = [*found_at([self.vae], run=file.parent)]
        for vae in found:
            check_stored_vae(vae, folder=file)
        return found


def is_denoiser_file(path: Path) -> bool:
    """Whether ``path`` is a denoiser that was exported as a single file."""
    return path.suffix == ".safetensors" and path.is_file() and METADATA_KEY in header(path)[1]


def file_record(path: Path) -> FileRecord:
    """Read the metadata of a denoiser that was exported as a single file.

    Raises:
        ConfigError: if it is damaged, or names a network that is not registered.
    """
    with expected_form(path):
        data = formats.check(parse_json(header(path)[1][METADATA_KEY], str(path)), path)
    return codec.decode(FileRecord, data, str(path))


# --- A generator as a diffusers pipeline

INDEX = "model_index.json"
DENOISER, VAE = "denoiser", "vae"
PIPELINE_CLASS, DENOISER_CLASS = "PVPipeline", "DenoiserPV"
LIBRARY = "pvvae.diffusers"
TENSOR_PREFIX = "network."
"""The attribute under which ``DenoiserPV`` holds the network, which prefixes its tensors' names."""


def is_pipeline(folder: Path) -> bool:
    """Whether ``folder`` holds an exported generator."""
    index = folder / INDEX
    return index.is_file() and read_object(index).get("_class_name") == PIPELINE_CLASS


def lost_part(folder: Path) -> Path | None:
    """A file that an exported generator has lost; None if it is complete, or is no such folder."""
    if not (folder / INDEX).exists():
        return folder / INDEX if _has_denoiser(folder) else None
    if not is_pipeline(folder):
        return None
    wanted = [folder / part / CONFIG for part in (DENOISER, VAE)]
    wanted += [
        folder / part / WEIGHTS
        for part in (DENOISER, VAE)
        if not any((folder / part).glob("*.safetensors"))
    ]
    return next((path for path in wanted if not path.exists()), None)


def _has_denoiser(folder: Path) -> bool:
    config = folder / DENOISER / CONFIG
    return config.is_file() and read_object(config).get("_class_name") == DENOISER_CLASS


def check_complete(folder: Path) -> None:
    """Raise ConfigError if ``folder`` is an exported generator that has lost a file."""
    if (lost := lost_part(folder)) is not None:
        raise ConfigError(f"{lost}: missing; repeat the `pvvae export` that made {folder}")


def write_pipeline(
    folder: Path,
    *,
    facts: GeneratorFacts,
    weights: Mapping[str, Tensor],
    vae: PredictiveVAE,
    vae_config: AutoencoderConfig,
    text_encoder: TextEncoder | None = None,
) -> None:
    """Write a generator as a diffusers pipeline. The index comes last, so no partial export opens.

    Raises:
        ConfigError: if a weight is not finite, or the disk refuses.
    """
    tensors = {TENSOR_PREFIX + name: tensor for name, tensor in untied(weights).items()}
    check_finite(tensors, where=str(folder))
    (folder / INDEX).unlink(missing_ok=True)
    write_folder(folder / VAE, vae, vae_config)
    part = folder / DENOISER
    write_atomic(part / WEIGHTS, lambda path: save_file(tensors, path, {"format": "pt"}))
    write_code(part, facts.denoiser)
    write_json(part / CONFIG, {"_class_name": DENOISER_CLASS, **codec.encode(facts)} | STAMP)
    weight_files.remove_others(part, {WEIGHTS}, variant=None)
    classes = {DENOISER: [LIBRARY, DENOISER_CLASS], VAE: [LIBRARY, CLASS]}
    if text_encoder is not None:
        try:
            classes |= text_encoder.save(folder)
        except Exception as error:
            raise_if_unwritable(error, folder / ENCODER)
            raise
    write_json(folder / INDEX, {"_class_name": PIPELINE_CLASS, **classes})


def pipeline_facts(folder: Path) -> GeneratorFacts:
    """Read an exported generator's metadata from its denoiser's ``config.json``.

    Raises:
        ConfigError: if they are damaged, or name a network that is not registered.
    """
    path = folder / DENOISER / CONFIG
    data = read_object(path)
    formats.check({key.removeprefix("_"): value for key, value in data.items()}, path)
    with exported_code(path.parent), prefixed(str(path)):
        return codec.decode(GeneratorFacts, {k: v for k, v in data.items() if k[:1] != "_"})


def pipeline_weights(folder: Path) -> Mapping[str, Tensor]:
    """The weights of an exported denoiser, under the network's own names."""
    return weight_files.read(folder / DENOISER, None).without_prefix(TENSOR_PREFIX)


def fetch_pipeline(name: str, *, revision: str | None) -> Path:
    """A local copy of a hub repository, with the files of a generator if it holds one.

    Raises:
        ConfigError: if the hub does not give it.
    """
    from huggingface_hub import snapshot_download

    fetch = partial(snapshot_download, name, revision=revision, local_files_only=is_offline())
    with hub_errors(f"{name}: the hub does not give it"), hub_follows_offline():
        folder = Path(fetch(allow_patterns=[INDEX]))
        if is_pipeline(folder):
            files = weight_files.patterns(None)
            wanted = [f"{part}/{file}" for part in (DENOISER, VAE) for file in files]
            text = [f"{ENCODER}/*.json", f"{ENCODER}/*.safetensors", f"{TOKENIZER}/*"]
            fetch(allow_patterns=[*wanted, *text])
    return folder
