"""I3D as FVD has it: Kinetics-400 logits of DeepMind's released network, in torch.

Architecture: Carreira and Zisserman, "Quo Vadis, Action Recognition?" (2017), Figure 3, with the
TensorFlow release's "SAME" padding and batch normalisation without scale. Use for FVD: Unterthiner
et al., "Towards Accurate Generative Models of Video" (2018). Inference only: batch normalisations
are folded into their convolutions, and 1x1x1 convolutions that share an input are one. On a CPU
the large convolutions are Winograd's, since I3D is most of the time of a small study.
"""

import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated

import torch
from einops import rearrange
from torch import Tensor, nn
from torch.nn import functional as F

from arch.ranges import Range
from pvvae.errors import ConfigError
from pvvae.metrics import weight_loading
from pvvae.metrics.weight_catalog import I3D_KINETICS

# --- Winograd's convolution

WINOGRAD_POINTS = (0.0, 1.0, -1.0, 0.5, -2.0, 2.0)
"""Where polynomials are evaluated, besides infinity. Ours: small, and exact in binary."""
TILES_AT_ONCE = 56
"""Tiles that are transformed together. Ours, by timing I3D: they stay in the processor's cache."""


class WinogradConv:
    """A size-preserving convolution of stride 1 with fixed weights: torch's, up to rounding.

    It follows Lavin and Gray, "Fast Algorithms for Convolutional Neural Networks" (2016), along
    three axes. Tiles of the clip and the kernel are transformed, multiplied and transformed back,
    which takes an eighth of the multiplications. On a CPU, torch has no such algorithm for videos.
    """

    def __init__(self, weight: Tensor, bias: Tensor, *, tile: tuple[int, int, int]) -> None:
        """Transform the kernel.

        Args:
            weight: (out, in, k, k, k), k at most 4.
            bias: (out,).
            tile: frames, height and width of a tile of the output, 4 at most each.
        """
        self.tile, self._bias, self._kernel = tile, bias, weight.shape[-1]
        sides = [n + self._kernel - 1 for n in tile]
        self._into = [_powers(n, n).inverse().T.to(weight).contiguous() for n in sides]
        self._back = [_powers(n + self._kernel - 1, n).T.to(weight).contiguous() for n in tile]
        self._weight = _along_axes(
            [_powers(n, self._kernel).to(weight) for n in sides],
            rearrange(weight, "o c i j k -> i j k c o"),
        )

    def __call__(self, x: Tensor, *, before: Sequence[int]) -> Tensor:
        """(T, H, W, in) -> (T, H, W, out); ``before`` counts the zeros in front of T, H and W."""
        tiles = self._tiles(x, before)
        (t, h, w), (i, j, k) = tiles.shape[3:6], self.tile
        y = x.new_empty(t, i, h, j, w, k, len(self._bias))
        rows = max(1, TILES_AT_ONCE // (t * w))
        for band, out in zip(torch.split(tiles, rows, 4), torch.split(y, rows, 2), strict=True):
            products = _along_axes(self._into, band).flatten(3, 5) @ self._weight
            made = _along_axes(self._back, products)
            made = rearrange(made, "i j k (t h w) c -> t i h j w k c", t=t, w=w)
            torch.add(made, self._bias, out=out)
        y = rearrange(y, "t i h j w k c -> (t i) (h j) (w k) c")
        return y[: x.shape[0], : x.shape[1], : x.shape[2]]

    def _tiles(self, x: Tensor, before: Sequence[int]) -> Tensor:
        """Overlapping tiles: three axes within a tile, three that count tiles, and channels."""
        pads = [
            (first, -size % n + self._kernel - 1 - first)
            for first, size, n in zip(before, x.shape[:3], self.tile, strict=True)
        ]
        x = F.pad(x, [0, 0, *(zeros for pad in reversed(pads) for zeros in pad)])
        for axis, n in enumerate(self.tile):
            x = x.unfold(axis, n + self._kernel - 1, n)
        return rearrange(x, "t h w c i j k -> i j k t h w c")


def _powers(points: int, terms: int) -> Tensor:
    """Vandermonde matrix (points, terms), float64; its last row is that of infinity."""
    finite = torch.tensor(WINOGRAD_POINTS[: points - 1], dtype=torch.float64)
    return torch.cat([finite[:, None] ** torch.arange(terms), torch.eye(terms)[-1:]])


def _along_axes(matrices: Sequence[Tensor], x: Tensor) -> Tensor:
    """Each of the first axes of ``x`` multiplied by its matrix."""
    for axis, matrix in enumerate(matrices):
        x = (matrix @ x.flatten(axis + 1)).view(*x.shape[:axis], -1, *x.shape[axis + 1 :])
    return x


# --- The network

MIN_FRAMES = 9
"""The shortest clip for I3D: it divides time by 8, rounding up, and then pools over 2 steps."""

NUM_FEATURES = 400
"""Kinetics-400 classes; FVD compares the logits."""

SIDE = 224
"""Pixels the released network was trained on, and the side every FVD implementation resizes to."""

Side = Annotated[int, Range(32, SIDE)]
"""A valid input resolution for I3D, which downsamples frames by 32."""

_VARIANCE_FLOOR = 1e-3
"""Epsilon of the released network's batch normalisation (Sonnet's default)."""

_BLOCKS = ("3b", "3c", None, "4b", "4c", "4d", "4e", "4f", None, "5b", "5c")
"""Inception blocks in order; None marks a max pooling."""

_POOLS = ((3, 2), (2, 2))
"""Kernel and stride of those two poolings, alike in all axes (the release's 4a and 5a)."""

_WINOGRAD_SIDE = 14
"""Smallest frames for which Winograd's convolution is the faster on a CPU. Ours, by timing."""

Triple = tuple[int, int, int]


class I3D(nn.Module):
    """Clips to 400 logits each, averaged over time as the release does."""

    def __init__(self, *, file: Path | None = None) -> None:
        """Load the released weights, from ``file`` if one is named.

        Raises:
            ConfigError: if the weights cannot be found or are not the released ones.
        """
        super().__init__()
        tree = weight_loading.load(I3D_KINETICS, file=file)
        self.stem = _Conv(*_folded(tree, "Conv3d_1a_7x7"), stride=2)
        self.pointwise = _Conv(*_folded(tree, "Conv3d_2b_1x1"))
        self.spread = _Conv(*_folded(tree, "Conv3d_2c_3x3"))
        pools = iter(_POOLS)
        self.blocks = nn.ModuleList(
            _Pool(*next(pools)) if block is None else _Inception(tree, f"Mixed_{block}")
            for block in _BLOCKS
        )
        head = "params/Logits/Conv3d_0c_1x1/Conv_0"
        self.register_buffer("head_weight", tree[f"{head}/kernel"].flatten(1))  # (400, 1024)
        self.register_buffer("head_bias", tree[f"{head}/bias"])
        self.head_weight: Tensor
        self.head_bias: Tensor
        self.eval()

    @torch.inference_mode()
    def forward(self, clips: Tensor, *, side: int = SIDE) -> Tensor:
        """Logits (N, 400), float32, of ``clips`` (N, T, H, W, 3), uint8.

        Computed in float32 without TF32 whatever the surrounding precision: rFVD columns are single
        digits, and TF32 or bfloat16 features would move them.

        Raises:
            ConfigError: if the clips are not uint8, not RGB or shorter than ``MIN_FRAMES``.
        """
        check_clips(clips)
        return self.logits(preprocess(clips.to(self.head_bias.device), side=side))

    @torch.inference_mode()
    def logits(self, x: Tensor) -> Tensor:
        """Logits (N, 400) of pixels (N, 3, T, 224, 224) in [-1, 1], at the same precision."""
        ieee = torch.backends.cudnn.flags(enabled=True, benchmark=False, allow_tf32=False)
        with torch.autocast(x.device.type, enabled=False), ieee:
            return self._logits(x)

    def _logits(self, x: Tensor) -> Tensor:
        x = self.stem(x.contiguous(memory_format=torch.channels_last_3d))
        x = _max_pool(x, kernel=(1, 3, 3), stride=(1, 2, 2))
        x = _max_pool(self.spread(self.pointwise(x)), kernel=(1, 3, 3), stride=(1, 2, 2))
        for block in self.blocks:
            x = block(x)  # in the end (N, 1024, T / 8, 7, 7)
        x = F.avg_pool3d(x, kernel_size=(2, x.shape[3], x.shape[4]), stride=1)
        # The head is linear: the mean of its logits over time is its value at the mean. In float64,
        # because a process may have allowed TF32 in matrix products.
        x = x.double().mean(dim=(2, 3, 4))
        return F.linear(x, self.head_weight.double(), self.head_bias.double()).float()


def check_clips(clips: Tensor) -> None:
    """Check that the clips are valid inputs for I3D.

    Raises:
        ConfigError: if the clips are not (N, T, H, W, 3) uint8 with T >= ``MIN_FRAMES``.
    """
    if clips.dim() != 5 or clips.shape[-1] != 3:
        raise ConfigError(f"clips must be (N, T, H, W, 3), got {tuple(clips.shape)}")
    if clips.dtype != torch.uint8:
        raise ConfigError(f"clips must be uint8 in [0, 255], got {clips.dtype}")
    if clips.shape[1] < MIN_FRAMES:
        raise ConfigError(f"I3D needs at least {MIN_FRAMES} frames, got {clips.shape[1]}")


def preprocess(clips: Tensor, *, side: int = SIDE) -> Tensor:
    """Pixels (N, 3, T, side, side) in [-1, 1] from clips (N, T, H, W, 3), uint8.

    Straight to the square, bilinear, without antialiasing. This is part of the metric: antialiasing
    alone lowers FVD by a tenth.
    """
    frames = rearrange(clips, "n t h w c -> (n t) c h w").float()
    if frames.shape[2:] != (side, side):
        frames = F.interpolate(frames, size=(side, side), mode="bilinear", align_corners=False)
    pixels: Tensor = rearrange(frames, "(n t) c h w -> n c t h w", n=clips.shape[0])
    return pixels / 127.5 - 1.0


class _Conv(nn.Module):
    """Convolution with TensorFlow's SAME padding, then ReLU."""

    def __init__(self, weight: Tensor, bias: Tensor, *, stride: int = 1) -> None:
        super().__init__()
        self.stride = stride
        self.kernel: Triple = (weight.shape[2], weight.shape[3], weight.shape[4])
        self.register_buffer("weight", weight.contiguous(memory_format=torch.channels_last_3d))
        self.register_buffer("bias", bias)
        self.weight: Tensor
        self.bias: Tensor
        self._winograd: WinogradConv | None = None

    def forward(self, x: Tensor) -> Tensor:
        pads = [
            _same(size, kernel=kernel, stride=self.stride)
            for size, kernel in zip(x.shape[2:], self.kernel, strict=True)
        ]
        if x.device.type == "cpu" and x.dtype == torch.float32:
            if self.kernel == (1, 1, 1):
                return self._by_product(x, pads).relu_()
            if x.shape[-1] >= _WINOGRAD_SIDE:
                return self._by_winograd(x, [before for before, _ in pads]).relu_()
            if len(x) == 1 and self.stride == 1:  # torch uses oneDNN only for larger inputs
                return self._by_product(x, pads).relu_()
        if any(before != after for before, after in pads):  # only the stem, on even sizes
            x = F.pad(x, [side for pad in reversed(pads) for side in pad])
            pads = [(0, 0)] * 3
        padding = [before for before, _ in pads]
        return F.conv3d(x, self.weight, self.bias, stride=self.stride, padding=padding).relu_()

    def _by_product(self, x: Tensor, pads: list[tuple[int, int]]) -> Tensor:
        """The convolution as one matrix product, which reads the kernel without copying it."""
        cells = x.movedim(1, -1)
        if any(map(any, pads)):
            cells = F.pad(cells, [0, 0, *(side for pad in reversed(pads) for side in pad)])
        for axis, size in enumerate(self.kernel, start=1):
            cells = cells.unfold(axis, size, 1)
        # Given more than two axes, torch would multiply a single clip row by row.
        rows = rearrange(cells, "n t h w c i j k -> (n t h w) (i j k c)")
        y = F.linear(rows, rearrange(self.weight, "o c i j k -> o (i j k c)"), self.bias)
        return y.view(*cells.shape[:4], -1).movedim(-1, 1)

    def _by_winograd(self, x: Tensor, before: list[int]) -> Tensor:
        """Apply Winograd's convolution, after folding the stride into channels (space-to-depth)."""
        cubes = _cubes(x, self.stride, before=[zeros % self.stride for zeros in before])
        tile = (3 if cubes.shape[1] % 4 else 4, 4, 4)  # 17 frames have become 9 or 5
        if self._winograd is None or self._winograd.tile != tile:
            weight = _cubes(self.weight, self.stride, before=[0, 0, 0]).movedim(-1, 1)
            self._winograd = WinogradConv(weight, self.bias, tile=tile)
        made = [self._winograd(clip, before=[n // self.stride for n in before]) for clip in cubes]
        return (made[0][None] if len(made) == 1 else torch.stack(made)).movedim(-1, 1)


class _Inception(nn.Module):
    """Four branches side by side: 1x1x1, two of 1x1x1 then 3x3x3, and max pooling then 1x1x1."""

    def __init__(self, tree: Mapping[str, Tensor], block: str) -> None:
        super().__init__()
        entries = [_folded(tree, f"{block}/Branch_{branch}/Conv3d_0a_1x1") for branch in range(3)]
        self.widths = [bias.shape[0] for _, bias in entries]
        self.entry = _Conv(*(torch.cat(parts) for parts in zip(*entries, strict=True)))
        self.wide = _Conv(*_folded(tree, f"{block}/Branch_1/Conv3d_0b_3x3"))
        self.narrow = _Conv(*_folded(tree, f"{block}/Branch_2/Conv3d_0b_3x3"))
        self.pooled = _Conv(*_folded(tree, f"{block}/Branch_3/Conv3d_0b_1x1"))

    def forward(self, x: Tensor) -> Tensor:
        straight, wide, narrow = self.entry(x).split(self.widths, dim=1)
        pooled = self.pooled(_max_pool(x, kernel=(3, 3, 3), stride=(1, 1, 1)))
        return torch.cat((straight, self.wide(wide), self.narrow(narrow), pooled), dim=1)


class _Pool(nn.Module):
    """Max pooling in space and time, SAME padding."""

    def __init__(self, kernel: int, stride: int) -> None:
        super().__init__()
        self.kernel: Triple = (kernel, kernel, kernel)
        self.stride: Triple = (stride, stride, stride)

    def forward(self, x: Tensor) -> Tensor:
        return _max_pool(x, kernel=self.kernel, stride=self.stride)


def _folded(tree: Mapping[str, Tensor], unit: str) -> tuple[Tensor, Tensor]:
    """Weight and bias of a unit's convolution with its batch normalisation folded in (float64)."""
    kernel = tree[f"params/{unit}/Conv_0/kernel"].double()
    variance = tree[f"batch_stats/{unit}/BatchNorm_0/var"].double()
    gain = (variance + _VARIANCE_FLOOR).rsqrt()
    mean = tree[f"batch_stats/{unit}/BatchNorm_0/mean"].double()
    bias = tree[f"params/{unit}/BatchNorm_0/bias"].double() - mean * gain
    return (kernel * gain[:, None, None, None, None]).float(), bias.float()


def _same(size: int, *, kernel: int, stride: int) -> tuple[int, int]:
    """Padding before and after that makes ceil(size / stride) outputs; the odd one goes after."""
    total = max((math.ceil(size / stride) - 1) * stride + kernel - size, 0)
    return total // 2, total - total // 2


def _cubes(x: Tensor, side: int, *, before: list[int]) -> Tensor:
    """(N, C, T, H, W) -> (N, T / side, H / side, W / side, side^3 C), filled up with zeros."""
    pads = [(n, -(n + size) % side) for n, size in zip(before, x.shape[2:], strict=True)]
    if any(map(any, pads)):
        x = F.pad(x, [zeros for pad in reversed(pads) for zeros in pad])
    return rearrange(x, "n c (t i) (h j) (w k) -> n t h w (i j k c)", i=side, j=side, k=side)


def _max_pool(x: Tensor, *, kernel: Triple, stride: Triple) -> Tensor:
    """Max pooling, SAME padding, axis by axis: the same maxima as torch's, found faster."""
    for axis, size, step in zip((2, 3, 4), kernel, stride, strict=True):
        x = _running_max(x.movedim(axis, 0), kernel=size, stride=step).movedim(0, axis)
    return x


def _running_max(x: Tensor, *, kernel: int, stride: int) -> Tensor:
    """Maximum over ``kernel`` rows around every ``stride``-th, over fewer at the ends."""
    if kernel == 1:
        return x[::stride]
    before, _ = _same(len(x), kernel=kernel, stride=stride)
    found = x[::stride].clone()
    for shift in range(-before, kernel - before):
        if shift:
            first = max(0, math.ceil(-shift / stride))
            others = x[first * stride + shift :: stride][: len(found) - first]
            found[first : first + len(others)].clamp_min_(others)
    return found
