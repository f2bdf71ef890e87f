"""Turning signals, a closed terminal and a closed pipe into a request to save and stop.

A command that starts stages, such as ``pvvae train``, passes a signal on through a stop file. A
stage's own processes listen too, since a scheduler signals them all, and since DeepSpeed's launcher
passes on only SIGTERM. The run acts on either request between two steps: see ``stop_asked``.
"""

import errno
import functools
import os
import select
import signal
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout, suppress
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any, TextIO

from pvvae.errors import ConfigError, Terminated
from pvvae.launch import STOP_SIGNALS
from pvvae.run.processes import LIFELINE_VARIABLE, STOP_FILE_VARIABLE, STOPPED, accepting_requests

if TYPE_CHECKING:
    from psutil import Process

SECONDS_VARIABLE = "PVVAE_STOP_SECONDS"
SECONDS = 120.0
"""How long a run has to finish its step and save. Ours: the 1.2B network writes about 15 GB."""
ECHO = 0.1
"""Seconds within which a second SIGINT is the same Ctrl-C, as `timeout` and wrappers send two."""
INTERRUPTED = tuple(128 + number for number in (*STOP_SIGNALS, signal.SIGPIPE))
"""The exit statuses of a command that a signal or a closed pipe has stopped."""
PRIVATE = ".pvvae-stop-"
"""The beginning of the name of a stop file that a command has made up for the stages it starts."""

# --- Output that nobody reads any more


class _Surviving:
    """A standard stream that discards its text once its terminal or its reader has gone."""

    def __init__(self, stream: TextIO, at_closed_pipe: Callable[[], None] | None) -> None:
        self._stream, self._at_closed_pipe = stream, at_closed_pipe

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def write(self, text: str) -> int:
        try:
            return self._stream.write(text)
        except OSError as error:
            self._recover(error)
        return len(text)

    def flush(self) -> None:
        try:
            self._stream.flush()
        except OSError as error:
            self._recover(error)

    def _recover(self, error: OSError) -> None:
        if error.errno == errno.EIO:
            _discard(self.fileno())
        elif isinstance(error, BrokenPipeError) and self._at_closed_pipe is not None:
            _discard(self.fileno())
            self._at_closed_pipe()
        else:
            raise error


@contextmanager
def surviving_output(at_closed_pipe: Callable[[], None] | None = None) -> Iterator[None]:
    """Let printing succeed after the terminal has closed.

    If a pipe's reader has gone, ``at_closed_pipe`` is called; without it, printing fails as usual.
    """
    streams: list[Any] = [
        one and _Surviving(one, at_closed_pipe) for one in (sys.stdout, sys.stderr)
    ]
    with redirect_stdout(streams[0]), redirect_stderr(streams[1]):
        yield


def discard_unread_output() -> None:
    """Discard all further text for those standard streams whose terminal or reader has gone."""
    poll = select.poll()
    for descriptor in (1, 2):
        poll.register(descriptor, select.POLLERR | select.POLLHUP)
    for descriptor, _ in poll.poll(0):
        _discard(descriptor)


def _discard(descriptor: int) -> None:
    with open(os.devnull, "w") as nowhere:
        os.dup2(nowhere.fileno(), descriptor)


# --- In a command that starts stages


class StopRequest:
    """Creates a stop file at the first signal, and interrupts at a later Ctrl-C or after a time.

    Other signals only repeat the request. They often come in pairs: a closing terminal sends two,
    and Slurm sends SIGTERM again at the end of a grace period.
    """

    def __init__(self, file: Path, *, owns_file: bool = False) -> None:
        """With ``owns_file``, the file is removed at the end whoever has created it."""
        self.file = file
        self.number = 0
        """The first signal that came; 0 if none has."""
        self._owns_file, self._seconds, self._process = owns_file, _seconds(), os.getpid()
        self._since, self._is_late = 0.0, False
        self._handled: list[int] = []
        self._timer = threading.Timer(self._seconds, self._run_out)
        self._timer.daemon = True

    @contextmanager
    def listening(self) -> Iterator[None]:
        """Handle the signals and a closed pipe in this block. It needs the main thread."""
        with ExitStack() as stack:
            self._handled = [number for number in STOP_SIGNALS if _is_ours(number)]
            for number in self._handled:
                stack.callback(signal.signal, number, signal.signal(number, self.handle))
            stack.enter_context(surviving_output(self._at_closed_pipe))
            stack.callback(self.close)
            yield

    def handle(self, number: int, _frame: FrameType | None) -> None:
        """The handler of all signals that ask a run to stop."""
        if os.getpid() != self._process:  # a forked worker has nothing to save
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        elif not self.number and self._seconds:
            self.number, self._since = number, time.monotonic()
            self._timer.start()
            self._ask()
        elif self._is_late or not self._seconds or self._is_second_ctrl_c(number):
            self.number = self.number or number
            raise KeyboardInterrupt if self.number == signal.SIGINT else Terminated(self.number)

    def status(self, returned: int) -> int:
        """A command's exit status. After a request it is never 0, so that no later one starts."""
        if self.number:
            return 128 + self.number
        return STOPPED if not returned and self._owns_file and self.file.exists() else returned

    def close(self) -> None:
        """Withdraw the request, so that it does not stop the next run."""
        self._timer.cancel()
        if self.number or self.file.exists():
            discard_unread_output()
        if self._owns_file or (self.number and not _is_private(self.file)):
            self.file.unlink(missing_ok=True)

    def _ask(self) -> None:
        self.file.touch()
        self._say(f"asked the run to save and stop within {self._seconds:g} s; Ctrl-C ends it now")

    def _is_second_ctrl_c(self, number: int) -> bool:
        is_echo = self.number == signal.SIGINT and time.monotonic() - self._since < ECHO
        return number == signal.SIGINT and not is_echo

    def _at_closed_pipe(self) -> None:
        if signal.SIGHUP in self._handled:  # under nohup, a run is meant to outlive its readers
            self.handle(signal.SIGPIPE, None)

    def _run_out(self) -> None:
        self._say(
            f"the run did not save in {self._seconds:g} s; {SECONDS_VARIABLE} allows more time"
        )
        self._is_late = True
        number = self.number if self.number in self._handled else self._handled[0]
        signal.pthread_kill(threading.main_thread().ident or 0, number)

    def _say(self, text: str) -> None:
        # A handler may interrupt a print, which must not be entered again.
        with suppress(OSError):
            os.write(2, f"\npvvae: {text}\n".encode())


