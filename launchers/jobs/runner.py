"""Running a job graph on this machine, one job at a time or several."""

import os
from abc import ABC, abstractmethod
from collections.abc import Collection, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

from launchers.jobs.graph import Job
from pvvae.accelerator import VISIBLE
from pvvae.run.processes import hold_lifeline

THREADS = "OMP_NUM_THREADS"


class Order:
    """Tracks which job can start next and which never will. Jobs are identified by position."""

    def __init__(self, jobs: Sequence[Job]) -> None:
        self._jobs = jobs
        self.left = [number for number, job in enumerate(jobs) if not job.done]
        self.done = set(range(len(jobs))) - set(self.left)
        self.failed: set[int] = set()

    def take(self, running: Collection[int]) -> int | None:
        """Remove and return the first ready job. None if there is none, or if it must run alone."""
        ready = next((n for n in self.left if self.done.issuperset(self._jobs[n].after)), None)
        if ready is None or (running and any(self._jobs[n].alone for n in (ready, *running))):
            return None
        self.left.remove(ready)
        return ready

    def end(self, number: int, *, failed: bool = False, again: bool = False) -> None:
        """Record a job's end. A failed job is retried with ``again``, or fails its dependents."""
        if not failed:
            self.done.add(number)
        elif again:
            self.left.insert(0, number)
        else:
            self.failed.add(number)
            for other in list(self.left):
                if self.failed.intersection(self._jobs[other].after):
                    self.failed.add(other)
                    self.left.remove(other)


class Runner[T](ABC):
    """Starts each job when it is ready. Subclasses run the jobs and handle their failures."""

    def __init__(self, jobs: Sequence[Job], *, at_once: int = 1, processes: int = 1) -> None:
        self.jobs, self.order = jobs, Order(jobs)
        self.at_once, self.processes = at_once, processes
        self.running: dict[int, dict[str, str]] = {}
        """The environment of each job that is running."""
        # Runs of several processes share all GPUs: DeepSpeed's launcher takes the first ones.
        self._gpus = visible_devices() if at_once > 1 and processes == 1 else []

    @abstractmethod
    def begin(self, number: int) -> T | None:
        """Prepare a job. If this returns a result, the job is not run."""

    @abstractmethod
    def attempt(self, number: int, environment: dict[str, str]) -> T:
        """Run a job; in a thread of its own, if several run at once."""

    @abstractmethod
    def end(self, number: int, result: T, /) -> int:
        """Tell ``order`` how an attempt ended. A status other than 0 stops everything."""

    @property
    def is_stopping(self) -> bool:
        """Whether the running jobs have been asked to save. They are awaited, and no more start."""
        return False

    def run(self) -> int:
        """Run until no job can start; 0, or the status with which ``end`` stopped it."""
        futures: dict[Future[T], int] = {}
        # The lifeline ends first: processes die of that, and the pool waits for them.
        with ThreadPoolExecutor(self.at_once) as pool, hold_lifeline() as lifeline:
            while True:
                has_room = len(futures) < self.at_once and not self.is_stopping
                number = self.order.take(self.running) if has_room else None
                if number is not None:
                    self.running[number] = environment = lifeline | self._share(number)
                    if (result := self.begin(number)) is None and self.at_once > 1:
                        futures[pool.submit(self.attempt, number, environment)] = number
                        continue
                    if result is None:  # signals need the main thread
                        result = self.attempt(number, environment)
                elif futures:
                    first = wait(futures, return_when=FIRST_COMPLETED).done.pop()
                    number, result = futures.pop(first), first.result()
                else:
                    return 0
                del self.running[number]
                if (status := self.end(number, result)) and not (futures and self.is_stopping):
                    return status

    def _share(self, number: int) -> dict[str, str]:
        """Environment that gives a job the least used GPU and its share of the cores."""
        from pvvae.distributed import visible_cores

        used = [environment.get(VISIBLE) for environment in self.running.values()]
        share = {VISIBLE: min(self._gpus, key=used.count)} if len(self._gpus) > 1 else {}
        if self.at_once > 1 and not self.jobs[number].alone and THREADS not in os.environ:
            share[THREADS] = str(max(1, visible_cores() // self.at_once))
        return share


def visible_devices() -> list[str]:
    """GPUs that this process sees, as CUDA_VISIBLE_DEVICES names them."""
    import torch

    number = torch.cuda.device_count()
    named = [name.strip() for name in os.environ.get(VISIBLE, "").split(",") if name.strip()]
    return named[:number] if named else [str(device) for device in range(number)]
