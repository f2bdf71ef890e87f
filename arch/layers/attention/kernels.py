"""The attention kernels, and the choice of one for each call; networks call :func:`attention`."""

import hashlib
import importlib
import importlib.metadata
import os
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path
from types import ModuleType
from typing import Any, Literal, Protocol

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor
from torch.autograd.function import once_differentiable
from torch.nn.attention import SDPBackend, sdpa_kernel

from arch.layers.attention.mask import IntervalMask, Mask, PrefixMask


@dataclass(frozen=True)
class Call:
    """The properties of an attention call by which a kernel is chosen."""

    device: str
    """Kind of device: "cpu", "cuda" …"""

    capability: tuple[int, int] | None
    """Compute capability of an NVIDIA GPU."""

    dtype: torch.dtype
    head_dim: int
    learns: bool

    @classmethod
    def on(cls, device: torch.device, dtype: torch.dtype, head_dim: int, *, learns: bool) -> Call:
        return cls(device.type, capability(device), dtype, head_dim, learns)


def call_of(q: Tensor, k: Tensor, v: Tensor) -> Call:
    """Describe an attention call on queries, keys and values (B, heads, ., D)."""
    learns = torch.is_grad_enabled() and (q.requires_grad or k.requires_grad or v.requires_grad)
    return Call.on(q.device, q.dtype, q.shape[-1], learns=learns)


def capability(device: torch.device) -> tuple[int, int] | None:
    """Compute capability (major, minor) of an NVIDIA GPU; None on any other device."""
    if device.type != "cuda" or torch.version.hip is not None:
        return None
    return torch.cuda.get_device_capability(device)


# --- Optional packages


def constant[Function: Callable[..., Any]](function: Function) -> Function:
    """Let torch.compile call ``function`` once and keep its result, instead of tracing it.

    This is all that ``torch.compiler.assume_constant_result`` does, but that imports the compiler:
    seconds for every command.
    """
    function._dynamo_marked_constant = True  # type: ignore[attr-defined]
    return function


@constant
def importable(module: str) -> bool:
    """Whether a package is installed and fits this torch."""
    return module_or_none(module) is not None


def loaded(module: str) -> Any:
    """An importable module, found in a way that does not break a compiled graph."""
    assert importable(module)  # else the kernel has an obstacle
    return sys.modules[module]


@cache
def module_or_none(name: str) -> ModuleType | None:
    """The module, or None where it is missing, broken or built for another torch."""
    try:
        module = importlib.import_module(name)
    except Exception:  # built for another torch, a package may raise anything
        return None
    # flash-attn 4 creates an empty namespace package under the name of version 2.
    return None if module.__spec__ is not None and module.__spec__.origin is None else module


@constant
def is_older(distribution: str, than: str) -> bool:
    """Whether the installed release precedes ``than``; a copy without a version counts as older."""
    return _is_older(distribution, than)


@cache
def _is_older(distribution: str, than: str) -> bool:
    from packaging.version import Version

    try:
        return Version(importlib.metadata.version(distribution)) < Version(than)
    except importlib.metadata.PackageNotFoundError:
        return True


UNVERIFIED = "has not been verified on a GPU; `pvvae doctor` on a GPU node does that"


def mark_of(name: str) -> Path:
    """The file that marks a kernel which was installed without a GPU, and is not yet verified.

    No network uses a marked kernel without a record. The file is deleted with the environment.
    """
    return Path(sys.prefix, f"pvvae-unverified-{name}")


def record_of(name: str) -> Path:
    """The file in the user's cache that overrules a mark, which an image cannot lose for good.

    Its name depends on the mark and on the packages, so a new installation is verified again.

    Raises:
        OSError: if the kernel has no mark.
    """
    mark = mark_of(name)
    packages = (one.version for one in importlib.metadata.distributions(name=name))
    installation = f"{mark} {int(mark.stat().st_mtime)} {torch.__version__} {sorted(packages)}"
    cache = os.environ.get("PVVAE_CACHE") or os.path.expanduser("~/.cache/pvvae")
    digest = hashlib.sha256(os.fsencode(installation)).hexdigest()[:16]
    return Path(cache, "verified", f"{name}-{digest}")


