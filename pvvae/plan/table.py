"""Printing a plan as text, or as JSON."""

import dataclasses
from collections.abc import Sequence
from typing import Any

from tabulate import tabulate

from pvvae.data.idle_processes import idle_line
from pvvae.data.schedule import Bucket
from pvvae.engine import Recomputed
from pvvae.plan.floors import OF_PEAK
from pvvae.plan.loader import (
    DECODED_A_SECOND,
    FAST_DECODE_A_SECOND,
    PIXELS_A_SECOND,
    PLANAR_A_SECOND,
    RESIZED_A_SECOND,
    SECOND_THREAD,
    SHRUNK_A_SECOND,
    TOLERATED,
    waiting_share,
)
from pvvae.plan.plan import ZERO_STAGES, Machines, Plan
from pvvae.plan.trials.dry_run import DryRun
from pvvae.training.monitoring.gpus import RESERVED

GIB = 2**30
PARTS = ("weights", "gradients", "optimizer", "average", "buckets")
"""Fields of ``States``, in the order of the table."""

ASSUMPTIONS = """\
What this rests on
  FLOPs     Counted by the formulas of torch's FlopCounterMode over the stage's own networks and
            losses, on tensors without memory: forward, and backward as it runs, not as a multiple.
            Two for a multiplication and an addition; norms and activation functions count nothing.
  Dropping  FLOPs are means over the numbers of dropped groups, memory is that of dropping none.
  Memory    All tensors alive at the worst moment of a micro-batch, with the GAN if there is one,
            and attention in fused kernels; what lasts, and what is saved for or passes in the
            backward pass.
            {reserved:.0%} of {memory:.0f} GB is left to CUDA, NCCL, workspaces
            and fragments (ours). ZeRO as in DeepSpeed 0.19.8, which does not run bf16 at stage 0.
  Time      The slowest GPU of each step that the stage's schedule draws, at {fraction:.0%} of the
            {peak:.0f} TFLOP/s of dense bf16: {whose}.
            Evaluation costs nothing. After --measure, the hours follow from the measured step.
  Floors    A step takes longer if its uncompiled operators do: each the longer of its bytes at
            {bandwidth:.1f} TB/s and its FLOPs at {best:.0%} of the peak, half that in fp32; and
            {launch:.0f} microseconds of the host to launch it. All ours, and not measured.
  Sending   What ZeRO sends, at the full rate of {link}.
  Clips     Million pixels a second of a core: {fast:.0f} of prepared video decoded, {planar:.0f} of
            other video, {shrunk:.0f} scaled down. With Pillow: {decoded:.0f} decoded,
            {resized:.0f} scaled down, {read:.0f} handed over.
            Without data, stored clips are 16:9 and fill the largest bucket.
            Each is decoded from the key frame before its start.
  CPUs      {cpus} (--cpus), {threads} (--hyperthreads).
  Disk      {keep} kept checkpoints, the best, and the one being written; shards of all GPUs."""


def text(plan: Plan, *, title: str, own_fraction: bool) -> str:
    """The plan as ``pvvae plan`` prints it."""
    parts = [_head(plan, title), _networks(plan), _flops(plan), _lasting(plan)]
    parts += [
        _memory(plan),
        _batches(plan),
        _time(plan),
        _assumptions(plan, own_fraction=own_fraction),
    ]
    return "\n\n".join(parts)


def data(plan: Plan) -> dict[str, Any]:
    """The plan as plain data: bytes, FLOPs, seconds, hours."""
    released = {"micro_batches": "slots", "sp_size": "team"}  # programs read these keys
    plain = {released.get(key, key): value for key, value in dataclasses.asdict(plan).items()}
    plain |= {
        "needed_bytes": {
            level: {zero: plan.needed(zero, level) for zero in ZERO_STAGES}
            for level in plan.buckets[0].levels
        },
        "seconds_per_step": plan.seconds_per_step,
        "seconds": plan.parts,
        "decoding_cores": plan.decoding_cores,
        "hours": plan.hours,
        "gpu_hours": plan.gpu_hours,
    }
    return plain


def _head(plan: Plan, title: str) -> str:
    machines = plan.machines
    where = f"{machines.nodes} x {machines.gpus} {machines.device.name}"
    shared = f", {plan.sp_size} GPUs to a micro-batch" if plan.sp_size > 1 else ""
    return f"{title}: {plan.steps:,} steps of {plan.micro_batches} micro-batches on {where}{shared}"


