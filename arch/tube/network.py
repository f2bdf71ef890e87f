"""A denoiser that learns fast: one token for each latent cell, with all groups as its channels.

The design is ours. It predicts the clean latent, as the change from the last given group if there
is one, and returns the velocity that follows from it. Its weights fit any frame size, but one
number of groups; longer videos are rolled out.
"""

import math
from dataclasses import dataclass, replace
from typing import Annotated

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch import ranges
from arch.interface import Decode, Denoiser, DenoiserConfig
from arch.layers.attention import Backend, Call, explained
from arch.layers.conditioning import Linear, ZeroLinear
from arch.layers.latte_block import SPACE, Attention, Widths, plane_angles
from arch.layers.parameters import fused
from arch.ranges import Channels, Depth, Range
from arch.registry import register
from arch.tube.transport import Transport, fitted_maps

# --- Residual blocks, on float32 tokens (B, h, w, width)

MEMORY_IN, MEMORY_OUT = 48, 96
"""Channels of a cell that the memory reads and writes. Ours, chosen on a CPU."""


def normalized(x: Tensor) -> Tensor:
    """Layer norm without weights."""
    return F.layer_norm(x, x.shape[-1:])


def _silu(x: Tensor) -> Tensor:
    """SiLU without the denormal results of very negative inputs, which halve a CPU's speed."""
    return F.silu(x.clamp(min=-20.0))


def cosines(rows: int, columns: int, *, terms: int, device: torch.device) -> Tensor:
    """The first ``terms`` x ``terms`` cosines over a frame of any size: (terms², rows * columns).

    Each has mean square 1 (a DCT-II basis), as long as the frame has that many cells.
    """
    frequency = torch.arange(terms, device=device)[:, None]
    down, across = (
        torch.cos(math.pi / size * frequency * (torch.arange(size, device=device) + 0.5))
        * torch.where(frequency > 0, math.sqrt(2), 1.0)
        for size in (rows, columns)
    )
    return (down[:, None, :, None] * across[:, None]).reshape(terms * terms, -1)


class Neighbours(nn.Conv2d):
    """Mixes each channel over 3 x 3 cells.

    It casts its input itself: weights that are stored in 8 bits get their dtype during the call.
    """

    def __init__(self, width: int) -> None:
        super().__init__(width, width, 3, padding=1, groups=width, bias=False)

    def forward(self, input: Tensor) -> Tensor:
        return super().forward(input.to(self.weight.dtype))


class Block(nn.Module):
    """Optional attention, then a gated MLP of a cell, its neighbours and the frame's mean."""

    def __init__(self, widths: Widths, *, condition: int) -> None:
        super().__init__()
        width = widths.width
        self.attention = Attention(widths, SPACE) if widths.heads else None
        parts = 3 if widths.heads else 2
        self.modulation = fused(ZeroLinear(condition, parts * width), parts=parts)
        self.pooled = Linear(width, width)
        self.neighbours = Neighbours(width)
        self.enter = fused(Linear(width, 2 * widths.hidden), parts=2)
        self.leave = ZeroLinear(widths.hidden, width)

    def forward(self, x: Tensor, condition: Tensor, angle: Tensor | None) -> Tensor:
        """Update the tokens given a condition (B, D) and the attention's rotary ``angle``."""
        modulation = self.modulation(condition).float()[:, None, None]
        scale, shift, *gate = torch.split(modulation, x.shape[-1], dim=-1)
        if self.attention is not None:
            attended = self.attention(rearrange(normalized(x), "b h w d -> b 1 (h w) d"), angle)
            x = torch.addcmul(x, gate[0], attended.view(x.shape))
        y = normalized(x)
        shift = shift + self.pooled(y.mean(dim=(1, 2), keepdim=True))
        around = self.neighbours(y.movedim(3, 1)).movedim(1, 3)
        # An unbounded scale drifts upwards under Adam, until the residual path no longer counts.
        modulated = torch.addcmul(shift.tanh(), y + around, 1 + scale.tanh())
        gates, values = self.enter(modulated).chunk(2, dim=-1)
        result: Tensor = x + self.leave(_silu(gates) * values)
        return result