def awaits_verification(name: str) -> bool:
    """Whether a kernel is marked as unverified now, and no record overrules that."""
    try:
        return not os.path.exists(record_of(name))
    except OSError:
        return False


@constant
def is_unverified(name: str) -> bool:
    """Whether a kernel was marked as unverified when this process first checked."""
    return _has_mark(name)


@cache
def _has_mark(name: str) -> bool:
    return awaits_verification(name)


# --- Kernels for packed sequences


class PackedKernel(ABC):
    """A kernel whose only mask is the lengths of sequences that are packed one after the other.

    Its inputs have tokens before heads: q (B, N, heads, D), k and v (B, M, heads, D).
    """

    @abstractmethod
    def obstacle(self, call: Call) -> str | None:
        """The reason why this kernel cannot run ``call``, or None if it can."""

    @abstractmethod
    def plain(self, q: Tensor, k: Tensor, v: Tensor) -> Tensor:
        """Compute unmasked attention, in which every query attends to all keys of its clip."""

    @abstractmethod
    def packed(
        self, q: Tensor, k: Tensor, v: Tensor, *, queries: list[int], keys: list[int]
    ) -> Tensor:
        """Attend within each of several concatenated sequences.

        Args:
            q: queries of all sequences (N, heads, D).
            k, v: their keys and values (M, heads, D).
            queries, keys: lengths of the sequences.
        """

    def __call__(self, q: Tensor, k: Tensor, v: Tensor, mask: Mask) -> Tensor:
        """(B, heads, N, D) and (B, heads, M, D) -> (B, heads, N, D)."""
        q, k, v = (rearrange(part, "b heads n d -> b n heads d") for part in (q, k, v))
        if mask is None or mask.hides_nothing:
            out = self.plain(q, k, v)
        elif isinstance(mask, PrefixMask):
            out = self._in_a_row(q, k, v, mask.in_a_row(q.shape[1]))
        elif mask.apart:
            out = self._in_a_row(q, k, v, IntervalMask.packed([mask] * len(q)))
        else:
            out = self._by_run(q, k, v, mask)
        return rearrange(out, "b n heads d -> b heads n d")

    def _in_a_row(self, q: Tensor, k: Tensor, v: Tensor, mask: IntervalMask) -> Tensor:
        """Compute attention for all clips in one packed call, omitting keys that no query sees."""
        k, v = (mask.without_hidden(part.flatten(0, 1)) for part in (k, v))
        seen = [run.end - run.begin for run in mask.runs]
        return self.packed(q.flatten(0, 1), k, v, queries=mask.queries, keys=seen).view(q.shape)

    def _by_run(self, q: Tensor, k: Tensor, v: Tensor, mask: IntervalMask) -> Tensor:
        """Call the kernel once per mask interval, since packing would copy the shared keys."""
        return torch.cat([self.plain(*run) for run in mask.by_run(q, k, v, dim=1)], dim=1)


# --- flash-attn

WRONG_GRADIENTS = "gives wrong gradients"


