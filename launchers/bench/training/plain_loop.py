"""The training loop that one would write without this project: a peer's VAE, autograd and AdamW."""

import torch
from torch import Tensor

from launchers.bench.models import builder
from pvvae import distributed
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.losses import kl_divergence
from pvvae.vae.objective import Objective


class PlainLoop:
    """Trains a peer on the clips of ``config``, with its losses, optimizer and precision."""

    def __init__(self, config: VAETrainingConfig, peer: str) -> None:
        bucket, settings = config.data.buckets[0], config.optimizer
        shape = (bucket.batch, 3, bucket.frames, bucket.height, bucket.width)
        self._config, self._device = config, distributed.device()
        self._vae = builder(peer, shape)().to(self._device).train().requires_grad_()
        self._objective = Objective(config.objective, head=torch.nn.Identity(), device=self._device)
        self._batches = config.open(1).train.iterate(0, [0])
        self._optimizer = torch.optim.AdamW(
            self._vae.parameters(),
            betas=settings.betas,
            eps=settings.eps,
            weight_decay=settings.weight_decay,
            fused=True,
        )

    def step(self, step: int) -> Tensor:
        """One update; returns the mean squared error ()."""
        config = self._config
        x = next(self._batches)[0].x.to(self._device)
        bf16 = config.engine.precision == "bf16"
        with torch.autocast(self._device.type, torch.bfloat16, enabled=bf16):
            posterior = self._vae.encode(x)
            noise = torch.randn_like(posterior.mean)
            recon = self._vae.decode(posterior.mean + (posterior.logvar / 2).exp() * noise)
        count = config.objective.lpips_frames
        terms = self._objective.pixel_losses(
            recon.float(),
            x,
            frames=None if count is None else torch.randperm(x.shape[2])[:count],
            lpips_bf16=config.objective.lpips_precision == "bf16",
        )
        loss = self._objective.total(terms | {"kl": kl_divergence(posterior).mean()})
        loss.backward()  # type: ignore[no-untyped-call]
        if config.engine.gradient_clipping:
            torch.nn.utils.clip_grad_norm_(self._vae.parameters(), config.engine.gradient_clipping)
        self._optimizer.param_groups[0]["lr"] = config.optimizer.rate(step, config.steps)
        self._optimizer.step()
        self._optimizer.zero_grad()
        return terms["mse"].detach()
