"""Preparing a process for torch: its accelerator, threads and malloc, and old NVIDIA drivers.

The accelerator must be chosen before DeepSpeed is imported. That import makes torch count GPUs
through NVML, which works with any driver. So ``torch.cuda.is_available()`` proves nothing, and a
driver that is too old fails only at the first real use of a GPU.
"""

import ctypes
import importlib.util
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import takewhile
from pathlib import Path

from pvvae.errors import ConfigError

# --- Old drivers

OLDEST_DRIVER = {12: 525, 13: 580}
"""The oldest driver that runs programs of each major CUDA version (NVIDIA's release notes)."""
TOO_OLD = ("driver on your system is too old", "driver version is insufficient")
"""Phrases in the error messages of torch and the CUDA runtime that mean the driver is too old."""


def old_driver_line(driver: str, *, built: str | None = None) -> str | None:
    """One line with a remedy if this driver cannot run the installed torch; otherwise None.

    It does not import torch.

    Args:
        driver: the version as nvidia-smi prints it, such as "535.104.05". Other text gives None.
        built: the CUDA version of torch, such as "13.0"; by default that of the installed one.
    """
    built = built or installed_cuda()
    found = re.match(r"\s*(\d{3,4})(\.\d+)*\s*$", driver)
    needed = _needed_driver(built)
    if found is None or needed is None or max(int(found[1]), _compatibility_driver()) >= needed:
        return None
    return _line(driver.strip(), built)


def driver_error_line(error: Exception) -> str | None:
    """One line with a remedy for torch's error about an old driver; None for other errors."""
    if not any(words in str(error) for words in TOO_OLD):
        return None
    # torch reports the newest CUDA that the driver supports, with 12020 for 12.2.
    found = re.search(r"found version (\d+)", str(error))
    if found is None:
        return _line("of this machine", installed_cuda())
    major, minor = int(found[1]) // 1000, int(found[1]) % 1000 // 10
    driver = f"for CUDA {major}.{minor}"
    return _line(driver, installed_cuda())


@contextmanager
def refusing_old_driver() -> Iterator[None]:
    """Turn torch's error about an old driver into a ConfigError, since no retry can succeed."""
    try:
        yield
    except RuntimeError as error:
        if (line := driver_error_line(error)) is None:
            raise
        raise ConfigError(line) from None


def installed_cuda() -> str | None:
    """The CUDA version that torch was built for, read without importing it; None for CPU builds."""
    if (loaded := sys.modules.get("torch.version")) is not None:
        return str(loaded.cuda) if loaded.cuda else None
    spec = importlib.util.find_spec("torch")
    try:
        text = Path(spec.origin).with_name("version.py").read_text() if spec and spec.origin else ""
    except OSError:
        return None
    found = re.search(r"^cuda\b[^=\n]*= *['\"]([\d.]+)", text, flags=re.MULTILINE)
    return found[1] if found else None


def _needed_driver(built: str | None) -> int | None:
    return OLDEST_DRIVER.get(int(built.partition(".")[0])) if built else None


def _compatibility_driver() -> int:
    """The version of NVIDIA's forward-compatibility library, if one is loaded; otherwise 0.

    With it, data-centre GPUs run a newer CUDA than their kernel driver supports.
    """
    folders = filter(None, os.environ.get("LD_LIBRARY_PATH", "").split(os.pathsep))
    names = (path.name for folder in folders for path in Path(folder).glob("libcuda.so.*"))
    return max((int(n[1]) for name in names if (n := re.search(r"so\.(\d{3,})", name))), default=0)


def _line(driver: str, built: str | None) -> str:
    needed = _needed_driver(built)
    remedy = f"update the driver to {needed} or newer" if needed else "update the driver"
    return (
        f"the NVIDIA driver {driver} is too old for torch with CUDA {built}; {remedy}, or, on a "
        "data-centre GPU, put NVIDIA's cuda-compat libraries into LD_LIBRARY_PATH"
    )


# --- Devices, threads and memory

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD = -1, -3
"""The numbers of two ``mallopt`` parameters, from glibc's malloc.h."""
NEVER = 2**31 - 1
"""The largest threshold in bytes that mallopt takes. None of our CPU tensors is larger."""
OLD_LIMIT = 2**25
"""The largest mmap threshold that glibc before 2.35 accepts."""


VISIBLE = "CUDA_VISIBLE_DEVICES"
"""The variable that lists the GPUs a process sees, as numbers, UUIDs or names of MIG instances."""
GIVEN = "PYTHON_PVVAE_VISIBLE_DEVICES"
"""The variable that preserves the original value of VISIBLE, which DeepSpeed's launcher overwrites
with 0, 1, … for its processes. The name begins with PYTHON because the launcher forwards to other
machines only variables with that prefix and a few others."""
FORWARDED = "PYTHON_PVVAE_FORWARDED"
"""The variable that tells other machines that pvvae has started them, and so has passed on GIVEN
if there was a list to pass on."""
CHOSEN = "DS_ACCELERATOR"
"""DeepSpeed's variable for the device type. Other machines must not inherit its value."""
NUMBERS = re.compile(r"\d[\d,]*")
DRIVER = "libcuda.so.1"
"""The library of an NVIDIA driver that torch loads. Containers may have it without nvidia-smi."""
NO_KERNEL = "no kernel image is available"
"""CUDA's error message for a GPU that the installed torch was not compiled for."""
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
    """Variables for a launcher, so that its processes see the GPUs that this one sees.

    With ``others``, the processes run on other machines. Only GPU numbers are passed on then: UUIDs
    belong to one machine, and the launching machine may have no GPU.
    """
    given = os.environ.get(VISIBLE)
    if given is None or (others and not NUMBERS.fullmatch(given)):
        return {}
    return {GIVEN: given}


