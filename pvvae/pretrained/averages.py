"""Warning of a moving average that still consists largely of the weights that a run began with."""

from pathlib import Path

from pvvae.run.data_seen import value_at
from pvvae.run.folder import read_config
from pvvae.run.progress_bar import say

MOST_INITIAL = 0.05
"""Share of initial weights that goes unmentioned. Ours: three time constants of the average."""


def say_if_young(run: Path, step: int, *, remedy: str) -> None:
    """Say so if the average of ``run`` has not forgotten its start after ``step`` steps."""
    plain = read_config(run)
    decay = value_at(plain, "engine.ema_decay")
    if not isinstance(decay, float) or not step or value_at(plain, "engine.ema_warmup"):
        return
    if (share := decay**step) > MOST_INITIAL:
        say(
            f"{run}: its averaged weights are still {decay:g}^{step} = {share:.1%} the initial "
            f"ones (engine.ema_decay); {remedy}"
        )
