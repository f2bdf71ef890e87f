"""Reading the clips of each batch, in worker processes or in the training process.

A worker that dies or hangs is replaced. torch's DataLoader would instead end the training process
at an arbitrary point, or wait forever, and it needs shared memory that containers lack.
"""

import mmap
import os
import pickle
import signal
import socket
import threading
import time
import traceback
from collections import Counter, deque
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from itertools import chain
from multiprocessing import connection, get_context
from multiprocessing.context import ForkProcess
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pvvae import outages, seeding
from pvvae.data.mirroring import is_sided
from pvvae.data.schedule import Bucket, FittingSamples, MicroBatchDraw, Schedule
from pvvae.data.shards.decoding import read_clip
from pvvae.data.video.conversion import Looked, everything
from pvvae.data.video.crops import Crop, Resize, write_moving
from pvvae.data.video.video import VIDEO_SUFFIXES, Frames
from pvvae.errors import ConfigError
from pvvae.outages import OutageError
from pvvae.run.processes import end_with_parent
from pvvae.run.progress import say_here
from pvvae.run.signals import leave_signals_to

# --- Worker processes

Note = Callable[[int], None]
"""A callback that is given each sample before it is read, to trace a crash or hang to it."""

CHANCES = 2
"""How often a sample may crash or stall its worker before it counts as unusable. Ours: one failure
may be a killed process, but two point to the sample."""
MESSAGE = 2**16  # bytes of an answer; ours: a few lines of text at most are in one


@dataclass(frozen=True, kw_only=True)
class Patience:
    """The timeouts for reading one sample."""

    named: float = 20.0
    """Seconds until a warning names the sample. Ours: no clip takes as long, and the user soon
    learns why a run has stalled."""
    ended: float = 120.0
    """Seconds until its reader is killed, not counting those in which it waits for storage. Ours:
    a hundred times what a large clip takes to decode."""