class Memory(nn.Module):
    """An MLP over the whole frame, which chooses a scene when single cells are mostly noise.

    It reads and writes the frame through low-frequency cosines, so its weights fit any frame size.
    """

    def __init__(self, width: int, *, hidden: int, terms: int, condition: int) -> None:
        super().__init__()
        self.terms = terms
        self.positions = Linear(terms**2, width)
        self.narrow = Linear(width, MEMORY_IN)
        self.read = Linear(terms**2 * MEMORY_IN, hidden)
        self.modulation = fused(ZeroLinear(condition, 2 * hidden), parts=2)
        self.middle = Linear(hidden, hidden)
        self.write = Linear(hidden, terms**2 * MEMORY_OUT)
        self.widen = Linear(MEMORY_OUT, width)

    def forward(self, x: Tensor, condition: Tensor) -> Tensor:
        """Add frame-wide features to the tokens (B, h, w, width), given a condition (B, D)."""
        _, h, w, _ = x.shape
        basis = cosines(h, w, terms=self.terms, device=x.device) / self.terms
        cells = x.flatten(1, 2) + self.positions(basis.T * self.terms)
        spectrum = (basis * (self.terms**2 / (h * w))) @ self.narrow(normalized(cells)).float()
        scale, shift = self.modulation(condition).float().chunk(2, dim=-1)
        hidden = _silu(self.read(spectrum.flatten(1)) + shift) * (1 + scale.tanh())
        hidden = hidden + _silu(self.middle(normalized(hidden)))
        written = self.write(normalized(hidden)).float().view(len(x), -1, MEMORY_OUT)
        result: Tensor = (cells + self.widen(basis.T @ written)).view(x.shape)
        return result


# --- The denoiser

FREQUENCIES = 8
"""The number of frequencies in the time embedding, which are half an octave apart."""
CHANGE = 0.5
"""Expected deviation of the change from a given latent, relative to that of the latent. Ours."""
MIN_TIME = 0.05
"""Smallest divisor that turns a clean prediction into a velocity (JiT, arXiv 2511.13720)."""
LOG_DEVIATION = (-5.0, 3.0)
"""Range of the predicted deviation's logarithm, relative to the expected one."""


@register(DenoiserConfig, "tube")
@dataclass(frozen=True, kw_only=True)
class TubeConfig(DenoiserConfig):
    """Sizes and optional parts of the tube denoiser.

    Raises:
        ValueError: for sizes that do not fit together.
    """

    groups: Annotated[int, Range(1, 1_000)]
    """Number of latent frames per clip; if omitted, the stage reads it from its latents."""
    depth: Depth
    """Number of blocks."""
    width: Channels
    """Channels of a token."""
    mlp_ratio: Annotated[float, Range(0.0, 100.0, above=True)]
    """Ratio of the gated MLP's hidden width to ``width``."""
    heads: Annotated[int, Range(0, 1_000)]
    """Attention heads; 0 mixes cells by convolution and pooling alone, which suits a CPU."""
    memory: Annotated[int, Range(0, 1_000_000)]
    """Hidden width of an MLP over the whole frame, which speeds up generation from noise; 0 for
    none."""
    memory_terms: Annotated[int, Range(1, 64)]
    """Number of cosine (DCT) frequencies per axis in which the ``memory`` MLP sees a frame; the
    side length of the latent grid works best."""
    warp: bool
    """Whether to warp the last conditioning latent frame by a predicted displacement field; this
    needs training with ``history``."""
    gaussian: bool
    """Whether to also predict each latent element's standard deviation, so that samples vary where
    the prediction is uncertain. Without it, a small network gives smoother samples."""
    attention_backend: Backend
    """Attention kernel to use; ``auto`` takes the fastest one that supports the call."""

    def __post_init__(self) -> None:
        ranges.check(self)
        if self.heads and self.width % (4 * self.heads):
            raise ValueError(
                f"denoiser.width must be a multiple of 4 x heads (for rotary positions), got "
                f"width {self.width} with {self.heads} heads"
            )
        if self.warp and self.groups == 1:
            raise ValueError("denoiser.warp: latents of single images have no motion; set it false")

    @property
    def head_dim(self) -> int:
        """Channels of one head, 0 without attention."""
        return self.heads and self.width // self.heads

    @property
    def fixed_groups(self) -> int:
        return self.groups

    def portable(self) -> TubeConfig:
        return replace(self, attention_backend="auto")

    def build(self) -> Tube:
        return Tube(self)


