"""What a job was given, and whether this process can use it: GPUs, and InfiniBand between nodes.

Without the right libraries, as in many container images, torch falls back to the CPU and NCCL to
TCP. Neither says so, and the job holds its GPUs all the while. Stages and the doctor both ask here.
"""

import ctypes
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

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
SLURM_LISTS, SLURM_COUNT = ("SLURM_STEP_GPUS", "SLURM_JOB_GPUS"), "SLURM_GPUS_ON_NODE"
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
    for name in SLURM_LISTS:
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


def spans_nodes(environment: Mapping[str, str]) -> bool:
    """Whether the launcher has started this process as one of a group on several machines."""
    size = environment.get("WORLD_SIZE", "1")
    if local := environment.get("LOCAL_SIZE") or environment.get("LOCAL_WORLD_SIZE"):
        return size not in ("1", local)
    return size != "1" and environment.get("SLURM_STEP_NUM_NODES", "1") != "1"


def infiniband_ports(adapters: Path) -> list[bool]:
    """For each port of the adapters in this folder, whether it is active."""
    found = []
    for port in sorted(adapters.glob("*/ports/*")):
        with suppress(OSError):  # an adapter that is being reset does not answer
            found.append("ACTIVE" in (port / "state").read_text())
    return found


def declines_infiniband() -> bool:
    """Whether the user has told NCCL to use another network."""
    is_disabled = os.environ.get("NCCL_IB_DISABLE", "0").strip() not in ("", "0")
    return is_disabled or os.environ.get("NCCL_NET", "").lower() == "socket"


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


def unused_infiniband(adapters: Path) -> str | None:
    """Why NCCL would send over TCP although this node has active ports; None if it would not."""
    active = sum(infiniband_ports(adapters))
    if not active or declines_infiniband() or (fault := verbs_fault()) is None:
        return None
    return f"this node has active InfiniBand ports, but {fault}, so NCCL would fall back to TCP"
