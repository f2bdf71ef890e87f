"""What a machine is checked against, the result of a check, and the list of checks."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from humanize import naturalsize

if TYPE_CHECKING:
    from pvvae.run.run import RunConfig


def in_bytes(number: float) -> str:
    """Format a number of bytes with a binary unit, such as ``3.0 MiB`` for 3145728."""
    return naturalsize(number, binary=True)


SHARED_MEMORY = Path("/dev/shm")
"""Where Linux keeps what processes share; torch's data workers hand over their batches there."""
RUNS = Path("runs")
"""Where the shipped configs have their run folders."""


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """The requirements on one node. A value of None is not checked, or takes a default."""

    run: Path = RUNS
    """The folder that will be written, which need not exist yet."""
    shared_memory: Path = SHARED_MEMORY
    processes: int | None = None
    """Processes on this node; None is one for each GPU, or one."""
    nodes: int = 1
    """Nodes that run a stage together."""
    config: RunConfig | None = None
    """The stage's config, if one was given."""
    workers: int | None = None
    """The number of data workers per process; None if no config was given."""
    batch_bytes: int = 0
    """Bytes of the largest batch that a worker hands over."""
    parts: frozenset[str] | None = None
    """Optional components needed, such as "compiler" or "flash-attn"; None without a config."""
    weights: tuple[str, ...] | None = None
    """The catalog names of the required pretrained weights; None if no config was given."""
    device_bytes: int | None = None
    """Bytes of a GPU that one process needs."""
    host_bytes: int | None = None
    """Bytes of the node's memory that all its processes need."""
    disk_bytes: int | None = None
    """Bytes that the run folder will hold."""
    hours: float | None = None
    """How long the run takes by ``pvvae plan``."""

    def needs(self, part: str) -> bool:
        """Whether a config needs the part."""
        return self.parts is not None and part in self.parts


@dataclass(frozen=True, kw_only=True)
class Finding:
    """The result of a check: its name, the observation, whether it passed, and any advice."""

    name: str
    found: str
    right: bool | None = True
    """Whether the check passed; None if that is unknown, or does not matter on this machine."""
    advice: str = ""
    """What to do; empty where there is nothing to do."""


CheckMachine = Callable[[Wanted], Iterator[Finding]]
"""Checks one aspect of the machine. It is quick, changes nothing, and leaves no file behind."""
CHECKS: dict[str, CheckMachine] = {}
"""The registered checks by name. ``examine.py`` decides their order."""


def register_check(name: str) -> Callable[[CheckMachine], CheckMachine]:
    """Function decorator: add a check to those that ``pvvae doctor`` runs.

    Raises:
        ValueError: if the name is taken by another check.
    """

    def add(check: CheckMachine) -> CheckMachine:
        if CHECKS.setdefault(name, check) is not check:
            raise ValueError(f"check {name!r} is already in {CHECKS[name].__module__}")
        return check

    return add
