"""The memory of a reconstruction, measured on one small tile and scaled by area.

The real network runs, so this works for plugins and peers too, and on the device's own kernels.
"""

import weakref
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

from arch.interface import frozen_in
from pvvae import distributed
from pvvae.autoencoder.long_video import is_streamed, past_bytes, round_trip
from pvvae.model import PredictiveVAE


@dataclass(frozen=True, kw_only=True)
class RoundTripMemory:
    """Peak bytes of the tensors of one chunk, without the weights."""

    per_pixel: float
    """For each pixel of one frame of the tiles that are computed together."""
    fixed: int
    """What does not grow with the frames, such as kernels that are rearranged for a call."""


def measure_round_trip(vae: PredictiveVAE, frames: int, *, context: int) -> RoundTripMemory:
    """Measure chunks of ``frames`` frames.

    Args:
        vae: on this process's device.
        frames: the length of a clip, or of a stream's first chunk.
        context: the number of frames over which a Transformer's cache keeps growing.
    """
    stride, streams = vae.backbone.stride.space, is_streamed(vae, frames)
    side = stride * max(-(-32 // stride), 2)
    x = torch.zeros(1, 3, frames, side, side, device=distributed.device())
    growth = 0.0
    whole = torch.nn.ModuleList([vae, *(one.to(x.device) for one in frozen_in(vae))])
    # In inference mode, composite operators such as attention would hide their temporary tensors.
    with torch.no_grad(), _ByOrigin(x, [*whole.parameters(), *whole.buffers()]) as live:
        past = round_trip(vae, x, None, streams=streams)[1]
        if streams:
            later = round_trip(vae, x[:, :, 1:], past, streams=True)[1]
            per_frame = (past_bytes(later) - past_bytes(past)) / (frames - 1)
            growth = 2 * per_frame * max(context - frames, 0)  # the old cache and the new one
    return RoundTripMemory(
        per_pixel=(live.of_pixels.peak + growth) / side**2, fixed=live.of_weights.peak
    )


class _Live:
    """The bytes of some storages, each counted for as long as it lives."""

    def __init__(self) -> None:
        self.sizes: dict[int, int] = {}
        self.peak = 0

    def follows(self, tensor: Tensor) -> bool:
        return tensor.untyped_storage()._cdata in self.sizes

    def follow(self, tensor: Tensor) -> None:
        if not self.follows(tensor):
            storage = tensor.untyped_storage()
            self.sizes[storage._cdata] = storage.nbytes()
            weakref.finalize(storage, self.sizes.pop, storage._cdata)
            self.peak = max(self.peak, sum(list(self.sizes.values())))


class _ByOrigin(TorchDispatchMode):  # type: ignore[no-untyped-call]
    """Follows the tensors that derive from the pixels separately from all others.

    On a small tile, copies of a large network's kernels outweigh its activations. Scaling them with
    the area would overstate the memory many times.
    """

    def __init__(self, x: Tensor, weights: Iterable[Tensor]) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self.of_pixels, self.of_weights = _Live(), _Live()
        self._weights = {weight.untyped_storage()._cdata for weight in weights}
        self.of_pixels.follow(x)

    def __torch_dispatch__(
        self,
        func: Callable[..., Any],
        types: Any,
        args: tuple[Any, ...] = (),
        kwargs: dict[str, Any] | None = None,
    ) -> Any:
        from_pixels = any(map(self.of_pixels.follows, _dense((args, kwargs))))
        out = func(*args, **(kwargs or {}))
        for tensor in _dense(out):
            if tensor.untyped_storage()._cdata not in self._weights:
                (self.of_pixels if from_pixels else self.of_weights).follow(tensor)
        return out


def _dense(tree: Any) -> list[Tensor]:
    """The tensors in ``tree`` that have a storage, which those in oneDNN's layout do not."""
    leaves = tree_leaves(tree)
    return [leaf for leaf in leaves if isinstance(leaf, Tensor) and leaf.layout == torch.strided]
