"""Latte: a diffusion Transformer over latent clips, alternating spatial and temporal attention.

Source: Ma et al., "Latte: Latent diffusion transformer for video generation" (arXiv 2401.03048),
variant 1 (interleaved blocks), without patchify as in PV-VAE, section 4.1: one token per latent
cell. Our changes to the published network do not affect its output: the modulation is evaluated
once per sample instead of once per row, and position embeddings are computed for any size instead
of stored.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Annotated, Literal

import torch
from einops import rearrange
from torch import Tensor, nn

from arch import ranges
from arch.interface import Denoiser, DenoiserConfig, Tap, Text
from arch.layers.attention import Backend, Call, explained
from arch.layers.conditioning import (
    LabelTable,
    Linear,
    TextEmbedding,
    TimeEmbedding,
    plane_positions,
    sinusoids,
)
from arch.layers.latte_block import (
    SPACE,
    TIME,
    Attention,
    Block,
    Final,
    Widths,
    line_angles,
    plane_angles,
)
from arch.layers.token_group import TokenGroup
from arch.ranges import Channels, Depth, Range
from arch.registry import register

CLEAN_MIN_TIME = 0.05
"""The time below which the loss of a clean target stops growing. The velocity divides that target's
error by the time, so rare draws near 0 would otherwise dominate."""
LEAST_TIME = 1e-6
"""The smallest time that is divided by. No sampler takes a smaller step."""


@register(DenoiserConfig, "latte")
@dataclass(frozen=True, kw_only=True)
class LatteConfig(DenoiserConfig):
    """Depth, width and heads as in the Latte paper's Table 1 (S, B, L, XL).

    Raises:
        ValueError: for sizes that do not fit together.
    """

    depth: Annotated[int, Range(2, 1_000)]
    """Blocks in all; even blocks (counting from 0) attend in space, odd ones in time."""

    width: Channels
    """Channels of a token."""

    heads: Depth
    """Attention heads; they divide ``width``."""

    mlp_ratio: Annotated[float, Range(0.0, 100.0, above=True)]
    """Ratio of the MLP's hidden width to ``width``."""

    qk_norm: bool
    """Whether queries and keys are normed. The published network: no. LightningDiT: steadier and
    a little slower to converge; on where training diverges."""

    mlp: Literal["gelu", "swiglu"]
    """Type of MLP: gelu as published, or swiglu at equal cost."""

    positions: Literal["sinusoids", "rope"]
    """Position encoding: additive sinusoids as published, or rotary (rope) in every block, which
    suits other sizes and lengths better."""

    attention_backend: Backend
    """Attention kernel to use; ``auto`` takes the fastest one that supports the call."""

    text_width: Annotated[int, Range(0, 100_000)] = 0
    """Channels of a text encoder's tokens, to which spatial blocks attend; 0 for no text. A stage
    with ``text`` sets it."""

    target: Literal["velocity", "clean"] = field(
        default="velocity", metadata={"omit_default": True}
    )
    """What the last layer predicts: the velocity as in the paper, or the clean latents. The network
    returns the velocity in both cases, so losses, samplers and exports need no other key."""

    def __post_init__(self) -> None:
        ranges.check(self)
        if self.depth % 2:
            raise ValueError(
                f"denoiser.depth must be even (space and time alternate), got {self.depth}"
            )
        if self.width % self.heads or self.width % 4:
            raise ValueError(
                f"denoiser.width must be a multiple of heads and of 4 (sines and cosines of two "
                f"coordinates), got width {self.width} with {self.heads} heads"
            )
        if self.positions == "rope" and self.head_dim % 4:
            raise ValueError(
                f"denoiser.positions: rope turns pairs with rows and with columns, so heads must "
                f"be a multiple of 4 wide, got {self.head_dim}"
            )

    @property
    def head_dim(self) -> int:
        """Channels of one head."""
        return self.width // self.heads

    @property
    def text_channels(self) -> int:
        return self.text_width

    @property
    def default_min_time(self) -> float:
        return CLEAN_MIN_TIME if self.target == "clean" else 0.0

    def portable(self) -> LatteConfig:
        return replace(self, attention_backend="auto")

    def build(self) -> Latte:
        return Latte(self)


