"""The key with which a run asks its launcher for the fastest options."""

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class TuningConfig:
    """What ``tune=true`` sets. It needs ``pvvae`` or slurm.sbatch to start the run."""

    folder: str
    """Where the choices are stored, one for each stage, network and kind of GPU."""
    keep: tuple[str, ...] = ()
    """Paths of keys that stay as the config has them."""
