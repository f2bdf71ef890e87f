"""Telling the user, once, that a run keeps waiting for its data."""

from collections.abc import Mapping

SHARE = 0.25
"""Share of the time above which waiting is worth a remedy. Ours."""
WAITING_SECONDS = 300.0
"""How long it must last. Ours: longer than workers take to start and a page cache to fill."""


class DataWait:
    """Follows the share of waiting from one log line to the next."""

    def __init__(self) -> None:
        self._lasted, self._said = 0.0, False

    def advice(self, times: Mapping[str, float], *, steps: int) -> str | None:
        """A line for the user when waiting first has lasted; ``times`` covers ``steps`` steps."""
        share = times.get("data_wait_share", 0.0)
        self._lasted = self._lasted + steps * times["seconds_per_step"] if share > SHARE else 0.0
        if self._said or self._lasted < WAITING_SECONDS:
            return None
        self._said = True
        return (
            f"{share:.0%} of the time goes to waiting for data. Give the loader more workers and "
            "cores (data.workers), prepare clips no larger than they are trained at, or move them "
            "to a faster disk; `pvvae bench data` measures the loader"
        )
