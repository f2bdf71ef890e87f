"""``pvvae plan``: memory, time and disk that a stage will need, computed before it starts."""

import argparse
import re
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from arch.ranges import Count, Positive, Range
from launchers.arguments import add_command, add_config, add_overrides, number
from pvvae.errors import ConfigError
from pvvae.plan import FRACTION

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.jobs.command import StageCommand
    from pvvae.plan.plan import Machines

ENCODED = """
  Latents   Encoded on the way by the VAE in fp32, at the same part of {fp32:.0f} TFLOP/s. Its
            convolutions may be faster (TF32)."""
"""A note added to the plan of a Latte that encodes its clips on the fly, without cached latents."""
UNKNOWN = """
  Latents   Encoded on the way by a VAE that is not there yet: its work and memory do not count."""
"""The note that replaces ``ENCODED`` if neither a run nor a config describes the VAE."""
ON_GPUS = "run this on a GPU node, or submit launchers/slurm.sbatch CONFIG --measure"
FABRIC = "8x400G"
"""The default interconnect (ports x Gbit/s): that of NVIDIA's node with eight H100s."""
INDENT = 12
"""The indentation of a plan's assumptions."""
EXAMPLE = """\
examples:
  pvvae plan configs/cnn/predictive.yaml
  pvvae plan configs/vit/predictive.yaml --nodes 1 --gpus 8 --device h200 engine.zero_stage=1
  pvvae plan configs/own/24gb.yaml --nodes 1 --gpus 1 --device 4090
  pvvae plan configs/cnn/latte.yaml --nodes 16 --fabric 4x200G
  pvvae plan configs/vit/predictive.yaml --cpus 40 --hyperthreads
  pvvae plan configs/cnn/latte.yaml --json
  pvvae plan configs/vit/predictive.yaml --measure

Estimates parameters, FLOPs, GPU memory for each ZeRO stage, the largest batches that fit, hours and
what limits them, and disk space. Needs no GPU, no data and no earlier stage: it runs the stage's
own networks and losses on tensors without memory. The assumptions are listed below the tables.

--measure times real steps on this machine, under the options that leave the method unchanged:
recomputation, ZeRO stage, overlap, compiling, memory format, attention kernel and loader workers.
It drops those that fail or change the numbers, and writes a config with the winners. Later plans
use its times. On Slurm: sbatch --nodes=2 --gpus-per-node=8 launchers/slurm.sbatch CONFIG --measure
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    plan = add_command(
        commands,
        "plan",
        help="estimate the memory, time and disk space of a stage",
        more=EXAMPLE,
        run=_plan,
        made="planned: {config}",
        then=("pvvae train {config}",),
    )
    add_config(plan, "the config to plan")
    add_overrides(plan)
    plan.add_argument(
        "--nodes",
        type=number(Count),
        metavar="N",
        help="number of nodes; default: 1, or 2 where the config can use 16 GPUs and "
        "--gpus is left out",
    )
    plan.add_argument(
        "--gpus",
        type=number(Count),
        metavar="N",
        help="GPUs per node; default: as many as the config can use, at most 8. With --measure: "
        "processes on this machine",
    )
    plan.add_argument(
        "--device",
        metavar="NAME",
        help="GPU type: h800, h100 or a100 (each 80 GB), h200 (141 GB), a40 (48 GB), 4090 or 3090 "
        "(24 GB), 4080 (16 GB) or 3070 (8 GB); default: the one that the config was last "
        "measured on, or h800",
    )
    plan.add_argument(
        "--fraction",
        type=number(Annotated[float, Range(0.0, 1.0, above=True)]),
        metavar="F",
        help=f"assumed fraction of the GPU's peak FLOP/s; default: {FRACTION}",
    )
    plan.add_argument(
        "--fabric",
        default=FABRIC,
        metavar="PORTSxRATE",
        help=f"interconnect: ports per node x Gbit/s per port; default: {FABRIC}",
    )
    plan.add_argument(
        "--cpus",
        type=number(Count),
        metavar="N",
        help="CPUs per node, as in sbatch's --cpus-per-task; default: one for each process and "
        "data worker",
    )
    plan.add_argument(
        "--hyperthreads",
        action="store_true",
        help="those CPUs are hyperthreads, two to a core, as on many clusters",
    )
    plan.add_argument("--json", action="store_true", help="print JSON, for programs")
    plan.add_argument(
        "--measure", action="store_true", help="time real steps, and find the fastest options"
    )
    plan.add_argument(
        "--minutes",
        type=number(Positive),
        metavar="M",
        help="with --measure: minutes after which the search tries only compilation and more data "
        "workers; default: 10",
    )
    plan.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="with --measure: the config to write; default: RUN.tuned.yaml",
    )


def _measure(arguments: argparse.Namespace, config: object) -> int:
    import json

    import torch

    from launchers.jobs.command import StageCommand
    from launchers.tuning.choice import measure_into_file
    from launchers.tuning.group import Group
    from pvvae.config import encode, read_overrides
    from pvvae.plan.trials.synthetic_data import Training

    if (arguments.nodes or 1) > 1 or arguments.device or arguments.fraction:
        raise ConfigError(
            "--measure: times this machine, so it takes no --nodes, --device or --fraction; for "
            "several nodes: sbatch --nodes=N launchers/slurm.sbatch CONFIG --measure"
        )
    if arguments.cpus or arguments.hyperthreads:
        raise ConfigError(
            "--measure: uses this machine's CPUs; leave out --cpus and --hyperthreads"
        )
    sets = read_overrides(arguments.overrides)
    command = StageCommand(config=arguments.config, sets=sets, processes=arguments.gpus)
    if isinstance(config, Training) and not torch.cuda.is_available():
        _check_on_cpus(command)
    found, arguments.out = measure_into_file(
        arguments.config,
        arguments.overrides,
        Group(processes=command.processes_for(config)),
        out=arguments.out,
        minutes=arguments.minutes,
        quiet=arguments.json,
    )
    if arguments.json:
        print(json.dumps(encode(found), indent=1))
    arguments.made, arguments.then = "{out}", ("pvvae plan {out}", "pvvae train {out}")
    return 0


def _check_on_cpus(command: StageCommand) -> None:
    """Warn that CPUs will be timed, as on a login node, and refuse a stage that exceeds memory.

    A GPU that runs out of memory raises an error. Here the kernel would kill the trial after
    minutes of work, or another user's process.
    """
    from launchers.jobs.graph import stage_job
    from launchers.pipelines.costs import Place, job_cost
    from launchers.pipelines.problems import memory_problems

    place = Place(device=None)
    job = stage_job(command)
    for problem in memory_problems(job_cost(job, place, {}), place):
        if problem.is_certain:
            need = problem.text.removeprefix(f"{job.name}: ").partition(";")[0]
            raise ConfigError(f"--measure: no GPU here, and on CPUs it {need}; {ON_GPUS}")
    print(f"pvvae: no GPU here, so CPUs are timed; for GPUs, {ON_GPUS}", file=sys.stderr)


def _plan(arguments: argparse.Namespace) -> int:
    import json

    from launchers.planned_items import clip_encoder, planned_items
    from pvvae.denoiser.config import DenoiserTrainingConfig
    from pvvae.plan import encoding_and_sampling, table
    from pvvae.plan.measured import measured_step
    from pvvae.plan.plan import make_plan
    from pvvae.plan.stage import stage_of
    from stages import decoder_finetune, program

    _, config = program.load(arguments.config, arguments.overrides)
    if arguments.measure:
        return _measure(arguments, config)
    if arguments.minutes or arguments.out:
        raise ConfigError("--minutes and --out: are for --measure; add it, or leave them out")
    machines = _machines(arguments, config)
    items = planned_items(config, arguments.config, machines)
    if items is not None:
        plain = json.dumps(encoding_and_sampling.data(items), indent=1)
        page = encoding_and_sampling.text(items, title=str(arguments.config))
        print(plain if arguments.json else _fitted(page))
        return 0
    freeze = isinstance(config, decoder_finetune.Config)
    encoder = clip_encoder(config, arguments.config)
    stage = stage_of(config, freeze_encoder=freeze, processes=machines.processes, encoder=encoder)
    measured = None
    if arguments.fraction is None:
        measured = measured_step(
            config,
            processes=machines.processes,
            device=machines.device,
            is_known=bool(arguments.device),
        )
    plan = make_plan(stage, machines, measured=measured)
    if arguments.json:
        print(json.dumps(table.data(plan), indent=1))
    else:
        own = arguments.fraction is not None
        page = table.text(plan, title=str(arguments.config), own_fraction=own)
        if isinstance(config, DenoiserTrainingConfig) and not isinstance(config.latents, str):
            rests = UNKNOWN if encoder is None else ENCODED
            page += rests.format(fp32=machines.device.fp32_flops / 1e12)
        print(_fitted(page))
    return 0


def _fitted(page: str) -> str:
    """Wrap a plan to the terminal's width, and highlight what exceeds a GPU's memory."""
    from launchers.closing import fitted

    return "\n".join(fitted(line, state="NO", below=INDENT) for line in page.splitlines())


def _machines(arguments: argparse.Namespace, config: object) -> Machines:
    fraction = FRACTION if arguments.fraction is None else arguments.fraction
    from pvvae.plan.loader import Cpus
    from pvvae.plan.measured import device_in, measurements
    from pvvae.plan.plan import Machines
    from pvvae.plan.stage import usual_machines
    from pvvae.plan.trials.synthetic_data import Training
    from pvvae.training.monitoring.gpus import device_named

    device = device_named(arguments.device or "h800")
    nodes, gpus = usual_machines(config)
    found = measurements(config) if isinstance(config, Training) and not arguments.device else ()
    if last := next((one for one in found if one.on_gpu), None):
        device, nodes, gpus = device_in(last.device) or device, last.nodes, last.processes
    if arguments.nodes or arguments.gpus:
        nodes, gpus = arguments.nodes or 1, arguments.gpus or gpus
    return Machines(
        nodes=nodes,
        gpus=gpus,
        device=device,
        fraction=fraction,
        fabric=_fabric(arguments.fabric),
        cpus=Cpus(
            count=arguments.cpus and arguments.cpus / gpus, hyperthreads=arguments.hyperthreads
        ),
    )


def _fabric(words: str) -> float:
    """Parse ``--fabric`` into bytes per second; 8x400G means eight ports of 400 Gbit/s.

    Raises:
        ConfigError: if the value has another form.
    """
    found = re.fullmatch(r"(?:([1-9][0-9]?)x)?([1-9][0-9]{0,3})G", words)
    if found is None:
        raise ConfigError(
            f"--fabric: expected ports x Gbit/s per port, such as {FABRIC} or 100G, got {words!r}"
        )
    ports, rate = found.groups()
    return int(ports or 1) * int(rate) * 1e9 / 8
