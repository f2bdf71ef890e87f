"""A study's printed plan, the expected time of its remaining runs, and its training FLOPs."""

import functools
import json
import math
import statistics
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from launchers.closing import counted
from launchers.jobs.command import StageCommand, typed
from launchers.status.runs import hours
from launchers.studies.request import UNCHOSEN, StudyRequest, taken
from pvvae import config as codec
from pvvae import formats
from pvvae.config.layers import Change
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError, one_line, quoted
from pvvae.files import write_json
from pvvae.run.declarations import interface_of
from pvvae.run.interface import NETWORKS
from pvvae.workflows.study.runs.gathering import is_done
from pvvae.workflows.study.runs.staleness import why_another
from pvvae.workflows.study.spec.expansion import Task, Trial
from pvvae.workflows.study.spec.law_study import network_key
from pvvae.workflows.study.spec.variations import RATE

# --- Training FLOPs

FLOPS_FILE = "flops.json"
"""The file in a study's folder that caches the FLOPs of each run by its address."""


class TrainingFlops:
    """What cells cost in FLOPs, as ``pvvae plan`` counts them, and optionally the optimizers'."""

    def __init__(self, folder: Path, *, count_optimizer: bool = False) -> None:
        self._path, self._count_optimizer = folder / FLOPS_FILE, count_optimizer
        stored = read_object(self._path) if self._path.is_file() else {}
        self._known: dict[str, float] = formats.check(stored, self._path)

    def of(self, cell: Trial) -> float | None:
        """The training FLOPs of a complete cell, in which shared runs count once.

        None where a run's config is not one that this version can read.
        """
        suffix = "+optimizer" if self._count_optimizer else ""
        tasks = {task.address + suffix: task for task in cell.runs.values()}
        found = {}
        for name, task in tasks.items():
            if name not in self._known:
                try:
                    found[name] = flops_of(task, count_optimizer=self._count_optimizer)
                except ConfigError:
                    return None
        if found:
            self._known |= found
            write_json(self._path, self._known | formats.stamp(), shared=True)
        return sum(self._known[name] for name in tasks)


def flops_of(task: Task, *, count_optimizer: bool = False) -> float:
    """FLOPs of a complete run's training; 0 if it trains nothing.

    Raises:
        ConfigError: if its config cannot be read.
    """
    if (output := interface_of(task.plain).output) not in NETWORKS:
        return 0.0
    from pvvae.workflows.plan.compute import total_flops
    from stages import program

    _, config = program.load(task.folder / "config.yaml", ())
    return total_flops(config, freeze_encoder=output == "decoder", count_optimizer=count_optimizer)


# --- Remaining time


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
    """The number of steps that a run trains. A branch from a checkpoint runs only its cooldown."""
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


# --- The printed plan


def plan_lines(asked: StudyRequest, *, commands: bool) -> Iterator[str]:
    """The lines of a study's plan. ``commands`` adds each cell, and each run's command."""
    expansion, study = asked.expansion, asked.study
    if not expansion.cells:
        yield f"{study.title}: nothing left to run"
        return
    tasks = expansion.tasks
    done = {address for address, task in tasks.items() if is_done(task)}
    arms = len({tuple(cell.arm.items()) for cell in expansion.cells})
    seeds = len({cell.seed for cell in expansion.cells})
    size = f"{counted(arms, 'cell')} x {counted(seeds, 'seed')}"
    yield f"{study.title}: {size}, {counted(len(tasks), 'run')}"
    if commands:
        yield from _cells(asked, done)
    yield from _stages(asked, done)
    yield from _shared(asked)
    for why in dict.fromkeys(filter(None, (why_another(cell, study) for cell in expansion.cells))):
        yield one_line(f"outdated, so its cells get no scores: {why}")
    left = [task for address, task in tasks.items() if address not in done]
    yield estimate(asked, left, at_once=study.at_once)
    if commands:
        for task in left:
            yield typed(asked.command(task))
        yield f"# then {asked.folder}/index.html"


def explained_config(asked: StudyRequest, name: str) -> str:
    """The config of a stage in the first cell that has it, with the origin of each value.

    Raises:
        ConfigError: if no stage with a config has that name, or is of that kind.
    """
    cells = asked.expansion.cells or asked.whole.cells
    runs = [(cell, task) for cell in cells for task in cell.runs.values() if "stage" in task.plain]
    found = [(cell, task) for cell, task in runs if task.stage == name]
    for cell, task in found or [(cell, task) for cell, task in runs if task.plain["stage"] == name]:
        command = asked.command(task)
        assert isinstance(command, StageCommand)
        if command.sets.get(RATE) == UNCHOSEN:
            rate = {RATE: task.plain["optimizer"]["lr"]}
            swept = Change("derived", "a sweep will choose the rate, starting from this one", rate)
            command = replace(
                command, sets={**command.sets, **rate}, changes=[*command.changes, swept]
            )
        return f"# The stage {task.stage} of the cell {one_line(cell.name)}\n{command.explained()}"
    known = ", ".join(dict.fromkeys(task.stage for _, task in runs)) or "none"
    raise ConfigError(f"--show-config: no stage is called {quoted(name)}; this study has {known}")


def _shared(asked: StudyRequest) -> Iterator[str]:
    """Yield a line for each other study or pipeline, with the number of runs reused from it."""
    for other, addresses in taken(asked.study, asked.expansion).items():
        if addresses:
            yield f"already in {other}: {counted(len(addresses), 'run')}"


def estimate(asked: StudyRequest, left: Sequence[Task], *, at_once: int) -> str:
    """A line with the expected time of the remaining runs, from finished runs of similar size."""
    if not left:
        return "nothing left to run"
    number, tasks = counted(len(left), "run"), asked.whole.tasks
    took = asked.journal.finished()
    finished = [(tasks[address], seconds) for address, seconds in took.items() if address in tasks]
    expected = expected_seconds(left, finished)
    unknown = dict.fromkeys(t.stage for t, each in zip(left, expected, strict=True) if each is None)
    seconds = sum(filter(None, expected))
    if not seconds:
        return f"{number} left; how long is known once the first cell is finished"
    time = hours(max(seconds / at_once, 60))
    if unknown:
        return f"{number} left, about {time} plus the unknown time of {', '.join(unknown)}"
    return f"{number} left, about {time} at the pace of finished ones"


def _cells(asked: StudyRequest, done: set[str]) -> Iterator[str]:
    for cell in asked.expansion.cells:
        left = sum(task.address not in done for task in cell.runs.values())
        state = f"{left} of {counted(len(cell.runs), 'run')} left" if left else "finished"
        yield f"  {cell.name}: {state}"


def _stages(asked: StudyRequest, done: set[str]) -> Iterator[str]:
    """Yield a line for each stage, counting its runs, the cells sharing them, and finished runs."""
    expansion, study = asked.expansion, asked.study
    serves = Counter(stage for cell in expansion.cells for stage in cell.runs)
    runs: dict[str, list[str]] = {}
    for address, task in expansion.tasks.items():
        runs.setdefault(task.stage, []).append(address)
    for stage, addresses in runs.items():
        shared = f" for {serves[stage]} cells" if len(addresses) < serves[stage] else ""
        finished = sum(address in done for address in addresses)
        what = study.stages[stage].config or study.stages[stage].command
        number = counted(len(addresses), "run")
        yield f"  {stage}: {number}{shared}, {finished} finished    {what}"
