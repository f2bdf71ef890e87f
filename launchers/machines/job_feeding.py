"""The warning that jobs have too few CPUs to decode clips as fast as their GPUs take them."""

from collections.abc import Mapping, Sequence
from typing import Any

from launchers.machines.job_costs import JobCost, Place
from launchers.machines.nodes import gpus_per_node
from pvvae.workflows.plan.loader import TOLERATED

LEAST_HOURS = 0.1
"""GPU-hours of waiting below which nothing is said. Ours: tests and rehearsals lose less."""


def starving_warning(jobs: Sequence[JobCost], place: Place) -> str:
    """One line with the words to add to the command; nothing if all GPUs are fed."""
    starved = [one for one in jobs if one.waiting > TOLERATED]
    lost = sum(one.gpus * (one.cost.hours or 0.0) * one.waiting for one in starved)
    if lost < LEAST_HOURS:
        return ""
    worst = max(starved, key=lambda one: one.waiting)
    names = ", ".join(dict.fromkeys(one.job.array or one.job.label for one in starved))
    count = worst.cpus.count or worst.cost.workers + 1
    remedy = _remedy(starved, jobs, place)
    if worst.job.array:  # the addresses of a study's runs depend on their workers
        anew = f"{remedy} (with other keys, a study that has begun repeats its runs)"
        remedy = f"{_cpus_alone(starved, place) or anew}, after cancelling any of its queued jobs"
    kind = "hyperthreads" if worst.cpus.hyperthreads else "CPUs"
    return (
        f"{names}: with {count:.3g} {kind} and {worst.cost.workers} data workers for each GPU, the "
        f"GPUs would wait for clips up to {worst.waiting:.0%} of the time, about {lost:,.1f} "
        f"GPU-hours in all; {remedy}"
    )


def _cpus_alone(starved: Sequence[JobCost], place: Place) -> str | None:
    """A remedy that changes no config, if the workers would keep up with a whole core each."""
    if place.slurm is None or any(one.cost.decoding_cores > one.cost.workers for one in starved):
        return None
    each = max((one.cost.workers + 1) * (2 if one.cpus.hyperthreads else 1) for one in starved)
    gpus = gpus_per_node(place.slurm)
    if place.cpus.count is not None and gpus * each > place.cpus.count:
        return None
    return f"add `{_words(set(), each - 1, gpus, place)}` to the command"


def _remedy(starved: Sequence[JobCost], jobs: Sequence[JobCost], place: Place) -> str:
    # A key applies to all stages that have it, so it must not take workers from those that are fed.
    workers = max(
        *(one.cpus.workers_for(one.cost.decoding_cores) for one in starved),
        *(one.cost.workers for one in jobs),
    )
    keys = {"data.workers" if "data" in one.job.plain else "latents.workers" for one in starved}
    gpus = max(one.processes for one in starved)
    gpus = gpus if place.slurm is None else max(gpus, gpus_per_node(place.slurm))
    needed, most = gpus * (workers + 1), place.cpus.count
    if most is not None and needed > most:
        line = f"they need {needed} CPUs, and the machine has {most}"
        scales = any(_uses_pillow(one.job.plain.get("data", {})) for one in starved)
        faster = "; `data.resize=swscale` scales clips faster, in runs that have not begun"
        if (workers := most // gpus - 1) <= min(one.cost.workers for one in starved):
            return line + faster * scales
        return f"{line}; `{_words(keys, workers, gpus, place)}` uses them all{faster * scales}"
    return f"add `{_words(keys, workers, gpus, place)}` to the command"


def _uses_pillow(data: Mapping[str, Any]) -> bool:
    resize = data.get("resize")
    return bool(resize == "pillow" or (resize is None and data.get("min_scale", 1) < 1))


def _words(keys: set[str], workers: int, gpus: int, place: Place) -> str:
    words = [f"{key}={workers}" for key in sorted(keys)]
    if place.slurm is not None and place.slurm.get("cpus-per-gpu"):
        words.append(f"slurm.cpus-per-gpu={workers + 1}")
    elif place.slurm is not None:
        words.append(f"slurm.cpus-per-task={gpus * (workers + 1)}")
    return " ".join(words)
