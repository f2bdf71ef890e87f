"""Asking Slurm, and parsing its answers.

Questions raise a ConfigError if Slurm does not answer. A caller that can do without the answer
wraps the question in :func:`if_known`, and a job that needs it wraps it in :func:`patiently`.
"""

import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from pvvae.errors import ConfigError

PATIENCE = 10.0
"""Timeout in seconds for queries about the cluster's rules. Jobs still run without an answer."""
TIMEOUT = 60.0  # seconds; ours: a controller that does not answer by then is taken for absent
TRIES = 20
"""How often a job asks a controller that does not answer. Ours: with the pauses, this takes longer
than a restart of the controller."""
PAUSE = 15.0
"""Seconds between those attempts."""
Fields = dict[str, str]
"""Values by the names that Slurm gives them."""
UNITS = ("", "K", "M", "G", "T", "P")


@dataclass(frozen=True, kw_only=True)
class Node:
    """A compute node."""

    name: str
    cpus: int
    memory: int
    """The node's memory in MiB."""
    gpus: int
    gres: str = ""
    """Its generic resources, which may name the kind of its GPUs."""
    cores: int = 0
    """Physical cores; 0 if they are not known."""


class PartitionDefaults(NamedTuple):
    """What a partition gives a job that requests neither time nor memory, as text."""

    name: str
    time: str | None
    max_time: str
    memory: str


def told(
    command: Sequence[str],
    environment: Mapping[str, str] | None = None,
    *,
    timeout: float = TIMEOUT,
) -> str:
    """Run a Slurm command, and return its output.

    Raises:
        ConfigError: with its errors, if it fails.
    """
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=timeout, env=environment
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ConfigError(f"{command[0]}: {error}") from None
    if done.returncode:
        lines = done.stderr.strip().splitlines() or [f"status {done.returncode}"]
        # A site's own rules print their reason first, and the last line is generic.
        said = [line for line in lines if "error: " in line] or lines[-1:]
        what = "; ".join(line.removeprefix(f"{command[0]}: ") for line in said)
        raise ConfigError(f"{command[0]}: {what}")
    return done.stdout


def patiently[T](ask: Callable[[], T]) -> T:
    """Call ``ask`` until it succeeds, since Slurm's controller may be down for minutes.

    Raises:
        ConfigError: the error of the last attempt.
    """
    for _ in range(TRIES - 1):
        try:
            return ask()
        except ConfigError as error:
            print(f"pvvae: {error}; trying again", file=sys.stderr, flush=True)
            time.sleep(PAUSE)
    return ask()


def if_known[T](ask: Callable[[], T], otherwise: T) -> T:
    """The answer to a question, or ``otherwise`` if there is no Slurm or it does not answer."""
    try:
        return ask()
    except ConfigError:
        return otherwise


def _rows(columns: int, *command: str, timeout: float = TIMEOUT) -> list[list[str]]:
    """The rows of a table, whatever filters the user's ``SQUEUE_`` or ``SINFO_`` variables set."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith(("SQUEUE_", "SINFO_"))}
    lines = told(command, environment, timeout=timeout).splitlines()
    return [row for line in lines if len(row := line.split("|", columns - 1)) == columns]


# --- The cluster


def configuration(*, timeout: float = PATIENCE) -> tuple[str, str]:
    """The output of ``scontrol show`` for the config and for all partitions, even hidden ones."""
    return (
        told(["scontrol", "show", "config"], timeout=timeout),
        told(["scontrol", "--all", "--oneliner", "show", "partition"], timeout=timeout),
    )


def nodes_by_partition() -> dict[str, list[Node]]:
    """The nodes of all partitions; none if the cluster keeps them private."""
    found: dict[str, list[Node]] = {}
    command = ("sinfo", "--all", "--Node", "--noheader", "--format=%R|%N|%G|%c|%m|%X|%Y")
    for partition, name, gres, *numbers in _rows(7, *command, timeout=PATIENCE):
        cpus, memory, sockets, each = (number_in(text) or 0 for text in numbers)
        node = Node(
            name=name, cpus=cpus, memory=memory, gpus=gpus_in(gres), gres=gres, cores=sockets * each
        )
        found.setdefault(partition, []).append(node)
    return found


def node_names(partition: str) -> list[str]:
    """The names of a partition's nodes."""
    return _of_partition(partition, "--Node", "--format=%N")


