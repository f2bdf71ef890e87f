"""Slurm's reasons for a pending job in plain words, with a remedy if it cannot start by itself."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress

from launchers.machines.queue import Queued
from launchers.machines.site import read_site
from launchers.slurm_client import amounts_in, job_fields, listed, time_limits
from pvvae.errors import ConfigError

AGAIN = "run `scancel {jobs}`, and repeat the command"
STUCK = {
    "PartitionTimeLimit": (
        "the time limit is above the partition's",
        f"{AGAIN} with a slurm.time that `sinfo --format='%P %l'` allows",
    ),
    r".*MaxWallDurationPerJob.*": (
        "the time limit is above that of your account or QOS",
        f"{AGAIN} with a slurm.time that `sacctmgr show qos format=name,maxwall` allows",
    ),
    "PartitionNodeLimit": (
        "the partition does not give a job this many nodes, or too few of them are up",
        f"see `sinfo`; {AGAIN} with another slurm.nodes or slurm.partition",
    ),
    "PartitionConfig|BadConstraints|MaxMemPerLimit": (
        "no node of the partition offers what was requested",
        f"compare `scontrol show job {{first}}` with `sinfo --format='%P %c %m %G'`; {AGAIN} "
        "with other slurm.OPTION=VALUE",
    ),
    r"(QOS|Assoc)(Max.*Per(Job|Node)|Min).*": (
        "the request is outside the limits of your account or QOS",
        f"`sacctmgr show qos` lists them; {AGAIN} with other slurm.OPTION=VALUE",
    ),
    r"(QOS|Assoc)Grp(?!.*Run).*(Minutes|Mins|Wall).*": (
        "your account or QOS has too little computing time left",
        f"ask the cluster's admin for more, or {AGAIN} with a shorter slurm.time",
    ),
    "Invalid(Account|QOS)|(Account|QOS)NotAllowed|Job's (account|QOS) not .*": (
        "this account or QOS may not use the partition",
        f"{AGAIN} with slurm.account=NAME or slurm.qos=NAME",
    ),
    "Partition(Down|Inactive)": (
        "the partition is closed",
        f"wait until it is opened, or {AGAIN} with slurm.partition=NAME",
    ),
    "DependencyNeverSatisfied": ("a job that it needs has failed", AGAIN),
    "JobHeldAdmin": (
        "an admin holds it",
        "ask the cluster's admin to run `scontrol release {ids}`",
    ),
    "JobHeldUser": ("it is held", "run `scontrol release {ids}`"),
    r"(?i).*requeue.*held.*|JobHoldMaxRequeue": (
        "Slurm holds it since its last start failed",
        "run `scontrol release {ids}`, and tell the cluster's admin if it happens again",
    ),
}
"""By a pattern of Slurm's reason (squeue's manual): what it means, and the remedy."""
AT_LIMIT = r"(QOS|Assoc).*|Max\w+PerAccount"
"""Reasons that pass when other jobs end, unless the job exceeds the limit by itself."""
PASSING = {
    "Priority": "other jobs come first",
    "Resources": "waiting for free nodes",
    "BeginTime": "it starts at a set time, as after being queued again",
    "JobArrayTaskLimit": "waiting for other runs of its stage, of which slurm.at_once run together",
    r"ReqNodeNotAvail.*|Nodes required for job are.*|NodeDown|Reservation": (
        "its nodes are down, busy or reserved"
    ),
    AT_LIMIT: "you or your group have reached a limit on running jobs",
}
"""Reasons that pass by themselves, likewise."""


def is_stuck(reason: str) -> bool:
    """Whether a job that is pending for this reason will not start unless someone acts."""
    return any(re.fullmatch(pattern, reason) for pattern in STUCK)


def in_words(reason: str) -> str:
    """What a reason means, with Slurm's own word; nothing for a job that only awaits others."""
    if reason in ("", "None", "Dependency"):
        return ""
    meanings = {pattern: meaning for pattern, (meaning, _) in STUCK.items()} | PASSING
    known = (meaning for pattern, meaning in meanings.items() if re.fullmatch(pattern, reason))
    return f"{next(known, 'waiting')} (Slurm: {reason})"


def remedy_line(reason: str, jobs: Sequence[str]) -> str:
    """One line for all jobs that are stuck for one reason. An array is named as a whole."""
    ids = list(dict.fromkeys(job.partition("_")[0] for job in jobs))
    remedy = next(text for pattern, (_, text) in STUCK.items() if re.fullmatch(pattern, reason))
    if reason == "DependencyNeverSatisfied":  # the other tasks of its array may be sound
        ids = list(jobs)
    remedy = remedy.format(jobs=" ".join(ids), ids=",".join(ids), first=ids[0])
    if reason == "PartitionTimeLimit" and (limit := _partition_limit(jobs[0])):
        updates = "; ".join(f"scontrol update JobId={job} TimeLimit={limit}" for job in ids)
        remedy = f"run `{updates}`; a training saves at its limit and continues in a new job"
    return f"{_named(ids)} cannot start: {in_words(reason)}; {remedy}"


def oversized(queue: Mapping[str, Queued]) -> dict[str, str]:
    """The waiting jobs that exceed a limit by themselves, each with that limit in words."""
    jobs = [
        job
        for job, one in queue.items()
        if one.state == "PENDING" and re.fullmatch(AT_LIMIT, one.reason)
        if not is_stuck(one.reason)
    ]
    if not jobs or (site := read_site()) is None:
        return {}
    found = {}
    for array, job in {job.partition("_")[0]: job for job in jobs}.items():  # its tasks are alike
        with suppress(ConfigError):
            known = job_fields(job)
            request = amounts_in(known.get("ReqTRES") or known.get("TRES", ""))
            options = {key.lower(): known.get(key) for key in ("Partition", "Account", "QOS")}
            if cap := site.exceeded(request, options):
                found[array] = cap.objection(request)
    return {job: why for job in jobs if (why := found.get(job.partition("_")[0]))}


def oversized_line(why: str, jobs: Sequence[str]) -> str:
    """One line for all jobs that exceed one limit."""
    ids = list(dict.fromkeys(job.partition("_")[0] for job in jobs))
    return (
        f"{_named(ids)} cannot start: {why}; {AGAIN.format(jobs=' '.join(ids))} with a smaller "
        "request, such as fewer slurm.nodes; the check of `--slurm` names one that Slurm accepts"
    )


def _named(ids: Sequence[str]) -> str:
    return f"job {ids[0]}" if len(ids) == 1 else f"jobs {', '.join(ids)}"


def _partition_limit(job: str) -> str | None:
    """The longest time that a job's partition allows, if Slurm tells it."""
    with suppress(ConfigError):
        for _, partition in listed("%i|%P", f"--jobs={job}")[:1]:
            found = set(time_limits(partition))
            if len(found) == 1 and re.fullmatch(r"[\d:-]+", min(found)):
                return min(found)
    return None
