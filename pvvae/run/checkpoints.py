"""Writing and reading checkpoints, safe against a kill at any moment.

A checkpoint is written under a temporary name and renamed when it is complete. So every folder
called ``step_`` and eight digits was written in full, and its manifest lists its files. Folders
with other names are never read, counted or removed.
"""

import itertools
import json
import math
import os
import re
import shutil
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae import distributed, formats
from pvvae.config.reading import file_digest, read_object
from pvvae.distributed.collectives import alive
from pvvae.errors import ConfigError
from pvvae.files import is_folder, names_in, raise_if_unwritable, size_of
from pvvae.outages import OutageError, given_up, passing_fault, waited, waiting
from pvvae.run.completeness import CHECKPOINT, MANIFEST, missing_part
from pvvae.run.folder import ABANDONED, checkpoint_folders, step_of_folder
from pvvae.run.readers import is_needed

# --- The manifest


def read_manifest(path: Path) -> dict[str, Any] | None:
    """The manifest of the checkpoint ``path``; None if there is none that can be read."""
    try:
        manifest = formats.check(read_object(path / MANIFEST), path / MANIFEST)
    except formats.NewerFormatError:
        raise  # taken for damage, it would be skipped and then overwritten
    except ConfigError:
        return None
    return manifest if _is_manifest(manifest) else None


@waiting
def write_manifest(path: Path, manifest: dict[str, Any]) -> None:
    """Write the manifest of the checkpoint ``path``, and flush it to disk."""
    with (path / MANIFEST).open("w") as file:
        json.dump(manifest | formats.stamp(), file, indent=1)
        file.flush()
        os.fsync(file.fileno())


def description(path: Path) -> list[Any]:
    """Flush a file to disk, and return its size and SHA-256."""
    with path.open("rb") as file:
        os.fsync(file.fileno())
        return [path.stat().st_size, file_digest(path)]


def damage(path: Path) -> str | None:
    """How the checkpoint ``path`` differs from its manifest; None if it does not."""
    manifest = read_manifest(path)
    if manifest is None:
        return f"no readable {MANIFEST}"
    if manifest["step"] != step_of_folder(path):
        return f"its {MANIFEST} is of step {manifest['step']}"
    if (known := _verified.get(path.resolve())) and known == _stamps(path):
        return None
    for name, (size, digest) in manifest["files"].items():
        part = path / name
        if (found := size_of(part)) is None:
            return f"{name} is missing"
        if found != size or file_digest(part) != digest:
            return f"{name} is not what was written"
        alive()
    return None


_verified: dict[Path, list[tuple[str, int, int]]] = {}
"""The checkpoints that :func:`verify_once` has found sound, with the stamps of their files."""


def verify_once(path: Path) -> bool:
    """Hash a checkpoint, or a run's newest, on the main process for all; a collective call.

    Until one of its files changes, no process hashes it again.

    Returns:
        Whether there is a sound one. Whoever loads it reports any damage.
    """

    def verify() -> dict[Path, list[tuple[str, int, int]]]:
        is_one = CHECKPOINT.fullmatch(path.name)
        for one in [path] if is_one else reversed(checkpoint_folders(path / "checkpoints")):
            if damage(one) is None:
                return {one.resolve(): _stamps(one)}
        return {}

    found = distributed.from_main(verify)
    _verified.update(found)
    return bool(found)


def _stamps(path: Path) -> list[tuple[str, int, int]]:
    files = ((str(p.relative_to(path)), p.stat()) for p in path.rglob("*") if p.is_file())
    return sorted((name, facts.st_size, facts.st_mtime_ns) for name, facts in files)


def _is_manifest(data: dict[str, Any]) -> bool:
    facts, files = data.get("facts"), data.get("files")
    if not isinstance(data.get("step"), int) or not isinstance(facts, dict):
        return False
    score = facts.get("score")
    return (
        (score is None or (isinstance(score, int | float) and not math.isnan(score)))
        and isinstance(files, dict)
        and all(_is_description(name, described) for name, described in files.items())
    )


def _is_description(name: str, described: Any) -> bool:
    """Whether a manifest entry has a path inside the checkpoint, a size and a digest."""
    return (
        not Path(name).is_absolute()
        and ".." not in Path(name).parts
        and "\0" not in name
        and isinstance(described, list)
        and list(map(type, described)) == [int, str]
    )


# --- Writing, finding and removing checkpoints

