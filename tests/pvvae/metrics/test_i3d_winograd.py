"""Winograd's convolution is torch's."""

import pytest
import torch
from torch.nn import functional as F

from pvvae.metrics.i3d import WinogradConv


@pytest.mark.parametrize(("kernel", "before"), [(3, (1, 1, 1)), (4, (1, 1, 1)), (4, (2, 0, 3))])
@pytest.mark.parametrize("size", [(1, 1, 1), (2, 8, 8), (5, 14, 7), (9, 30, 41)])
@pytest.mark.parametrize("tile", [(3, 4, 4), (4, 4, 4)])
def test_it_equals_the_direct_one_whether_or_not_tiles_fill_a_clip(kernel, before, size, tile):
    generator = torch.Generator().manual_seed(0)
    x, weight, bias = (
        torch.randn(shape, dtype=torch.float64, generator=generator)
        for shape in ((*size, 3), (5, 3, kernel, kernel, kernel), (5,))
    )
    zeros = [n for first in reversed(before) for n in (first, kernel - 1 - first)]
    expected = F.conv3d(F.pad(x.movedim(-1, 0), zeros), weight, bias).movedim(0, -1)
    found = WinogradConv(weight, bias, tile=tile)(x, before=before)
    torch.testing.assert_close(found, expected, rtol=0, atol=1e-10)
