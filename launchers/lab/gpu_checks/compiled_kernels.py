"""Compiled networks with each attention kernel: one graph each, and the same numbers.

A kernel that is no operator of torch cuts a graph in two. What most often does so too is state,
hence the chunk of a stream.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn
from torch.utils._pytree import tree_leaves

from arch.latte import LatteConfig
from arch.layers.attention import Call
from arch.vit import ViT, ViTConfig
from launchers.lab.gpu_checks.attention_kernels import usable_kernels
from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.rounding import DTYPES, within_rounding
from launchers.lab.gpu_checks.shipped_networks import fresh, shipped_backbone, shipped_denoiser
from pvvae import distributed
from pvvae.workflows.plan.counting import cast_parameters

COMPILERS = {"cuda": "inductor", "cpu": "eager"}
"""On a CPU inductor compiles C++ for minutes; where a graph breaks is found without it."""
Pass = tuple[Callable[..., Any], tuple[Any, ...]]
"""What is compiled, and what it is called with."""
Case = tuple[ViTConfig | LatteConfig, Callable[[Any, torch.dtype], Pass]]
"""A network, and its pass in a precision."""


def compiled_kernels() -> Iterator[Figure]:
    """Each network with each kernel that can take it, forward and backward."""
    from torch._dynamo.utils import counters  # seconds, which every measurement would take

    device = distributed.device()
    dtype, compiler = DTYPES[device.type], COMPILERS[device.type]
    for name, (config, make) in _cases().items():
        call = Call.on(device, dtype, config.width // config.heads, learns=True)
        exact = _values(*make(fresh(config).double(), torch.float64))
        for kernel, computes in usable_kernels(device.type):
            if computes.obstacle(call) is not None:
                continue
            network = fresh(replace(config, attention_backend=kernel))
            run, inputs = make(cast_parameters(network, dtype), dtype)
            usual = _values(run, inputs)
            torch._dynamo.reset()
            counters.clear()
            found = _values(torch.compile(run, backend=compiler, dynamic=False), inputs)
            graphs = counters["stats"]["unique_graphs"]
            yield Figure(name=f"{name}, {kernel}, graphs:", value=graphs, most=1)
            yield within_rounding(f"{name}, {kernel}", found, usual=usual, exact=exact)


def _cases() -> dict[str, Case]:
    whole, denoiser = shipped_backbone("tiny/vit"), shipped_denoiser("tiny/latte")
    assert isinstance(whole, ViTConfig) and isinstance(denoiser, LatteConfig)
    whole = replace(whole, encoder_blocks=1, decoder_blocks=1)
    return {
        "encoder": (whole, _encoder),
        "chunk": (replace(whole, attention="block_causal", window=2), _chunk),
        "denoiser": (replace(denoiser, depth=2), _denoiser),
    }


def _encoder(network: ViT, dtype: torch.dtype) -> Pass:
    return network.encoder, (_noise(1, 3, 9, 128, 128).to(dtype),)


def _chunk(network: ViT, dtype: torch.dtype) -> Pass:
    """The second of a stream; streams are of networks that have learned."""
    clip = _noise(1, 3, 9, 128, 128).to(dtype)
    network.requires_grad_(False)
    _, past = network.encoder.stream(clip[:, :, :5])
    return network.encoder.stream, (clip[:, :, 5:], past)


def _denoiser(network: nn.Module, dtype: torch.dtype) -> Pass:
    device = distributed.device()
    label = torch.zeros(2, dtype=torch.long, device=device)
    times = torch.tensor([0.2, 0.9], device=device)
    return network, (_noise(2, 32, 3, 12, 12).to(dtype), times, label)


def _noise(*shape: int) -> Tensor:
    return torch.randn(shape, generator=torch.Generator().manual_seed(1)).to(distributed.device())


def _values(run: Callable[..., Any], inputs: tuple[Any, ...]) -> list[Tensor]:
    """All results; and, if it learns, the gradients of all weights as one tensor."""
    results = [leaf for leaf in tree_leaves(run(*inputs)) if isinstance(leaf, Tensor)]
    if not results[0].requires_grad:
        return results
    assert isinstance(run, nn.Module)  # a compiled module is one too
    loss = torch.stack([result.square().mean() for result in results]).sum()
    gradients = torch.autograd.grad(loss, list(run.parameters()))
    return [*(r.detach() for r in results), torch.cat([g.flatten() for g in gradients])]
