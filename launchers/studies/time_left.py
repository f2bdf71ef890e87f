"""How long a study's remaining runs may take, from the finished runs that are most like them."""

import functools
import json
import math
import statistics
from collections.abc import Mapping, Sequence
from typing import Any

from pvvae import config as codec
from pvvae.run.declarations import interface_of
from pvvae.workflows.study.spec.expansion import Task
from pvvae.workflows.study.spec.law_study import network_key


def expected_seconds(
    left: Sequence[Task], finished: Sequence[tuple[Task, float]]
) -> list[float | None]:
    """The expected seconds of each remaining run; None if its stage has no finished run.

    The finished runs that are nearest in size are scaled to it. They predict it better than all
    sizes together would, since small networks use a machine less fully than large ones.
    """
    took: dict[str, dict[float, list[float]]] = {}  # by stage and size
    stages = {task.stage for task in left}
    for task, seconds in finished:
        if task.stage in stages:
            took.setdefault(task.stage, {}).setdefault(size_of(task), []).append(seconds)
    return [_scaled(size_of(t), took[t.stage]) if t.stage in took else None for t in left]


def _scaled(size: float, took: Mapping[float, Sequence[float]]) -> float:
    nearest = min(took, key=lambda other: abs(math.log(other / size)))
    return statistics.fmean(took[nearest]) * size / nearest


def size_of(task: Task) -> float:
    """A number that grows with a run's work: steps x inputs of a step x parameters.

    Counting FLOPs would be more exact, but takes seconds for each network.
    """
    plain = task.plain
    if not interface_of(plain).trains:
        return float(num) if type(num := plain.get("num")) is int and num > 0 else 1.0
    key = network_key(plain)
    parameters = _parameters(key, json.dumps(plain.get(key), sort_keys=True))
    return float(max(_own_steps(plain), 1) * _inputs(plain) * parameters)


def _own_steps(plain: Mapping[str, Any]) -> int:
    """A branch starts from a checkpoint of its trunk, and takes only the steps of its cooldown."""
    steps, optimizer = int(plain["steps"]), plain.get("optimizer", {})
    if plain.get("branch") and optimizer.get("schedule") == "cooldown":
        from pvvae.engine.settings import OptimizerConfig  # imports torch

        # A task's config leaves out the keys that a later release added, at their defaults.
        return round(float(optimizer.get("cooldown", OptimizerConfig.cooldown)) * steps)
    return steps


def _inputs(plain: Mapping[str, Any]) -> float:
    """The pixels of a VAE's step, or the clips of a denoiser's."""
    if not (buckets := plain.get("data", {}).get("buckets")):
        return float(plain.get("slots", 1) * plain.get("batch", 1))
    pixels = [one["batch"] * one["frames"] * one["height"] * one["width"] for one in buckets]
    return float(plain["data"]["slots"] * sum(pixels) / len(pixels))


@functools.cache
def _parameters(key: str, network: str) -> int:
    import torch

    from arch.interface import BackboneConfig, DenoiserConfig

    family: Any = DenoiserConfig if key == "denoiser" else BackboneConfig
    try:
        with torch.device("meta"), torch.random.fork_rng(devices=[]):
            built = codec.decode(family, json.loads(network), key).build()
    except Exception:  # a network that cannot be built without memory may still train
        return 1
    return max(int(sum(parameter.numel() for parameter in built.parameters())), 1)
