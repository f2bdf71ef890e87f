"""``prepare.skip_unreadable=true``, which lets any pipeline or study skip damaged annotations.

It is added to the commands last, so it changes no folder's name and no address of a study.
"""

from collections.abc import Sequence

from launchers.machines.command import Command, ConsoleCommand
from pvvae.errors import ConfigError, quoted

VARIABLE = "prepare.skip_unreadable"


def take_skip_unreadable(words: Sequence[str]) -> tuple[list[str], bool]:
    """The other ``name=value`` words, and the variable's value.

    Raises:
        ConfigError: if that is neither true nor false.
    """
    others, skips = [], False
    for word in words:
        name, _, value = word.partition("=")
        if name.replace("-", "_") != VARIABLE:
            others.append(word)
        elif value.lower() in ("true", "false"):
            skips = value.lower() == "true"
        else:
            raise ConfigError(f"{VARIABLE}: must be true or false, got {quoted(value)}")
    return others, skips


def skipping_unreadable(command: Command) -> Command:
    """The command with ``--skip-unreadable`` if it packs videos, and otherwise as it is."""
    if isinstance(command, ConsoleCommand) and command.packs:
        return ConsoleCommand(words=(*command.words, "--skip-unreadable"))
    return command
