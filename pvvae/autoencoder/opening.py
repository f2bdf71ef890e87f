"""Opening any name of one of our VAEs, together with all that is known about it."""

import warnings
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import resolve_vae
from pvvae.pretrained.exported_statistics import channel_facts, measured_facts
from pvvae.pretrained.inherited import lost_statistics, weight_facts
from pvvae.pretrained.runs import load_vae, vae_config
from pvvae.pretrained.scored_runs import holds_runs, latents_in
from pvvae.pretrained.stored_facts import PredictionFacts
from pvvae.pretrained.vae_folder import AutoencoderConfig, describe, read_folder
from pvvae.pretrained.weight_files import model_folder
from pvvae.vae.predictor import prediction_facts


def open_model(
    source: Path,
    *,
    latents: str | Path | None = None,
    step: int | None = None,
    plugins: Sequence[str | Path] = (),
    variant: str | None = None,
    measure: bool = False,
) -> tuple[PredictiveVAE, AutoencoderConfig, PredictionFacts]:
    """Load a float32 VAE, its config and whether it predicts. Arguments: see ``Autoencoder``."""
    codec.load_plugins({"plugins": [str(plugin) for plugin in plugins]})
    kind, path = resolve_vae(source)
    facts = None
    if kind != "run" and path.exists() and step is None:
        vae, config = read_folder(path, variant=variant)
    else:
        vae, known = load_vae(path, step=step).requires_grad_(True), weight_facts(path)
        config = describe(
            vae,
            vae_config(path)[0],
            trained_frames=known.trained_frames,
            trained_sizes=known.trained_sizes,
        )
        facts = known.latents
        if latents is None and known.lost_source:
            if measure:  # other models may rely on the statistics of that source
                raise ConfigError(lost_statistics(path, known))
            warnings.warn(lost_statistics(path, known), stacklevel=3)
    if latents is not None:
        facts = channel_facts(Path(latents), vae=vae, run=path)
    elif holds_runs(folder := model_folder(source)) and (own := latents_in(folder)):
        with suppress(ConfigError):  # an earlier step has another encoder, whose scale is unknown
            facts = channel_facts(own, vae=vae, run=path)
    if measure and facts is None and kind == "run":
        facts = measured_facts(path, vae)
    if facts is not None:
        config = replace(
            config,
            latents_mean=facts.mean,
            latents_std=facts.std,
            latents_measured_on=facts.measured_on,
        )
    return vae, config, prediction_facts(path)
