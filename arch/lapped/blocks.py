"""Residual branches on tokens (B, t, h, w, D). Each starts at zero, which preserves the fit."""

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.lapped.transform import constant
from arch.layers.streaming import Past, Stream
from arch.layers.trunk import TransformerStack, TrunkConfig

NORM_EPS = 0.02
"""Large, so that flat regions are not amplified and a block can still tell contrast."""
CHANGE_GAIN = 3.0
"""Differences between groups are smaller than the tokens; this brings them to a similar scale."""
BRANCH_GAIN = 0.25
"""Scale of a branch's output: roughly the error of the fit in one component."""


def zero_linear(inputs: int, outputs: int) -> nn.Linear:
    """A linear layer whose output starts at zero."""
    layer = nn.Linear(inputs, outputs)
    nn.init.zeros_(layer.weight)
    nn.init.zeros_(layer.bias)
    return layer


class ConvBlock(Stream, nn.Module):
    """A gated MLP around a depthwise 3 x 3 convolution; ``temporal`` adds the previous group.

    Its linear layers learn ``rate`` times as fast as the optimizer's rate says.
    """

    gain: Tensor

    def __init__(self, gain: Tensor, *, expansion: int, temporal: bool, rate: float = 1.0) -> None:
        super().__init__()
        channels, hidden = len(gain), expansion * len(gain)
        self.temporal, self.rate = temporal, rate
        self.register_buffer("gain", constant(gain), persistent=False)
        self.norm = nn.RMSNorm(channels, eps=NORM_EPS, elementwise_affine=False)
        self.expand = nn.Linear((1 + temporal) * channels, 2 * hidden)
        self.conv = nn.Conv2d(2 * hidden, 2 * hidden, 3, padding=1, groups=2 * hidden)
        if not self.conv.weight.is_meta:
            self.conv.weight.data[:, :, 1, 1] += 0.7  # the centre dominates at first
            self.expand.weight.data /= rate
        self.out = zero_linear(hidden, channels)

    def forward(self, x: Tensor) -> Tensor:
        return self.stream(x, None)[0]

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        y = self.norm(x * self.gain.to(x.dtype))
        kept: Past = ()
        if self.temporal:
            kept = (y[:, -1:].clone(),)
            before = torch.cat([y[:, :1] if past is None else past[0], y], dim=1)[:, :-1]
            y = torch.cat([y, CHANGE_GAIN * (y - before)], dim=-1)
        y = self.conv(
            self.expand(y * self.rate).flatten(0, 1).permute(0, 3, 1, 2)
        )  # stays channels-last
        gate, value = rearrange(y, "(b t) d h w -> b t h w d", b=x.shape[0]).chunk(2, dim=-1)
        return torch.add(x, self.out(F.silu(gate) * value), alpha=BRANCH_GAIN * self.rate), kept


class TransformerBranch(Stream, nn.Module):
    """The trunk of ``vit`` as one residual branch."""

    gain: Tensor

    def __init__(self, gain: Tensor, *, config: TrunkConfig, blocks: int) -> None:
        super().__init__()
        self.register_buffer("gain", constant(gain), persistent=False)
        self.embed = nn.Linear(len(gain), config.width)
        self.trunk = TransformerStack(config, blocks=blocks)
        self.out = zero_linear(config.width, len(gain))

    def forward(self, x: Tensor, observed: Tensor | None = None) -> Tensor:
        y = self.trunk(
            self.embed(x * self.gain.to(x.dtype)), None if self.trunk.causal else observed
        )
        return torch.add(x, self.out(y), alpha=BRANCH_GAIN)

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        y, past = self.trunk.stream(self.embed(x * self.gain.to(x.dtype)), past)
        return torch.add(x, self.out(y), alpha=BRANCH_GAIN), past
