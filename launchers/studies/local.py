"""Running a study on this machine: each run by its own command, so a kill loses nothing."""

import errno
import os
import shutil
import sys
import time
from dataclasses import replace

from launchers.jobs.runner import Runner
from launchers.studies.attempt import ENDED, MISTAKE, Ended, attempt, machine
from launchers.studies.jobs import StudyGraph
from launchers.studies.request import StudyRequest
from launchers.studies.show import TrainingFlops, estimate
from pvvae.config import apply_values
from pvvae.errors import ConfigError
from pvvae.files import NOTHING
from pvvae.run.processes import lock_folder
from pvvae.run.signals import saving_at_signals
from pvvae.study.runs.gathering import settle
from pvvae.study.runs.journal import Attempt
from pvvae.study.runs.kept_rows import arch_variables
from pvvae.study.runs.rate_choice import DIVERGED, choose, further_run, stored_choice
from pvvae.study.spec.expansion import Task, Trial
from pvvae.study.spec.variations import RATE, Sweep, scaled_rate


def run_study(asked: StudyRequest, *, at_once: int, processes: int) -> int:
    """Run the unfinished runs, and write each cell's outcome as soon as it is complete.

    Args:
        asked: the study.
        at_once: the maximum number of concurrent runs.
        processes: the number of processes of each run.

    Returns:
        0, 1 if a cell failed, or the status of a run that was ended from outside.

    Raises:
        ConfigError: if the study is run elsewhere too, or a stage does not give a measure.
    """
    with lock_folder(asked.folder):
        return _Runner(asked, at_once=at_once, processes=processes).run()


