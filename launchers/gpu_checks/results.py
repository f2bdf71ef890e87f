"""The results of checks, and the files and pages that keep them.

Results are stored by kind of machine after each check, so that the command can be resumed.
"""

import dataclasses
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from launchers.gpu_checks.declarations import GpuCheck, State
from pvvae.config.reading import read_json
from pvvae.errors import ConfigError
from pvvae.files import write_json


@dataclass(frozen=True, kw_only=True)
class CheckResult:
    """How a check came out on one kind of machine."""

    state: State
    figure: str
    """What was measured, or why nothing was."""
    bound: str
    source: str
    seconds: float
    machine: str
    cpu_seconds: float = 0.0
    """CPU time, which is comparable on a shared machine. It is 0 in older results."""


def machine() -> str:
    """The kind of machine: its GPU, or its CPU."""
    import torch

    from pvvae.evaluate.timing.speed import processor_name

    if torch.cuda.is_available():
        return f"{torch.cuda.device_count()} x {torch.cuda.get_device_name()}"
    return f"CPU, {processor_name()}"


def read_results(path: Path) -> dict[str, dict[str, CheckResult]]:
    """The stored results by machine and check; empty if there is no file.

    Raises:
        ConfigError: if the file holds something else.
    """
    if not path.is_file():
        return {}
    plain = read_json(path)
    try:
        return {
            kind: {name: CheckResult(**found) for name, found in checks.items()}
            for kind, checks in plain.items()
        }
    except AttributeError, TypeError:
        raise ConfigError(
            f"{path}: not results of `pvvae doctor`; name another --results"
        ) from None


def keep_result(path: Path, kind: str, name: str, result: CheckResult) -> None:
    """Add one result to the file, atomically."""
    found = read_results(path)
    found.setdefault(kind, {})[name] = result
    _write(path, found)


def forget_results(path: Path, kind: str, names: Sequence[str]) -> None:
    """Take results out of the file, so that their checks are made anew."""
    found = read_results(path)
    found[kind] = {name: r for name, r in found.get(kind, {}).items() if name not in names}
    _write(path, found)


def _write(path: Path, found: Mapping[str, Mapping[str, CheckResult]]) -> None:
    plain = {
        kind: {name: dataclasses.asdict(result) for name, result in checks.items()}
        for kind, checks in found.items()
    }
    write_json(path, plain)


PAGE_HEAD = """\
# Checks on {kind}

Made by `pvvae doctor --accelerator --pages FOLDER`. {ran} of {all} checks have run here.
"""
CPU_CAVEAT = """\
Networks are tiny on a CPU: a pass says that the program works, and nothing of a GPU.
"""


def pages(
    checks: Sequence[GpuCheck], found: Mapping[str, Mapping[str, CheckResult]]
) -> dict[str, str]:
    """Markdown by file name, for each machine; a check without a result never ran there."""
    return {
        re.sub(r"[^a-z0-9]+", "-", kind.lower()).strip("-") + ".md": _page(checks, kind, results)
        for kind, results in found.items()
    }


def _page(checks: Sequence[GpuCheck], kind: str, found: Mapping[str, CheckResult]) -> str:
    ran = sum(
        check.name in found and found[check.name].state in ("pass", "fail") for check in checks
    )
    head = PAGE_HEAD.format(kind=kind, ran=ran, all=len(checks))
    rows = [
        "| check | came out | figure | must hold | bound from | s | s of cores |",
        "|---|---|---|---|---|--:|--:|",
        *(_row(check, found.get(check.name)) for check in checks),
    ]
    return head + (CPU_CAVEAT if kind.startswith("CPU") else "") + "\n" + "\n".join(rows) + "\n"


def _row(check: GpuCheck, found: CheckResult | None) -> str:
    if found is None:
        cells = [check.name, "never", "", check.bound, check.source, "", ""]
    else:
        spent = [f"{found.seconds:.0f}", f"{found.cpu_seconds:.0f}"]
        cells = [check.name, found.state, found.figure, found.bound, found.source, *spent]
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"
