"""Slurm's time limits, as text and as minutes."""

import re


def minutes_of(time: object) -> float | None:
    """A time limit in one of sbatch's forms; None for anything else."""
    if not isinstance(time, str) or not re.fullmatch(r"(\d+-)?\d+(:\d+){0,2}", time):
        return None
    days, _, clock = time.rpartition("-")
    parts = [int(part) for part in clock.split(":")]
    units = (60, 1, 1 / 60) if days or len(parts) == 3 else (1, 1 / 60)
    return 1440 * int(days or 0) + sum(n * unit for n, unit in zip(parts, units, strict=False))


def time_limit(minutes: float) -> str:
    """A number of minutes, rounded down, as a value of ``--time``."""
    whole = int(minutes)
    return f"{whole // 1440}-{whole // 60 % 24:02d}:{whole % 60:02d}:00"
