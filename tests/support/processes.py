"""Python programs in processes of their own, alone or as a group, which begin with torch imported.

A new interpreter imports torch and DeepSpeed for five seconds. A server imports them once, and each
of these processes is a fork of it.
"""

import gc
import multiprocessing
import os
import runpy
import signal
import socket
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import chdir, contextmanager
from dataclasses import dataclass
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import Any

from pvvae.accelerator import on_cpu

ROOT = Path(__file__).resolve().parents[2]
PRELOADED = [
    *("tests.support.processes", "launchers.cli", "stages.program", "pvvae.engine", "deepspeed"),
    *("pvvae.vae.trainer", "pvvae.denoiser.trainer", "wandb", "torch._dynamo"),
    *("pvvae.plan.trials.dry_run", "launchers.commands.checking.dry_run"),
]
"""What most of them would import. Not what reads the environment as it is imported."""


@dataclass(frozen=True)
class Ended:
    """What became of a program."""

    returncode: int
    stdout: str
    stderr: str


def forget_power_loss() -> None:
    """From now on this process waits for no disk: a test's files need not outlive the machine."""
    os.fsync = lambda descriptor: None


def collect_garbage_seldom() -> None:
    """Python's default looks for cycles after every 700 new objects, and torch makes millions."""
    gc.set_threshold(50_000, 20, 20)


def run_python(
    words: Sequence[str | Path],
    *,
    env: Mapping[str, str] | None = None,
    folder: Path = ROOT,
    timeout: float = 600,
) -> Ended:
    """``python WORDS``, where WORDS begin with ``-c`` or ``-m``.

    Args:
        words: the program and its arguments.
        env: variables that it has beside those of this process.
        folder: where it runs; the project's by default.
        timeout: seconds after which it is killed and the test fails.
    """
    with _started(words, env or {}, folder) as running:
        return running.ended(timeout)


def run_pvvae(*words: str | Path) -> Ended:
    """``pvvae WORDS`` in the project's folder."""
    return run_python(["-m", "launchers", *words])


def run_group(words: list[str], *, processes: int, timeout: float = 600) -> list[str]:
    """``python WORDS`` in each process of a group, as a launcher starts it; their outputs by rank.

    Raises:
        AssertionError: with the output of the first that failed.
    """
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = str(probe.getsockname()[1])
    started = [
        _Running(
            words,
            {
                "RANK": str(rank),
                "LOCAL_RANK": str(rank),
                "WORLD_SIZE": str(processes),
                "LOCAL_SIZE": str(processes),
                "MASTER_ADDR": "127.0.0.1",
                "MASTER_PORT": port,
                "OMP_NUM_THREADS": "1",
                **({"DS_ACCELERATOR": "cpu"} if on_cpu() else {}),
            },
        )
        for rank in range(processes)
    ]
    try:
        ended = [running.ended(timeout) for running in started]
    finally:
        for running in started:
            running.close()
    outputs = [one.stdout + one.stderr for one in ended]
    for one, output in zip(ended, outputs, strict=True):
        assert one.returncode == 0, output
    return outputs


class _Running:
    """A program that runs; its output is in files, which no process waits to write to."""

    def __init__(
        self, words: Sequence[str | Path], env: Mapping[str, str], folder: Path = ROOT
    ) -> None:
        # DeepSpeed looks for GPUs as it is imported, and CUDA does not survive a fork.
        context: Any = multiprocessing.get_context("forkserver" if on_cpu() else "spawn")
        if on_cpu():
            context.set_forkserver_preload(PRELOADED)
        self._folder = tempfile.TemporaryDirectory()
        outputs = [Path(self._folder.name) / name for name in ("stdout", "stderr")]
        self._outputs = outputs
        self._process: BaseProcess = context.Process(
            target=_run, args=(list(map(str, words)), dict(os.environ) | env, folder, *outputs)
        )
        with chdir(ROOT):  # whence the server, begun with the first of them, imports
            self._process.start()

    def ended(self, timeout: float) -> Ended:
        self._process.join(timeout)
        code = self._process.exitcode
        texts = [path.read_text() if path.exists() else "" for path in self._outputs]
        assert code is not None, f"still running after {timeout:g} seconds:\n{''.join(texts)}"
        return Ended(code, *texts)

    def close(self) -> None:
        if self._process.exitcode is None:
            self._process.kill()
            self._process.join()
        self._folder.cleanup()


@contextmanager
def _started(
    words: Sequence[str | Path], env: Mapping[str, str], folder: Path
) -> Iterator[_Running]:
    running = _Running(words, env, folder)
    try:
        yield running
    finally:
        running.close()


def _run(words: list[str], env: dict[str, str], folder: Path, stdout: Path, stderr: Path) -> None:
    """In the new process: become what ``python WORDS`` would be."""
    gc.freeze()  # a collection would copy every page that is shared with the server
    collect_garbage_seldom()
    forget_power_loss()
    for number, path in ((1, stdout), (2, stderr)):
        file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.dup2(file, number)
        os.close(file)
    os.environ.clear()
    os.environ.update(env)
    if "OMP_NUM_THREADS" in env:  # torch read it when the server began
        import torch

        torch.set_num_threads(int(env["OMP_NUM_THREADS"]))
    os.chdir(folder)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # as at a terminal; nohup ignores it
    how, what, *arguments = words
    sys.argv = [what, *arguments]
    if how == "-c":
        exec(compile(what, "<string>", "exec"), {"__name__": "__main__"})
    else:
        runpy.run_module(what, run_name="__main__", alter_sys=True)