class _Runner(Runner[Ended]):
    """Retries a failed run and then gives it up. The other runs continue."""

    def __init__(self, asked: StudyRequest, *, at_once: int, processes: int) -> None:
        jobs = StudyGraph.of(asked).jobs[: len(asked.expansion.tasks)]  # without the report
        self._jobs = jobs
        super().__init__(jobs, at_once=at_once, processes=processes)
        self._asked, self._machine = asked, machine()
        self._flops = TrainingFlops(asked.folder, count_optimizer=asked.study.count_optimizer)
        self._tasks = list(asked.expansion.tasks.values())
        self._swept = {a for task in self._tasks if task.sweep for a in task.sweep.addresses}
        self._tries: dict[str, int] = {}
        self._open = list(asked.expansion.cells)
        self._failed = 0  # cells
        self._began = time.monotonic()

    def run(self) -> int:
        self._settle_cells()
        self._extend_sweeps()
        with saving_at_signals() as self._request:
            return self._request.status(super().run() or int(self._has_failed))

    @property
    def _has_failed(self) -> bool:
        return bool(self._failed or (self._asked.is_measuring and self.order.failed))

    @property
    def is_stopping(self) -> bool:
        return self._request.file.exists()

    def begin(self, number: int) -> Ended | None:
        task = self._tasks[number]
        self._asked.check_unchanged(task)
        if why := self._choose_rate(task):
            return Ended(task=task, seconds=0.0, status=MISTAKE, failed=why)
        self._asked.journal.begin(task.address)
        return None

    def attempt(self, number: int, environment: dict[str, str]) -> Ended:
        task = self._tasks[number]
        environment = environment | arch_variables(task.sets)
        return attempt(task, self._asked, processes=self.processes, environment=environment)

    def _choose_rate(self, task: Task) -> str:
        """Choose the run's learning rate if its sweep has none yet. Returns any error's text."""
        if task.sweep is None or stored_choice(task.sweep) is not None:
            return ""
        try:
            choice = choose(task.sweep, self._asked.journal)
        except ConfigError as error:
            return str(error)
        _say(f"{task.name}: takes the learning rate {scaled_rate(choice.rate, task.rate_times):g}")
        return ""

    def _extend_sweeps(self) -> None:
        """Add the further run that each sweep needs, and let the runs that take its rate wait."""
        waiting: dict[Sweep, list[int]] = {}
        for number in self.order.left:
            if (sweep := self._tasks[number].sweep) and self._tasks[number].before:
                waiting.setdefault(sweep, []).append(number)
        for sweep, numbers in waiting.items():
            run = further_run(sweep, self._asked.journal)
            if run is None or run.address in self._swept:
                continue
            like, new = self._tasks[numbers[0]].before[-1], len(self._tasks)
            rate = {RATE: run.rate}
            task = replace(like, address=run.address, folder=run.folder, sets={**like.sets, **rate})
            task = replace(task, plain=apply_values(like.plain, rate))
            _say(f"{task.name}: is added, because its sweep's best rate may lie beyond the others")
            self._jobs.append(replace(self._jobs[self._tasks.index(like)], folder=run.folder))
            self._tasks.append(task)
            self._swept.add(run.address)
            self.order.left.insert(0, new)
            for number in numbers:
                job = self._jobs[number]
                self._jobs[number] = replace(job, after=(*job.after, new))

    def end(self, number: int, ended: Ended) -> int:
        task = ended.task
        if ended.status in ENDED or (ended.status and self._request.number):
            _say(f"{task.name}: stopped; run the same command again to continue")
            return ended.status
        if ended.failed and self._is_disk_full(ended):
            _say(
                f"{task.name}: the disk is full, so no other run is started; free some space, and "
                "run the same command again to continue"
            )
            return MISTAKE
        self._asked.journal.add(
            Attempt(
                address=task.address,
                stage=task.stage,
                run=str(task.folder),
                seconds=round(ended.seconds, 1),
                machine=self._machine,
                failed=ended.failed,
            )
        )
        tries = self._tries[task.address] = self._tries.get(task.address, 0) + 1
        again = tries <= self._asked.study.retries and ended.status != MISTAKE
        is_result = task.address in self._swept and ended.failed.startswith(DIVERGED)
        # The runs that wait for a further one begin all the same, and record why they have no rate.
        is_over = is_result or not (again or task.address in self._asked.expansion.tasks)
        self.order.end(number, failed=bool(ended.failed) and not is_over, again=again)
        self._extend_sweeps()
        if ended.failed and not is_result:
            _say(f"{task.name}: failed{', tried again' if again else ''}: {ended.failed}")
        if is_result:
            _say(f"{task.name}: diverged, so the sweep chooses among its other rates")
        self._settle_cells()
        if not ended.failed:
            self._report(ended)
        return 0

    def _is_disk_full(self, ended: Ended) -> bool:
        """Whether a run failed for lack of space. It may not even have been able to say so."""
        phrases = ("the disk is full", os.strerror(errno.ENOSPC), os.strerror(errno.EDQUOT))
        place = next(filter(os.path.isdir, (ended.task.folder, self._asked.folder)))
        is_said = any(phrase in ended.failed for phrase in phrases)
        return is_said or shutil.disk_usage(place).free < NOTHING

    def _settle_cells(self) -> None:
        """Write the outcomes of the cells whose runs have all ended."""
        done = {self._tasks[number].address for number in self.order.done}
        failed = {self._tasks[number].address for number in self.order.failed}
        for cell in list(self._open):
            addresses = {task.address for task in cell.runs.values()}
            if addresses & failed or addresses <= done:
                self._open.remove(cell)
                self._settle(cell)

    def _settle(self, cell: Trial) -> None:
        outcome = settle(self._asked.study, cell, self._asked.journal, flops=self._flops.of)
        if outcome is not None and outcome.failed:
            self._failed += 1
            _say(f"row {cell.name}: {outcome.failed}")

    def _report(self, ended: Ended) -> None:
        cells = len(self._asked.expansion.cells)
        minutes = (time.monotonic() - self._began) / 60
        left = [self._tasks[number] for number in (*self.order.left, *self.running)]
        runs = f"{len(self.order.done)}/{len(self._tasks)} runs"
        print(
            f"[{runs}, {cells - len(self._open)}/{cells} outcomes, "
            f"{minutes:.1f} min] {ended.task.name}: {ended.seconds:.0f} s; "
            f"{estimate(self._asked, left, at_once=self.at_once)}",
            flush=True,
        )


def _say(text: str) -> None:
    print(f"pvvae: {text}", file=sys.stderr, flush=True)