@contextmanager
def saving_at_signals(folder: Path | None = None) -> Iterator[StopRequest]:
    """Let a signal ask the runs that start in this block to save and stop.

    The stop file lies in ``folder``, or among the temporary files, unless one is already named.
    """
    own = Path(folder or tempfile.gettempdir(), f"{PRIVATE}{uuid.uuid4().hex}")
    file = Path(os.environ.get(STOP_FILE_VARIABLE) or own)
    request = StopRequest(file, owns_file=file == own)
    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            if file == own:
                os.environ[STOP_FILE_VARIABLE] = str(own)
                stack.callback(os.environ.pop, STOP_FILE_VARIABLE)
            stack.enter_context(request.listening())
        yield request


@contextmanager
def holding_signals() -> Iterator[None]:
    """Block the stop signals in this thread, and so in the programs that it starts meanwhile.

    Those programs stay deaf to them, except for our own modules, which ``pvvae.launch`` unblocks.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _is_ours(number: int) -> bool:
    """Whether to handle a signal: not if it is ignored, or the program has another use for it."""
    handler = signal.getsignal(number)
    if number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        return handler not in (signal.SIG_IGN, None)
    return handler is signal.SIG_DFL or isinstance(getattr(handler, "__self__", None), StopRequest)


def _is_private(file: Path) -> bool:
    return file.name.startswith(PRIVATE)


def _seconds() -> float:
    given = os.environ.get(SECONDS_VARIABLE) or SECONDS
    with suppress(ValueError):
        if 0 <= float(given) < threading.TIMEOUT_MAX:
            return float(given)
    raise ConfigError(f"{SECONDS_VARIABLE}: must be a number of seconds, got {given!r}")


# --- In a stage's own processes

LAUNCHER_SECONDS = 30.0
"""DeepSpeed's launcher kills a process this long after it has passed a signal on to it."""
PROGRAMS = {"deepspeed", "ds", "deepspeed.launcher.runner"}
"""Names of the program that a user calls. It starts the launcher, and passes no signal on to it."""
LOOK_EVERY = 0.2
"""Seconds between two looks at the other processes of the run."""
LAST_WORDS = 2.0
"""Seconds that a stopping process may go on after another has ended, since both may have saved."""


def deepspeed_program() -> Process | None:
    """The ``deepspeed`` command that has started this process on this machine, if there is one."""
    import psutil

    with suppress(psutil.Error):
        program = launcher.parent() if (launcher := deepspeed_launcher()) else None
        if program and PROGRAMS & {Path(word).name for word in program.cmdline()}:
            return program
    return None


def deepspeed_caller(launcher: Process) -> Process | None:
    """The ``deepspeed`` command on this machine that has started ``launcher`` through ssh."""
    import psutil

    marks = {word for word in launcher.cmdline() if word.startswith(("--world_info", "--master_"))}
    for process in psutil.process_iter(["cmdline"]) if marks else ():
        with suppress(psutil.Error):
            is_program = PROGRAMS & {Path(word).name for word in process.info["cmdline"] or ()}
            if is_program and any(marks <= set(one.cmdline()) for one in process.children()):
                return process
    return None


