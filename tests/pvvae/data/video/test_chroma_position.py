"""Writing a video leaves its colours where they were."""

import pytest

from pvvae.data.video.encoders import CONTAINERS
from pvvae.data.video.video import read_video, write_video
from tests.support.corners import centre, red_spot


@pytest.mark.parametrize("ending", CONTAINERS)
def test_three_writes_do_not_move_a_colour(ending, tmp_path):
    frames, path = red_spot(), tmp_path / f"spot{ending}"
    for _ in range(3):
        write_video(path, frames, fps=25)
        frames = read_video(path)
    assert centre(frames) == pytest.approx([32, 32], abs=0.15)