UNFINISHED = re.compile(r"\.step_\d{8}\.(partial|removed)")
"""Names of folders that are being filled or removed."""
LISTS = "lists"
"""The folder in an unfinished checkpoint in which each rank lists the files that it has written."""
LOOK_EVERY = 0.05
"""Seconds between checks for the other processes' lists. Ours: far less than a write takes."""
SIGN_EVERY = 10.0
"""Seconds between heartbeats while a checkpoint is being written. Ours: far below any timeout."""
LAST_WAIT = 20.0
"""Seconds that a failing process waits for a checkpoint that it has begun. Ours: launchers kill a
process 30 seconds after asking it to end."""

Write = Callable[[Path], list[Path]]
"""Writes into a folder; returns the files it wrote."""


@dataclass(frozen=True)
class Checkpoint:
    """A complete checkpoint on disk."""

    folder: Path
    step: int
    """Steps done when it was written."""
    facts: dict[str, Any]
    """Facts stored with it, such as the number of processes and the held-out score."""


class Writer:
    """Writes one checkpoint after another, each while training goes on.

    Every process writes its files from a thread and then a list of them; the main process's thread
    waits for all lists, completes the checkpoint and removes those no longer wanted. No thread
    takes part in a collective call, so training never waits for a disk.
    """

    def __init__(
        self, folder: Path, *, keep_last: int, marks: Sequence[int] = (), best_since: int = 0
    ) -> None:
        """Write into ``folder``.

        Args:
            folder: the folder of the checkpoints.
            keep_last: how many of the newest checkpoints are kept.
            marks: the first checkpoint at or after each of these steps is kept too.
            best_since: the best checkpoint from this step on is kept too.
        """
        self._folder, self._rank = folder, distributed.rank()
        self._keep_last, self._marks, self._best_since = keep_last, marks, best_since
        self._thread: threading.Thread | None = None
        self._error: BaseException | None = None
        self._given_up = threading.Event()

    def __enter__(self) -> Writer:
        """Check at once that the folder can be written.

        Raises:
            ConfigError: on the main process, if not.
        """
        if distributed.is_main():
            self._make(0)
            _remove_leftovers(self._folder)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Let a begun checkpoint finish, even if training has failed."""
        if kind is None:
            self.wait()
        elif self._thread is not None:
            self._thread.join(LAST_WAIT)
            self._given_up.set()
            self._thread.join()

    def save(self, step: int, *, write: Write, facts: dict[str, Any], fallback: int = -1) -> None:
        """Begin one checkpoint, when the one before is done; a collective call.

        Args:
            step: steps done.
            write: called later with a folder. It writes a copy of this process's state under file
                names that no other process uses, and returns their paths.
            facts: plain data for :attr:`Checkpoint.facts`; ``score``, if there, ranks checkpoints.
            fallback: the newest checkpoint up to this step is kept too.

        Raises:
            ConfigError: as :meth:`wait`.
        """
        self.wait()
        distributed.barrier()
        if distributed.is_main():
            self._make(step)
        distributed.barrier()
        partial = self._partial(step)
        facts = facts | {"processes": distributed.world_size()}
        inputs = (partial, write, step, facts, fallback)
        self._thread = threading.Thread(target=self._write, args=inputs, daemon=True)
        self._thread.start()

    def _partial(self, step: int) -> Path:
        return self._folder / f".step_{step:08d}.partial"

    def _make(self, step: int) -> None:
        """Create an empty temporary folder, and remove any that killed runs have left."""
        with _reporting_disk_errors(self._partial(step)):
            _make_lists(self._partial(step))

    def check(self) -> None:
        """Raise the error of the writing thread, if it has had one.

        Raises:
            ConfigError: on the process whose disk is full or refuses; older checkpoints stay.
        """
        error, self._error = self._error, None
        if error is not None:
            raise error

    def wait(self) -> None:
        """Wait until the checkpoint that was begun last is on disk.

        Raises:
            ConfigError: on the process whose disk is full or refuses; older checkpoints stay.
        """
        if self._thread is not None:
            while self._thread.is_alive():  # a busy disk may take longer than anything else
                self._thread.join(timeout=SIGN_EVERY)
                alive()
            self._thread = None
        self.check()

    def _write(
        self, partial: Path, write: Write, step: int, facts: dict[str, Any], fallback: int
    ) -> None:
        given_up.set(self._given_up)
        try:
            with _reporting_disk_errors(partial):
                files = _write_files(partial, write)
                _write_list(partial / LISTS / f"{self._rank}.json", files)
                if self._rank == 0:
                    self._collect(partial, step, facts)
                    self._prune(step, fallback)
        except BaseException as error:  # raised by check(), where it can be handled
            self._error = error

    def _collect(self, partial: Path, step: int, facts: dict[str, Any]) -> None:
        lists = [partial / LISTS / f"{rank}.json" for rank in range(facts["processes"])]
        while not {path.name for path in lists} <= names_in(partial / LISTS):
            if not is_folder(partial) or self._given_up.wait(LOOK_EVERY):
                return  # another process could not write, and says so
        _complete(partial, step, facts, lists)

    def _prune(self, step: int, fallback: int) -> None:
        """Remove the checkpoints before ``step``, which was just written, that need not stay.

        Later ones are damaged leftovers from before the run went back, so they do not count.
        """
        done = [path for path in checkpoint_folders(self._folder) if step_of_folder(path) <= step]
        kept = set(done[-self._keep_last :])
        kept.update([path for path in done if step_of_folder(path) <= fallback][-1:])
        for mark in self._marks:
            kept.update([path for path in done if step_of_folder(path) >= mark][:1])
        if best_one := best(self._folder, since=self._best_since, until=step):
            kept.add(best_one.folder)
        for path in done:
            if path not in kept and not is_needed(path):
                _remove(path)


def newest(
    folder: Path, *, warn: Callable[[str], None], until: float = math.inf
) -> Checkpoint | None:
    """The newest checkpoint up to step ``until`` that matches its manifest, or None.

    Each damaged checkpoint is reported to ``warn`` and skipped.
    """
    for path in reversed(checkpoint_folders(folder)):
        if step_of_folder(path) > until:
            continue
        problem = damage(path)
        if problem is None:
            return _read(path)
        state = "incomplete" if missing_part(path) else "damaged"
        warn(f"{path}: {state} ({problem}); going on from the checkpoint before it")
    return None


def best(folder: Path, *, since: int = 0, until: float = math.inf) -> Checkpoint | None:
    """The checkpoint with the highest score between two steps, the oldest among equals.

    One that has lost a file does not count.
    """
    readable = [c for c in map(_read, checkpoint_folders(folder)) if c and since <= c.step <= until]
    scored = [c for c in readable if not math.isnan(_score(c)) and not missing_part(c.folder)]
    return max(scored, key=lambda c: (c.facts["score"], -c.step), default=None)


def _score(checkpoint: Checkpoint) -> float:
    score = checkpoint.facts.get("score")
    return math.nan if score is None else float(score)


def remove_after(folder: Path, step: int) -> None:
    """Remove the checkpoints after ``step``. Those that another run needs are only moved aside."""
    for path in reversed(checkpoint_folders(folder)):
        if step_of_folder(path) > step and not is_needed(path):
            _remove(path)
    abandon_after(folder, step, into=next_abandoned(folder))


def next_abandoned(folder: Path) -> Path:
    """An unused folder for the checkpoints that a run goes back on."""
    paths = (folder / f"{ABANDONED}{number}" for number in itertools.count(1))
    return next(path for path in paths if not path.exists())


def abandon_after(folder: Path, step: int, *, into: Path) -> None:
    """Move the checkpoints after ``step`` to where they load, but no run resumes from them."""
    for path in reversed(checkpoint_folders(folder)):
        if step_of_folder(path) <= step:
            return
        into.mkdir(exist_ok=True)
        if (
            into / path.name
        ).exists():  # the run has skipped this one as damaged, and saved it anew
            _remove(path)
        else:
            path.rename(into / path.name)


def at_step(folder: Path, step: int) -> Checkpoint:
    """The checkpoint of one step.

    Raises:
        ConfigError: if there is none, or it is damaged; the message names those that exist.
    """
    path = folder / f"step_{step:08d}"
    problem = damage(path) if is_folder(path) else "it does not exist"
    found = None if problem else _read(path)
    if found is None:
        steps = ", ".join(str(step_of_folder(p)) for p in checkpoint_folders(folder))
        raise ConfigError(f"{path}: {problem}; this run has checkpoints of steps {steps or 'none'}")
    return found


@contextmanager
def _reporting_disk_errors(partial: Path) -> Iterator[None]:
    """Turn the error of a full or read-only disk into one line, and free the partial checkpoint."""
    try:
        yield
    except OutageError:
        raise  # the other processes would take a removed folder for the sign of a full disk
    except Exception as error:
        # Another process that met a full disk has removed the folder from under this one.
        removed = not partial.exists() and partial.parent.is_dir()
        # Or it is still removing it: the files go before the folder does.
        if isinstance(error, FileNotFoundError) and partial.parent.is_dir():
            removed |= partial in Path(error.filename or "").parents
        shutil.rmtree(partial, ignore_errors=True)
        # Making a folder that is removed meanwhile fails with "it exists", which is no refusal.
        # An atomic write has already put that into a line of its own.
        raced = removed and FileExistsError in (type(error), type(error.__context__))
        if not raced:
            raise_if_unwritable(error, partial.parent)
        if raced or (removed and not isinstance(error, ConfigError)):
            raise ConfigError(
                f"{partial.parent}: the disk is full; another process gave up, and nothing "
                "already saved is lost. Free some space and give the same command again"
            ) from None
        raise


def _remove_leftovers(folder: Path) -> None:
    """Remove what killed runs have left half written or half removed."""
    for name in filter(UNFINISHED.fullmatch, names_in(folder)):
        _delete(folder / name)


def _delete(folder: Path) -> None:
    """Delete what can be deleted of a folder. An outage is waited for."""

    def failed(_function: object, _path: str, error: BaseException) -> None:
        if passing_fault(error):
            raise error

    waited(lambda: shutil.rmtree(folder, onexc=failed), folder)


@waiting
def _make_lists(partial: Path) -> None:
    _remove_leftovers(partial.parent)
    (partial / LISTS).mkdir(parents=True)


@waiting
def _write_files(partial: Path, write: Write) -> dict[str, list[Any]]:
    """Write and describe this process's files.

    After a failed flush they are all written again, since a second flush would succeed although the
    kernel has dropped their data.
    """
    return {str(path.relative_to(partial)): description(path) for path in write(partial)}


@waiting
def _write_list(path: Path, files: dict[str, Any]) -> None:
    """Write this process's list of files, for the main process to collect.

    This fails if another process gave up and removed the checkpoint, even where this one's writes
    have created it again.
    """
    growing = path.with_suffix(".partial")
    growing.write_text(json.dumps(files))
    os.replace(growing, path)


def _complete(partial: Path, step: int, facts: dict[str, Any], lists: list[Path]) -> None:
    """Merge all processes' lists into the manifest, and give the checkpoint its final name."""
    files = {name: d for path in lists for name, d in read_object(path).items()}
    _delete(partial / LISTS)
    write_manifest(partial, {"step": step, "facts": facts, "files": files})
    target = partial.parent / f"step_{step:08d}"
    if is_folder(target):  # written before a resume from an older one
        _remove(target)
    _rename(partial, target)


