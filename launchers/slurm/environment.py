"""The environment of a site's jobs: a container image, lines of set-up, and the Python to run.

``launchers/slurm.sbatch`` applies these settings, since the host may have no suitable Python. This
file checks them, passes them to that script as variables, and sends every job through it.
"""

import hashlib
import os
import shlex
import shutil
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pvvae.accelerator import CHOSEN
from pvvae.errors import ConfigError, quoted
from pvvae.launch import python_module

SCRIPT = Path(__file__).parents[1] / "slurm.sbatch"
SETTINGS = {
    "image": "",
    "image_options": " ",
    "mounts": ",",
    "python": "",
    "setup": "\n",
    "site": "",
}
"""The keys of ``slurm:`` that describe the environment. Those with a separator also take a list."""
PYTHON, DEFAULT_PYTHON = "PVVAE_PYTHON", "PVVAE_DEFAULT_PYTHON"
RELAY = "PVVAE_RELAY"
"""Inside an image, the variable that names the folder through which Slurm's commands are given."""
REQUESTS = (
    *("SLURM_CPU_BIND", "SLURM_CPUS_PER_", "SLURM_EXPORT_ENV"),
    *("SLURM_GPU", "SLURM_MEM_", "SLURM_TRES_"),
)
"""Prefixes of the variables that srun reads as options. A job that another job submitted inherits
that one's variables, which contradict its own. Without them, a step gets all of its job's
resources. The batch script has the same list."""

ACCESS = ("SLURM_CONF", "SLURM_CLUSTERS", "SLURM_JWT")
"""Prefixes of the variables that say how to reach Slurm, and so belong to no job."""


def submitted_environment() -> dict[str, str]:
    """This process's variables, without those that a job must not inherit from its submitter.

    Slurm overwrites only some of those that describe a job. A login node usually has no GPU, so its
    choice of accelerator must not reach the job either.
    """
    dropped = "SLURM_" if "SLURM_JOB_ID" in os.environ else REQUESTS
    return {
        name: value
        for name, value in os.environ.items()
        if name != CHOSEN and (name.startswith(ACCESS) or not name.startswith(dropped))
    }


def environment_variables(slurm: Mapping[str, Any]) -> dict[str, str]:
    """The variables for the batch script. A key that is not given takes the exported variable.

    Raises:
        ConfigError: for a value of the wrong type, or a file that is certainly missing.
    """
    found = {}
    for key in SETTINGS:
        if key in slurm:
            found[key] = _as_text(key, slurm[key])
        elif _variable(key) in os.environ:
            found[key] = os.environ[_variable(key)]
    if RELAY not in os.environ:  # an image does not see the host's files
        _check_files(found)
    if not any(found.values()) or found == {"python": sys.executable}:
        found["python"] = sys.executable
        return {_variable(key): value for key, value in found.items()}
    # This Python is only a default, since a site's file may name another, or an image.
    return {_variable(key): value for key, value in found.items()} | {
        DEFAULT_PYTHON: sys.executable
    }


def _variable(key: str) -> str:
    return f"PVVAE_{key.upper()}"


def _as_text(key: str, value: object) -> str:
    if value is None or value is False:
        return ""
    parts = value if isinstance(value, list) and SETTINGS[key] else [value]
    if not all(isinstance(part, str) for part in parts):
        kinds = "a text or a list of texts" if SETTINGS[key] else "a text"
        raise ConfigError(f"slurm.{key}: must be {kinds}, got {quoted(value)}")
    return SETTINGS[key].join(os.path.expanduser(str(part)) for part in parts)


def _check_files(settings: Mapping[str, str]) -> None:
    def where(key: str) -> str:
        return f"slurm.{key} or {_variable(key)}"

    for key in ("image", "site"):
        if (name := settings.get(key)) and ":" not in name and not Path(name).exists():
            raise ConfigError(f"{where(key)}: {name}: no such file; name one that all nodes see")
    if any(settings.get(key) for key in ("image", "site", "setup")):
        return
    for key in filter(settings.get, ("mounts", "image_options")):
        if "image" not in settings:
            raise ConfigError(f"{where(key)}: is for a container; add slurm.image=IMAGE")
    if (python := settings.get("python")) and shutil.which(python) is None:
        raise ConfigError(f"{where('python')}: there is no program {python}; correct or remove it")


def chosen_settings(variables: Mapping[str, str]) -> dict[str, str]:
    """The settings that the user has chosen, among a job's variables."""
    if DEFAULT_PYTHON not in variables:
        return {}
    return {key: value for key in SETTINGS if (value := variables.get(_variable(key)))}


def may_have_other_torch(slurm: Mapping[str, Any]) -> bool:
    """Whether jobs may run another installation than the one that submits them."""
    chosen = chosen_settings(environment_variables(slurm))
    return RELAY not in os.environ and bool(chosen.keys() & {"image", "python", "site"})


def copied_script(desk: Path) -> Path:
    """The path of the batch script's copy among a graph's logs, where the host can read it."""
    digest = hashlib.sha256(SCRIPT.read_bytes()).hexdigest()[:8]
    return desk.absolute() / f"job-{digest}.sbatch"


def wrapped(module: str, words: Sequence[str], *, script: str | None) -> str:
    """The option of sbatch that runs one of our modules, through ``script`` if there is one."""
    start = ["bash", script, "--module", module] if script else python_module(module)
    # With exec, Slurm sees the signal that kills the command, and not the shell's status.
    return f"--wrap=exec {shlex.join([*start, *words])}"


def container_words() -> list[str]:
    """The words after srun's options that start a step in this job's image; none without one."""
    if RELAY not in os.environ:
        return []
    return os.fsdecode(Path(os.environ[RELAY], "step").read_bytes()).split("\0")[:-1]


@contextmanager
def exclusion_left_to_host(job: str, nodes: str) -> Iterator[None]:
    """If this process is killed in an image during the block, its host excludes the nodes."""
    if RELAY not in os.environ:
        yield
        return
    note = Path(os.environ[RELAY], "exclude")
    note.write_text(f"{job} {nodes}\n")
    try:
        yield
    finally:
        note.unlink(missing_ok=True)
