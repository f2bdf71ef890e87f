"""The speed of tiled decoding, beside the tiled decoding of a VAE of diffusers."""

import argparse
import math
import statistics
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

from launchers.arguments import clip_of
from launchers.lab.bench.models import builder
from pvvae.errors import ConfigError, said_of

if TYPE_CHECKING:
    from torch import Tensor

    from arch.interface import Backbone
    from pvvae.autoencoder.tiling import Tiling

GIB = 2**30


def measure_speed(arguments: argparse.Namespace) -> dict[str, Any]:
    """Decode random latents with fresh weights. The first pass measures memory, and warms up."""
    import torch

    from pvvae import distributed
    from pvvae.run.progress import say
    from pvvae.workflows.evaluate.timing.rounds import interleaved, timed
    from pvvae.workflows.evaluate.timing.speed import device_name, now, processor_name

    clip = frames, height, width = clip_of(arguments.clip)
    if max(height, width) <= arguments.tile:
        raise ConfigError("--tile: the picture is no larger than a tile")
    builds = {name: builder(name, (1, 3, *clip)) for name in arguments.models}
    decoders, facts = {}, {}
    with torch.no_grad():
        for name, build in builds.items():
            say(f"building {name}")
            model = build().eval()
            model.discard(model.encoder)
            model.to(distributed.device())
            cells = (side // model.stride.space for side in (height, width))
            shape = (1, model.latent_channels, model.latent_frames(frames), *cells)
            z = torch.randn(shape, device=distributed.device())
            with said_of(f"--tile: {name}"):
                decode, tiling = _tiled_decoding(model, arguments.tile, (height, width))
            decoders[name] = partial(decode, z)
            facts[name] = {"tiles": str(tiling)} | _memory(model, decoders[name], z)
        # On a CPU that other programs share, only this process's own time is comparable.
        clock = now if distributed.device().type == "cuda" else time.process_time
        say(f"{arguments.rounds} rounds of {', '.join(decoders)}")
        timers = {name: timed(decoder, clock=clock) for name, decoder in decoders.items()}
        for name, laps in interleaved(timers, warmup=0, rounds=arguments.rounds).items():
            facts[name]["seconds"] = laps
    *ours, other = facts
    seconds = {name: statistics.median(of["seconds"]) for name, of in facts.items()}
    ratios = {}
    for name in ours:
        ratios[f"{name}/{other}"] = seconds[other] / seconds[name]
        ratios[f"{name}/{other} peak memory"] = (
            facts[name]["peak_bytes"] / facts[other]["peak_bytes"]
        )
    protocol = {"clip": list(clip), "device": device_name(), "processor": processor_name()}
    return {"ratios": ratios, "models": facts, "protocol": protocol}


def speed_table(result: Mapping[str, Any]) -> list[str]:
    """The result as lines for a terminal."""
    return [
        f"{name}: {statistics.median(of['seconds']):.3g} s, {of['peak_bytes'] / GIB:.2f} GiB "
        f"({of['weight_bytes'] / GIB:.2f} for weights), {of['tiles']}"
        for name, of in result["models"].items()
    ]


def _tiled_decoding(
    model: "Backbone", tile: int, frame: tuple[int, int]
) -> "tuple[Callable[[Tensor], Tensor], Tiling]":
    """The tiled decoding of diffusers for its Wan VAEs, and ours for all others.

    diffusers cuts its last tiles short. Ours have one size, so they are evened out as
    ``reconstruct`` does it: the same overlap, and no tile larger than ``tile``. Small tiles are
    batched as in ``reconstruct`` too.
    """
    from arch.peers.diffusers import Peer
    from pvvae import distributed
    from pvvae.autoencoder.tiling import Tiling, decode_tiles, even_tiling
    from pvvae.workflows.plan.reconstruction import BATCHED_PIXELS

    tiling = Tiling.of(tile, None, stride=model.stride.space)
    step = tile - tiling.overlap
    if isinstance(model, Peer) and type(model.network).__name__ == "AutoencoderKLWan":
        model.network.enable_tiling(tile, tile, step, step)
        return model.decode, tiling
    rows, columns = (max(-(-(side - tiling.overlap) // step), 1) for side in frame)
    tiling = even_tiling(frame, (rows, columns), tiling.overlap, stride=model.stride.space)
    batch = max(BATCHED_PIXELS[distributed.device().type] // math.prod(tiling.shape), 1)
    return partial(decode_tiles, model, tiling=tiling, batch=batch), tiling


def _memory(model: "Backbone", decode: "Callable[[], Tensor]", z: "Tensor") -> dict[str, Any]:
    """Bytes of the decoder's weights, and the peak of all tensors with them."""
    from pvvae.workflows.plan.storages import LiveStorages

    held = [*model.parameters(), *model.buffers()]
    with LiveStorages([*held, z]) as live:
        decode()
    weights = sum(tensor.nbytes for tensor in held)
    return {"weight_bytes": weights, "peak_bytes": weights + live.peak}
