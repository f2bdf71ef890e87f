"""Activation checkpointing, torch.compile and the memory format of 3D convolutions.

In training, the first two apply to a network's segments: the blocks in ``Network.segments``.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import Any, Literal

import torch
from torch import Tensor, nn
from torch._subclasses.fake_tensor import is_fake
from torch.utils.checkpoint import checkpoint

from arch.interface import Buffers, LayerState, Network
from pvvae import seeding
from pvvae.errors import ConfigError

# --- Activation checkpointing


def segments_of(network: nn.Module, *, why: str) -> tuple[nn.Module, ...]:
    """The segments of ``network``: the modules that it lists for checkpointing and compiling.

    Raises:
        ConfigError: if it lists none. ``why`` is the engine setting to name in the message.
    """
    found = network.segments if isinstance(network, Network) else ()
    if not found:
        raise ConfigError(
            f"{why}: {type(network).__name__} names no segments; leave it off for this network, or "
            "give it the property segments (see arch/interface.py)"
        )
    return found


Recomputed = Literal["none", "half", "all"]
"""Which segments are recomputed: none, every second one, or all."""

LEVELS: tuple[Recomputed, ...] = ("none", "half", "all")
"""The levels of activation checkpointing, in order of decreasing memory and increasing compute."""


Around = Callable[[], AbstractContextManager[Any]]


def recompute(network: nn.Module, level: Recomputed, *, again: Around = nullcontext) -> None:
    """Store only the inputs of ``network``'s segments for the backward pass.

    Replaces each module's ``forward`` in place, which preserves names and hooks. ZeRO 3 gathers a
    segment's weights for the forward pass, and again for the recomputation.

    Args:
        network: the network to change, which must list its segments.
        level: which segments to recompute.
        again: returns a context manager for the recomputation to run in.

    Raises:
        ConfigError: if the network names no segments.
    """
    if level == "none":
        return
    chosen = segments_of(network, why="activation_checkpointing")
    for segment in chosen if level == "all" else chosen[::2]:
        segment.forward = _twice(segment.forward, LayerState(segment), again)  # type: ignore[method-assign]


def _twice(forward: Callable[..., Any], state: LayerState, again: Around) -> Callable[..., Any]:
    @contextmanager
    def repeating(buffers: Buffers, generators: tuple[Any, Any]) -> Iterator[None]:
        with again(), state.kept(buffers), seeding.drawing_from(generators):
            yield

    def run(*inputs: Any, **named: Any) -> Any:
        if not torch.is_grad_enabled():
            return forward(*inputs, **named)
        is_simulated = any(isinstance(x, Tensor) and (x.is_meta or is_fake(x)) for x in inputs)
        # Reentrant checkpointing would silently give no gradients if the input needs none.
        return checkpoint(
            forward,
            *inputs,
            use_reentrant=False,
            preserve_rng_state=not is_simulated,
            context_fn=lambda: (nullcontext(), repeating(state.copy(), seeding.host_state())),
            **named,
        )

    return run


# --- Compilation

RECOMPILE_LIMIT = 1024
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
    torch._dynamo.config.recompile_limit = RECOMPILE_LIMIT
    torch._dynamo.config.accumulated_recompile_limit = RECOMPILE_LIMIT
    return torch.compile(function, dynamic=False)


def compile_caches(folder: Path, environment: Mapping[str, str]) -> dict[str, str]:
    """Environment variables that cache compiled graphs in ``folder``, unless the user set a path.

    By default graphs are lost with a node's temporary folder. Triton's own cache stays there, since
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


# --- Memory format


def channels_first(network: nn.Module) -> None:
    """Make the inputs and outputs of the network's 3D convolutions contiguous, in NCTHW order."""
    for module in network.modules():
        if isinstance(module, nn.Conv3d):
            module.register_forward_pre_hook(_plain_inputs)
            # An upsampling convolution builds its kernel channels-last, and its output follows.
            module.register_forward_hook(_plain_output, prepend=True)


def _plain_inputs(_: nn.Module, inputs: tuple[Any, ...]) -> tuple[Any, ...]:
    return tuple(x.contiguous() if isinstance(x, Tensor) else x for x in inputs)


def _plain_output(_: nn.Module, inputs: tuple[Any, ...], output: Tensor) -> Tensor:
    return output.contiguous()
