"""Progress of a run without steps, in a small file of its folder.

A training run has ``metrics.jsonl`` instead. Only ``pvvae status`` reads this file. A resumed run
ignores it, and looks at which results are on disk.
"""

import math
from dataclasses import dataclass
from pathlib import Path

from pvvae.config.reading import read_object
from pvvae.errors import ConfigError

FILE = "progress.json"


@dataclass(frozen=True, kw_only=True)
class ItemProgress:
    """What the file holds."""

    done: int
    """The number of clips whose results are on disk, from all processes."""
    total: int
    begun: int
    """Clips that were already done when the run was started last."""
    seconds: float
    """Seconds since the run was started last."""

    @property
    def pace(self) -> float | None:
        """Seconds for each clip since the last start; None before the first."""
        new = self.done - self.begun
        return self.seconds / new if new else None

    @classmethod
    def read(cls, run: Path) -> "ItemProgress | None":
        """Read a run's progress; None if the file is missing or damaged."""
        try:
            found = cls(**read_object(run / FILE))  # the codec would import torch
        except (ConfigError, TypeError):
            return None
        counts = (found.done, found.total, found.begun)
        is_time = type(found.seconds) in (int, float) and 0 <= found.seconds < math.inf
        return found if is_time and all(type(count) is int for count in counts) else None
