"""Whether two ways to compute the same differ by no more than rounding.

Both are held against double precision. The error of the usual way is the measure: it knows the
precision, the depth of the network and the device.
"""

from collections.abc import Iterable

import torch
from torch import Tensor

from launchers.lab.gpu_checks.figure import Figure
from pvvae.workflows.plan.trials.trial import TIMES

DTYPES = {"cuda": torch.bfloat16, "cpu": torch.float32}
"""What networks are trained in, by device."""


def within_rounding(
    name: str, found: Iterable[Tensor], *, usual: Iterable[Tensor], exact: Iterable[Tensor]
) -> Figure:
    """The error of ``found``, with that of ``usual`` as its bound; all are the same tensors."""
    right = list(exact)
    most = TIMES * error(usual, right)
    return Figure(name=f"{name}, error:", value=error(found, right), most=most)


def error(found: Iterable[Tensor], exact: Iterable[Tensor]) -> float:
    """Root mean square of the difference over that of ``exact``, the worst of all tensors."""
    errors = [
        (one.to(other) - other).norm() / other.norm()
        for one, other in zip(found, exact, strict=True)
    ]
    return float(torch.stack(errors).max())  # NaN if any is