def time_limits(partitions: str) -> list[str]:
    """The time limits of partitions, whose names are separated by commas."""
    return _of_partition(partitions, "--format=%l")


def _of_partition(name: str, *options: str) -> list[str]:
    # Naming a partition shows it even if it is hidden, and sinfo refuses --all beside the name.
    rows = _rows(1, "sinfo", "--noheader", *options, f"--partition={name}")
    return [word for (line,) in rows for word in line.split()]


def gpu_node_kinds() -> list[str]:
    """The generic resources and the features of each kind of node that has GPUs."""
    rows = _rows(1, "sinfo", "--noheader", "--format=%G %f", timeout=PATIENCE)
    return [line for (line,) in rows if gpus_in(line.partition(" ")[0])]


def gpus_of_node(name: str) -> int:
    """The GPUs that Slurm manages on a node."""
    node = fields_in(told(["scontrol", "--oneliner", "show", "node", name]))
    return gpus_in(node.get("Gres", ""))


def hostnames(hosts: str) -> list[str]:
    """The names in a list such as ``n[1-2]``."""
    return told(["scontrol", "show", "hostnames", hosts]).split()


def accounting(table: str, columns: Sequence[str], *conditions: str) -> list[Fields]:
    """The rows of a table of Slurm's database that meet conditions such as ``user=me``."""
    where = ["where", *conditions] if conditions else []
    command = ["sacctmgr", "--noheader", "--parsable2", "show", table, *where]
    rows = _rows(len(columns), *command, f"format={','.join(columns)}", timeout=PATIENCE)
    return [dict(zip(columns, row, strict=True)) for row in rows]


# --- Jobs


def listed(form: str, *options: str) -> list[list[str]]:
    """List this user's jobs in all partitions, with the columns of the squeue format ``form``."""
    command = ["squeue", "--me", "--all", *options, "--noheader", f"--format={form}"]
    return _rows(form.count("|") + 1, *command)


def job_fields(job: str) -> Fields:
    """What the controller knows of a job. It forgets a job within minutes of its end."""
    # The first line ends with the job's name, which is the user's text and may look like fields.
    text = told(["scontrol", "show", "job", job]).partition("\n ")[2]
    return fields_in(text) | dict(re.findall(r"(?m)^ *(StdOut)=(.+)$", text)[:1])


def requeue(job: str) -> None:
    """Put a running job back into the queue, which ends its processes."""
    told(["scontrol", "requeue", job])


def job_end(job: str) -> tuple[str, int, int]:
    """A job's state, exit status and fatal signal. The state is empty if Slurm has forgotten it."""
    known: Fields = if_known(lambda: job_fields(job), {})
    state, code = known.get("JobState", ""), known.get("ExitCode", "")
    if not state:
        state, code = next(iter(_accounted("State,ExitCode", [job])), ["", ""])
    status, _, number = code.partition(":")
    return state.partition(" ")[0], number_in(status) or 0, number_in(number) or 0


def job_states(jobs: Collection[str]) -> dict[str, str]:
    """The states that the accounts or the controller remember of these jobs and their arrays.

    The tasks of array 7 that never started are listed together, as ``7_[``.
    """
    ids = sorted({job.partition("_")[0] for job in jobs if re.fullmatch(r"[\d_]+", job)})
    if not ids:
        return {}
    rows = _accounted("JobID,State", ids)
    rows += if_known(lambda: listed("%i|%T", "--array", "--states=all"), [])
    return {re.sub(r"\[.*", "[", job): state.partition(" ")[0] for job, state in rows}


