"""The rules of a Slurm cluster, read from Slurm: partitions, their nodes, and the user's limits."""

import getpass
import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

from launchers.closing import counted
from launchers.slurm import client
from launchers.slurm.client import (
    Fields,
    Node,
    amounts_in,
    if_known,
    minutes_of,
    number_in,
    time_limit,
)

ANYWHERE = "ALL"
FILTERS = ("JobSubmitPlugins", "CliFilterPlugins")
MOST_TASKS = 1001
"""Slurm's default for the size of an array."""
ARRAY_LIMITS = re.compile(r"(?:MaxArraySize *= *|max_array_tasks=)(\d+)")
GPU = "gres/gpu"
PER_NODE, GROUP = "MaxTRESPerNode", "GrpTRES"
RUNNING, MINUTES = "GrpTRESRunMins", "minutes"
"""The limit on resources times the remaining minutes of all running jobs, and a request's time."""
SCOPES = {
    "MaxTRESPerUser": "for each user",
    "MaxTRESPerAccount": "for each account",
    "MaxTRESPerJob": "for each job",
    PER_NODE: "on each node",
    GROUP: "at a time",
    RUNNING: "in its running jobs",
}
"""Slurm's limits on resources, in words. A QOS has all, and an association the last four."""


@dataclass(frozen=True, kw_only=True)
class Admission:
    """The accounts, or the QOS, whose jobs a partition starts. It may queue those of others."""

    allowed: frozenset[str] | None = None
    """The allowed names; None allows every name that is not denied."""
    denied: frozenset[str] = frozenset()

    def admits(self, *names: str) -> bool:
        """Whether it admits a job that goes by these names."""
        if self.allowed is None:
            return self.denied.isdisjoint(names)
        return not self.allowed.isdisjoint(names)


@dataclass(frozen=True, kw_only=True)
class Partition:
    """A partition, and what it allows a job."""

    name: str
    is_default: bool = False
    nodes: tuple[Node, ...] = ()
    """The partition's nodes; empty if the cluster keeps them private."""
    most_minutes: float | None = None
    most_nodes: int | None = None
    most_cpus: int | None = None
    """The maximum number of CPUs that may be used on each node."""
    whole_nodes: bool = False
    """Whether every job gets whole nodes, whatever it asks for."""
    submit_hosts: str = ANYWHERE
    """The hosts that may submit to it, as a list in Slurm's notation."""
    qos: str = ""
    is_hidden: bool = False
    is_up: bool = True
    by_account: Admission = Admission()
    by_qos: Admission = Admission()

    @property
    def gpus(self) -> int:
        """The largest number of GPUs on any of the partition's nodes."""
        return max((node.gpus for node in self.nodes), default=0)


@dataclass(frozen=True, kw_only=True)
class Cap:
    """A limit on one resource. Slurm may queue a job that exceeds it, but never starts that job."""

    scope: str
    """One of ``SCOPES``."""
    resource: str
    """As Slurm names it: ``node``, ``cpu``, ``mem`` in MiB, ``billing`` or ``gres/gpu[:TYPE]``."""
    most: int
    owner: str
    """The QOS or account that sets the limit, such as ``QOS normal``."""

    def __str__(self) -> str:
        return f"{self.owner} allows {self.in_words(self.most)} {SCOPES[self.scope]}"

    def in_words(self, amount: int) -> str:
        """Format an amount of the limited resource, such as ``8 GPUs``."""
        if self.resource == "mem":
            return f"{amount / 1024:g} GiB{'-minutes' * (self.scope == RUNNING)} of memory"
        gpu = f"{self.resource.partition(':')[2]} GPU".strip()
        unit = {"node": "node", "cpu": "CPU", "billing": "billing unit"}.get(self.resource, gpu)
        return counted(amount, f"{unit}-minute" if self.scope == RUNNING else unit)

    def share_of(self, request: Mapping[str, int]) -> int:
        """How much of a job's resources counts towards this limit."""
        nodes = request.get("node", 1) if self.scope == PER_NODE else 1
        minutes = request.get(MINUTES, 0) if self.scope == RUNNING else 1
        return request.get(self.resource, 0) * minutes // nodes

    def objection(self, request: Mapping[str, int]) -> str:
        """The limit and the request that exceeds it, in words."""
        return f"{self}, and the job asks for {self.in_words(self.share_of(request))}"


