"""What each job requests from Slurm, derived from the ``slurm:`` of its pipeline or study.

The options describe a training job. Other jobs get one node, one GPU or none, and a shorter time
limit. No job asks for more than the options do, so what fits a partition still fits it.
"""

import math
import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from launchers.jobs.command import ConsoleCommand
from launchers.jobs.graph import Job
from launchers.recipe.sizes import MOST_GPUS
from launchers.slurm.client import Node, gpus_by_type, gpus_in, minutes_of, time_limit
from launchers.slurm.nodes import COUNT, PROCESSES, gpus_per_node, most_processes, node_counts
from pvvae import config as codec
from pvvae.distributed import visible_cores
from pvvae.errors import ConfigError
from pvvae.plan.loader import Cpus
from pvvae.run.declarations import interface_of

Options = Mapping[str, Any]

CPU = "cpu"
"""Key of ``slurm:`` with options for the jobs that need no GPU."""
GPU_REQUESTS = ("gpus-per-node", "gpus-per-task", "gres", "gpus")
WITH_GPUS = ("cpus-per-gpu", "mem-per-gpu", "ntasks-per-gpu", "gpus-per-socket", "gres-flags")
"""Options that sbatch refuses in a job without GPUs; so are those that begin with ``gpu-``."""
MEMORY = ("mem", "mem-per-cpu", "mem-per-gpu")
"""Options of which sbatch takes only one."""
OF_PARTITION = ("constraint", "nodelist", "reservation")
"""Options that choose among the nodes of a partition, and do not hold in another."""
CPU_COMMANDS = ("data", "report", "export", "push", "status", "weights")
ONE_GPU_COMMANDS = ("probe", "analyze", "sample", "reconstruct", "predict", "metrics", "compare")
SHORT_COMMANDS = ("report", "status", "data subset", "data list")
CORES = 8
"""Most cores of a job without GPUs. Ours: such a job fits beside a training on most nodes."""
SHORT_HOURS = 2.0
"""Time limit of reports and subsets. Ours: they take minutes."""
EVALUATION_HOURS = 4.0
"""Time limit of an evaluation. Ours: the paper's 2,048 clips should take one GPU less than one."""


def asks_for_gpus(slurm: Options) -> bool:
    """Whether the options request a GPU."""
    return bool(_gpu_requests(slurm))


def over_defaults(defaults: Options, given: Options) -> dict[str, Any]:
    """Merge the user's options over a size's. Any request for GPUs replaces the size's request."""
    replaced = GPU_REQUESTS if asks_for_gpus(given) else ()
    return codec.merge(
        {k: v for k, v in defaults.items() if k not in replaced or k in given}, given
    )


def gpu_words(slurm: Options) -> str:
    """The values of the options that request GPUs, and may name their kind."""
    return " ".join(str(slurm[name]) for name in _gpu_requests(slurm))


def fewest_nodes(slurm: Options) -> int:
    """The number of nodes, or the lower end of a range."""
    found = COUNT.fullmatch(str(slurm.get("nodes", 1)))
    return int(found[1]) if found else 1


def processes_per_node(slurm: Options) -> int:
    """Processes that a job with these options starts on each node, unless its command says."""
    exported = os.environ.get(PROCESSES, "")
    return int(exported) if exported.isdecimal() else gpus_per_node(slurm)


def for_job(
    slurm: Options, job: Job, *, hours: float | None = None
) -> tuple[dict[str, Any], int | None]:
    """As :func:`for_stage`, for any job. It asks for no GPU that a step has no clip for."""
    if isinstance(job.command, ConsoleCommand):
        return for_command(slurm, job.command), None
    own, processes = for_stage(slurm, job.plain, processes=job.command.processes, hours=hours)
    each = processes_per_node(own)
    usable = most_processes(job.config, each=each, nodes=node_counts(own)) or each
    if processes is not None or usable == each:
        return own, processes
    return _on_each_node(own, gpus=usable, nodes=fewest_nodes(own)), usable