@waiting
def _rename(folder: Path, target: Path) -> None:
    # A server may have renamed it although its answer was lost.
    if is_folder(folder) or not is_folder(target):
        os.replace(folder, target)


def _remove(folder: Path) -> None:
    """Hide a checkpoint and then delete it, so that a half-deleted one is never taken for whole."""
    doomed = folder.with_name(f".{folder.name}.removed")
    _rename(folder, doomed)
    _delete(doomed)


def _read(path: Path) -> Checkpoint | None:
    manifest = read_manifest(path)
    if manifest is None or manifest["step"] != step_of_folder(path):
        return None
    return Checkpoint(path, int(manifest["step"]), manifest["facts"])


class CheckpointClock:
    """Tells whether the last checkpoint is old; all processes get the same answer."""

    def __init__(
        self,
        minutes: float | None,
        *,
        least: float | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Start the timer.

        Args:
            minutes: the time until a checkpoint is due; None means never.
            least: the minimum time between checkpoints, in minutes.
            clock: returns the time in seconds.
        """
        self._minutes, self._least, self._clock = minutes, least, clock
        self._last, self._has_saved = clock(), False

    def saved(self) -> None:
        """Restart the timer, because a checkpoint is being saved."""
        self._last, self._has_saved = self._clock(), True

    def due(self) -> bool:
        """Whether ``minutes`` have passed; a collective call if they were given."""
        return self._minutes is not None and self._passed(self._minutes)

    def too_early(self) -> bool:
        """Whether fewer than ``least`` minutes have passed since a checkpoint; a collective call.

        The first checkpoint after a start is never too early, so a job that keeps failing still
        advances.
        """
        return self._least is not None and self._has_saved and not self._passed(self._least)

    def _passed(self, minutes: float) -> bool:
        late = distributed.is_main() and self._clock() - self._last >= 60 * minutes
        return not distributed.agree(not late)
