"""Latte's block: spatial or temporal attention and an MLP, each with adaLN and a gate.

Source: Ma et al., "Latte" (arXiv 2401.03048), variant 1. The options change nothing when they are
off. They are QK normalization, rotary positions and SwiGLU, as in LightningDiT (arXiv 2501.01423),
whose authors found each to help.

Autograd would mostly store both the input and the output of an element-wise operation. The
memory-saving operations here store one and recompute the other. They have no second derivatives.
"""

from typing import Any, Literal, NamedTuple

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn
from torch.autograd.function import once_differentiable

from arch.layers.attention import Backend, PrefixMask, attention
from arch.layers.conditioning import Linear, Modulation, TextAttention, ZeroLinear
from arch.layers.devices import eager
from arch.layers.linear import linear, product
from arch.layers.parameters import fused
from arch.layers.trunk import rotate

# --- Memory-saving operations

NORM_EPS = 1e-6
"""LayerNorm epsilon (Latte, after DiT)."""


def modulated_norm(
    x: Tensor, *, shift: Tensor, scale: Tensor, dtype: torch.dtype | None = None
) -> Tensor:
    """LayerNorm over the last axis without weights of its own, then scale and shift (adaLN).

    Keeps ``x``; the normed tokens are computed again.

    Args:
        x: tokens (B, t, n, width).
        shift: (B, 1 or t, 1, width), what is added.
        scale: of that shape; ``1 + scale`` is what tokens are multiplied by.
        dtype: the next layer's dtype. A GPU writes the result in it, which saves a copy.
    """
    dtype = dtype if x.is_cuda and eager() else None
    result: Tensor = _ModulatedNorm.apply(x, shift, scale, dtype)  # type: ignore[no-untyped-call]
    return result


def gated_sum(x: Tensor, gate: Tensor, branch: Tensor) -> Tensor:
    """``x + gate * branch``. A GPU writes the branch's gradient directly in the branch's dtype."""
    if x.is_cuda and eager() and branch.dtype != x.dtype:
        result: Tensor = _GatedSum.apply(x, gate, branch)  # type: ignore[no-untyped-call]
        return result
    return torch.addcmul(x, gate, branch)


