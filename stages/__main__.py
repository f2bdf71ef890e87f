"""Run one stage: ``deepspeed --module stages CONFIG.yaml key.path=value …``, or by itself."""

import argparse
import atexit
import gc
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NoReturn

from pvvae.packages import pin

if __name__ == "__main__":
    pin()  # before anything imports arch, which may also be a module of the user's

from pvvae.accelerator import keep_freed_memory, kernel_line, on_cpu, settle_accelerator
from pvvae.config import read_overrides
from pvvae.config.shipped import find_config
from pvvae.errors import ConfigError, memory_line, one_line, system_line

HEAD_START = 4.0
"""Seconds that a process waits before it says what may be the echo of another's trouble. A mistake
is mostly found by all processes, and one that ends breaks the connections of the others; but once
one has ended the launcher, which looks every second, ends the others. Ours: a few of its looks."""
UNREADABLE = (PermissionError, IsADirectoryError, NotADirectoryError)
"""What the system says of a file that the user named wrongly, or has to open to others. Whatever
else it says may be another next time, so a job tries again."""


def main(words: Sequence[str] | None = None, *, check_first: bool = False) -> int:
    """Exit status: 0 done, 2 a mistake of the user's, said in one line by one process.

    75 is a run that was asked to leave, and has saved. ``check_first`` makes the checks of
    ``pvvae train`` here, for a single process.
    """
    parser = argparse.ArgumentParser(prog="stages", description=__doc__)
    parser.add_argument("config", type=find_config, help="a YAML file that names a stage")
    parser.add_argument("overrides", nargs="*", metavar="key.path=value")
    parser.add_argument("--local_rank", type=int, help="appended by the deepspeed launcher")
    arguments = parser.parse_args(words)
    settle_accelerator()
    if on_cpu():
        keep_freed_memory()

    from pvvae import distributed
    from pvvae.run.stop_request import STOPPED, Stopped

    try:
        _run(arguments.config, arguments.overrides, check_first=check_first)
        status = 0
    except (ConfigError, *UNREADABLE) as error:
        if not distributed.is_main():
            time.sleep(HEAD_START)
            print(file=sys.stderr)  # below the main process's progress bar
        line = system_line(error) if isinstance(error, OSError) else one_line(error)
        print(f"pvvae: {line}", file=sys.stderr, flush=True)
        status = 2
    except Stopped as stopped:
        if distributed.is_main():
            print(f"pvvae: {stopped}", file=sys.stderr, flush=True)
        status = STOPPED
    except KeyboardInterrupt:
        status = 130
    except Exception as error:
        if distributed.world_size() > 1:
            time.sleep(HEAD_START)
        wanting = memory_line(error)
        if (trouble := wanting or kernel_line(error)) is None:
            raise
        print(f"pvvae: {trouble}", file=sys.stderr, flush=True)
        # Others may have had the memory: there is sense in another try.
        status = 2 if wanting is None else 1
    if distributed.world_size() > 1:
        # After a mistake an orderly end would also wait for processes that wait for this one.
        distributed.leave(status)
    return status


def _run(path: Path, overrides: Sequence[str], *, check_first: bool) -> None:
    from pvvae.engine import start, stop
    from pvvae.run.group_hang import ended_if_hung
    from pvvae.run.progress_bar import say
    from pvvae.run.request import recording
    from stages import program

    stage = program.resume(path, read_overrides(overrides))
    config = stage.config
    if not gc.isenabled():  # see run_as_process
        gc.freeze()
        gc.enable()
    if check_first:
        if stage.already_finished():
            return
        config.check(1)
    start(longest_step=config.longest_step)
    if stage.note:
        say(stage.note)
    folder = Path(config.run)
    with ended_if_hung(folder, longest_step=config.longest_step), recording(stage.request):
        stage.run(config)
    stop()


def run_as_process(*, check_first: bool = False) -> NoReturn:
    """Run :func:`main` in a process that does nothing else, and end the process."""
    from pvvae.run.process_lifetime import follow_lifeline

    follow_lifeline()
    # Imports create many long-lived objects and little garbage, and DeepSpeed asks for several full
    # collections. So nothing is collected while importing, and those objects are frozen afterwards.
    gc.disable()
    status = main(check_first=check_first)

    from pvvae.distributed import leave

    # A single process has gloo's threads too, which can abort Python's own shutdown: see leave.
    atexit._run_exitfuncs()
    leave(status)


if __name__ == "__main__":
    run_as_process()
