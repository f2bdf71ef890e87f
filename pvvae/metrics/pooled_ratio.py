"""A ratio of sums over clips, against the strictest of several references."""

import math

from torch import Tensor

from pvvae.metrics.intervals import jackknife_interval
from pvvae.metrics.results import Value


def pooled_ratio(rows: Tensor, *, seed: int) -> Value | None:
    """The sum of column 0 of ``rows`` (clips, K) over the smallest sum of another column.

    Returns:
        With a 95% interval where there are clips enough; None if that smallest sum is 0.
    """
    value = _ratio(rows)
    if not math.isfinite(value):
        return None
    interval = jackknife_interval(value, _ratio, rows, seed=seed) if len(rows) >= 4 else None
    known = interval is not None and all(map(math.isfinite, interval))
    return Value(value=value, interval=interval if known else None)


def _ratio(rows: Tensor) -> float:
    ours, *references = (math.fsum(column) for column in rows.T.tolist())
    return ours / min(references) if min(references) else math.nan
