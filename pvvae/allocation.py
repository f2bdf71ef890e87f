"""What a job was given, and whether this process can use it: GPUs, and InfiniBand between nodes.

Without the right libraries, as in many container images, torch falls back to the CPU and NCCL to
TCP. Neither says so, and the job holds its GPUs all the while. Stages and the doctor both ask here.
"""

import ctypes
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pvvae.accelerator import GIVEN, VISIBLE
from pvvae.errors import ConfigError

# --- Tasks

TASKS = {"SLURM_STEP_NUM_TASKS": "srun", "OMPI_COMM_WORLD_SIZE": "mpirun", "PMI_SIZE": "mpiexec"}
"""The variables in which launchers say how many copies of a command they have started."""


def refuse_copies(environment: Mapping[str, str]) -> None:
    """Refuse to be one of several copies of a command that form no process group.

    Raises:
        ConfigError: in every copy, since one would train alone while the others wait or fail.
    """
    # Under `srun --pty`, only one task has the shell in which the command was typed.
    if {"RANK", "WORLD_SIZE"} <= environment.keys() or "SLURM_PTY_PORT" in environment:
        return
    for name, launcher in TASKS.items():
        if (count := environment.get(name, "")).isdecimal() and int(count) > 1:
            raise ConfigError(
                f"{launcher} has started this command as {count} tasks, which would not train "
                "together; start one task, in which pvvae starts a process for each GPU, or use "
                f"--slurm or torchrun for several nodes (unset {name} if each has its own run)"
            )


# --- GPUs

HIDDEN = ("", "-1")
"""Values of CUDA_VISIBLE_DEVICES with which a user asks for the CPU."""
NO_GPU = (*HIDDEN, "NoDevFiles")
"""Values of CUDA_VISIBLE_DEVICES that select no GPU. Slurm sets the last one."""
STEP_GPUS, JOB_GPUS, SLURM_COUNT = "SLURM_STEP_GPUS", "SLURM_JOB_GPUS", "SLURM_GPUS_ON_NODE"
JOB_IDS = ("SLURM_JOB_ID", "PBS_JOBID", "LSB_JOBID")
"""Variables that mark a job of Slurm, PBS or LSF."""
DEVICE_FILES = Path("/dev")
DRIVER_REMEDY = (
    "give a container the host's driver (apptainer: --nv; docker: --gpus all; Pyxis: "
    "NVIDIA_VISIBLE_DEVICES=all NVIDIA_DRIVER_CAPABILITIES=compute,utility), or else have it "
    f"installed; with {VISIBLE}= the CPU is used"
)


def gpus_of_job(environment: Mapping[str, str]) -> str | None:
    """The variable and its value that show this job's GPUs; None if it has none or hides them."""
    visible = environment.get(VISIBLE)
    if visible in HIDDEN:
        return None
    # A batch job without GPUs may have inherited those of the step that submitted it.
    is_cpu_job = environment.get("ENVIRONMENT") == "BATCH" and not environment.get(JOB_GPUS)
    for name in () if is_cpu_job else (STEP_GPUS, JOB_GPUS):
        if environment.get(name):
            return f"{name}={environment[name]}"
    if (count := environment.get(SLURM_COUNT, "0")) not in ("", "0"):
        return f"{SLURM_COUNT}={count}"
    # DeepSpeed's launcher numbers its processes in this variable, also where they use the CPU.
    is_own = "LOCAL_RANK" not in environment or GIVEN in environment
    if visible not in (None, *NO_GPU) and is_own and environment.keys() & JOB_IDS:
        return f"{VISIBLE}={visible}"
    return None


def missing_driver(environment: Mapping[str, str]) -> str | None:
    """For a process without an NVIDIA driver, why it should have one; None if it needs none."""
    if shown := gpus_of_job(environment):
        return f"this job was given GPUs ({shown}), but there is no NVIDIA driver here"
    if environment.get(VISIBLE) in NO_GPU or environment.keys() & JOB_IDS:
        return None  # the GPUs of its node belong to other jobs
    if file := min(DEVICE_FILES.glob("nvidia[0-9]*"), default=None):
        return f"this machine has GPUs ({file}), but there is no NVIDIA driver here"
    return None


# --- InfiniBand

