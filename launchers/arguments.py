"""Declaring a command: its arguments, its help with an example, and the function it runs."""

import argparse
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn, get_args

from arch import ranges
from arch.ranges import Length, Pixels
from launchers.shipped_configs import config_named
from pvvae.addresses import is_remote
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    Commands = argparse._SubParsersAction["Parser"]

GOES_ON = "run the same command again to continue"
BEGINS_ANEW = "given again, the command begins anew"
UNTOUCHED = "{out} is as it was before"
"""The three messages after an interrupt. Braces name arguments of the command."""

RunCommand = Callable[[argparse.Namespace], int]
"""Runs a command with its parsed arguments, and returns the exit status."""


class Parser(argparse.ArgumentParser):
    """An argument parser whose errors are one line."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**{"suggest_on_error": True, **options})

    def error(self, message: str) -> NoReturn:
        """Raise argparse's error message as a ConfigError, without printing the usage."""
        command = self.prog.partition(" ")[2]
        where = f"{command}: " if command else ""
        raise ConfigError(f"{where}{message}; see `{self.prog} --help`")

    def parse_known_args(  # type: ignore[override]
        self, args: Any = None, namespace: Any = None
    ) -> tuple[argparse.Namespace, list[str]]:
        """Parse as usual, except that an override ends the values of an option with several."""
        if args is None or all(action.dest != "overrides" for action in self._actions):
            return super().parse_known_args(args, namespace)
        several = (one for one in self._actions if one.nargs in ("+", "*"))
        lists = {
            name
            for one in several
            if "=" not in str(one.metavar)  # as it is in an option that takes overrides itself
            for name in one.option_strings
        }
        words: list[str] = []
        last: list[str] = []
        is_listing = False
        for word in args:
            is_listing = word in lists or (is_listing and "=" not in word and word[:2] != "--")
            (last if is_listing else words).append(word)
        return super().parse_known_args([*words, *last], namespace)


