"""Cuts are told from fast motion, however often a frame is repeated."""

import numpy as np
import pytest

from pvvae.data.video.scene_cuts import hard_cuts


def shot(seed, frames=10):
    """A pan so fast that each step alone is large enough for a cut."""
    fields = np.random.default_rng(seed).integers(0, 2, (9, 16, 1), dtype=np.uint8) * 255
    picture = fields.repeat(3, 0).repeat(6, 1).repeat(3, 2)
    return np.stack([picture[:, at : at + 48] for at in range(frames)])


@pytest.mark.parametrize("repeats", [[1], [2], [3], [6], [2, 3], [1, 1, 1, 2]])
def test_repeated_frames_make_no_cut_and_hide_none(repeats):
    counts = np.resize(repeats, 20)
    video = np.concatenate([shot(0), shot(1)]).repeat(counts, axis=0)
    assert hard_cuts(video) == ([counts[:10].sum()], len(video))


def test_each_picture_of_a_slide_show_is_a_shot():
    slides = np.concatenate([shot(seed, 1) for seed in range(4)])
    assert hard_cuts(slides.repeat(8, axis=0))[0] == [8, 16, 24]


def test_a_dark_cut_is_found_and_a_flicker_is_none():
    video = np.concatenate([shot(0), shot(1)]) // 16
    video[4:] += 8
    assert hard_cuts(video)[0] == [10]
