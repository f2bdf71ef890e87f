"""Printing a study's plan: cells, shared runs, expected time, commands."""

from collections import Counter
from collections.abc import Iterator, Sequence

from launchers.closing import counted
from launchers.machines.command import typed
from launchers.run_status import hours
from launchers.studies.request import StudyRequest, taken
from launchers.studies.time_left import expected_seconds
from pvvae.errors import one_line
from pvvae.workflows.study.runs.gathering import is_done
from pvvae.workflows.study.runs.staleness import why_another
from pvvae.workflows.study.spec.expansion import Task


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


def _shared(asked: StudyRequest) -> Iterator[str]:
    """What other studies have run already."""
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
    """One line a stage: how many runs serve how many cells."""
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
