"""A pool of local worker processes; a crash costs one job, never the others."""

import signal
import traceback
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import islice
from multiprocessing import connection, get_context
from typing import Any

from pvvae.errors import ConfigError
from pvvae.outages import outage_behind
from pvvae.run.processes import end_with_parent

type WorkUnit[J, R] = Callable[[J, Callable[[int], None]], R]
"""A function that does one job, and may report its progress through its second argument."""


def _again[J](job: J, at: int, status: int) -> J:
    """Retry the job unchanged."""
    return job


def work_off[J, R](
    jobs: Iterable[J],
    work: WorkUnit[J, R],
    *,
    processes: int,
    heard: Callable[[J, int], None] = lambda job, at: None,
    after_death: Callable[[J, int, int], J] = _again,
) -> Iterator[tuple[J, R]]:
    """Yield each job with its result, in the order in which they finish.

    The workers exit when this process does, and when the iterator is closed.

    Args:
        jobs: taken one by one, when a process is free.
        work: called with a job and a function that reports its progress to ``heard``.
        processes: the number of workers; 0 does all work in this process.
        heard: called in this process with a job and its reported progress.
        after_death: takes a job whose worker died, its last progress and the exit status (minus
            the signal), and returns the job to do instead.

    Raises:
        Exception: whatever ``work`` raises.
    """
    if not processes:
        for job in jobs:
            yield job, work(job, partial(heard, job))
        return
    waiting = iter(jobs)
    busy: dict[Any, tuple[_Worker, Any, int]] = {}
    idle = [_Worker(work) for _ in range(processes)]
    try:
        while True:
            for job in islice(waiting, len(idle)):
                worker = idle.pop()
                worker.pipe.send(job)
                busy[worker.pipe] = worker, job, 0
            if not busy:
                return
            for pipe in connection.wait(list(busy)):
                worker, job, at = busy.pop(pipe)
                try:
                    kind, value = worker.pipe.recv()
                except EOFError, OSError:
                    job = after_death(job, at, worker.end())
                    worker = _Worker(work)
                    worker.pipe.send(job)
                    busy[worker.pipe] = worker, job, 0
                    continue
                if kind == "at":
                    busy[pipe] = worker, job, value
                    heard(job, value)
                    continue
                idle.append(worker)
                if kind == "failed":
                    raise value
                yield job, value
    finally:
        for worker in [*idle, *(worker for worker, _, _ in busy.values())]:
            worker.end()


class _Worker:
    """A process that waits for jobs."""

    def __init__(self, work: WorkUnit[Any, Any]) -> None:
        # Forked: it has the parent's modules at once, where starting Python anew takes seconds.
        context = get_context("fork")
        self.pipe, theirs = context.Pipe()
        self._process = context.Process(target=_serve, args=(theirs, work), daemon=True)
        self._process.start()
        theirs.close()  # so that the end of the process is the end of the pipe

    def end(self) -> int:
        """Kill the process if it is still running, and return its exit status."""
        self._process.kill()
        self._process.join()
        self.pipe.close()
        return self._process.exitcode or 0


def _serve(pipe: Any, work: WorkUnit[Any, Any]) -> None:
    """Do jobs until the parent is gone."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C reaches all; the parent says what follows
    end_with_parent()
    while True:
        job = pipe.recv()
        try:
            answer = "done", work(job, lambda at: pipe.send(("at", at)))
        except Exception as error:
            if not isinstance(error, ConfigError | OSError):
                error.add_note(traceback.format_exc())  # where it was is lost on the way
            answer = "failed", outage_behind(error) or error
        pipe.send(answer)
