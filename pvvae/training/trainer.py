"""The interface between the training loop and what it trains."""

from pathlib import Path
from typing import Any, Protocol

from torch import Tensor

from pvvae.run import checkpoints
from pvvae.run.quarantine import Quarantine
from pvvae.training.monitoring.throughput import Wait, Work


class Trainer(Protocol):
    """The interface that the loop needs from a VAE or denoiser trainer."""

    wait: Wait
    """Time spent waiting for data."""
    work: Work
    """Record of the computation done, for FLOP/s."""
    quarantine: Quarantine
    """Clips that could not be used."""

    def start(self, step: int, *, rollbacks: int) -> None:
        """Position the data at ``step``. The data order depends on the number of ``rollbacks``."""

    def step(self, step: int) -> dict[str, Tensor] | None:
        """Take one step, and return this process's share of each logged value.

        The loop sums the shares over processes. If a loss or gradient was not finite, the step
        changes nothing and every process returns None.
        """

    def rates(self, step: int) -> dict[str, Any]:
        """Logged values that are not averaged over steps, such as the learning rate at ``step``."""

    def norms(self, step: int) -> dict[str, float]:
        """Gradient norms of the latest ``step``, equal on all processes. Not a collective call."""

    def evaluate(self, step: int) -> dict[str, float]:
        """Validation metrics after ``step`` steps; ``score`` ranks checkpoints (higher is
        better)."""

    def snapshot(self) -> checkpoints.Write:
        """Copy this process's part of a checkpoint, and return a function that writes the copy."""

    def load(self, folder: Path) -> None:
        """Restore the state from the checkpoint in ``folder``."""
