"""Pans have the stated speed, in pixels of the result."""

import numpy as np
import pytest

from launchers import cli
from pvvae.data.held_out import held_out_clips
from pvvae.data.video.video import write_video
from pvvae.evaluate.moving_camera import PannedCrops


@pytest.fixture(scope="module")
def clips(tmp_path_factory):
    """Still clips of 96 x 192 pixels, whose brightness is the column."""
    folder = tmp_path_factory.mktemp("ramp")
    ramp = np.broadcast_to(np.arange(192, dtype=np.uint8)[:, None], (9 * 24, 96, 192, 3))
    write_video(folder / "videos/ramp.mp4", ramp.copy(), fps=25)
    options = ["--short-side", "96", "--frames", "9", "--processes", "1"]
    assert cli.main(["data", "pack", str(folder / "videos"), str(folder / "data"), *options]) == 0
    return held_out_clips(str(folder / "data"), frames=9, height=36, width=36)


def speeds(panned):
    """Horizontal pixels a frame. A pixel of the result is 2 columns of the source."""
    means = np.array([clip.frames.mean(axis=(1, 2, 3)) for clip in panned])
    return (means[:, -1] - means[:, 0]) / 8 / 2


def test_speeds_fill_the_stated_range_and_follow_the_seed(clips):
    found = speeds(PannedCrops(clips, speed=2.0, seed=0))
    assert -2.1 < found.min() < -1.4 and 1.4 < found.max() < 2.1
    assert np.array_equal(found, speeds(PannedCrops(clips, speed=2.0, seed=0)))
    assert not np.array_equal(found, speeds(PannedCrops(clips, speed=2.0, seed=1)))


def test_a_pan_that_would_leave_the_frame_is_slowed(clips):
    fastest = (192 - 72) / 8 / 2
    assert np.abs(speeds(PannedCrops(clips, speed=500.0, seed=0))).max() == pytest.approx(
        fastest, abs=0.2
    )
