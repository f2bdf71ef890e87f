"""torch.compile: segment by segment for training, whole for sampling."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import torch
from torch import nn

from pvvae.engine.activation_checkpointing import segments_of

GRAPHS = 1024
"""Recompilation limit per function. We need one graph for each segment class, input shape and
training mode. Shapes are few (buckets x observed groups), but exceed torch's default of 8, after
which it warns and falls back to eager mode. This limit should never be reached."""


def compile_segments(network: nn.Module) -> None:
    """Compile the forward pass of each of ``network``'s segments.

    A whole network would be recompiled for every resolution and number of dropped groups, and ZeRO
    3 would break its graph at every module. Segments are small, and identical ones share graphs.
    Only ``forward`` is replaced, so parameter names do not change.

    Shapes are static: with dynamic shapes, torch 2.13 fails in the backward pass of a convolution
    ("ValueRangeError: Invalid ranges [0:-1]").

    Raises:
        ConfigError: if the network names no segments.
    """
    for segment in segments_of(network, why="compile"):
        segment.forward = compile_static(segment.forward)  # type: ignore[method-assign]


def compile_static(function: Callable[..., Any]) -> Callable[..., Any]:
    """Compile ``function`` once for each shape of its inputs."""
    torch._dynamo.config.recompile_limit = GRAPHS
    torch._dynamo.config.accumulated_recompile_limit = GRAPHS
    return torch.compile(function, dynamic=False)


def compile_caches(folder: Path, environment: Mapping[str, str]) -> dict[str, str]:
    """Variables that keep compiled graphs in ``folder``, unless the user has chosen a place.

    By default they are lost with a node's temporary folder. Triton's own cache stays there, since
    it is unreliable on network disks.
    """
    from torch._inductor.runtime.cache_dir_utils import default_cache_dir

    usual = default_cache_dir()  # torch itself puts it into the environment
    if environment.get("TORCHINDUCTOR_CACHE_DIR", usual) != usual:
        return {}
    return {
        "TORCHINDUCTOR_CACHE_DIR": str(folder.absolute() / "compiled"),
        "TRITON_CACHE_DIR": environment.get("TRITON_CACHE_DIR", f"{usual}/triton"),
    }


def compile_whole(network: nn.Module) -> None:
    """Compile a network for inference at fixed input shapes.

    On a GPU this uses CUDA graphs. Each call then overwrites the previous output, so copy any
    output that you keep.
    """
    network.forward = torch.compile(  # type: ignore[method-assign]
        network.forward, dynamic=False, mode="reduce-overhead"
    )


def leave_hooks_out(network: nn.Module) -> None:
    """Exclude ZeRO 3's weight-gathering hooks from compilation, after DeepSpeed has added them.

    Otherwise torch traces them, including DeepSpeed's counters, and either recompiles whenever
    those change or fails (torch 2.13, DeepSpeed 0.19.8).
    """
    for module in network.modules():
        for hooks in (module._forward_pre_hooks, module._forward_hooks):
            for key, hook in hooks.items():
                hooks[key] = torch.compiler.disable(hook)  # type: ignore[no-untyped-call]
