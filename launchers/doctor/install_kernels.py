"""Installing the builds of flash-attn and xformers that suit this GPU, and verifying them."""

import re
import subprocess
import sys
from collections.abc import Sequence
from importlib.metadata import version
from typing import cast

import torch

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
VERSIONS = {"flash-attn-4": "4.0.0b45", "flash-attn": "2.8.3.post2", "xformers": "0.0.36"}
"""The releases whose interfaces arch/layers/attention is written for."""
FLASH4_COMPILER = ("nvidia-cutlass-dsl==4.9.1", "quack-kernels==0.6.5")
HAS_FLASH4 = sys.version_info < (3, 15)
"""Whether the compiler of version 4 has a build for this Python."""
TORCH_INDEX = "https://download.pytorch.org/whl"
"""The attention of xformers is in the package mslk, which is here. PyPI's mslk is empty."""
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
    chosen = list(names) or ["flash-attn-4" if major in FLASH4_FIRST and HAS_FLASH4 else "xformers"]
    if "flash-attn-4" in chosen and not HAS_FLASH4:
        raise ConfigError(
            f"{OPTION}: flash-attn-4 has no build for this Python; set up with Python 3.14"
        )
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

    new = not is_installed(name)
    if new or _is_unsound(name):
        if name == "flash-attn":  # it asks for C++17, and torch for C++20 (flash-attention#2863)
            advice = "install a build of your own, or do without: torch has this kernel"
            return failed(f"does not compile against torch {version('torch')}", advice)
        if not is_here:  # before pip runs, so that an interruption leaves nothing unmarked
            mark_of(name).touch()
        if not all(_run("pip", "install", *words) for words in _pip_arguments(name)):
            return failed("pip could not install it")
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


def _pip_arguments(name: str) -> list[list[str]]:
    """The arguments of each ``pip install`` that flash-attn 4 or xformers needs."""
    cuda = (torch.version.cuda or "").replace(".", "")
    keep_torch = f"torch=={version('torch')}"  # or pip may replace it to satisfy a dependency
    if name == "xformers":
        mslk = ["--upgrade", "--no-deps", "mslk", "--index-url", f"{TORCH_INDEX}/cu{cuda}"]
        return [mslk, [f"{name}=={VERSIONS[name]}", keep_torch]]
    extra = "[cu13]" if cuda.startswith("13") else ""
    return [[f"{name}{extra}=={VERSIONS[name]}", *FLASH4_COMPILER, keep_torch]]


def _is_unsound(name: str) -> bool:
    """Whether an installed package has a known fault that installing our pins repairs."""
    if name == FLASH4.install and FLASH4.sound_from is not None:
        return is_older(name, FLASH4.sound_from)
    return name == "xformers" and installation_fault() is not None


def _run(module: str, *words: str) -> bool:
    """Whether ``python -m module`` succeeds."""
    return subprocess.run([sys.executable, "-m", module, *words]).returncode == 0


if __name__ == "__main__":
    verified = computes(sys.argv[1], KERNELS[cast(Backend, sys.argv[1])])
    print(line(verified))
    sys.exit({True: 0, False: 1, None: OTHER_GPU}[verified.right])
