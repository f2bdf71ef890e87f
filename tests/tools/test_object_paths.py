"""The independent tracker, and its scores, on a spot whose path is known."""

import numpy as np
import pytest

from tests.tools.spots import spots, straight
from tools.object_paths import (
    Footage,
    follow,
    frozen,
    nearest_training_clips,
    path_distance,
    prediction_scores,
)


@pytest.fixture(scope="module")
def footage():
    return Footage(spots(straight(0)), [], np.repeat(list("abcdef"), 4))


def test_the_tracker_finds_the_centre(footage):
    assert np.abs(follow(footage.clips)[0] - straight(0)).max() < 0.1


def test_predictions_stand_beside_a_frozen_frame_constant_velocity_and_blurring(footage):
    found = prediction_scores(footage, {"true": footage.clips, "still": frozen(footage.clips)})
    value = {row: {k: v["value"] for k, v in scores.items()} for row, scores in found.items()}
    expected = 6.5 * np.abs(np.diff(straight(0))).mean()
    assert value["Frozen frame"]["position_error"] == pytest.approx(expected, abs=0.05)
    assert value["Constant velocity"]["position_error"] < 0.15
    assert value["true"]["saved_of_frozen_frame"] == 1
    assert value["still"]["saved_of_frozen_frame"] == 0
    assert value["still"]["psnr"] == value["Frozen frame"]["psnr"]
    assert value["still"]["psnr_over_best_blurring"] < -1


def test_more_clips_of_the_same_films_do_not_narrow_an_interval(footage):
    values = np.repeat(np.arange(6.0), 4)
    larger = Footage(footage.clips, [], footage.films.repeat(10))
    assert footage.mean(values) == larger.mean(values.repeat(10))
    low, high = footage.mean(values)["interval"]
    assert low < 1.6 and high > 3.4


def test_the_path_distance_is_small_for_clips_of_the_same_kind_only(footage):
    alike = spots(straight(1))
    same, still = (path_distance(footage, one)["value"] for one in (alike, frozen(alike)))
    assert path_distance(footage, footage.clips)["value"] == pytest.approx(0, abs=1e-3)
    assert same < 0.5 and still > 10 * same


def test_a_mirrored_copy_is_found_and_a_new_clip_is_none(footage):
    copies = footage.clips[..., ::-1, :]
    assert nearest_training_clips(footage.clips, copies) == {"median": 0, "least": 0}
    assert nearest_training_clips(footage.clips, spots(straight(1)))["median"] > 3