@dataclass(frozen=True, kw_only=True)
class FlashKernel(PackedKernel):
    """flash-attn 2, 3 (for Hopper) or 4 (written in CuTe). All compute in half precision."""

    module: str
    install: str
    """The name of the package to install."""

    forward_on: tuple[int, ...]
    """The major GPU compute capabilities that support the forward pass."""

    backward_on: tuple[int, ...]
    largest_head: int
    names_longest: bool
    """Whether a packed call needs ``max_seqlen_q`` and ``max_seqlen_k``."""

    traceable: bool = True
    """Whether it registers operators, so that torch.compile keeps it inside a graph."""

    sound_from: str | None = None
    """The first release with right gradients for heads that are no multiple of 32 channels."""

    def obstacle(self, call: Call) -> str | None:
        majors = self.backward_on if call.learns else self.forward_on
        if call.capability is None or call.capability[0] not in majors:
            needed = " or ".join(f"{major}.x" for major in majors)
            found = call.device
            if call.capability is not None:
                found = "{}.{}".format(*call.capability)
            return f"needs a GPU of compute capability {needed}, this is {found}"
        if call.dtype not in (torch.float16, torch.bfloat16):
            return f"needs bfloat16 or float16, got {call.dtype}".replace("torch.", "")
        if call.head_dim % 8 or call.head_dim > self.largest_head:
            limits = f"a multiple of 8 up to {self.largest_head}"
            return f"needs heads of {limits} channels, got {call.head_dim}"
        if not importable(self.module):
            return f"cannot be imported; install {self.install}"
        return self.known_fault(call)

    def known_fault(self, call: Call) -> str | None:
        """Why the installed release would silently compute this call wrongly, or None."""
        if self.sound_from is None or not call.learns or call.head_dim % 32 == 0:
            return None
        if not is_older(self.install, self.sound_from):
            return None
        return (
            f"before {self.sound_from} {WRONG_GRADIENTS} for heads of {call.head_dim} channels; "
            "`pvvae doctor --install-kernels` upgrades it"
        )

    def plain(self, q: Tensor, k: Tensor, v: Tensor) -> Tensor:
        return _output(self._call(self._functions().flash_attn_func, q, k, v, _determinism()))

    def packed(
        self, q: Tensor, k: Tensor, v: Tensor, *, queries: list[int], keys: list[int]
    ) -> Tensor:
        ends = {"cu_seqlens_q": _ends(queries, q), "cu_seqlens_k": _ends(keys, q)}
        longest = {"max_seqlen_q": max(queries), "max_seqlen_k": max(keys)}
        more = (longest if self.names_longest else {}) | _determinism()
        return _output(self._call(self._functions().flash_attn_varlen_func, q, k, v, ends | more))

    def _functions(self) -> Any:
        return loaded(self.module)

    def _call(self, function: Any, q: Tensor, k: Tensor, v: Tensor, options: dict[str, Any]) -> Any:
        if torch.compiler.is_compiling() and not self.traceable:
            # One clean break: torch.compile would otherwise trace into NVIDIA's own compiler.
            function = torch.compiler.disable(function)  # type: ignore[no-untyped-call]
        return function(q, k, v, **options)


FLASH2 = FlashKernel(
    module="flash_attn",
    install="flash-attn",
    forward_on=(8, 9, 10, 11, 12),  # its README: Ampere and newer
    backward_on=(8, 9, 10, 11, 12),
    largest_head=256,
    names_longest=True,
)
FLASH3 = FlashKernel(
    module="flash_attn_interface",
    install="flash-attn-3",
    forward_on=(9,),  # its README: "H100 / H800 GPU"
    backward_on=(9,),
    largest_head=256,
    names_longest=True,
)
FLASH4 = FlashKernel(
    module="flash_attn.cute",
    install="flash-attn-4",
    forward_on=(8, 9, 10, 11, 12),
    backward_on=(9, 10, 11, 12),
    largest_head=128,  # "hdim 64, 96, 128"; later betas take 256 on some GPUs
    names_longest=False,  # it finds it itself (transformers#42404)
    traceable=False,  # flash-attention#2013
    sound_from="4.0.0b43",  # flash-attention#2896: in b36, two backward kernels disagree on a tile
)


def _determinism() -> dict[str, bool]:
    """Keyword arguments that pass on torch's deterministic mode, which flash-attn does not read."""
    return {"deterministic": True} if torch.are_deterministic_algorithms_enabled() else {}


def _output(result: Any) -> Tensor:
    """The attention output. Some builds of versions 3 and 4 return it first in a tuple."""
    out: Tensor = result[0] if isinstance(result, tuple) else result
    return out


