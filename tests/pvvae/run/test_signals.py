"""A run, pipeline or study saves when it is signalled, or when its terminal or pipe is closed."""

import os
import signal
import subprocess
import sys
from contextlib import redirect_stdout, suppress
from pathlib import Path

import psutil
import pytest
import yaml

from launchers.jobs.local import _free_port
from pvvae.errors import ConfigError, Terminated
from pvvae.run.checkpoints import newest
from pvvae.run.folder import read_metrics
from pvvae.run.processes import STOPPED, stop_asked
from pvvae.run.signals import SECONDS_VARIABLE, saving_at_signals
from tests.launchers.conftest import config, packed, unseen, videos  # noqa: F401
from tests.launchers.slurm_cluster import until

RARELY = {"log_every": 1, "evaluate_every": 10**6, "checkpoint_every": 10**6}
FILES = {
    "pipeline": {
        "folder": "runs",
        "result": "x",
        "commands": [f"pvvae train long.yaml run=runs/{name}" for name in "ab"],
    },
    "study": {
        "title": "Stopping",
        "folder": "runs",
        "seeds": [0, 1, 2],
        "stages": {"vae": {"config": "long.yaml"}},
        "factors": {"kl": {"usual": {}}},
        "measures": {"psnr": {"stage": "vae", "of": "held_out", "value": "psnr"}},
    },
}


@pytest.fixture(autouse=True)
def _as_at_a_terminal():
    usual = {signal.SIGINT: signal.default_int_handler, signal.SIGHUP: signal.SIG_DFL}
    before = {number: signal.signal(number, handler) for number, handler in usual.items()}
    yield  # under nohup, they would have been ignored
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.fixture
def started(config, tmp_path):  # noqa: F811
    """Start a command in a terminal of its own, and wait until it trains."""
    endless = {"extends": str(config), "run": "runs/a", "steps": 10**6, "loop": RARELY}
    endless |= {"data": {"workers": 1}}
    for name, content in (FILES | {"long": endless}).items():
        (tmp_path / f"{name}.yaml").write_text(yaml.safe_dump(content))
    sessions = []

    def start(line, *, runs=1, piped=False):
        sessions.append(session := Session(line, tmp_path, piped=piped))
        until(
            lambda: len(session.runs()) == runs or session.has_ended(), "the first steps", times=3
        )
        assert not session.has_ended(), session.said
        leader = psutil.Process(session.leader.pid)
        session.processes = [leader, *leader.children(recursive=True)]
        return session

    yield start
    for session in sessions:
        session.leader.kill()
        session.send(signal.SIGKILL, session.processes)


class Session:
    """A command with a terminal, or with a pipe for its output, and the ways to stop it."""

    def __init__(self, line, folder, *, piped):
        self.folder, self.said, self.processes = folder, "", []
        self.reader, writer = os.pipe() if piped else os.openpty()
        os.set_blocking(self.reader, False)
        words = ["setsid", *([] if piped else ["--ctty"]), sys.executable, "-m", *line.split()]
        streams = {"stdin": writer, "stdout": writer, "stderr": writer}
        self.leader = subprocess.Popen(words, cwd=folder, **streams)
        os.close(writer)

    def runs(self):
        logs = self.folder.rglob("metrics.jsonl")
        return [log.parent for log in logs if read_metrics(log.parent, "train")]

    def ranks(self):
        """The processes that train, by rank. Their workers are forks, with the same variables."""
        found = [one for one in self.processes if "RANK" in one.environ()]
        found = [one for one in found if one.parent() not in found]
        return sorted(found, key=lambda one: one.environ()["RANK"])

    def has_ended(self):
        with suppress(OSError):
            while self.reader is not None and (text := os.read(self.reader, 2**16)):
                self.said += text.decode(errors="replace")
        return self.leader.poll() is not None and not any(map(is_alive, self.processes))

    def send(self, number, processes):
        for process in processes:
            with suppress(psutil.NoSuchProcess):
                process.send_signal(number)

    def stop(self, way):
        if way in ("closed terminal", "closed pipe"):
            os.close(self.reader)
            self.reader = None
            return
        name, _, whom = way.partition(" to ")
        if whom == "the group":
            os.killpg(self.leader.pid, signal.Signals[name])
            return
        chosen = {"all": self.processes, "the parent": self.processes[:1]}
        self.send(signal.Signals[name], chosen.get(whom) or self.ranks()[-1:])

    def wait(self):
        until(self.has_ended, "its end", more=lambda: self.said, times=2)
        self.has_ended()  # reads its last words
        return self.leader.returncode


def is_alive(process):
    with suppress(psutil.NoSuchProcess):
        return process.status() != psutil.STATUS_ZOMBIE
    return False


def long(*values):
    return pytest.param(*values, marks=pytest.mark.matrix)


ONE = "launchers train long.yaml"
TWO = f"{ONE} --processes 2"
PIPELINE = "launchers pipeline pipeline.yaml --no-check"
STUDY = "launchers study study.yaml --pilot --no-check"
DEEPSPEED = "deepspeed.launcher.runner --num_gpus 2 --master_port {port} --module stages long.yaml"


