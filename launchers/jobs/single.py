"""Training in one process, with torch imported only once.

``pvvae train`` normally checks a config before it launches anything, and that imports torch and
DeepSpeed. A single process gains nothing from it, so it makes these checks itself. The launcher
only waits, to explain an end by a signal.
"""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from launchers.jobs.local import explain, run_command
from pvvae.accelerator import VISIBLE, on_cpu
from pvvae.launch import python_module
from pvvae.run.signals import saving_at_signals
from stages import program

GPUS = Path("/proc/driver/nvidia/gpus")
"""NVIDIA's driver has one folder here for each GPU."""


def is_single(processes: int | None) -> bool:
    """Whether a local run is sure to have one process, as far as one can tell without torch."""
    if processes is not None:
        return processes == 1
    if on_cpu():
        return True
    if VISIBLE in os.environ:
        return "," not in os.environ[VISIBLE]
    return len(list(GPUS.glob("*"))) == 1


def run_single(config: Path, sets: Mapping[str, Any], overrides: Sequence[str]) -> int:
    """Check and run a stage in one new process; return its exit status."""
    folder = program.run_folder(config, sets)
    with saving_at_signals() as request:
        status = request.status(run_command([*python_module(__name__), str(config), *overrides]))
    explain(status, folder)
    return status


if __name__ == "__main__":
    from stages.__main__ import run_as_process

    run_as_process(check_first=True)