@dataclass(frozen=True, kw_only=True)
class Limits:
    """What Slurm's accounting allows; None is no limit."""

    minutes: float | None = None
    """The longest time limit of a job."""
    jobs: int | None = None
    """The most jobs that the user may have in the queue."""
    caps: tuple[Cap, ...] = ()
    overrides_partition: bool = False
    """Whether these limits of a job's QOS come before those of the partition's QOS."""

    def before(self, other: Limits) -> Limits:
        """Merge two sets of limits as Slurm does: ``other`` applies only where these are unset."""
        own = {(cap.scope, cap.resource) for cap in self.caps}
        return Limits(
            minutes=self.minutes or other.minutes,
            jobs=other.jobs if self.jobs is None else self.jobs,
            caps=(*self.caps, *(cap for cap in other.caps if (cap.scope, cap.resource) not in own)),
        )


@dataclass(frozen=True, kw_only=True)
class Association:
    """The user's right to run jobs under an account, in one partition or in all."""

    account: str
    partition: str
    qos: str
    """The quality of service (QOS) of jobs that name none."""
    limits: Limits
    allowed_qos: tuple[str, ...] = ()
    lineage: tuple[str, ...] = ()
    """Its account and those above it, as far as the user may see them."""


@dataclass(frozen=True, kw_only=True)
class Site:
    """A cluster, as one user sees it."""

    partitions: tuple[Partition, ...]
    associations: tuple[Association, ...] = ()
    default_account: str = ""
    qos_limits: tuple[tuple[str, Limits], ...] = ()
    has_filter: bool = False
    """Whether a submit filter may change a job's account or QOS."""
    admits_subaccounts: bool = False
    """Whether a partition's list of accounts covers those below them, as in newer Slurms."""
    most_tasks: int = MOST_TASKS
    """The largest size of an array."""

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

    def associations_for(self, options: Mapping[str, Any]) -> list[Association]:
        """The user's associations with the account of a job with these options of sbatch."""
        account = _option(options, "account").lower() or self.default_account
        return [one for one in self.associations if one.account == account]

    def _association(self, partition: Partition, options: Mapping[str, Any]) -> Association:
        """The account, QOS and limits of a job with these options. Unknown names are empty."""
        own = {one.partition: one for one in self.associations_for(options)}
        account = _option(options, "account").lower() or self.default_account
        unknown = Association(account=account, partition="", qos="", limits=Limits())
        found = own.get(partition.name) or own.get("", unknown)
        return replace(found, qos=_option(options, "qos").lower() or found.qos)

    def barred(self, partition: Partition, options: Mapping[str, Any], *, strict: bool) -> str:
        """Why a partition would not start this user's job; empty if it would.

        Unless ``strict`` is set, a job gets the benefit of any doubt.
        """
        own = self._association(partition, options)
        above = own.lineage if self.admits_subaccounts else ()

        def is_sure(key: str, name: str) -> bool:
            return bool(_option(options, key) or (name and not self.has_filter))

        is_traced = "root" in above or not self.admits_subaccounts
        counts = strict or (is_traced and is_sure("account", own.account))
        if counts and not partition.by_account.admits(own.account, *above):
            return f"partition {partition.name} is closed to account {own.account or '(none)'}"
        counts = bool(self.associations) and (strict or is_sure("qos", own.qos))
        if counts and not partition.by_qos.admits(own.qos):
            return f"partition {partition.name} is closed to QOS {own.qos}"
        return ""

    def limits_in(self, partition: Partition, options: Mapping[str, Any]) -> Limits:
        """The limits on a job with these options: the partition's own, and those of accounting."""
        own, of_qos = self._association(partition, options), dict(self.qos_limits)
        first, second = of_qos.get(partition.qos, Limits()), of_qos.get(own.qos, Limits())
        found = second.before(first) if second.overrides_partition else first.before(second)
        found = found.before(own.limits)
        minutes = min(filter(None, (found.minutes, partition.most_minutes)), default=None)
        return replace(found, minutes=minutes)

    def exceeded(self, request: Mapping[str, int], options: Mapping[str, Any]) -> Cap | None:
        """A limit that a job exceeds even when no other runs, in whichever partition it gets.

        Args:
            request: the job's resources on all its nodes, by the names of ``Cap.resource``.
            options: its options of sbatch, of which the partition, account and QOS count.
        """
        able = [p for p in self.partitions if p.gpus or not p.nodes or not request.get(GPU)]
        found = []
        for partition in [p for p in self.partitions_for(options) if p in able] or able:
            caps = self.limits_in(partition, options).caps
            if not (over := [cap for cap in caps if cap.share_of(request) > cap.most]):
                return None
            found.append(min(over, key=lambda cap: (not cap.resource.startswith(GPU), cap.most)))
        return next(iter(found), None)


