"""The rules of a Slurm cluster, read from Slurm: partitions, their nodes, and the user's limits."""

import getpass
import os
import re
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from launchers.closing import counted
from launchers.machines.queue import told
from launchers.machines.time_limits import minutes_of, time_limit
from pvvae.errors import ConfigError

PATIENCE = 10.0
"""Seconds that Slurm has for each answer. Without one, jobs are submitted as they are."""
ANYWHERE = "ALL"


@dataclass(frozen=True, kw_only=True)
class Node:
    """A compute node."""

    name: str
    cpus: int
    memory: int
    """In MiB."""
    gpus: int
    gres: str = ""
    """Its generic resources, which may name the kind of its GPUs."""
    cores: int = 0
    """Physical cores; 0 if they are not known."""


@dataclass(frozen=True, kw_only=True)
class Partition:
    """A partition, and what it allows a job."""

    name: str
    is_default: bool = False
    nodes: tuple[Node, ...] = ()
    """Empty if the cluster keeps them private."""
    most_minutes: float | None = None
    most_nodes: int | None = None
    most_cpus: int | None = None
    """On each node."""
    whole_nodes: bool = False
    """Whether every job gets whole nodes, whatever it asks for."""
    submit_hosts: str = ANYWHERE
    """The hosts that may submit to it, as a list in Slurm's notation."""
    qos: str = ""

    @property
    def gpus(self) -> int:
        """The most that one of its nodes has."""
        return max((node.gpus for node in self.nodes), default=0)


@dataclass(frozen=True, kw_only=True)
class Limits:
    """What Slurm's accounting allows; None is no limit."""

    minutes: float | None = None
    """The longest time limit of a job."""
    jobs: int | None = None
    """The most jobs that the user may have in the queue."""

    def before(self, other: "Limits") -> "Limits":
        """These limits, and those of ``other`` where these set none. Slurm combines them so."""
        return Limits(minutes=self.minutes or other.minutes, jobs=self.jobs or other.jobs)


@dataclass(frozen=True, kw_only=True)
class Association:
    """The user's right to run jobs under an account, in one partition or in all."""

    account: str
    partition: str
    qos: str
    """The quality of service (QOS) of jobs that name none."""
    limits: Limits


@dataclass(frozen=True, kw_only=True)
class Site:
    """A cluster, as one user sees it."""

    partitions: tuple[Partition, ...]
    associations: tuple[Association, ...] = ()
    default_account: str = ""
    qos_limits: tuple[tuple[str, Limits], ...] = ()

    @property
    def manages_gpus(self) -> bool:
        """Whether Slurm knows of GPUs, so that a job may use only those that it was given."""
        return any(partition.gpus for partition in self.partitions)

    def partitions_for(self, options: Mapping[str, Any]) -> list[Partition]:
        """The partitions in which a job with these options of sbatch may run."""
        names = _option(options, "partition").split(",")
        return [p for p in self.partitions if p.name in names or (names == [""] and p.is_default)]

    def gpu_nodes_for(self, options: Mapping[str, Any]) -> list[Node]:
        """The nodes with GPUs that a job with these options of sbatch may get.

        If it names no partition and the default one has no GPUs, the cluster may send it to any.
        """
        found = [node for p in self.partitions_for(options) for node in p.nodes if node.gpus]
        if found or _option(options, "partition"):
            return found
        return [node for p in self.partitions for node in p.nodes if node.gpus]

    def limits_in(self, partition: Partition, options: Mapping[str, Any]) -> Limits:
        """The limits on a job with these options: the partition's own, and those of accounting."""
        account = _option(options, "account") or self.default_account
        own = [one for one in self.associations if one.account == account]
        own = [one for name in (partition.name, "") for one in own if one.partition == name]
        of_qos = dict(self.qos_limits)
        qos = _option(options, "qos") or (own[0].qos if own else "")
        found = of_qos.get(partition.qos, Limits()).before(of_qos.get(qos, Limits()))
        found = found.before(own[0].limits) if own else found
        minutes = min(filter(None, (found.minutes, partition.most_minutes)), default=None)
        return replace(found, minutes=minutes)


def read_site() -> Site | None:
    """The cluster that sbatch would submit to; None without Slurm, or if it does not answer."""
    listed = _answer("scontrol", "--all", "--oneliner", "show", "partition").splitlines()
    rows = [dict(re.findall(r"(\w+)=(\S*)", line)) for line in listed if "PartitionName=" in line]
    if not rows:
        return None
    settings = _answer("scontrol", "show", "config")
    is_linear = "select/linear" in settings
    nodes: dict[str, list[Node]] = {}
    for partition, name, gres, *numbers in _table(
        7, "sinfo", "--all", "--Node", "--noheader", "--format=%R|%N|%G|%c|%m|%X|%Y"
    ):
        cpus, memory, sockets, each = (_number(text) or 0 for text in numbers)
        node = Node(
            name=name, cpus=cpus, memory=memory, gpus=gpus_in(gres), gres=gres, cores=sockets * each
        )
        nodes.setdefault(partition, []).append(node)
    site = Site(partitions=tuple(_partition(row, nodes, is_linear=is_linear) for row in rows))
    enforced = re.search(r"AccountingStorageEnforce\s*=.*\b(limits|safe|all)\b", settings)
    return _with_accounting(site) if enforced else site