def settle_accelerator() -> None:
    """Choose the CPU where there is no GPU to use; DeepSpeed would too, with a warning.

    A process that a launcher started sees the GPUs that ``given_devices`` passed on: the GPU of
    local rank r is the r-th of them. Slurm unsets VISIBLE in a job without GPUs, which would show
    it those of other jobs, so GIVEN is also the default there.
    """
    if GIVEN in os.environ and ("LOCAL_RANK" in os.environ or VISIBLE not in os.environ):
        os.environ[VISIBLE] = os.environ[GIVEN]
    if os.environ.get(VISIBLE) == "" or on_cpu():
        os.environ.setdefault(CHOSEN, "cpu")
    limit_spinning()


def recover_devices(given: str | None, launcher_words: Sequence[str]) -> None:
    """Use the GPUs that a ``deepspeed`` command was given, which it ignores beside its own options.

    Args:
        given: the value of VISIBLE with which that command was started.
        launcher_words: its command line.

    Raises:
        ConfigError: if its options ask for other GPUs than those, or for more.
    """
    if given is None or GIVEN in os.environ:
        return
    allowed, slots = given.split(","), os.environ.get(VISIBLE, "").split(",")
    options = takewhile(lambda word: not word.endswith("stages"), launcher_words)
    names_slots = any(re.match(r"-[ie]|--(inc|exc)", word) for word in options)
    if given not in ("", "-1"):
        if len(slots) > len(allowed) or (names_slots and not set(slots) <= set(allowed)):
            raise ConfigError(
                f"{VISIBLE}={given}: the options of deepspeed ask for the GPUs {','.join(slots)}; "
                "leave out --num_gpus, --include and --exclude, lower a hostfile's slots, or unset "
                "the variable"
            )
        if names_slots:
            return
    os.environ[GIVEN] = given
    settle_accelerator()


def recover_remote_devices(given: str | None, *, asked: str | None = None) -> None:
    """As :func:`recover_devices`, on a machine that a ``deepspeed`` command has reached by ssh.

    That command does not pass its own list on, and takes the first GPUs of each machine.

    Args:
        given: the value of VISIBLE that this machine gave to DeepSpeed's launcher.
        asked: its value for that command, if the command runs on this machine too.

    Raises:
        ConfigError: if the run would take other GPUs than those asked for, or only some of them
            while nothing says which.
    """
    slots = os.environ.get(VISIBLE, "").split(",")
    is_passed_on = bool({GIVEN, FORWARDED} & os.environ.keys())
    if asked is not None and not is_passed_on and not set(slots) <= set(asked.split(",")):
        raise ConfigError(
            f"{VISIBLE}={asked}: deepspeed does not pass it on, and its hostfile would take the "
            f"GPUs {','.join(slots)}; set {GIVEN}={asked} in its place, and give each machine as "
            "many slots"
        )
    are_named = slots != [str(number) for number in range(len(slots))]
    recover_devices(given, ["--include"] if are_named else [])
    if are_named or {GIVEN, FORWARDED} & os.environ.keys() or not shutil.which("nvidia-smi"):
        return
    listed = subprocess.run(["nvidia-smi", "-L"], capture_output=True, text=True, check=False)
    if (gpus := len(re.findall(r"^GPU ", listed.stdout, flags=re.MULTILINE))) > len(slots):
        raise ConfigError(
            f"the run would take the first {len(slots)} of a machine's {gpus} GPUs, because "
            f"deepspeed does not pass {VISIBLE} on; name them, as in {GIVEN}={','.join(slots)} "
            "deepspeed ..., or use `pvvae train --hostfile`"
        )


def limit_spinning() -> None:
    """Let torch's idle threads sleep soon, unless the user has chosen; call before importing torch.

    By default they spin for milliseconds. On a busy machine they then hold the core that the thread
    they wait for needs, at every operation.
    """
    if "OMP_WAIT_POLICY" not in os.environ:
        os.environ.setdefault("GOMP_SPINCOUNT", str(SPINS))
        os.environ.setdefault("KMP_BLOCKTIME", "0")  # LLVM's and Intel's runtimes; milliseconds


def keep_freed_memory() -> None:
    """Make glibc keep the memory that CPU tensors free.

    By default it returns large blocks to the system, which zeroes them again at the next step. That
    costs a few percent of a tiny step (docs/performance.md). On a GPU, torch keeps memory itself.
    """
    try:
        mallopt = ctypes.CDLL(None).mallopt
    except AttributeError:  # another C library: slower, and nothing else
        return
    # Setting either stops glibc from adapting the mmap threshold. With the trim threshold alone,
    # every tensor above 128 KB would be mapped anew.
    if mallopt(M_MMAP_THRESHOLD, NEVER) or mallopt(M_MMAP_THRESHOLD, OLD_LIMIT):
        mallopt(M_TRIM_THRESHOLD, NEVER)


@contextmanager
def keeping_freed_memory() -> Iterator[None]:
    """Apply :func:`keep_freed_memory` within a block, in a process that has not called it.

    On large frames, clearing new pages can take as long as the network's own work.
    """
    keep_freed_memory()
    try:
        yield
    finally:
        with suppress(AttributeError):
            # glibc cannot resume adapting its thresholds, so they get the values where that ends.
            libc = ctypes.CDLL(None)
            libc.mallopt(M_MMAP_THRESHOLD, OLD_LIMIT)
            libc.mallopt(M_TRIM_THRESHOLD, 2 * OLD_LIMIT)
            libc.malloc_trim(0)
