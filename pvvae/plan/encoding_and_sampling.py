"""Plans time, memory and disk for encoding clips and sampling videos."""

import dataclasses
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

import torch
from torch import Tensor, nn

from arch.interface import Backbone, DenoiserConfig, Text, frozen_in
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.plan.counting import memory_of
from pvvae.plan.loader import PIXELS_A_SECOND
from pvvae.plan.plan import Machines
from pvvae.plan.table import columns
from pvvae.plan.vae_rehearsal import META
from pvvae.pretrained.text_encoder import TextConfig, encoder_size
from pvvae.training.monitoring.gpus import usable_memory

ASSUMPTIONS = """\
What this rests on
  FLOPs     Two for a multiplication and an addition; norms and activation functions count nothing.
  Memory    All tensors alive at the worst moment of a batch, and weights; what decodes works beside
            what denoises.
  Time      {fraction:.0%} of a GPU's peak: {bf16:.0f} TFLOP/s in bf16, half as many in TF32,
            and {fp32:.0f} in fp32.
  Clips     {read:.0f} million pixels a second of a core, as `pvvae bench data` finds for videos of
            256x256; larger ones take longer. Workers read while a GPU works, which waits without
            any."""


@dataclass(frozen=True, kw_only=True)
class Part:
    """One network's parameter count, FLOPs and peak memory during inference."""

    parameters: int
    flops: float
    """FLOPs of one item."""
    peak: int
    """Most bytes alive at once, weights included."""
    precision: Literal["fp32", "tf32", "bf16"] = "fp32"


@dataclass(frozen=True, kw_only=True)
class ItemPlan:
    """The plan of an encoding or sampling job, whose items are divided among the GPUs."""

    machines: Machines
    kind: str
    """What an item is, in the plural: clips or samples."""
    count: int
    """Number of items; 0 where the data are not there yet."""
    batch: int
    parts: dict[str, Part]
    disk_bytes: int
    """Bytes that are written of one item."""
    pixels: int = 0
    """Pixels that are read for one item."""
    readers: int = 0
    """Processes that decode ahead for each GPU; 0 decodes in the process that works on it."""

    @property
    def seconds(self) -> dict[str, float]:
        """Seconds of one GPU for one item, broken down by activity."""
        device = self.machines.device
        rates = {
            "bf16": device.bf16_flops,
            "tf32": device.bf16_flops / 2,
            "fp32": device.fp32_flops,
        }
        found = {
            f"the {name}": part.flops / rates[part.precision] / self.machines.fraction
            for name, part in self.parts.items()
        }
        if self.pixels:
            reading = self.pixels / (max(self.readers, 1) * PIXELS_A_SECOND)
            hidden = sum(found.values()) if self.readers else 0.0
            found["waiting for clips"] = max(reading - hidden, 0.0)
        return found

    @property
    def fits(self) -> bool:
        """Whether a batch has room on a GPU."""
        return sum(part.peak for part in self.parts.values()) <= usable_memory(self.machines.device)


def encoding(network: Backbone, clip: tuple[int, int, int], *, batch: int) -> Part:
    """The cost of encoding clips of size ``clip`` (T, H, W); ``network`` is on the meta device."""
    x = torch.empty(batch, 3, *clip, device=META)
    return _part(network, lambda: network.encode(x), x)


def decoding(network: Backbone, grid: tuple[int, int, int], *, batch: int) -> Part:
    """The cost of decoding latents of ``grid`` (t, h, w); ``network`` is on the meta device."""
    z = torch.empty(batch, network.latent_channels, *grid, device=META)
    return _part(network, lambda: network.decode(z), z)


