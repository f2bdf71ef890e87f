"""Motion explained of clips whose motion is known."""

import pytest
import torch
import torch.nn.functional as F

from pvvae.metrics.motion import flow_errors, future_flow, motion_explained


def panning(speed, *, flicker=0.0):
    """Four clips (4, 8, 128, 128, 3) that move by ``speed`` pixels a frame."""
    generator = torch.Generator().manual_seed(0)
    picture = F.interpolate(
        torch.rand(4, 3, 16, 24, generator=generator), (128, 192), mode="bicubic"
    )
    clips = torch.stack([picture[..., 32 + speed * t : 160 + speed * t] for t in range(8)], dim=1)
    clips = clips + flicker * torch.randn(clips.shape, generator=generator)
    return (255 * clips.clamp(0, 1)).byte().movedim(2, 4)


def score(made, truth):
    return motion_explained(flow_errors(future_flow(made), future_flow(truth)), seed=0)


@pytest.mark.parametrize(
    ("speed", "flicker", "expected"),
    [(2, 0, 1), (1, 0, 0.5), (0, 0, 0), (0, 0.1, 0), (-1, 0, -0.5)],
)
def test_it_is_the_share_of_the_true_speed_and_flicker_earns_nothing(speed, flicker, expected):
    found = score(panning(speed, flicker=flicker), panning(2))
    assert found.value == pytest.approx(expected, abs=0.08)
    assert found.interval[0] <= found.value <= found.interval[1]


def test_still_clips_have_no_score():
    found = score(panning(1), panning(0))
    assert found.value is None and "nothing moves" in found.note
