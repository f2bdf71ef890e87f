"""The last lines of a run's metrics, without parsing the thousands before them."""

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae.config.reading import read_text
from pvvae.run.folder import parse_metrics, read_metrics

KIND = re.compile(r'^\{.*?"kind": "(\w+)".*\}$')
"""A whole line, as runs write them."""
COUNTED = ("skipped", "spikes")


@dataclass(frozen=True)
class NewestMetrics:
    """The latest state of a run, from its metrics.jsonl."""

    lines: dict[str, dict[str, Any]]
    """The last line of each kind, by kind, in the order in which these stand in the file."""
    trouble: dict[str, int]
    """The numbers of skipped steps, rollbacks and spikes in the whole run."""

    @property
    def step(self) -> int:
        """Step of the last line; 0 if there is none."""
        return int([*self.lines.values()][-1]["step"]) if self.lines else 0

    @classmethod
    def read(cls, folder: Path) -> "NewestMetrics":
        """Read a run folder, which may have no metrics yet.

        Raises:
            ConfigError: for a line that no run writes.
        """
        path = folder / "metrics.jsonl"
        if not path.exists():
            return cls({}, {})
        text = read_text(path)
        *whole, _ = text.split("\n")
        rows = [(KIND.match(row), number) for number, row in enumerate(whole) if row]
        if not all(match for match, _ in rows):
            read_metrics(folder)  # says which line is damaged
        last = {match[1]: number for match, number in rows if match}
        newest = sorted(last.items(), key=lambda item: item[1])
        lines = {kind: parse_metrics(whole[n], f"{path}:{n + 1}") for kind, n in newest}
        counts = {name: sum(map(int, re.findall(rf'"{name}": (\d+)', text))) for name in COUNTED}
        rollbacks = sum(match[1] == "rollback" for match, _ in rows if match)
        trouble = {
            "skipped": counts["skipped"],
            "rolled back": rollbacks,
            "spikes": counts["spikes"],
        }
        return cls(lines, {name: count for name, count in trouble.items() if count})
