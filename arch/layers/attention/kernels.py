"""The kernels by name, and which of them takes a call."""

from typing import Literal, Protocol

import torch
import torch.nn.functional as F
from torch import Tensor
from torch.nn.attention import SDPBackend, sdpa_kernel

from arch.layers.attention.call import Call, call_of
from arch.layers.attention.flash import FLASH2, FLASH3, FLASH4, WRONG
from arch.layers.attention.flex import FlexKernel
from arch.layers.attention.mask import IntervalMask, Mask, PrefixMask
from arch.layers.attention.short import is_short, short_attention
from arch.layers.attention.splitting import in_batches
from arch.layers.attention.unverified import UNVERIFIED, is_unverified
from arch.layers.attention.xformers import EfficientKernel

Backend = Literal["auto", "flash-attn-4", "flash-attn-3", "flash-attn", "xformers", "flex", "sdpa"]


class Kernel(Protocol):
    """Computes attention among (B, heads, N, D) and (B, heads, M, D), if nothing is in the way."""

    def obstacle(self, call: Call) -> str | None:
        """Why it cannot take a call, or None."""

    def __call__(self, q: Tensor, k: Tensor, v: Tensor, mask: Mask) -> Tensor:
        """The mixed values (B, heads, N, D)."""


WITH_MASKS = [
    SDPBackend.FLASH_ATTENTION,
    SDPBackend.EFFICIENT_ATTENTION,
    SDPBackend.MATH,
]
"""All but cuDNN's, whose gradients can be NaN on Hopper where it is given a mask (pytorch#196678):
for 64, 192, 320 and so on keys, if all scores of a query are far below zero. NVIDIA's report
(cudnn-frontend#628) names no mask, so those key counts avoid it without a mask too."""


class TorchKernel:
    """The reference for the others, and always there: ``scaled_dot_product_attention`` of torch.

    On a GPU it takes flash attention, cuDNN or torch's own.
    """

    def obstacle(self, call: Call) -> str | None:
        """None: it takes everything."""
        return None

    def __call__(self, q: Tensor, k: Tensor, v: Tensor, mask: Mask) -> Tensor:
        """Run by run without a mask: exact, and nothing is computed to be thrown away."""
        if isinstance(mask, PrefixMask):
            with sdpa_kernel(WITH_MASKS):
                return F.scaled_dot_product_attention(q, k, v, attn_mask=mask.dense)
        if isinstance(mask, IntervalMask):
            return _by_run(q, k, v, mask)
        return _unmasked(q, k, v)


KERNELS: dict[Backend, Kernel] = {
    "flash-attn-4": FLASH4,
    "flash-attn-3": FLASH3,
    "flash-attn": FLASH2,
    "xformers": EfficientKernel(),
    "flex": FlexKernel(),
    "sdpa": TorchKernel(),
}

FASTEST_FIRST: tuple[Backend, ...] = ("flash-attn-3", "flash-attn-4", "flash-attn", "sdpa")
"""What "auto" tries. On H100 versions 3 and 4 take half of version 2's time (anemoi-core#959), and
3 has been around for longer; sdpa holds version 2's kernel too. xformers and flex are taken by name
alone: the first is no faster than what torch has, the second is compiled for each mask and size."""

CUDNN_ON = (9, 10)
"""Major compute capabilities on which sdpa takes cuDNN's kernel, if cuDNN is newer than 9.15."""

CUDNN_FIRST: tuple[Backend, ...] = ("flash-attn-3", "flash-attn-4", "sdpa")
"""What "auto" tries there. cuDNN's takes half of version 2's time on H100 (pytorch#142132)."""


