"""Checking that the annotation files of the videos can be read, or skipping the damaged ones.

``prepare.skip_unreadable=true`` lets any pipeline or study skip them. It is added to the commands
last, so it changes neither a folder's name nor the address of a study's run.
"""

from collections.abc import Sequence

from launchers.jobs.command import Command, ConsoleCommand
from launchers.recipe.prepared import list_sources
from pvvae.data.prepare.sources import Fault
from pvvae.errors import ConfigError, quoted

SKIP_VARIABLE = "prepare.skip_unreadable"


def take_skip_unreadable(words: Sequence[str]) -> tuple[list[str], bool]:
    """Remove ``prepare.skip_unreadable=`` from the arguments; return the rest and its value.

    Raises:
        ConfigError: if that is neither true nor false.
    """
    others, skips = [], False
    for word in words:
        name, _, value = word.partition("=")
        if name.replace("-", "_") != SKIP_VARIABLE:
            others.append(word)
        elif value.lower() in ("true", "false"):
            skips = value.lower() == "true"
        else:
            raise ConfigError(f"{SKIP_VARIABLE}: must be true or false, got {quoted(value)}")
    return others, skips


def skipping_unreadable(command: Command) -> Command:
    """The command with ``--skip-unreadable`` if it packs videos, and otherwise as it is."""
    if isinstance(command, ConsoleCommand) and command.packs:
        return ConsoleCommand(words=(*command.words, "--skip-unreadable"))
    return command


SHOWN = 3
"""The number of faulty annotation files listed by name. The rest are only counted."""


def check_annotations(command: ConsoleCommand, *, is_done: bool) -> tuple[str, list[str]]:
    """The problem that stops a command which packs videos, if it has one, and its warnings.

    A command that ``is_done`` only gets warnings, because it will not read the files again.

    Raises:
        ConfigError: if the videos cannot be listed at all.
    """
    faults = list_sources(command.arguments).faults
    return check_faults(faults, skips=command.arguments.skip_unreadable, is_done=is_done)


def check_faults(faults: Sequence[Fault], *, skips: bool, is_done: bool) -> tuple[str, list[str]]:
    """As :func:`check_annotations`, for the faults of any listing of videos."""
    unreadable = [fault.text for fault in faults if fault.severity != "warning"]
    warnings = [fault.text for fault in faults if fault.severity == "warning"]
    if unreadable and not (is_done or skips):
        remedy = f"to go on without {'them' if unreadable[1:] else 'it'}, add {SKIP_VARIABLE}=true"
        return "; ".join([*_first_few(unreadable), remedy]), _first_few(warnings)
    outcome = "the clips are prepared already" if is_done else "this is skipped"
    return "", _first_few([*(f"{text} ({outcome})" for text in unreadable), *warnings])


def _first_few(lines: Sequence[str]) -> list[str]:
    rest = len(lines) - SHOWN
    return [*lines[:SHOWN], *([f"and {rest} more such annotation files"] if rest > 0 else [])]
