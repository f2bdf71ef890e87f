"""A network in I3D's place, for speed."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import torch
from torch import Tensor, nn

from pvvae.metrics import fvd


class Features(nn.Module):
    """Stands in for I3D, which takes most of an evaluation and is not what is looked at here."""

    def __init__(self, file: Path | None = None) -> None:
        super().__init__()

    def forward(self, clips: Tensor, *, side: int = 224) -> Tensor:
        """(N, T, H, W, 3), uint8 -> (N, 400): means in [0, 1] of as many parts of each clip."""
        parts = (clips.flatten(1).double() / 255.0).tensor_split(400, dim=1)
        return torch.stack([part.mean(dim=1) for part in parts], dim=1)


@contextmanager
def small_i3d() -> Iterator[None]:
    """Let everything that measures FVD do so with :class:`Features`."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(fvd, "I3D", Features)
        yield
