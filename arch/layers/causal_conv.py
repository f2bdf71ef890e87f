"""Causal 3D convolution, which sees present and past frames but never future ones."""

import math
from collections.abc import Sequence
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from arch.latents import repeat_first
from arch.layers.devices import eager, eager_on_cpu
from arch.layers.linear import matmul, on_amd
from arch.layers.parameters import normal_
from arch.layers.streaming import Past, Stream

# --- Convolution as a matrix product (im2col)

LARGE_KERNEL = 2**20
"""The number of weights above which copying a kernel costs more than unfolding's calls. Ours."""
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

    This is for large kernels on few positions of a CPU. torch copies a kernel into channels-last
    order at every call, and oneDNN copies it again into its own. At the CNN's coarsest level that
    takes longer than the arithmetic. One matrix product reads the kernel as it is stored, and
    writes its gradient in that order; only the much smaller input is rearranged.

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
    """The strided views of ``x`` that each kernel tap multiplies along ``axis``."""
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


# --- Two frames from four products (Winograd's minimal filtering in time)

FEWEST_CHANNELS_ON_CPU, FEWEST_CHANNELS = 32, 384
"""The width from which the saved products outweigh the added memory traffic. Ours: measured on an
EPYC, and estimated for an H800 with TF32."""
PAIRED_VALUES = 2**20
"""About how many values of input frames are transformed at a time. Ours: more are no faster."""


def pairing_pays(x: Tensor, weight: Tensor, *, positions: int) -> bool:
    """Whether to use :func:`paired_conv3d` for an output of ``positions``, batch included.

    It is for inference in float32, since half precision would round its sums too coarsely. Plans
    count the plain convolution.
    """
    return (
        not torch.is_grad_enabled()
        and eager()
        and x.dtype == weight.dtype == torch.float32
        and not x.is_meta
        and not torch.is_autocast_enabled(x.device.type)
        and min(weight.shape[:2]) >= (FEWEST_CHANNELS_ON_CPU if x.is_cpu else FEWEST_CHANNELS)
        and positions >= max(len(weight), 512)  # with fewer, summing the taps costs more
    )


