"""A generator as the folder of a diffusers pipeline, written and read without diffusers.

model_index.json     the classes of the pipeline and of its parts
denoiser/            ``config.json`` (:class:`GeneratorFacts`) and the weights
vae/                 as ``Autoencoder.save_pretrained`` writes it
text_encoder/        with ``tokenizer/``, as transformers writes them, if it takes prompts
"""

from collections.abc import Mapping
from functools import partial
from pathlib import Path

from safetensors.torch import save_file
from torch import Tensor

from arch.offline import hub_follows_offline, is_offline
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import raise_if_unwritable, write_atomic, write_json
from pvvae.model import PredictiveVAE
from pvvae.pretrained import weight_files
from pvvae.pretrained.generator_facts import GeneratorFacts
from pvvae.pretrained.stored_facts import CLASS
from pvvae.pretrained.tensor_files import check_finite
from pvvae.pretrained.text_encoder import ENCODER, TOKENIZER, TextEncoder
from pvvae.pretrained.vae_folder import STAMP, WEIGHTS, AutoencoderConfig, hub_errors, write_folder
from pvvae.pretrained.weight_files import CONFIG

INDEX = "model_index.json"
DENOISER, VAE = "denoiser", "vae"
PIPELINE_CLASS, DENOISER_CLASS = "PVPipeline", "DenoiserPV"
LIBRARY = "pvvae.diffusers"
PREFIX = "network."
"""Of the denoiser's tensors: the attribute under which the diffusers model holds the network."""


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
    """Fill ``folder``. The index is written last, so an interrupted export does not open.

    Raises:
        ConfigError: if a weight is not finite, or the disk refuses.
    """
    tensors = {PREFIX + name: tensor.contiguous() for name, tensor in weights.items()}
    check_finite(tensors, where=str(folder))
    (folder / INDEX).unlink(missing_ok=True)
    write_folder(folder / VAE, vae, vae_config)
    part = folder / DENOISER
    write_atomic(part / WEIGHTS, lambda path: save_file(tensors, path, {"format": "pt"}))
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
    """The facts of an exported generator.

    Raises:
        ConfigError: if they are damaged, or name a network that is not registered.
    """
    path = folder / DENOISER / CONFIG
    data = read_object(path)
    formats.check({key.removeprefix("_"): value for key, value in data.items()}, path)
    try:
        return codec.decode(GeneratorFacts, {k: v for k, v in data.items() if k[:1] != "_"})
    except ConfigError as error:
        raise ConfigError(f"{path}: {error}") from None


def pipeline_weights(folder: Path) -> Mapping[str, Tensor]:
    """The weights of an exported denoiser, under the network's own names."""
    return weight_files.read(folder / DENOISER, None).without_prefix(PREFIX)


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
