"""Run one stage: ``deepspeed --module stages CONFIG.yaml key.path=value …``, or by itself."""

import argparse
import atexit
import gc
import os
import sys
import time
import traceback
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, NoReturn

from pvvae.packages import pin
from pvvae.utf8 import restart_in_utf8

if __name__ == "__main__":
    restart_in_utf8()
    pin()  # before anything imports arch, which may also be a module of the user's

from pvvae.accelerator import (
    VISIBLE,
    keep_freed_memory,
    kernel_line,
    on_cpu,
    recover_devices,
    recover_remote_devices,
    settle_accelerator,
)
from pvvae.allocation import refuse_copies
from pvvae.config import read_overrides
from pvvae.config.deepspeed_file import add_deepspeed_options, with_deepspeed_option
from pvvae.config.sources import find_config
from pvvae.errors import ConfigError, Terminated, memory_line, one_line, system_line
from pvvae.outages import OUTAGE, OutageError, naming_outages

HEAD_START = 4.0
"""Seconds that a process waits before reporting an error that may be a duplicate or a side effect.
Most config errors are raised by all processes, and one that exits breaks the others' connections.
The launcher polls every second and kills the rest once one has exited, so a few seconds leave only
the first report."""
UNREADABLE = (PermissionError, IsADirectoryError, NotADirectoryError)
"""OS errors that the user must fix, by correcting a path or its permissions. Other OS errors may be
temporary, so a job retries after them."""


def main(
    words: Sequence[str] | None = None, *, check_first: bool = False, may_restart: bool = False
) -> int:
    """Run a stage, and return the exit status.

    0 means done; 2 a user error, which one process reports in one line; 74 that storage stayed
    away; 75 that the run saved and stopped on request. ``check_first`` runs the checks of
    ``pvvae train`` here, for one process.
    With ``may_restart``, the process is replaced by a new one if the run needs another ``arch``.
    """
    parser = argparse.ArgumentParser(prog="stages", description=__doc__)
    parser.add_argument("config", type=find_config, help="a YAML file that names a stage")
    parser.add_argument("overrides", nargs="*", metavar="key.path=value")
    parser.add_argument("--local_rank", type=int, help="appended by the deepspeed launcher")
    parser.add_argument("--stop-file", help="save and stop when this file appears")
    add_deepspeed_options(parser)
    arguments = parser.parse_intermixed_args(words)
    settle_accelerator()
    if on_cpu():
        keep_freed_memory()

    from pvvae import distributed
    from pvvae.run.own_code import running
    from pvvae.run.processes import STOP_FILE_VARIABLE, STOPPED, Stopped
    from pvvae.run.progress import log_line
    from pvvae.run.signals import (
        StageStopRequest,
        deepspeed_caller,
        deepspeed_launcher,
        deepspeed_program,
    )

    # A command that has named a stop file in the environment reports on the request itself.
    is_silent = STOP_FILE_VARIABLE in os.environ or os.environ.get("RANK", "0") != "0"
    program = deepspeed_program()
    if arguments.stop_file:
        os.environ[STOP_FILE_VARIABLE] = arguments.stop_file
    try:
        refuse_copies(os.environ)
        if program is not None:  # its environment is still the one that it was started with
            recover_devices(program.environ().get(VISIBLE), program.cmdline())
        elif (launcher := deepspeed_launcher()) is not None:
            caller = deepspeed_caller(launcher)
            asked = caller.environ().get(VISIBLE) if caller else None
            recover_remote_devices(launcher.environ().get(VISIBLE), asked=asked)
        with naming_outages():
            path, overrides = arguments.config, with_deepspeed_option(arguments)
        restart = _restart if may_restart else None
        with (
            naming_outages(),
            running(path, read_overrides(overrides), starts=True, restart=restart) as note,
        ):
            _say_once(note)
            _run(
                path,
                overrides,
                check_first=check_first,
                listening=lambda: StageStopRequest(
                    program=program, is_silent=is_silent
                ).listening(),
            )
        status = 0
    except (ConfigError, OutageError, *UNREADABLE) as error:
        if not distributed.is_main():
            time.sleep(HEAD_START)
            print(file=sys.stderr)  # below the main process's progress bar
        line = system_line(error) if isinstance(error, OSError) else one_line(error)
        log_line(f"pvvae: {line}")
        print(f"pvvae: {line}", file=sys.stderr, flush=True)
        status = OUTAGE if isinstance(error, OutageError) else 2
    except Stopped as stopped:
        if distributed.is_main():
            print(f"pvvae: {stopped}", file=sys.stderr, flush=True)
        status = STOPPED
    except KeyboardInterrupt as interrupt:
        status = 128 + interrupt.number if isinstance(interrupt, Terminated) else 130
    except Exception as error:
        if distributed.world_size() > 1:
            time.sleep(HEAD_START)
        log_line(traceback.format_exc().rstrip())
        wanting = memory_line(error)
        if (trouble := wanting or kernel_line(error)) is None:
            raise
        log_line(f"pvvae: {trouble}")
        print(f"pvvae: {trouble}", file=sys.stderr, flush=True)
        # Another program may have held the memory, so a retry can succeed.
        status = 2 if wanting is None else 1
    if distributed.world_size() > 1:
        # After an error, a clean shutdown would deadlock with processes that wait for this one.
        distributed.leave(status)
    return status


