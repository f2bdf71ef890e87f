"""Scores of tracked points, on synthetic clips whose motion is known."""

import cv2
import numpy as np
import pytest
import torch

from pvvae.metrics.fvd import frechet_distance
from pvvae.metrics.motion import motion_explained
from pvvae.metrics.tracks import track_errors, track_features, true_tracks

SEEN, CLIPS = 5, 8
AFTER = (np.arange(17) - SEEN + 1).clip(0)
WAYS = np.exp(2j * np.pi * (np.arange(CLIPS) + 0.3) / CLIPS)


def in_bytes(grey):
    return np.repeat(np.asarray(grey).round().clip(0, 255).astype(np.uint8)[..., None], 3, axis=-1)


def flying(paths, *, side, radius, level=90, seed=0):
    """A spot before a plain, noisy sky. ``paths`` (clips, frames) are in 32nds of the side."""
    axis = np.arange(side) - side / 2
    distance = np.abs(axis + 1j * axis[:, None] - paths[..., None, None] * side / 32)
    noise = np.random.default_rng(seed).normal(0, 1.5, distance.shape)
    return in_bytes(110 + level * (radius + 0.5 - distance).clip(0, 1) + noise)


def panning(paths, *, side=48):
    noise = np.random.default_rng(0).normal(size=(len(paths), 3 * side, 3 * side))
    pictures = [(128 + 300 * cv2.GaussianBlur(one, (0, 0), 2)).astype(np.float32) for one in noise]
    centres = 1.5 * side * (1 + 1j) - paths * side / 32
    return in_bytes(
        [
            [cv2.getRectSubPix(picture, (side, side), (at.real, at.imag)) for at in path]
            for picture, path in zip(pictures, centres, strict=True)
        ]
    )


WORLDS = {
    "small bright object": lambda paths: flying(paths, side=32, radius=2),
    "tiny dark object": lambda paths: flying(paths, side=192, radius=3, level=-70),
    "pan": panning,
}


def paths(turn=1.0):
    """Straight paths, whose velocity is multiplied by ``turn`` after the observed frames."""
    return 0.7 * WAYS[:, None] * (np.arange(17) - SEEN + 1 + (turn - 1) * AFTER)


def score(made, real):
    return motion_explained(track_errors(made, true_tracks(real, seen=SEEN)), seed=0).value


@pytest.fixture(scope="module", params=WORLDS)
def world(request):
    draw = WORLDS[request.param]
    return draw, draw(paths())


def blurred(clips, sigmas):
    scale = clips.shape[2] / 32
    return np.array(
        [
            [cv2.GaussianBlur(f, (0, 0), 0.01 + scale * s) for f, s in zip(c, sigmas, strict=True)]
            for c in clips
        ]
    )


@pytest.mark.parametrize("turn", [1, 0.5, 0, 2, -1, 1j])
def test_displacement_explained_is_the_share_of_the_error_of_position_that_is_saved(world, turn):
    draw, real = world
    assert score(draw(paths(turn)), real) == pytest.approx(1 - abs(turn - 1), abs=0.12)


def test_the_truth_scores_one_and_the_last_frame_zero_however_it_is_blurred_or_faded(world):
    _, real = world
    frozen = real[:, [SEEN - 1] * 17]
    left = (1 - AFTER / 7).clip(0)[:, None, None, None]
    assert score(real, real) == 1 and score(frozen, real) == pytest.approx(0, abs=1e-4)
    for made in (
        blurred(frozen, np.full(17, 1.5)),
        blurred(frozen, 0.3 * AFTER),
        (110 + (frozen - 110.0) * left).astype(np.uint8),
        (frozen * left).astype(np.uint8),
        np.random.default_rng(0).integers(256, size=real.shape, dtype=np.uint8),
    ):
        assert -0.2 < score(made, real) < 0.06


def test_right_motion_keeps_its_score_when_the_object_blurs_and_fades():
    real = WORLDS["small bright object"](paths())
    faint = flying(paths(), side=32, radius=2, level=40, seed=1)
    assert score(blurred(faint, 0.15 * AFTER), real) > 0.85


def test_still_noisy_empty_and_short_clips_have_no_score():
    still = flying(0 * paths(), side=32, radius=2)
    sky = flying(paths(), side=32, radius=2, level=0)
    for real in (still, sky, np.zeros_like(sky), sky[:, :, :1, :1]):
        assert score(real, real) is None
    assert true_tracks(still[:, : SEEN + 7], seen=SEEN) == []


def test_the_track_distance_sees_broken_motion_and_ignores_faint_noise():
    rng = np.random.default_rng(0)

    def some_paths():
        speed, turn = rng.random((2, 24, 1))
        return (0.4 + 0.8 * speed) * np.exp(2j * np.pi * turn) * (np.arange(17) - 8)

    def features(clips):
        return torch.cat([track_features(torch.tensor(clip[None])) for clip in clips])

    real, other = features(flying(some_paths(), side=32, radius=3)), some_paths()
    alike = flying(other, side=32, radius=3, seed=1)
    noisy = in_bytes(alike[..., 0] + rng.normal(0, 1.5, alike.shape[:-1]))
    jitter = rng.normal(0, 0.3, (*other.shape, 2)) @ (1, 1j)
    broken = {
        "frozen": alike[:, [0] * 17],
        "shuffled": alike[:, rng.permutation(17)],
        "slow": flying(other / 3, side=32, radius=3),
        "jittering": flying(other + jitter, side=32, radius=3),
        "lost": np.concatenate([alike[:, :9], np.full_like(alike[:, 9:], 110)], axis=1),
        "empty": np.zeros_like(alike),
    }
    assert max(frechet_distance(real, features(one)) for one in (alike, noisy)) < 0.3
    for name, clips in broken.items():
        assert frechet_distance(real, features(clips)) > 1, name
