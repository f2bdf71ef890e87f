"""Pages of results: one for each kind of machine, with the checks that never ran there."""

import re
from collections.abc import Mapping, Sequence

from launchers.lab.gpu_checks.gpu_check import CheckResult, GpuCheck

HEAD = """\
# Checks on {kind}

Made by `pvvae doctor --accelerator --pages FOLDER`. {ran} of {all} checks have run here.
"""
TINY = """\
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
    head = HEAD.format(kind=kind, ran=ran, all=len(checks))
    rows = [
        "| check | came out | figure | must hold | bound from | s | s of cores |",
        "|---|---|---|---|---|--:|--:|",
        *(_row(check, found.get(check.name)) for check in checks),
    ]
    return head + (TINY if kind.startswith("CPU") else "") + "\n" + "\n".join(rows) + "\n"


def _row(check: GpuCheck, found: CheckResult | None) -> str:
    if found is None:
        cells = [check.name, "never", "", check.bound, check.source, "", ""]
    else:
        spent = [f"{found.seconds:.0f}", f"{found.cpu_seconds:.0f}"]
        cells = [check.name, found.state, found.figure, found.bound, found.source, *spent]
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"