def denoising(
    config: DenoiserConfig,
    grid: tuple[int, int, int],
    sampler: SamplerConfig,
    *,
    batch: int,
    precision: Literal["fp32", "bf16"],
    tokens: int = 0,
) -> Part:
    """The cost of all sampler steps for latents of ``grid`` (t, h, w) and ``tokens`` of text."""
    dtype = torch.bfloat16 if precision == "bf16" else torch.float32
    with META:
        network = config.build().to(dtype).eval().requires_grad_(False)
    guided = sampler.guidance != 1
    rows = batch * (2 if guided else 1)  # with a class and without, in one batch
    x = torch.empty(rows, config.latent_channels, *grid, device=META, dtype=dtype)
    label = None
    if config.num_classes:
        label = torch.zeros(rows, device=META, dtype=torch.int64)
    prompts = []
    if tokens:
        lengths = torch.empty(rows, device=META, dtype=torch.int64)
        prompts.append(Text(torch.empty(rows, tokens, config.text_channels, device=META), lengths))
    one = _part(network, lambda: network(x, torch.empty(rows, device=META), label, *prompts), x)
    low, high = sampler.guidance_interval
    passes = 1 + (high - low) if guided else 1.0
    evaluations = sampler.steps * sampler.solver.evaluations
    return dataclasses.replace(one, flops=one.flops * passes * evaluations, precision=precision)


def prompting(config: TextConfig) -> Part:
    """The cost of running the text encoder on one prompt."""
    parameters = encoder_size(config.model)[1]
    flops = 2 * parameters * config.tokens
    return Part(parameters=parameters, flops=flops, peak=2 * parameters, precision="bf16")


def _part(network: nn.Module, work: Callable[[], object], given: Tensor) -> Part:
    def phases():  # type: ignore[no-untyped-def]
        with torch.no_grad():
            made = work()
        yield "forward"
        del made

    network = torch.nn.ModuleList([network, *frozen_in(network)])
    found = memory_of(phases, [network])
    held = [given, *network.parameters(), *network.buffers()]
    return Part(
        parameters=sum(parameter.numel() for parameter in network.parameters()),
        flops=found.flops / len(given),
        peak=found.peak + sum(tensor.numel() * tensor.element_size() for tensor in held),
    )


def data(plan: ItemPlan) -> dict[str, Any]:
    """The plan as plain data: bytes, FLOPs, seconds."""
    return dataclasses.asdict(plan) | {"seconds": plan.seconds}


def _seconds(plan: ItemPlan) -> str:
    """The table of an item's time by activity, and a line that names the bottleneck."""
    parts, whole = plan.seconds, sum(plan.seconds.values())
    rows = [[name, f"{part:,.3g}", f"{part / whole:.0%}"] for name, part in parts.items()]
    most = max(parts, key=lambda name: parts[name])
    return columns(["Seconds of one", "", ""], rows) + f"\n  Bound by {most}."


def text(plan: ItemPlan, *, title: str) -> str:
    """The plan as ``pvvae plan`` prints it."""
    machines, count = plan.machines, plan.count or 1000
    where = f"{machines.nodes} x {machines.gpus} {machines.device.name}"
    known = "" if plan.count else ", as their number is not known yet"
    rows = [
        [
            f"{name}, {part.precision}",
            f"{part.parameters:,}",
            f"{part.flops / 1e12:,.4g}",
            f"{part.peak / 2**30:,.2f}",
        ]
        for name, part in plan.parts.items()
    ]
    heads = ["Network", "parameters", "TFLOP of one", f"GiB, batch of {plan.batch}"]
    room = (
        ""
        if plan.fits
        else f"\n  More than the {usable_memory(machines.device) / 2**30:.0f} GiB there"
    )
    seconds = count * sum(plan.seconds.values())
    totals = [
        ["minutes", f"{seconds / 60 / machines.processes:,.3g}"],
        ["GPU-hours", f"{seconds / 3600:,.3g}"],
        ["GB of disk", f"{count * plan.disk_bytes / 1e9:,.3g}"],
    ]
    device = machines.device
    rests = ASSUMPTIONS.format(
        fraction=machines.fraction,
        bf16=device.bf16_flops / 1e12,
        fp32=device.fp32_flops / 1e12,
        read=PIXELS_A_SECOND / 1e6,
    )
    head = f"{title}: {count:,} {plan.kind} on {where}{known}"
    networks, whole = columns(heads, rows) + room, columns(["All of them", ""], totals)
    return "\n\n".join([head, networks, _seconds(plan), whole, rests])
