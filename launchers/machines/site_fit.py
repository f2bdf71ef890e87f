"""Fitting requests to a cluster's rules, and remedies for requests that cannot be fitted.

Only what changes no result is fitted: time limits, cores, and the number of queued jobs. The
partition and the number of GPUs are the user's choice.
"""

from collections.abc import Sequence
from typing import Any

from launchers.machines import resources
from launchers.machines.nodes import gpus_per_node
from launchers.machines.resources import Options
from launchers.machines.site import Node, Partition, Site
from launchers.machines.submission import RESERVED
from launchers.machines.time_limits import minutes_of, time_limit


def fitted(options: Options, site: Site | None) -> tuple[dict[str, Any], list[str]]:
    """The options within the site's limits, and a line for the user about each change."""
    own = dict(options)
    notes: list[str] = []
    # A cluster may send jobs with GPUs to another partition than the default, with other limits.
    partitions = [p for p in (site.partitions_for(own) if site else ()) if _suits(p, own)]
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


def remedy(options: Options, site: Site, *, prefix: str = "slurm.") -> str | None:
    """Why the site cannot run a job with these options, and the keys to add; None if unknown."""
    chosen = site.partitions_for(options)
    if any(_fits(partition, options) for partition in chosen):
        return None
    others = [p for p in site.partitions if p.nodes and _suits(p, options)]
    if not any(_suits(partition, options) for partition in chosen):
        if not others:
            return None
        best = max(others, key=lambda p: (_fits(p, options), site.limits_in(p, {}).minutes or 1e9))
        why = f"partition {chosen[0].name} has no GPUs" if chosen else "it names no partition here"
        keys = {"partition": best.name, **_smaller(best, options)}
    else:
        best = max(chosen, key=lambda partition: partition.gpus)
        keys = _smaller(best, options)
        nodes = _most_nodes(best, {**options, **keys})
        why = f"partition {best.name} gives a job at most {nodes} x {best.gpus} GPUs"
    words = " ".join(f"{prefix}{key}={value}" for key, value in keys.items())
    return f"{why}; add `{words}` to the command"


def _smaller(partition: Partition, options: Options) -> dict[str, Any]:
    """Options for as many of the requested GPUs as the partition has; empty if it has them all."""
    asked, nodes = gpus_per_node(options), resources.fewest_nodes(options)
    each = min(asked, partition.gpus or asked)
    with_fewer = {**options, **resources.gpu_requests(options, each=each, nodes=nodes)}
    possible = min(nodes * asked // each, _most_nodes(partition, with_fewer))
    requests = resources.gpu_requests(options, each=each, nodes=possible)
    keys = {key: value for key, value in requests.items() if value != options[key]}
    return keys | ({"nodes": possible} if possible != nodes else {})


def _fits(partition: Partition, options: Options) -> bool:
    return not partition.nodes or _most_nodes(partition, options) >= resources.fewest_nodes(options)


def _suits(partition: Partition, options: Options) -> bool:
    """Whether the partition has GPUs, if the options ask for any."""
    return bool(partition.gpus or not partition.nodes or not resources.asks_for_gpus(options))


def _usable(partition: Partition, options: Options) -> list[Node]:
    gpus = gpus_per_node(options) if resources.asks_for_gpus(options) else 0
    return [node for node in partition.nodes if node.gpus >= gpus]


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
