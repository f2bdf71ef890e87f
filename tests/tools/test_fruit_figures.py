"""The scores of the fruit find turning and copies where they were planted, and nowhere else."""

import cv2
import numpy as np
import pytest

from tools.fruit_figures import Film, nearest_errors, planted_faults, turning


def sliding(seed):
    """A film whose texture moves by one pixel in the four frames between those of a clip."""
    noise = np.random.default_rng(seed).integers(256, size=(12, 24, 3), dtype=np.uint8)
    texture = cv2.resize(noise, (384, 192), interpolation=cv2.INTER_CUBIC)
    frames = [
        cv2.resize(texture[:, t : t + 192], (48, 48), interpolation=cv2.INTER_AREA)
        for t in range(80)
    ]
    return Film(np.stack(frames), "fruit", is_training=True)


def test_only_steady_motion_turns_one_way():
    clip = sliding(0).clip(3)
    right = {"central_flow": 1, "turns_one_way": 1, "turns_back": 0}
    for steady in (clip, clip[::-1]):
        assert turning(steady) == pytest.approx(right, abs=0.05)
    found = {name: turning(faulty) for name, (faulty,) in planted_faults(clip[None]).items()}
    assert not any(scores["turns_one_way"] for scores in found.values())
    assert found["There and back"]["turns_back"] and not found["Frozen"]["turns_back"]


def test_a_copy_is_found_at_any_start_of_any_film():
    films = [sliding(0), sliding(1)]
    clips = np.stack([films[1].clip(15), films[0].clip(0), sliding(2).clip(0)])
    last, first, new = nearest_errors(clips, films).tolist()
    assert max(last, first) < 0.1 and new > clips[2].var()