def gelu_linear(hidden: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
    """Apply GELU, by the tanh formula, and then a linear layer (out, in) to ``hidden`` (..., in).

    Keeps ``hidden``; its GELU, which the gradient of ``weight`` needs, is computed again.
    """
    result: Tensor = _GeluLinear.apply(hidden, weight, bias)  # type: ignore[no-untyped-call]
    return result


class _ModulatedNorm(torch.autograd.Function):
    @staticmethod
    def forward(
        ctx: Any, x: Tensor, shift: Tensor, scale: Tensor, dtype: torch.dtype | None
    ) -> Tensor:
        normed, mean, rstd = torch.native_layer_norm(x, x.shape[-1:], None, None, NORM_EPS)
        ctx.save_for_backward(x, mean, rstd, scale)
        if dtype is None:
            return torch.addcmul(shift, normed, 1 + scale)
        return torch.addcmul(shift, normed, 1 + scale, out=torch.empty_like(normed, dtype=dtype))

    @staticmethod
    @once_differentiable  # type: ignore[untyped-decorator]
    def backward(ctx: Any, *grads: Tensor) -> tuple[Tensor, Tensor, Tensor, None]:
        (grad,) = grads
        x, mean, rstd, scale = ctx.saved_tensors
        of_scale = (grad * ((x - mean) * rstd)).sum_to_size(scale.shape)
        of_x, _, _ = torch.ops.aten.native_layer_norm_backward(
            grad * (1 + scale), x, x.shape[-1:], mean, rstd, None, None, [True, False, False]
        )
        if grad.dtype == x.dtype:
            return of_x, grad.sum_to_size(scale.shape), of_scale, None
        of_shift = grad.sum(-2, keepdim=True, dtype=x.dtype).sum_to_size(scale.shape)
        return of_x, of_shift, of_scale, None


class _GatedSum(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, x: Tensor, gate: Tensor, branch: Tensor) -> Tensor:
        ctx.save_for_backward(gate, branch)
        return torch.addcmul(x, gate, branch)

    @staticmethod
    @once_differentiable  # type: ignore[untyped-decorator]
    def backward(ctx: Any, *grads: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        (grad,) = grads
        gate, branch = ctx.saved_tensors
        of_branch = torch.mul(grad, gate, out=torch.empty_like(branch))
        return grad, (grad * branch).sum_to_size(gate.shape), of_branch


class _GeluLinear(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, hidden: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
        ctx.save_for_backward(hidden, weight)
        return linear(F.gelu(hidden, approximate="tanh"), weight, bias)

    @staticmethod
    @once_differentiable  # type: ignore[untyped-decorator]
    def backward(ctx: Any, *grads: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        (grad,) = grads
        hidden, weight = ctx.saved_tensors
        rows = grad.flatten(0, -2)  # (rows, out)
        activated = F.gelu(hidden, approximate="tanh").flatten(0, -2)  # (rows, in)
        of_weight = product(rows.T, activated.T)
        del activated
        of_hidden = product(rows, weight.T).view(hidden.shape)
        torch.ops.aten.gelu_backward.grad_input(  # in place
            of_hidden, hidden, approximate="tanh", grad_input=of_hidden
        )
        return of_hidden, of_weight, rows.sum(0)


# --- The block

SWIGLU_SHARE = 2 / 3
"""Share of the hidden width that SwiGLU uses: its three matrices then cost what two do (Shazeer,
arXiv 2002.05202)."""
ROPE_BASE = 10000.0
"""Base of the rotary positions (Su et al., arXiv 2104.09864), as in LightningDiT."""


class Axis(NamedTuple):
    """The attention axis, as einops patterns from tokens to sequences and back."""

    split: str
    merge: str


SPACE = Axis("b t n (heads d) -> (b t) heads n d", "(b t) heads n d -> b t n (heads d)")
TIME = Axis("b t n (heads d) -> (b n) heads t d", "(b n) heads t d -> b t n (heads d)")


class Widths(NamedTuple):
    """Sizes and options of a block."""

    width: int
    heads: int
    hidden: int
    qk_norm: bool
    mlp: Literal["gelu", "swiglu"]
    backend: Backend


class Attention(nn.Module):
    """Self-attention among the cells of one latent frame, or along the frames at one cell."""

    logits: list[Tensor] | None = None
    """While this is a list, it receives the largest magnitude of each head's logits."""

    def __init__(self, widths: Widths, axis: Axis) -> None:
        super().__init__()
        self.heads = widths.heads
        self.backend = widths.backend
        self.axis = axis
        self.qkv = fused(Linear(widths.width, 3 * widths.width), parts=3)
        self.out = Linear(widths.width, widths.width)
        self.norm_q, self.norm_k = (
            nn.RMSNorm(widths.width // widths.heads) if widths.qk_norm else nn.Identity()
            for _ in range(2)
        )

    def forward(self, x: Tensor, angle: Tensor | None) -> Tensor:
        """Tokens (B, t, n, width) -> the same shape; ``angle`` (length of the axis, d / 2)."""
        # Split before transposing: the gradients are then joined in the order of the product.
        parts = self.qkv(x).chunk(3, dim=-1)
        q, k, v = (rearrange(part, self.axis.split, heads=self.heads) for part in parts)
        q, k = self.norm_q(q), self.norm_k(k)
        if angle is not None:
            q, k = rotate(q, angle), rotate(k, angle)
        if self.logits is not None:  # head by head, since all logits at once may take gigabytes
            for queries, keys in zip(q.float().unbind(1), k.float().unbind(1), strict=True):
                self.logits.append((queries @ keys.mT).abs().max() / q.shape[-1] ** 0.5)
        mixed = attention(q, k, v, backend=self.backend)  # (B t, heads, n, d) or (B n, heads, t, d)
        result: Tensor = self.out(rearrange(mixed, self.axis.merge, b=x.shape[0]))
        return result


class SwiGLU(nn.Module):
    """A linear layer gated by another (Shazeer, arXiv 2002.05202)."""

    def __init__(self, width: int, hidden: int) -> None:
        super().__init__()
        self.enter = fused(Linear(width, 2 * hidden), parts=2)
        self.leave = Linear(hidden, width)

    def forward(self, x: Tensor) -> Tensor:
        """(..., width) -> the same shape."""
        gate, value = self.enter(x).chunk(2, dim=-1)
        result: Tensor = self.leave(F.silu(gate) * value)
        return result


class GELU(nn.Module):
    """Two linear layers with a GELU, by the tanh formula, between them (DiT)."""

    def __init__(self, width: int, hidden: int) -> None:
        super().__init__()
        self.enter = Linear(width, hidden)
        self.leave = LinearOfGELU(hidden, width)

    def forward(self, x: Tensor) -> Tensor:
        """(..., width) -> the same shape."""
        result: Tensor = self.leave(self.enter(x))
        return result


class LinearOfGELU(Linear):
    """GELU followed by a linear layer, through :func:`gelu_linear`."""

    def forward(self, input: Tensor) -> Tensor:
        return gelu_linear(input, self.weight, self.bias)


def mlp(widths: Widths) -> nn.Module:
    """The feed-forward network that follows each attention."""
    if widths.mlp == "swiglu":
        return SwiGLU(widths.width, int(SWIGLU_SHARE * widths.hidden))
    return GELU(widths.width, widths.hidden)


class Block(nn.Module):
    """Attention along one axis and an MLP, each behind a modulated norm and a gate (adaLN-Zero)."""

    def __init__(self, widths: Widths, axis: Axis, *, text: bool = False) -> None:
        super().__init__()
        self.modulation = Modulation(widths.width, 6)
        self.attention = Attention(widths, axis)
        self.text = None
        if text:
            self.text = TextAttention(widths.width, heads=widths.heads)
        self.mlp = mlp(widths)

    def forward(
        self,
        x: Tensor,
        condition: Tensor,
        angle: Tensor | None = None,
        text: Tensor | None = None,
        mask: PrefixMask | None = None,
    ) -> Tensor:
        """Tokens (B, t, n, width) under a condition (B, 1 or t, width) -> tokens of that shape.

        ``text`` and ``mask`` are the context of a block that attends to text.
        """
        parts: tuple[Tensor, ...] = self.modulation(condition)
        shift, scale, gate, mlp_shift, mlp_scale, mlp_gate = parts
        # Naming a weight here would make ZeRO 3 gather it.
        dtype = next(self.attention.parameters()).dtype
        if dtype.itemsize == 1:  # only stored so; each layer casts to what it computes in
            dtype = x.dtype
        normed = modulated_norm(x, shift=shift, scale=scale, dtype=dtype)
        x = gated_sum(x, gate, self.attention(normed, angle))
        if self.text is not None:
            x = x + self.text(x, text, mask)
        normed = modulated_norm(x, shift=mlp_shift, scale=mlp_scale, dtype=dtype)
        return gated_sum(x, mlp_gate, self.mlp(normed))


class Final(nn.Module):
    """Modulated norm and a linear layer to the latent's channels; starts at zero."""

    def __init__(self, width: int, channels: int) -> None:
        super().__init__()
        self.modulation = Modulation(width, 2)
        self.linear = ZeroLinear(width, channels)

    def forward(self, x: Tensor, condition: Tensor) -> Tensor:
        """Tokens (B, t, n, width) -> (B, t, n, c) in float32."""
        shift, scale = self.modulation(condition)
        velocity: Tensor = self.linear(modulated_norm(x, shift=shift, scale=scale))
        return velocity.float()


def plane_angles(h: int, w: int, *, head_dim: int, device: torch.device) -> Tensor:
    """Rotary angles (h w, d / 2) of a frame's cells: half of the pairs encode the row, the others
    the column."""
    half = head_dim // 4
    rows, columns = (
        line_angles(h, pairs=half, device=device),
        line_angles(w, pairs=head_dim // 2 - half, device=device),
    )
    grid = [rows[:, None].expand(-1, w, -1), columns[None].expand(h, -1, -1)]
    return torch.cat(grid, dim=-1).flatten(0, 1)


def line_angles(length: int, *, pairs: int, device: torch.device) -> Tensor:
    """Rotary angles (length, pairs) of positions 0, 1 ... in float32."""
    frequencies = ROPE_BASE ** -(torch.arange(pairs, device=device, dtype=torch.float32) / pairs)
    return torch.outer(torch.arange(length, device=device, dtype=torch.float32), frequencies)