class Readers[T]:
    """A pool of forked workers that do numbered tasks in any order.

    If a worker dies, another one repeats its task. So ``read`` must have no side effects, except
    for writing to memory that was shared before the fork.
    """

    def __init__(
        self,
        read: Callable[[int, Note], T],
        *,
        count: int,
        name: Callable[[int], str],
        avoided: dict[int, str],
        patience: Patience,
    ) -> None:
        """Start ``count`` processes.

        Args:
            read: does a task, and notes each sample before it reads it.
            count: the number of worker processes.
            name: returns a sample's name, for messages.
            avoided: samples that ``read`` must skip, with the reasons. Those that keep crashing or
                stalling a worker are added, and restarted workers inherit them.
            patience: the timeouts for one sample.
        """
        self._read, self._name, self._avoided, self._patience = read, name, avoided, patience
        self._asked: dict[int, None] = {}
        self._unsent: deque[int] = deque()
        self._found: dict[int, T | Exception] = {}
        self._chances: Counter[int] = Counter()
        self._named = -1
        # For each process: the sample it reads, plus one, since when, and whether it waits for
        # storage. Not through torch: its threads do not survive a fork.
        self._board = np.frombuffer(mmap.mmap(-1, count * 24), np.float64).reshape(count, 3)
        self._start()

    def ask(self, task: int) -> None:
        """Queue a task."""
        self._asked[task] = None
        self._unsent.append(task)
        self._send()

    def take(self, task: int) -> T:
        """Wait for a queued task, and return the result of ``read`` for it.

        Raises:
            ConfigError: if ``read`` raised one.
            OutageError: if storage stays away.
            RuntimeError: with the traceback, if it raised anything else.
        """
        while task not in self._found:
            self._send()
            self._listen()
        found = self._found.pop(task)
        if isinstance(found, Exception):
            raise found
        return found

    def close(self) -> None:
        """End the processes."""
        self._end()
        self._tasks.close()
        self._answers.close()

    def _start(self) -> None:
        # Each message arrives whole at one worker, and a dead worker leaves no lock behind.
        kind = (socket.AF_UNIX, socket.SOCK_SEQPACKET)
        (self._tasks, tasks), (self._answers, answers) = (socket.socketpair(*kind) for _ in "ab")
        self._tasks.setblocking(False)
        self._board[:] = 0
        count, context, parent = len(self._board), get_context("fork"), os.getpid()
        self._processes: list[ForkProcess] = [
            context.Process(
                target=self._serve,
                args=(i, tasks, answers, parent),
                name=f"reader {i}",
                daemon=True,
            )
            for i in range(count)
        ]
        for process in self._processes:
            process.start()
        tasks.close()
        answers.close()

    def _serve(self, i: int, tasks: socket.socket, answers: socket.socket, parent: int) -> None:
        """A worker's loop, which runs until it is killed or its parent exits."""
        leave_signals_to(parent)
        end_with_parent()
        if os.getppid() != parent:
            return
        own = self._board[i]

        def note(sample: int) -> None:
            own[1] = time.monotonic()  # first: a look in between must not find an old time
            own[0] = sample + 1

        def note_storage(is_waiting: bool) -> None:
            own[1] = time.monotonic()
            own[2] = is_waiting

        outages.observers[:] = [note_storage]
        while message := tasks.recv(MESSAGE):
            task = int(message)
            found: T | Exception
            try:
                found = self._read(task, note)
            except ConfigError as error:
                found = outages.outage_behind(error) or error
            except Exception as error:
                failed = f"a reader failed:\n{traceback.format_exc()}"[: MESSAGE // 4]
                found = outages.outage_behind(error) or RuntimeError(failed)
            own[0] = 0
            answers.send(pickle.dumps((task, found)))

    def _send(self) -> None:
        while self._unsent:
            try:
                self._tasks.send(str(self._unsent[0]).encode())
            except BlockingIOError, BrokenPipeError:
                return  # the socket is full, or all workers have died, which _listen handles
            self._unsent.popleft()

    def _listen(self) -> None:
        """Wait briefly for a result. If none comes, handle dead and stalled workers."""
        ends = [process.sentinel for process in self._processes]
        ready = connection.wait([self._answers, *ends], timeout=self._patience.named / 4)
        if self._answers in ready and self._hear():
            return
        dead = [i for i, process in enumerate(self._processes) if not process.is_alive()]
        if dead:
            codes = sorted({str(self._processes[i].exitcode) for i in dead})
            self._replace(dead, f"ended the process that read it (status {', '.join(codes)})")
            return
        now = time.monotonic()
        waits = {i: now - since for i, (sample, since, _) in enumerate(self._board) if sample}
        late = [i for i, seconds in waits.items() if seconds > self._patience.ended]
        for i in [i for i in late if self._board[i, 2]]:
            late.remove(i)  # a disk that hangs is not the sample's fault
            if waits[i] > outages.patience():
                name = self._name(int(self._board[i, 0]) - 1)
                raise OutageError.of(name, f"no answer for {waits[i]:.0f} seconds")
        if late:
            self._replace(late, f"could not be read in {self._patience.ended:g} seconds")
            return
        slowest = max(waits, key=lambda i: waits[i], default=None)
        if slowest is not None and waits[slowest] > self._patience.named:
            self._say_slow(int(self._board[slowest, 0]) - 1, waits[slowest])

    def _hear(self) -> bool:
        """Receive and store one result. Returns False if all workers have exited instead."""
        data = self._answers.recv(MESSAGE)
        if data:
            task, found = pickle.loads(data)
            self._asked.pop(task, None)
            self._found[task] = found
        return bool(data)

    def _say_slow(self, sample: int, seconds: float) -> None:
        if sample != self._named:
            self._named = sample
            say_here(f"waiting for data: {self._name(sample)} is being read for {seconds:.0f} s")

    def _replace(self, guilty: list[int], what: str) -> None:
        """Start all processes anew, with the tasks that are not done."""
        for sample, i in {int(self._board[i, 0]) - 1: i for i in guilty}.items():
            if sample < 0:  # it ended between two samples
                say_here(f"a process that reads data ended; another takes its place ({what})")
                continue
            self._chances[sample] += 1
            again = self._chances[sample] < CHANCES
            if not again and self._processes[i].exitcode == -signal.SIGBUS:
                raise OutageError.of(self._name(sample), "a mapped file could not be read")
            say_here(f"{self._name(sample)} {what}; {'once more' if again else 'it is left out'}")
            if not again:
                self._avoided[sample] = what
        self._end()
        while connection.wait([self._answers], timeout=0) and self._hear():
            pass  # what was done before counts
        self._tasks.close()
        self._answers.close()
        self._unsent = deque(self._asked)
        self._start()

    def _end(self) -> None:
        for process in self._processes:
            process.kill()
        for process in self._processes:
            process.join(timeout=1.0)  # one that waits for a dead disk ends when that answers


# --- Watching reads without workers

NOTHING = -1
"""The sample number that is noted when no sample is being read."""
OWN = Patience(ended=1800.0)
"""The timeouts without workers. Ours: another process waits as long in a collective call."""
CHECKS = 4
"""The number of watchdog checks per warning timeout. Ours: a warning is at most 5 seconds late."""


class OwnReads:
    """A watchdog for a thread of this process that reads samples, and may hang on a disk.

    Unlike a worker, the thread cannot be replaced. The process exits, and the run can be resumed.
    """

    def __init__(
        self,
        name: Callable[[int], str],
        *,
        ended: float = OWN.ended,
        clock: Callable[[], float] = time.monotonic,
        leave: Callable[[int], None] = os._exit,
    ) -> None:
        """Set up the watchdog, which runs only inside :meth:`watched`.

        Args:
            name: returns a sample's name, for messages.
            ended: seconds until the process exits, not counting time in which it was suspended.
            clock: returns the time in seconds.
            leave: ends the process with a status.
        """
        self._name, self._ended, self._clock, self._leave = name, ended, clock, leave
        self._now = self._said = self._seen = (NOTHING, 0.0)
        self._looks = 0

    def note(self, sample: int) -> None:
        """Record that reading ``sample`` starts now; ``NOTHING`` means that reading has ended."""
        self._now = (sample, self._clock())

    def check(self) -> None:
        """Warn once about a slow sample, and exit if it exceeds the timeout.

        To be called ``CHECKS`` times within the time after which a sample is named.
        """
        now = self._now  # the thread that reads may go on meanwhile
        self._looks = self._looks + 1 if now is self._seen else 1
        self._seen = now
        sample, since = now
        seconds = self._clock() - since
        if sample == NOTHING or seconds < OWN.named:
            return
        if self._looks * OWN.named / CHECKS >= self._ended:
            say_here(
                f"{self._name(sample)} could not be read in {seconds:.0f} seconds, so the run was "
                "stopped; run the same command again to continue"
            )
            self._leave(outages.OUTAGE)
        elif now is not self._said:
            self._said = now
            say_here(f"waiting for data: {self._name(sample)} is being read for {seconds:.0f} s")

    @contextmanager
    def watched(self) -> Iterator[Note]:
        """Run the checks in a background thread during the block, and yield :meth:`note`."""
        end = threading.Event()

        def watch() -> None:
            while not end.wait(OWN.named / CHECKS):
                self.check()

        threading.Thread(target=watch, name="own reads", daemon=True).start()
        try:
            yield self.note
        finally:
            end.set()


# --- Reading one clip

SUBSTITUTES = 16
"""Samples that are tried in the place of one that cannot be used. Ours: of a set with a tenth of
damaged clips, all fail for one position in 10^16."""


@dataclass(frozen=True)
class FoundClip:
    """The sample that was read for one position of the run."""

    sample: int
    """Number of the sample that was used."""
    unusable: tuple[tuple[int, str], ...] = ()
    """Samples that were tried first and could not be used, with the reasons."""


class Augmentation(NamedTuple):
    """The random choices that turn a stored sample into a training clip."""

    begin: float
    """The place of the first frame among all possible ones, in [0, 1)."""
    crop: Crop
    moves: bool
    """Whether the crop pans and zooms, along a path that ``generator`` draws."""
    mirrored: bool
    generator: np.random.Generator


class ClipReader:
    """Reads, crops and flips the clip of any position, with the same result in every process."""

    def __init__(
        self,
        fitting: FittingSamples,
        *,
        seed: int,
        stride: int,
        fps: float | None,
        min_scale: float,
        flip: float,
        resize: Resize,
        camera_motion: float = 0.0,
        key_frames: bool = False,
        keeps_sides: bool = False,
        planar: bool = False,
    ) -> None:
        """See ``DataConfig`` and ``TrainingClips``."""
        self.samples, self._fitting = fitting.samples, fitting
        self.avoided: dict[int, str] = {}
        """Samples that are skipped because they crashed or stalled a worker, with the reasons."""
        self._seed, self._stride, self._fps = seed, stride, fps
        self._min_scale, self._flip, self._resize = min_scale, flip, resize
        self._camera_motion, self._key_frames = camera_motion, key_frames
        self._keeps_sides, self._planar = keeps_sides, planar

    def read(
        self,
        sample: int,
        position: int,
        bucket: Bucket,
        out: Frames,
        note: Callable[[int], None] = lambda sample: None,
    ) -> FoundClip:
        """Fill ``out`` (T, H, W, 3) with ``sample``, or with another if it is damaged or unfit.

        The substitute depends only on seed and position. So a resumed run sees the same clips,
        whatever its number of processes or workers.

        Args:
            sample: the scheduled sample.
            position: place among all clips of the run.
            bucket: the shape wanted.
            out: receives the frames.
            note: is told each sample before it is read.

        Raises:
            ConfigError: the error of ``sample``, if all ``SUBSTITUTES`` others fail too.
        """
        unusable: list[tuple[int, str]] = []
        for other in chain([sample], self._substitutes(sample, position, bucket)):
            try:
                if other in self.avoided:
                    raise ConfigError(f"{self.samples.name(other)} {self.avoided[other]}")
                note(other)
                self._clip(other, position, bucket, out)
                return FoundClip(other, tuple(unusable))
            except ConfigError as error:
                unusable.append((other, str(error)))
        raise ConfigError(unusable[0][1])

    def _substitutes(self, sample: int, position: int, bucket: Bucket) -> Iterator[int]:
        """Random substitutes from the same data set, since another may hold only images."""
        generator = seeding.numpy_generator(self._seed, "substitute", position)
        folder = self.samples.folder_of(sample)
        yield from self._fitting.draw(bucket, folder, generator, SUBSTITUTES)

    def augmentation(self, i: int, position: int, bucket: Bucket) -> Augmentation:
        """The crop and flip of sample ``i``, which ``position`` seeds."""
        # All numbers are drawn whether they are used or not, so that none depends on another.
        generator = seeding.numpy_generator(self._seed, "clip", position)
        begin, scale, left, top, flip = generator.random(5).tolist()
        index, number = self.samples.at(i)
        crop = Crop(
            height=bucket.height,
            width=bucket.width,
            scale=self._min_scale + scale * (1 - self._min_scale),
            left=left,
            top=top,
            where=index.sample(number).key,
        )
        moves = not bucket.is_image and generator.random() < self._camera_motion
        mirrored = flip < self._flip
        if mirrored and self._keeps_sides:
            mirrored = not is_sided(index, index.sample(number))
        return Augmentation(begin, crop, moves, mirrored, generator)

    def _clip(self, i: int, position: int, bucket: Bucket, out: Frames) -> None:
        """Write sample ``i`` to ``out``, with its augmentation."""
        begin, crop, moves, mirrored, generator = self.augmentation(i, position, bucket)
        index, number = self.samples.at(i)
        looked: Looked = crop.shrunk if self._resize == "swscale" else crop.looked
        if self._planar and f".{index.sample(number).extension}" in VIDEO_SUFFIXES:
            from pvvae.data.video.planar import PlanarCrop  # training on arrays never loads it

            looked = PlanarCrop(out, box=crop.box, looked=looked, mirrored=mirrored)
        every = (
            max(index.sample(number).key_every, 1) if self._key_frames and bucket.is_image else 1
        )
        clip = read_clip(
            index,
            number,
            frames=bucket.frames,
            stride=self._stride,
            fps=self._fps,
            choose=lambda starts: every * int(begin * -(-starts // every)),
            looked=everything if moves else looked,
        )
        if moves:
            write_moving(clip, out, crop=crop, generator=generator, mirrored=mirrored)
        elif clip is not out:
            crop.write(clip, out, mirrored=mirrored)


# --- Reading batches

AHEAD = 2
"""Batches that are prefetched for each worker. Ours: one is read while another waits."""


ChooseClips = Callable[[MicroBatchDraw], NDArray[np.int64]]
"""Returns the sample for each position of a micro-batch."""


@dataclass(frozen=True)
class StoredBatch:
    """A decoded batch in uint8, which takes a quarter of the memory of floats."""

    clips: Frames
    """(B, T, H, W, 3) uint8; of batches that were read ahead, valid until the next is taken."""
    draw: MicroBatchDraw
    """The clips' bucket and their positions in the run."""
    found: tuple[FoundClip, ...]
    """The sample that was read for each position."""


class Batches:
    """Reads a process's micro-batches, which are numbered consecutively across steps."""

    def __init__(
        self,
        schedule: Schedule,
        reader: ClipReader,
        choose: ChooseClips,
        micro_batches: Sequence[int],
        *,
        rollbacks: int = 0,
        sp_groups: int = 1,
    ) -> None:
        """``choose`` picks the samples. The keyword arguments are those of ``Schedule.draw``."""
        self._schedule, self._reader, self._choose = schedule, reader, choose
        self._micro_batches, self._rollbacks, self._sp_groups = micro_batches, rollbacks, sp_groups
        self._rows = max(bucket.batch for bucket in schedule.buckets)

    def read(self, number: int, note: Note = lambda sample: None) -> StoredBatch:
        """One batch, read by this process, which notes each sample before it reads it.

        Raises:
            ConfigError: naming a sample that cannot be used, if no other can take its place.
        """
        draw = self._draw(number)
        clips = np.empty((len(draw.positions), *_shape(draw.bucket)), np.uint8)
        samples = self._choose(draw).tolist()
        places = zip(samples, draw.positions.tolist(), clips, strict=True)
        found = tuple(
            self._reader.read(i, place, draw.bucket, out, note) for i, place, out in places
        )
        return StoredBatch(clips, draw, found)

    def read_ahead(
        self, first: int, *, workers: int, patience: Patience | None = None
    ) -> Generator[StoredBatch]:
        """All batches from ``first`` on; closing the iterator ends the processes that read.

        Raises:
            ConfigError: as :meth:`read`.
        """
        last = self._schedule.steps * len(self._micro_batches)
        if not workers:
            with OwnReads(self._reader.samples.name).watched() as note:
                for number in range(first, last):
                    batch = self.read(number, note)
                    note(NOTHING)
                    yield batch
            return
        size = max(b.batch * int(np.prod(_shape(b))) for b in self._schedule.buckets)
        # Shared with the processes that are forked next; it needs no room on /dev/shm.
        places = [mmap.mmap(-1, size) for _ in range(AHEAD * workers)]
        readers = Readers(
            self._reading(places),
            count=workers,
            name=self._reader.samples.name,
            avoided=self._reader.avoided,
            patience=patience or Patience(),
        )
        try:
            for number in range(first, min(first + len(places), last)):
                self._ask(readers, number)
            for number in range(first, last):
                draw = self._draw(number)
                found = tuple(readers.take(task) for task in self._tasks(number, draw))
                yield StoredBatch(_frames(places[number % len(places)], draw), draw, found)
                if number + len(places) < last:
                    self._ask(readers, number + len(places))
        finally:
            readers.close()

    def _ask(self, readers: Readers[FoundClip], number: int) -> None:
        for task in self._tasks(number, self._draw(number)):
            readers.ask(task)

    def _tasks(self, number: int, draw: MicroBatchDraw) -> range:
        """The task numbers of a batch, one for each clip."""
        return range(number * self._rows, number * self._rows + len(draw.positions))

    def _reading(self, places: Sequence[mmap.mmap]) -> Callable[[int, Note], FoundClip]:
        """The workers' task, which reads one clip into its batch's shared buffer."""

        def read(task: int, note: Note) -> FoundClip:
            number, row = divmod(task, self._rows)
            draw = self._draw(number)
            position = int(draw.positions[row])
            (sample,) = self._choose(replace(draw, positions=draw.positions[[row]])).tolist()
            out = _frames(places[number % len(places)], draw)[row]
            return self._reader.read(sample, position, draw.bucket, out, note)

        return read

    def _draw(self, number: int) -> MicroBatchDraw:
        step, place = divmod(number, len(self._micro_batches))
        return self._schedule.draw(
            step, self._micro_batches[place], rollbacks=self._rollbacks, sp_groups=self._sp_groups
        )


def _shape(bucket: Bucket) -> tuple[int, int, int, int]:
    return bucket.frames, bucket.height, bucket.width, 3


def _frames(memory: mmap.mmap, draw: MicroBatchDraw) -> Frames:
    """A batch's clips (B, T, H, W, 3) in shared memory."""
    shape = (len(draw.positions), *_shape(draw.bucket))
    return np.frombuffer(memory, np.uint8, int(np.prod(shape))).reshape(shape)