def _ends(lengths: list[int], like: Tensor) -> Tensor:
    """The cumulative sequence lengths (``cu_seqlens``) for flash-attn: (sequences + 1,) int32."""
    return torch.tensor([0, *lengths]).cumsum(0).to(like.device, torch.int32, non_blocking=True)


# --- xformers

XFORMERS_OPS = "xformers.ops"
XFORMERS_BIASES = "xformers.ops.fmha.attn_bias"


class EfficientKernel(PackedKernel):
    """xformers' memory-efficient attention, which takes float32 too, but runs only on GPUs.

    Of its masks only ``BlockDiagonalMask`` has gradients in every operator (0.0.35; the one for
    padded keys has none in CUTLASS), so that is the one we use.
    """

    def obstacle(self, call: Call) -> str | None:
        if call.device != "cuda":
            return f"needs a GPU, this is {call.device}"
        if call.dtype not in (torch.float16, torch.bfloat16, torch.float32):
            return f"needs float32, bfloat16 or float16, got {call.dtype}".replace("torch.", "")
        if call.head_dim % 8:
            return f"needs heads of a multiple of 8 channels, got {call.head_dim}"
        return installation_fault()

    def plain(self, q: Tensor, k: Tensor, v: Tensor) -> Tensor:
        out: Tensor = loaded(XFORMERS_OPS).memory_efficient_attention(q, k, v)
        return out

    def packed(
        self, q: Tensor, k: Tensor, v: Tensor, *, queries: list[int], keys: list[int]
    ) -> Tensor:
        bias = loaded(XFORMERS_BIASES).BlockDiagonalMask.from_seqlens(queries, keys)
        attend = loaded(XFORMERS_OPS).memory_efficient_attention
        out: Tensor = attend(q[None], k[None], v[None], attn_bias=bias)
        return out[0]


@constant
def installation_fault() -> str | None:
    """Why the installed xformers can take no call at all, or None."""
    if not importable(XFORMERS_OPS):
        return "cannot be imported; install xformers"
    if not hasattr(loaded(XFORMERS_OPS), "memory_efficient_attention"):
        return "has no attention without mslk; run `pvvae doctor --install-kernels xformers`"
    return None


# --- Flex attention

SMALLEST_HEAD = 16
"""Smallest head of the compiled kernel: Triton's matrix products have no smaller side."""

CACHED_MASKS = 64
"""The number of block masks that are cached. Ours: more than buckets x observed groups."""

RECOMPILE_LIMIT = 1024
"""The most shapes to compile. Past torch's default of 8, flex attention would store all logits."""
FLEX = "torch.nn.attention.flex_attention"
"""It is imported when it is needed, since it imports sympy, which takes half a second."""


class FlexKernel:
    """torch's flex attention: any mask in one kernel, which skips blocks that no query sees.

    Unless it is compiled for each size, it stores every logit. So it is compiled on GPUs, and runs
    eagerly on CPUs, where it serves to check the others. Only GPUs have its gradients (torch 2.13).
    """

    def obstacle(self, call: Call) -> str | None:
        """The reason why this kernel cannot run ``call``, or None if it can."""
        if call.learns and call.device != "cuda":
            return f"has no gradients on this device ({call.device})"
        if call.device == "cuda" and call.head_dim < SMALLEST_HEAD:
            return f"needs heads of at least {SMALLEST_HEAD} channels, got {call.head_dim}"
        return None

    def __call__(self, q: Tensor, k: Tensor, v: Tensor, mask: Mask) -> Tensor:
        """(B, heads, N, D) and (B, heads, M, D) -> (B, heads, N, D)."""
        blocks = None if mask is None else block_mask(mask, q.shape[2], q.device)
        kernel: Any = loaded(FLEX).flex_attention
        if q.is_cuda and not torch.compiler.is_compiling():
            kernel = _compiled()
        out: Tensor = kernel(q, k, v, block_mask=blocks)
        return out


