"""The batch half of a Slurm job: one run on all its nodes, queued again until it is finished.

``launchers/slurm.sbatch`` turns into this program, so it gets the batch shell's signals. What
counts is what is in the run folder: a launcher that a signal ends may well say 0.
"""

import argparse
import math
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path
from types import FrameType
from typing import Any

from arch.ranges import Positive
from launchers.arguments import number
from launchers.jobs.local import UNFINISHED, exit_status
from launchers.shipped_configs import config_named
from launchers.slurm.client import patiently, requeue
from launchers.slurm.nodes import (
    MOST_EXCLUDED,
    REPEATED,
    avoided,
    count_step_gpus,
    current_job,
    examine_nodes,
    excluding,
    failed_first,
    first_status,
    forget_inherited_array,
    job_nodes,
    launch_command,
    node_environment,
    not_yet_avoided,
    note_failed,
    others_suffice,
    processes_per_node,
    settle_allocation,
    srun_words,
    start_step,
    step_environment,
)
from launchers.slurm.queue import DESK, NOTES, claim, is_ended, note_end, noting_end
from launchers.studies.attempt import MISTAKE, ArrayTask, read_array_task
from launchers.tuning.group import Group
from pvvae.accelerator import refusing_old_driver, settle_accelerator
from pvvae.config import read_overrides
from pvvae.config.deepspeed_file import add_deepspeed_options, with_deepspeed_option
from pvvae.config.overrides import write_override
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.outages import OUTAGE, OutageError, naming_outages
from pvvae.run.folder import checkpoint_folders, is_finished
from pvvae.run.own_code import running
from pvvae.run.processes import STOP_FILE_VARIABLE, STOPPED, lock_folder
from pvvae.run.resume import check_same_config, is_done
from pvvae.study.spec.variations import Sweep

RETRIES = 1
"""How often an attempt that saved nothing new is repeated. Ours: the same as in a study."""
OUTAGE_RETRIES = 12
"""The same after an outage. Ours: with their waits, these attempts outlast one of two hours."""
MOST_RESTARTS = 100
"""The restarts, for any reason, after which a job that cannot even count its attempts on the disk
gives up. Ours: Slurm delays each by two minutes, and few runs meet 40 time limits."""
GRACE = 270
"""Seconds that a run has to save after Slurm's signal, before the job is requeued anyway. The
signal comes 300 to 360 seconds before the limit (Slurm may be early, but not late), and the rest is
for requeueing. A run saves after its current step."""
TASKS = "--tasks"
"""Replaces the usual arguments with a file that has a line for each task of a study's array."""


class OutOfTimeError(Exception):
    """The run has not saved in time."""


def main(words: Sequence[str] | None = None) -> int:
    """Return 0 if the run is finished, 2 for a user error, and otherwise the run's exit status."""
    parser = argparse.ArgumentParser(prog="launchers/slurm.sbatch", description=__doc__)
    parser.add_argument("config", type=config_named, help="a YAML file that names a stage")
    parser.add_argument("overrides", nargs="*", metavar="key.path=value")
    parser.add_argument("--measure", action="store_true", help="`pvvae plan --measure`; no run")
    parser.add_argument("--minutes", type=number(Positive), help="with --measure")
    parser.add_argument("--out", type=Path, help="with --measure")
    add_deepspeed_options(parser)
    given = sys.argv[1:] if words is None else list(words)
    settle_accelerator()
    forget_inherited_array()
    try:
        with refusing_old_driver(), naming_outages(), _noting_end():
            if given[:1] == [TASKS]:
                return _array_task(read_array_task(Path(given[1])))
            arguments = parser.parse_intermixed_args(given)
            arguments.overrides = with_deepspeed_option(arguments)
            if arguments.measure:
                return _measure(arguments)
            return _job(arguments.config, arguments.overrides)
    except ConfigError as error:
        return _say(str(error), MISTAKE)
    except OutageError as error:
        _say(str(error), OUTAGE)
        may = int(os.environ.get("SLURM_RESTART_COUNT", 0)) < MOST_RESTARTS
        if may and "SLURM_JOB_ID" in os.environ and not is_ended(job := current_job()):
            return _again(None, job, OUTAGE)
        return OUTAGE


def _noting_end() -> AbstractContextManager[None]:
    return noting_end(current_job()) if NOTES in os.environ else nullcontext()


def _measure(arguments: argparse.Namespace) -> int:
    from launchers.tuning.choice import measure_into_file

    current_job()  # raises outside a Slurm job
    nodes = job_nodes()
    count_step_gpus(srun_words(nodes))
    group, out, minutes = _group(nodes), arguments.out, arguments.minutes
    measure_into_file(arguments.config, arguments.overrides, group, out=out, minutes=minutes)
    return 0


