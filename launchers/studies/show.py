"""A study's printed plan, the expected time of its remaining runs, and its training FLOPs."""

import math
import statistics
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from arch import registry
from launchers.closing import counted
from launchers.jobs.command import StageCommand, typed
from launchers.status.runs import hours
from launchers.studies.axes import axis_of
from launchers.studies.networks import equal_of
from launchers.studies.request import UNCHOSEN, StudyRequest, taken
from pvvae import formats
from pvvae.config.layers import Change
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError, one_line, quoted
from pvvae.files import write_json
from pvvae.plan.table import columns
from pvvae.run.declarations import interface_of
from pvvae.run.interface import NETWORKS
from pvvae.study.outcomes import arm_name
from pvvae.study.runs.gathering import is_done
from pvvae.study.runs.network_facts import facts_of, row_facts, vae_run
from pvvae.study.runs.staleness import why_another
from pvvae.study.spec.entries import VIDEOS
from pvvae.study.spec.expansion import Task, Trial
from pvvae.study.spec.law_study import network_key
from pvvae.study.spec.variations import RATE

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
    from pvvae.plan.compute import total_flops
    from stages import program

    with registry.borrowing():
        config = program.stored_config(task.folder)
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
    facts = facts_of(plain.get(key) or {}, key=key)
    parameters = max(facts.parameters, 1) if facts else 1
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


# --- The printed plan

MOST_ROWS = 12
"""The most rows in the table of networks, so that a plan fits on one screen."""


def plan_lines(asked: StudyRequest, *, commands: bool, stages: bool = True) -> Iterator[str]:
    """The lines of a study's plan, without its cost.

    ``commands`` adds each cell, and each run's command. ``stages`` adds a line for each stage.
    """
    expansion, study = asked.expansion, asked.study
    if not (tasks := expansion.tasks):
        yield f"{study.title}: nothing left to run"
        return
    done = {address for address, task in tasks.items() if is_done(task)}
    arms = len({tuple(cell.arm.items()) for cell in expansion.cells})
    seeds = len({cell.seed for cell in expansion.cells})
    size = f"{counted(arms, 'row')} x {counted(seeds, 'seed')}, {counted(len(tasks), 'run')}"
    if asked.is_measuring:
        size = f"{counted(len(tasks), 'short run')} first measure the time of each network's steps"
    yield f"{study.title}: {size}"
    yield from _networks(asked)
    if commands:
        yield from _cells(asked, done)
    if commands or stages:
        yield from _stages(asked, done)
    yield from _shared(asked)
    for why in dict.fromkeys(filter(None, (why_another(cell, study) for cell in expansion.cells))):
        yield one_line(f"outdated, so its rows get no scores: {why}")
    if commands:
        yield from (typed(asked.command(t)) for address, t in tasks.items() if address not in done)
        yield f"# then {asked.folder}/index.html"


def _networks(asked: StudyRequest) -> Iterator[str]:
    """A table of each row's VAE, if the rows differ in their networks."""
    alike = VIDEOS if axis_of(asked.study) == VIDEOS else None  # the subsets cost the same
    cells = {
        arm_name({factor: label for factor, label in cell.arm.items() if factor != alike}): cell
        for cell in asked.expansion.cells or asked.whole.cells
    }
    rows, target = [], None
    if equal_of(asked.study) == "parameters":
        baseline = next(cell for cell in asked.whole.cells if cell.arm == asked.study.arm({}))
        target = row_facts(asked.study, baseline)
    for name, cell in cells.items():
        run, facts = vae_run(asked.study, cell), row_facts(asked.study, cell)
        if run is not None:
            is_open = asked.is_measuring and cell.arm != asked.study.arm({})
            costs = ["-", "-"] if is_open else [_flops(asked, cell), f"{_steps(cell, run):,}"]
            parameters = f"{facts.parameters:,}" if facts else "-"
            if facts and target and facts.parameters != target.parameters:
                parameters += f" ({facts.parameters / target.parameters - 1:+.1%})"
            rows.append([one_line(name), parameters, facts.latent if facts else "-", *costs])
    if rows:
        heads = ["Row", "parameters", "latents", "FLOPs of the VAE", "steps on videos"]
        yield from columns(heads, rows[:MOST_ROWS], least=0).splitlines()
        yield from [f"and {len(rows) - MOST_ROWS} more rows"] * (len(rows) > MOST_ROWS)


def _steps(cell: Trial, run: Task) -> int:
    """The steps of a VAE's run, or of the run before it if it only fine-tunes the decoder."""
    if run.plain["stage"] == "decoder_finetune":
        earlier = [task for task in cell.runs.values() if task.plain.get("stage") == "predictive"]
        run = earlier[-1] if earlier else run
    return int(run.plain["steps"])


def _flops(asked: StudyRequest, cell: Trial) -> str:
    """The FLOPs of all stages that train a row's VAE."""
    stages = [stage for stage, task in cell.runs.items() if "backbone" in task.plain]
    with suppress(Exception):  # a network that only runs on real tensors may still train
        assert asked.flops is not None
        return f"{sum(asked.flops(cell.arm, stage) for stage in stages):.2e}"
    return "-"


def remaining(asked: StudyRequest) -> str:
    """A line with the number of runs that are left, and their expected time."""
    left = [task for task in asked.expansion.tasks.values() if not is_done(task)]
    return estimate(asked, left, at_once=asked.study.at_once)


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
        return f"# The stage {task.stage} of the row {one_line(cell.name)}\n{command.explained()}"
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
        return f"{number} left; the time is estimated once the first runs have finished"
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
        shared = f", used {serves[stage]} times" if len(addresses) < serves[stage] else ""
        finished = sum(address in done for address in addresses)
        what = study.stages[stage].config or study.stages[stage].command
        number = counted(len(addresses), "run")
        yield f"  {stage}: {number}{shared}, {finished} finished    {what}"
