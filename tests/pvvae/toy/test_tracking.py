"""The course of a shape that was drawn is the one that it was drawn on."""

import numpy as np
import pytest

from pvvae.toy.shapes import CLASSES, FRAMES, GROUND, SIDE, WAYS, draw
from pvvae.toy.tracking import centres_of, course_of


@pytest.mark.parametrize("side", [SIDE, 32])
@pytest.mark.parametrize("way", CLASSES)
def test_a_shape_is_seen_to_go_its_way_and_never_leaves_the_frame(way: str, side: int) -> None:
    rng = np.random.default_rng(1)
    for _ in range(20):
        clip = draw(way, rng, side)
        assert clip.shape == (FRAMES, side, side, 3)
        course = course_of(clip)
        assert course is not None
        assert course.way == way
        assert course.unsteadiness < 0.1
        assert course.speed_error(way) == (pytest.approx(0, abs=0.02) if way in WAYS else None)
        off = course.off(way)
        assert off is None if way not in WAYS else off is not None and off < 4
        seen = np.abs(clip.astype(float) - GROUND).sum((1, 2, 3))
        soft = 0.05 * SIDE / side  # of its edge, by where it lies between pixels
        assert seen.min() > (1 - soft) * seen.max()  # all of it, in every frame


def test_a_course_that_was_not_asked_for_is_off_by_its_angle() -> None:
    course = course_of(draw("left", np.random.default_rng(0)))
    assert course is not None
    assert course.off("right") == pytest.approx(180, abs=2)
    assert course.off("up") == pytest.approx(90, abs=2)


def test_a_shape_that_stops_is_unsteady() -> None:
    clip = draw("left", np.random.default_rng(0))
    clip[FRAMES // 2 :] = clip[FRAMES // 2]
    course = course_of(clip)
    assert course is not None
    assert course.unsteadiness > 0.5


@pytest.mark.parametrize(("pixels", "error"), [(0, 1.2 / 1.6), (2, 0.0), (3, 1 / 1.6)])
def test_speed_is_wrong_by_what_lies_outside_that_of_real_shapes(pixels: int, error: float) -> None:
    frame = np.full((SIDE, SIDE, 3), GROUND, np.uint8)
    frame[:10, :10] = 255
    course = course_of(np.stack([np.roll(frame, pixels * t, axis=1) for t in range(FRAMES)]))
    assert course is not None
    assert course.speed_error("right") == pytest.approx(error)


def test_the_centre_of_a_bare_frame_is_its_middle() -> None:
    assert centres_of(np.full((1, 5, 9, 3), GROUND, np.uint8)).tolist() == [4 + 2j]


def test_a_shape_that_trembles_in_its_place_goes_no_way() -> None:
    clip = draw("left", np.random.default_rng(0))
    still = np.stack([np.roll(clip[0], k % 2, axis=1) for k in range(FRAMES)])
    course = course_of(still)
    assert course is not None
    assert course.way == "still"


def test_where_nothing_stands_out_there_is_no_course() -> None:
    assert course_of(np.full((FRAMES, SIDE, SIDE, 3), GROUND, np.uint8)) is None
