"""Operations whose implementation depends on the device: copies, linear layers and the RMS norm.

Whether our kernel replaces torch's depends only on a call's arguments and on the processor, never
on a timing, so a resumed run chooses as the original did.

For large float32 products on a CPU, torch uses MKL, which is less than half as fast as oneDNN on
AMD processors, and a little faster on Intel's (docs/performance.md). So :class:`Linear` and
:func:`matmul` use oneDNN on AMD only. Latte calls :func:`linear`, which uses it on every x86
processor, as its stored runs did. On a GPU, in bfloat16 and under a compiler nothing changes.
"""

import functools
import math
import platform
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.autograd.function import once_differentiable


def to_device(tensor: Tensor, device: torch.device) -> Tensor:
    """``tensor.to(device)``, queued behind the GPU's work instead of waiting for it to finish."""
    if device.type == "cuda" and tensor.device.type == "cpu":
        return tensor.contiguous().pin_memory().to(device, non_blocking=True)
    return tensor.to(device)


def eager() -> bool:
    """Whether no compiler, exporter, ``torch.func`` or forward-mode autograd is at work.

    These get the plain formulas, which they can read and fuse.
    """
    return (
        not torch.compiler.is_compiling()
        and not torch.jit.is_tracing()  # type: ignore[attr-defined,no-untyped-call]
        and not torch._C._are_functorch_transforms_active()
        and torch.autograd.forward_ad._current_level < 0
    )


def eager_on_cpu(*tensors: Tensor) -> bool:
    """Whether execution is :func:`eager`, without autocast, and all are float32 on a CPU."""
    return (
        eager()
        and all(t.is_cpu and t.dtype == torch.float32 for t in tensors)
        and not torch.is_autocast_enabled("cpu")
    )


@functools.cache
def processor() -> dict[str, str]:
    """Linux's description of the first core, such as ``vendor_id``; empty on other systems."""
    try:
        first = Path("/proc/cpuinfo").read_text().partition("\n\n")[0]
    except OSError:
        return {}
    fields = (line.partition(":") for line in first.splitlines())
    return {key.strip(): value.strip() for key, _, value in fields}


# --- Linear layers

X86 = ("x86_64", "AMD64")
"""The architectures where we use oneDNN. On Arm, its fast kernels need another weight layout."""
LARGE = 2**27
"""The fewest multiplications for which oneDNN is used: 128 rows of a 1024 x 1024 layer. Ours: below
it the overhead of a call matters, and tiny networks stay as they are."""
THIN = 64
"""A product with a side shorter than this is memory-bound, and oneDNN is no faster. Ours."""


class Linear(nn.Linear):
    """``nn.Linear`` through the faster library for this processor."""

    def forward(self, input: Tensor) -> Tensor:
        return faster_linear(input, self.weight, self.bias)


def faster_linear(x: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
    """``F.linear``, through :func:`linear` on AMD processors."""
    return linear(x, weight, bias) if on_amd(x, weight) else F.linear(x, weight, bias)


def matmul(a: Tensor, b: Tensor) -> Tensor:
    """Multiply a (n, k) by b (k, m), using oneDNN on AMD processors if gradients are disabled."""
    return product(a, b.T) if not torch.is_grad_enabled() and on_amd(a, b) else a @ b


def on_amd(*factors: Tensor) -> bool:
    """Whether products of these go through oneDNN, because MKL is slow on this processor."""
    return eager_on_cpu(*factors) and processor().get("vendor_id") == "AuthenticAMD"


def linear(x: Tensor, weight: Tensor, bias: Tensor | None) -> Tensor:
    """``F.linear``: x (..., in), weight (out, in), bias (out,) -> (..., out).

    Raises:
        RuntimeError: if a gradient of its gradient is asked for, where oneDNN computes it.
    """
    if not _suits(x, weight, sides=(x.numel() // x.shape[-1], *weight.shape)):
        return F.linear(x, weight, bias)
    result: Tensor = _Linear.apply(x, weight, bias)  # type: ignore[no-untyped-call]
    return result


def product(a: Tensor, b: Tensor, bias: Tensor | None = None) -> Tensor:
    """Compute ``a @ b.T + bias`` for a (n, k), b (m, k) and bias (m,); not differentiable."""
    if not _suits(a, b, sides=(*a.shape, len(b))):
        return F.linear(a, b, bias)
    # With any other layout, oneDNN falls back to a kernel that is a thousand times slower.
    a, b = (t if t.is_contiguous() or t.T.is_contiguous() else t.contiguous() for t in (a, b))
    result: Tensor = torch.ops.mkldnn._linear_pointwise(a, b, bias, "none", [], "")
    return result


def _suits(*factors: Tensor, sides: tuple[int, ...]) -> bool:
    """Whether to use oneDNN for a matrix product of these dimensions, and for its gradients."""
    if torch.compiler.is_compiling() or torch.is_autocast_enabled("cpu"):
        return False
    return (
        all(t.device.type == "cpu" and t.dtype == torch.float32 for t in factors)
        and math.prod(sides) >= LARGE
        and min(sides) >= THIN
        and platform.machine() in X86
        and torch.backends.mkldnn.is_available()  # type: ignore[no-untyped-call]
    )


class _Linear(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, x: Tensor, weight: Tensor, bias: Tensor | None) -> Tensor:
        rows = x.flatten(0, -2)  # (rows, in)
        ctx.save_for_backward(rows, weight)
        ctx.shape = x.shape
        return product(rows, weight, bias).view(*x.shape[:-1], len(weight))

    @staticmethod
    @once_differentiable  # type: ignore[untyped-decorator]
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        rows, weight = ctx.saved_tensors
        grads = grad.flatten(0, -2)  # (rows, out)
        of_x, of_weight, of_bias = ctx.needs_input_grad
        return (
            product(grads, weight.T).view(ctx.shape) if of_x else None,
            product(grads.T, rows.T) if of_weight else None,
            grads.sum(0) if of_bias else None,
        )


# --- RMS norm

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
