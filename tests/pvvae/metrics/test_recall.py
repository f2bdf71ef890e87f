import numpy as np
import pytest

from pvvae.metrics.recall import recall

CLIP = np.random.default_rng(0).integers(256, size=(9, 16, 16, 3), dtype=np.uint8)


def test_each_score_is_one_for_the_source_and_zero_without_its_component():
    assert recall(CLIP, CLIP) == (1, 1, 1)
    assert recall(CLIP[[4] * 9], CLIP).motion == pytest.approx(0)
    assert recall(CLIP[..., [1, 1, 1]], CLIP).colour == pytest.approx(0)
    assert recall(np.full_like(CLIP, 128), CLIP).picture == pytest.approx(0, abs=0.01)


def test_a_grey_source_allows_faint_colour_but_no_tint():
    grey = CLIP[..., [1, 1, 1]] // 2
    assert recall(grey + np.uint8([2, 0, 0]), grey).colour > 0.9
    assert recall(grey + np.uint8([40, 0, 0]), grey).colour < 0