def read_site() -> Site | None:
    """The cluster that sbatch would submit to; None without Slurm, or if it does not answer."""
    texts = if_known(client.configuration, ("", ""))
    settings, rows = client.settings_in(texts[0]), client.partitions_in(texts[1])
    if not rows:
        return None
    is_linear = settings.get("SelectType") == "select/linear"
    nodes: dict[str, list[Node]] = if_known(client.nodes_by_partition, {})
    site = Site(
        partitions=tuple(_partition(row, nodes, is_linear=is_linear) for row in rows),
        has_filter=any(settings.get(key, "(null)") != "(null)" for key in FILTERS),
        admits_subaccounts=(number_in(settings.get("SLURM_VERSION", "")) or 0) >= 23,
        most_tasks=min(filter(None, map(int, ARRAY_LIMITS.findall(texts[0]))), default=MOST_TASKS),
    )
    if "slurmdbd" not in settings.get("AccountingStorageType", ""):
        return site
    site = _with_accounting(site, cluster=settings["ClusterName"])
    if re.search(r"\b(limits|safe|all)\b", settings.get("AccountingStorageEnforce", "")):
        return site
    unlimited = tuple(replace(one, limits=Limits()) for one in site.associations)
    return replace(site, associations=unlimited, qos_limits=())


def _partition(
    row: Mapping[str, str], nodes: Mapping[str, Sequence[Node]], *, is_linear: bool
) -> Partition:
    is_exclusive = row.get("OverSubscribe") == "EXCLUSIVE" or row.get("Exclusive") == "NODE"
    return Partition(
        name=row["PartitionName"],
        is_default=row.get("Default") == "YES",
        nodes=tuple(nodes.get(row["PartitionName"], ())),
        most_minutes=minutes_of(row.get("MaxTime")),
        most_nodes=number_in(row.get("MaxNodes", "")),
        most_cpus=number_in(row.get("MaxCPUsPerNode", "")),
        whole_nodes=is_linear or is_exclusive,
        submit_hosts=row.get("AllocNodes", ANYWHERE),
        qos=row.get("QoS", ""),
        is_hidden=row.get("Hidden") == "YES",
        is_up=row.get("State", "UP") == "UP",
        by_account=_admission(row, "Accounts"),
        by_qos=_admission(row, "Qos"),
    )


def _admission(row: Mapping[str, str], kind: str) -> Admission:
    allowed, denied = row.get(f"Allow{kind}", ANYWHERE), row.get(f"Deny{kind}", "")
    return Admission(
        allowed=None if allowed == ANYWHERE else frozenset(allowed.lower().split(",")),
        denied=frozenset(denied.lower().split(",")) - {""},
    )