def _partition(
    row: Mapping[str, str], nodes: Mapping[str, Sequence[Node]], *, is_linear: bool
) -> Partition:
    is_exclusive = row.get("OverSubscribe") == "EXCLUSIVE" or row.get("Exclusive") == "NODE"
    return Partition(
        name=row["PartitionName"],
        is_default=row.get("Default") == "YES",
        nodes=tuple(nodes.get(row["PartitionName"], ())),
        most_minutes=minutes_of(row.get("MaxTime")),
        most_nodes=_number(row.get("MaxNodes", "")),
        most_cpus=_number(row.get("MaxCPUsPerNode", "")),
        whole_nodes=is_linear or is_exclusive,
        submit_hosts=row.get("AllocNodes", ANYWHERE),
        qos=row.get("QoS", ""),
    )


def _with_accounting(site: Site) -> Site:
    show, user = ("sacctmgr", "--noheader", "--parsable2", "show"), getpass.getuser()
    columns = "format=Account,Partition,DefaultQOS,QOS,MaxWall,MaxSubmitJobs"
    associations = tuple(
        Association(
            account=account,
            partition=partition,
            qos=default or ("normal" if "," in allowed else allowed),
            limits=Limits(minutes=minutes_of(time), jobs=_number(jobs)),
        )
        for account, partition, default, allowed, time, jobs in _table(
            6, *show, "associations", "where", f"user={user}", columns
        )
    )
    qos_limits = tuple(
        (name, Limits(minutes=minutes_of(time), jobs=_number(jobs)))
        for name, time, jobs in _table(3, *show, "qos", "format=Name,MaxWall,MaxSubmitJobsPerUser")
    )
    account = _answer(*show, "user", user, "format=DefaultAccount").strip()
    return replace(site, associations=associations, default_account=account, qos_limits=qos_limits)


def gpus_in(gres: str) -> int:
    """The GPUs in a node's list of generic resources, such as ``gpu:h800:8(S:0-1),shard:64``."""
    resources = re.sub(r"\([^)]*\)", "", gres).split(",")
    return sum(_number(one.rpartition(":")[2]) or 1 for one in resources if re.match(r"gpu\b", one))


def nodes_can_submit(site: Site, here: Mapping[str, Any], there: Mapping[str, Any]) -> bool:
    """Whether a job with the options ``here`` may submit one with the options ``there``."""
    nodes = {node.name for partition in site.partitions_for(here) for node in partition.nodes}
    return all(
        partition.submit_hosts == ANYWHERE
        or nodes <= set(_answer("scontrol", "show", "hostnames", partition.submit_hosts).split())
        for partition in site.partitions_for(there)
    )


def describe_site() -> list[str]:
    """A line for each partition, with its rules; none without Slurm."""
    site = read_site()
    return [] if site is None else [describe(site, partition) for partition in site.partitions]


def describe(site: Site, partition: Partition) -> str:
    """A partition's nodes and rules, in one line."""
    limits, nodes = site.limits_in(partition, {}), partition.nodes
    own = {"partition": partition.name}
    facts = [
        f"{counted(len(nodes), 'node')} with up to {counted(partition.gpus, 'GPU')}, "
        f"{max(n.cpus for n in nodes)} CPUs and {max(n.memory for n in nodes) // 1024} GiB"
        if nodes
        else "its nodes are not listed",
        "jobs get whole nodes" if partition.whole_nodes else "jobs share nodes",
        f"a time limit of {time_limit(limits.minutes)}" if limits.minutes else "no time limit",
        partition.most_nodes and f"at most {counted(partition.most_nodes, 'node')} for a job",
        limits.jobs and f"at most {limits.jobs} queued jobs",
        not nodes_can_submit(site, own, own) and "compute nodes cannot submit jobs",
    ]
    default = " (the default)" if partition.is_default else ""
    return f"{partition.name}{default}: {'; '.join(str(fact) for fact in facts if fact)}"


def _option(options: Mapping[str, Any], name: str) -> str:
    """An option of sbatch, which may also come from the environment."""
    return str(options.get(name) or os.environ.get(f"SBATCH_{name.upper()}", ""))


def _number(text: str) -> int | None:
    found = re.match(r"\d+", text)
    return int(found[0]) if found else None


def _table(columns: int, *command: str) -> list[list[str]]:
    rows = (line.split("|") for line in _answer(*command).splitlines())
    return [row for row in rows if len(row) == columns]


def _answer(*command: str) -> str:
    """What one of Slurm's commands prints, whatever the shell tells it; empty if it fails."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith("SINFO_")}
    with suppress(ConfigError):
        if shutil.which(command[0]):
            return told(command, environment, timeout=PATIENCE)
    return ""