def _say_once(note: str) -> None:
    if note and os.environ.get("RANK", "0") == "0":
        print(note, flush=True)


def _restart(note: str) -> NoReturn:
    from pvvae.launch import python_module

    _say_once(note)
    module: Any = sys.modules["__main__"].__spec__
    os.execv(sys.executable, [*python_module(module.name), *sys.argv[1:]])


def _run(
    path: Path,
    overrides: Sequence[str],
    *,
    check_first: bool,
    listening: Callable[[], AbstractContextManager[None]],
) -> None:
    from pvvae import distributed
    from pvvae.engine import start, stop
    from pvvae.engine.segments import compile_caches
    from pvvae.metrics.closing_line import closing_line
    from pvvae.run.group_hang import ended_if_hung
    from pvvae.run.origins import changes_of_run
    from pvvae.run.progress import say
    from pvvae.run.resume import recording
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
    if getattr(config, "tuning", None) is not None:
        os.environ.update(compile_caches(Path(config.tuning.folder), os.environ))
    start(longest_step=config.longest_step)
    if stage.note:
        say(stage.note)
    folder = Path(config.run)
    changes = changes_of_run(folder, path, read_overrides(overrides))
    with (
        listening(),  # until here there is nothing to save, so a signal ends the process at once
        ended_if_hung(folder, longest_step=config.longest_step),
        recording(stage.request, changes),
    ):
        _verify_weights(program.resolved(config))
        stage.run(config)
    if distributed.is_main():
        say(closing_line(folder))
    stop()


def _verify_weights(plain: dict[str, Any]) -> None:
    """Hash the checkpoints that a stage reads once, and not on each process at each use."""
    from pvvae import distributed
    from pvvae.run.checkpoints import verify_once
    from pvvae.run.data_seen import value_at
    from pvvae.run.declarations import NETWORK_INPUTS, interface_of
    from pvvae.run.folder import is_finished
    from pvvae.run.inputs import inputs_of

    def needed() -> list[str]:
        # A resumed network that trains all its weights does not read its initial ones.
        trains_all = interface_of(plain).output in ("image_vae", "video_vae", "denoiser")
        skips_start = resumes and trains_all and not value_at(plain, "objective.regularizers")
        inputs = (one for one in inputs_of(plain).values() if one.holds in NETWORK_INPUTS)
        return [one.name for one in inputs if not (skips_start and one.use == "start")]

    folder = Path(plain["run"])
    if distributed.from_main(lambda: is_finished(folder)):
        return
    resumes = verify_once(folder)
    for name in distributed.from_main(needed):
        verify_once(Path(name))


def run_as_process(*, check_first: bool = False) -> NoReturn:
    """Run :func:`main` as the whole work of this process, then exit."""
    from pvvae.distributed import leave
    from pvvae.run.processes import follow_lifeline
    from pvvae.run.signals import surviving_output

    follow_lifeline()
    # Imports create many long-lived objects and little garbage, and DeepSpeed triggers several full
    # collections. So disable the collector during imports, and freeze those objects afterwards.
    gc.disable()
    with surviving_output():
        status = main(check_first=check_first, may_restart=True)
        # Even a single process has gloo threads, which can abort Python's shutdown: see leave.
        atexit._run_exitfuncs()
        leave(status)


if __name__ == "__main__":
    run_as_process()