@lru_cache(maxsize=CACHED_MASKS)
def block_mask(mask: IntervalMask | PrefixMask, queries: int, device: torch.device) -> Any:
    """Convert a mask to flex attention's ``BlockMask``, which is cached for all layers."""
    begin, end = mask.bounds(queries) if isinstance(mask, PrefixMask) else mask.bounds(device)

    def sees(clip: Tensor, head: Tensor, query: Tensor, key: Tensor) -> Tensor:
        row = clip if len(begin) > 1 else 0
        return (begin[row, query] <= key) & (key < end[row, query])

    clips = len(begin) if len(begin) > 1 else None
    return loaded(FLEX).create_block_mask(sees, clips, None, queries, mask.keys, device=str(device))


@cache
def _compiled() -> Callable[..., Any]:
    limits = torch._dynamo.config
    limits.recompile_limit = max(limits.recompile_limit, RECOMPILE_LIMIT)
    limits.accumulated_recompile_limit = max(limits.accumulated_recompile_limit, RECOMPILE_LIMIT)
    return torch.compile(loaded(FLEX).flex_attention, dynamic=False)


# --- Short sequences

SHORT = 16
"""Sequences below this length are short. Ours: less than one tile of a tensor core."""


def is_short(q: Tensor, k: Tensor) -> bool:
    """Whether queries and keys (B, heads, N, D) are short; a length left open by export is not."""
    return all(isinstance(n, int) and n < SHORT for n in (q.shape[2], k.shape[2]))


def short_attention(q: Tensor, k: Tensor, v: Tensor) -> Tensor:
    """Unmasked attention over a few tokens, by plain matrix products in float32 or better.

    Fused kernels would pad Latte's five latent frames to a tile of up to 128 tokens, which costs
    time and scratch memory. Like them, this stores only its inputs, so memory plans still hold.
    """
    out: Tensor = _ShortAttention.apply(q, k, v)  # type: ignore[no-untyped-call]
    return out