def _networks(plan: Plan) -> str:
    rows = [
        [name, f"{sizes.trainable:,}", f"{sizes.frozen:,}"] for name, sizes in plan.networks.items()
    ]
    return columns(["Parameters", "trainable", "frozen"], rows)


def _flops(plan: Plan) -> str:
    names = list(plan.buckets[0].flops.phases)
    rows = []
    for each in plan.buckets:
        cells = [each.flops.phases.get(name, 0.0) for name in names] + [each.flops.total]
        rows.append([shape(each.bucket), *(_tera(cell) for cell in cells)])
    step = plan.step.all_processes
    rows.append(["a step, mean", *[""] * len(names), _tera(step)])
    head = "TFLOP of a micro-batch" if plan.sp_size == 1 else f"TFLOP, 1 of {plan.sp_size}"
    return columns([head, *names, "all"], rows)


def _lasting(plan: Plan) -> str:
    rows = []
    for part in PARTS:
        cells = [
            sum(vars(states)[part] for states in plan.states[zero].values()) for zero in ZERO_STAGES
        ]
        if any(cells):
            rows.append([part, *map(_gib, cells)])
    host = [sum(each.host for each in plan.states[zero].values()) for zero in ZERO_STAGES]
    if plan.helper_bytes:
        rows.append(["frozen network", *[_gib(plan.helper_bytes)] * 4])
    rows.append(["all that lasts", *(_gib(plan.lasting(zero)) for zero in ZERO_STAGES)])
    if any(host):
        rows.append(["beside it, of the CPU", *map(_gib, host)])
    return columns(["GiB of a GPU", *_stages(plan)], rows)


def _memory(plan: Plan) -> str:
    rows = []
    levels = list(plan.buckets[0].levels)
    for level in levels:
        worst = plan.worst(level)
        passing = worst.memory.peak - worst.memory.saved
        more = worst.flops / plan.worst(levels[0]).flops - 1.0
        cells = [_gib(worst.memory.saved), _gib(passing), f"+{more:.0%}"]
        rows.append(
            [_starred(level, plan.level), *cells, *(_need(plan, z, level) for z in ZERO_STAGES)]
        )
    heads = ["Recomputed segments", "saved", "passing", "FLOPs", *_stages(plan)]
    note = (
        f"  GiB of the largest bucket; * the config's; NO: more than {_gib(plan.usable_bytes)};"
        " -: does not run"
    )
    return columns(heads, rows) + "\n" + note


def _need(plan: Plan, zero: int, level: Recomputed) -> str:
    if not plan.runs_at[zero]:
        return "-"
    needed = plan.needed(zero, level)
    return _gib(needed) if needed <= plan.usable_bytes else f"NO {_gib(needed)}"


def _batches(plan: Plan) -> str:
    rows = [
        [
            f"{shape(each.bucket)}, {_starred(level, plan.level)}",
            *(str(at.largest_batch[zero]) if plan.runs_at[zero] else "-" for zero in ZERO_STAGES),
        ]
        for each in plan.buckets
        for level, at in each.levels.items()
    ]
    return columns(["Largest batch", *_stages(plan)], rows)


def _stages(plan: Plan) -> list[str]:
    return [f"ZeRO {_starred(zero, plan.zero_stage)}" for zero in ZERO_STAGES]


def _starred(value: object, configured: object) -> str:
    return f"{value}{'*' * (value == configured)}"


def _time(plan: Plan) -> str:
    parts, whole = plan.parts, sum(plan.parts.values())
    rows = [[name, f"{part:,.3g}", f"{part / whole:.0%}"] for name, part in parts.items()]
    rows += [["a step", f"{whole:,.3g}", ""]]
    if plan.measured is not None:
        rows += [["a step, measured", f"{plan.measured:,.3g}", ""]]
    most = max(parts, key=lambda name: parts[name])
    steps = columns(["Seconds of a step", "", ""], rows) + f"\n  Bound by {most}."
    if plan.enough < plan.machines.processes:
        steps += f"\n  {idle_line(plan.machines.processes, enough=plan.enough)}."
    steps += _starved(plan)
    rows = [
        ["steps an hour", f"{3600 / plan.seconds_per_step:,.0f}"],
        ["hours", f"{plan.hours:,.1f}"],
        ["GPU-hours", f"{plan.gpu_hours:,.0f}"],
        ["GB a checkpoint", f"{plan.checkpoint_bytes / 1e9:,.2f}"],
        ["GB of disk", f"{plan.checkpoints * plan.checkpoint_bytes / 1e9:,.2f}"],
        ["MB/s for checkpoints", f"{plan.checkpoint_rate / 1e6:,.0f}"],
    ]
    return steps + "\n\n" + columns(["Time and disk", ""], rows)


