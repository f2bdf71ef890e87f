"""What a study records as it runs: how long each run took, and why one failed.

``journal.jsonl`` gets one line when an attempt begins, and another when it ends by itself or saves
at Slurm's time limit. A killed attempt has only the first, and a truncated line is ignored. Jobs on
several machines append to the file under a lock, if the file system supports locks.
"""

import json
import os
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import IO, Any

from pvvae import formats
from pvvae.files import raise_if_unwritable
from pvvae.run.locks import lock

JOURNAL = "journal.jsonl"
BEGAN = "began"
"""The key that marks the start of an attempt in the journal; its value is the run's address."""
PLANNED = "planned"
"""The key of a line that lists the folders of all runs, relative to the study's folder."""
ROWS, SUPERSEDED = "rows", "superseded"
"""The keys of a line that says which rows use each of those folders, and which ones none uses."""


@dataclass(frozen=True, kw_only=True)
class Attempt:
    """One ended attempt at a run, stored as one line of the journal."""

    address: str
    stage: str
    run: str
    seconds: float
    machine: str
    failed: str = ""
    """The reason for its failure; empty if it did not fail."""
    stopped: bool = False
    """Whether it was asked to stop, and the run goes on in another attempt."""


class Journal:
    """The log of a study's attempts at its runs, oldest first."""

    def __init__(
        self, folder: Path, *, shared: Mapping[Path, Collection[str]] | None = None
    ) -> None:
        """Read the existing journals.

        Args:
            folder: the study's folder.
            shared: folders of other studies, and addresses of the runs that are taken from them:
                only the lines about those runs are read from their journals.
        """
        self._path = folder / JOURNAL
        self._attempts: dict[str, list[Attempt]] = {}
        self._open: set[str] = set()  # addresses whose last attempt has not ended
        self._cut: set[str] = set()  # those of which an earlier one never did
        self.planned: list[Path] = []
        """The folders of the runs that the study's latest command has planned."""
        self.rows: dict[Path, list[str]] = {}
        """The names of the rows that use each run of that plan. Earlier releases stored none."""
        self.superseded: list[Path] = []
        """The runs of sweeps that no row used then. A sweep may since have added others."""
        for line in _lines(self._path):
            self._read(line)
        for other, addresses in (shared or {}).items():
            for line in _lines(other / JOURNAL):
                if line.get(BEGAN, line.get("address")) in addresses:
                    self._read(line)

    def plan(self, runs: Iterable[Path]) -> None:
        """Record the runs of the whole study, unless they are those that are already known."""
        folder = self._path.parent
        names = sorted({os.path.relpath(run, folder) for run in runs})
        if (planned := [folder / name for name in names]) != self.planned:
            self.planned = planned
            self._write({PLANNED: names})

    def name_rows(self, uses: Iterable[tuple[Path, str]], *, swept: Iterable[Path] = ()) -> None:
        """Record which row uses which run, and which of the runs ``swept`` none does."""
        folder, names = self._path.parent, dict[str, list[str]]()
        for run, row in dict.fromkeys(uses):
            names.setdefault(os.path.relpath(run, folder), []).append(row)
        if (rows := {folder / run: one for run, one in names.items()}) != self.rows:
            self.rows = rows
            self.superseded = sorted(run for run in swept if run not in rows)
            unused = [str(run.relative_to(folder)) for run in self.superseded]
            self._write({ROWS: names, SUPERSEDED: unused})

    def begin(self, address: str) -> None:
        """Record the start of an attempt at a run, in memory and on disk."""
        self._begin(address)
        self._write({BEGAN: address})

    def add(self, attempt: Attempt) -> None:
        """Record an attempt that has ended, in memory and on disk."""
        self._keep(attempt)
        self._write(asdict(attempt))

    def _write(self, line: Mapping[str, Any]) -> None:
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            with self._path.open("ab+") as file:
                with suppress(OSError):  # some network disks have no locks
                    lock(file, wait=True)
                text = json.dumps({**line, **formats.stamp()}) + "\n"
                file.write(("" if _whole(file) else "\n").encode() + text.encode())
        except OSError as error:
            raise_if_unwritable(error, self._path)
            raise

    def failed(self, address: str) -> str:
        """Why the last attempt at a run failed; nothing if it did not."""
        attempts = self._attempts.get(address)
        return attempts[-1].failed if attempts else ""

    def seconds(self, address: str) -> float:
        """Seconds that all attempts at a run took; 0 where they are not known, as after a kill."""
        if address in self._open | self._cut:
            return 0.0
        return sum(attempt.seconds for attempt in self._attempts.get(address, []))

    def machine(self, addresses: Sequence[str]) -> str:
        """The machines that these runs were executed on; empty if unknown."""
        found = [a.machine for address in addresses for a in self._attempts.get(address, [])]
        return "; ".join(dict.fromkeys(found))

    def failures(self) -> list[Attempt]:
        """The last attempts at runs that failed, unless another has begun since."""
        last = (all_[-1] for address, all_ in self._attempts.items() if address not in self._open)
        return [attempt for attempt in last if attempt.failed]

    def finished(self) -> dict[str, float]:
        """Seconds of the runs that came to their end, by address, where they are known."""
        return {
            address: total
            for address, attempts in self._attempts.items()
            if (total := self.seconds(address))
            and not (attempts[-1].failed or attempts[-1].stopped)
        }

    def pace(self) -> dict[str, float]:
        """The mean duration of a finished run in seconds, by stage."""
        done: dict[str, list[float]] = {}
        for address, total in self.finished().items():
            done.setdefault(self._attempts[address][-1].stage, []).append(total)
        return {stage: sum(seconds) / len(seconds) for stage, seconds in done.items()}

    def _read(self, line: dict[str, Any]) -> None:
        if isinstance(line.get(PLANNED), list):
            self.planned = [self._path.parent / str(name) for name in line[PLANNED]]
        if isinstance(line.get(ROWS), dict):
            self.rows = {self._path.parent / run: list(one) for run, one in line[ROWS].items()}
            self.superseded = [self._path.parent / run for run in line.get(SUPERSEDED, ())]
        if BEGAN in line:
            self._begin(line[BEGAN])
            return
        with suppress(TypeError):  # not a whole attempt
            self._keep(Attempt(**line))

    def _begin(self, address: str) -> None:
        if address in self._open:
            self._cut.add(address)
        self._open.add(address)

    def _keep(self, attempt: Attempt) -> None:
        self._open.discard(attempt.address)
        self._attempts.setdefault(attempt.address, []).append(attempt)


def _lines(path: Path) -> Iterator[dict[str, Any]]:
    """Parse the lines of a journal, skipping truncated ones."""
    for line in path.read_text().splitlines() if path.is_file() else []:
        try:
            found = json.loads(line)
        except ValueError:  # cut by a kill
            continue
        if isinstance(found, dict):
            yield formats.check(found, path)


def _whole(file: IO[bytes]) -> bool:
    """Whether the last line is complete; text appended to a truncated line would be lost."""
    if file.seek(0, os.SEEK_END) == 0:
        return True
    file.seek(-1, os.SEEK_END)
    return file.read(1) == b"\n"