class _ShortAttention(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, q: Tensor, k: Tensor, v: Tensor) -> Tensor:
        ctx.save_for_backward(q, k, v)
        return (_weights(_wide(q), _wide(k)) @ _wide(v)).to(v.dtype)

    @staticmethod
    @once_differentiable  # type: ignore[untyped-decorator]
    def backward(ctx: Any, *grads: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        q, k, v, grad = (_wide(part) for part in (*ctx.saved_tensors, *grads))
        weights = _weights(q, k)
        of_weights = grad @ v.mT
        centred = of_weights - (weights * of_weights).sum(-1, keepdim=True)
        of_products = weights * centred * q.shape[-1] ** -0.5
        return of_products @ k, of_products.mT @ q, weights.mT @ grad


def _weights(q: Tensor, k: Tensor) -> Tensor:
    return torch.softmax(q @ k.mT * q.shape[-1] ** -0.5, dim=-1)


def _wide(x: Tensor) -> Tensor:
    # On a GPU the cast also orders the values for the products, each of which would copy them.
    order = torch.contiguous_format if x.is_cuda else torch.preserve_format
    return x.to(torch.promote_types(x.dtype, torch.float32), memory_format=order)


# --- Batches too large for one kernel launch

SEQUENCES = 65_535
"""The most sequences per call: the size limit of the CUDA grid axis that flash kernels use."""
MAX_ELEMENTS = 2**31 - 1
"""Largest scratch buffer that 32-bit indices reach."""
TILE_TOKENS, TILE_CHANNELS = 128, 32
"""flash-attn's backward pass pads its scratch buffer to multiples of these."""


def batch_limit(q: Tensor, mask: Mask) -> int:
    """The largest batch of queries like ``q`` (B, heads, N, D) for one call."""
    _, heads, tokens, channels = q.shape
    lengths = mask.queries if isinstance(mask, IntervalMask) else [tokens]
    padded = sum(n + -n % TILE_TOKENS for n in lengths) * (channels + -channels % TILE_CHANNELS)
    return max(1, min(SEQUENCES // len(lengths), MAX_ELEMENTS // max(1, heads * padded)))


def in_batches(
    kernel: Callable[[Tensor, Tensor, Tensor, Mask], Tensor],
    q: Tensor,
    k: Tensor,
    v: Tensor,
    mask: Mask,
) -> Tensor:
    """``kernel(q, k, v, mask)``, in as many calls as the batch needs."""
    # Export leaves sizes open, and a comparison would restrict them.
    if not all(isinstance(size, int) for size in q.shape):
        return kernel(q, k, v, mask)
    limit = batch_limit(q, mask)
    if len(q) <= limit:
        return kernel(q, k, v, mask)
    masks = (_rows(mask, slice(start, start + limit)) for start in range(0, len(q), limit))
    parts = zip(*(torch.split(x, limit) for x in (q, k, v)), masks, strict=True)
    return torch.cat([kernel(*part) for part in parts])


def _rows(mask: Mask, part: slice) -> Mask:
    return PrefixMask(mask.seen[part], mask.dense[part]) if isinstance(mask, PrefixMask) else mask


# --- Choosing a kernel

Backend = Literal["auto", "flash-attn-4", "flash-attn-3", "flash-attn", "xformers", "flex", "sdpa"]


class Kernel(Protocol):
    """An implementation of attention for q (B, heads, N, D) and k, v (B, heads, M, D)."""

    def obstacle(self, call: Call) -> str | None:
        """The reason why this kernel cannot run ``call``, or None if it can."""

    def __call__(self, q: Tensor, k: Tensor, v: Tensor, mask: Mask) -> Tensor:
        """Compute the attention output (B, heads, N, D)."""


WITH_MASKS = [
    SDPBackend.FLASH_ATTENTION,
    SDPBackend.EFFICIENT_ATTENTION,
    SDPBackend.MATH,
]
"""The SDPA backends for masked attention.

They exclude cuDNN, whose gradients can be NaN on Hopper where it is given a mask (pytorch#196678):
for 64, 192, 320 and so on keys, if all scores of a query are far below zero. NVIDIA's report
(cudnn-frontend#628) names no mask, so those key counts avoid it without a mask too."""


class TorchKernel:
    """torch's ``scaled_dot_product_attention``: the reference kernel, which is always available.

    On a GPU it takes flash attention, cuDNN or torch's own.
    """

    def obstacle(self, call: Call) -> str | None:
        """Return None, since this kernel supports every call."""
        return None

    def __call__(self, q: Tensor, k: Tensor, v: Tensor, mask: Mask) -> Tensor:
        """Compute attention. Interval masks run as unmasked calls, which skip masked logits."""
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
"""The order of "auto" on ``CUDNN_ON`` GPUs. On H100, cuDNN takes half the time of flash-attn 2
(pytorch#142132)."""


def choose(backend: Backend, call: Call, mask: Mask = None) -> tuple[Backend, str]:
    """Choose the kernel for a call; return its name and why faster kernels were ruled out.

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
    if isinstance(mask, IntervalMask) and mask.hides_nothing:
        mask = None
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
    elif WRONG_GRADIENTS in why:
        why = f"flash-attn-4 {FLASH4.known_fault(call)}"
    elif UNVERIFIED in why:
        why = f"{next(filter(is_unverified, FASTEST_FIRST))} {UNVERIFIED}"
    elif name == "sdpa" and "cannot be imported" in why:
        why = "`pvvae doctor --install-kernels` installs flash-attn for this GPU"
    return f"attention: {name} on {call.device}" + (f" ({why})" if why else "")


def _obstacle(name: Backend, call: Call) -> str | None:
    return KERNELS[name].obstacle(call) or (UNVERIFIED if is_unverified(name) else None)


def _order(call: Call, mask: Mask) -> tuple[Backend, ...]:
    """The kernels that the "auto" backend tries for a call, in order of preference."""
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
    return torch.cat([_unmasked(*run) for run in mask.by_run(q, k, v, dim=2)], dim=2)
