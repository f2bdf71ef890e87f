"""RMS norms, with a kernel of our own for eager float32 on a CPU."""

from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from arch.layers.devices import eager, eager_on_cpu

EPS = 1e-6
"""The RMS norm's epsilon, as in all peers (Wan, LTX); below bfloat16's smallest useful square."""


class ChannelRMSNorm(nn.Module):
    """Root-mean-square norm over the channels of each position, with a gain and no bias.

    GroupNorm over time, which some peers use, would break prefix causality. The mean is taken in
    float32 inside the kernel, the result is in the dtype of the input. Since channels are moved
    last, the output lies in memory as ``channels_last_3d``, which convolutions want.
    """

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.gain = nn.Parameter(torch.ones(channels))

    def forward(self, x: Tensor) -> Tensor:
        """(B, C, ...) -> the same shape."""
        return rms_norm(x.movedim(1, -1), self.gain, eps=EPS).movedim(-1, 1)


class RMSNorm(nn.RMSNorm):
    """``nn.RMSNorm`` over the last axis, through :func:`rms_norm`; ``eps`` must be given."""

    def forward(self, x: Tensor) -> Tensor:
        assert self.eps is not None
        return rms_norm(x, self.weight, eps=self.eps)


def rms_norm(x: Tensor, gain: Tensor | None, *, eps: float) -> Tensor:
    """``F.rms_norm`` over the last axis.

    On a CPU torch composes it of elementary operations, with about a dozen passes over ``x`` in a
    training step. There we use seven, and store only ``x`` for the backward pass.
    """
    planned = x.is_meta and x.dtype == torch.float32 and eager()  # plans must store the same
    if not (planned or eager_on_cpu(x, x if gain is None else gain)):
        return F.rms_norm(x, x.shape[-1:], gain, eps)
    out: Tensor = _RMSNorm.apply(x, gain, eps)  # type: ignore[no-untyped-call]
    return out


class _RMSNorm(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, x: Tensor, gain: Tensor | None, eps: float) -> Tensor:
        if gain is None and ctx.needs_input_grad[0]:  # small lapped blocks in training: one pass
            out, length = torch.empty_like(x), torch.linalg.vector_norm(x, dim=-1, keepdim=True)
            scale = torch.addcmul(length.new_full((), eps), length, length, value=1 / x.shape[-1])
        else:  # torch's own order of operations, so that exports give the same bits
            out = x.square()
            scale = out.mean(-1, keepdim=True).add_(eps)
        ctx.save_for_backward(x, gain, scale.rsqrt_())
        ctx.eps = eps
        torch.mul(x, scale, out=out)
        return (out if gain is None else out.mul_(gain)).contiguous()

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        x, gain, scale = ctx.saved_tensors
        learns = ctx.needs_input_grad[1]
        if torch.is_grad_enabled():  # second derivatives need the scale as a function of x
            scale = (x.square().mean(-1, keepdim=True) + ctx.eps).rsqrt()
            normed, weighted = x * scale, grad if gain is None else grad * gain
            of_x = scale * (weighted - normed * (weighted * normed).mean(-1, keepdim=True))
            return of_x, (grad * normed).sum_to_size(gain.shape) if learns else None, None
        # LayerNorm's fused kernel with a mean of zero. It also subtracts the mean of the weighted
        # gradient, which is added back.
        x, grad, scale, width = x.contiguous(), grad.contiguous(), scale.contiguous(), x.shape[-1]
        of_x, of_gain, _ = torch.ops.aten.native_layer_norm_backward(
            grad, x, [width], torch.zeros_like(scale), scale, gain, None, [True, learns, False]
        )
        total = grad @ (x.new_ones(width) if gain is None else gain)
        return of_x.add_(total[..., None] * scale, alpha=1 / width), of_gain, None
