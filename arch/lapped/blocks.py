"""Residual branches on tokens (B, t, h, w, D). Each starts at zero, which preserves the fit."""

from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from arch.lapped.transform import constant
from arch.layers.devices import eager_on_cpu
from arch.layers.linear import Linear
from arch.layers.rms_norm import RMSNorm
from arch.layers.streaming import Past, Stream
from arch.layers.trunk import TransformerStack, TrunkConfig

NORM_EPS = 0.02
"""The RMS norm's epsilon. It is large, so that flat regions stay weak and contrast is kept."""
CHANGE_GAIN = 3.0
"""The factor that brings the small differences between groups to the scale of the tokens."""
BRANCH_GAIN = 0.25
"""Scale of a branch's output: roughly the error of the fit in one component."""


def zero_linear(inputs: int, outputs: int) -> nn.Linear:
    """A linear layer whose output starts at zero."""
    layer = Linear(inputs, outputs)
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
        self.norm = RMSNorm(channels, eps=NORM_EPS, elementwise_affine=False)
        self.expand = Linear((1 + temporal) * channels, 2 * hidden)
        self.conv = nn.Conv2d(2 * hidden, 2 * hidden, 3, padding=1, groups=2 * hidden)
        if not self.conv.weight.is_meta:
            self.conv.weight.data[:, :, 1, 1] += 0.7  # the centre dominates at first
            self.expand.weight.data /= rate
        self.out = zero_linear(hidden, channels)

    def forward(self, x: Tensor, context: int = 0) -> Tensor:
        """Apply the block. The first ``context`` groups serve as input but are not returned."""
        y = self.norm(x * self.gain.to(x.dtype))
        y = _with_changes(y, None) if self.temporal else y
        return (
            self._add_branch(x[:, context:], y[:, context:]) if context else self._add_branch(x, y)
        )

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        y = self.norm(x * self.gain.to(x.dtype))
        if not self.temporal:
            return self._add_branch(x, y), ()
        before = None if past is None else past[0]
        return self._add_branch(x, _with_changes(y, before)), (y[:, -1:].clone(),)

    def _add_branch(self, x: Tensor, y: Tensor) -> Tensor:
        rows = y.flatten(0, 3)
        rows = self.expand(rows if self.rate == 1 else rows * self.rate)
        images = rows.view(-1, *x.shape[2:4], rows.shape[1]).permute(0, 3, 1, 2)  # channels-last
        branch = self.out(_gated(self.conv(images)))
        return torch.add(x, branch.view(x.shape), alpha=BRANCH_GAIN * self.rate)


def _gated(images: Tensor) -> Tensor:
    """SiLU of the first half of the channels times the second: (N, 2D, h, w) -> (N h w, D)."""
    if eager_on_cpu(images) and images.requires_grad:
        out: Tensor = _Gated.apply(images)  # type: ignore[no-untyped-call]
        return out
    gate, value = _halves(images)
    return F.silu(gate) * value


def _halves(images: Tensor) -> tuple[Tensor, ...]:
    return images.permute(0, 2, 3, 1).flatten(0, 2).chunk(2, dim=1)


class _Gated(torch.autograd.Function):
    """SiLU gating that computes the sigmoid once and writes both gradient halves in place."""

    @staticmethod
    def forward(ctx: Any, images: Tensor) -> Tensor:
        gate, value = _halves(images)
        sigmoid = gate.contiguous().sigmoid()
        out = (sigmoid * gate).mul_(value)
        ctx.save_for_backward(images, sigmoid, out)
        return out

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> Tensor:
        images, sigmoid, out = ctx.saved_tensors
        gate, value = _halves(images)
        # With s = sigmoid(g), the derivative of g s v by g is s v + (1 - s) g s v.
        if torch.is_grad_enabled():  # second derivatives
            sigmoid = gate.sigmoid()
            rows = torch.cat([grad * out.lerp(value, sigmoid), grad * sigmoid * gate], dim=1)
        else:
            rows = grad.new_empty(len(grad), images.shape[1])
            of_gate, of_value = rows.chunk(2, dim=1)
            torch.lerp(out, value, sigmoid, out=of_gate).mul_(grad)
            torch.mul(sigmoid, gate, out=of_value).mul_(grad)
        return rows.view(len(images), *images.shape[2:], -1).permute(0, 3, 1, 2)


def _with_changes(y: Tensor, before: Tensor | None) -> Tensor:
    """Append each token's change since the previous group: (B, t, h, w, D) -> (B, t, h, w, 2D).

    ``before`` (B, 1, h, w, D) precedes the first group; without it that group's change is zero.
    """
    if before is None and eager_on_cpu(y):
        out: Tensor = _WithChanges.apply(y)  # type: ignore[no-untyped-call]
        return out
    previous = torch.cat([y[:, :1] if before is None else before, y], dim=1)[:, :-1]
    return torch.cat([y, CHANGE_GAIN * (y - previous)], dim=-1)


class _WithChanges(torch.autograd.Function):
    """:func:`_with_changes` with in-place gradients; autograd would zero-pad those of slices."""

    @staticmethod
    def forward(ctx: Any, y: Tensor) -> Tensor:
        out = torch.cat([y, y], dim=-1)
        change = out[..., y.shape[-1] :]
        change[:, 0].zero_()
        change[:, 1:].sub_(y[:, :-1]).mul_(CHANGE_GAIN)
        return out

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> Tensor:
        direct, change = grad.chunk(2, dim=-1)
        of_y, change = direct.clone(), change[:, 1:]
        of_y[:, 1:].add_(change, alpha=CHANGE_GAIN)
        of_y[:, :-1].sub_(change, alpha=CHANGE_GAIN)
        return of_y


class TransformerBranch(Stream, nn.Module):
    """The trunk of ``vit`` as one residual branch."""

    gain: Tensor

    def __init__(self, gain: Tensor, *, config: TrunkConfig, blocks: int) -> None:
        super().__init__()
        self.register_buffer("gain", constant(gain), persistent=False)
        self.embed = Linear(len(gain), config.width)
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
