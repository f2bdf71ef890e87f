"""Fitting requests to a cluster's rules, and remedies for requests that cannot be fitted.

Only what changes no result is fitted: time limits, cores, and the number of queued jobs. The
partition and the number of GPUs are the user's choice.
"""

import math
from collections.abc import Sequence
from typing import Any

from launchers.slurm import resources
from launchers.slurm.client import Node, amounts_in, gpus_by_type, minutes_of, time_limit
from launchers.slurm.nodes import gpus_per_node
from launchers.slurm.resources import Options
from launchers.slurm.site import GPU, MINUTES, PER_NODE, RUNNING, Cap, Partition, Site
from launchers.slurm.submission import RESERVED


def fitted(options: Options, site: Site | None) -> tuple[dict[str, Any], list[str]]:
    """The options within the site's limits, and a line for the user about each change."""
    own = dict(options)
    notes: list[str] = []
    # A cluster may send jobs with GPUs to another partition than the default, with other limits.
    partitions = _suitable(own, site) if site else []
    if site is None or not partitions:
        return own, notes
    name = f"partition {','.join(partition.name for partition in partitions)}"
    limits = [site.limits_in(partition, own) for partition in partitions]
    minutes, asked = _largest([one.minutes for one in limits]), minutes_of(own.get("time"))
    if minutes and asked and asked > minutes:
        own["time"] = time_limit(minutes)
        notes.append(
            f"{name} has a time limit of {own['time']}; longer jobs save and queue themselves again"
        )
    cpus = _largest([_most_cpus(partition, own) for partition in partitions])
    if cpus and "cpus-per-task" in own and resources.cores_of(own) > cpus:
        own["cpus-per-task"] = int(cpus)
        notes.append(f"{name} gives a job at most {cpus} CPUs on a node, so jobs ask for no more")
    jobs = _largest([one.jobs for one in limits])
    if jobs and jobs > RESERVED and "most_jobs" not in own:
        own["most_jobs"] = jobs
    gpus, used = min(partition.gpus for partition in partitions), gpus_per_node(own)
    if resources.asks_for_gpus(own) and used < gpus and all(p.whole_nodes for p in partitions):
        notes.append(f"{name} gives whole nodes of {gpus} GPUs, of which these jobs use {used}")
    return own, notes


def request_of(options: Options) -> dict[str, int]:
    """The least resources that a job with these options takes, as Slurm's limits name them."""
    gpus = gpus_per_node(options) if resources.asks_for_gpus(options) else 0
    each = {"node": 1, "cpu": resources.cores_of(options), GPU: gpus}
    if kind := resources.gpu_type(options):
        each[f"{GPU}:{kind}"] = gpus
    for name, times in (("mem", 1), ("mem-per-cpu", each["cpu"]), ("mem-per-gpu", gpus)):
        if size := amounts_in(f"mem={options.get(name)}").get("mem"):
            each["mem"] = size * times
    total = {name: amount * resources.fewest_nodes(options) for name, amount in each.items()}
    minutes = minutes_of(options.get("time-min") or options.get("time"))
    return total | ({MINUTES: int(minutes)} if minutes else {})


def over_limit(options: Options, site: Site) -> str:
    """The limit of an account or QOS that keeps such a job from ever starting; empty if none."""
    if cap := site.exceeded(request := request_of(options), options):
        return cap.objection(request)
    jobs = {site.limits_in(p, options).jobs for p in _suitable(options, site)}
    return "this account or QOS may not submit jobs" if jobs == {0} else ""


def barred(options: Options, site: Site, *, strict: bool) -> str:
    """Why none of a job's partitions admits it, as in :meth:`Site.barred`; empty if one does."""
    reasons = [site.barred(p, options, strict=strict) for p in _suitable(options, site)]
    return reasons[0] if reasons and all(reasons) else ""


def misfit(options: Options, site: Site) -> str:
    """Why the job's partition has no room for it; empty if it has."""
    if not (chosen := site.partitions_for(options)):
        return "it names no partition here"
    if any(_fits(partition, options) for partition in chosen):
        return ""
    best = max(chosen, key=lambda partition: _most_gpus(partition, options))
    if not _suits(best, options):
        typed = f" of type {resources.gpu_type(options)}" if best.gpus else ""
        return f"partition {best.name} has no GPUs{typed}"
    nodes = _most_nodes(best, {**options, **_within_partition(best, options)})
    return f"partition {best.name} gives a job at most {nodes} x {_most_gpus(best, options)} GPUs"


