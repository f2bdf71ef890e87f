"""Predictive reconstruction for any PyTorch training loop, without DeepSpeed."""

from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn

from arch.interface import Backbone, Posterior, Stride
from pvvae.config import decode
from pvvae.errors import ConfigError, said_of
from pvvae.model import Pad, PredictiveVAE
from pvvae.user_values import check_pixel_range
from pvvae.vae.objective import Objective, ObjectiveConfig, draw_micro_batch, reconstruct
from pvvae.vae.plugins import Draws
from pvvae.vae.regularized import regularized


class PredictiveLoss(nn.Module):
    """Eq. 1 without the GAN. Its parameters are those of the VAE, the pad and the regularizers."""

    def __init__(self, vae: nn.Module, *, pad: Pad = "learnable", **objective: Any) -> None:
        """Wrap diffusers' ``AutoencoderKLWan`` or a ``Backbone``, which is trained in place.

        ``objective`` takes the keys of a config's ``objective``, as plain data.

        Raises:
            ConfigError: for another kind of VAE, or a bad key or value.
        """
        super().__init__()
        config = decode(ObjectiveConfig, {"weight_gan": 0} | objective, "objective")
        if config.weight_gan:
            raise ConfigError("weight_gan: PredictiveLoss has no discriminator; leave this out")
        backbone = vae if isinstance(vae, Backbone) else _WanBackbone(vae)
        model = PredictiveVAE(backbone, pad=decode(Pad, pad, "pad"))  # type: ignore[arg-type]
        self.model = regularized(model, config.active_regularizers, seed=torch.initial_seed())
        weight = next(vae.parameters())
        self._device = weight.device
        self.model.to(self._device)
        for child in self.model.children():
            if child is not backbone:
                child.to(weight.dtype)
        fixed = replace(config, gan_weighting="fixed")
        self.objective = Objective(fixed, head=nn.Identity(), device=self._device)

    def forward(self, x: Tensor) -> tuple[Tensor, dict[str, Tensor]]:
        """The loss () of clips (B, 3, T, H, W) in [-1, 1], and its unweighted terms for logging.

        Masks and noise follow torch's global generator. ``weight_predicted`` changes the gradient
        but not the returned values.
        """
        backbone, objective = self.model.backbone, self.objective
        with said_of("clips"):
            if x.dim() != 5 or x.shape[1] != 3 or not x.is_floating_point():
                raise ValueError(f"got {x.dtype} {tuple(x.shape)}; pass floats (B, 3, T, H, W)")
            dtype = next(backbone.parameters()).dtype
            if dtype != x.dtype and not torch.is_autocast_enabled(x.device.type):
                raise ValueError(
                    f"got {x.dtype}, but the VAE's weights are {dtype}; convert one of them, for "
                    "example with vae.float(), or use torch.autocast"
                )
            backbone.check_size(*x.shape[3:])
            backbone.latent_frames(x.shape[2])
        check_pixel_range(x, where="clips")
        if x.device != self._device:
            self._device = x.device
            objective.frozen_networks(self.model).to(x.device)
        draws = Draws.of(int(torch.randint(2**62, ())), len(x))
        inputs = draw_micro_batch(x, backbone, objective.config, draws)
        micro_batch = reconstruct(self.model, inputs, objective.config, dtype=x.dtype)
        # In float16 the pixel gradients would underflow before a GradScaler could scale them.
        micro_batch = replace(micro_batch, recon=micro_batch.recon.float())
        if not torch.is_grad_enabled():
            terms = objective.terms(micro_batch)
            return objective.total(terms), terms
        surrogate, terms = objective.backward_loss(
            micro_batch, objective.slot_gradients(micro_batch)
        )
        return objective.total(terms) + (surrogate - surrogate.detach()), terms


class _WanBackbone(Backbone):
    causal = True

    def __init__(self, vae: Any) -> None:
        super().__init__()
        if not any(base.__name__ == "AutoencoderKLWan" for base in type(vae).__mro__):
            raise ConfigError(
                f"vae: {type(vae).__name__} is not supported; pass diffusers' AutoencoderKLWan or "
                "an arch.interface.Backbone"
            )
        self.vae, config = vae, vae.config
        self.latent_channels = config.z_dim
        space = 2 ** (len(config.dim_mult) - 1) * (config.get("patch_size") or 1)
        self.stride = Stride(2 ** sum(config.temperal_downsample), space)

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        posterior = self.vae.encode(x).latent_dist
        return Posterior(posterior.mean, posterior.logvar)

    def decode(self, z: Tensor) -> Tensor:
        pixels: Tensor = self.vae.decode(z).sample
        return pixels
