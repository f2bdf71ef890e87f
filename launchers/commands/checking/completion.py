"""``pvvae completion``: a script that lets a shell complete commands, options and files."""

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from launchers.arguments import add_command, folder_anywhere, folder_here

if TYPE_CHECKING:
    from launchers.arguments import Commands

SHELLS = ("bash", "zsh", "fish")

EXAMPLE = """\
examples:
  source <(pvvae completion bash)                                    in ~/.bashrc
  pvvae completion zsh > ~/.zsh/completions/_pvvae                   in a folder of $fpath
  pvvae completion fish > ~/.config/fish/completions/pvvae.fish
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    completion = add_command(
        commands,
        "completion",
        help="print a shell completion script",
        more=EXAMPLE,
        run=_completion,
    )
    completion.add_argument("shell", choices=SHELLS, help="the shell that you use")


def _completion(arguments: argparse.Namespace) -> int:
    import shtab

    from launchers.cli import parser

    whole = parser()
    for action in _actions(whole):
        if action.type in (Path, folder_here, folder_anywhere) and action.choices is None:
            action.complete = shtab.FILE  # type: ignore[attr-defined]
    print(shtab.complete(whole, arguments.shell))
    return 0


def _actions(parser: argparse.ArgumentParser) -> Iterator[argparse.Action]:
    """Yield every argument and option of a parser and, recursively, of its subcommands."""
    for action in parser._actions:  # argparse has no other way to ask
        yield action
        if isinstance(action, argparse._SubParsersAction):
            for below in action.choices.values():
                yield from _actions(below)
