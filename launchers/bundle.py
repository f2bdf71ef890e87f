"""One text file with all that is needed to understand from afar why runs have failed."""

import importlib.metadata
import os
import platform
import shlex
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

from launchers.doctor.machine.devices import driver
from launchers.job_standing import submitted_below
from launchers.machines.job_ends import end_of_file
from launchers.machines.queue import DESK, JOBS
from launchers.machines.site import describe_site
from launchers.outputs import check_output
from launchers.redaction import HIDDEN, is_secret, redacted
from launchers.run_status import Status, status_of
from launchers.slurm_client import told
from pvvae import __version__
from pvvae.accelerator import ROOT, installed_cuda
from pvvae.config.reading import read_json
from pvvae.errors import ConfigError, one_line
from pvvae.files import find_below, write_text

TITLE = "Made by `pvvae doctor --bundle`"
HEAD = f"""\
{TITLE}. Tokens, keys and passwords were replaced by {HIDDEN}.
Paths and the names of users and machines were kept, so read this file before you send it.
"""
SECTION_BYTES = 120_000
"""Most bytes of a section. Ours: the whole file stays below a megabyte, and fits into a mail."""
FILE_BYTES = 16_000
"""Most bytes that are taken from a file."""
LINE = 1_000
"""Most characters of a line."""
MOST_FILES = 200
"""Files of a section that are read at all."""
RECENT_LOGS = 5
"""Logs that are added to those of failed jobs: a job that keeps being requeued never fails."""
VARIABLES = (
    *("PVVAE_", "SLURM_", "SBATCH_", "CUDA_", "NVIDIA_", "NCCL_", "GLOO_", "TORCH", "PYTORCH_"),
    *("TRITON_", "DS_", "OMP_", "UV_", "HF_", "WANDB_", "PYTHON", "LD_", "PATH", "LOADEDMODULES"),
    *("VIRTUAL_ENV", "CONDA_PREFIX", "TMPDIR", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"),
)
"""Beginnings of the environment variables that are listed; no others are."""


def write_bundle(runs: Path, out: Path, *, overwrite: bool) -> None:
    """Write the bundle of a folder of runs. An earlier bundle at ``out`` is replaced.

    Raises:
        ConfigError: if there is no such folder, or another file is in the way.
    """
    if not runs.is_dir():
        raise ConfigError(f"{runs}: no such folder; name the one that holds your runs")
    check_output(out, overwrite=overwrite or _beginning(out).startswith(TITLE))
    write_text(out, bundle(runs))


def bundle(runs: Path) -> str:
    """The text of a bundle. A part that cannot be collected says why, and hides no other."""
    try:
        status = status_of(runs)
    except Exception as error:  # whatever is damaged, the bundle is how we hear of it
        status = Status(rows=[], notes=[_trouble(error)], logs=[])
    collectors: dict[str, Callable[[], Iterable[str]]] = {
        "Versions": _versions,
        "The site's rules": _site,
        "Environment": _environment,
        f"Status of {runs}": lambda: ["  ".join(row).rstrip() for row in status.rows],
        "Failures": lambda: chain(status.notes, _node_findings(runs)),
        "Ends of logs": lambda: _logs(runs, status.logs),
        "Job scripts": lambda: _scripts(runs),
        "Configs": lambda: _configs(runs, status),
    }
    sections = {title: _collected(collect) for title, collect in collectors.items()}
    # Secrets are removed before anything is shortened, which could leave a part of one.
    clean = iter(
        redacted(chain(*([title, *parts] for title, parts in sections.items())), os.environ)
    )
    texts = [_section(next(clean), [next(clean) for _ in parts]) for parts in sections.values()]
    return "\n".join([HEAD, *texts])


def _collected(collect: Callable[[], Iterable[str]]) -> list[str]:
    parts: list[str] = []
    try:
        for part in collect():
            parts.append(part)
    except Exception as error:  # as above
        parts.append(_trouble(error))
    return parts


def _trouble(error: Exception) -> str:
    return f"could not be collected: {type(error).__name__}: {error}"


def _section(title: str, parts: Sequence[str]) -> str:
    kept, room = [], SECTION_BYTES
    for number, part in enumerate(parts):
        text = "\n".join(one_line(line.expandtabs(), LINE) for line in part.splitlines())
        if (room := room - len(text.encode()) - 1) < 0:
            kept.append(f"[{len(parts) - number} more entries were left out, for lack of room]")
            break
        kept.append(text)
    return f"======== {one_line(title, LINE)} ========\n" + "\n".join(kept or ["none"]) + "\n"


def _versions() -> Iterator[str]:
    yield f"pvvae {__version__}, Python {platform.python_version()} in {sys.prefix}"
    with suppress(ConfigError):
        if (ROOT / ".git").exists():
            yield "commit " + told(["git", "-C", str(ROOT), "describe", "--always", "--dirty"])
    yield f"{platform.platform()}, on {platform.node()}"
    yield f"torch is built for {f'CUDA {cuda}' if (cuda := installed_cuda()) else 'CPUs'}"
    listed, trouble = driver()
    yield f"GPUs of this machine: {trouble or '; '.join(listed) or 'none'}"
    packages = {f"{one.name}=={one.version}" for one in importlib.metadata.distributions()}
    names = sorted(packages, key=str.lower)
    yield from (" ".join(names[first : first + 4]) for first in range(0, len(names), 4))


def _site() -> list[str]:
    return describe_site() or ["There is no Slurm here."]


def _environment() -> Iterator[str]:
    for name, value in sorted(os.environ.items()):
        if name.upper().startswith(VARIABLES):
            yield f"{name}={HIDDEN if is_secret(name) else value}"


def _node_findings(runs: Path) -> Iterator[str]:
    """What the doctor found wrong on the nodes of jobs, each finding once."""
    seen = set()
    for path in (p for job in find_below(runs, "job") for p in job.parent.glob("found/*.json")):
        with suppress(ConfigError, KeyError, TypeError):  # the job's log says that it is damaged
            for one in read_json(path) if path.match(f"{DESK}/found/*") and path.is_file() else ():
                line = f"node {path.stem}: {one['name']}: {one['found']}; {one['advice']}"
                if (
                    one["right"] is False or one["name"] in ("driver", "cudnn")
                ) and line not in seen:
                    seen.add(line)
                    yield line.removesuffix("; ")


def _logs(runs: Path, failed: Sequence[Path]) -> Iterator[str]:
    folders = [path.parent for path in find_below(runs, Path(JOBS).name)]
    # Local pipelines and studies keep their logs in a folder above their runs.
    marks = [*find_below(runs, "journal.jsonl"), *find_below(runs, "config.yaml")]
    folders += {up / "logs" for path in marks for up in path.parents if up.is_relative_to(runs)}
    others = {log for folder in folders for log in folder.glob("*.log") if log.is_file()}
    named = {log.absolute() for log in failed}
    others = {log for log in others if log.absolute() not in named}
    recent = sorted(others, key=lambda log: log.stat().st_mtime, reverse=True)
    return _files([*dict.fromkeys(failed), *recent[:RECENT_LOGS]], _ending)


def _scripts(runs: Path) -> Iterator[str]:
    submitted = submitted_below(runs)
    for desk, records in submitted.items():
        calls: dict[str, list[str]] = {}  # the tasks of an array share one
        for record in records:
            words = [*record.get("sbatch", ()), *record.get("words", [record["name"]])]
            variables = [f"{name}={value}" for name, value in record.get("variables", {}).items()]
            words = ["env", *variables, *words] if variables else words
            call = " \\\n  ".join(shlex.quote(str(word)) for word in words)
            calls.setdefault(call, []).append(record["job"] or "none yet")
        for call, jobs in calls.items():
            yield f"# {desk}, job {one_line(', '.join(jobs), 200)}\n{call}"
    if submitted:
        yield from _files([Path(__file__).with_name("slurm.sbatch")], _beginning)


def _configs(runs: Path, status: Status) -> Iterator[str]:
    """Those of failed runs come first, and those of finished ones last."""
    states = {Path(row[0]): row[2].partition(",")[0] for row in status.rows}
    order = {"failed": 0, "damaged": 0, "interrupted": 1, "finished": 3}
    paths = find_below(runs, "config.yaml")
    paths.sort(key=lambda path: order.get(states.get(path.parent, ""), 2))
    # A study's task that failed before it made its folder has only this copy.
    desks = (path.parent for path in find_below(runs, Path(JOBS).name))
    digits = tuple({run.name.rpartition("-")[2] for run, s in states.items() if s == "failed"})
    early = [p for desk in desks for p in desk.glob("configs/*.yaml") if p.name.startswith(digits)]
    return _files([*early, *paths], _beginning)


def _files(paths: Sequence[Path], read: Callable[[Path], str]) -> Iterator[str]:
    for path in paths[:MOST_FILES]:
        text = read(path) if os.path.isfile(path) else ""
        if text.count("\0") + text.count("\ufffd") > len(text) / 10:
            text = "[not text, so it was left out]"
        yield f"-------- {path} --------\n{text.strip() or '[empty, or it cannot be read]'}"
    if len(paths) > MOST_FILES:
        yield f"[{len(paths) - MOST_FILES} more files were left out]"


def _ending(path: Path) -> str:
    return end_of_file(path, FILE_BYTES)


def _beginning(path: Path) -> str:
    """The whole lines within the first bytes of a file; nothing if it cannot be read."""
    if not os.path.isfile(path):
        return ""
    try:
        with path.open("rb") as file:
            data = file.read(FILE_BYTES + 1)
    except OSError:
        return ""
    if len(data) > FILE_BYTES:
        data = data.rpartition(b"\n")[0] + b"\n[the rest was left out]"
    return data.decode(errors="replace")
