"""The linear path of the lapped backbones: its trainable layers, and their fit to clips.

Three levels of tokens cover 4, 8 and 16 pixels a side, and 4 frames. Each holds principal
components of the level before. Tokens of the middle level are mixed across the borders of latent
cells, so the basis functions overlap and fade out instead of ending in a seam.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.latents import Stride
from arch.layers.devices import eager_on_cpu
from arch.layers.linear import faster_linear
from arch.layers.patches import merge, to_patches
from arch.layers.principal_components import principal_components, smooth_noise

PATCH = Stride(time=4, space=4)
PATCH_SIZE = 3 * PATCH.time * PATCH.space**2
STRIDE = Stride(time=4, space=16)
AXES = (2, 3)
"""The indices of the height and width axes in tokens (B, t, h, w, D)."""
PANS = ((0, 1), (1, 0), (0, -1), (-1, 0), (0, 0), (0, 3), (3, 0), (0, -3), (-3, 0), (0, 0))
"""Velocities, in pixels per frame, with which a fit animates images."""
DEBLOCKING = 1 / 8
"""Strength of :func:`deblock`: it leaves a quarter of the third difference."""
DENSE_UP_TO = 96
"""Largest side at which inference deblocks by dense products, whose cost per pixel grows with the
side. Training always does, except eagerly on a CPU: autograd is slow on strided slices."""
LINEAR_RATE = 1 / 4
"""Learning rate of the linear path relative to that of the blocks: it starts near an optimum."""


def whitening(channels: int, *, level: int) -> Tensor:
    """Factors (channels,) that bring the leading components of a level to the scale of the others.

    In natural video, the deviation of component k falls roughly as k^-0.9. Powers of two are exact
    in every float type.
    """
    # diffusers builds a network under another default dtype, whose rounding would change a factor.
    index = torch.arange(1, channels + 1, device="cpu", dtype=torch.float32)
    deviation = 10 * 2**level * index**-0.9
    return torch.exp2(-deviation.clamp(min=1.0).log2().round())


def constant(values: Tensor) -> Tensor:
    """Copy values to the default device. Arithmetic on "meta" would import torch's compiler."""
    return torch.tensor(values.tolist())


class Projection(nn.Module):
    """A linear map whose weights are stored for whitened inputs.

    Adam moves all weights by similar amounts. Unscaled, the steps on the strongest component would
    drown the weak ones.
    """

    scale: Tensor

    def __init__(self, gain: Tensor, outputs: int) -> None:
        super().__init__()
        self.register_buffer("scale", constant(gain * LINEAR_RATE), persistent=False)
        self.weight = nn.Parameter(torch.zeros(outputs, len(gain)))
        self.weight.data.diagonal().copy_(1 / (gain[:outputs] * LINEAR_RATE))

    def matrix(self) -> Tensor:
        """The effective weight matrix (outputs, inputs), in the precision of the weights."""
        # DeepSpeed casts parameters to bf16 and leaves buffers in fp32.
        return self.weight * self.scale.to(self.weight.dtype)

    def forward(self, x: Tensor) -> Tensor:
        return faster_linear(x, self.matrix())


class Overlap(Projection):
    """Mixes the two tokens on either side of each border between latent cells, along one axis."""

    def __init__(self, gain: Tensor, *, axis: int) -> None:
        super().__init__(gain.repeat(2), 2 * len(gain))
        self.axis = axis

    def forward(self, x: Tensor) -> Tensor:
        return mix_pairs(x, self.matrix(), axis=self.axis)


