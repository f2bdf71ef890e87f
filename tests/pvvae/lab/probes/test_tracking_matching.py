"""Points found again by likeness."""

import torch

from arch.interface import Stride
from pvvae.lab.probes.tracking import matched

POINTS = torch.tensor([[20.0, 12.0], [33.0, 30.0]])


def _pattern(seed: int = 0) -> torch.Tensor:
    """A frame (F, h, w) in which no two cells are alike."""
    return torch.randn(64, 8, 8, generator=torch.Generator().manual_seed(seed))


def test_cells_that_move_take_their_points_with_them() -> None:
    frame = _pattern()
    features = torch.stack([frame.roll((k, -k), dims=(1, 2)) for k in range(3)], dim=1)
    way = matched(features, POINTS, Stride(1, 8))
    wanted = torch.tensor([[0.0, 0.0], [-8.0, 8.0], [-16.0, 16.0]]).expand(2, 3, 2)
    assert (way - wanted).abs().max() < 1.0


def test_where_nothing_changes_nothing_moves() -> None:
    features = _pattern()[:, None].expand(-1, 3, -1, -1)
    assert matched(features, POINTS, Stride(4, 8)).shape == (2, 9, 2)
    assert matched(features, POINTS, Stride(4, 8)).abs().max() < 1e-5


def test_frames_lie_between_the_middles_of_their_groups() -> None:
    features = torch.stack([_pattern(), _pattern(1)], dim=1)
    alone = matched(torch.stack([_pattern(), _pattern(1)], dim=1), POINTS, Stride(1, 8))
    way = matched(features, POINTS, Stride(4, 8))
    torch.testing.assert_close(way[:, 3:], alone[:, 1:].expand(-1, 2, -1))
