"""Samples that hardly move are reported with a cause; still footage and healthy ones are not."""

import cv2
import numpy as np
import pytest
import torch

from pvvae.metrics.motion import movement
from pvvae.metrics.still_samples import STILL, stillness

PICTURE = cv2.GaussianBlur(
    np.random.default_rng(0)
    .integers(256, size=(16, 32, 3), dtype=np.uint8)
    .repeat(4, 0)
    .repeat(4, 1),
    (0, 0),
    1,
)


def pan(speed):
    shifts = (np.float32([[1, 0, -speed * t], [0, 1, 0]]) for t in range(17))
    return np.stack([cv2.warpAffine(PICTURE, shift, (64, 64)) for shift in shifts])


def measured(clip):
    return float(movement(torch.from_numpy(clip)))


def results(name="speed", **values):
    metrics = {f"{kind}_{name}".removeprefix("made_"): {"value": v} for kind, v in values.items()}
    return {"metrics": metrics, "protocol": {"size": "17x48x48"}}


@pytest.mark.parametrize("speed", [0.5, 1.0, 2.0])
def test_the_movement_of_a_pan_is_its_speed_in_percent_of_the_side(speed):
    assert measured(pan(speed)) == pytest.approx(100 * speed / 64, rel=0.15)


def test_a_small_object_moves_but_noise_and_flicker_do_not():
    still, generator = pan(0), np.random.default_rng(0)
    for shape in (still.shape, (17, 1, 1, 1)):
        noisy = (still + generator.normal(0, 8, shape)).clip(0, 255).astype(np.uint8)
        assert measured(noisy) < STILL / 2
    assert measured(still) == 0
    for t, frame in enumerate(still):
        frame[24:40, 8 + 2 * t : 24 + 2 * t] = PICTURE[:16, 100:116]
    assert measured(still) > STILL


@pytest.mark.parametrize(
    ("reconstruction", "made", "cause", "remedy"),
    [
        (0.10, 0.013, "have 62%, so the denoiser loses", "clip_step="),
        (0.04, 0.032, "have only 25%, so the VAE loses", "latent="),
        (0.008, 0.001, "have only 5%, so the VAE loses", "latent="),
        (0.08, 0.016, "both the VAE and the denoiser", "First train the VAE"),
        (None, 0.016, "controls=true", "train the denoiser"),
    ],
)
def test_the_reconstructions_tell_which_network_loses_motion(reconstruction, made, cause, remedy):
    said = stillness(results(real=0.16, reconstruction=reconstruction, made=made))
    assert said.startswith(f"The samples hardly move: they have {made / 0.16:.0%} of the real")
    assert cause in said and remedy in said


def test_healthy_generators_still_footage_and_unmeasured_runs_get_no_warning():
    assert not stillness(results(real=0.16, made=0.1))
    assert not stillness(results(real=0.02, made=0.0))
    assert not stillness(results("movement", real=0.04, made=0.0))
    assert not stillness(results(real=0.0, made=0.0)) and not stillness({})


def test_a_few_clips_of_which_only_some_move_prove_nothing():
    found = results("movement", real=0.5, made=0.01)
    assert "2% of the real clips' movement" in stillness(found)
    found["metrics"]["real_movement"]["interval"] = [0.0, 1.5]
    assert not stillness(found)


def test_balls_are_judged_by_their_tracked_speed_alone():
    by_flow = results(real=0.16, made=0.01)["metrics"]
    for speed, warns in ((1.9, False), (0.2, True)):
        found = results("ball_speed", real=2.0, made=speed)
        found["metrics"] |= by_flow
        assert bool(stillness(found)) == warns