def partitions_to_try(options: Options, site: Site) -> list[Partition]:
    """The open partitions with the right kind of node, beginning with the most suitable."""

    def merit(one: Partition) -> tuple[bool, bool, bool, float]:
        wastes_gpus = bool(one.gpus) and not resources.asks_for_gpus(options)
        minutes = site.limits_in(one, options).minutes or math.inf
        return not one.is_hidden, not wastes_gpus, _fits(one, options), minutes

    usable = (p for p in site.partitions if p.is_up and _suits(p, options))
    return sorted(usable, key=merit, reverse=True)


def smaller(options: Options, site: Site) -> dict[str, Any]:
    """Options that shrink a job to its partition, or else to the first limit that it exceeds."""
    chosen = _suitable(options, site)
    if chosen and not any(_fits(partition, options) for partition in chosen):
        return _within_partition(max(chosen, key=lambda p: _most_gpus(p, options)), options)
    cap = site.exceeded(request_of(options), options)
    return _within_cap(cap, options) if cap and cap.most else {}


def _within_partition(partition: Partition, options: Options) -> dict[str, Any]:
    """Options for as many of the requested GPUs as the partition has; empty if it has them all."""
    asked, nodes = gpus_per_node(options), resources.fewest_nodes(options)
    each = min(asked, _most_gpus(partition, options) or asked)
    with_fewer = {**options, **resources.gpu_requests(options, each=each, nodes=nodes)}
    possible = min(nodes * asked // each, _most_nodes(partition, with_fewer))
    return _resized(options, each=each, nodes=possible)


def _within_cap(cap: Cap, options: Options) -> dict[str, Any]:
    """Options for fewer nodes, and for less of each node if that is not enough."""
    if cap.scope == RUNNING:  # a run continues in the next job, so a shorter time costs little
        minutes = cap.most // request_of(options)[cap.resource]
        return {"time": time_limit(minutes)} if minutes else {}
    nodes, each = resources.fewest_nodes(options), gpus_per_node(options)
    on_node = request_of(options)[cap.resource] // nodes
    if cap.scope != PER_NODE:
        nodes = max(cap.most // on_node, 1)
    if on_node <= cap.most:
        return _resized(options, each=each, nodes=nodes)
    if cap.resource.startswith(GPU):
        return _resized(options, each=cap.most, nodes=nodes)
    less: dict[str, Any]
    if cap.resource == "cpu":
        less, rivals = {"cpus-per-task": cap.most}, ["cpus-per-gpu"]
    else:
        less, rivals = {"mem": f"{cap.most}M"}, ["mem-per-cpu", "mem-per-gpu"]
    less |= {name: False for name in rivals if options.get(name)}
    return _resized(options, each=each, nodes=nodes) | less


def _resized(options: Options, *, each: int, nodes: int) -> dict[str, Any]:
    requests = resources.gpu_requests(options, each=each, nodes=nodes)
    keys = {key: value for key, value in requests.items() if value != options[key]}
    return keys | ({"nodes": nodes} if nodes != resources.fewest_nodes(options) else {})


def _suitable(options: Options, site: Site) -> list[Partition]:
    return [partition for partition in site.partitions_for(options) if _suits(partition, options)]


def _gpus_of(node: Node, options: Options) -> int:
    """A node's GPUs of the requested type. All count if it names no types."""
    kind, found = resources.gpu_type(options), gpus_by_type(node.gres)
    return found.get(kind, 0) if kind and any(found) else node.gpus


def _most_gpus(partition: Partition, options: Options) -> int:
    return max((_gpus_of(node, options) for node in partition.nodes), default=0)


def _fits(partition: Partition, options: Options) -> bool:
    return not partition.nodes or _most_nodes(partition, options) >= resources.fewest_nodes(options)


def _suits(partition: Partition, options: Options) -> bool:
    """Whether the partition has GPUs, if the options ask for any."""
    has_gpus = _most_gpus(partition, options) > 0
    return has_gpus or not partition.nodes or not resources.asks_for_gpus(options)


def _usable(partition: Partition, options: Options) -> list[Node]:
    gpus = gpus_per_node(options) if resources.asks_for_gpus(options) else 0
    return [node for node in partition.nodes if _gpus_of(node, options) >= gpus]


def _most_nodes(partition: Partition, options: Options) -> int:
    count = len(_usable(partition, options))
    return min(count, partition.most_nodes or count)


def _most_cpus(partition: Partition, options: Options) -> int | None:
    """The most CPUs that enough of the partition's nodes can give."""
    cpus = sorted((node.cpus for node in _usable(partition, options)), reverse=True)
    enough = cpus[: resources.fewest_nodes(options)][-1:]
    return min(filter(None, [*enough, partition.most_cpus]), default=None)


def _largest(limits: Sequence[float | None]) -> float | None:
    """The most generous of several limits, of which None is no limit."""
    return max(filter(None, limits)) if all(limits) else None
