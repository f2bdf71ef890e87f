"""A VAE with the losses that look inside it, so that one engine trains them all."""

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from itertools import chain
from typing import Any, TypeGuard

import torch
from torch import Tensor, nn

from arch.interface import Bottleneck, LatentFacts, bottleneck_of, tapped, widths_of
from pvvae import seeding
from pvvae.errors import ConfigError, said_of
from pvvae.model import LatentMask, PredictiveVAE
from pvvae.training.monitoring.phases import phase
from pvvae.vae.plugins.interface import (
    Decoded,
    DecoderInput,
    Draws,
    Encoded,
    FeatureLossConfig,
    LatentLossConfig,
    Regularizer,
    RegularizerConfig,
    mean_over_clips,
)

BOTTLENECK = "bottleneck"
"""The label of the bottleneck's own loss."""


def regularized(
    vae: PredictiveVAE, configs: Mapping[str, RegularizerConfig], *, seed: int
) -> PredictiveVAE:
    """Wrap ``vae`` with any regularizer and bottleneck losses, sharing its named parameters."""
    return RegularizedVAE(vae, configs, seed=seed) if configs or bottleneck_of(vae) else vae


def refuse_latent_losses(configs: Mapping[str, RegularizerConfig]) -> None:
    """For a frozen encoder: raise ConfigError if a regularizer would train it."""
    for label, config in configs.items():
        if isinstance(config, LatentLossConfig) and not _reads_decoder(config):
            raise ConfigError(
                f"objective.regularizers.{label}: {config.name} trains the encoder, which is "
                "frozen in this stage; set it to null"
            )


def _reads_decoder(config: RegularizerConfig) -> TypeGuard[FeatureLossConfig]:
    return isinstance(config, FeatureLossConfig) and config.reads_decoder


class RegularizedVAE(PredictiveVAE):
    """A VAE with regularizer and bottleneck losses, which apply only if ``forward`` gets draws."""

    def __init__(
        self, vae: PredictiveVAE, configs: Mapping[str, RegularizerConfig], *, seed: int
    ) -> None:
        super().__init__(vae.backbone, pad=vae.kind_of_pad)
        self.pad, self.encoder_frozen = vae.pad, vae.encoder_frozen
        if self.encoder_frozen:
            refuse_latent_losses(configs)
        bottleneck = bottleneck_of(vae)
        if bottleneck and BOTTLENECK in configs:
            raise ConfigError(f"objective.regularizers.{BOTTLENECK}: choose another label")
        self.has_kl = bottleneck is None or bottleneck.has_kl
        # In a list, because its parameters must keep the names that they have in the encoder.
        self._bottlenecks = [bottleneck] if bottleneck else []
        self._configs, self._taps = configs, vae.backbone.hidden_taps()
        self._blocks: dict[str, Sequence[int]] = {}
        self.regularizers = nn.ModuleList()
        latents = LatentFacts(vae.backbone.latent_channels, vae.backbone.stride)
        for label, config in configs.items():
            with torch.random.fork_rng(devices=[]), said_of(f"objective.regularizers.{label}"):
                torch.default_generator.manual_seed(seeding.key(seed, "regularizer", label))
                if _reads_decoder(config):
                    self._blocks[label] = blocks = config.blocks(len(self._taps))
                    self.regularizers.append(config.build_loss(widths_of(self._taps, blocks)))
                    continue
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
        """With ``draws``, also return the losses by label, the ``DecoderInput`` and code counts.

        The transforms run only if there is a ``target``, which is ``x`` in full precision.
        """
        if draws is None:
            return super().forward(x, dropped, noise, pad_noise=pad_noise)
        mask = LatentMask.of(dropped)
        entered: list[Tensor] = []
        with ExitStack() as hooks:
            for one in self._bottlenecks:
                hooks.enter_context(
                    one.register_forward_hook(lambda _, x, y: entered.extend((x[0], y)))
                )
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
        losses: dict[str, Tensor] = {}
        codes = None
        if entered:
            with phase(f"loss.{BOTTLENECK}"):
                losses, codes = _examine(self._bottlenecks[0], entered[0], entered[1], valid)
        modules = dict(zip(self._configs, self.regularizers, strict=True))
        for label, config in self._configs.items():
            if label in self._blocks:
                continue
            where = f"objective.regularizers.{label}"
            with phase(f"loss.{label}"):
                loss, inputs = modules[label](encoded, inputs, draws.named(where))
            if isinstance(config, LatentLossConfig):
                losses[label] = mean_over_clips(loss, len(x), where=where)
            if inputs is not None:
                inputs = inputs._replace(z=inputs.z.to(z.dtype))
        z, pixels, kept, _ = inputs or DecoderInput(z, x, kept, known)
        blocks_read = chain(*self._blocks.values())
        with phase("decoder"), tapped(self._taps, blocks_read, z.shape[2:]) as features:
            recon = self.backbone.decode_padded(z, observed)
        for label, blocks in self._blocks.items():
            where = f"objective.regularizers.{label}"
            decoded = Decoded(pixels.to(x.dtype), recon, z, kept, draws.named(where))
            with phase(f"loss.{label}"):
                loss = modules[label](tuple(features[i].to(x.dtype) for i in blocks), decoded)
            losses[label] = mean_over_clips(loss, len(x), where=where)
        return recon, posterior.mean, posterior.logvar, losses, inputs, codes


def _examine(
    bottleneck: Bottleneck, moments: Tensor, output: Tensor, kept: Tensor
) -> tuple[dict[str, Tensor], Tensor | None]:
    """A bottleneck's mean loss and the count of each code, over the cells that are ``kept``."""
    takes_latents = type(bottleneck).forward is Bottleneck.forward
    known = {"z": output.detach().chunk(2, dim=1)[0]} if takes_latents else {}
    loss, tokens = bottleneck(moments, examine=True, **known)
    for name, one in (("loss", loss), ("tokens", tokens)):
        if one is not None and (one.shape[:1], one.shape[2:]) != (kept.shape[:1], kept.shape[2:]):
            raise ConfigError(
                f"backbone.bottleneck: {name} returns shape {tuple(one.shape)}; return values for "
                f"each latent cell, such as {tuple(kept.shape)}"
            )
    losses, counts = {}, None
    if loss is not None:
        cells = torch.where(kept > 0, loss.float().mean(1, keepdim=True), 0.0)
        losses[BOTTLENECK] = (cells.flatten(1).sum(1) / kept.flatten(1).sum(1)).mean()
    if tokens is not None:
        # Latents that are not finite have no valid id. Their step is skipped later.
        ids = tokens.flatten().clamp(0, bottleneck.codebook_size - 1)
        zeros = kept.new_zeros(bottleneck.codebook_size)
        counts = zeros.index_add(0, ids, kept.expand_as(tokens).flatten())
    return losses, counts
