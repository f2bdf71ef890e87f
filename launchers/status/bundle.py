"""``pvvae doctor --bundle``: one text file about failed runs, without tokens, keys or passwords."""

import importlib.metadata
import os
import platform
import re
import shlex
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

from launchers.doctor.devices import driver
from launchers.outputs import check_output
from launchers.slurm.client import told
from launchers.slurm.queue import DESK, JOBS, end_of_file
from launchers.slurm.site import describe_site
from launchers.slurm.standing import submitted_below
from launchers.status.runs import Status, status_of
from pvvae import __version__
from pvvae.accelerator import installed_cuda
from pvvae.config.reading import read_json
from pvvae.errors import ConfigError, one_line
from pvvae.files import find_below, write_text

# --- Redacting secrets

HIDDEN = "[redacted]"
ENDINGS = (
    "token|secret|passw(?:or)?d|passphrase|[_.-]pass|[_.-]pwd|[_.-]pat|key|key[_-]?id|"
    "credentials?|auth|authorization|cookie|jwt|signature|webhook(?:_url)?|connection_string"
)
"""How the names of secrets end. Words like ``tokens`` and ``key_frames`` are no such names."""
NAME = rf"(?i:{ENDINGS})"
QUOTED = r""""[^"\n]*"|'[^'\n]*'"""
SECRET_VALUES = tuple(
    re.compile(pattern, re.MULTILINE)
    for pattern in (
        rf"""{NAME}\\?["']? ?= ?({QUOTED}|\S+)""",
        rf"""{NAME}\\?["']?:[ \t]*({QUOTED}|\S.*)""",
        rf"""(?<![\w-])--[\w-]{{0,40}}{NAME}[ \t]+({QUOTED}|[^\s-]\S*)""",
        r"(?:Bearer|Basic) +([\w.~+/=-]{8,})",
        r"://([^/\s]{1,500})@",
        r"""://[^\s?"']{1,500}\?([^\s"']+)""",
        r"://[\w.-]{0,80}(?:hooks\.slack\.com|/api/webhooks|webhook\.office\.com)/(\S+)",
    )
)
"""Patterns whose first group matches a secret, either after its name or inside a URL."""
SECRET_FORMS = re.compile(
    r"(?s:-----BEGIN [A-Z ]*PRIVATE KEY.*?(?:-----END [A-Z ]*PRIVATE KEY[A-Z ]*-----|\Z))"
    r"|(?<![A-Za-z0-9])(?:hf_[A-Za-z0-9]{20,}|(?:gh[pousr]_|github_pat_|glpat-|wandb_v1_|sk-|AIza|"
    r"xox[a-z]-|pypi-|eyJ)[\w.-]{20,}|A[KS]IA[A-Z0-9]{16}|[0-9a-f]{40}(?![A-Za-z0-9]))"
    r"|(?m:^[ \t]*(?=\S*[a-z])(?=\S*[A-Z])[A-Za-z0-9+/]{60,}={0,2}$)"
)
"""Secrets that are known by their form. Keys of Weights & Biases are 40 hexadecimal digits, and
lines of base64 are what is left of a private key whose beginning was cut off."""
SECRET_SECTION = re.compile(rf"""(?m)^( *)(?:- )?["']?[\w.-]*{NAME}["']?:.*((?:\n\1 +\S.*)+)""")
"""A secret's name in YAML, and the indented lines that belong to it."""
NO_SECRET = ("null", "none", "true", "false", "", "|", ">", "|-", ">-", "value...]", HIDDEN)
SHORTEST = 8
"""The minimum length at which a known secret is also redacted where its name does not appear."""


def redacted(texts: Iterable[str], environment: Mapping[str, str]) -> list[str]:
    """The texts without secrets. One that is found in any of them is removed from all."""
    texts = list(texts)
    known = {value for name, value in environment.items() if is_secret(name)}
    known |= {value for text in (*texts, *environment.values()) for value in _values(text)}
    # Paths and plain words follow such names too, and must stay readable elsewhere.
    known = {
        one for one in known if len(one) >= SHORTEST and not re.fullmatch(r"[a-z_.]+|/.*", one)
    }
    known |= {v for name, v in environment.items() if is_secret(name) and len(v) >= SHORTEST}
    ordered = sorted(known, key=len, reverse=True)
    return [_without(text, ordered) for text in texts]


def is_secret(name: str) -> bool:
    """Whether a variable of this name holds a secret."""
    return re.search(rf"{NAME}$|(?i:secret|passw|_token_|api_?key)", name) is not None


def _values(text: str) -> Iterator[str]:
    for pattern in SECRET_VALUES:
        for found in pattern.finditer(text):
            value = found[1].strip().strip("\"'")
            yield value
            if found[0].endswith("@"):  # the password of user:password
                yield value.partition(":")[2]


def _without(text: str, known: Iterable[str]) -> str:
    text = SECRET_FORMS.sub(HIDDEN, text)
    text = SECRET_SECTION.sub(lambda found: _hidden(found, 2, f"\n{found[1]}  {HIDDEN}"), text)
    for pattern in SECRET_VALUES:
        text = pattern.sub(lambda found: _hidden(found, 1, HIDDEN), text)
    for secret in known:
        text = text.replace(secret, HIDDEN)
    return text


def _hidden(found: re.Match[str], group: int, instead: str) -> str:
    if found[group].strip().lower() in NO_SECRET:
        return found[0]
    start, end = (place - found.start() for place in found.span(group))
    return found[0][:start] + instead + found[0][end:]


# --- Collecting the bundle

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
"""The maximum number of files that are read for one section."""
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
        if ((root := Path(__file__).parents[2]) / ".git").exists():
            yield "commit " + told(["git", "-C", str(root), "describe", "--always", "--dirty"])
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
        yield from _files([Path(__file__).parents[1] / "slurm.sbatch"], _beginning)


def _configs(runs: Path, status: Status) -> Iterator[str]:
    """Yield the text of the runs' configs, with failed runs first and finished runs last."""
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
