"""The machine's cores, memory and limits, against what a run's processes need."""

import os
import re
import resource
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from launchers.doctor.devices import processes_here, workers_of
from launchers.doctor.findings import Finding, Wanted, in_bytes, register_check
from pvvae import distributed

# --- CPU cores

CGROUP = Path("/sys/fs/cgroup")
"""Where version 2 of Linux's control groups is mounted (cgroups(7))."""
OWN_GROUP = Path("/proc/self/cgroup")


@register_check("cores")
def cores(wanted: Wanted) -> Iterator[Finding]:
    """Check that there is a CPU core for every training process and data worker."""
    visible, why = visible_cores()
    processes, workers = processes_here(wanted), workers_of(wanted)
    needed = processes * (1 + workers)
    enough = visible >= needed
    asked = f"{processes} x (1 process + {workers} data workers) want {needed}"
    yield Finding(
        name="cores",
        found=f"{visible:g} visible to this process ({why}); {asked}",
        right=enough,
        advice="" if enough else _advice(needed, visible),
    )


def _advice(needed: int, visible: float) -> str:
    if "SLURM_JOB_ID" in os.environ:
        return f"ask for them: sbatch --cpus-per-task={needed}"
    return (
        f"give this process {needed} cores (a container's --cpus, taskset, sbatch "
        "--cpus-per-task), or set data.workers lower: data will be late otherwise"
    )


def visible_cores() -> tuple[float, str]:
    """Cores that this process may use, and what bounds them."""
    machine = os.cpu_count() or 1
    bounds = {"the machine's": float(machine)}
    bounds["allowed by its affinity"] = float(distributed.visible_cores())
    quota = group_quota(group_folder())
    if quota is not None:
        bounds["a quota of its control group"] = quota
    slurm = os.environ.get("SLURM_CPUS_PER_TASK", "")
    if slurm.isdecimal():
        bounds["SLURM_CPUS_PER_TASK"] = float(slurm)
    least = min(bounds, key=lambda name: bounds[name])
    why = least if least == "the machine's" else f"{least}; the machine has {machine}"
    return bounds[least], why


def group_quota(folder: Path) -> float | None:
    """Cores that a control group and those above it allow, None for no bound.

    Args:
        folder: the group's folder, whose ``cpu.max`` holds ``max`` or microseconds per period.
    """
    found: list[float] = []
    for each in (folder, *folder.parents):
        try:
            quota, period = (each / "cpu.max").read_text().split()
        except OSError, ValueError:  # the root has none, nor has version 1
            continue
        if quota != "max":
            found.append(int(quota) / int(period))
    return min(found, default=None)


def group_folder() -> Path:
    """The folder of this process's control group."""
    try:
        lines = OWN_GROUP.read_text().splitlines()
    except OSError:
        return CGROUP
    own = [line.removeprefix("0::/") for line in lines if line.startswith("0::/")]
    return CGROUP / own[0] if own else CGROUP


# --- Memory, shared memory, and limits on open files and memory maps

MIB = 2**20
LEAST_SHARED = 64 * MIB
"""What a container gets unless told otherwise (docker run --shm-size); NCCL takes some tens of
megabytes of it for each pair of GPUs."""
LEAST_FILES = 4096
"""Open files that a process needs. Ours: the sockets between all pairs of processes count, and so
do weight files. Many systems default to 1024."""
LEAST_MAPS = 65530
"""Linux's default for vm.max_map_count."""
MAPS = Path("/proc/sys/vm/max_map_count")
VERSION_1 = ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file")
VERSION_2 = ("memory.max", "memory.current", "inactive_file")
"""What control groups call their limit, their use, and the cached files that they can give up."""


@register_check("shared memory")
def shared_memory(wanted: Wanted) -> Iterator[Finding]:
    """Check the shared memory that NCCL uses within a node. Data workers need none."""
    folder = wanted.shared_memory
    needed = LEAST_SHARED if processes_here(wanted) > 1 else 0
    try:
        usage = shutil.disk_usage(folder)
    except OSError as error:
        yield Finding(
            name="shared memory",
            found=f"{folder}: {error.strerror}",
            right=False if needed else None,
            advice=f"mount a tmpfs on {folder}: NCCL's processes of a node meet there",
        )
        return
    enough = usage.free >= needed
    yield Finding(
        name="shared memory",
        found=f"{folder}: {in_bytes(usage.free)} free of {in_bytes(usage.total)}, "
        f"wanted {in_bytes(needed)}",
        right=enough,
        advice=""
        if enough
        else f"make it larger (mount -o remount,size=8G {folder}; docker run --shm-size=8g)",
    )


@register_check("limits")
def limits(wanted: Wanted) -> Iterator[Finding]:
    """Check the per-process limits on open files and memory maps."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    endless = soft == resource.RLIM_INFINITY
    enough = endless or soft >= LEAST_FILES
    most = "unlimited" if hard == resource.RLIM_INFINITY else str(hard)
    yield Finding(
        name="open files",
        found="unlimited" if endless else f"{soft} for a process, at most {most}",
        right=enough,
        advice="" if enough else f"ulimit -n {LEAST_FILES} before the command, or in its job",
    )
    if MAPS.is_file():
        maps = int(MAPS.read_text())
        yield Finding(
            name="memory maps",
            found=f"{maps} for a process",
            right=maps >= LEAST_MAPS,
            advice="" if maps >= LEAST_MAPS else f"sysctl -w vm.max_map_count={LEAST_MAPS}",
        )


@register_check("memory")
def memory(wanted: Wanted) -> Iterator[Finding]:
    """Compare the node's available memory with what the run needs."""
    here = available()
    needed = wanted.host_bytes
    if needed is not None:  # batches that data workers read ahead lie there too
        from pvvae.data.loader import AHEAD  # with torch, which other checks do without

        workers = processes_here(wanted) * workers_of(wanted)
        needed += workers * AHEAD * wanted.batch_bytes
    enough = None if needed is None else here >= needed
    wants = "" if needed is None else f", wanted {in_bytes(needed)}"
    yield Finding(
        name="memory",
        found=f"{in_bytes(here)} to be had{wants}",
        right=True if enough is None else enough,
        advice="" if enough is not False else "take a node with more, or sbatch --mem=0",
    )


def available() -> int:
    """The available host memory in bytes, within any cgroup limits."""
    import psutil  # the command line starts without it

    return min([psutil.virtual_memory().available, *group_room(group_folder()), *version_1_room()])


def group_room(folder: Path, names: tuple[str, str, str] = VERSION_2) -> Iterator[int]:
    """The bytes left under each memory limit of a control group and its ancestors.

    The page cache counts as free, since it can be reclaimed (memory.stat's ``inactive_file``).

    Args:
        folder: the group's folder, in version 2 of control groups (cgroups(7)).
    """
    for each in (folder, *folder.parents):
        try:
            most = int((each / names[0]).read_text())
            used = int((each / names[1]).read_text())
            lines = (each / "memory.stat").read_text().splitlines()
            files = int(dict(line.split() for line in lines)[names[2]])
        except OSError, KeyError, ValueError:  # "max" is no bound; the root has none of these
            continue
        yield max(most - used + files, 0)


def version_1_room() -> Iterator[int]:
    """As :func:`group_room`, for version 1 of control groups, which older clusters still have."""
    root = CGROUP / "memory"
    with suppress(OSError, IndexError):
        own = root / re.findall(r"^\d+:memory:/(.*)$", OWN_GROUP.read_text(), re.MULTILINE)[0]
        yield from group_room(own, VERSION_1)  # a container sees its own group as the root
