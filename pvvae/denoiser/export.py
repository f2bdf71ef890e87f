"""Exporting a generator: as a pipeline with its VAE, or as the metadata of a single file."""

from dataclasses import replace
from pathlib import Path

from pvvae.denoiser.generator import Generator, open_as_scored
from pvvae.denoiser.latte_latents import latte_vaes
from pvvae.errors import ConfigError
from pvvae.pretrained.denoiser_file import FileRecord
from pvvae.pretrained.pipeline_folder import write_pipeline
from pvvae.pretrained.runs import trained_frames, trained_sizes, vae_config
from pvvae.pretrained.vae_folder import AutoencoderConfig, describe
from pvvae.run.places import places_of
from pvvae.run.progress_bar import say
from pvvae.vae.predictor import prediction_facts


def export_generator(
    generator: Generator,
    folder: Path,
    *,
    vae: Path | None = None,
    step: int | None = None,
    average: bool = True,
) -> AutoencoderConfig:
    """Write a generator as a pipeline of diffusers; the config of the VAE in it.

    Args:
        generator: is exported.
        folder: is filled.
        vae: replaces the generator's own, and must have the same encoder.
        step: of a run's checkpoint; None means the newest.
        average: whether to take a run's averaged weights.

    Raises:
        ConfigError: if the VAE is gone, has another encoder, or is another project's.
    """
    if folder.is_file():
        raise ConfigError(f"{folder}: is a file; name a folder")
    if vae is None:
        source, network = generator.own_vae(key="--vae")
    else:
        source, network = str(vae), generator.vae(str(vae), key="--vae")
    if not isinstance(source, str):
        raise ConfigError(
            f"{generator.name}: its VAE is {source.name}, whose code is another project's; export "
            "the denoiser alone, to a .safetensors file"
        )
    facts = generator.facts
    if not facts.data_std:
        say(
            f"{generator.name}: the deviations of its latents are unknown, so the exported VAE has "
            "latents_mean 0 and latents_std 1; the pipeline does not use them"
        )
    config = describe(
        network,
        vae_config(Path(source))[0],
        mean=facts.mean if facts.data_std else None,
        std=facts.data_std,
        measured_on="the generator's training clips" if facts.data_std else None,
        trained_frames=trained_frames(Path(source)),
        trained_sizes=trained_sizes(Path(source)),
    ).with_prediction(prediction_facts(Path(source)))
    if facts.text is not None and Path(facts.text.model).is_absolute():  # the export has a copy
        facts = replace(facts, text=replace(facts.text, model=Path(facts.text.model).name))
    write_pipeline(
        folder,
        # No digest: the pipeline may be saved again in another precision.
        facts=replace(facts, encoder="", denoiser=facts.denoiser.portable()),
        weights=generator.denoiser(step=step, average=average).state_dict(),
        vae=network,
        vae_config=config,
        text_encoder=None if facts.text is None else generator.text_encoder(),
    )
    return config


def generator_metadata(run: Path, *, out: Path) -> dict[str, str]:
    """Metadata with which the denoiser of ``run`` can sample from the file ``out``."""
    try:
        generator = open_as_scored(run)
        own = next(iter(latte_vaes(Path(generator.name))), None)
        facts, vae = generator.facts, own if generator.decoder is None else str(generator.decoder)
    except ConfigError as error:
        say(f"{out}: has only the weights, and cannot sample: {error}")
        return {}
    if isinstance(vae, str):
        vae = places_of(vae, run=out.parent)[0]
    return FileRecord(facts=facts, vae=vae).metadata()
