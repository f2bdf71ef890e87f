"""Training steps of the paper's networks: largest batch, step time, FLOP/s and memory."""

from collections.abc import Callable, Iterator
from functools import partial

import torch

from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.stage_steps import StageSteps, stage_steps
from pvvae.config.codec import ROOT

STAGES = {
    "cuda": ("cnn/predictive", "vit/predictive", "cnn/latte"),
    "cpu": ("tiny/cnn/predictive", "tiny/vit/predictive", "tiny/cnn/latte"),
}
MOST_MEMORY_ERROR = 0.10
"""Share of the plan by which memory may differ. Ours: less than what fragments take."""
LATTE = 0.45
"""Share of a matrix product that Latte must reach on a GPU. Ours: what its FLOPs' kinds allow."""
TrySize = Callable[[int], StageSteps | None]
"""Steps with a batch divided by a number; None where it does not fit."""


def paper_steps() -> Iterator[Figure]:
    """Each network as it is configured."""
    for name in _stages():
        yield from steps_of(name)


def planned_memory() -> Iterator[Figure]:
    """Each network with everything recomputed in the backward pass: memory alone."""
    for name in _stages():
        found = steps_of(name, "engine.activation_checkpointing=all")
        yield from (figure for figure in found if figure.most)


def _stages() -> tuple[str, ...]:
    return STAGES["cuda" if torch.cuda.is_available() else "cpu"]


def steps_of(name: str, *overrides: str) -> Iterator[Figure]:
    """Steps of a config's stage, with the largest batch that fits.

    Raises:
        ConfigError: if there were none, or their losses were not finite.
    """
    divisor, found = largest(partial(stage_steps, ROOT / f"{name}.yaml", overrides))
    yield from figures(name, divisor, found)


def figures(name: str, divisor: int, found: StageSteps) -> Iterator[Figure]:
    """What is to be known of a network's steps."""
    whose = "the config's" if divisor == 1 else f"the largest that fits, of {found.batch * divisor}"
    what = f"{name}, batch {found.batch} ({whose}):"
    yield Figure(name=what, value=found.seconds, unit="s a step")
    yield Figure(name=f"{name}, of a matrix product's FLOP/s:", value=found.share)
    if found.peak and name.endswith("latte"):
        yield Figure(
            name=f"{name}, {LATTE:.0%} over that share:", value=LATTE / found.share, most=1.0
        )
    if found.peak:
        yield Figure(name=f"{name}, peak:", value=found.peak / 2**30, unit="GiB")
        away = abs(found.peak / found.planned - 1.0)
        yield Figure(name=f"{name}, away from the plan by", value=away, most=MOST_MEMORY_ERROR)


def largest(attempt: TrySize) -> tuple[int, StageSteps]:
    """The smallest divisor of a batch, by halves, with which it fits.

    Raises:
        ConfigError: if not even one clip does.
    """
    divisor = 1
    while (found := attempt(divisor)) is None:
        divisor *= 2
    return divisor, found
