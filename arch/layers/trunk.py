"""Transformer blocks with rotary positions, which make up both halves of ``vit``."""

from collections.abc import Sequence
from dataclasses import dataclass
from math import prod
from typing import Annotated, Literal

import torch
import torch.nn.functional as F
from einops import rearrange, repeat
from torch import Tensor, nn

from arch import ranges
from arch.layers.attention import Backend, Interval, IntervalMask, Mask, PrefixMask, attention
from arch.layers.attention.windows import WindowMask, Windows
from arch.layers.linear import Linear
from arch.layers.parameters import fused, normal_
from arch.layers.rms_norm import EPS, RMSNorm
from arch.layers.streaming import Past, Stream
from arch.layers.token_group import TokenGroup
from arch.ranges import Channels, Count, Depth, Range

# --- Rotary positions


def split_head(head_dim: int) -> tuple[int, int, int]:
    """Divide a head's ``head_dim / 2`` rotary channel pairs among time, height and width.

    A quarter goes to time and the rest to space in equal parts: 16, 24, 24 of a 128-wide head.

    Raises:
        ValueError: if the head is too narrow or of odd width.
    """
    if head_dim % 2 or head_dim < 8:
        raise ValueError(f"a head must be an even number of channels, at least 8, got {head_dim}")
    space = head_dim * 3 // 16
    return head_dim // 2 - 2 * space, space, space


def angles(
    grid: tuple[int, int, int],
    *,
    head_dim: int,
    base: float,
    device: torch.device,
    start: int | Tensor = 0,
) -> Tensor:
    """The rotary angles (t * h * w, head_dim / 2) of every position in a (t, h, w) grid.

    ``start`` is the time index at which the grid begins; an exported graph passes a tensor.

    Positions are absolute indices: normalising them by the grid would make a network wrong at
    every size but the one it was trained on, and a prefix different from the whole.
    """
    parts = []
    for axis, (length, pairs) in enumerate(zip(grid, split_head(head_dim), strict=True)):
        frequencies = base ** -(torch.arange(pairs, device=device, dtype=torch.float32) / pairs)
        index = torch.arange(length, device=device, dtype=torch.float32)
        index = index + start if axis == 0 else index
        shape = [length if i == axis else 1 for i in range(3)]
        part = torch.outer(index, frequencies).view(*shape, pairs)
        parts.append(part.expand(*grid, pairs))
    return torch.cat(parts, dim=-1).flatten(0, 2)


def rotate(x: Tensor, angle: Tensor) -> Tensor:
    """Apply rotary positions ``angle`` (N, D / 2) to ``x`` (B, heads, N, D), in its dtype.

    Channel i is paired with channel i + D / 2.
    """
    cos, sin = angle.cos().to(x.dtype), angle.sin().to(x.dtype)
    one, two = x.chunk(2, dim=-1)
    return torch.cat([one * cos - two * sin, two * cos + one * sin], dim=-1)


# --- Transformer blocks


def pack(batches: Sequence[Tensor]) -> Tensor:
    """Concatenate batches (B, t, h, w, D) of different sizes into one sequence (1, N, D)."""
    return torch.cat([x.flatten(0, 3) for x in batches])[None]


def unpack(tokens: Tensor, batches: Sequence[Tensor]) -> list[Tensor]:
    """Split packed tokens (1, N, D) back into the shapes of ``batches``."""
    shapes = [x.shape[:4] for x in batches]
    parts = torch.split(tokens[0], [prod(shape) for shape in shapes])
    return [part.view(*shape, -1) for part, shape in zip(parts, shapes, strict=True)]


INIT_STD = 0.02
"""Initial standard deviation of linear weights, as in ViT and its descendants."""


