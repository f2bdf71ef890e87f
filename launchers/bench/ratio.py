"""The ratio of two series of timings, with its interval."""

import resource
import statistics
from collections.abc import Sequence
from dataclasses import asdict, dataclass


@dataclass(frozen=True)
class Ratio:
    """The speed ratio of two timed candidates; above 1, the first is faster."""

    value: float
    """Median of the second's seconds over median of the first's."""
    quartiles: tuple[float, float]
    """Quartiles of the ratios block by block."""
    first: float
    """The first candidate's median seconds per step."""
    second: float
    """The second candidate's median seconds per step."""
    blocks: int

    @classmethod
    def of(cls, first: Sequence[float], second: Sequence[float], *, block: int) -> Ratio:
        """Compare two series of step times that were measured in alternation.

        Args:
            first, second: seconds of each step, equally many.
            block: steps whose mean is one sample: the period of what does not happen every step.

        Raises:
            ValueError: unless there are two whole blocks or more.
        """
        if len(first) != len(second) or len(first) < 2 * block:
            raise ValueError(
                f"needs two equal columns of at least {2 * block}, "
                f"got {len(first)} and {len(second)}"
            )
        a, b = _means(first, block), _means(second, block)
        parts = statistics.quantiles([y / x for x, y in zip(a, b, strict=True)], n=4)
        low, high = parts[0], parts[2]
        middle = statistics.median(a), statistics.median(b)
        return cls(middle[1] / middle[0], (low, high), *middle, blocks=len(a))

    def data(self) -> dict[str, object]:
        """The ratio and its range as plain data."""
        return asdict(self)


def by_clocks(
    title: str, first: Sequence[tuple[float, float]], second: Sequence[tuple[float, float]]
) -> dict[str, Ratio]:
    """The ratios of two series of laps by the clock and by CPU time, under their titles."""
    return {
        title + end: Ratio.of([lap[i] for lap in first], [lap[i] for lap in second], block=1)
        for i, end in enumerate(("", " cpu"))
    }


def cpu_seconds(who: int = resource.RUSAGE_CHILDREN) -> float:
    """The CPU time of the children that have ended, or of this process."""
    usage = resource.getrusage(who)
    return usage.ru_utime + usage.ru_stime


def _means(seconds: Sequence[float], block: int) -> list[float]:
    """Mean of each whole block."""
    starts = range(0, len(seconds) - block + 1, block)
    return [statistics.fmean(seconds[start : start + block]) for start in starts]