def deepspeed_launcher() -> Process | None:
    """The process of DeepSpeed that starts all ranks of a machine, if it has started this one."""
    import psutil

    with suppress(psutil.Error):
        parent = psutil.Process().parent()
        if parent and "deepspeed.launcher.launch" in parent.cmdline():
            return parent
    return None


class StageStopRequest(StopRequest):
    """The request of one of a stage's processes. It keeps it in memory, for ``stop_asked``.

    SIGTERM is also how a launcher ends the other processes after one has failed. They cannot save
    then, and may wait in a collective call, where Python runs no handler. So a thread hears the
    signals too, and ends this process if another one of the run is gone.
    """

    def __init__(self, *, program: Process | None, is_silent: bool) -> None:
        """``program`` is :func:`deepspeed_program`, whose end is a request too."""
        super().__init__(Path(os.environ.get(STOP_FILE_VARIABLE) or os.devnull))
        self._program, self._is_silent, self._others = program, is_silent, _other_ranks()
        self._asked = threading.Event()

    @contextmanager
    def listening(self) -> Iterator[None]:
        """Accept requests in this block, which all processes of the stage must enter."""
        with ExitStack() as stack:
            self._asked = stack.enter_context(accepting_requests())
            if threading.current_thread() is threading.main_thread():
                stack.enter_context(super().listening())
                if self._others or self._program:
                    stack.enter_context(self._watched())
            yield

    def close(self) -> None:
        """Cancel the time limit. The stop file belongs to whoever has named it."""
        self._timer.cancel()
        discard_unread_output()

    def _ask(self) -> None:
        if not _are_running(self._others):
            os._exit(128 + self.number)
        self._asked.set()
        if _is_private(self.file) and LIFELINE_VARIABLE in os.environ:
            with suppress(OSError):
                self.file.touch()  # a study's other runs must save too, since it ends with this one
        seconds = self._seconds
        if self._program and self.number in (signal.SIGINT, signal.SIGTERM):
            seconds = min(seconds, LAUNCHER_SECONDS)
        self._say(f"asked the run to save and stop within {seconds:g} s")

    def _say(self, text: str) -> None:
        if not self._is_silent:
            super()._say(text)

    @contextmanager
    def _watched(self) -> Iterator[None]:
        _hear_no_signals_of_forks()
        heard, told = os.pipe()
        os.set_blocking(told, False)
        before = signal.set_wakeup_fd(told, warn_on_full_buffer=False)
        ended = threading.Event()
        threading.Thread(target=self._watch, args=(heard, ended), name="stop", daemon=True).start()
        try:
            yield
        finally:
            ended.set()
            signal.set_wakeup_fd(before)
            os.close(told)

    def _watch(self, heard: int, ended: threading.Event) -> None:
        """Wait for the first signal, and then end this process if it cannot save."""
        with open(heard, "rb", buffering=0) as signals:
            number = 0
            while not number:
                came = signals.read(64) if select.select([signals], [], [], LOOK_EVERY)[0] else b""
                if ended.is_set():
                    return
                number = next((one for one in came if one in self._handled), self.number)
                if not number and self._program and not _are_running([self._program]):
                    self._program = None
                    os.kill(os.getpid(), signal.SIGTERM)
            if _are_running(self._others):
                deadline = time.monotonic() + self._seconds
                while _are_running(self._others) and time.monotonic() < deadline:
                    if ended.wait(LOOK_EVERY):
                        return
                if ended.wait(LAST_WORDS):
                    return
            os._exit(128 + number)


@functools.cache
def _hear_no_signals_of_forks() -> None:
    os.register_at_fork(after_in_child=lambda: signal.set_wakeup_fd(-1))


def _other_ranks() -> list[Process]:
    """The other processes of this run that the same launcher has started."""
    import psutil

    if os.environ.get("WORLD_SIZE", "1") == "1":
        return []
    found, siblings = [], []
    with suppress(psutil.Error):  # a container may hide the parent
        siblings = psutil.Process(os.getppid()).children()
    for process in siblings:
        with suppress(psutil.Error):
            its = process.environ()
            is_same_run = its.get("MASTER_PORT") == os.environ.get("MASTER_PORT")
            if is_same_run and its.get("RANK") not in (None, os.environ.get("RANK")):
                found.append(process)
    return found


def _are_running(processes: Iterable[Process]) -> bool:
    import psutil

    try:
        return all(one.is_running() and one.status() != psutil.STATUS_ZOMBIE for one in processes)
    except psutil.Error:
        return False


def leave_signals_to(parent: int) -> None:
    """Make a newly forked worker deaf to the stop signals, except those that its parent sends.

    The parent needs its workers to finish the step before it saves. Python's ``multiprocessing``
    ends them with SIGTERM.
    """

    def listen() -> None:
        while signal.sigwaitinfo([signal.SIGTERM]).si_pid != parent:
            pass
        os._exit(128 + signal.SIGTERM)

    signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    threading.Thread(target=listen, name="signals", daemon=True).start()