def _with_accounting(site: Site, *, cluster: str) -> Site:
    user, here = getpass.getuser(), f"cluster={cluster}"  # a database may serve several clusters
    columns = ["Account", "Partition", "DefaultQOS", "QOS", "MaxWall", "MaxSubmitJobs"]
    rows = _table("associations", [*columns, *list(SCOPES)[-4:]], here, f"user={user}")
    shared = _shared_caps({row["Account"] for row in rows}, here)
    associations = []
    for row in rows:
        own = _limits(row, owner=f"your share of account {row['Account']}")
        lineage = shared.get(row["Account"], {})
        associations.append(
            Association(
                account=row["Account"],
                partition=row["Partition"],
                qos=row["DefaultQOS"] or ("normal" if "," in row["QOS"] else row["QOS"]),
                limits=replace(own, caps=tuple(chain(own.caps, *lineage.values()))),
                lineage=tuple(lineage),
                allowed_qos=tuple(filter(None, row["QOS"].split(","))),
            )
        )
    rows = _table("qos", ["Name", "Flags", "MaxWall", "MaxSubmitJobsPerUser", *SCOPES])
    defaults = _table("user", ["DefaultAccount"], f"name={user}")
    return replace(
        site,
        associations=tuple(associations),
        default_account=defaults[0]["DefaultAccount"] if defaults else "",
        qos_limits=tuple((row["Name"], _limits(row, owner=f"QOS {row['Name']}")) for row in rows),
    )


def _shared_caps(accounts: set[str], here: str) -> dict[str, dict[str, tuple[Cap, ...]]]:
    """For each account, itself and those above it, each with the limits that its users share."""
    if not accounts:
        return {}
    columns = ["Account", "User", "ParentName", GROUP, RUNNING]
    rows = _table("associations", columns, here, f"account={','.join(sorted(accounts))}")
    own = {row["Account"]: row for row in rows if not row["User"] and row["Account"] in accounts}
    above = _shared_caps({row["ParentName"] for row in own.values()} - {""}, here)
    return {
        name: {name: _limits(row, owner=f"account {name}").caps} | above.get(row["ParentName"], {})
        for name, row in own.items()
    }


def _table(name: str, columns: Sequence[str], *conditions: str) -> list[Fields]:
    return if_known(lambda: client.accounting(name, columns, *conditions), [])


def _limits(row: Fields, *, owner: str) -> Limits:
    return Limits(
        minutes=minutes_of(row.get("MaxWall")),
        jobs=number_in(row.get("MaxSubmitJobs") or row.get("MaxSubmitJobsPerUser", "")),
        caps=tuple(
            Cap(scope=scope, resource=resource, most=most, owner=owner)
            for scope in SCOPES
            for resource, most in amounts_in(row.get(scope, "")).items()
            if resource.partition(":")[0] in (GPU, "node", "cpu", "mem", "billing")
        ),
        overrides_partition="OverPartQOS" in row.get("Flags", ""),
    )


def nodes_can_submit(site: Site, here: Mapping[str, Any], there: Mapping[str, Any]) -> bool:
    """Whether a job with the options ``here`` may submit one with the options ``there``."""
    nodes = {node.name for partition in site.partitions_for(here) for node in partition.nodes}
    lists = {partition.submit_hosts for partition in site.partitions_for(there)} - {ANYWHERE}
    return if_known(lambda: all(nodes <= set(client.hostnames(one)) for one in lists), False)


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
        *limits.caps,
        not nodes_can_submit(site, own, own) and "compute nodes cannot submit jobs",
    ]
    default = " (the default)" if partition.is_default else " (hidden)" * partition.is_hidden
    return f"{partition.name}{default}: {'; '.join(str(fact) for fact in facts if fact)}"


def _option(options: Mapping[str, Any], name: str) -> str:
    """An option of sbatch, which may also come from the environment."""
    return str(options.get(name) or os.environ.get(f"SBATCH_{name.upper()}", ""))
