"""Time of a denoiser's training step, with and without the frozen encoder.

TSpeed and TMem of Table 1 are taken to be of the step with it. Section 4.1 does not say; but
between VAEs of equal latents they differ by 3.3 times, which the denoiser alone cannot explain. A
trainer that caches latents takes the step without it.
"""

import dataclasses
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import Any

import torch
from torch import Tensor

from arch.interface import Backbone, DenoiserConfig, Posterior
from pvvae.denoiser.loss import Noised, denoising_loss
from pvvae.engine import Engine, EngineConfig, step_all_or_none
from pvvae.engine.settings import OptimizerConfig
from pvvae.plan.storages import LiveStorages


class PeakMemory:
    """Measures the peak memory of one process's tensors on its device.

    On CUDA the allocator counts every tensor. Elsewhere the storages of tensors do, from
    their making inside :meth:`counted` or :meth:`peak`; workspaces inside a kernel are no tensors.
    """

    def __init__(self, device: torch.device) -> None:
        """Nothing is held yet."""
        self._live = None if device.type == "cuda" else LiveStorages([])

    def counted(self) -> AbstractContextManager[Any]:
        """A context whose new tensors count towards the memory until they are freed."""
        return self._live or nullcontext()

    def peak(self, work: Callable[[], object]) -> int:
        """Peak bytes during ``work``, including the tensors that were held before."""
        if self._live is None:
            torch.cuda.reset_peak_memory_stats()
            work()
            torch.cuda.synchronize()
            return int(torch.cuda.max_memory_allocated())
        self._live.peak = self._live.now
        with self._live:
            work()
        return self._live.peak


NextLatents = Callable[[], Posterior]
"""Where a step's posterior (B, c, t, h, w) comes from: an encoder, or a cache."""


class LatteSteps:
    """Training steps of a denoiser, on latents that the caller supplies."""

    def __init__(
        self,
        denoiser: DenoiserConfig,
        *,
        like: Posterior,
        engine: EngineConfig,
        optimizer: OptimizerConfig,
    ) -> None:
        """Build the denoiser with fresh weights: speed does not depend on them.

        Args:
            denoiser: the network's config; its channels are replaced by those of the latents.
            like: an example batch of latents, whose statistics normalise all batches.
            engine: the engine's settings, such as precision and weight averaging.
            optimizer: the denoiser's optimizer.
        """
        device = like.mean.device
        channels = like.mean.shape[1]
        network = dataclasses.replace(denoiser, latent_channels=channels).build()
        self.parameters = sum(p.numel() for p in network.parameters())
        self.classes = denoiser.num_classes
        self._engine = Engine(network, config=engine, optimizer=optimizer, accumulation=1)
        self._rate = optimizer.lr
        self._generator = torch.Generator(device).manual_seed(0)  # any: nothing is learned
        over = (0, 2, 3, 4)
        self._deviation, self._mean = torch.std_mean(like.mean.float(), dim=over, keepdim=True)

    def step(self, latents: NextLatents) -> None:
        """Sample the posterior, noise it, and take one step on the flow loss."""
        posterior = latents()
        noise = self._normal(posterior.mean)
        z = posterior.sample(self._normal(posterior.mean)).float()
        x = (z - self._mean) / self._deviation
        time = torch.rand(len(x), device=x.device, generator=self._generator)
        drawn = Noised(x, noise.float(), time, self._label(len(x), x.device))
        loss = denoising_loss(self._engine, drawn, dtype=self._engine.dtype)
        self._engine.backward(loss)
        step_all_or_none({self._engine: self._rate}, losses=[loss])

    def _label(self, clips: int, device: torch.device) -> Tensor | None:
        if not self.classes:
            return None
        return torch.randint(self.classes, (clips,), device=device, generator=self._generator)

    def _normal(self, like: Tensor) -> Tensor:
        return torch.randn(
            like.shape, device=like.device, dtype=like.dtype, generator=self._generator
        )


def cached(like: Posterior) -> NextLatents:
    """Supply the same posterior every step, since reading latents is the loader's work."""
    return lambda: like


def encoded(backbone: Backbone, x: Tensor) -> NextLatents:
    """Supply latents by running the frozen encoder on ``x`` (B, 3, T, H, W) every step."""

    @torch.no_grad()
    def encode() -> Posterior:
        return backbone.encode(x)

    return encode


def noise_like_latents(
    backbone: Backbone, shape: tuple[int, ...], *, device: torch.device, dtype: torch.dtype
) -> Posterior:
    """A random posterior with the latent shape of clips (B, 3, T, H, W).

    Raises:
        ValueError: for clips that the backbone does not take.
    """
    groups = backbone.latent_frames(shape[2])
    backbone.check_size(*shape[3:])
    cells = (side // backbone.stride.space for side in shape[3:])
    size = (shape[0], backbone.latent_channels, groups, *cells)
    generator = torch.Generator().manual_seed(0)
    mean = torch.randn(size, generator=generator).to(device, dtype)
    return Posterior(mean, torch.full_like(mean, -2.0))
