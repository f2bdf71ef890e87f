"""A moving crop travels at a constant speed and never leaves the picture."""

import numpy as np

from pvvae.data.video.crops import Crop, write_moving

RAMP = np.broadcast_to(np.arange(50, 250, 2, dtype=np.uint8)[:, None], (17, 45, 100, 3)).copy()


def moved(seed, *, mirrored=False):
    generator, out = np.random.default_rng(seed), np.empty((17, 32, 32, 3), np.uint8)
    scale, left, top = generator.random(3)
    crop = Crop(height=32, width=32, scale=scale, left=left, top=top)
    write_moving(RAMP, out, crop=crop, generator=generator, mirrored=mirrored)
    return out


def test_a_still_ramp_brightens_or_darkens_evenly():
    clips = np.stack([moved(seed) for seed in range(50)])
    levels = clips.mean(axis=(2, 3, 4))
    assert clips.min() >= 50
    assert np.abs(levels - np.linspace(levels[:, 0], levels[:, -1], 17).T).max() < 1.5
    assert np.median(np.abs(levels[:, -1] - levels[:, 0])) > 10


def test_a_mirrored_clip_is_the_mirror_image():
    assert np.array_equal(moved(0, mirrored=True), moved(0)[:, :, ::-1])
