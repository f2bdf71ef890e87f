"""Choosing DeepSpeed's accelerator before DeepSpeed is imported."""

import ctypes
import os
import re
import shutil

from pvvae.cuda_driver import driver_error_line

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD = -1, -3
"""glibc's names (malloc.h) for mallopt."""
NEVER = 2**31 - 1
"""Bytes, as mallopt takes an int: no tensor on a CPU of ours is larger."""
OLD_LIMIT = 2**25
"""The largest mmap threshold that glibc before 2.35 accepts."""


VISIBLE = "CUDA_VISIBLE_DEVICES"
"""CUDA's: the GPUs that a process sees, as numbers, UUIDs or names of MIG instances."""
GIVEN = "PYTHON_PVVAE_VISIBLE_DEVICES"
"""What VISIBLE was when a command was started. DeepSpeed's launcher sets it to 0, 1, … for the
processes that it starts, whatever it was; on other machines they get no variables but those whose
names begin with PYTHON and a few other words."""
CHOSEN = "DS_ACCELERATOR"
"""DeepSpeed's: what it computes on. A choice for this machine, which others must not inherit."""
NUMBERS = re.compile(r"\d[\d,]*")
DRIVER = "libcuda.so.1"
"""The library of an NVIDIA driver that torch loads. Containers may have it without nvidia-smi."""
NO_KERNEL = "no kernel image is available"
"""CUDA's words for a GPU that the installed torch was not compiled for."""
SPINS = 300
"""Turns that a waiting OpenMP thread spins before it sleeps: up to 20 microseconds, less than
waking it costs. Ours; libgomp's default is 300,000."""


def on_cpu() -> bool:
    """Whether there is no NVIDIA driver."""
    if shutil.which("nvidia-smi") is not None:
        return False
    try:
        ctypes.CDLL(DRIVER)
    except OSError:
        return True
    return False


def kernel_line(error: Exception) -> str | None:
    """A line about a GPU or driver that the installed torch cannot use; None for other errors."""
    if NO_KERNEL not in str(error):
        return driver_error_line(error)
    return (
        "the installed torch was not made for this GPU, which is too old or too new for it; "
        f"docs/troubleshooting.md says which one is, and with {VISIBLE}= the CPU is used"
    )


def given_devices(*, others: bool = False) -> dict[str, str]:
    """For a launcher's environment, so that its processes see the GPUs that this one sees.

    On ``others``, machines that are not this one, GPUs of the same numbers: UUIDs are of one
    machine alone, and where one starts a run there may be none.
    """
    given = os.environ.get(VISIBLE)
    if given is None or (others and not NUMBERS.fullmatch(given)):
        return {}
    return {GIVEN: given}


def settle_accelerator() -> None:
    """Choose the CPU where there is no GPU to use; DeepSpeed would too, with a warning.

    A process that a launcher started sees the GPUs that ``given_devices`` told of: the one of
    local rank r is the r-th of them. Slurm unsets VISIBLE in a job without GPUs, which would show
    it those of other jobs, so GIVEN is also the default there.
    """
    if GIVEN in os.environ and ("LOCAL_RANK" in os.environ or VISIBLE not in os.environ):
        os.environ[VISIBLE] = os.environ[GIVEN]
    if os.environ.get(VISIBLE) == "" or on_cpu():
        os.environ.setdefault(CHOSEN, "cpu")
    limit_spinning()


def limit_spinning() -> None:
    """Let torch's idle threads sleep soon, unless the user has chosen; call before importing torch.

    By default they spin for milliseconds. On a busy machine they then hold the core that the thread
    they wait for needs, at every operation.
    """
    if "OMP_WAIT_POLICY" not in os.environ:
        os.environ.setdefault("GOMP_SPINCOUNT", str(SPINS))
        os.environ.setdefault("KMP_BLOCKTIME", "0")  # LLVM's and Intel's runtimes; milliseconds


def keep_freed_memory() -> None:
    """Let a process keep what its tensors free, where the C library is glibc; for the CPU alone.

    Left to itself it gives large pieces back to the system, which clears them again, page by page,
    at the next step: some hundredths of the time of tiny steps (docs/performance.md). On a GPU
    torch's own allocator does the same.
    """
    try:
        mallopt = ctypes.CDLL(None).mallopt
    except AttributeError:  # another C library: slower, and nothing else
        return
    # Setting either stops glibc from adapting the mmap threshold. With the trim threshold alone,
    # every tensor above 128 KB would be mapped anew.
    if mallopt(M_MMAP_THRESHOLD, NEVER) or mallopt(M_MMAP_THRESHOLD, OLD_LIMIT):
        mallopt(M_TRIM_THRESHOLD, NEVER)
