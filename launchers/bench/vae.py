"""Speed of several VAEs on one clip: encoding, decoding, reconstruction, a training step."""

import argparse
import itertools
import statistics
from collections.abc import Mapping, Sequence
from typing import Any

from tabulate import tabulate

from arch.ranges import Count, Number
from launchers.arguments import add_number, clip_of
from launchers.bench.models import builder, declare_models

HELP = "compare the speed and memory of VAEs"
EXAMPLE = """\
examples:
  pvvae bench vae --models cnn vit wan2.2 --bf16                 (on a GPU, by the paper's protocol)
  pvvae bench vae --models cnn wan2.2 --clip 17x128x128 --batch 1 --warmup 1 --rounds 5

Encoding, decoding and reconstruction with fresh weights, one model after the other in every round.
Memory is that of tensors, weights included; FLOP/s are a share of the fastest large product or
convolution on this machine.
"""
GIB = 2**30


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    declare_models(parser)
    add_number(parser, "--batch", Count, 4, "clips at a time", note="the paper's")
    add_number(parser, "--warmup", Number, 50, "warm-up rounds", note="the paper's")
    add_number(parser, "--rounds", Count, 100, "rounds that are timed", note="the paper's")
    parser.add_argument("--bf16", action="store_true", help="compute in bfloat16, as on GPUs")
    parser.add_argument(
        "--train",
        action="store_true",
        help="also time training: forward and backward of the squared error",
    )
    parser.add_argument(
        "--skip-memory", action="store_true", help="skip the extra pass that measures memory"
    )


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Measure each VAE's speed and memory, with random weights, which do not affect speed.

    Returns:
        ``ratios``: of reconstruction for each pair of models as ``a/b``, and of each part as
        ``a/b part``; ``models``: medians, bytes and FLOPs of each.

    Raises:
        ConfigError: for a model or a clip that does not exist.
    """
    import torch

    from pvvae import distributed
    from pvvae.evaluate.timing.speed import (
        Rounds,
        device_name,
        flops,
        kernel_rates,
        peak_bytes,
        processor_name,
        time_in_turn,
    )
    from pvvae.plan.counting import cast_parameters
    from pvvae.run.progress import say

    shape = (arguments.batch, 3, *clip_of(arguments.clip))
    timed = arguments.rounds
    builds = {name: builder(name, shape) for name in arguments.models}
    dtype = torch.bfloat16 if arguments.bf16 else torch.float32
    device = distributed.device()
    x = torch.rand(shape, generator=torch.Generator().manual_seed(0)) * 2 - 1
    x = x.to(device, dtype)
    models = {}
    for name, build in builds.items():
        say(f"building {name}")
        models[name] = cast_parameters(build().to(device), dtype).eval()
    rounds = Rounds(warmup=arguments.warmup, timed=timed)
    say(f"{rounds.warmup} + {rounds.timed} rounds of {', '.join(models)}")
    seconds = time_in_turn(models, x, rounds=rounds, train=arguments.train)
    facts: dict[str, dict[str, Any]] = {
        name: {
            "parameters": sum(p.numel() for p in model.parameters()),
            "flops": flops(builds[name], shape),
            "peak_bytes": None if arguments.skip_memory else peak_bytes(model, x),
            "seconds": {part: statistics.median(of[name]) for part, of in seconds.items()},
            "quartiles": {part: _quartiles(of[name]) for part, of in seconds.items()},
        }
        for name, model in models.items()
    }
    protocol = {"batch": shape[0], "clip": list(shape[2:]), "dtype": str(dtype)[6:]}
    protocol |= {"device": device_name(), "warmup": rounds.warmup, "rounds": rounds.timed}
    protocol |= {"processor": processor_name()}
    rates = kernel_rates(device, dtype)
    # A model can beat every kernel if the load changed, or if it skips products with padding.
    rates |= {name: of["flops"] / of["seconds"]["reconstruct"] for name, of in facts.items()}
    return {
        "ratios": ratios(facts),
        "models": facts,
        "ceiling_flops_per_second": max(rates.values()),
        "flops_per_second": rates,
        "protocol": protocol,
    }


def ratios(facts: Mapping[str, Mapping[str, Any]]) -> dict[str, float]:
    """Ratios of speed (above 1 if the first is faster) and memory (below 1 if it needs less)."""
    found = {}
    for one, two in itertools.combinations(facts, 2):
        times = facts[one]["seconds"], facts[two]["seconds"]
        found[f"{one}/{two}"] = times[1]["reconstruct"] / times[0]["reconstruct"]
        for part in times[0]:
            found[f"{one}/{two} {part}"] = times[1][part] / times[0][part]
        if facts[one]["peak_bytes"] is not None:
            found[f"{one}/{two} peak memory"] = facts[one]["peak_bytes"] / facts[two]["peak_bytes"]
    return found


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    parts = list(next(iter(result["models"].values()))["seconds"])
    rows = [["model", "M param", "TFLOP", *(f"{part} s" for part in parts), "peak GiB", "of peak"]]
    for name, of in result["models"].items():
        speed = of["flops"] / of["seconds"]["reconstruct"]
        rows.append(
            [
                name,
                f"{of['parameters'] / 1e6:.1f}",
                f"{of['flops'] / 1e12:.3g}",
                *(f"{of['seconds'][part]:.3g}" for part in parts),
                "-" if of["peak_bytes"] is None else f"{of['peak_bytes'] / GIB:.2f}",
                f"{speed / result['ceiling_flops_per_second']:.0%}",
            ]
        )
    lines = [tabulate(rows, tablefmt="plain", disable_numparse=True, stralign="right")]
    rates, protocol = result["flops_per_second"], result["protocol"]
    fastest = max(rates, key=rates.get)
    lines.append(
        f"peak: {rates[fastest] / 1e9:,.0f} GFLOP/s, by {fastest} on {protocol['processor']}"
    )
    return "\n".join(lines + [f"{name}: {value:.3f}" for name, value in result["ratios"].items()])


def _quartiles(values: Sequence[float]) -> list[float]:
    if len(values) < 2:
        return [values[0], values[0]]
    low, _, high = statistics.quantiles(values, n=4)
    return [low, high]