@pytest.mark.parametrize(
    ("line", "way", "status"),
    [
        (ONE, "closed terminal", 129),
        (TWO, "SIGTERM to all", 143),
        long(ONE, "SIGTERM to the parent", 143),
        long(ONE, "SIGUSR1 to all", 138),
        long(ONE, "closed pipe", STOPPED),
        long(TWO, "SIGINT to the group", 130),
        long(TWO, "SIGTERM to the last rank", STOPPED),
        long(PIPELINE, "SIGTERM to all", 143),
        long(PIPELINE, "closed terminal", 129),
        long(PIPELINE, "closed pipe", STOPPED),
        long(f"{STUDY} --at-once 2", "SIGTERM to the parent", 143),
        long(f"{STUDY} --at-once 2", "SIGTERM to all", 143),
        long(f"{STUDY} --at-once 1", "closed terminal", 129),
        long(f"{STUDY} --at-once 1 --processes 2", "SIGTERM to all", 143),
        long("stages long.yaml", "SIGTERM to the parent", STOPPED),
        long(DEEPSPEED, "SIGTERM to all", -signal.SIGTERM),
        long(DEEPSPEED, "SIGTERM to the parent", -signal.SIGTERM),
        long(DEEPSPEED, "SIGINT to the group", -signal.SIGINT),
        long(DEEPSPEED, "closed terminal", -signal.SIGHUP),
    ],
)
def test_a_stop_loses_no_step(line, way, status, started):
    runs = 2 if "--at-once 2" in line else 1
    session = started(line.format(port=_free_port()), runs=runs, piped=way == "closed pipe")
    session.stop(way)
    assert session.wait() == status, session.said
    assert len(session.runs()) == runs
    for run in session.runs():
        assert newest(run / "checkpoints", warn=pytest.fail).step == read_metrics(run)[-1]["step"]
    if way.startswith("SIG") and "rank" not in way:
        assert session.said.count("asked the run to save") == 1, session.said
    # At Ctrl-C, DeepSpeed's own program prints a traceback.
    assert session.said.count("Traceback") == (status == -signal.SIGINT), session.said
    assert "reads data" not in session.said and "that read it" not in session.said


HANGING = """
import os, sys
from pvvae.run.signals import StageStopRequest
sys.stdin.readline()
with StageStopRequest(program=None, is_silent=False).listening():
    print("listening", flush=True)
    if os.environ["RANK"] == "1":
        sys.stdin.readline()
        os._exit(1)
    import ctypes  # as in a collective call, Python runs no handler while it waits for this lock
    lock, library = ctypes.create_string_buffer(64), ctypes.CDLL(None)
    library.pthread_mutex_lock(lock)
    library.pthread_mutex_lock(lock)
"""


def test_after_one_process_has_failed_sigterm_ends_the_other_without_a_promise():
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    group = os.environ | {"WORLD_SIZE": "2", "MASTER_PORT": "1"}
    words = [sys.executable, "-c", HANGING]
    ranks = [subprocess.Popen(words, env=group | {"RANK": r}, text=True, **pipes) for r in "01"]
    try:
        for rank in ranks:
            print(file=rank.stdin, flush=True)
            assert rank.stdout.readline() == "listening\n"
        ranks[1].communicate("\n", timeout=60)
        ranks[0].terminate()
        assert ranks[0].communicate(timeout=60) == ("", "") and ranks[0].returncode == 143
    finally:
        for rank in ranks:
            rank.kill()


def test_an_ignored_signal_stays_ignored_and_a_closed_pipe_then_stops_nothing():
    for hangup, stops in ((signal.SIG_DFL, True), (signal.SIG_IGN, False)):  # the latter is nohup
        reader, writer = os.pipe()
        os.close(reader)
        before = signal.signal(signal.SIGHUP, hangup)
        try:
            with open(writer, "w") as pipe, redirect_stdout(pipe), saving_at_signals():
                print("a line", flush=True)
                signal.raise_signal(signal.SIGHUP)
                assert stop_asked() == stops
        finally:
            signal.signal(signal.SIGHUP, before)


def test_an_inner_command_does_not_withdraw_the_request_of_a_study():
    with saving_at_signals() as outer:
        with saving_at_signals():
            signal.raise_signal(signal.SIGTERM)
        assert stop_asked() and outer.status(0) == STOPPED
    assert not outer.file.exists()


def test_a_second_ctrl_c_ends_at_once_but_a_repeated_sigterm_does_not():
    with saving_at_signals() as request:
        assert not stop_asked()
        signal.raise_signal(signal.SIGTERM)
        signal.raise_signal(signal.SIGHUP)
        signal.raise_signal(signal.SIGTERM)
        assert stop_asked() and request.status(0) == 143
        with pytest.raises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
    assert not stop_asked() and not Path(request.file).exists()


def test_a_run_that_does_not_save_in_time_is_ended(monkeypatch):
    def hang():
        signal.raise_signal(signal.SIGTERM)
        os.read(os.pipe()[0], 1)

    monkeypatch.setenv(SECONDS_VARIABLE, "0.01")
    with pytest.raises(Terminated), saving_at_signals():
        hang()
    monkeypatch.setenv(SECONDS_VARIABLE, "soon")
    with pytest.raises(ConfigError, match="must be a number of seconds"), saving_at_signals():
        pass
