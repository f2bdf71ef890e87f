"""xformers' memory-efficient attention, whose masks are objects of its own."""

import torch
from torch import Tensor

from arch.interop.cuda_runtime import load_for_xformers
from arch.layers.attention.call import Call
from arch.layers.attention.optional import constant, importable, loaded, module_or_none
from arch.layers.attention.packed import PackedKernel

OPERATORS = "xformers.ops"
LIBRARY = "xformers._cpp_lib"
BIASES = "xformers.ops.fmha.attn_bias"


class EfficientKernel(PackedKernel):
    """Takes every precision, on GPUs alone.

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
        out: Tensor = loaded(OPERATORS).memory_efficient_attention(q, k, v)
        return out

    def packed(
        self, q: Tensor, k: Tensor, v: Tensor, *, queries: list[int], keys: list[int]
    ) -> Tensor:
        bias = loaded(BIASES).BlockDiagonalMask.from_seqlens(queries, keys)
        attend = loaded(OPERATORS).memory_efficient_attention
        out: Tensor = attend(q[None], k[None], v[None], attn_bias=bias)
        return out[0]


@constant
def installation_fault() -> str | None:
    """Why the installed xformers can take no call at all, or None."""
    load_for_xformers()
    if not importable(OPERATORS):
        return "cannot be imported; install xformers"
    library = module_or_none(LIBRARY)
    if library is not None and not vars(library).get("_built_with_cuda", True):
        return "cannot load its CUDA library; run `pvvae doctor --install-kernels xformers`"
    return None