def _array_task(task: ArrayTask) -> int:
    """Run a study's task: a stage like any other job, and a command directly on this node."""
    os.environ.update(task.variables)
    if task.done:
        status = _say(f"{task.run}: finished already", 0)
    else:
        task.check_needs()
        _extend(task, task.sweep, patience=math.inf)
        status = task.give() if task.config is None else _job(task.write_config(), [], task)
    _extend(task, task.part_of, patience=0)
    return status


def _extend(task: ArrayTask, sweep: Sweep | None, *, patience: float) -> None:
    """Make the further runs of a sweep in this job, unless another one does.

    The job that ends a grid makes them, while those that need the rate still wait in the queue. If
    it was cancelled, the first of those makes them, and the others wait ``patience`` seconds.
    """
    if sweep is None or task.further(sweep) is None:
        return
    file, tried = Path(sweep.file), set[str]()
    # A run's mistake is in the journal, and the choice of a rate says which run is missing.
    with suppress(ConfigError), lock_folder(file.with_name(f".{file.stem}"), patience=patience):
        while (further := task.further(sweep)) and further.address not in tried:
            tried.add(further.address)
            _say(f"{further.run}: is added, because the best rate may lie beyond the others", 0)
            _job(further.write_config(), [], further)


def _job(path: Path, overrides: Sequence[str], task: ArrayTask | None = None) -> int:
    with ExitStack() as stack:
        with _noting_mistake(task):
            stack.enter_context(running(path, read_overrides(overrides)))
        return _attempt(path, overrides, task)


@contextmanager
def _noting_mistake(task: ArrayTask | None) -> Iterator[None]:
    try:
        with naming_outages():
            yield
    except ConfigError as error:
        if task is not None:
            task.note(MISTAKE, seconds=0.0, why=str(error))
        raise


def _attempt(path: Path, overrides: Sequence[str], task: ArrayTask | None) -> int:
    job = current_job()
    nodes = job_nodes()
    count_step_gpus(srun_words(nodes))
    run, plain = _checked_run(path, overrides, task, nodes=len(nodes))
    if is_done(run, plain):
        return _say(f"{run}: finished already", 0)
    claim(run, job)
    stop_file = Path(node_environment(run)[STOP_FILE_VARIABLE])
    stop_file.unlink(missing_ok=True)
    began = time.monotonic()
    signal.signal(
        signal.SIGUSR2, lambda _number, _frame: stop_file.touch()
    )  # the limit may be near
    wrong = examine_nodes(nodes, srun_words(nodes), _doctor_words(path, overrides, nodes), run)
    if wrong := not_yet_avoided(run, wrong):
        for node, why in wrong.items():
            _say(f"{node} is not right: {why}", 0)
        if _may_exclude(run, tuple(wrong)):
            return _again(run, job, STOPPED, without=tuple(wrong))
    Path(node_environment(run)["PVVAE_FAILED"]).unlink(missing_ok=True)
    if plain.get("tuning"):
        overrides = [*overrides, *_tuned(path, overrides, nodes, task)]
    if task is not None:
        task.begin()
    try:
        status = _launch(
            launch_command(path, overrides, nodes, run=run), stop_file, node_environment(run)
        )
        # srun returns the highest status, which is that of the nodes that it has ended itself.
        status = first_status(run) or status
    except OutOfTimeError:
        status = STOPPED
    status = 0 if is_finished(run) else status or UNFINISHED
    ended = status not in (0, MISTAKE) and is_ended(job)
    retries = OUTAGE_RETRIES if status == OUTAGE else RETRIES if task is None else task.retries
    # A mistake was said in one line; another try would say it again.
    may = status not in (0, MISTAKE) and not ended
    failing = _failing(run) if may else ()
    again = may and (bool(failing) or _may_try(run, job, status, retries))
    if task is not None:
        stopped = ended or (again and status in (STOPPED, OUTAGE))
        task.note(status, seconds=time.monotonic() - began, stopped=stopped)
    return _again(run, job, status, without=failing) if again else status


def _group(nodes: Sequence[str]) -> Group:
    """The process group for a speed measurement, with the same layout as the training run."""
    environment, each = step_environment({}), processes_per_node()
    return Group(processes=each, nodes=len(nodes), srun=srun_words(nodes), environment=environment)


def _tuned(
    path: Path, overrides: Sequence[str], nodes: Sequence[str], task: ArrayTask | None
) -> list[str]:
    """The overrides that ``tune=true`` has chosen for the run, measured now if they are new."""
    from launchers.tuning.choice import tuned
    from stages import program

    with _noting_mistake(task):
        sets = tuned(program.resume(path, read_overrides(overrides)).config, _group(nodes))
    return [write_override(key, value) for key, value in sets.items()]


def _failing(run: Path) -> tuple[str, ...]:
    """The node to exclude, if any: one that has repeatedly failed first and is not yet excluded."""
    node = failed_first(run, but=(STOPPED, MISTAKE))
    if node is None or note_failed(run, node) < REPEATED or not not_yet_avoided(run, {node: ""}):
        return ()
    if not _may_exclude(run, (node,)):
        return ()
    _say(f"{node} was the first to fail, {REPEATED} times", 0)
    return (node,)


