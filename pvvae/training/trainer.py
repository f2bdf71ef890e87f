"""The interface between the training loop and what it trains, and what a step reports."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol, cast

from torch import Tensor, nn

from pvvae import distributed
from pvvae.run import checkpoints
from pvvae.run.quarantine import Quarantine
from pvvae.training.monitoring.throughput import Wait, Work


@dataclass(frozen=True)
class NotFinite:
    """Why a step was skipped. As a string, it is a clause for a message."""

    terms: Sequence[str] = ()
    """The loss terms that were not finite on some process."""
    term_gradients: Sequence[str] = ()
    """The loss terms whose gradients at the reconstruction were not."""
    parameters: Sequence[str] = ()
    """The parameters whose gradients were not, in the order of their definition."""
    losses: Mapping[str, Tensor] = field(default_factory=dict)
    """This process's values of all loss terms."""

    @classmethod
    def among(
        cls,
        losses: Mapping[str, Tensor],
        term_squares: Mapping[str, Tensor],
        parameter_squares: Mapping[str, float],
    ) -> NotFinite:
        """Search this process's losses and the squared norms of gradients; a collective call."""

        def anywhere(values: Mapping[str, Tensor]) -> list[str]:
            own = [name for name, value in values.items() if not value.isfinite()]
            found = cast(list[list[str]], distributed.gather_objects(own))
            return list(dict.fromkeys(name for names in found for name in names))

        parameters = [name for name, one in parameter_squares.items() if not math.isfinite(one)]
        return cls(anywhere(losses), anywhere(term_squares), parameters, losses)

    def __str__(self) -> str:
        if terms := self.terms:
            subject = "terms {} were" if len(terms) > 1 else "term {} was"
            return f"the loss {subject.format(', '.join(terms))} not finite"
        if self.term_gradients:
            return f"the gradient of the loss term {self.term_gradients[0]} was not finite"
        if not self.parameters:
            return "the norm of the gradient overflowed"
        # The backward pass spoils all layers before the faulty one, so the last is nearest to it.
        *others, last = self.parameters
        more = f", nor were those of {len(others)} parameters before it" if others else ""
        return f"the losses were finite, but the gradient of {last} was not{more}"


def norms_of_parts(
    squares: Mapping[str, float], network: nn.Module, parts: Mapping[str, nn.Module]
) -> dict[str, float]:
    """The gradient norm of each trained part of ``network``, from its parameters' ``squares``."""
    by_id = {id(p): squares[name] for name, p in network.named_parameters() if name in squares}
    norms = {}
    for name, part in parts.items():
        if own := [by_id[id(p)] for p in part.parameters() if id(p) in by_id]:
            norms[f"{name}_gradient_norm"] = math.sqrt(sum(own))
    return norms


class Trainer(Protocol):
    """The interface that the loop needs from a VAE or denoiser trainer."""

    wait: Wait
    """Time spent waiting for data."""
    work: Work
    """Record of the computation done, for FLOP/s."""
    quarantine: Quarantine
    """Clips that could not be used."""

    @property
    def not_finite(self) -> NotFinite:
        """Why the latest skipped step was skipped."""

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