def _accounted(columns: str, jobs: Sequence[str]) -> list[list[str]]:
    command = ("sacct", "-nPX", f"--format={columns}", f"--jobs={','.join(jobs)}")
    return if_known(lambda: _rows(columns.count(",") + 1, *command), [])


# --- Slurm's notation


def settings_in(text: str) -> Fields:
    """The settings that ``scontrol show config`` prints."""
    return dict(re.findall(r"(?m)^(\w+) *= *(\S*)", text))


def partitions_in(text: str) -> list[Fields]:
    """The partitions that ``scontrol --oneliner show partition`` prints."""
    return [fields_in(line) for line in text.splitlines() if "PartitionName=" in line]


def requeues_by_default(settings: str) -> bool:
    """Whether jobs can be requeued without asking for it, given ``scontrol show config``."""
    return settings_in(settings).get("JobRequeue") != "0"


def default_partition(settings: str, partitions: str) -> PartitionDefaults | None:
    """The default partition in the texts of :func:`configuration`, if there is one."""
    row = next((p for p in partitions_in(partitions) if p.get("Default") == "YES"), None)
    if row is None:
        return None
    name, usual, most = (row.get(key, "") for key in ("PartitionName", "DefaultTime", "MaxTime"))
    memory = _default_memory(row, settings_in(settings))
    return PartitionDefaults(name, None if usual == "NONE" else usual, most, memory)


def _default_memory(partition: Fields, settings: Fields) -> str:
    for fields in (partition, settings):
        for key in ("DefMemPerNode", "DefMemPerCPU", "DefMemPerGPU"):
            if (found := fields.get(key, "")) not in ("", "UNLIMITED"):
                return f"{found} MB ({key})"
    return "unlimited"


def fields_in(text: str) -> Fields:
    """Parse the ``Name=value`` fields of a text. If a name repeats, its first value is used."""
    return dict(reversed(re.findall(r"(?<!\S)(\w+)=(\S*)", text)))


def number_in(text: str) -> int | None:
    """The number with which a value begins; None for one like UNLIMITED."""
    found = re.match(r"\d+", text)
    return int(found[0]) if found else None


def amounts_in(tres: str) -> dict[str, int]:
    """The amounts in a list of resources such as ``cpu=8,mem=1.5T,gres/gpu=4``; memory in MiB."""
    found = {}
    for name, amount, unit in re.findall(r"(?i)([^,=]+)=(\d+(?:\.\d+)?)([KMGTP]?)", tres):
        power = UNITS.index(unit.upper()) - (UNITS.index("M") if unit and name == "mem" else 0)
        found[name] = int(float(amount) * 1024**power)
    return found


def gpus_by_type(gres: str) -> dict[str, int]:
    """The GPUs in a list of generic resources, by their type, which may be empty."""
    found: dict[str, int] = {}
    for one in re.sub(r"\([^)]*\)", "", gres).split(","):
        name, *rest = one.split(":")
        if name == "gpu":
            count = int(rest.pop()) if rest and rest[-1].isdecimal() else 1
            kind = rest[0] if rest else ""
            found[kind] = found.get(kind, 0) + count
    return found


def gpus_in(gres: str) -> int:
    """The GPUs in a node's list of generic resources, such as ``gpu:h800:8(S:0-1),shard:64``."""
    return sum(gpus_by_type(gres).values())


def minutes_of(time: object) -> float | None:
    """Convert a time limit in any of sbatch's formats to minutes; None for any other value."""
    if not isinstance(time, str) or not re.fullmatch(r"(\d+-)?\d+(:\d+){0,2}", time):
        return None
    days, _, clock = time.rpartition("-")
    parts = [int(part) for part in clock.split(":")]
    units = (60, 1, 1 / 60) if days or len(parts) == 3 else (1, 1 / 60)
    return 1440 * int(days or 0) + sum(n * unit for n, unit in zip(parts, units, strict=False))


def time_limit(minutes: float) -> str:
    """A number of minutes, rounded down, as a value of ``--time``."""
    whole = int(minutes)
    return f"{whole // 1440}-{whole // 60 % 24:02d}:{whole % 60:02d}:00"
