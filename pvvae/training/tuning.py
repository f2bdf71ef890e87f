"""The key with which a run asks its launcher for the fastest options."""

from dataclasses import dataclass

from arch.ranges import Count


@dataclass(frozen=True, kw_only=True)
class TuningConfig:
    """What ``tune=true`` sets. It needs ``pvvae`` or slurm.sbatch to start the run."""

    folder: str
    """Folder that caches the fastest options found for each stage, network and GPU type."""
    keep: tuple[str, ...] = ()
    """Dotted config keys that tuning must not change."""
    steps: Count | None = None
    """Total steps of all runs that share the tuned options, used to decide whether tuning saves
    more time than it takes; null counts only this run's steps."""
