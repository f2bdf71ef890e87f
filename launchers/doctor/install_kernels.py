"""Installing the builds of flash-attn and xformers that suit this GPU, and verifying them."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from importlib.metadata import distributions, version
from pathlib import Path
from typing import cast

import torch
from packaging.version import Version

from arch.interop import packages
from arch.layers.attention import Backend
from arch.layers.attention.kernels import (
    FLASH2,
    FLASH4,
    KERNELS,
    awaits_verification,
    capability,
    installation_fault,
    is_older,
    mark_of,
)
from launchers.doctor.attention import OTHER_GPU, allow_use, computes, is_installed
from launchers.doctor.devices import has_usable_gpu
from launchers.doctor.examine import line
from launchers.doctor.findings import Finding
from launchers.slurm.client import gpu_node_kinds, if_known
from pvvae.errors import ConfigError, quoted

GPU_NAMES = {
    7: ("v100", "v100s", "t4", "2080", "2080ti"),
    8: (
        *("a100", "a800", "a10", "a10g", "a30", "a40", "a4000", "a5000", "a6000"),
        *("l4", "l20", "l40", "l40s", "3070", "3080", "3090", "4070", "4080", "4090"),
    ),
    9: ("h100", "h800", "h200", "h20", "gh200"),
    10: ("b100", "b200", "b300", "gb200", "gb300"),
    12: ("5070", "5080", "5090"),
}
"""Names of GPUs by major compute capability, so that kernels can be chosen without a GPU."""


def majors_in(text: str) -> set[int]:
    """The major compute capabilities of the GPUs that a text names, such as ``gpu:h800:8``."""
    words = set(re.split(r"[^a-z0-9]+|rtx", text.lower()))
    return {major for major, names in GPU_NAMES.items() if words.intersection(names)}


def major_named(name: str) -> int:
    """The major compute capability of the GPU that a user names.

    Raises:
        ConfigError: listing the known names.
    """
    if len(found := majors_in(name)) != 1:
        known = ", ".join(one for names in GPU_NAMES.values() for one in names)
        raise ConfigError(
            f"--device: no GPU is called {quoted(name)}; name one of its generation: {known}"
        )
    return found.pop()


def major_of_cluster() -> int | None:
    """The major compute capability of Slurm's GPUs, if all their names or features agree on it."""
    kinds: list[str] = if_known(gpu_node_kinds, [])
    nodes = [majors_in(kind) for kind in kinds]
    found = {major for majors in nodes for major in majors}
    return found.pop() if all(nodes) and len(found) == 1 else None


OPTION = "--install-kernels"
VERSIONS = {"flash-attn-4": "4.0.0b43", "flash-attn": "2.8.3.post2", "xformers": "0.0.35"}
"""The releases whose interfaces arch/layers/attention is written for."""
COMPANIONS = {
    "flash-attn-4": {"nvidia-cutlass-dsl": "4.9.0", "quack-kernels": "0.6.5"},
    "flash-attn": {},
    "xformers": {packages.CUDA_RUNTIME_DISTRIBUTION: "12.9.79"},
}
"""What is pinned with each: version 4's compiler, and the CUDA runtime that xformers links to."""
NO_CXX17_FROM = "2.14"
"""flash-attn 2 is built as C++17, which the headers of this torch refuse (flash-attention#2863)."""
FLASH4_FIRST = (9, 10, 11)
"""Major compute capabilities that version 4 is tuned for: Hopper and data-centre Blackwell."""


def install_kernels(names: Sequence[str], *, device: str | None = None) -> int:
    """Install the named packages, or the best for the GPU; 0 unless one of them fails.

    The GPU is the ``device`` that is named, or this machine's, or that of Slurm's nodes. If it is
    not here, the packages stay unused until the doctor has verified them on it.

    Raises:
        ConfigError: if the GPU is not known, or for packages that cannot work on it.
    """
    major = None if device is None else major_named(device)
    has_gpu = torch.cuda.is_available() if device is None else has_usable_gpu()
    gpu = capability(torch.device("cuda")) if has_gpu else None
    major = major or (gpu[0] if gpu else major_of_cluster())
    if major is None:
        raise ConfigError(
            f"{OPTION}: torch sees no NVIDIA GPU, and Slurm names no single kind; name the GPU "
            f"that you will train on, as in `pvvae doctor {OPTION} --device h800` (a CPU needs no "
            "kernels)"
        )
    if torch.version.cuda is None:
        raise ConfigError(f"{OPTION}: this torch was built without CUDA; install one with it first")
    right = True
    for name in choose_packages(names, major=major):
        finding = _install(name, major=major, is_here=gpu is not None and gpu[0] == major)
        print(line(finding), flush=True)
        right &= bool(finding.right)
    return 0 if right else 1