def paired_conv3d(
    x: Tensor, weight: Tensor, bias: Tensor | None, *, before: Tensor | None, stride: Sequence[int]
) -> Tensor:
    """A causal convolution that takes four 2D convolutions for two frames, instead of six.

    This is F(2, 3) of Lavin and Gray (arXiv 1509.09308) along time. No frame enters the sums of an
    earlier one, so the result is exactly causal. It is channels-last, and has no gradient.

    Args:
        x: (B, C, 1 + 2n, H, W), or 2n frames that follow ``before``.
        weight: (C', C, 3, 3, 3).
        bias: (C',).
        before: the two frames in front of ``x``; None repeats the first frame.
        stride: along height and width.
    """
    oldest, middle, newest = weight.permute(2, 0, 3, 4, 1).contiguous().movedim(-1, 2)
    outer = oldest + newest
    total, alternating = outer + middle, outer.sub_(middle)

    def convolved(frames: Tensor, kernel: Tensor, bias: Tensor | None = None) -> Tensor:
        images = F.conv2d(frames.flatten(0, 1).movedim(-1, 1), kernel, bias, stride, padding=1)
        return torch.unflatten(images.movedim(1, -1), 0, frames.shape[:2])

    clip = x.movedim(1, -1)  # (B, T, H, W, C)
    sides = (-(-side // step) for side, step in zip(x.shape[3:], stride, strict=True))
    out = x.new_empty(*clip.shape[:2], *sides, len(weight))
    if before is None:
        out[:, :1] = convolved(clip[:, :1], total, bias)
    past = clip[:, :1] if before is None else before.movedim(1, -1)
    count = 2 * max(PAIRED_VALUES // clip[:, 0].numel(), 1)
    for start in range(int(before is None), clip.shape[1], count):
        end = start + count
        part = clip[:, start - 2 : end] if start > 1 else torch.cat([past, clip[:, :end]], dim=1)
        first, second, third, fourth = part[:, :-2:2], part[:, 1:-1:2], part[:, 2::2], part[:, 3::2]
        common = convolved(torch.lerp(second, third, 0.5), total, bias)
        change = convolved(third - second, alternating)
        earlier = convolved(first - third, oldest).add_(common)
        torch.add(earlier, change, alpha=0.5, out=out[:, start:end:2])
        later = convolved(fourth - second, newest).add_(common)
        torch.add(later, change, alpha=-0.5, out=out[:, start + 1 : end : 2])
    return out.movedim(-1, 1)


# --- Causal convolutions

FEW_PIXELS = 128
"""Output positions up to which a CPU convolves an image with all three temporal taps: reading a
large kernel once is then cheaper than summing its taps. Ours."""


def without_first(x: Tensor, frames: int) -> Tensor:
    """``x[:, :, frames:]`` of a channels-last clip, whose gradient is channels-last too."""
    return x.movedim(1, -1)[:, frames:].movedim(-1, 1) if frames else x


def _padded(x: Tensor, times: int) -> Tensor:
    """:func:`repeat_first` for a result that only one convolution reads."""
    if times and eager() and x.requires_grad:
        out: Tensor = _Padded.apply(x, times)  # type: ignore[no-untyped-call]
        return out
    return repeat_first(x, times)


class _Padded(torch.autograd.Function):
    """First-frame padding that sums the copies' gradients in place, as nothing else holds them.

    Autograd would pad them to a whole clip in channels-first order, and add that.
    """

    @staticmethod
    def forward(ctx: Any, x: Tensor, times: int) -> Tensor:
        ctx.times = times
        return repeat_first(x, times)

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor, None]:
        grad = grad.clone() if torch.is_grad_enabled() else grad  # second derivatives need it
        for frame in range(ctx.times):
            grad[:, :, ctx.times].add_(grad[:, :, frame])
        return grad[:, :, ctx.times :], None


def last_frames(x: Tensor, times: int, before: Tensor) -> Tensor:
    """Copy the last ``times`` frames of ``before`` and then ``x``, both (B, C, T, H, W)."""
    missing = max(times - x.shape[2], 0)
    tail = x[:, :, x.shape[2] - (times - missing) :]
    if not missing:  # concatenating with an empty tensor would lose ``channels_last_3d``
        return tail.clone()
    return torch.cat([before[:, :, before.shape[2] - missing :], tail], dim=2)


class CausalConv3d(Stream, nn.Conv3d):
    """A 3D convolution whose output frame ``j`` sees only input frames up to ``j * stride``.

    The first frame is repeated to the left in time; space is padded with zeros. Hence a stride of
    2 takes 1 + 2n frames to 1 + n, and on a single frame the layer is the 2D convolution whose
    kernel is the sum over the temporal taps. Images take this path, which needs a third of the
    FLOPs and avoids a CPU's 3D kernels, which are three times as slow here. On images, only the tap
    of the current frame gets gradients.
    """

    def __init__(
        self,
        in_channels: int,
        out_channels: int,
        *,
        kernel: int = 3,
        stride: tuple[int, int, int] = (1, 1, 1),
    ) -> None:
        super().__init__(
            in_channels, out_channels, kernel, stride, padding=(0, kernel // 2, kernel // 2)
        )
        self.past = kernel - 1
        self.all_taps_learn = False
        _initialise(self)

    def forward(self, x: Tensor, before: Tensor | None = None) -> Tensor:
        """(B, C, T, H, W) -> (B, C', 1 + (T - 1) // stride, H // stride, W // stride).

        With the frames ``before`` a chunk, T // stride of them in time.
        """
        if self._pairs(x, new=x.shape[2] - int(before is None)):
            return paired_conv3d(x, self.weight, self.bias, before=before, stride=self.stride[1:])
        if before is not None:
            return self._convolve(torch.cat([before, x], dim=2))
        if x.shape[2] > 1:
            return self._convolve(_padded(x, self.past))
        if self._unfolds(x, frames=1) and self._pixels(x) <= FEW_PIXELS:
            frozen = 0 if self.all_taps_learn else self.past
            x = repeat_first(x, self.past)
            return unfolded_conv3d(
                x, self.weight, self.bias, stride=self.stride, frozen_taps=frozen
            )
        weight = self.weight if self.all_taps_learn else _present_learns(self.weight)
        kernel = weight.sum(dim=2)  # every tap meets the same frame
        image = F.conv2d(x[:, :, 0], kernel, self.bias, self.stride[1:], self.padding[1:])
        return image[:, :, None]

    def _convolve(self, x: Tensor) -> Tensor:
        """The convolution of a clip that already has its past frames in front."""
        if self._unfolds(x, frames=1 + (x.shape[2] - self.kernel_size[0]) // self.stride[0]):
            return unfolded_conv3d(x, self.weight, self.bias, stride=self.stride)
        return super().forward(x)

    def _pairs(self, x: Tensor, *, new: int) -> bool:
        """Whether to convolve in pairs the ``new`` frames of ``x``, all but a clip's first."""
        return (
            (self.kernel_size[0], self.stride[0]) == (3, 1)
            and pairing_pays(x, self.weight, positions=new * self._pixels(x))
            and new % 2 == 0
        )

    def _unfolds(self, x: Tensor, *, frames: int) -> bool:
        return unfolding_pays(x, self.weight, positions=frames * self._pixels(x))

    def _pixels(self, x: Tensor) -> int:
        """The number of pixels in one output frame, times the batch size."""
        return x.shape[0] * (x.shape[3] // self.stride[1]) * (x.shape[4] // self.stride[2])

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        """Convolve one chunk, and cache the input frames that the next output frame needs."""
        before = repeat_first(x[:, :, :1], self.past) if past is None else past[0]
        kept = last_frames(x, self.kernel_size[0] - self.stride[0], before)
        return self(x, None if past is None else before), (kept,)


class CausalUpsampleConv3d(Stream, nn.Conv3d):
    """Nearest-neighbour doubling, the first frame dropped again, and then a causal convolution.

    Doubled in time or not, always doubled in space: 1 + n frames become 1 + 2n or stay 1 + n. The
    doubled clip is never written: its copies meet different taps of the same kernel, so the taps
    are summed beforehand and one transposed convolution over the small clip gives the same numbers
    with 8/27 of the multiplications (12/27 without time). This needs the repeated first frame.
    """

    def __init__(self, in_channels: int, out_channels: int, *, time: bool) -> None:
        super().__init__(in_channels, out_channels, 3, padding=(0, 1, 1))
        self.time = time
        self.past = 1 if time else 2
        self.all_taps_learn = False
        _initialise(self)

    def forward(self, x: Tensor, before: Tensor | None = None) -> Tensor:
        """(B, C, T, H, W) -> (B, C', 2T - 1 or T, 2H, 2W); 2T or T with the frames ``before``."""
        if x.shape[2] == 1 and before is None:
            weight = self.weight if self.all_taps_learn else _present_learns(self.weight)
            kernel = _folded(weight, torch.ones(1, 3, device=x.device))[:, :, 0]
            image = F.conv_transpose2d(x[:, :, 0], kernel, self.bias, stride=2, padding=1)
            return image[:, :, None]
        stride = 2 if self.time else 1
        # Two outputs at each end would mix in frames beyond the input. Padding crops them, but with
        # it oneDNN's bfloat16 weight gradient contains uninitialized memory, so a CPU slices.
        sliced = 2 if x.is_cpu else 0
        out = F.conv_transpose3d(
            _padded(x, self.past) if before is None else torch.cat([before, x], dim=2),
            _folded(self.weight, _doubled(x.device) if self.time else _reversed(x.device)),
            self.bias,
            stride=(stride, 2, 2),
            padding=(2 - sliced, 1, 1),
        )
        out = out.movedim(1, -1)[:, sliced:-sliced].movedim(-1, 1) if sliced else out
        # One copy of the doubled first frame is dropped.
        return without_first(out, int(self.time and before is None))

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        """Upsample one chunk. Cache the last input frame if time doubles, else the last two."""
        before = repeat_first(x[:, :, :1], self.past) if past is None else past[0]
        return self(x, None if past is None else before), (last_frames(x, self.past, before),)


def _initialise(conv: nn.Conv3d) -> None:
    """Initialize as a variance-preserving 2D convolution of the current frame, with zero bias.

    This is how Open-Sora-Plan inflates image kernels. torch's default mixes the frames, shrinks the
    signal by 1.7 per layer and adds random biases. PSNR of a tiny cnn without latent noise after
    250 steps on moving textures (5 x 32 x 32): 11 dB with torch's default, 13.9 with the variance
    preserved, 15.1 with shortcuts around the latent too, 16.5 with only the current frame too.
    """
    nn.init.zeros_(conv.weight)
    present = conv.weight.data[:, :, -1]
    normal_(present, std=1 / math.sqrt(present[0].numel()))
    if conv.bias is not None:
        nn.init.zeros_(conv.bias)


def _present_learns(weight: Tensor) -> Tensor:
    """A kernel (C', C, k, h, w) of which only the last tap in time gets gradients.

    Every tap meets the same image. If all learned from it they would learn the same, and after a
    stage of images the network would average the frames of a video. A small cnn has 26.5 dB on
    images after 500 steps either way, but on moving clips 25.5 dB, against 24.2 dB if all learn.
    """
    return torch.cat([weight[:, :, :-1].detach(), weight[:, :, -1:]], dim=2)


def _folded(weight: Tensor, time: Tensor) -> Tensor:
    """Fold upsampling into a 3 x 3 x 3 kernel, giving a transposed kernel (C, C', k, 4, 4).

    Args:
        weight: (C', C, 3, 3, 3).
        time: (k, 3), how k taps in time are sums of the three.
    """
    space = _doubled(time.device)
    sums = torch.kron(torch.kron(time, space), space).to(weight.dtype)
    # One product for each input channel writes the kernel channels-last, as convolutions read it.
    taps = weight.flatten(2).permute(1, 2, 0)  # (C, 27, C')
    kernel = torch.bmm(sums.expand(len(taps), -1, -1), taps)
    return torch.unflatten(kernel, 1, (-1, 4, 4)).movedim(-1, 1)


def _reversed(device: torch.device) -> Tensor:
    """The (3, 3) matrix that reverses three kernel taps for a transposed convolution."""
    return torch.eye(3, device=device).flip(0)


def _doubled(device: torch.device) -> Tensor:
    """The (4, 3) matrix from taps on a 2x upsampled signal to stride-2 transposed-conv taps.

    Each small cell stands for two neighbours, which meet neighbouring taps.
    """
    taps = _reversed(device)
    return F.pad(taps, (0, 0, 0, 1)) + F.pad(taps, (0, 0, 1, 0))