def _starved(plan: Plan) -> str:
    """A warning if the CPUs cannot decode clips as fast as the GPUs take them."""
    cpus, needed = plan.machines.cpus, plan.decoding_cores
    share = waiting_share(needed, cpus.decoding(plan.readers))
    if share <= TOLERATED:
        return ""
    workers = max(cpus.workers_for(needed), plan.readers)
    return (
        f"\n  Warning: the GPUs wait for clips {share:.0%} of the time. They need "
        f"{plan.workers_key}={workers} and --cpus {(workers + 1) * plan.machines.gpus}."
    )


def _assumptions(plan: Plan, *, own_fraction: bool) -> str:
    machines = plan.machines
    return ASSUMPTIONS.format(
        reserved=RESERVED,
        memory=machines.device.memory / 1e9,
        fraction=machines.fraction,
        peak=machines.device.bf16_flops / 1e12,
        whose="your --fraction"
        if own_fraction
        else "ours and not measured; set it with --fraction",
        keep=plan.checkpoints - 2,
        link=_link(machines),
        cpus="One for each process and worker"
        if machines.cpus.count is None
        else f"{machines.cpus.count * machines.gpus:.0f} on each node",
        threads=f"two to a core, the second adding {SECOND_THREAD:.0%}"
        if machines.cpus.hyperthreads
        else "each a whole core",
        read=PIXELS_A_SECOND / 1e6,
        fast=FAST_DECODE_A_SECOND / 1e6,
        planar=PLANAR_A_SECOND / 1e6,
        shrunk=SHRUNK_A_SECOND / 1e6,
        decoded=DECODED_A_SECOND / 1e6,
        resized=RESIZED_A_SECOND / 1e6,
        bandwidth=machines.limits.bandwidth / 1e12,
        best=OF_PEAK,
        launch=machines.limits.launch * 1e6,
    )


def _link(machines: Machines) -> str:
    """The slowest part of a ring through all GPUs."""
    if machines.link < machines.device.link:
        return f"a node's fabric, {machines.fabric / 1e9:.0f} GB/s (--fabric)"
    return f"the GPU's links, {machines.link / 1e9:.0f} GB/s"


def shape(bucket: Bucket) -> str:
    """Batch and size of a bucket."""
    return f"{bucket.batch} x {bucket.frames}x{bucket.height}x{bucket.width}"


def _tera(flops: float) -> str:
    return f"{flops / 1e12:,.4g}"


def _gib(size: int) -> str:
    return f"{size / GIB:,.2f}"


def columns(heads: Sequence[str], rows: Sequence[Sequence[str]], *, least: int = 9) -> str:
    """A text table. Columns after the first are right-aligned, and at least ``least`` wide."""
    first, *others = heads
    return tabulate(
        [[first.ljust(18), *(head.rjust(least) for head in others)], *rows],
        tablefmt="plain",
        disable_numparse=True,
        preserve_whitespace=True,
        colalign=["left", *["right"] * len(others)],
    )


KINDS = {
    "trained": "all",
    "network": "network",
    "weight": "fp32 weights",
}
"""Column titles for the kinds of tensor that an engine holds; optimizer states keep their names."""


def dry_run_text(found: DryRun, *, title: str, processes: int) -> str:
    """The result of a dry run as ``pvvae dry-run`` prints it."""
    taken = "no step" if found.skipped else "first steps"
    head = f"{title}: process 0 of {processes}, {taken} taken"
    parts = [head, _elements(found), _steps(found)]
    return "\n\n".join(parts + ([] if found.skipped is None else [f"No step: {found.skipped}."]))


def _elements(found: DryRun) -> str:
    used = dict.fromkeys([*KINDS, *(kind for held in found.elements.values() for kind in held)])
    rows = [
        [f"{name}, ZeRO {found.zero[name]}", *(f"{held.get(kind, 0):,}" for kind in used)]
        for name, held in found.elements.items()
    ]
    return columns(["Trained elements", *(KINDS.get(kind, kind) for kind in used)], rows)


def _steps(found: DryRun) -> str:
    rows = [
        [
            f"step {number}",
            *(f"{each:,}" for each in (step.micro_batches, step.clips, step.pixels)),
            *(f"{each:,}" for each in (step.micro_batches_here, step.clips_here)),
        ]
        for number, step in enumerate(found.steps)
    ]
    return columns(
        ["Batch", "micro-batches", "clips", "pixels", "micro-batches here", "clips here"], rows
    )
