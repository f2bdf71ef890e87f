"""Training steps with options that change what a step does: whether they work, and their cost."""

from collections.abc import Iterator

import torch

from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.paper_steps import steps_of
from pvvae.workflows.plan.trials.trial import TIMED

OPTION_STAGES = {"cuda": "vit/predictive", "cpu": "tiny/vit/predictive"}


def masks_drop() -> Iterator[Figure]:
    """Each clip drops a number of groups of its own; gradients are summed up meanwhile."""
    drop = ("objective.drop=sample", "objective.max_drop_ratio=1")
    yield from _with_options(*drop, "engine.overlap=true")


def offload() -> Iterator[Figure]:
    """The optimizer's state and its step are the CPU's."""
    yield from _with_options("engine.offload=optimizer")


def _with_options(*overrides: str) -> Iterator[Figure]:
    name = OPTION_STAGES["cuda" if torch.cuda.is_available() else "cpu"]
    found = list(steps_of(name, *overrides))  # raises unless all losses were finite
    yield Figure(name="steps with finite losses:", value=TIMED.start)
    yield from found
