"""A VAE with regularizers between encoder and decoder, so that one engine trains them all."""

from collections.abc import Mapping
from typing import Any

import torch
from torch import Tensor, nn

from arch.interface import LatentFacts
from pvvae import seeding
from pvvae.errors import ConfigError, said_of
from pvvae.model import LatentMask, PredictiveVAE
from pvvae.vae.plugins.interface import (
    DecoderInput,
    Draws,
    Encoded,
    LatentLossConfig,
    Regularizer,
    RegularizerConfig,
    mean_over_clips,
)


def regularized(
    vae: PredictiveVAE, configs: Mapping[str, RegularizerConfig], *, seed: int
) -> PredictiveVAE:
    """The network to train. It shares the parameters of ``vae``, under the same names."""
    return RegularizedVAE(vae, configs, seed=seed) if configs else vae


def refuse_latent_losses(configs: Mapping[str, RegularizerConfig]) -> None:
    """For a frozen encoder: raise ConfigError if a regularizer would train it."""
    for label, config in configs.items():
        if isinstance(config, LatentLossConfig):
            raise ConfigError(
                f"objective.regularizers.{label}: {config.name} trains the encoder, which is "
                "frozen in this stage; set it to null"
            )


class RegularizedVAE(PredictiveVAE):
    """Acts as the plain VAE unless ``forward`` is given draws."""

    def __init__(
        self, vae: PredictiveVAE, configs: Mapping[str, RegularizerConfig], *, seed: int
    ) -> None:
        super().__init__(vae.backbone, pad=vae.kind_of_pad)
        self.pad, self.encoder_frozen = vae.pad, vae.encoder_frozen
        if self.encoder_frozen:
            refuse_latent_losses(configs)
        self._configs = configs
        self.regularizers = nn.ModuleList()
        latents = LatentFacts(vae.backbone.latent_channels, vae.backbone.stride)
        for label, config in configs.items():
            with torch.random.fork_rng(devices=[]), said_of(f"objective.regularizers.{label}"):
                torch.default_generator.manual_seed(seeding.key(seed, "regularizer", label))
                module = config.build(latents)
                has_loss = type(module).loss is not Regularizer.loss
                if has_loss and not isinstance(config, LatentLossConfig):
                    raise ValueError("its loss has no weight; subclass LatentLossConfig")
            self.regularizers.append(module)

    def forward(
        self,
        x: Tensor,
        dropped: int | Tensor | LatentMask = 0,
        noise: Tensor | None = None,
        draws: Draws | None = None,
        target: Tensor | None = None,
        *,
        pad_noise: Tensor | None = None,
    ) -> Any:
        """With ``draws``, also return the losses by label and the transformed ``DecoderInput``.

        The transforms run only if there is a ``target``, which is ``x`` in full precision.
        """
        if draws is None:
            return super().forward(x, dropped, noise, pad_noise=pad_noise)
        mask = LatentMask.of(dropped)
        posterior, z, observed = self.encode_masked(x, mask, noise, pad_noise=pad_noise)
        kept, known = mask.cells((len(z), *z.shape[2:]), z.device)
        groups = posterior.mean.shape[2]
        valid = kept[:, :, :groups]
        mean, logvar, sample = (
            torch.where(valid > 0, part, 0.0)
            for part in (posterior.mean, posterior.logvar, z[:, :, :groups])
        )
        encoded = Encoded(x, mean, logvar, sample, valid)
        inputs = None if target is None else DecoderInput(z, target, kept, known)
        losses = {}
        for (label, config), module in zip(self._configs.items(), self.regularizers, strict=True):
            where = f"objective.regularizers.{label}"
            loss, inputs = module(encoded, inputs, draws.named(where))
            if isinstance(config, LatentLossConfig):
                losses[label] = mean_over_clips(loss, len(x), where=where)
            if inputs is not None:
                inputs = inputs._replace(z=inputs.z.to(z.dtype))
        recon = self.backbone.decode_padded(z if inputs is None else inputs.z, observed)
        return recon, posterior.mean, posterior.logvar, losses, inputs
