"""The console command ``pvvae``. Each command imports what it needs when it is given."""

import argparse
import functools
import importlib
import io
import os
import shlex
import signal
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import FrameType

from launchers.arguments import BEGINS_ANEW, Parser
from pvvae import __version__
from pvvae.accelerator import kernel_line, settle_accelerator
from pvvae.allocation import refuse_copies
from pvvae.config.deepspeed_file import with_deepspeed_option
from pvvae.errors import ConfigError, Terminated, memory_line, one_line, system_line
from pvvae.outages import OUTAGE, OutageError, naming_outages

GROUPS = {
    "train": ("pipeline", "data", "train", "configs", "status", "watch", "report"),
    "use a model": ("demo", "sample", "reconstruct", "predict", "export", "push"),
    "compare": ("study", "evaluate", "metrics", "compare", "analyze", "probe"),
    "check a machine": ("plan", "dry_run", "debug", "doctor", "bench", "weights", "completion"),
}
"""The commands under each heading of the help."""
FOLDERS = dict(zip(GROUPS, ("training", "using", "comparing", "checking"), strict=True))
"""The folder of ``launchers/commands`` that has a module for each command of a heading."""
COMMANDS = tuple(name for names in GROUPS.values() for name in names)

START = """\
three ways in:
  a rehearsal    pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=mini
  a cluster      pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=base --slurm
  a comparison   pvvae study configs/studies/prediction.yaml videos=DIR size=small
"""


def main(words: Sequence[str] | None = None) -> int:
    """Run a command and return its exit status. A user error prints one line and returns 2."""
    arguments = argparse.Namespace(interrupted=BEGINS_ANEW)
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.errors == "strict":
        sys.stdout.reconfigure(errors="backslashreplace")  # a terminal may lack a name's letters
    try:
        arguments = parse(words)
        settle_accelerator()
        if (words or sys.argv[1:])[0] in ("pipeline", "study"):  # they begin with other work
            refuse_copies(os.environ)
        # A notebook sets this for its subprocesses, to a package that we may not have.
        os.environ.pop("MPLBACKEND", None)
        with _unwinding_at_signals(), naming_outages():
            status: int = arguments.command(arguments)
        plain = vars(arguments).get("json") is True  # a program may read it at a terminal too
        if status == 0 and arguments.made and sys.stdout.isatty() and not plain:
            _close(arguments)
        sys.stdout.flush()
        return status
    except ConfigError as error:
        return _refuse(one_line(error))
    except OutageError as error:
        _refuse(str(error))
        return OUTAGE
    except BrokenPipeError:  # pvvae configs | head
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0
    except OSError as error:
        return _refuse(system_line(error))
    except (MemoryError, RuntimeError) as error:
        if (line := memory_line(error) or kernel_line(error)) is None:
            raise
        return _refuse(line)
    except KeyboardInterrupt as interrupt:
        from pvvae.run.signals import discard_unread_output

        discard_unread_output()
        left = arguments.interrupted.format_map(vars(arguments))  # the command may have changed it
        print(f"pvvae: interrupted; {left}", file=sys.stderr)
        return 128 + (interrupt.number if isinstance(interrupt, Terminated) else signal.SIGINT)


def _refuse(line: str) -> int:
    """Print a line about a mistake, and add it to the log if this is a pipeline's command."""
    from pvvae.run.progress import log_line

    print(f"pvvae: {line}", file=sys.stderr)
    log_line(f"pvvae: {line}")
    return 2


def _close(arguments: argparse.Namespace) -> None:
    """Print the summary box, unless this command is a part of a pipeline."""
    from launchers.closing import closing
    from pvvae.run.progress import PLACE

    if PLACE in os.environ:
        return
    words = vars(arguments)
    quoted = {k: shlex.quote(str(v)) if isinstance(v, Path) else v for k, v in words.items()}
    then = [command.format_map(quoted) for command in arguments.then]
    closing(arguments.made.format_map(words), then=then)


@contextmanager
def _unwinding_at_signals() -> Iterator[None]:
    """Let SIGTERM and SIGHUP end a command as Ctrl-C does, so that its partial files are removed.

    A command whose terminal closes without that signal, as after ``disown``, goes on.
    """
    from pvvae.run.signals import surviving_output

    mine, came = os.getpid(), set[int]()

    def end(number: int, frame: FrameType | None) -> None:
        if os.getpid() != mine:
            signal.signal(number, signal.SIG_DFL)  # a forked worker: it has nothing to tidy up
            os.kill(os.getpid(), number)
        elif not (came and number == signal.SIGHUP):  # a closing terminal sends it twice
            came.add(number)
            raise Terminated(number)

    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            for number in (signal.SIGTERM, signal.SIGHUP):
                if signal.getsignal(number) is signal.SIG_DFL:
                    stack.callback(signal.signal, number, signal.signal(number, end))
            if any(map(os.isatty, (1, 2))):
                stack.enter_context(surviving_output())
        yield


class _WithoutCommands(argparse.RawDescriptionHelpFormatter):
    """Leaves out argparse's flat list of commands; the epilog has them in groups."""

    def add_argument(self, action: argparse.Action) -> None:
        if not isinstance(action, argparse._SubParsersAction):
            super().add_argument(action)


@functools.cache
def parser() -> Parser:
    """The parser of all commands. It is cached, since a study parses a command for each run."""
    whole = Parser(
        prog="pvvae",
        description=f"Train and use predictive video VAEs, and denoisers for them.\n\n{START}",
        formatter_class=_WithoutCommands,
        allow_abbrev=False,
    )
    whole.add_argument("--version", action="version", version=f"pvvae {__version__}")
    commands = whole.add_subparsers(
        required=True, metavar="COMMAND", parser_class=Parser, prog="pvvae"
    )
    for group, names in GROUPS.items():
        for name in names:
            # They are imported by name because some run other commands, and so import this file.
            importlib.import_module(f"launchers.commands.{FOLDERS[group]}.{name}").add(commands)
    summaries = {choice.dest: choice.help for choice in commands._choices_actions}
    whole.usage = "pvvae [-h] [--version] COMMAND ..."
    whole.epilog = "".join(_listed(group, summaries) for group in GROUPS)
    whole.epilog += "`pvvae COMMAND --help` has the options and examples of a command."
    return whole


def _listed(group: str, summaries: Mapping[str, str | None]) -> str:
    names = [name.replace("_", "-") for name in GROUPS[group]]
    return f"{group}:\n" + "".join(f"  {name:<13}{summaries[name]}\n" for name in names) + "\n"


def parse(words: Sequence[str] | None) -> argparse.Namespace:
    """Parse a command line.

    Raises:
        ConfigError: for words that no command has.
    """
    whole = parser()
    arguments, others = whole.parse_known_args(words)
    if others:
        # argparse gives up on key.path=value words that come after an option.
        if "overrides" not in arguments or any(word.startswith("-") for word in others):
            whole.error(f"unrecognized arguments: {' '.join(others)}")
        arguments.overrides = [*arguments.overrides, *others]  # the parser keeps its default
    if "deepspeed_config" in arguments:
        arguments.overrides = with_deepspeed_option(arguments)
    return arguments


if __name__ == "__main__":  # python -m launchers.cli, beside python -m launchers
    sys.exit(main())
