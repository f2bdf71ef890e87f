"""Unusable clips: replaced by others, and listed in ``quarantine.jsonl``.

A resumed run forgets the clips that it found after its checkpoint, and finds them again.
"""

import json
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import cast

from pvvae import distributed
from pvvae.config.reading import read_text
from pvvae.errors import ConfigError, one_line
from pvvae.files import append_text, is_file
from pvvae.run.folder import QUARANTINE, step_of
from pvvae.run.progress import say_here

MOST_UNUSABLE = 0.01
"""The default share of clips that may be unusable. Ours: with more, it is a different data set."""
SAID = 10
"""The most clips that a process names on the terminal. The file lists all of them."""


@dataclass(frozen=True, kw_only=True)
class Unusable:
    """A clip that could not be used, at the first place where a process met it."""

    key: str
    shard: str
    reason: str
    position: int
    """Its position in the run's sequence of clips."""
    instead: str
    """The key of the clip that replaced it; empty if none did."""


class Quarantine:
    """Counts and records the unusable clips of all processes, and fails if there are too many."""

    def __init__(
        self,
        samples: int,
        *,
        gone: int = 0,
        bound: str = "watch.max_unusable",
        unit: str = "clips",
    ) -> None:
        """Start counting for ``samples`` distinct clips, of which ``gone`` are already missing.

        ``bound`` is the config's key for the share that may be unusable; ``unit`` is what is
        counted, where that is not clips.
        """
        self._samples, self._gone, self._bound, self._unit = samples, gone, bound, unit
        self._new: list[Unusable] = []
        self._said: set[tuple[str, str]] = set()
        self._known: set[tuple[str, str]] | None = None

    def add(self, clips: Iterable[Unusable]) -> None:
        """Add clips that this process could not use, and print each one once."""
        for clip in clips:
            self._new.append(clip)
            name = (clip.shard, clip.key)
            if name not in self._said and len(self._said) < SAID:
                self._said.add(name)
                more = (
                    f"; further ones are in {QUARANTINE} alone" if len(self._said) == SAID else ""
                )
                what = ", and another clip takes its place" if clip.instead else ""
                say_here(f"left out{what}: {clip.reason}{more}")

    def restart(self, *, share: float) -> None:
        """Forget all clips that are not in the file, because the run resumes from a checkpoint.

        Raises:
            ConfigError: if a larger part than ``share`` of the clips is lost from the beginning.
        """
        self._new, self._known = [], None
        if self._gone > self._allowed(share):
            raise ConfigError(
                f"{self._gone} of {self._samples} {self._unit} are missing or cut, more than "
                f"{self._allowed(share)}; copy the shards again, repeat the command that wrote "
                f"them, or raise {self._bound}"
            )

    def is_overrun(self, folder: Path, *, share: float) -> bool:
        """Whether the run's file lists more clips than ``share`` allows."""
        names = {(line["shard"], line["key"]) for line in _read(folder / QUARANTINE)}
        return len(names) > self._allowed(share)

    def _allowed(self, share: float) -> int:
        return max(1, int(share * self._samples))

    def settle(self, folder: Path, step: int, *, share: float) -> int:
        """Record the clips that all processes have found since the last call; a collective call.

        Args:
            folder: the run folder.
            step: steps that have been taken.
            share: part of the clips that may be unusable; one always may.

        Returns:
            The number of positions at which a clip was replaced.

        Raises:
            ConfigError: on all processes, if too large a part of the clips is unusable.
        """
        parts = cast(Sequence[Sequence[Unusable]], distributed.gather_objects(self._new))
        self._new = []
        found = sorted((clip for part in parts for clip in part), key=lambda clip: clip.position)
        if found:
            distributed.from_main(lambda: self._write(folder / QUARANTINE, found, step, share))
        return len({clip.position for clip in found})

    def _write(self, path: Path, found: Sequence[Unusable], step: int, share: float) -> None:
        """Append the clips that are new to the file; for the main process."""
        if self._known is None:
            self._known = {(line["shard"], line["key"]) for line in _read(path)}
        lines = []
        for clip in found:
            if (clip.shard, clip.key) not in self._known:
                self._known.add((clip.shard, clip.key))
                lines.append(json.dumps({"step": step, **asdict(clip)}) + "\n")
        append_text(path, "".join(lines))
        most = self._allowed(share)
        if len(self._known) > most:
            raise ConfigError(
                f"{path}: names {len(self._known)} of {self._samples} {self._unit} that cannot "
                f"be used, more than {most}; see to the data, or raise {self._bound}; "
                f"the last: {one_line(found[-1].reason, 300)}"
            )


def _read(path: Path) -> list[dict[str, str]]:
    if not is_file(path):
        return []
    lines = read_text(path).splitlines()
    return [json.loads(line) for line in lines if step_of(line) is not None]
