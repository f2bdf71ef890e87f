"""A 3D convolution as one matrix product (im2col), for large kernels on few positions of a CPU.

torch copies a kernel into channels-last order at every call, and oneDNN copies it again into its
own. At the CNN's coarsest level that takes longer than the arithmetic. A product reads the kernel
as it is stored, and writes its gradient in that order; only the much smaller input is rearranged.
"""

import math
from collections.abc import Sequence
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor

from arch.layers.eager_cpu import eager_on_cpu
from arch.layers.onednn_linear import matmul, on_amd

LARGE_KERNEL = 2**20
"""Weights from which copying a kernel costs more than the extra calls here. Ours."""
POSITIONS_PER_CHANNEL = 3
"""Up to this many output positions for each output channel, unfolding the input is cheaper than
copying the kernel twice. Ours: at 2.5 it was still the cheaper on a Xeon."""
COLUMN_VALUES = 2**21
"""About how many unfolded values the forward pass holds at a time. Ours: they stay in the cache,
and the allocator reuses their memory instead of asking the system for new pages."""


def unfolding_pays(x: Tensor, weight: Tensor, *, positions: int) -> bool:
    """Whether to use :func:`unfolded_conv3d` for an output of ``positions``, batch included."""
    return (
        eager_on_cpu(x, weight)
        and weight.numel() >= LARGE_KERNEL
        and 0 < positions <= POSITIONS_PER_CHANNEL * len(weight)
    )


def unfolded_conv3d(
    x: Tensor,
    weight: Tensor,
    bias: Tensor | None,
    *,
    stride: Sequence[int],
    frozen_taps: int = 0,
) -> Tensor:
    """``F.conv3d`` with no padding in time and "same" zero padding in space; channels-last result.

    Args:
        x: (B, C, T, H, W).
        weight: (C', C, kt, kh, kw), odd in height and width.
        bias: (C',).
        stride: along time, height and width.
        frozen_taps: how many leading temporal taps get a zero gradient.
    """
    height, width = (side // 2 for side in weight.shape[3:])
    padded = F.pad(x.transpose(0, 1).contiguous(), (width, width, height, height))
    out: Tensor = _Product.apply(padded, weight, tuple(stride), frozen_taps)  # type: ignore[no-untyped-call]
    out = out.movedim(0, -1).contiguous()
    return (out if bias is None else out + bias).movedim(-1, 1)


def _windows(x: Tensor, axis: int, taps: int, stride: int) -> list[Tensor]:
    """For each tap, the view of ``x`` that it meets along ``axis``."""
    span = x.shape[axis] - taps + 1
    before = (slice(None),) * (x.ndim + axis)
    return [x[(*before, slice(tap, tap + span, stride))] for tap in range(taps)]


def _unfolded(x: Tensor, kernel: Sequence[int], stride: Sequence[int]) -> Tensor:
    """(C, B, T, H, W) -> (C, kt, kh, kw, B, t, h, w).

    Width comes first, so that the later and larger copies move whole frames instead of short rows.
    """
    for axis in (-1, -2, -3):
        x = torch.stack(_windows(x, axis, kernel[axis], stride[axis]), dim=1)
    return x


def _summed_windows(columns: Tensor, size: Sequence[int], stride: Sequence[int]) -> Tensor:
    """The transpose of :func:`_unfolded`: sums the windows into (C, B, T, H, W) of ``size``."""
    for axis in (-3, -2, -1):
        taps = columns.unbind(1)
        shape = list(taps[0].shape)
        shape[axis] = size[axis]
        columns = columns.new_zeros(shape)
        for index, tap in enumerate(taps):
            _windows(columns, axis, len(taps), stride[axis])[index].add_(tap)
    return columns


class _Product(torch.autograd.Function):
    """Padded (C, B, T, H, W) -> (C', B, t, h, w). The backward pass unfolds the input again."""

    @staticmethod
    def forward(
        ctx: Any, x: Tensor, weight: Tensor, stride: tuple[int, ...], frozen_taps: int
    ) -> Tensor:
        ctx.save_for_backward(x, weight)
        ctx.stride, ctx.frozen_taps = stride, frozen_taps
        # oneDNN would copy each slice of the kernel, so it takes all channels at once.
        per_channel = x[0].numel() * weight[0, 0].numel() // math.prod(stride)
        channels = len(x) if on_amd(x, weight) else max(COLUMN_VALUES // per_channel, 1)
        out = None
        kernels = torch.split(weight, channels, dim=1)
        for part, kernel in zip(torch.split(x, channels), kernels, strict=True):
            columns = _unfolded(part, weight.shape[2:], stride)
            factors = kernel.flatten(1), columns.flatten(0, 3).flatten(1)
            out = matmul(*factors) if out is None else out.addmm_(*factors)
        assert out is not None
        return out.view(-1, *columns.shape[4:])

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        x, weight = ctx.saved_tensors
        rows = grad.flatten(1).contiguous()  # (C', positions)
        of_x = of_weight = None
        if (frozen := ctx.frozen_taps) and torch.is_grad_enabled():  # for second derivatives
            weight = torch.cat([weight[:, :, :frozen].detach(), weight[:, :, frozen:]], dim=2)
        if ctx.needs_input_grad[0]:
            columns = matmul(weight.flatten(1).T, rows).view(*weight.shape[1:], *grad.shape[1:])
            of_x = _summed_windows(columns, x.shape, ctx.stride)
        if ctx.needs_input_grad[1]:
            columns = _unfolded(x, weight.shape[2:], ctx.stride)
            columns[:, : ctx.frozen_taps] = 0.0
            of_weight = matmul(rows, columns.reshape(-1, rows.shape[1]).T).view(weight.shape)
        return of_x, of_weight, None, None