def _may_exclude(run: Path, nodes: Sequence[str]) -> bool:
    """Whether to exclude these nodes; if not, the log says why."""
    most = max(MOST_EXCLUDED, len(job_nodes()))
    if len({*avoided(run), *nodes}) > most:
        why = f"a run excludes at most {most} nodes (delete {run / DESK / 'avoided'} to reset)"
    elif not others_suffice(run, nodes):
        why = "the partition has too few other nodes"
    else:
        return True
    _say(f"keeping {', '.join(nodes)}: {why}", 0)
    return False


def _checked_run(
    path: Path, overrides: Sequence[str], task: ArrayTask | None, *, nodes: int
) -> tuple[Path, dict[str, Any]]:
    """Check a config against its run folder and this job; return the folder and the config."""
    from stages import program

    with _noting_mistake(task):
        config = program.resume(path, read_overrides(overrides)).config
        plain = program.resolved(config)
        check_same_config(Path(config.run), plain, config)
        settle_allocation(plain["stage"], config, nodes=nodes)
    return Path(config.run), plain


def _doctor_words(path: Path, overrides: Sequence[str], nodes: Sequence[str]) -> list[str]:
    """The doctor's arguments. The plan is skipped, since it is slow and was made before."""
    number = ["--processes", str(processes_per_node()), "--nodes", str(len(nodes)), "--no-plan"]
    return [str(path), *overrides, *number]


def _launch(command: Sequence[str], stop_file: Path, more: Mapping[str, str]) -> int:
    """Run the command to its end. Slurm's signal creates ``stop_file``, so the run saves.

    So does SIGTERM, as from scancel. It takes its usual course once the command has ended.

    Raises:
        OutOfTimeError: if the run goes on all the same.
    """

    def ask(_number: int, _frame: FrameType | None) -> None:
        stop_file.touch()
        signal.alarm(GRACE)

    def late(_number: int, _frame: FrameType | None) -> None:
        raise OutOfTimeError

    def cancel(_number: int, _frame: FrameType | None) -> None:
        cancelled.set()
        stop_file.touch()
        if NOTES in os.environ:  # Slurm may kill this program before the run has saved
            note_end(current_job())

    cancelled = threading.Event()
    signal.signal(signal.SIGALRM, late)
    signal.signal(signal.SIGUSR2, ask)  # first of all: it may come at any moment
    process = start_step(command, more)
    before = signal.signal(signal.SIGTERM, cancel)
    try:
        return exit_status(process.wait())
    finally:
        signal.alarm(0)
        process.terminate()  # if it is out of time
        signal.signal(signal.SIGTERM, before)
        if cancelled.is_set():
            signal.raise_signal(signal.SIGTERM)


def _may_try(run: Path, job: str, status: int, retries: int) -> bool:
    """Record this attempt, and allow another unless too many have saved nothing new."""
    # Outages are counted apart, so that they do not use up the retry of a crash.
    note = run / DESK / ("outages" if status == OUTAGE else "ended")
    now = f"{job}: {_saved_so_far(run)}"
    before = note.read_text().splitlines() if note.is_file() else []
    vain = [line for line in before if line == now]
    write_text(note, "".join(f"{line}\n" for line in [*vain, now]))
    # A time limit is no failure, whatever the number of retries, if something was saved.
    if len(vain) < (max(1, retries) if status == STOPPED else retries):
        return True
    times = f", as {len(vain)} times before, with nothing new saved" if vain else ""
    _say(
        f"{run}: the run ended with status {status}{times}; see above. Submit the job again "
        "to continue",
        status,
    )
    return False


def _again(run: Path | None, job: str, status: int, *, without: Sequence[str] = ()) -> int:
    """Queue the job again, to run on other nodes than ``without``."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)  # Slurm sends it before nodes are excluded
    with excluding(job, without, run) if run and without else nullcontext():
        patiently(lambda: requeue(job))
    if without:
        _say(f"excluded {', '.join(without)}; to undo: scontrol update jobid={job} ExcNodeList=", 0)
    _say(f"{f'{run}: ' if run else ''}queued again as job {job}", 0)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    time.sleep(GRACE)  # Slurm ends this program meanwhile
    return status


def _saved_so_far(run: Path) -> str:
    """What a run has saved: its newest checkpoint, and how many results."""
    saved = checkpoint_folders(run / "checkpoints")
    newest = saved[-1].name if saved else "none"
    files = (path.relative_to(run) for path in run.rglob("*") if path.is_file())
    results = [p for p in files if p.parts[0] not in ("checkpoints", "samples", "wandb")]
    return f"{newest} {sum(not p.parts[0].startswith('.') for p in results)}"


def _say(text: str, status: int) -> int:
    print(f"pvvae: {text}", file=sys.stderr, flush=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
