"""Blocking artefacts: how much larger pixel steps are at the borders of latent cells."""

import torch
from torch import Tensor


def column_steps(x: Tensor, *, stride: int) -> Tensor:
    """(2,) mean absolute step between columns of ``x`` (..., W): at cell borders, and anywhere.

    Their ratio is about 1 in real video. Both are 0 for a clip that is one cell wide.
    """
    if x.shape[-1] <= stride:
        return x.new_zeros(2)
    steps = x.diff(dim=-1).abs()
    return torch.stack([steps[..., stride - 1 :: stride].mean(), steps.mean()])