def mix_pairs(x: Tensor, matrix: Tensor, *, axis: int) -> Tensor:
    """Apply ``matrix`` (2D, 2D) to tokens (1, 2), (3, 4), ... of ``x`` (B, t, h, w, D)."""
    x = x.transpose(axis, 3)
    first, inner, last = torch.split(x, [1, x.shape[3] - 2, 1], dim=3)
    pairs = inner.reshape(*x.shape[:3], inner.shape[3] // 2, len(matrix))
    mixed = faster_linear(pairs, matrix).reshape(inner.shape)
    return torch.cat([first, mixed, last], dim=3).transpose(axis, 3)


def deblock(x: Tensor) -> Tensor:
    """Smooth pixels (..., H, W) across the borders of the finest tokens.

    The two pixels at a border move so that the third difference across it shrinks. Ramps and
    parabolas pass unchanged, and the filter is invertible, so it sets no limit on sharpness.
    """
    if x.requires_grad and eager_on_cpu(x):
        out: Tensor = _Deblock.apply(x)  # type: ignore[no-untyped-call]
        return out
    if torch.compiler.is_compiling() or x.requires_grad or max(x.shape[-2:]) <= DENSE_UP_TO:
        return _deblocking(x.shape[-2], like=x) @ F.linear(x, _deblocking(x.shape[-1], like=x))
    return _deblocked(x)


def _borders(x: Tensor) -> Iterator[tuple[Tensor, ...]]:
    """For each axis, views of the four pixels a b | c d around every border."""
    for view in (x, x.mT):
        yield torch.unflatten(view[..., 2:-2], -1, (-1, PATCH.space)).unbind(-1)


def _deblocked(x: Tensor) -> Tensor:
    x = x.clone()
    for a, b, c, d in _borders(x):
        difference = (a - d).add_(c - b, alpha=3)
        b.add_(difference, alpha=DEBLOCKING)
        c.sub_(difference, alpha=DEBLOCKING)
    return x


class _Deblock(torch.autograd.Function):
    """The filter on strided views; its backward pass is the transposed filter."""

    @staticmethod
    def forward(ctx: Any, x: Tensor) -> Tensor:
        return _deblocked(x)

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> Tensor:
        if torch.is_grad_enabled():  # second derivatives
            rows, columns = (_deblocking(size, like=grad) for size in grad.shape[-2:])
            return rows.T @ grad @ columns
        grad = grad.clone()
        for a, b, c, d in _borders(grad):
            step = b - c
            for pixel, weight in ((a, 1), (b, -3), (c, 3), (d, -1)):
                pixel.add_(step, alpha=weight * DEBLOCKING)
        return grad


def _deblocking(size: int, *, like: Tensor) -> Tensor:
    """The filter along one axis, as a matrix (size, size)."""
    index = torch.arange(size, device=like.device)
    identity = (index[:, None] == index).to(like.dtype)
    a, b, c, d = identity[2:-2].view(-1, PATCH.space, size).unbind(1)  # a b | c d
    return identity + DEBLOCKING * (b - c).T @ (a - 3 * b + 3 * c - d)


@dataclass(frozen=True)
class Transform:
    """The encoder's matrices. Their rows are orthonormal, so the decoder's are the transposes."""

    levels: tuple[Tensor, Tensor, Tensor]
    overlaps: tuple[Tensor, ...]
    """The matrices that mix tokens across cell borders, one for each of ``AXES``."""


def fit_transform(clips: Sequence[Tensor], *, channels: tuple[int, int, int]) -> Transform:
    """Fit the lapped transform, one PCA per level, to clips (B, 3, T, H, W) of any valid size."""
    videos = [_animated(x, number=i) if x.shape[2] == 1 else x for i, x in enumerate(clips)]
    videos.append(smooth_noise(STRIDE, patches=4 * channels[2]))
    tokens = [to_patches(x, PATCH) for x in videos]
    fine = principal_components(tokens, channels[0])
    tokens = [merge(F.linear(x, fine)) for x in tokens]
    middle = principal_components(tokens, channels[1])
    tokens = [F.linear(x, middle) for x in tokens]
    basis = rearrange(
        middle.view(len(middle), 4, -1) @ fine,
        "k (i j) (planes p q) -> k planes (i p) (j q)",
        i=2,
        p=PATCH.space,
        q=PATCH.space,
    )
    overlaps = tuple(_overlap(basis, axis=axis) for axis in AXES)
    for axis, matrix in zip(AXES, overlaps, strict=True):
        tokens = [mix_pairs(x, matrix, axis=axis) for x in tokens]
    coarse = principal_components(map(merge, tokens), channels[2])
    return Transform((fine, middle, coarse), overlaps)


def _animated(images: Tensor, *, number: int) -> Tensor:
    """Turn images into panning clips, so that the fit sees motion. ``number`` selects the pan."""
    down, right = PANS[number % len(PANS)]
    frames = [images]
    for _ in range(PATCH.time):
        frames.append(F.pad(frames[-1], (right, -right, down, -down, 0, 0), mode="replicate"))
    return torch.cat(frames, dim=2)


def _overlap(basis: Tensor, *, axis: int) -> Tensor:
    """The rotation of two adjacent tokens that is nearest to the prefilter on their pixels."""
    empty = torch.zeros_like(basis)
    pair = torch.cat([torch.cat([basis, empty], axis), torch.cat([empty, basis], axis)])
    pair = pair.movedim(axis, -1)
    projected = F.linear(pair, _prefilter(basis.shape[axis])).flatten(1) @ pair.flatten(1).T
    left, _, right = torch.linalg.svd(projected.T.double())
    rotation: Tensor = (left @ right).float()
    return rotation


def _prefilter(side: int) -> Tensor:
    """The orthogonal prefilter (2 side, 2 side) of a time-domain lapped transform.

    It keeps the part of a signal that is symmetric about a border, and rotates the antisymmetric
    part from a DCT-IV to a DCT-II basis: a ramp across the border becomes a step.
    """
    centres = torch.arange(side) + 0.5
    dct2, dct4 = (
        F.normalize(torch.cos(torch.pi / side * frequencies[:, None] * centres), dim=1)
        for frequencies in (centres - 0.5, centres)
    )
    same = torch.eye(side)
    even, odd = (torch.cat([same, sign * same.flip(0)], dim=1) for sign in (1, -1))
    return (even.T @ even + odd.T @ dct2.T @ dct4 @ odd) / 2