def choose_packages(names: Sequence[str], *, major: int) -> list[str]:
    """The packages to install on a GPU of this major compute capability.

    Raises:
        ConfigError: if one cannot train on it, or they conflict with each other or the environment.
    """
    best = ["flash-attn", "xformers"] if major in FLASH2.backward_on else ["xformers"]
    chosen = list(names) or (["flash-attn-4"] if major in FLASH4_FIRST else best)
    for kernel in (FLASH2, FLASH4):
        if kernel.install in chosen and major not in kernel.backward_on:
            raise ConfigError(
                f"{OPTION}: {kernel.install} cannot train on compute capability {major}.x; "
                "leave out the names to get what suits this GPU"
            )
    # Versions 2 and 4 overwrite each other's files, and xformers mistakes 4 for 2 and fails.
    together = {*chosen, *filter(is_installed, VERSIONS)}
    if "flash-attn-4" in together and len(together) > 1:
        others = " or ".join(sorted(together - {"flash-attn-4"}))
        raise ConfigError(
            f"{OPTION}: flash-attn-4 cannot share an environment with {others}; name only the "
            "packages that you want, and `pip uninstall` the others"
        )
    return chosen


def _install(name: str, *, major: int, is_here: bool) -> Finding:
    def failed(found: str, advice: str = "see above; training works without it") -> Finding:
        return Finding(name=name, found=found, right=False, advice=advice)

    cuda, new = torch.version.cuda or "", not is_installed(name)
    if new or _is_unsound(name):
        extra = "[cu13]" if name == "flash-attn-4" and cuda.startswith("13.") else ""
        words = [f"{name}{extra}=={VERSIONS[name]}"]
        words += [f"{other}=={release}" for other, release in COMPANIONS[name].items()]
        # Naming torch keeps pip from replacing it to satisfy a dependency.
        words.append(f"torch=={version('torch')}")
        if name == "flash-attn":
            if Version(version("torch")).release >= Version(NO_CXX17_FROM).release:
                advice = (
                    "use the torch of locks/requirements-torch.lock, or do without: "
                    "torch has this kernel"
                )
                return failed(f"does not compile against torch {version('torch')}", advice)
            if (found := _nvcc_major()) != cuda.partition(".")[0]:
                advice = f"load or install the CUDA {cuda} toolkit, or set CUDA_HOME"
                state = "missing" if found is None else f"of CUDA {found}"
                return failed(f"is built from source, and nvcc is {state}", advice)
            words.append("--no-build-isolation")  # its setup.py imports torch
        if not is_here:  # before pip runs, so that an interruption leaves nothing unmarked
            mark_of(name).touch()
        cudnn = _cudnn()
        # One architecture and few jobs: by default the build takes hours and can exhaust memory.
        if not _run("pip", "install", *words, FLASH_ATTN_CUDA_ARCHS=f"{major}0", MAX_JOBS="4"):
            return failed("pip could not install it")
        # pip goes back to the cuDNN that torch names, which the set-up may have replaced.
        if cudnn and _cudnn() != cudnn and not _run("pip", "install", "--no-deps", *cudnn):
            return failed("pip has replaced cuDNN", f"run `pip install {cudnn[0]}`")
    if not is_here:
        later = "installed, and unused until it is verified on a GPU"
        if not awaits_verification(name):
            return Finding(name=name, found="installed already")
        return Finding(name=name, found=later, advice="every Slurm job does that before it starts")
    if _run("pvvae.launch", __name__, name):  # a new process: a faulty kernel may crash it
        return allow_use(name) or Finding(name=name, found="installed and verified")
    # Left in place, it would be chosen by `attention_backend: auto`.
    if new and _run("pip", "uninstall", "--yes", name):
        return failed("failed verification and was removed again")
    return failed("failed verification", f"run `pip uninstall {name}`, then this command again")


def _cudnn() -> list[str]:
    """The installed cuDNN for CUDA 12 as a requirement, if there is one."""
    return [f"{one.name}=={one.version}" for one in distributions(name="nvidia-cudnn-cu12")]


def _is_unsound(name: str) -> bool:
    """Whether an installed package has a known fault that installing our pins repairs."""
    if name == FLASH4.install and FLASH4.sound_from is not None:
        return is_older(name, FLASH4.sound_from)
    return name == "xformers" and installation_fault() is not None


def _nvcc_major() -> str | None:
    """The major CUDA version of the compiler that torch builds extensions with, if there is one."""
    home = os.environ.get("CUDA_HOME") or os.environ.get("CUDA_PATH")
    nvcc = f"{home}/bin/nvcc" if home else shutil.which("nvcc") or "/usr/local/cuda/bin/nvcc"
    try:
        said = subprocess.run([nvcc, "--version"], capture_output=True, text=True).stdout
    except OSError:
        return None
    found = re.search(r"release (\d+)\.", said)
    return found[1] if found else None


def _run(module: str, *words: str, **defaults: str) -> bool:
    """Whether ``python -m module`` succeeds, with ``defaults`` for unset environment variables."""
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])  # for ninja
    environment = {**defaults, **os.environ, "PATH": path}
    return subprocess.run([sys.executable, "-m", module, *words], env=environment).returncode == 0


if __name__ == "__main__":
    verified = computes(sys.argv[1], KERNELS[cast(Backend, sys.argv[1])])
    print(line(verified))
    sys.exit({True: 0, False: 1, None: OTHER_GPU}[verified.right])
