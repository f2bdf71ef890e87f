"""The laws of the bouncing balls, and that their scores are good for lawful clips alone."""

from dataclasses import replace

import cv2
import numpy as np
import pytest

from pvvae.metrics.intervals import median_interval
from pvvae.metrics.score_catalog import BALL_SCORES
from pvvae.toy.shapes import Ball, ball_clips
from pvvae.toy.tracking import LOST, ball_scores, position_error, summarise_scores, track_ball
from tools.ball_figures import planted_faults

REAL = ball_clips(24, seed=5)
FAULTS = planted_faults(REAL)
TIMES = np.arange(17)


def scored(clips):
    rows = [ball_scores(clip) for clip in clips]
    return {name: np.array([row[name] for row in rows]) for name in rows[0]}


def test_a_ball_bounces_when_its_edge_meets_a_wall():
    path = Ball(start=24 + 6j, velocity=2 - 1j, radius=5.0, hue=0.0).path(np.arange(5))
    np.testing.assert_allclose(path, [24 + 6j, 26 + 5j, 26 + 6j, 24 + 7j, 22 + 8j])


@pytest.mark.parametrize(("side", "frames"), [(32, 17), (96, 17), (32, 9), (32, 49)])
def test_the_tracker_recovers_a_ball_at_any_resolution_and_length(side, frames):
    times = np.arange(frames)
    for numbers in np.random.default_rng(side).random((8, 6)):
        ball = Ball.from_uniform(numbers)
        clip = ball.draw(times, side=side)
        track, scores = track_ball(clip), ball_scores(clip)
        assert np.abs(track.centres - ball.path(times)).max() < 0.1
        assert track.radius == pytest.approx(ball.radius, abs=0.03)
        assert scores["ball_speed"] == pytest.approx(abs(ball.velocity), abs=0.1)
        assert scores["path_error"] < 0.25 and scores["velocity_error"] < 0.15
        assert min(scores[n] for n in ("roundness", "colour_constancy", "size_constancy")) > 0.97
        assert scores["good_clips"] == 1 and scores.keys() == BALL_SCORES.keys()


@pytest.mark.parametrize("fault", FAULTS)
def test_no_faulty_clip_is_good(fault):
    assert not scored(FAULTS[fault])["good_clips"].any()


@pytest.mark.parametrize("fault", ["Frozen", "Shuffled", "Spliced"])
def test_a_round_ball_on_an_unlawful_path_has_large_errors(fault):
    found = scored(FAULTS[fault])
    assert np.median(found["path_error"]) > 2 and found["velocity_error"].min() > 0.4


def test_a_frozen_ball_is_far_from_every_lawful_path_wherever_it_stands():
    still = [Ball(complex(x, y), 0, 4.0, 0.5) for x in range(4, 17, 2) for y in range(4, 17, 3)]
    found = scored(ball.draw(TIMES) for ball in still)
    assert found["path_error"].min() > 2 and found["ball_speed"].max() < 0.05


@pytest.mark.parametrize("fault", ["Empty", "Noise", "Doubled", "Blurred", "One empty frame"])
def test_without_one_sharp_ball_every_error_is_large_and_nothing_is_constant(fault):
    found = scored(FAULTS[fault])
    assert min(found["path_error"].min(), found["velocity_error"].min()) >= LOST
    assert not found["colour_constancy"].any() and not found["size_constancy"].any()


@pytest.mark.parametrize(
    ("change", "falls", "stays"),
    [({"hue": 0.1}, "colour", "size"), ({"radius": 4.0}, "size", "colour")],
)
def test_each_constancy_sees_its_own_change(change, falls, stays):
    ball = Ball(start=8 + 9j, velocity=1 + 0.5j, radius=5.5, hue=0.0)
    clip = np.concatenate([ball.draw(TIMES[:14]), replace(ball, **change).draw(TIMES[14:])])
    scores = ball_scores(clip)
    assert scores[f"{falls}_constancy"] < 0.75 and scores[f"{stays}_constancy"] > 0.97
    assert scores["path_error"] < 0.25 and not scores["good_clips"]


def test_faint_noise_and_a_smaller_bucket_leave_clips_good():
    noisy = (REAL + np.random.default_rng(0).normal(0, 8, REAL.shape)).clip(0, 255)
    large = ball_clips(4, side=64)
    small = [[cv2.resize(f, (32, 32), interpolation=cv2.INTER_AREA) for f in c] for c in large]
    assert scored([*noisy.astype(np.uint8), *np.array(small)])["good_clips"].all()


def test_the_position_error_is_the_distance_in_the_predicted_frames():
    ball = Ball(start=8 + 9j, velocity=1, radius=4.0, hue=0.3)
    clip, lower = ball.draw(TIMES), replace(ball, start=8 + 11j).draw(TIMES)
    predicted = np.concatenate([clip[:5], lower[5:]])
    assert position_error(predicted, clip, seen=5) == pytest.approx(2)
    assert position_error(clip[[4] * 17], clip, seen=5) == pytest.approx(6.5)
    assert position_error(np.zeros_like(clip), clip, seen=5) >= LOST


@pytest.mark.parametrize("clip", [REAL[0] / 255, REAL[0, :1], REAL[0, :, :16], REAL[:2]])
def test_a_clip_of_another_type_or_shape_is_refused(clip):
    with pytest.raises(ValueError, match=r"must be uint8 \(T, H, W, 3\)"):
        ball_scores(clip)


def test_errors_are_summarised_by_their_median_and_the_rest_by_their_mean():
    rows = [{"path_error": value, "good_clips": value < 1} for value in (0.5, 1.0, 2.0, 9.0)]
    found = summarise_scores(rows, prefix="real_")
    assert (found["real_path_error"].value, found["real_good_clips"].value) == (1.5, 0.25)


@pytest.mark.parametrize("num", [6, 20, 128])
def test_the_interval_of_a_median_covers_it_in_about_95_of_100_trials(num):
    trials = np.random.default_rng(num).exponential(size=(1000, num))
    covered = [low < np.log(2) < high for low, high in map(median_interval, trials)]
    assert 0.935 < np.mean(covered) < 0.985
