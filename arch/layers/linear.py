"""Linear layers and matrix products, with the faster kernel for the processor.

For large float32 products on a CPU, torch uses MKL, which is less than half as fast as oneDNN on
AMD processors, and a little faster on Intel's (docs/performance.md). So :class:`Linear` and
:func:`matmul` use oneDNN on AMD only. Latte calls :func:`linear`, which uses it on every x86
processor, as its stored runs did. On a GPU, in bfloat16 and under a compiler nothing changes.
"""

import math
import platform
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.autograd.function import once_differentiable

from arch.layers.devices import eager_on_cpu, processor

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
