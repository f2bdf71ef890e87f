"""Packaged real clips in place of a data set that is not installed."""

from dataclasses import dataclass, field
from pathlib import Path

from launchers.machines.command import Command, ConsoleCommand
from pvvae.addresses import is_remote
from pvvae.data.shards.tars import shard_files
from pvvae.errors import ConfigError

PACKAGED = "packaged"
"""Folder of a table that holds them, packed at each size that it needs."""


@dataclass
class Clips:
    """Where the clips of a table come from; remembers what had to be replaced."""

    folder: Path
    """Folder of the table."""
    whole: bool = False
    """Whether all data count as here."""
    replaced: list[str] = field(default_factory=list)
    commands: list[Command] = field(default_factory=list)
    """Commands that pack the clips in their place."""

    def find(self, where: str, *, side: int) -> str:
        """``where``, or packaged clips of ``side`` rows if it is not here."""
        if self.whole or _is_there(where):
            return where
        if where not in self.replaced:
            self.replaced.append(where)
        out = str(self.folder / PACKAGED / str(side))
        words = ("data", "sample-videos", out, "--short-side", str(side), "--together")
        command = ConsoleCommand(words=words)
        if command not in self.commands:
            self.commands.append(command)
        return out

    def check_shards(self, where: str, *, key: str) -> None:
        """Refuse clips to learn from that are not here: nothing stands in for them.

        Args:
            where: a folder of shards, or its address.
            key: of the config that names it.

        Raises:
            ConfigError: if there are no shards.
        """
        if not (self.whole or is_remote(where) or shard_files(Path(where))):
            raise ConfigError(
                f"{key}: {where}: not a folder of *.tar shards, which training needs; make "
                "them with `pvvae data prepare SOURCE OUT`, in OUT/train and OUT/held_out"
            )

    def title(self, title: str) -> str:
        """The table's title, which says so."""
        if not self.replaced:
            return title
        return f"{title}, on packaged real clips in place of {' and '.join(self.replaced)}"


def _is_there(where: str) -> bool:
    """Whether clips lie there; what an address gives shows when it is read."""
    return is_remote(where) or Path(where).exists()
