"""The learning rate of an optimizer that the user has put in another's place.

A rate belongs to the optimizer that it was written for. One of ours gives way to the new
optimizer's own, and one that the user wrote beside another optimizer's name is refused.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from arch import registry
from pvvae.config.layers import ABSENT, Change, found_at
from pvvae.config.overrides import dotted, expanded
from pvvae.engine.auto_rate import network_width
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError

NAME, RATE = "optimizer.name", "optimizer.lr"
ADAMW, MUON = "adamw", "muon"
ADAMW_AT_WIDTH_ONE = 0.1024
"""AdamW's rate times the network's width. Ours: it gives the paper's 5e-5 at its width of 2,048,
and 2e-4 at the 512 of size=small."""


@dataclass(frozen=True)
class ForeignRate:
    """A stage's learning rate that was written for another optimizer than the one it has."""

    name: str
    named_by: Change
    meant_for: str
    given_by: Change

    def settled(self, plain: Mapping[str, Any]) -> tuple[Change, str]:
        """The change that sets the rate of the stage ``plain``, and a line for the user, if any.

        The change also states a rate that stays, so that the job which runs the stage keeps it.

        Raises:
            ConfigError: if the rate is the user's, or if AdamW would have to keep Muon's.
        """
        optimizer = registry.lookup(OptimizerConfig, self.name)
        rate = optimizer.lr if (stated := found_at(plain, RATE)) is ABSENT else stated
        kept = Change("derived", self.given_by.source, {RATE: rate}, self.given_by.author)
        is_users = self.given_by.author == "user"
        own = self._own(optimizer, network_width(plain), rate)
        if self.named_by.author == "us":
            return kept, ""
        if own is None and not is_users and (self.name, self.meant_for) != (ADAMW, MUON):
            return kept, (
                f"optimizer: {self.name} has no rate of its own for this network, and keeps that "
                f"of {self.meant_for}; set {RATE} if it needs another"
            )
        if own is None or is_users:
            raise ConfigError(
                f"{self.named_by.source}: {self.name} cannot take {RATE}={rate}, which "
                f"{self.given_by.source} gives for {self.meant_for}; also set its rate, such as "
                f"{RATE}={own or 1e-4}"
            )
        note = (
            f"optimizer: {self.name} replaces {self.meant_for} ({self.named_by.source}), so the "
            f"learning rates of {self.meant_for} give way to lower ones; it may need more steps"
        )
        change = Change("derived", f"the rate of {self.name}", {RATE: own}, overrules={RATE: rate})
        return change, note * ((self.name, self.meant_for) == (ADAMW, MUON))

    def _own(self, optimizer: type[OptimizerConfig], width: int | None, rate: Any) -> Any:
        if width and optimizer.rate_at_width(width):
            return "auto"
        if width and self.name == ADAMW:
            own = float(f"{ADAMW_AT_WIDTH_ONE / width:.3g}")
            return min(own, _as_number(rate) or own)  # a fine-tuning keeps a rate that is lower
        return optimizer.lr if optimizer.lr != OptimizerConfig.lr else None


def foreign_rate(plain: Mapping[str, Any], changes: Iterable[Change]) -> ForeignRate | None:
    """The rate of the stage ``plain``, if ``changes`` leave it with that of another optimizer."""
    name = ours = ADAMW
    meant_for: Any = ADAMW
    named_by = given_by = Change("default", "the default", {})
    names: dict[str, Any] = {}  # by the place that gave them
    for change in changes:
        given = dotted(expanded(change.sets, plain))
        if NAME in given:
            name, named_by = given[NAME], change
            names[change.origin] = name
            # Shipped studies give rates for the optimizer of `optimizer=`, or else the size's.
            if change.author == "us" or (change.author == "variable" and name != ADAMW):
                ours = name
        if RATE in given:
            given_by, meant_for = change, ours
            if change.layer == "derived":
                meant_for = name
            elif change.author == "user":
                meant_for = None
    if meant_for is None:  # the user's rate is for any optimizer, unless one is named beside it
        meant_for = name if found_at(plain, RATE) == "auto" else names.get(given_by.origin, name)
    if meant_for == name or name != found_at(plain, NAME):
        return None
    is_known = name in registry.names(OptimizerConfig)  # decoding refuses any other
    return ForeignRate(name, named_by, str(meant_for), given_by) if is_known else None


def _as_number(rate: Any) -> float | None:
    try:  # YAML reads 8e-3 as text
        return float(rate)
    except TypeError, ValueError:
        return None
