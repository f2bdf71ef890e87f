"""GPUs: driver, CUDA, which of them the processes of a command will see, and what a GPU holds."""

import os
import shutil
import subprocess
from collections.abc import Iterator, Mapping

from launchers.doctor.findings import Finding, Wanted, in_bytes, register_check
from pvvae.accelerator import VISIBLE, driver_error_line, old_driver_line
from pvvae.allocation import DRIVER_REMEDY, missing_driver

SMI = "nvidia-smi"
NONE_FOUND = "No devices were found"
"""What nvidia-smi prints if this process may not use the GPUs, or if none works."""
IN_JOB = "SLURM_JOB_ID"
"""Slurm's variable in every job."""
PATIENCE = 60.0
"""Timeout in seconds for nvidia-smi, which can take half a minute without persistence mode."""
SLOW = f"{SMI} did not answer in time"


PAPER_WORKERS = 4
"""Data workers of a process in the shipped configs of paper size (configs/shared)."""
CPU_WORKERS = 1
"""Data workers without a config or a GPU. Ours: one core decodes while the other trains."""


def processes_here(wanted: Wanted) -> int:
    """The number of processes on this node: as requested, or else one per GPU, and at least one."""
    import torch

    return wanted.processes or max(1, torch.cuda.device_count())


def workers_of(wanted: Wanted) -> int:
    """Data workers per process: the config's, or else the default for GPUs or for CPUs."""
    import torch

    if wanted.workers is not None:
        return wanted.workers
    return PAPER_WORKERS if torch.cuda.is_available() else CPU_WORKERS


def cuda_error() -> RuntimeError | None:
    """The error with which CUDA fails to start, although torch counts GPUs."""
    import torch

    try:
        if torch.cuda.is_available():
            torch.cuda.current_device()  # initializes CUDA, which counting the GPUs does not
    except RuntimeError as error:
        return error
    return None


def has_usable_gpu() -> bool:
    """Whether torch can compute on a GPU here. If it cannot, only the CUDA line says why."""
    import torch

    return torch.cuda.is_available() and cuda_error() is None


@register_check("devices")
def devices(wanted: Wanted) -> Iterator[Finding]:
    """Check the NVIDIA driver, CUDA, cuDNN, and the number and free memory of the visible GPUs."""
    import torch

    listed, trouble = driver()
    seen = torch.cuda.device_count() if has_usable_gpu() else 0
    built, error = torch.version.cuda, cuda_error()
    yield from judge(listed, trouble, built=built, seen=seen, environment=os.environ, error=error)
    if wanted.processes is not None and 0 < seen < wanted.processes:
        yield Finding(
            name="processes",
            found=f"{wanted.processes} asked for, {seen} GPUs are seen",
            right=False,
            advice=f"use --processes {seen}, or show it more in {VISIBLE}",
        )
    if seen:
        version = torch.backends.cudnn.version() or 0  # type: ignore[no-untyped-call]
        found = f"{version // 10_000}.{version // 100 % 100}.{version % 100}"
        yield Finding(name="cudnn", found=found)
    for index in range(seen):
        free, total = torch.cuda.mem_get_info(index)
        needed = wanted.device_bytes
        enough = needed is None or free >= needed
        wants = "" if needed is None else f", a process wants {in_bytes(needed)}"
        yield Finding(
            name=f"GPU {index}",
            found=f"{torch.cuda.get_device_name(index)}, {in_bytes(free)} free of "
            f"{in_bytes(total)}{wants}",
            right=enough,
            advice=""
            if enough
            else "`pvvae plan` shows which ZeRO stage, recomputation or batch "
            "fits; nvidia-smi who has the rest",
        )


