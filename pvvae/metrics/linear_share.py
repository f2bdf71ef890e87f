"""How much of one VAE's latents a linear map of another's explains.

Near 1, the two hold the same information in different bases. The map acts on each cell alone. It is
fitted on every second clip and scored on the others.
"""

import torch
from torch import Tensor


def moment_matrices(source: Tensor, target: Tensor) -> Tensor:
    """Each clip's second moments (B, n, n) of 1 and the channels of two latents (B, c, t, h, w)."""
    cells = torch.cat([torch.ones_like(source[:, :1]), source, target], dim=1).flatten(2).double()
    return cells @ cells.mT


def linear_share(moments: Tensor, *, source_channels: int) -> float | None:
    """The explained share of the median channel's variance; None if no target channel varies.

    Args:
        moments: (N, n, n) from :func:`moment_matrices`, of at least two clips.
        source_channels: channels of the latents that the map reads.
    """
    n = 1 + source_channels
    fit, test = moments[::2].sum(0), moments[1::2].sum(0)
    weights = torch.linalg.pinv(fit[:n, :n], hermitian=True) @ fit[:n, n:]
    residual = torch.cat([-weights, torch.eye(len(test) - n).to(weights)])
    errors = (residual * (test @ residual)).sum(0)
    squares = test.diagonal()[n:]
    variances = squares - test[0, n:].square() / test[0, 0]
    varies = variances > 1e-10 * squares
    return float((1 - errors / variances)[varies].quantile(0.5)) if varies.any() else None