def for_stage(
    slurm: Options, plain: Mapping[str, Any], *, processes: int | None, hours: float | None = None
) -> tuple[dict[str, Any], int | None]:
    """A stage's options, and its processes on each node (None is one for each GPU).

    Args:
        slurm: the options of the pipeline or study.
        plain: the stage's resolved config.
        processes: the number of processes per node, if the command names a number.
        hours: the stage's expected time. It gets twice as long and one hour more, and
            queues itself again if that is too little.
    """
    interface, own = interface_of(plain), _without(slurm, CPU)
    if interface.hardware == "cpus" and asks_for_gpus(slurm):
        cores = cores_of(slurm)
        processes = min(processes or gpus_per_node(slurm), cores)
        # The doctor would report a GPU node as faulty, since this job sees no GPU.
        return for_cpus(slurm, cores=cores) | {"doctor": False}, processes
    if interface.hardware == "one_process":
        return limited(_one_node(own, gpus=1), EVALUATION_HOURS), 1
    if interface.hardware == "one_gpu":
        gpus = processes or (None if PROCESSES in os.environ else 1)
        return limited(_one_node(own, gpus=gpus), EVALUATION_HOURS), processes
    if not interface.trains and plain.get("sequence_parallel", 1) == 1:
        own = _one_node(own, gpus=processes)
    elif (most := most_gpus(slurm).get(plain["stage"])) is not None and processes is None:
        own = _at_most(own, gpus=most)
    return (own if hours is None else limited(own, 2 * hours + 1)), processes


def most_gpus(slurm: Options) -> Mapping[str, int]:
    """The limits on the GPUs of stages that train.

    Raises:
        ConfigError: for anything but positive numbers by the names of such stages.
    """
    found = slurm.get(MOST_GPUS) or {}
    if not isinstance(found, Mapping) or not all(
        interface_of({"stage": stage}).trains and type(most) is int and most > 0
        for stage, most in found.items()
    ):
        raise ConfigError(
            f"slurm.{MOST_GPUS}: takes a number of GPUs for any stage that trains, as in "
            f"slurm.{MOST_GPUS}.latte=4"
        )
    return found


def _at_most(slurm: Options, *, gpus: int) -> dict[str, Any]:
    """Limit the sbatch options to ``gpus`` GPUs in total, on whole nodes or a part of one node."""
    each = gpus_per_node(slurm)
    nodes = gpus // each
    if nodes >= fewest_nodes(slurm):
        return dict(slurm)
    nodes = max(nodes, 1)
    return _on_each_node(slurm, gpus=gpus, nodes=nodes) | {"nodes": nodes}


def for_command(slurm: Options, command: ConsoleCommand) -> dict[str, Any]:
    """The sbatch options for a ``pvvae`` command other than ``train``."""
    kind = command.kind
    if kind in SHORT_COMMANDS or (kind == "study" and command.arguments.report):
        return for_cpus(slurm, hours=SHORT_HOURS)
    if kind.startswith(CPU_COMMANDS):
        return for_cpus(slurm)
    return _one_node(_without(slurm, CPU), gpus=1 if kind in ONE_GPU_COMMANDS else None)


def for_cpus(
    slurm: Options, *, cores: int | None = None, hours: float | None = None
) -> dict[str, Any]:
    """The options of a job on one node without GPUs; those under ``cpu`` come last.

    Raises:
        ConfigError: if ``cpu`` is no mapping.
    """
    chosen = slurm.get(CPU, {})
    if not isinstance(chosen, Mapping):
        raise ConfigError(f"slurm.{CPU}: takes options of sbatch, as in slurm.{CPU}.partition=NAME")
    dropped = [CPU, "exclusive", "tres-per-task", *WITH_GPUS, *_gpu_requests(slurm)]
    dropped += [name for name in slurm if name.startswith("gpu-")]
    dropped += MEMORY if chosen.keys() & MEMORY else ()
    own = _without(slurm, *dropped, *(OF_PARTITION if "partition" in chosen else ()))
    own |= {"nodes": 1, "cpus-per-task": cores or min(CORES, cores_of(slurm))}
    return (own if hours is None else limited(own, hours)) | dict(chosen)


def one_gpu_instead(slurm: Options, own: Options) -> list[str]:
    """The options that add one GPU to a CPU job, for partitions that require one."""
    if asks_for_gpus(own) or "partition" in slurm.get(CPU, {}):
        return []
    return [f"--{name}={_with_gpus(slurm[name], 1)}" for name in _gpu_requests(slurm)]


