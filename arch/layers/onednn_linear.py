"""Linear layers of large matrices in float32 on a CPU, by oneDNN.

PyTorch uses MKL for them, which on AMD processors is less than half as fast as oneDNN; on Intel's
it is a little faster (docs/performance.md). So :class:`Linear` and :func:`matmul` use oneDNN on AMD
only. Latte calls :func:`linear`, which uses it on every x86 processor, as its stored runs did.
On a GPU, in bfloat16 and under a compiler nothing changes.
"""

import math
import platform
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.autograd.function import once_differentiable

from arch.layers import eager_cpu

X86 = ("x86_64", "AMD64")
"""On Arm, oneDNN's fast kernels need weights in a layout of their own, which ours are not."""
LARGE = 2**27
"""Multiplications of a product from which on oneDNN is taken: 128 rows of a 1024 x 1024 layer.
Ours: below it the time of a call weighs, and tiny networks stay as they are."""
THIN = 64
"""Sides below which a product is bound by memory, and oneDNN not the faster. Ours."""


class Linear(nn.Linear):
    """``nn.Linear`` through the faster library for this processor."""

    def forward(self, input: Tensor) -> Tensor:
        return faster_linear(input, self.weight, self.bias)


def faster_linear(x: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
    """``F.linear``, through :func:`linear` on AMD processors."""
    return linear(x, weight, bias) if on_amd(x, weight) else F.linear(x, weight, bias)


def matmul(a: Tensor, b: Tensor) -> Tensor:
    """a (n, k) by b (k, m) -> (n, m), through oneDNN on AMD processors if no graph is recorded."""
    return product(a, b.T) if not torch.is_grad_enabled() and on_amd(a, b) else a @ b


def on_amd(*factors: Tensor) -> bool:
    """Whether products of these go through oneDNN, because MKL is slow on this processor."""
    return (
        eager_cpu.eager_on_cpu(*factors)
        and eager_cpu.processor().get("vendor_id") == "AuthenticAMD"
    )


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
    """a (n, k) by the transpose of b (m, k), plus a bias (m,) -> (n, m); it has no gradient."""
    if not _suits(a, b, sides=(*a.shape, len(b))):
        return F.linear(a, b, bias)
    # Of another layout oneDNN makes the product without its fast kernels, a thousand times slower.
    a, b = (t if t.is_contiguous() or t.T.is_contiguous() else t.contiguous() for t in (a, b))
    result: Tensor = torch.ops.mkldnn._linear_pointwise(a, b, bias, "none", [], "")
    return result


def _suits(*factors: Tensor, sides: tuple[int, ...]) -> bool:
    """Whether oneDNN computes a product of these sides; if so, those of its gradients too."""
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
