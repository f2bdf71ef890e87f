"""What regularizers and pixel losses implement, and what all plugins of the objective receive.

Arguments are named tuples because ZeRO 3 finds tensors in tuples, but not in dataclasses.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Annotated, ClassVar, NamedTuple

import torch
from torch import Tensor, nn

from arch import ranges
from arch.interface import Backbone, LatentFacts, Stride
from arch.layers.devices import to_device
from arch.registry import family_in
from pvvae import seeding
from pvvae.errors import ConfigError


class Grid(NamedTuple):
    """The size of a clip in latent cells."""

    groups: int
    height: int
    width: int
    stride: Stride

    @classmethod
    def of(cls, backbone: Backbone, size: Sequence[int]) -> Grid:
        """The grid of clips of ``size`` (T, H, W)."""
        frames, height, width = size
        space = backbone.stride.space
        return cls(backbone.latent_frames(frames), height // space, width // space, backbone.stride)


class Draws(NamedTuple):
    """Random numbers that depend only on the seed, a name and the clips' positions in the run.

    There is no state, so asking twice gives the same numbers. Use :meth:`named` for others.
    """

    seed: int
    positions: tuple[int, ...]
    slot_position: int
    step_position: int
    name: str = ""

    @classmethod
    def of(cls, seed: int, clips: int, *, first: int = 0) -> Draws:
        """Create the draws for a step that consists of a single batch of ``clips`` clips."""
        return cls(seed, tuple(range(first, first + clips)), first, first)

    def named(self, name: str) -> Draws:
        """Derive an independent stream of random numbers, identified by ``name``."""
        return self._replace(name=f"{self.name}/{name}" if self.name else name)

    def per_clip(self) -> list[torch.Generator]:
        """One CPU generator for each clip."""
        return [seeding.torch_generator(self.seed, self.name, p) for p in self.positions]

    def per_step(self) -> torch.Generator:
        """A CPU generator that is the same for all clips of the step, on all processes."""
        return seeding.torch_generator(self.seed, self.name, "step", self.step_position)

    def uniform(self, *shape: int, device: torch.device | None = None) -> Tensor:
        """Draw uniform random numbers (B, *shape) in [0, 1), on the CPU by default."""
        values = torch.stack([torch.rand(shape, generator=g) for g in self.per_clip()])
        return to_device(values, device or values.device)

    def normal(self, *shape: int, device: torch.device | None = None) -> Tensor:
        """(B, *shape) standard normal, on the CPU by default."""
        if device is not None and device.type == "meta":
            return torch.empty(len(self.positions), *shape, device=device)
        values = torch.stack([torch.randn(shape, generator=g) for g in self.per_clip()])
        return to_device(values, device or values.device)


class Encoded(NamedTuple):
    """The input of a latent loss. Latents are (B, c, t, h, w), and zero where not kept.

    Trailing groups that the whole batch drops are not encoded, so t varies between steps.
    """

    x: Tensor
    """The whole, unmasked clips (B, 3, T, H, W)."""
    mean: Tensor
    logvar: Tensor
    z: Tensor
    """The posterior's sample, before any transform."""
    kept: Tensor
    """(B, 1, t, h, w) in float32: 1 where the decoder gets the latent, 0 where it gets the pad."""


class DecoderInput(NamedTuple):
    """The latents to decode and their target pixels, whose sizes must stay consistent."""

    z: Tensor
    """Padded latents (B, c, t, h, w)."""
    target: Tensor
    """Pixels (B, 3, T, H, W) for the pixel losses and the discriminator."""
    kept: Tensor
    """(B, 1, t, h, w) in float32: 0 at the pad, otherwise 1."""
    known: Tensor
    """Like ``kept``, but also 0 where pixels were hidden. ``weight_predicted`` applies at 0."""


class Decoded(NamedTuple):
    """The additional inputs of a loss on the decoder's hidden features."""

    pixels: Tensor
    """The clean clips (B, 3, T, H, W) that the decoder should give, with their withheld frames."""
    recon: Tensor
    """The reconstruction, in the same shape."""
    z: Tensor
    """The padded latents (B, c, t, h, w) that were decoded."""
    kept: Tensor
    """(B, 1, t, h, w) in float32: 0 at the pad, otherwise 1."""
    draws: Draws


