"""Writing a video leaves its colours where they were."""

import numpy as np
import pytest

from pvvae.data.video.encoders import CONTAINERS
from pvvae.data.video.video import read_video, write_video


def red_spot():
    """Nine grey frames with a soft red spot at row 32 and column 32."""
    bump = np.exp(-0.5 * ((np.arange(64) - 32) / 4) ** 2)
    frame = 128 + np.outer(bump, bump)[..., None] * (110, -50, -30)
    return np.tile(frame.round().astype(np.uint8), (9, 1, 1, 1))


def centre(frames):
    red = (frames[..., 0].astype(float) - frames[..., 1]).mean(0) ** 2
    return [red.sum(axis) @ np.arange(64) / red.sum() for axis in (1, 0)]


@pytest.mark.parametrize("ending", CONTAINERS)
def test_three_writes_do_not_move_a_colour(ending, tmp_path):
    frames, path = red_spot(), tmp_path / f"spot{ending}"
    for _ in range(3):
        write_video(path, frames, fps=25)
        frames = read_video(path)
    assert centre(frames) == pytest.approx([32, 32], abs=0.15)
