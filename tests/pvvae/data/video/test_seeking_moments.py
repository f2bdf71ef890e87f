import numpy as np

from pvvae.data.video.seeking import evenly, uneven_times


def test_frames_nearest_to_even_moments_show_a_video_at_its_own_speed():
    jitter = np.array([0.0, 0.12, 0.19, 0.3, 0.41])
    assert evenly(jitter, 10).tolist() == [0, 1, 2, 3, 4]
    assert evenly(jitter, 5).tolist() == [0, 2, 4]


def test_a_frame_that_stays_comes_as_often_as_it_is_shown():
    assert evenly(np.array([0.0, 0.1, 0.6, 0.7]), 10).tolist() == [0, 1, 1, 1, 1, 1, 2, 3]
    assert evenly(np.zeros(0), 10).tolist() == []


def test_rounded_times_are_a_constant_rate(make_video, tmp_path):
    assert uneven_times(make_video(tmp_path / "a.mkv")) is None
    assert uneven_times(make_video(tmp_path / "a.mp4")) is None