def judge(
    listed: list[str],
    trouble: str,
    *,
    built: str | None,
    seen: int,
    environment: Mapping[str, str],
    error: RuntimeError | None = None,
) -> Iterator[Finding]:
    """Diagnose problems with the driver, CUDA and GPU visibility from the given observations.

    Args:
        listed: GPUs of the machine, a line each, as the driver lists them.
        trouble: what is wrong with the driver, empty if nothing is.
        built: the CUDA that torch was built for, None for none.
        seen: GPUs that torch sees.
        environment: the environment variables of this process.
        error: the error with which CUDA failed to start, if it did.
    """
    if error is not None and (not trouble or trouble == SLOW):
        if listed:
            yield Finding(name="driver", found=f"{len(listed)} GPUs: {listed[0]}")
        reason = str(error).strip().partition("\n")[0]
        yield Finding(
            name="cuda",
            found=f"torch for CUDA {built} cannot use the GPUs",
            right=False,
            advice=driver_error_line(error) or f"show this to the machine's admin: {reason}",
        )
        return
    if environment.get(VISIBLE) == "" and (listed or trouble):
        yield Finding(name="GPUs", found=f"none is used, since {VISIBLE} is empty", right=None)
        return
    if NONE_FOUND in trouble and IN_JOB in environment and not environment.get(VISIBLE):
        yield Finding(
            name="GPUs",
            found="Slurm has given this job none",
            right=False,
            advice="ask for them: sbatch --gpus-per-node=8; --exclusive alone brings none",
        )
        return
    if trouble == SLOW:
        yield Finding(
            name="driver",
            found=f"{SLOW}; torch sees {seen} GPUs",
            right=None,
            advice="persistence mode (`nvidia-smi -pm 1`, as root) makes it answer sooner",
        )
        return
    if trouble:
        yield Finding(
            name="driver",
            found=trouble,
            right=False,
            advice="ask who runs the machine; `nvidia-smi` must list its GPUs",
        )
        return
    if not listed:
        yield _without_smi(seen, environment)
        return
    yield Finding(name="driver", found=f"{len(listed)} GPUs: {listed[0]}")
    if built is None:
        yield Finding(
            name="cuda",
            found="torch was built without CUDA",
            right=False,
            advice="install torch for CUDA (pytorch.org, Get Started); GPUs stay idle",
        )
        return
    word = environment.get(VISIBLE)
    shown = "all" if word is None else f"{VISIBLE}={word}"
    wished = None if word is None else len([part for part in word.split(",") if part.strip()])
    right = seen > 0 and wished in (None, seen)
    old = f"the driver is too old for CUDA {built}: update it (or see docs/troubleshooting.md)"
    other = f"{VISIBLE} names what is not here, nvidia-smi -L lists the names; or "
    # The versions explain it for certain; otherwise an old driver is only the likeliest cause.
    certain = old_driver_line(listed[0].split(",")[-2:][0], built=built)
    yield Finding(
        name="cuda",
        found=f"torch for CUDA {built} sees {seen} GPUs ({shown}); so will processes it starts",
        right=right,
        advice="" if right else certain or (old if word is None else other + old),
    )


def _without_smi(seen: int, environment: Mapping[str, str]) -> Finding:
    """The finding about the driver of a machine or a container that has no nvidia-smi."""
    if seen:
        return Finding(name="driver", found=f"torch sees {seen} GPUs, though there is no {SMI}")
    if fault := missing_driver(environment):
        # A job excludes a node for its driver, but an image would lack it on every node.
        name = "GPUs" if environment.get("PVVAE_IMAGE") else "driver"
        return Finding(name=name, found=fault, right=False, advice=DRIVER_REMEDY)
    if IN_JOB not in environment and shutil.which("sbatch"):
        found = "none on this machine; `--slurm` checks that of the GPU nodes before it submits"
        return Finding(name="driver", found=found, right=None)
    return Finding(
        name="driver",
        found="no NVIDIA driver: everything runs on the CPU",
        right=None,
        advice="size=overfit and size=mini need no GPU, but size=small and larger do",
    )


def driver() -> tuple[list[str], str]:
    """Query nvidia-smi. Returns a line for each GPU, and an error message that may be empty."""
    if shutil.which(SMI) is None:
        return [], ""
    query = [SMI, "--query-gpu=name,driver_version,memory.total", "--format=csv,noheader"]
    try:
        done = subprocess.run(query, capture_output=True, text=True, timeout=PATIENCE)
    except subprocess.TimeoutExpired:
        return [], SLOW
    except OSError as error:
        return [], f"{SMI}: {error}"
    lines = done.stdout.strip().splitlines()
    if done.returncode or not lines:
        said = (done.stderr or done.stdout).strip().splitlines() or ["says nothing"]
        return [], f"{SMI}: {said[-1]}"
    return lines, ""