class Tube(Denoiser):
    """A denoiser with one token per spatial position, which can continue given leading groups."""

    starts_from_data = True
    fitted_parameters = ("log_scale",)

    def __init__(self, config: TubeConfig) -> None:
        super().__init__()
        self.config, self.num_classes = config, config.num_classes
        channels, groups, width = config.latent_channels, config.groups, config.width
        condition = max(width // 2, 64)
        self.log_scale = nn.Parameter(torch.zeros(channels))
        """Logarithm of each channel's deviation."""
        self.time_embedding = nn.Sequential(
            Linear(2 * FREQUENCIES + groups, condition), nn.SiLU(), Linear(condition, condition)
        )
        # Classes act on the tokens too, and at full scale: else a short run ignores them.
        self.label_table = (
            nn.Embedding(config.num_classes + 1, condition + width) if config.num_classes else None
        )
        self.embed = Linear((groups + 2) * channels + 1, width)
        self.memory = None
        if config.memory:
            self.memory = Memory(
                width, hidden=config.memory, terms=config.memory_terms, condition=condition
            )
        widths = Widths(
            width=width,
            heads=config.heads,
            hidden=max(int(width * config.mlp_ratio), 1),
            qk_norm=True,
            mlp="swiglu",
            backend=config.attention_backend,
        )
        self.blocks = nn.ModuleList(Block(widths, condition=condition) for _ in range(config.depth))
        self.transport = Transport(channels, width=width, groups=groups) if config.warp else None
        self.mean = ZeroLinear(width, groups * channels)
        self.deviation = ZeroLinear(width, groups * channels) if config.gaussian else None

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The blocks."""
        return tuple(self.blocks)

    def fitted_weights(self, z: Tensor, decode: Decode) -> dict[str, Tensor]:
        weights = {"log_scale": z.square().mean(dim=(0, 2, 3, 4)).clamp(min=1e-4).log() / 2}
        if self.transport is not None:
            weights |= {f"transport.{k}": v for k, v in fitted_maps(z, decode(z)).items()}
        return weights

    def forward(self, x: Tensor, time: Tensor, label: Tensor | None = None) -> Tensor:
        """Velocity (B, c, t, h, w), in float32, of ``x`` of that shape.

        Args:
            x: noisy latents.
            time: (B,) in [0, 1], 1 is pure noise; or (B, t): 0 for the leading groups that are
                given, and one time for all others.
            label: (B,) integers in [0, num_classes], the last being "no class"; None for an
                unconditional network.

        Raises:
            ValueError: for a wrong shape, or a label missing or not wanted.
        """
        self._check(x, label)
        x = x.movedim(1, 4).float().contiguous()  # (B, t, h, w, c)
        times = time.float().reshape(len(x), -1).expand(-1, x.shape[1])
        known = (times[:, :-1] == 0).sum(dim=1)
        ahead = (torch.arange(x.shape[1], device=x.device) + 1.0 - known[:, None]).clamp(min=0)
        given = (known > 0).view(-1, 1, 1, 1)
        last, before = (_group(x, known - back) * given for back in (1, 2))
        scale = self.log_scale.float().exp()
        prior = torch.where(given, CHANGE * scale, scale)[:, None]
        t = times[:, :, None, None, None]

        spread = ((1 - t).square() * prior.square() + t.square()).rsqrt()
        noisy = rearrange(
            torch.addcmul(x, t - 1, last[:, None]) * spread, "b t h w c -> b h w (t c)"
        )
        change = (last - before) / scale
        activity = (change.square().mean(dim=3, keepdim=True) + 1e-3).log() / 2 + 1
        tokens = self.embed(torch.cat([noisy, last / scale, change, activity], dim=3)).float()
        past = None if self.transport is None else self.transport.past(last, before)
        if past is not None:
            tokens = tokens + past.tokens
        condition = self._condition(times[:, -1], known)
        if self.label_table is not None:
            of_class = self.label_table(label).float()
            condition = condition + of_class[:, self.config.width :]
            tokens = tokens + of_class[:, None, None, : self.config.width]
        tokens = self._blocks(tokens, normalized(condition))

        start = last[:, None]
        if self.transport is not None:
            start = self.transport(tokens, last, past, ahead)
        mean = torch.addcmul(start, self._groups(self.mean(tokens)), prior)
        if self.deviation is None:
            velocity = (x - mean) / t.clamp(min=MIN_TIME)
        else:
            logarithm = (2 * self._groups(self.deviation(tokens))).clamp(*LOG_DEVIATION)
            variance = (2 * logarithm).exp() * prior.square()
            velocity = gaussian_velocity(x, t[:, -1:], mean, variance, known=known)
        # Without noise the velocity's mean is -x. A solver's last evaluation may be there.
        return torch.where(t > 0, velocity, -x).movedim(4, 1)

    def _blocks(self, tokens: Tensor, condition: Tensor) -> Tensor:
        angle = None
        if self.config.heads:
            h, w = tokens.shape[1:3]
            angle = plane_angles(h, w, head_dim=self.config.head_dim, device=tokens.device)
        if self.memory is not None:
            tokens = self.memory(tokens, condition)
        for block in self.blocks:
            tokens = block(tokens, condition, angle)
        return normalized(tokens)

    def _condition(self, time: Tensor, known: Tensor) -> Tensor:
        """Embed the time and the number of given groups, each (B,), as a condition (B, D)."""
        octaves = torch.arange(FREQUENCIES, device=time.device) / 2 - 1
        angle = math.pi * time[:, None] * octaves.exp2()
        given = known[:, None] == torch.arange(self.config.groups, device=time.device)
        condition: Tensor = self.time_embedding(torch.cat([angle.sin(), angle.cos(), given], dim=1))
        return condition.float()

    def _groups(self, tokens: Tensor) -> Tensor:
        return rearrange(tokens.float(), "b h w (t c) -> b t h w c", t=self.config.groups)

    def attention_used(self, device: torch.device, dtype: torch.dtype) -> str | None:
        if not self.config.heads:
            return None
        call = Call.on(device, dtype, self.config.head_dim, learns=True)
        return explained(self.config.attention_backend, call)

    def _check(self, x: Tensor, label: Tensor | None) -> None:
        channels, groups = self.config.latent_channels, self.config.groups
        if x.ndim != 5 or x.shape[1:3] != (channels, groups):
            raise ValueError(
                f"latents must be (B, {channels}, {groups}, h, w), got {tuple(x.shape)}"
            )
        self.check_label(label)


def gaussian_velocity(
    x: Tensor, time: Tensor, mean: Tensor, variance: Tensor, *, known: Tensor
) -> Tensor:
    """The exact velocity at ``x`` if the clean latent is Gaussian.

    Args:
        x, mean: (B, t, h, w, c).
        time: (B, 1, 1, 1, 1).
        variance: like ``x``, of the cosines over the groups that are not given. Independent groups
            would flicker.
        known: (B,) given groups, whose velocity is undefined.
    """
    index = torch.arange(x.shape[1], device=x.device) - known[:, None]
    frequency, place, count = index[:, :, None], index[:, None], (x.shape[1] - known).view(-1, 1, 1)
    basis = torch.cos(math.pi * frequency * (place + 0.5) / count)
    basis = basis * ((1 + (frequency > 0)) / count).sqrt() * ((frequency >= 0) & (place >= 0))
    residual = basis @ torch.addcmul(x, time - 1, mean).flatten(2)
    kept = (1 - time) * variance
    gain = (time - kept) / torch.addcmul(time.square(), 1 - time, kept)
    return (basis.mT @ (gain.flatten(2) * residual)).view(x.shape) - mean


def _group(x: Tensor, index: Tensor) -> Tensor:
    """Group ``index`` (B,) of each clip in ``x`` (B, t, h, w, c); the first for a negative one."""
    return x[torch.arange(len(x), device=x.device), index.clamp(min=0)]
