"""What a loss term and a solver of the denoiser implement, and what they receive.

Time is 0 at the data and 1 at the noise: x_t = (1 - t) x + t noise, and the velocity is noise - x.
"""

import hashlib
import inspect
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import ClassVar

import torch
from torch import Tensor

from arch import ranges
from arch.registry import family_in
from pvvae import seeding
from pvvae.vae.plugins.interface import OnFeatures


@dataclass(frozen=True, kw_only=True)
class Prediction:
    """The denoiser's output for a batch, in float32. Latents are (B, c, t, h, w), normalised."""

    velocity: Tensor
    """The predicted velocity, which carries the gradient."""
    x: Tensor
    """The clean latents."""
    noise: Tensor
    time: Tensor
    """The flow time of each clip, (B, 1, 1, 1, 1), or of each latent frame, (B, 1, t, 1, 1)."""
    generated: Tensor
    """(B, 1, t, 1, 1): 1 for the groups that the denoiser generates, 0 for the given ones."""
    pixels: Tensor | None = None
    """The clean clips (B, 3, T, H, W) in the network's precision, if a term ``needs_pixels``."""
    step: int = 0
    """The training step, for a loss that follows a schedule."""

    @property
    def target(self) -> Tensor:
        """The true velocity."""
        return self.noise - self.x

    @property
    def clean(self) -> Tensor:
        """The clean latents that the predicted velocity leads to; given groups are exact."""
        return self.x + self.generated * self.time * (self.target - self.velocity)

    def mean(self, values: Tensor) -> Tensor:
        """The mean (B,) of ``values`` (B, c, t, h, w) over each clip's generated groups."""
        of_groups, generated = values.mean(dim=(1, 3, 4)), self.generated.flatten(1)
        return (of_groups * generated).sum(dim=1) / generated.sum(dim=1)


@dataclass(frozen=True, kw_only=True)
class Flow:
    """The equation that a solver integrates for one batch."""

    velocity: Callable[[Tensor, float | Tensor], Tensor]
    """(x (B, ...), time) -> the guided velocity (B, ...) in float32. The time is a number, or a
    tensor (t,) or (B, t) with one for each latent frame."""
    times: Sequence[tuple[float, float]]
    """The current and the next time of each step, from 1 down to 0."""
    noise: Tensor
    """The standard normal noise (B, ...) that the samples start from."""

    def normal(self) -> Tensor:
        """New standard normal noise (B, ...), for stochastic solvers.

        A sample's draws depend only on its initial noise, and not on the batch that it is in.
        """
        draws = [torch.randn(self.noise.shape[1:], generator=one) for one in self._generators]
        return torch.stack(draws).to(self.noise.device)

    @cached_property
    def _generators(self) -> list[torch.Generator]:
        rows = (row.numpy().tobytes() for row in self.noise.detach().float().cpu())
        return [seeding.torch_generator("solver", hashlib.sha256(row).hexdigest()) for row in rows]


@dataclass(frozen=True, kw_only=True)
class DenoiserPluginConfig:
    """Base of the configs of loss terms and solvers."""

    name: ClassVar[str]
    manual: ClassVar[str] = "docs/objective.md"

    def __post_init__(self) -> None:
        ranges.check(self)


@family_in("pvvae.denoiser.plugins")
@dataclass(frozen=True, kw_only=True)
class LossTermConfig(DenoiserPluginConfig, ABC):
    """Base class of the denoiser losses that ``loss.terms`` can select."""

    needs_pixels: ClassVar[bool] = False
    """Whether it reads ``Prediction.pixels``, which stored latents cannot give."""

    weight: ranges.Weight
    """Factor on this loss."""

    @abstractmethod
    def loss(self, prediction: Prediction) -> Tensor:
        """The unweighted loss (B,) of each clip, which must not depend on the other clips."""


@dataclass(frozen=True, kw_only=True)
class FeatureTermConfig(OnFeatures, LossTermConfig):
    """Base of the terms that read the denoiser's hidden features, or have parameters."""

    def loss(self, prediction: Prediction) -> Tensor:
        raise TypeError(f"{self.name} is computed by the module that its build_loss returns")


@family_in("pvvae.denoiser.plugins")
@dataclass(frozen=True, kw_only=True)
class SolverConfig(DenoiserPluginConfig, ABC):
    """Base class of the solvers that ``sampler.method`` can select."""

    evaluations: ClassVar[int] = 1
    """Evaluations of the denoiser in each step, which plans count."""

    @property
    def plugin(self) -> str | None:
        """The user's file that defines this solver; None for those of the project."""
        kind = type(self)
        return None if kind.__module__.startswith("pvvae.") else inspect.getfile(kind)

    @abstractmethod
    def solve(self, x: Tensor, flow: Flow) -> Iterator[Tensor]:
        """Take the steps of ``flow.times`` from ``x`` (B, ...), and yield the state after each.

        ``x`` may be overwritten. Continue from the yielded tensor, which a callback may change.
        """


@family_in("pvvae.denoiser.plugins")
@dataclass(frozen=True, kw_only=True)
class TimesConfig(DenoiserPluginConfig, ABC):
    """Base class of the distributions of training times that ``times`` can select."""

    @abstractmethod
    def draw(self, generator: torch.Generator, groups: int) -> Tensor:
        """One clip's times in [0, 1], from ``generator``: one, or one for each latent frame."""