def limited(slurm: Options, hours: float) -> dict[str, Any]:
    """The options with a time limit of at most ``hours``, if they have one at all."""
    asked, minutes = minutes_of(slurm.get("time")), 30 * math.ceil(2 * hours)
    if asked is None or asked <= minutes or "time-min" in slurm:
        return dict(slurm)
    return {**slurm, "time": time_limit(minutes)}


def _one_node(slurm: Options, *, gpus: int | None) -> dict[str, Any]:
    """The sbatch options for one node, with at most ``gpus`` GPUs and their share of the cores."""
    return _on_each_node(slurm, gpus=gpus, nodes=1) | {"nodes": 1}


def _on_each_node(slurm: Options, *, gpus: int | None, nodes: int) -> dict[str, Any]:
    """The sbatch options limited to ``gpus`` GPUs per node, with their share of the cores."""
    each = gpus_per_node(slurm)
    # With --exclusive, the job has the whole node anyway.
    kept = each if gpus is None or slurm.get("exclusive") else min(gpus, each)
    own = {**slurm, **gpu_requests(slurm, each=kept, nodes=nodes)}
    if str(slurm.get("cpus-per-task")).isdecimal():
        own["cpus-per-task"] = max(int(slurm["cpus-per-task"]) * kept // each, 1)
    return own


def gpu_requests(slurm: Options, *, each: int, nodes: int = 1) -> dict[str, Any]:
    """The options that request GPUs, changed to ``each`` GPUs on each of ``nodes`` nodes."""
    return {
        # "gpus" is the only request that counts all nodes together.
        name: _with_gpus(slurm[name], each * nodes if name == "gpus" else each)
        for name in _gpu_requests(slurm)
    }


def gpu_type(slurm: Options) -> str:
    """The type of GPU that the options request; empty if any will do."""
    lists = (_as_gres(slurm, name) for name in _gpu_requests(slurm))
    return next((kind for gres in lists for kind in gpus_by_type(gres)), "")


def typed_requests(slurm: Options, kind: str) -> dict[str, str]:
    """The options that request GPUs, changed to GPUs of this type."""
    found = {}
    for name in _gpu_requests(slurm):
        if name == "gres":
            others = [part for part in str(slurm[name]).split(",") if not gpus_in(part)]
            found[name] = ",".join([*others, f"gpu:{kind}:{gpus_in(str(slurm[name]))}"])
        else:
            found[name] = f"{kind}:{gpus_in(_as_gres(slurm, name))}"
    return found


def _gpu_requests(slurm: Options) -> list[str]:
    given = [name for name in GPU_REQUESTS if slurm.get(name)]
    return [name for name in given if gpus_in(_as_gres(slurm, name))]


def _as_gres(slurm: Options, name: str) -> str:
    """One of the options that request GPUs, written like ``gpu:h100:8``."""
    return str(slurm[name]) if name == "gres" else f"gpu:{slurm[name]}"


def _with_gpus(request: object, gpus: int) -> int | str:
    """Replace the GPU count in ``8``, ``h100:8`` or ``gpu:h100:8``, keeping other resources."""
    if isinstance(request, int):
        return gpus
    parts = str(request).split(",")
    return ",".join(
        re.sub(r"(?<![^:])\d+$", str(gpus), part) if len(parts) == 1 or "gpu" in part else part
        for part in parts
    )


def cores_of(slurm: Options) -> int:
    """The least number of cores that a training job has on a node."""
    if str(slurm.get("cpus-per-task")).isdecimal():
        return int(slurm["cpus-per-task"])
    each = str(slurm.get("cpus-per-gpu"))
    return gpus_per_node(slurm) * (int(each) if each.isdecimal() else 1)


def _without(slurm: Options, *names: str) -> dict[str, Any]:
    return {name: value for name, value in slurm.items() if name not in names}


# --- Memory

PER_GPU, PER_LOADER_CORE, PER_CORE = 24, 2, 4
"""GiB for each GPU, for each core of a GPU job, and for each core of a CPU job. Ours: a process
builds the 1.2B network and copies its checkpoint on the host, and 8 GPUs with 64 cores fit in 384
GiB."""
GIB_PER_UNIT = {"K": 2**-20, "": 2**-10, "M": 2**-10, "G": 1, "T": 2**10}


def with_memory(
    slurm: Options,
    own: Options,
    *,
    processes: int | None = None,
    offloaded: int = 0,
) -> dict[str, Any]:
    """A job's options with its share of ``slurm``'s ``mem``, or else with a default.

    Without a request, a job would reserve all the memory of its node.

    Args:
        slurm: the options of a training job.
        own: the options of this job.
        processes: the number of processes per node, if the job names a number.
        offloaded: bytes that each process moves from its GPU to the host.
    """
    stated = own.get("mem")
    is_settled = stated is False or stated != slurm.get("mem")  # or it is from ``slurm.cpu``
    is_settled |= any(own.get(name) for name in ("exclusive", "mem-per-cpu", "mem-per-gpu"))
    if is_settled or any(name.startswith("SBATCH_MEM") for name in os.environ):
        return dict(own)
    cores, has_gpus = cores_of(own), asks_for_gpus(own)
    if has_gpus:
        gpus = gpus_per_node(own)
        share = gpus / gpus_per_node(slurm)
        usual = gpus * (PER_GPU + offloaded / 2**30) + cores * PER_LOADER_CORE
    else:
        share = cores / cores_of(slurm)
        usual = max(cores, processes or 1) * PER_CORE
    if stated is None:
        # Some clusters give GPUs unasked, so a job without a request may still be a large one.
        is_known = has_gpus or ("cpus-per-task" in own and "PVVAE_PROCESSES" not in os.environ)
        return {**own, "mem": f"{math.ceil(usual)}G"} if is_known else dict(own)
    size = re.fullmatch(r"(\d+)([KMGT]?)B?", str(stated).upper())
    if size is None or (share >= 1 and has_gpus == asks_for_gpus(slurm)):
        return dict(own)
    whole = int(size[1]) * GIB_PER_UNIT[size[2]]  # 0 is all that a node has
    part = math.ceil(max(whole * share if share < 1 else 0, usual))
    return dict(own) if 0 < whole <= part else {**own, "mem": f"{part}G"}


# --- CPUs

TOPOLOGY = Path("/sys/devices/system/cpu")


@dataclass(frozen=True, kw_only=True)
class NodeCpus:
    """The CPUs of a node, which limit how fast clips are decoded."""

    count: int | None = None
    """The number of CPUs; None if it is unknown."""
    hyperthreads: bool = False


def cpus_here() -> NodeCpus:
    """The CPUs that this process may use."""
    count, cores = visible_cores(), set()
    with suppress(AttributeError, OSError):  # not Linux
        files = (
            TOPOLOGY / f"cpu{n}/topology/thread_siblings_list" for n in os.sched_getaffinity(0)
        )
        cores = {file.read_text() for file in files}
    return NodeCpus(count=count, hyperthreads=0 < 2 * len(cores) <= count)


def cpus_of_smallest(nodes: Sequence[Node]) -> NodeCpus:
    """The CPUs of the smallest of these nodes; unknown if there is none."""
    if not nodes:
        return NodeCpus()
    # Some sites count cores as CPUs, although each has two threads.
    count, cores = min((node.cpus, node.cores) for node in nodes)
    return NodeCpus(count=count, hyperthreads=0 < 2 * cores <= count)


def cpus_of_job(own: Mapping[str, Any] | None, node: NodeCpus, *, processes: int) -> Cpus:
    """The CPUs for each process of a job with these options of sbatch; None is this machine."""
    if own is None:
        count = None if node.count is None else node.count / processes
        return Cpus(count=count, hyperthreads=node.hyperthreads)
    is_named = any(str(own.get(key)).isdecimal() for key in ("cpus-per-task", "cpus-per-gpu"))
    whole_cores = own.get("hint") == "nomultithread" or str(own.get("threads-per-core")) == "1"
    return Cpus(
        count=cores_of(own) / processes if is_named else None,
        hyperthreads=node.hyperthreads and not whole_cores,
    )
