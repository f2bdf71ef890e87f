"""The key with which a run asks its launcher for the fastest options."""

from dataclasses import dataclass

from arch.ranges import Count


@dataclass(frozen=True, kw_only=True)
class TuningConfig:
    """What ``tune=true`` sets. It needs ``pvvae`` or slurm.sbatch to start the run."""

    folder: str
    """Where the choices are stored, one for each stage, network and kind of GPU."""
    keep: tuple[str, ...] = ()
    """Paths of keys that stay as the config has them."""
    steps: Count | None = None
    """Steps of all runs that share the choice, over which it must pay; null is this run's."""