class Regularizer(nn.Module):
    """A latent :meth:`transform`, :meth:`loss` or both, with parameters trained with the VAE."""

    outside: tuple[nn.Module, ...] = ()
    """Frozen networks that it uses, which plans count, and engines and checkpoints leave out."""

    def transform(self, inputs: DecoderInput, draws: Draws) -> DecoderInput:
        """Transform the decoder's latents or their target pixels during training."""
        return inputs

    def loss(self, encoded: Encoded, draws: Draws) -> Tensor | None:
        """The unweighted loss (B,) of each clip, which must not depend on the other clips."""
        return None

    def forward(
        self, encoded: Encoded, inputs: DecoderInput | None, draws: Draws
    ) -> tuple[Tensor | None, DecoderInput | None]:
        """Run both hooks: ZeRO 3 gathers a module's parameters only around ``forward``."""
        loss = self.loss(encoded, draws.named("loss"))
        return loss, None if inputs is None else self.transform(inputs, draws)


@dataclass(frozen=True, kw_only=True)
class PluginConfig:
    """Base of the configs of masks, regularizers and pixel losses."""

    name: ClassVar[str]
    manual: ClassVar[str] = "docs/objective.md"

    def __post_init__(self) -> None:
        ranges.check(self)


@family_in("pvvae.vae.plugins")
@dataclass(frozen=True, kw_only=True)
class RegularizerConfig(PluginConfig, ABC):
    """Base class of the configs that ``objective.regularizers`` can select."""

    @abstractmethod
    def build(self, latents: LatentFacts) -> Regularizer:
        """The module, with fresh weights from torch's current generator."""

    def check(self, grid: Grid) -> None:
        """Raise ValueError if clips of this size cannot be used."""
        return

    def smallest(self, grid: Grid) -> Grid:
        """The smallest grid that the transform can make of ``grid``."""
        return grid


@dataclass(frozen=True, kw_only=True)
class LatentLossConfig(RegularizerConfig):
    """Base of the regularizers that have a loss, and so need a trainable encoder."""

    weight: ranges.Weight
    """Factor on this loss."""


@dataclass(frozen=True, kw_only=True)
class OnFeatures(ABC):
    """Base of the configs of losses on hidden features, of either the decoder or the denoiser."""

    block: Annotated[int, ranges.Range(0, 1_000)] | None = field(
        default=None, metadata={"omit_default": True}
    )
    """The block whose output the loss reads, counted from 0; null is two sevenths into the network,
    as in REPA."""

    def blocks(self, depth: int) -> Sequence[int]:
        """The indices of the blocks that the loss reads, in a network of ``depth`` blocks."""
        return (max(round(2 * depth / 7) - 1, 0) if self.block is None else self.block,)

    @abstractmethod
    def build_loss(self, widths: Sequence[int]) -> nn.Module:
        """A module that is trained with the network; ``widths`` are the channels of its blocks.

        It takes their features, (B, width, t, h, w) each, and a :class:`Decoded` or the denoiser's
        ``Prediction``. It returns the unweighted loss (B,).
        """


@dataclass(frozen=True, kw_only=True)
class FeatureLossConfig(OnFeatures, LatentLossConfig):
    """Base of the losses on the decoder's hidden features. They work with a frozen encoder too."""

    @property
    def reads_decoder(self) -> bool:
        """Whether :meth:`build_loss` applies, and not :meth:`build`."""
        return True

    def build(self, latents: LatentFacts) -> Regularizer:
        return Regularizer()


@family_in("pvvae.vae.plugins")
@dataclass(frozen=True, kw_only=True)
class PixelLossConfig(PluginConfig, ABC):
    """Base class of the configs that ``objective.pixel_losses`` can select."""

    weight: ranges.Weight
    """Factor on this loss."""

    @abstractmethod
    def build(self) -> nn.Module:
        """A module that maps ``(recon, target, draws)`` to a loss (B,). It is not trained."""


def mean_over_clips(loss: Tensor | None, clips: int, *, where: str) -> Tensor:
    """Average a plugin's per-clip loss (B,) to a scalar.

    Raises:
        ConfigError: unless it has one value for each clip.
    """
    if not isinstance(loss, Tensor) or loss.shape != (clips,):
        got = tuple(loss.shape) if isinstance(loss, Tensor) else None
        raise ConfigError(f"{where}: the loss has shape {got}; return one per clip, ({clips},)")
    return loss.float().mean()
