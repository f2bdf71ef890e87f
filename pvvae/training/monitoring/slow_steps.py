"""Telling the user, once, that a run stays far below its planned speed."""

from collections.abc import Callable, Mapping
from functools import cache

from pvvae.training.monitoring.data_wait import SHARE

TIMES = 2.0
"""How many times as long as planned a step may take. Ours: more than a plan is expected to err."""
SLOW_SECONDS = 600.0
"""How long it must last. Ours: longer than compiling and autotuning take."""
STRAGGLER = 1.5
"""``slowest_ratio`` above which one process is the likely cause, if it is always the same."""

Planned = Callable[[], float | None]
"""Returns the planned seconds of a step, if they are known. It may take half a minute."""


class SlowSteps:
    """Follows the time of a step from one log line to the next."""

    def __init__(self, planned: Planned) -> None:
        self._planned, self._said = cache(planned), False
        self._recent: list[tuple[float, Mapping[str, float]]] = []

    def advice(self, times: Mapping[str, float], *, steps: int) -> str | None:
        """A line for the user when slowness first has lasted; ``times`` covers ``steps`` steps."""
        if self._said:
            return None
        self._recent.append((steps * times["seconds_per_step"], times))
        if len(self._recent) < 3 or sum(seconds for seconds, _ in self._recent) < SLOW_SECONDS:
            return None
        lines, self._recent = [line for _, line in self._recent], []
        fastest, planned = min(line["seconds_per_step"] for line in lines), self._planned()
        # Waiting for data has a line of its own.
        if planned is None or fastest < TIMES * planned or times.get("data_wait_share", 0) > SHARE:
            return None
        self._said = True
        return (
            f"a step takes {fastest:.3g} s, {fastest / planned:.1f} times as long as planned. "
            f"{_remedy(lines)}"
        )


def _remedy(lines: list[Mapping[str, float]]) -> str:
    ranks = {line.get("slowest_rank") for line in lines}
    if len(ranks) == 1 and all(line.get("slowest_ratio", 1.0) > STRAGGLER for line in lines):
        return (
            f"Process {lines[0]['slowest_rank']:.0f} keeps the others waiting: run `pvvae doctor` "
            "on its node, or exclude it"
        )
    tuning = "`pvvae plan CONFIG --measure` or tune=true finds faster options"
    if ranks == {None}:
        return f"Check that no other program uses the device or the cores; {tuning}"
    return f"Check the links between the GPUs (`pvvae doctor`, NCCL_SOCKET_IFNAME); {tuning}"
