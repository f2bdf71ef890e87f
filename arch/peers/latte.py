"""Other implementations of Latte, to compare ours with: the block of its paper, and diffusers'."""

import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.interop.packages import class_of_diffusers
from arch.layers.latte_block import GELU, NORM_EPS, Block

# --- Latte's block as in its paper and code, on our block's weights


def literal_block(block: Block, x: Tensor, condition: Tensor) -> Tensor:
    """Apply ``block`` to token sequences with a plain reference implementation.

    adaLN is evaluated for each row, as the published code repeats the condition for each frame
    before spatial blocks and for each cell before temporal ones.

    Args:
        block: with a GELU, and without the options that the published block does not have.
        x: tokens (rows, n, width).
        condition: (rows, width).
    """
    mlp = block.mlp
    assert isinstance(mlp, GELU)
    six = _linear(block.modulation.linear, F.silu(condition)).chunk(6, dim=1)
    shift, scale, gate, mlp_shift, mlp_scale, mlp_gate = six
    attended = _attend(block, _modulate(_norm(x), shift, scale))
    x = x + gate.unsqueeze(1) * attended
    entered = _linear(mlp.enter, _modulate(_norm(x), mlp_shift, mlp_scale))
    changed = _linear(mlp.leave, F.gelu(entered, approximate="tanh"))
    result: Tensor = x + mlp_gate.unsqueeze(1) * changed
    return result


def _attend(block: Block, x: Tensor) -> Tensor:
    attention = block.attention
    q, k, v = rearrange(
        _linear(attention.qkv, x),
        "rows n (qkv heads d) -> qkv rows heads n d",
        qkv=3,
        heads=attention.heads,
    )
    mixed = F.scaled_dot_product_attention(q, k, v)
    return _linear(attention.out, rearrange(mixed, "rows heads n d -> rows n (heads d)"))


def _linear(layer: nn.Linear, x: Tensor) -> Tensor:
    """Apply the layer's weights with ``F.linear``, bypassing its own kernel."""
    return F.linear(x.to(layer.weight.dtype), layer.weight, layer.bias)


def _norm(x: Tensor) -> Tensor:
    return F.layer_norm(x, x.shape[-1:], eps=NORM_EPS)


def _modulate(x: Tensor, shift: Tensor, scale: Tensor) -> Tensor:
    return x * (1 + scale.unsqueeze(1)) + shift.unsqueeze(1)


# --- diffusers' Latte, for comparison with ours at equal width, tokens and blocks

CAPTION = 8
"""Width of the dummy captions, which diffusers requires but ignores without cross-attention."""


class DiffusersLatte(nn.Module):
    """``LatteTransformer3DModel`` without cross-attention, (x, time) -> velocity.

    Its ``num_layers`` counts pairs of a spatial and a temporal block. It has one adaLN network for
    all blocks and a table for each (PixArt), so fewer parameters than ours of equal size.
    """

    def __init__(
        self, *, depth: int, width: int, heads: int, channels: int, groups: int, cells: int
    ) -> None:
        """Build ``depth`` blocks for latents (``channels``, ``groups``, ``cells``, ``cells``).

        Raises:
            ValueError: if diffusers is missing.
        """
        super().__init__()
        self.network = class_of_diffusers("LatteTransformer3DModel")(
            num_attention_heads=heads,
            attention_head_dim=width // heads,
            in_channels=channels,
            num_layers=depth // 2,
            cross_attention_dim=None,
            attention_bias=True,
            sample_size=cells,
            patch_size=1,
            activation_fn="gelu-approximate",
            norm_type="ada_norm_single",
            norm_elementwise_affine=False,
            norm_eps=1e-6,
            caption_channels=CAPTION,
            video_length=groups,
        )
        blocks = self.network.transformer_blocks, self.network.temporal_transformer_blocks
        if sum(map(len, blocks)) != depth:
            raise ValueError(f"diffusers' Latte has {sum(map(len, blocks))} blocks, not {depth}")

    def forward(self, x: Tensor, time: Tensor) -> Tensor:
        """Velocity (B, c, t, h, w) at ``x`` of that shape and times (B,) in [0, 1]."""
        nothing = x.new_zeros(len(x), 1, CAPTION, dtype=self.network.proj_out.weight.dtype)
        given = x.to(nothing.dtype)
        result: Tensor = self.network(given, 1000 * time, nothing, return_dict=False)[0]
        return result.float()
