"""All checks of a machine in their order, as lines for people and as plain data."""

import dataclasses
import importlib
import subprocess
from collections.abc import Iterable, Iterator
from typing import Any

from launchers.doctor.findings import CHECKS, Finding, Wanted
from pvvae.errors import one_line

MODULES = (
    *("installation", "host", "file_system", "devices"),
    *("cluster", "attention", "config_requirements"),
)
"""The files of this folder that register checks."""
ORDER = (
    *("python", "versions", "devices", "cores", "shared memory", "limits", "memory"),
    *("run folder", "infiniband", "attention", "weights", "slurm", "stage"),
)
"""The order of the checks. Any others follow them."""
MARKS = {True: "ok", False: "WRONG", None: "-"}
FOUND = 31
"""The column where a finding's text starts. Ours: it leaves room for the mark and the name."""


def examine(wanted: Wanted) -> Iterator[Finding]:
    """Run all checks and yield their findings. An exception in a check becomes a finding too."""
    for name in MODULES:
        importlib.import_module(f"launchers.doctor.{name}")
    for name in sorted(CHECKS, key=(*ORDER, *CHECKS).index):
        try:
            yield from CHECKS[name](wanted)
        except subprocess.TimeoutExpired as error:  # a slow answer is no fault of the machine
            yield Finding(name=name, found=f"not checked: {error}", right=None)
        except Exception as error:  # one bad file under /proc must not hide the other lines
            yield Finding(
                name=name,
                found=f"could not be looked at: {type(error).__name__}: {error}",
                right=False,
                advice="what the line says is wrong with this machine, or with this check",
            )


def line(finding: Finding) -> str:
    """Format a finding as one line."""
    advice = f"; {finding.advice}" if finding.advice else ""
    return one_line(f"{MARKS[finding.right]:<6}{finding.name:<{FOUND - 7}} {finding.found}{advice}")


def data(findings: Iterable[Finding]) -> list[dict[str, Any]]:
    """Findings as plain data."""
    return [dataclasses.asdict(finding) for finding in findings]


def is_right(findings: Iterable[Finding]) -> bool:
    """Whether nothing is wrong."""
    return all(finding.right is not False for finding in findings)