ADAPTERS = Path("/sys/class/infiniband")
VERBS = ("libibverbs.so", "libibverbs.so.1")
"""The names under which NCCL looks for the library that drives InfiniBand and RoCE adapters."""
VERBS_REMEDY = (
    "install Debian's libibverbs1 and ibverbs-providers, or rdma-core, in the image or on the "
    "nodes, and let a container see /dev/infiniband; with NCCL_IB_DISABLE=1 the job uses TCP"
)
PLUGIN = "libnccl-net.so"
"""The plugin that NCCL loads unasked, and through which it uses other networks, such as EFA."""
PLUGIN_REMEDY = (
    "install the network's plugin, such as aws-ofi-nccl, and put it into LD_LIBRARY_PATH or name "
    "it in NCCL_NET_PLUGIN; with NCCL_IB_DISABLE=1 the job uses TCP"
)
INFINIBAND, ETHERNET, OTHER = "InfiniBand", "Ethernet", "other"
"""The link layers of ports. NCCL drives the first two itself."""
ACTIVE_PORTS = re.compile(r"(?P<active>\d+) of (?P<all>\d+ \w+) ports are active")
"""Matches the text of :class:`Ports`, by which a job compares its nodes."""


def spans_nodes(environment: Mapping[str, str]) -> bool:
    """Whether the launcher has started this process as one of a group on several machines."""
    size = environment.get("WORLD_SIZE", "1")
    if local := environment.get("LOCAL_SIZE") or environment.get("LOCAL_WORLD_SIZE"):
        return size not in ("1", local)
    return size != "1" and environment.get("SLURM_STEP_NUM_NODES", "1") != "1"


class Ports(NamedTuple):
    """The ports of a node that have one link layer."""

    layer: str
    active: int
    total: int

    def __str__(self) -> str:
        return f"{self.active} of {self.total} {self.layer} ports are active"


def fabric_ports(adapters: Path) -> Ports | None:
    """The ports of the adapters in this folder that are meant for training; None without any.

    Beside InfiniBand or another fabric, Ethernet ports usually serve storage or management.
    """
    found: dict[str, list[bool]] = {INFINIBAND: [], OTHER: [], ETHERNET: []}
    for port in sorted(adapters.glob("*/ports/*")):
        with suppress(OSError):  # an adapter that is being reset does not answer
            file = port / "link_layer"
            layer = file.read_text().strip() if file.exists() else INFINIBAND
            found.get(layer, found[OTHER]).append("ACTIVE" in (port / "state").read_text())
    return next((Ports(layer, sum(up), len(up)) for layer, up in found.items() if up), None)


def chosen_network() -> str | None:
    """The variable and its value with which the user has told NCCL to use another network."""
    unchosen = {"NCCL_IB_DISABLE": "0", "NCCL_NET": "ib", "NCCL_NET_PLUGIN": "none"}
    for name, usual in unchosen.items():
        if (value := os.environ.get(name, "").strip()).lower() not in ("", usual):
            return f"{name}={value}"
    return None


def verbs_fault() -> str | None:
    """Why NCCL could not open this node's InfiniBand adapters; None if it can."""
    for name in VERBS:
        try:
            library = ctypes.CDLL(name)
        except OSError as error:
            reason = str(error)
        else:
            if _count_adapters(library) == 0:
                return "libibverbs finds no adapter, for lack of its providers or device files"
            return None
    return f"their library cannot be loaded ({reason})"


def _count_adapters(library: ctypes.CDLL) -> int | None:
    """The number of adapters that libibverbs can open; None if this library cannot tell."""
    try:
        listed, free = library.ibv_get_device_list, library.ibv_free_device_list
    except AttributeError:
        return None
    listed.restype, free.restype, count = ctypes.c_void_p, None, ctypes.c_int(0)
    if adapters := listed(ctypes.pointer(count)):
        free(ctypes.c_void_p(adapters))
    return count.value


def _has_plugin() -> bool:
    with suppress(OSError):
        return bool(ctypes.CDLL(PLUGIN))
    return False


def unused_fabric(adapters: Path) -> tuple[str, str] | None:
    """Why NCCL would send over TCP although this node has active ports, and the remedy."""
    ports = fabric_ports(adapters)
    if ports is None or not ports.active or chosen_network():
        return None
    if ports.layer != INFINIBAND and _has_plugin():
        return None
    if ports.layer == OTHER:
        kind, fault, remedy = "RDMA", f"they need a plugin ({PLUGIN})", PLUGIN_REMEDY
    elif found := verbs_fault():
        kind, fault, remedy = (
            INFINIBAND if ports.layer == INFINIBAND else "RoCE",
            found,
            VERBS_REMEDY,
        )
    else:
        return None
    return f"this node has active {kind} ports, but {fault}, so NCCL would fall back to TCP", remedy