def choose(backend: Backend, call: Call, mask: Mask = None) -> tuple[Backend, str]:
    """Name of the kernel for a call, and what kept the faster ones from it.

    Meta tensors, which stand for any device, go to torch whatever was asked for: a plan is made
    without the GPU.

    Raises:
        ValueError: if a backend is asked for by name that is unknown or cannot take the call.
    """
    if call.device == "meta":
        return "sdpa", ""
    if backend == "auto":
        order = _order(call, mask)
        obstacles = {name: _obstacle(name, call) for name in order}
        name = next(name for name in order if obstacles[name] is None)
        passed = order[: order.index(name)]
        return name, "; ".join(f"{other} {obstacles[other]}" for other in passed)
    if backend not in KERNELS:
        known = ", ".join(["auto", *KERNELS])
        raise ValueError(f"attention_backend: no backend is called {backend!r}; known: {known}")
    if obstacle := _obstacle(backend, call):
        raise ValueError(f"attention_backend: {backend} {obstacle}; auto takes what works")
    return backend, ""


def attention(
    q: Tensor, k: Tensor, v: Tensor, *, mask: Mask = None, backend: Backend = "auto"
) -> Tensor:
    """softmax(q k^T / sqrt(D)) v for q (B, heads, N, D) and k, v (B, heads, M, D).

    Args:
        mask: what each query sees; None is everything.
        backend: which kernel computes it. On a GPU, short unmasked sequences use none of them.

    Raises:
        ValueError: if a backend is asked for by name that is missing or cannot do this.
    """
    name, _ = choose(backend, call_of(q, k, v), mask)
    if not q.is_cuda:
        return KERNELS[name](q, k, v, mask)
    if mask is None and is_short(q, k):
        return short_attention(q, k, v)
    return in_batches(KERNELS[name], q, k, v, mask)


def explained(backend: Backend, call: Call) -> str:
    """A line for the log: which kernel takes such calls, and why.

    Raises:
        ValueError: as :func:`attention`.
    """
    name, why = choose(backend, call)
    if why and call.capability is None:
        why = "flash-attn needs an NVIDIA GPU"
    elif backend == "auto" and name == "flash-attn-4":
        why = "compiled blocks use another kernel"
    elif WRONG in why:
        why = f"flash-attn-4 {FLASH4.known_fault(call)}"
    elif UNVERIFIED in why:
        why = f"{next(filter(is_unverified, FASTEST_FIRST))} {UNVERIFIED}"
    elif name == "sdpa" and "cannot be imported" in why:
        why = "`pvvae doctor --install-kernels` installs flash-attn for this GPU"
    return f"attention: {name} on {call.device}" + (f" ({why})" if why else "")


def _obstacle(name: Backend, call: Call) -> str | None:
    return KERNELS[name].obstacle(call) or (UNVERIFIED if is_unverified(name) else None)


def _order(call: Call, mask: Mask) -> tuple[Backend, ...]:
    """What "auto" tries for a call."""
    order = _by_speed(call, mask)
    if not torch.compiler.is_compiling():
        return order
    # These would break the graph: reading a mask's lengths from the device, and version 4.
    if isinstance(mask, PrefixMask):
        return ("sdpa",)
    return tuple(name for name in order if name != "flash-attn-4")


def _by_speed(call: Call, mask: Mask) -> tuple[Backend, ...]:
    if call.capability is None or call.capability[0] not in CUDNN_ON:
        return FASTEST_FIRST
    # flash-attn takes such sequences in one call, without the keys that nothing sees; sdpa cannot.
    packs = isinstance(mask, PrefixMask) or (mask is not None and mask.apart)
    return FASTEST_FIRST if packs else CUDNN_FIRST


def _unmasked(q: Tensor, k: Tensor, v: Tensor) -> Tensor:
    keys = k.shape[2]
    if isinstance(keys, int) and keys % 128 == 64 and call_of(q, k, v).learns:
        with sdpa_kernel(WITH_MASKS):
            return F.scaled_dot_product_attention(q, k, v)
    return F.scaled_dot_product_attention(q, k, v)


def _by_run(q: Tensor, k: Tensor, v: Tensor, mask: IntervalMask) -> Tensor:
    parts = []
    for start, (queries, begin, end) in zip(mask.starts, mask.runs, strict=True):
        asking = q[:, :, start : start + queries]
        parts.append(_unmasked(asking, k[:, :, begin:end], v[:, :, begin:end]))
    return torch.cat(parts, dim=2)