@dataclass(frozen=True, kw_only=True)
class TrunkConfig:
    """Sizes of the blocks, and their attention pattern."""

    width: Channels
    """Channels of a token."""

    heads: Depth
    """Attention heads; ``width / heads`` channels each."""

    mlp_ratio: Annotated[int, Range(1, 100)]
    """Ratio of the MLP's hidden width to ``width``."""

    rope_base: Annotated[float, Range(1.0, 1e9, above=True)]
    """Base (theta) of the rotary position embedding; the longest wavelength is about 2 pi times
    this many tokens."""

    attention: Literal["full", "block_causal"]
    """Whether a token attends to all latent frames (full), or only to its own and earlier ones
    (block_causal)."""

    window: Count | None
    """With block_causal attention, the number of latent frames that a token attends to, including
    its own; null sets no limit."""

    attention_backend: Backend
    """Attention kernel to use; ``auto`` takes the fastest one that supports the call."""

    def __post_init__(self) -> None:
        """Check that the sizes are compatible.

        Raises:
            ValueError: naming the key.
        """
        ranges.check(self)
        if self.width % self.heads:
            raise ValueError(f"heads: must divide width ({self.width}), got {self.heads}")
        split_head(self.width // self.heads)
        if self.window is not None and self.attention == "full":
            raise ValueError(f"window: needs attention: block_causal, got {self.window}")


class TransformerStack(Stream, nn.Module):
    """Transformer blocks over all tokens of a clip, then a norm: (B, t, h, w, D) -> the same.

    Without that norm, the stack is the identity at initialization.
    """

    spatial_window: tuple[int, int] | None = None
    """The height and width, in tokens, of what a token attends to; None is the whole frame."""

    def __init__(self, config: TrunkConfig, *, blocks: int, has_norm: bool = True) -> None:
        super().__init__()
        self.head_dim = config.width // config.heads
        self.rope_base = config.rope_base
        self.causal = config.attention == "block_causal"
        self.window = config.window
        self.sequence = TokenGroup()
        self.blocks = nn.ModuleList(TransformerBlock(config) for _ in range(blocks))
        self.norm = RMSNorm(config.width, eps=EPS) if has_norm else nn.Identity()

    def forward(self, x: Tensor, observed: Tensor | None) -> Tensor:
        """Run the blocks. Full attention sees only each clip's first ``observed`` (B,) groups."""
        grid = t, h, w = x.shape[1], x.shape[2], x.shape[3]
        windows = self._windows(x)
        (count, keys), queries = (1, h * w), None
        if windows is not None:
            (count, keys), queries = windows.keys.shape, windows.queries.shape[1]
        within: Mask = None
        if self.causal:
            within = IntervalMask.block_causal(t, size=keys, window=self.window, queries=queries)
        elif observed is not None:
            within = PrefixMask.of(repeat(observed * keys, "b -> (b n)", n=count), keys=t * keys)
        mask = within if windows is None else WindowMask(windows, within)
        angle = self._angle(grid, x.device)
        tokens = self._through(rearrange(x, "b t h w d -> b (t h w) d"), angle, mask)
        return rearrange(tokens, "b (t h w) d -> b t h w d", t=t, h=h, w=w)

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        """Process one chunk; cache the group count and each block's windowed keys and values.

        Raises:
            ValueError: if attention is not causal.
        """
        if not self.causal:
            raise ValueError(
                "attention: full looks at all of a clip at once and cannot stream; "
                "use block_causal, or encode clip by clip"
            )
        t, h, w = x.shape[1:4]
        start, memories = (0, (None,) * len(self.blocks)) if past is None else past
        angle = self._angle((t, h, w), x.device, start=start)
        tokens, kept = rearrange(x, "b t h w d -> b (t h w) d"), []
        windows = self._windows(x)
        # A plugin's block may override the method without this argument.
        local = {} if windows is None else {"windows": windows}
        for block, memory in zip(self.blocks, memories, strict=True):
            assert isinstance(block, TransformerBlock)
            tokens, memory = block.stream(tokens, angle, groups=t, past=memory, **local)
            kept.append(memory)
        tokens = rearrange(self.norm(tokens), "b (t h w) d -> b t h w d", t=t, h=h, w=w)
        return tokens, (start + t, tuple(kept))

    def packed(
        self, batches: Sequence[Tensor], observed: Sequence[Tensor] | None = None
    ) -> list[Tensor]:
        """Process clips of different sizes independently, in one pass without padding.

        Args:
            batches: (B, t, h, w, D) each; sizes may differ between batches.
            observed: for each batch (B,), as in :meth:`forward`; read from the device.
        """
        if any(self._windows(x) is not None for x in batches):  # their windows fill a batch anyway
            return [
                self(x, None if observed is None else observed[i]) for i, x in enumerate(batches)
            ]
        angles, runs = [], []
        for index, x in enumerate(batches):
            grid = t, _, _ = x.shape[1], x.shape[2], x.shape[3]
            seen = [t] * len(x) if observed is None else observed[index].tolist()
            angles += [self._angle(grid, x.device)] * len(x)
            runs += [self._runs(grid, groups) for groups in seen]
        return unpack(
            self._through(pack(batches), torch.cat(angles), IntervalMask.packed(runs)), batches
        )

    def _windows(self, x: Tensor) -> Windows | None:
        """The windows of tokens (B, t, h, w, D); None if one holds the whole frame."""
        size, frame = self.spatial_window, (x.shape[2], x.shape[3])
        if size is None or (frame[0] <= size[0] and frame[1] <= size[1]):
            return None
        return Windows.of(frame, size, x.device)

    def _runs(self, grid: tuple[int, int, int], observed: int) -> IntervalMask:
        """One clip's attention mask. If causal, observed tokens never see unobserved ones."""
        t, h, w = grid
        if self.causal:
            return IntervalMask.block_causal(t, size=h * w, window=self.window)
        return IntervalMask((Interval(t * h * w, 0, observed * h * w),), keys=t * h * w)

    def _through(self, tokens: Tensor, angle: Tensor, mask: Mask | WindowMask) -> Tensor:
        """Run all blocks and the norm on (B, N, D); in between, each process holds n tokens."""
        length = tokens.shape[1]
        tokens = self.sequence.split(tokens, dim=1)
        for block in self.blocks:
            tokens = block(tokens, angle, mask=mask)
        return self.sequence.gather(self.norm(tokens), dim=1, length=length)

    def _angle(self, grid: tuple[int, int, int], device: torch.device, *, start: int = 0) -> Tensor:
        return angles(grid, head_dim=self.head_dim, base=self.rope_base, device=device, start=start)


class TransformerBlock(nn.Module):
    """Attention, then an MLP, each on normed tokens and added back. Starts as the identity."""

    def __init__(self, config: TrunkConfig) -> None:
        super().__init__()
        width, hidden = config.width, config.mlp_ratio * config.width
        self.norm1 = RMSNorm(width, eps=EPS)
        self.attention = SelfAttention(config)
        self.norm2 = RMSNorm(width, eps=EPS)
        self.wide = linear(width, hidden)
        self.narrow = linear(hidden, width)
        nn.init.zeros_(self.narrow.weight)

    def forward(self, x: Tensor, angle: Tensor, *, mask: Mask | WindowMask) -> Tensor:
        return self._mlp(x + self.attention(self.norm1(x), angle, mask=mask))

    def stream(
        self,
        x: Tensor,
        angle: Tensor,
        *,
        groups: int,
        past: Past | None,
        windows: Windows | None = None,
    ) -> tuple[Tensor, Past]:
        """Process a chunk of ``groups`` groups; see :class:`arch.layers.streaming.Stream`."""
        local = {} if windows is None else {"windows": windows}
        mixed, past = self.attention.stream(self.norm1(x), angle, groups=groups, past=past, **local)
        return self._mlp(x + mixed), past

    def _mlp(self, x: Tensor) -> Tensor:
        out: Tensor = x + self.narrow(F.gelu(self.wide(self.norm2(x)), approximate="tanh"))
        return out


class SelfAttention(nn.Module):
    """Attention among a clip's tokens with rotary positions and normed queries and keys.

    The query-key norm is ours: without it logits of large Transformers grow until bfloat16
    training diverges (ViT-22B).
    """

    def __init__(self, config: TrunkConfig) -> None:
        super().__init__()
        self.heads = config.heads
        self.window = config.window
        self.backend = config.attention_backend
        self.sequence = TokenGroup()
        self.qkv = fused(linear(config.width, 3 * config.width), parts=3)
        self.norm_q = RMSNorm(config.width // config.heads, eps=EPS)
        self.norm_k = RMSNorm(config.width // config.heads, eps=EPS)
        self.out = linear(config.width, config.width)
        nn.init.zeros_(self.out.weight)

    def forward(self, x: Tensor, angle: Tensor, *, mask: Mask | WindowMask) -> Tensor:
        """Attend from this process's shard (B, n, D) of the N tokens that ``mask`` covers."""
        q, k, v = self._queries_keys_values(x, angle)  # N tokens, some heads
        if isinstance(mask, WindowMask):
            mixed = mask.windows.attend(q, k, v, mask=mask.within, backend=self.backend)
        else:
            mixed = attention(q, k, v, mask=mask, backend=self.backend)
        mixed = self.sequence.exchange(mixed, whole=1, length=self.heads, split=2)  # n, all heads
        return self._merge(mixed)

    def stream(
        self,
        x: Tensor,
        angle: Tensor,
        *,
        groups: int,
        past: Past | None,
        windows: Windows | None = None,
    ) -> tuple[Tensor, Past]:
        """Process one chunk, and cache the keys and values of the groups within the window."""
        q, k, v = self._queries_keys_values(x, angle)
        if past is not None:
            k, v = torch.cat([past[0], k], dim=2), torch.cat([past[1], v], dim=2)
        size, kept = x.shape[1] // groups, k.shape[2]
        before = kept // size - groups
        keys, queries = (
            (size, size) if windows is None else (windows.keys.shape[1], windows.queries.shape[1])
        )
        mask = IntervalMask.block_causal(
            groups, size=keys, window=self.window, before=before, queries=queries
        )
        attend = attention if windows is None else windows.attend
        mixed = attend(q, k, v, mask=mask, backend=self.backend)
        if self.window is not None:
            kept = min(kept, (self.window - 1) * size)
        begin = k.shape[2] - kept
        return self._merge(mixed), (k[:, :, begin:].clone(), v[:, :, begin:].clone())

    def _queries_keys_values(self, x: Tensor, angle: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        qkv = rearrange(self.qkv(x), "b n (three k d) -> b n three k d", three=3, k=self.heads)
        qkv = self.sequence.exchange(qkv, whole=1, length=len(angle), split=3)
        # Split before transposing: the gradients are then joined in the order of the product.
        q, k, v = (part.transpose(1, 2) for part in qkv.unbind(2))
        return rotate(self.norm_q(q), angle), rotate(self.norm_k(k), angle), v

    def _merge(self, mixed: Tensor) -> Tensor:
        out: Tensor = self.out(rearrange(mixed, "b k n d -> b n (k d)"))
        return out


def linear(inputs: int, outputs: int) -> nn.Linear:
    """A linear layer with the usual Transformer initialization."""
    layer = Linear(inputs, outputs)
    normal_(layer.weight, std=INIT_STD)
    nn.init.zeros_(layer.bias)
    return layer
