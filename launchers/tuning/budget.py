"""What tuning costs, and whether a stage is long enough to earn that back."""

from pathlib import Path

from pvvae.workflows.plan.measured import network_of
from pvvae.workflows.plan.trials.synthetic_data import Training
from stages import program

MINUTES = 10.0
"""Time limit of the search. The trials of ``torch.compile`` and of the loader run even after it."""
SAVING = 0.15
"""Share of a stage's time that tuning is expected to save, from plans of the paper's stages."""


def shared_steps(config: Training) -> int:
    """The steps of all runs that would use this run's choice."""
    return max(config.steps, (config.tuning and config.tuning.steps) or 0)


def pays(config: Training, *, hours: float) -> bool:
    """Whether the expected saving exceeds the search, if this run alone takes ``hours``."""
    return SAVING * hours * shared_steps(config) / config.steps >= MINUTES / 60


def choice_name(config: Training) -> str:
    """How the folder of its choice begins; the kind of GPU follows."""
    return f"{program.resolved(config)['stage']}-{network_of(config)}"


def pending_search(config: object) -> str | None:
    """The name of the choice that a run asks for, if none of that name is stored."""
    if not isinstance(config, Training) or config.tuning is None:
        return None
    name = choice_name(config)
    return None if any(Path(config.tuning.folder).glob(f"{name}-*/choice.json")) else name
