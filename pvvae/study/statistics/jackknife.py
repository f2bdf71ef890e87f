"""95% intervals of any statistic from a few independent units, by leaving out one at a time.

For a mean this is exactly Student's interval. A percentile bootstrap of so few is far too narrow.
"""

from collections.abc import Sequence

import numpy as np

from pvvae.study.statistics.effects import Floats, student_reach


def leave_one_out(units: Sequence[int]) -> Floats:
    """Weights (1 + distinct units, n) of n parts: first all of them, then all but one unit's."""
    kept = np.unique(units)[:, None] != np.asarray(units)
    return np.concatenate([np.ones((1, len(units))), kept])


def jackknife_reach(values: Floats) -> Floats:
    """Half the interval's width, from the statistic under each row of :func:`leave_one_out`.

    NaN with a single unit, or if the statistic has no value without one of the units.
    """
    rest = np.moveaxis(values[1:], 0, -1)
    if rest.shape[-1] < 2:
        return np.full(values.shape[1:], np.nan)
    with np.errstate(invalid="ignore"):
        reach: Floats = (rest.shape[-1] - 1) * student_reach(rest)
    return reach
