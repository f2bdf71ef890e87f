"""A training stage at another length, with all that is counted in steps scaled along."""

from collections.abc import Mapping
from typing import Any

from pvvae.run.data_seen import value_at
from pvvae.study.spec.entries import Sets

TIED = (
    "optimizer.warmup",
    "discriminator_optimizer.warmup",
    "objective.gan_start",
    "objective.discriminator_warmup",
)
"""Keys that keep their share of the steps."""


def at_length(plain: Mapping[str, Any], steps: int) -> Sets:
    """The overrides that give the resolved config ``plain`` these ``steps``."""
    ratio = steps / plain["steps"]
    tied = {key: round(ratio * value) for key in TIED if (value := value_at(plain, key))}
    return {"steps": steps} | tied


def validation_interval(plain: Mapping[str, Any], steps: int) -> Sets:
    """The override that gives a run of these ``steps`` about as many validations as ``plain``."""
    every, unit = plain["loop"]["evaluate_every"], plain["loop"]["log_every"]
    return {"loop.evaluate_every": unit * max(1, round(every * steps / plain["steps"] / unit))}
