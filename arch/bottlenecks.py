"""The encoder's last layer, which decides what kind of latents a VAE has.

A bottleneck maps moments (B, 2c, t, h, w) to moments. Because it is a part of the encoder, whatever
runs, streams, freezes or exports the encoder includes it.
"""

from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from math import prod
from typing import Annotated, Any, ClassVar

import torch
from einops import rearrange
from torch import Tensor, nn

from arch import ranges
from arch.latents import CERTAIN
from arch.registry import family_in, register

MOST_CODES = 2**20
"""The largest code book whose use is counted in training. Ours: the counts then take 8 MB."""


class Bottleneck(nn.Module):
    """Passes the encoder's output on without noise, unless a subclass overrides its hooks.

    Every hook must treat each latent cell on its own, since clips are cut into chunks and tiles.
    """

    codebook_size = 0
    """The number of token ids; 0 for continuous latents."""
    has_kl = False
    """Whether the posterior is a Gaussian that ``objective.weight_kl`` draws to the prior."""

    def latents(self, features: Tensor) -> Tensor:
        """The latents (B, c, t, h, w) for the encoder's output of that shape."""
        return features

    def logvar(self, predicted: Tensor) -> Tensor:
        """The log-variance of the noise on the latents, given the one that the encoder predicts."""
        return torch.full_like(predicted, CERTAIN)

    def loss(self, features: Tensor) -> Tensor | None:
        """A weighted loss (B, any, t, h, w), which training averages over the observed cells."""
        return None

    def tokens(self, z: Tensor) -> Tensor:
        """The ids (B, n, t, h, w) of the n codes that are nearest to each cell of ``z``."""
        raise ValueError(f"{type(self).__name__} has no tokens; define its method tokens")

    def from_tokens(self, ids: Tensor) -> Tensor:
        """The latents (B, c, t, h, w) that the ids stand for."""
        raise ValueError(f"{type(self).__name__} has no tokens; define its method from_tokens")

    def nearest(self, z: Tensor) -> Tensor:
        """The valid latents that are nearest to ``z``, which is a blend of overlapping tiles."""
        return self.from_tokens(self.tokens(z)).to(z.dtype) if self.codebook_size else z

    def forward(self, moments: Tensor, *, examine: bool = False, z: Tensor | None = None) -> Any:
        """The moments of the latents; with ``examine``, the loss and the tokens instead.

        ZeRO 3 gathers a module's parameters only around ``forward``, so training reaches all hooks
        through this method. It passes the latents ``z`` that it has, since they may update state.
        """
        features, logvar = moments.chunk(2, dim=1)
        z = (self.latents(features) if z is None else z).to(moments.dtype)
        if z.shape != features.shape:
            raise ValueError(
                f"bottleneck: its latents have shape {tuple(z.shape)}; return that of the "
                f"features, {tuple(features.shape)}"
            )
        if examine:
            is_counted = 0 < self.codebook_size <= MOST_CODES
            return self.loss(features), self.tokens(z.detach()) if is_counted else None
        return torch.cat([z, self.logvar(logvar).to(z.dtype).expand_as(z)], dim=1)


def bottleneck_of(network: nn.Module) -> Bottleneck | None:
    """The bottleneck inside a network; None if it has the paper's Gaussian latents."""
    return next((module for module in network.modules() if isinstance(module, Bottleneck)), None)


@family_in("arch")
@dataclass(frozen=True, kw_only=True)
class BottleneckConfig(ABC):
    """Base class of the configs that ``backbone.bottleneck`` can select."""

    name: ClassVar[str]
    manual: ClassVar[str] = "docs/tokenizers.md"

    def __post_init__(self) -> None:
        ranges.check(self)

    @abstractmethod
    def build(self, channels: int) -> nn.Module:
        """A :class:`Bottleneck` for that many latent channels, or raise ValueError."""


@register(BottleneckConfig, "gaussian")
@dataclass(frozen=True, kw_only=True)
class GaussianConfig(BottleneckConfig):
    """A diagonal Gaussian with a KL term, as in the paper."""

    def build(self, channels: int) -> nn.Module:
        return nn.Identity()


@register(BottleneckConfig, "deterministic")
@dataclass(frozen=True, kw_only=True)
class DeterministicConfig(BottleneckConfig):
    """A plain autoencoder, without noise or a KL term."""

    def build(self, channels: int) -> Bottleneck:
        return Bottleneck()


@register(BottleneckConfig, "fsq")
@dataclass(frozen=True, kw_only=True)
class FSQConfig(BottleneckConfig):
    """Finite scalar quantization (Mentzer et al. 2023), with evenly spaced levels in [-1, 1]."""

    levels: tuple[Annotated[int, ranges.Range(2, 128)], ...] = (8, 5, 5, 5)
    """Number of values of each channel of a token; a cell with more channels holds several tokens.
    The default is the FSQ paper's for 1,000 codes. In bf16, more than 128 levels would merge."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if not 1 < prod(self.levels) <= MOST_CODES:
            raise ValueError(
                f"levels: their product must be 2 to {MOST_CODES:,}, got {prod(self.levels):,}; "
                "list those of one token, such as [8, 5, 5, 5]"
            )

    def build(self, channels: int) -> Bottleneck:
        if channels % len(self.levels):
            raise ValueError(
                f"bottleneck.levels: a token has {len(self.levels)} channels, but latent_channels "
                f"is {channels}; set that to {len(self.levels)} or a multiple of it"
            )
        return FSQ(self.levels)


class FSQ(Bottleneck):
    """Bounds each channel and rounds it. A token's id has the channels' levels as its digits."""

    levels: Tensor
    places: Tensor

    def __init__(self, levels: tuple[int, ...]) -> None:
        super().__init__()
        self.codebook_size = prod(levels)
        places = [prod(levels[:i]) for i in range(len(levels))]
        for name, values in (("levels", levels), ("places", places)):
            self.register_buffer(name, torch.tensor(values).view(-1, 1, 1, 1), persistent=False)

    def latents(self, features: Tensor) -> Tensor:
        bounded = features.float().tanh()
        # The difference is exactly zero, and carries the gradient past the rounding.
        return self._values(self._digits(bounded.detach())) + (bounded - bounded.detach())

    def tokens(self, z: Tensor) -> Tensor:
        return (self._digits(z.float().clamp(-1, 1)).long() * self.places).sum(2)

    def from_tokens(self, ids: Tensor) -> Tensor:
        return self._values((ids[:, :, None] // self.places % self.levels).float())

    def _digits(self, z: Tensor) -> Tensor:
        by_token = rearrange(z, "b (n d) t h w -> b n d t h w", d=len(self.levels))
        return ((by_token + 1) * (self.levels - 1) / 2).round()

    def _values(self, digits: Tensor) -> Tensor:
        return (2 * digits / (self.levels - 1) - 1).flatten(1, 2)


@dataclass(frozen=True, kw_only=True)
class WithBottleneck:
    """Gives a backbone's config the key ``bottleneck``."""

    bottleneck: BottleneckConfig = field(default=GaussianConfig(), metadata={"omit_default": True})
    """The kind of latents: gaussian as in the paper, deterministic, fsq, or a plugin's."""

    def build_bottleneck(self, channels: int) -> nn.Module:
        """Build the bottleneck, which must be the encoder's last layer."""
        chosen: object = self.bottleneck
        if not isinstance(chosen, BottleneckConfig):  # a subclass's own key of the same name
            return nn.Identity()
        layer = chosen.build(channels)
        if not isinstance(layer, Bottleneck | nn.Identity):
            raise ValueError(f"bottleneck: derive {type(layer).__name__} from Bottleneck")
        return layer
