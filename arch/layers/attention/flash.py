"""The flash-attn packages: version 2, version 3 for Hopper, and version 4 in CuTe."""

from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor

from arch.layers.attention.call import Call
from arch.layers.attention.optional import importable, is_older, loaded
from arch.layers.attention.packed import PackedKernel

WRONG = "gives wrong gradients"


@dataclass(frozen=True, kw_only=True)
class FlashKernel(PackedKernel):
    """One version. All compute in half precision."""

    module: str
    install: str
    """What a user installs."""

    forward_on: tuple[int, ...]
    """Major compute capabilities."""

    backward_on: tuple[int, ...]
    largest_head: int
    names_longest: bool
    """Whether packed sequences need the longest length besides all of them."""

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
            f"before {self.sound_from} {WRONG} for heads of {call.head_dim} channels; "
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
    """These packages do not read torch's switch themselves."""
    return {"deterministic": True} if torch.are_deterministic_algorithms_enabled() else {}


def _output(result: Any) -> Tensor:
    """Versions 3 and 4 return the output alone or before other things, as they were built."""
    out: Tensor = result[0] if isinstance(result, tuple) else result
    return out


def _ends(lengths: list[int], like: Tensor) -> Tensor:
    """Where packed sequences begin and end, as these kernels want it: (sequences + 1,) int32."""
    return torch.tensor([0, *lengths]).cumsum(0).to(like.device, torch.int32, non_blocking=True)