def add_command(
    commands: Commands,
    name: str,
    *,
    help: str,
    more: str = "",
    run: RunCommand,
    interrupted: str = BEGINS_ANEW,
    made: str = "",
    then: Sequence[str] = (),
) -> Parser:
    """Add a subcommand, and return its parser, to which the caller adds the arguments.

    Args:
        commands: the subparsers to add it to.
        name: the word that chooses it.
        help: one line for the list of commands.
        more: examples and notes, shown below the command's own help.
        run: called with the parsed arguments.
        interrupted: the message after Ctrl-C.
        made: the heading of the summary box after a success; braces name arguments. There is no box
            if this is empty, or after JSON output.
        then: commands that one may want next, written in the same way; shown in the box.
    """
    parser = commands.add_parser(
        name,
        help=help,
        description=help[0].upper() + help[1:] + ".",
        epilog=more,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    parser.set_defaults(command=run, interrupted=interrupted, made=made, then=then)
    return parser


def add_overrides(command: Parser) -> None:
    """Add the positional ``key.path=value`` arguments, which override config values."""
    command.add_argument(
        "overrides",
        nargs="*",
        metavar="key.path=value",
        help="values to use in place of the config's, such as optimizer.lr=1e-4",
    )


def number(kind: Any) -> Callable[[str], Any]:
    """An argparse type for numbers within a declared range, such as ``arch.ranges.Count``."""
    plain, allowed = get_args(kind)[0], ranges.declared(kind)

    def read(word: str) -> Any:
        try:
            value = plain(word)
        except ValueError:
            what = "a whole number" if plain is int else "a number"
            raise argparse.ArgumentTypeError(f"must be {what}, got {word!r}") from None
        if value not in allowed:
            raise argparse.ArgumentTypeError(f"must be {allowed.wanted(value)}, got {word}")
        return value

    read.__name__ = plain.__name__  # as argparse names a kind of word
    return read


def add_number(
    parser: argparse._ActionsContainer,
    name: str,
    kind: Any,
    default: float,
    help: str,
    *,
    metavar: str = "N",
    note: str = "",
) -> None:
    """Add an option for a :func:`number`, whose help ends with its default and a note on that."""
    shown = str(default).removesuffix(".0") + (note and f", {note}")
    parser.add_argument(
        name, type=number(kind), default=default, metavar=metavar, help=f"{help}; default: {shown}"
    )


def add_config(parser: argparse.ArgumentParser, what: str, **options: Any) -> None:
    """Add the positional argument that names a stage's config, which may be a shipped one."""
    help = f"{what}; `pvvae configs` lists them"
    parser.add_argument("config", type=config_named, metavar="CONFIG", help=help, **options)


def add_blocks(parser: argparse.ArgumentParser, *, default: int, what: str) -> None:
    """Add the option ``--blocks``, the number of times a benchmark measures each ``what``."""
    add_number(parser, "--blocks", ranges.Several, default, f"how often each {what} is timed")


def add_page_folder(parser: argparse.ArgumentParser, default: str, *, metavar: str = "OUT") -> None:
    """Add the option ``--out`` of a command that writes a page."""
    help = f"folder for the page; default: {default}"
    parser.add_argument("--out", type=Path, default=Path(default), metavar=metavar, help=help)


def add_runs(parser: argparse.ArgumentParser) -> None:
    """Add the folder of runs that a command looks at."""
    help = "folder of runs; default: runs"
    parser.add_argument(
        "runs", type=Path, nargs="?", default=Path("runs"), metavar="RUNS", help=help
    )


def existing_file(path: Path, what: str) -> Path:
    """Check that ``path`` is a file, and return it. ``what`` describes it in the error.

    Raises:
        ConfigError: if there is no such file.
    """
    if not path.is_file():
        raise ConfigError(f"{path}: no such {what}")
    return path


def folder_here(word: str) -> Path:
    """An argparse type for a local path. It refuses URLs, which ``Path`` would mangle."""
    if is_remote(word):
        raise argparse.ArgumentTypeError(
            f"{word} is an address; name a folder on this machine. Training, evaluations and "
            "`pvvae data list` and `inspect` read addresses"
        )
    return Path(word)


def folder_anywhere(word: str) -> Path | str:
    """An argparse type for a local path or a URL."""
    return word if is_remote(word) else Path(word)


def rows_and_columns(option: str, word: str) -> tuple[int, int]:
    """Parse a size such as ``256x448`` into height and width.

    Raises:
        ConfigError: if it is not written so, or a number is out of range.
    """
    height, _, width = word.partition("x")
    if not (height.isdecimal() and width.isdecimal()):
        raise ConfigError(f"{option}: must be written height x width, as in 256x256, got {word!r}")
    return in_range(option, height, kind=ranges.Pixels), in_range(option, width, kind=ranges.Pixels)


def in_range(option: str, word: str, *, kind: Any) -> Any:
    """Parse a part of an option's value as a number of a type such as ``arch.ranges.Count``.

    Raises:
        ConfigError: if it is not a number, or is out of range.
    """
    try:
        return number(kind)(word)
    except argparse.ArgumentTypeError as error:
        raise ConfigError(f"{option}: {error}") from None


def clip_of(text: str) -> tuple[int, int, int]:
    """Frames, height and width from ``TxHxW``.

    Raises:
        ConfigError: if it is not written so, or a number is out of range.
    """
    parts = text.split("x")
    if len(parts) != 3 or not all(part.isdecimal() for part in parts):
        raise ConfigError(f"--clip: is written TxHxW, such as 17x256x256, got {text!r}")
    return (
        in_range("--clip: frames", parts[0], kind=Length),
        in_range("--clip: height", parts[1], kind=Pixels),
        in_range("--clip: width", parts[2], kind=Pixels),
    )


def add_no_check(parser: argparse.ArgumentParser) -> None:
    """Declare ``--no-check`` for a command that starts a job graph."""
    parser.add_argument(
        "--no-check", action="store_true", help="start without checking data, disk and memory"
    )


def add_outdated_choice(parser: argparse.ArgumentParser, *, retrain: bool = False) -> None:
    """Declare ``--rerun`` and ``--accept`` for a pipeline or a table, and perhaps ``--retrain``."""
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument(
        "--rerun",
        action="store_true",
        help="train outdated runs again; the old ones are kept in .replaced",
    )
    choice.add_argument(
        "--accept",
        action="store_true",
        help="keep existing checkpoints although their config, data or plugins have changed",
    )
    if retrain:
        choice.add_argument(
            "--retrain",
            action="store_true",
            help="train a finished pipeline again, as after editing pvvae's source; an "
            "interrupted one continues, except with size=overfit",
        )


def given_flags(arguments: argparse.Namespace, *names: str) -> list[str]:
    """The options in ``names`` that the user set, as arguments for repeating the command."""
    words = []
    for name in names:
        if value := vars(arguments)[name.replace("-", "_")]:
            words += [f"--{name}", *([] if value is True else [str(value)])]
    return words
