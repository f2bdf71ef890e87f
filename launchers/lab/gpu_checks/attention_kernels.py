"""Correctness and speed of attention kernels at the networks' head sizes and masks."""

import math
import time
from collections.abc import Iterator
from functools import partial

import torch
from torch import Tensor

from arch.layers.attention import Backend, Interval, IntervalMask, Mask, PrefixMask
from arch.layers.attention.kernels import KERNELS, Kernel, call_of, in_batches, short_attention
from launchers.doctor.machine.attention import COMPILED, HEADS, TOKENS, TOLERANCES, Attend, error
from launchers.lab.gpu_checks.figure import Figure

GROUP = TOKENS // 3
"""Tokens of one of a clip's three groups."""
MANY = 65_536
"""Sequences: one more than CUDA allows blocks along the second axis of a grid."""
GROUPS = (5, 17)
"""Latent frames of 17 and 65 frames at a stride of four."""
ROUNDS = 5
LOW_KEYS, LOW_LOGIT = 576, -100.0
"""A frame of 384 x 384 pixels, with logits at which cuDNN's gradients have been NaN."""
CHUNK = "chunk of a stream"
"""The mask of which queries are fewer than keys."""


def kernels() -> Iterator[Figure]:
    """Each kernel that can take a call, for every head and mask, values and gradients."""
    device, dtype = _here()
    for name, kernel in usable_kernels(device):
        for width in HEADS:
            inputs = _inputs(2, 2, TOKENS, width, device=device, dtype=dtype)
            if kernel.obstacle(call_of(*inputs)):
                continue
            q, k, v = inputs
            for kind, mask in masks(device).items():
                asked = q[:, :, :GROUP] if kind == CHUNK else q  # the newest group's
                yield Figure(
                    name=f"{name}, {width} wide, {kind}:",
                    value=error(kernel, (asked, k, v), mask),
                    most=TOLERANCES[dtype],
                )
            finite = math.isfinite(error(kernel, _low_logits(width, device, dtype), None))
            what = f"{name}, {width} wide, not finite at logits near {LOW_LOGIT:g}:"
            yield Figure(name=what, value=float(not finite), most=0)


def _low_logits(width: int, device: str, dtype: torch.dtype) -> tuple[Tensor, Tensor, Tensor]:
    """Queries, keys and values whose first channel shifts every logit by ``LOW_LOGIT``."""
    q, k, v = _inputs(1, 2, LOW_KEYS, width, device=device, dtype=dtype)
    size = math.sqrt(-LOW_LOGIT * math.sqrt(width))
    with torch.no_grad():
        q[..., 0], k[..., 0] = size, -size
    return q, k, v


def many_sequences() -> Iterator[Figure]:
    """Latte's attention in time: a sequence for each place, a token for each group."""
    device, dtype = _here()
    inputs = _inputs(MANY, 1, 5, 8 if device == "cpu" else 72, device=device, dtype=dtype)
    ways: dict[str, Attend] = {"plain products": lambda q, k, v, _: short_attention(q, k, v)}
    for backend, kernel in usable_kernels(device):
        if not kernel.obstacle(call_of(*inputs)):
            ways[backend] = partial(in_batches, kernel)
    for name, attend in ways.items():
        found = error(attend, inputs, None)
        yield Figure(name=f"{name}, {MANY:,} sequences:", value=found, most=TOLERANCES[dtype])
        yield Figure(name=f"{name}, forward:", value=_milliseconds(attend, inputs, None), unit="ms")


def block_causal() -> Iterator[Figure]:
    """Milliseconds of a forward pass, by kernel and number of groups; tiny without a GPU."""
    device, dtype = _here()
    size = 16 if device == "cpu" else 256
    for groups in GROUPS:
        causal = IntervalMask.block_causal(groups, size=size, window=None)
        inputs = _inputs(1, 4, groups * size, 128, device=device, dtype=dtype)
        for name, kernel in usable_kernels(device):
            if not kernel.obstacle(call_of(*inputs)):
                for seen, mask in (("", causal), (", all seen", None)):
                    spent = _milliseconds(kernel, inputs, mask)
                    what = f"{name}, {groups} groups of {size}{seen}:"
                    yield Figure(name=what, value=spent, unit="ms")


def usable_kernels(device: str) -> Iterator[tuple[Backend, Kernel]]:
    """All by name; on a CPU without flex, which would be compiled for minutes and tell nothing."""
    for name, kernel in KERNELS.items():
        if device == "cuda" or name != COMPILED:
            yield name, kernel


def _here() -> tuple[str, torch.dtype]:
    return ("cuda", torch.bfloat16) if torch.cuda.is_available() else ("cpu", torch.float32)


def masks(device: str) -> dict[str, Mask]:
    """What queries may see, in the ways that networks ask for, for 2 clips of ``TOKENS`` tokens."""
    short, long = 5 * TOKENS // 12, 7 * TOKENS // 12
    clips = [
        IntervalMask((Interval(short, 0, short),), short),
        IntervalMask((Interval(long, 0, GROUP),), long),
    ]
    causal = [
        IntervalMask.block_causal(n, size=GROUP // 2, window=window)
        for n, window in ((2, None), (4, 2))
    ]
    return {
        "all": None,
        "observed": PrefixMask.of(torch.tensor([GROUP, TOKENS], device=device), keys=TOKENS),
        "block causal": IntervalMask.block_causal(3, size=GROUP, window=None),
        "window": IntervalMask.block_causal(3, size=GROUP, window=2),
        "packed": IntervalMask.packed(clips),
        "packed block causal": IntervalMask.packed(causal),
        CHUNK: IntervalMask.block_causal(1, size=GROUP, window=2, before=2),
    }


def _inputs(
    batch: int, heads: int, tokens: int, width: int, *, device: str, dtype: torch.dtype
) -> tuple[Tensor, Tensor, Tensor]:
    """Queries, keys and values (B, heads, N, D) that want gradients."""
    generator = torch.Generator().manual_seed(0)
    q, k, v = (
        torch.randn(batch, heads, tokens, width, generator=generator)
        .to(device, dtype)
        .requires_grad_()
        for _ in range(3)
    )
    return q, k, v


def _milliseconds(kernel: Attend, inputs: tuple[Tensor, Tensor, Tensor], mask: Mask) -> float:
    """The fastest of some passes, after one that is not counted."""
    spent = []
    with torch.no_grad():
        for _ in range(ROUNDS + 1):
            began = time.perf_counter()
            kernel(*inputs, mask)
            if torch.cuda.is_available():
                torch.cuda.synchronize()
            spent.append(time.perf_counter() - began)
    return 1000.0 * min(spent[1:])