class Latte(Denoiser):
    """Predicts the velocity of a noisy latent clip from the time, and a class or text if any.

    ``blocks[i]`` returns the tokens (B, t, h * w, width) after block ``i``, spatial or temporal,
    so a forward hook there reads features (the paper probes ``blocks[13]`` of 28). With sequence
    parallelism, spatial blocks are sharded by frame and temporal blocks by position.
    """

    def __init__(self, config: LatteConfig) -> None:
        super().__init__()
        self.num_classes = config.num_classes
        self.latent_channels = config.latent_channels
        self.width, self.head_dim = config.width, config.head_dim
        self.rotary = config.positions == "rope"
        self.predicts_clean = config.target == "clean"
        self.backend = config.attention_backend
        self.sequence = TokenGroup()
        self.embed = Linear(config.latent_channels, config.width)
        self.time_embedding = TimeEmbedding(config.width)
        self.label_table = (
            LabelTable(config.num_classes + 1, config.width) if config.num_classes else None
        )
        widths = Widths(
            width=config.width,
            heads=config.heads,
            hidden=int(config.width * config.mlp_ratio),
            qk_norm=config.qk_norm,
            mlp=config.mlp,
            backend=config.attention_backend,
        )
        self.blocks = nn.ModuleList(
            Block(widths, axis, text=axis is SPACE and config.text_width > 0)
            for _ in range(config.depth // 2)
            for axis in (SPACE, TIME)
        )
        self.final = Final(config.width, config.latent_channels)
        self.text_width = config.text_width
        self.text_embedding = (
            TextEmbedding(config.text_width, config.width) if config.text_width else None
        )

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The Transformer blocks."""
        return tuple(self.blocks)

    def hidden_taps(self) -> tuple[Tap, ...]:
        def on_grid(index: int, tokens: Tensor, grid: Sequence[int]) -> Tensor:
            t, h, w = grid
            dim, length = (2, h * w) if index % 2 else (1, t)
            whole = self.sequence.gather(tokens, dim=dim, length=length)
            return rearrange(whole, "b t (h w) d -> b d t h w", h=h)

        return tuple(Tap(one, self.width, partial(on_grid, i)) for i, one in enumerate(self.blocks))

    def forward(
        self, x: Tensor, time: Tensor, label: Tensor | None = None, text: Text | None = None
    ) -> Tensor:
        """Velocity (B, c, t, h, w), in float32, of ``x`` of that shape and any size.

        Args:
            x: noisy latents (B, c, t, h, w).
            time: (B,) in [0, 1], 1 is pure noise; or (B, t), one per latent frame, 0 for given
                frames. Keep it in float32: bfloat16 cannot tell 0.999 from 1.
            label: (B,) integers in [0, num_classes], the last being "no class"; None for an
                unconditional network.
            text: captions, for a network with ``text_width``; None means empty ones.

        Raises:
            ValueError: for wrong channels, a missing label, or an unwanted label or text.
        """
        self._check(x, label)
        _, _, t, h, w = x.shape
        condition = self._condition(time, label)  # (B, 1 or t, width)
        context: tuple[object, ...] = ()
        if self.text_embedding is not None:
            context, pooled = self.text_embedding(*(text or self._no_text(x)))
            condition = condition + pooled[:, None]
        elif text is not None:
            raise ValueError("this network was built without text_width: give no text")
        of_frames = self.sequence.split(condition, dim=1) if time.ndim == 2 else condition
        tokens = self.embed(rearrange(x, "b c t h w -> b t (h w) c"))
        # The token stream is float32 in a bfloat16 network too.
        tokens = tokens.to(torch.promote_types(tokens.dtype, torch.float32))
        if not self.rotary:
            tokens = tokens + plane_positions(h, w, width=self.width, device=x.device)
        plane, line = self._angles(t, h, w, device=x.device)
        tokens = self.sequence.split(tokens, dim=1)
        for index, block in enumerate(self.blocks):
            if index % 2:  # from shards of frames to shards of positions
                tokens = self.sequence.exchange(tokens, whole=1, length=t, split=2)
            elif index:
                tokens = self.sequence.exchange(tokens, whole=2, length=h * w, split=1)
            if index == 1 and not self.rotary:  # the published network adds it only here
                times = sinusoids(torch.arange(t, device=x.device), width=self.width)
                tokens = tokens + rearrange(times, "t d -> t 1 d")
            # (B, t, h * w, width)
            tokens = (
                block(tokens, condition, line)
                if index % 2
                else block(tokens, of_frames, plane, *context)
            )
        output = self.sequence.gather(self.final(tokens, condition), dim=2, length=h * w)
        output = rearrange(output, "b t (h w) c -> b c t h w", h=h, w=w)
        return _velocity_from(output, x.float(), time) if self.predicts_clean else output

    def _condition(self, time: Tensor, label: Tensor | None) -> Tensor:
        """Time and class embedding: (B, 1, width), or (B, t, width) for per-frame times."""
        condition: Tensor = self.time_embedding(time if time.ndim == 2 else time[:, None])
        if self.label_table is not None:
            condition = condition + self.label_table(label)[:, None]
        return condition

    def _no_text(self, x: Tensor) -> Text:
        lengths = torch.zeros(len(x), dtype=torch.int64, device=x.device)
        return Text(x.new_zeros(len(x), 1, self.text_width), lengths)

    def _angles(
        self, t: int, h: int, w: int, *, device: torch.device
    ) -> tuple[Tensor | None, Tensor | None]:
        """Rotary angles of spatial and of temporal blocks, if positions are rotary."""
        if not self.rotary:
            return None, None
        plane = plane_angles(h, w, head_dim=self.head_dim, device=device)
        return plane, line_angles(t, pairs=self.head_dim // 2, device=device)

    def largest_logit(self, forward: Callable[[], object]) -> Tensor:
        layers = [module for module in self.modules() if isinstance(module, Attention)]
        logits: list[Tensor] = []
        try:
            for layer in layers:
                layer.logits = logits
            # Compiled blocks would be compiled again for this one pass.
            with torch.compiler.set_stance("force_eager"):
                forward()
        finally:
            for layer in layers:
                layer.logits = None
        return torch.stack(logits).max()

    def attention_used(self, device: torch.device, dtype: torch.dtype) -> str:
        return explained(self.backend, Call.on(device, dtype, self.head_dim, learns=True))

    def check_sharing(self, processes: int) -> None:
        """Any number of processes works, since attention never runs along the sharded axis."""

    def share(self, sequence: TokenGroup) -> None:
        """Sequence parallelism: the embedding sees all tokens, later layers only a shard."""
        super().share(sequence)
        self.sequence = sequence

    def _check(self, x: Tensor, label: Tensor | None) -> None:
        if x.ndim != 5 or x.shape[1] != self.latent_channels:
            raise ValueError(
                f"latents must be (B, {self.latent_channels}, t, h, w), got {tuple(x.shape)}"
            )
        self.check_label(label)


def _velocity_from(clean: Tensor, x: Tensor, time: Tensor) -> Tensor:
    """The velocity of the straight path from ``clean`` that reaches ``x`` at ``time``."""
    time = time.float().reshape(len(time), 1, -1, 1, 1)
    # Given frames have time 0, and so has Heun's last evaluation. There the mean velocity is -x.
    return torch.where(time > 0, (x - clean) / time.clamp(min=LEAST_TIME), -x)
