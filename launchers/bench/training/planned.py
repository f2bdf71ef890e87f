"""Planned step times, from this machine's measured limits, beside real ones."""

import argparse
import statistics
import tempfile
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.arguments import add_blocks
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.evaluate.timing import rounds

if TYPE_CHECKING:
    from pvvae.plan.floors import Limits

HELP = "the plan's step times with this machine's limits, beside real steps"
EXAMPLE = """\
examples:
  OMP_NUM_THREADS=1 pvvae bench plan --size small

Measures the machine's rates of products, narrow convolutions and memory, and its time for an empty
operator. Then plans and times steps of the paper's CNN, Transformer and Latte at a size, with one
small clip. On a CPU these have float32, and all times are those of the process's cores.
"""
CLIP = {"frames": 17, "height": 64, "width": 64, "batch": 1}
NARROW = 24
"""The channels of the convolution that measures how much less efficient narrow ones are."""
GRID = (5, 8, 8)
"""The shape (t, h, w) of Latte's latents."""
ELEMENTS = {"cpu": 2**22, "cuda": 2**27}
"""Elements in each of the three tensors that measure memory bandwidth: more than caches hold."""


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    parser.add_argument(
        "--size",
        default="small",
        metavar="NAME",
        help="name of a size preset in configs/sizes; default: small",
    )
    add_blocks(parser, default=3, what="network")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Measure the limits, then plan and time each network.

    Returns:
        ``ratios``: planned over real speed; ``seconds``: both times of each; ``limits``.
    """
    from pvvae.accelerator import keep_freed_memory, on_cpu, settle_accelerator

    settle_accelerator()
    if on_cpu():
        keep_freed_memory()

    from pvvae.engine import start
    from pvvae.plan.plan import Machines, make_plan
    from pvvae.plan.stage import stage_of
    from pvvae.plan.trials.real_steps import timed_steps, trainer_of
    from pvvae.plan.trials.synthetic_data import on_made_up_data
    from pvvae.plan.trials.trial import for_trials, on_whole_clips
    from pvvae.training.monitoring.gpus import DEVICES

    start()
    limits, seconds = _limits(), {}
    device = replace(DEVICES["h800"], bf16_flops=limits.half_flops)
    machines = Machines(nodes=1, gpus=1, device=device, fraction=1.0, measured_limits=limits)
    for name, config in _configs(arguments.size, on_cpu=limits.is_host).items():
        with tempfile.TemporaryDirectory(prefix="pvvae-bench-") as folder:
            config = on_made_up_data(
                for_trials(on_whole_clips(config), Path(folder)),
                Path(folder),
                processes=1,
                grid=GRID,
            )
            stage = stage_of(config, freeze_encoder=False, processes=1)
            plan = make_plan(replace(stage, rehearsals={}, readers=0), machines)
            trainer, real = trainer_of(config), []
            trainer.start(0, rollbacks=0)
            for step in range(arguments.blocks + 2):
                timed = timed_steps(trainer.step, [step])
                real.append(timed.cpu if limits.is_host else timed.seconds)
        seconds[name] = {"planned": plan.seconds_per_step, "real": statistics.median(real[2:])}
    return {
        "ratios": {
            f"{name} planned/real": of["real"] / of["planned"] for name, of in seconds.items()
        },
        "seconds": seconds,
        "limits": limits._asdict(),
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    limits = result["limits"]
    lines = [f"{'':8}  planned s    real s  real over planned"]
    for name, of in result["seconds"].items():
        lines.append(
            f"{name:8}{of['planned']:11.3f}{of['real']:10.3f}{of['real'] / of['planned']:19.2f}"
        )
    rates = (
        f"{limits['full_flops'] / 1e9:,.0f} GFLOP/s in fp32, {limits['bandwidth'] / 1e9:,.1f} GB/s"
    )
    return "\n".join(
        [
            *lines,
            f"{rates}, {limits['launch'] * 1e6:.1f} microseconds an operator",
            f"convolutions reach half the rate at {limits['narrow']:.0f} channels",
        ]
    )


def _configs(size: str, *, on_cpu: bool) -> dict[str, Any]:
    from launchers.recipe import Stage, apply_recipe, read_variables

    keys: dict[str, Any] = {"data.slots": 1, "data.buckets": [CLIP], "slots": 1, "batch": 1}
    keys["objective.lpips_frames"] = 1  # or both VAEs would spend most of a step on it
    if on_cpu:
        keys |= {"engine.precision": "fp32", "discriminator_engine.precision": "fp32"}
    found = {}
    for network in ("cnn", "vit"):
        stages = [
            Stage(SHIPPED_CONFIGS / network / f"{name}.yaml") for name in ("predictive", "latte")
        ]
        vae, latte = apply_recipe(stages, read_variables({"size": size}, keys)).stages
        found[network] = vae.load()
    return found | {"latte": latte.load()}


def _limits() -> Limits:
    import torch

    from pvvae import distributed
    from pvvae.evaluate.timing.speed import kernel_rates, now
    from pvvae.plan.floors import Limits

    device = distributed.device()
    is_host = device.type == "cpu"
    clock = time.process_time if is_host else now

    def median(work: Callable[[], object]) -> float:
        return statistics.median(rounds.timed(work, clock=clock)() for _ in range(9))

    def chain() -> None:
        x = one
        for _ in range(500):
            x = x * one
        torch.autograd.grad(x.sum(), one)

    one = torch.ones(1, device=device, requires_grad=True)
    a, b, c = torch.ones(3, ELEMENTS[device.type], device=device)
    full = statistics.median(kernel_rates(device, torch.float32, clock=clock).values())
    half = full if is_host else statistics.median(kernel_rates(device, torch.bfloat16).values())
    bandwidth = 3 * a.nbytes / median(lambda: torch.add(a, b, out=c))
    x = torch.ones(1, 8, 64, 64, NARROW, device=device).movedim(-1, 1)
    kernel = torch.ones(NARROW, NARROW, 3, 3, 3, device=device)
    flops = 2 * torch.conv3d(x, kernel).numel() * kernel[0].numel()
    narrow = NARROW * max(median(lambda: torch.conv3d(x, kernel)) * full / flops - 1, 0)
    # Each link is one product, and in the backward pass two and a sum.
    return Limits(half, full, bandwidth, median(chain) / 2000, is_host=is_host, narrow=narrow)
