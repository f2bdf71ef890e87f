"""Running checks one after another within a time limit, each in a process of its own."""

import importlib.util
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from launchers.bench.ratio import cpu_seconds
from launchers.gpu_checks.checks import COMPUTING, TRAINING, USING
from launchers.gpu_checks.declarations import NOT_POSSIBLE, GpuCheck, State, Words
from launchers.gpu_checks.results import (
    CheckResult,
    forget_results,
    keep_result,
    machine,
    read_results,
)
from pvvae.errors import ConfigError, one_line
from pvvae.run.processes import hold_lifeline

ROOT = Path(__file__).resolve().parents[2]
CHECKS: tuple[GpuCheck, ...] = (*COMPUTING, *TRAINING, *USING)
"""Every check, ordered by what it could break."""
ENDED = ("pass", "fail", "not possible here")
LEAST = 5.0
"""Seconds that must be left for another check to be begun. Ours: a program's imports."""
LONGEST = 600
"""Characters of a figure that are kept. Ours: nine measurements."""
SKIPPED = re.compile(r"^(?!.*\bpassed\b).*\b\d+ skipped\b")
"""Matches pytest's last line if every test was skipped."""
PROGRAMS = {
    "bench": (sys.executable, "-m", "pvvae.launch", "launchers.gpu_checks.bench_ratios"),
    "pytest": (sys.executable, "-m", "pytest"),
    "measure": (sys.executable, "-m", "pvvae.launch", "launchers.gpu_checks.measurements"),
}
"""The command for each first word of a check's program."""


def named(names: list[str]) -> tuple[GpuCheck, ...]:
    """The checks with these names, in the order of ``CHECKS``; all if no name is given.

    Raises:
        ConfigError: for a name that no check has.
    """
    known = {check.name for check in CHECKS}
    if strange := [name for name in names if name not in known]:
        raise ConfigError(
            f"--only: no check is called {strange[0]!r}; known: {', '.join(sorted(known))}"
        )
    return tuple(check for check in CHECKS if not names or check.name in names)


def run_checks(
    checks: Sequence[GpuCheck], results: Path, *, minutes: float, again: bool = False
) -> Iterator[tuple[GpuCheck, CheckResult | None]]:
    """Yield each check with its stored or new result, or with None once time has run out.

    Stored results come first. Checks that ran out of time in an earlier call come last, so that one
    long check does not block the others.

    Args:
        checks: the checks, in the order in which to run them.
        results: the file that is read, and written after each check.
        minutes: the time limit for all checks together.
        again: whether these checks are made anew if all of them have ended.
    """
    kind, deadline = machine(), time.monotonic() + 60.0 * minutes
    known = read_results(results).get(kind, {})
    ended = {name for name, found in known.items() if found.state in ENDED}
    if again and ended.issuperset(check.name for check in checks):
        forget_results(results, kind, [check.name for check in checks])
        known, ended = {}, set()
    yield from ((check, known[check.name]) for check in checks if check.name in ended)
    left = [check for check in checks if check.name not in ended]
    begun = False
    for check in sorted(left, key=lambda check: check.name in known):
        seconds = deadline - time.monotonic()
        if seconds <= 0 or (begun and seconds < LEAST):
            yield check, None
            continue
        begun, result = True, one(check, kind, seconds=seconds)
        keep_result(results, kind, check.name, result)
        yield check, result


def one(check: GpuCheck, kind: str, *, seconds: float) -> CheckResult:
    """Run one check, for at most ``seconds``."""
    programs, why = programs_here(check)
    began, used = time.monotonic(), cpu_seconds()
    state: State = "pass" if programs else "not possible here"
    figure = "" if programs else why
    for words in programs:
        left = seconds - (time.monotonic() - began)
        state, figure = _run(words, seconds=left)
        if state != "pass":
            break
    return CheckResult(
        state=state,
        figure=figure,
        bound=check.bound,
        source=check.source,
        seconds=round(time.monotonic() - began, 1),
        cpu_seconds=round(cpu_seconds() - used, 1),
        machine=kind,
    )


def programs_here(check: GpuCheck) -> tuple[tuple[Words, ...], str]:
    """A check's programs for this machine, and the reason if none can run."""
    import torch

    gpus = torch.cuda.device_count()
    programs = check.on_gpu if gpus else check.on_cpu
    if not programs:
        return (), f"wants {check.wants}"
    if 0 < gpus < check.gpus:
        return (), f"wants {check.gpus} GPUs, here is {gpus}"
    if any(words[0] == "pytest" for words in programs):
        if not (ROOT / "tests").is_dir():
            return (), "wants the tests: give the command in a checkout of the project"
        if importlib.util.find_spec("pytest") is None:
            return (), "wants pytest: pip install pytest pytest-timeout"
    return programs, ""


def _run(words: Words, *, seconds: float) -> tuple[State, str]:
    """Run a program with a time limit, and return its state and its summary line."""
    command = [*PROGRAMS[words[0]], *words[1:]]
    with hold_lifeline() as lifeline:
        process = subprocess.Popen(
            command,
            cwd=ROOT,
            env=os.environ | lifeline,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            start_new_session=True,
        )
        try:
            said, _ = process.communicate(timeout=max(seconds, 1.0))
        except subprocess.TimeoutExpired:
            return "unfinished", f"`{' '.join(words)}` wants more than {seconds:.0f} s"
        finally:
            with suppress(ProcessLookupError):  # it, and what it has started
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
    lines = [line for line in said.splitlines() if line.strip()] or ["said nothing"]
    if process.returncode:  # pytest's last line counts failures, one above it says why
        lines = [line for line in lines if line.startswith(("FAILED ", "ERROR "))] or lines
    said = one_line(" ".join(lines[-1].split()), LONGEST)
    if words[0] == "measure" and process.returncode == NOT_POSSIBLE:
        return "not possible here", said
    if process.returncode:
        return "fail", said
    skipped = words[0] == "pytest" and SKIPPED.search(lines[-1]) is not None
    return ("not possible here" if skipped else "pass"), said
