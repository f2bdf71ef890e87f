"""The latents of a trained denoiser, and the check that a VAE can decode them.

``latte`` is a run of stage latte, an exported generator or ``box:NAME``.
"""

from pathlib import Path

from arch.interface import PeerConfig
from pvvae.data.latents.metadata import LatentScale, encoder_digest
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import is_boxed_latte, listed_latte, located
from pvvae.pretrained.denoisers import generator_facts
from pvvae.pretrained.generator_files import (
    VAE,
    GeneratorFacts,
    file_record,
    is_denoiser_file,
    is_pipeline,
)
from pvvae.pretrained.learned_latents import latent_record
from pvvae.pretrained.stored_facts import MANIFEST
from pvvae.run.folder import run_of


def latte_scale(latte: Path) -> LatentScale:
    """Size, scale and classes of the latents that a denoiser has learned.

    Raises:
        ConfigError: if ``latte`` holds none.
    """
    return generator_facts(latte).scale


def latte_vaes(latte: Path) -> list[str | PeerConfig]:
    """Candidate paths of the VAE that made a denoiser's latents, likeliest first; or a peer config.

    Raises:
        ConfigError: if ``latte`` holds no denoiser, or was taken out of its box.
    """
    folder = run_of(located(latte))
    if is_pipeline(folder):
        return [str(folder / VAE)]
    if is_denoiser_file(folder):
        return file_record(folder).vaes(folder)
    if not is_boxed_latte(folder):
        return latent_record(folder).vaes(folder)
    if (about := listed_latte(folder)) is None:
        raise ConfigError(f"{latte}: a Latte without its box; {MANIFEST} should be beside it")
    return [str(folder.resolve().with_name(about.vae))]


def latte_vae(latte: Path) -> str | PeerConfig:
    """The likeliest path, or the peer config, of the VAE that made a denoiser's latents.

    Raises:
        ConfigError: if there is none.
    """
    if not (found := latte_vaes(latte)):
        raise ConfigError(f"{latte}: does not say which VAE made its latents; name one as vae")
    return found[0]


def check_guided(facts: GeneratorFacts, *, name: str, key: str) -> None:
    """Check from a generator's metadata that it supports classifier-free guidance."""
    conditional = facts.denoiser.num_classes or facts.text
    if not (conditional and facts.null_label):
        how = "with label_dropout: 0" if conditional else "without classes"
        raise ConfigError(
            f"{key}: {name} was trained {how}, so there is no null label to guide away from; "
            "set the guidance to 1"
        )


def check_decoder(vae: PredictiveVAE, scale: LatentScale, *, key: str, name: str) -> None:
    """Refuse to decode latents of another encoder.

    Args:
        vae: the VAE that is to decode them.
        scale: the latents' metadata. If it names no encoder, only the channels are compared.
        key: the config key that names the VAE, for messages.
        name: the VAE's name, for messages.

    Raises:
        ConfigError: if the channels or the encoder differ.
    """
    channels = vae.backbone.latent_channels
    if channels != scale.channels:
        raise ConfigError(
            f"{key}: {name} decodes latents of {channels} channels, Latte learned {scale.channels}"
        )
    if scale.encoder and encoder_digest(vae.backbone.encoder) != scale.encoder:
        raise ConfigError(
            f"{key}: {name} has another encoder than the one whose latents Latte learned, so it "
            "cannot decode them; name the VAE that made them, or a decoder_finetune of it"
        )
