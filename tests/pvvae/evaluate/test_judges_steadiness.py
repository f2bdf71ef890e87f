"""Steadiness and speed of clips whose motion is known."""

import pytest
import torch
import torch.nn.functional as F

from pvvae.evaluate.judges import steadiness_and_speed, velocities

DIRECTIONS = [(1, 0), (-1, 0), (0, 1), (0, -1)]
FRAMES = torch.arange(17)


def panning(size=(32, 32)):
    """32 clips (32, 17, H, W, 3), each of which moves by half a pixel a frame."""
    height, width = size
    generator, clips = torch.Generator().manual_seed(0), []
    for x, y in DIRECTIONS * 8:
        coarse = torch.rand(1, 3, 10 + height // 4, 10 + width // 4, generator=generator)
        picture = F.interpolate(coarse, scale_factor=8, mode="bicubic")[0]
        corners = ((20 + y * t, 20 + x * t) for t in range(17))
        crops = [picture[:, i : i + 2 * height, j : j + 2 * width] for i, j in corners]
        clips.append(F.avg_pool2d(torch.stack(crops), 2))
    return (255 * torch.stack(clips).clamp(0, 1)).byte().movedim(2, 4)


def scores(clips):
    return steadiness_and_speed(velocities(clips), seed=0)


@pytest.mark.parametrize("size", [(32, 32), (32, 64)])
def test_a_constant_pan_is_steady_and_its_speed_is_in_the_clips_own_pixels(size):
    found = scores(panning(size))
    assert found["steadiness"].value == pytest.approx(1, abs=0.02)
    assert found["speed"].value == pytest.approx(0.5, abs=0.03)
    assert all(one.interval[0] <= one.value <= one.interval[1] for one in found.values())


def test_frozen_clips_have_no_speed_and_no_steadiness():
    found = scores(panning()[:, FRAMES * 0])
    assert found["speed"].value == 0
    assert found["steadiness"].value is None and "nothing moves" in found["steadiness"].note


def test_shuffled_frames_move_but_are_not_steady():
    generator = torch.Generator().manual_seed(0)
    clips = [
        clip[torch.randperm(17, generator=generator)] for clip in panning().repeat(3, 1, 1, 1, 1)
    ]
    found = scores(torch.stack(clips))
    assert abs(found["steadiness"].value) < 0.25 and found["speed"].value > 0.25


@pytest.mark.parametrize(
    ("order", "steadiness", "speed"),
    [(8 - (FRAMES - 8).abs(), -1, 0.5), (FRAMES.clamp(max=8), 0, 0)],
    ids=["turns back", "stops"],
)
def test_a_change_of_velocity_lowers_steadiness(order, steadiness, speed):
    found = scores(panning()[:, order])
    assert found["steadiness"].value == pytest.approx(steadiness, abs=0.03)
    assert found["speed"].value == pytest.approx(speed, abs=0.03)
