"""A real clip, and the same clip blurred and slightly noisy."""

import cv2
import numpy as np
import pytest

from pvvae.data.prepare.sample_videos import CARPHONE
from tools.plant_artefacts import clip_of, each


@pytest.fixture(scope="package")
def clip():
    return clip_of(CARPHONE.path(), (50, 70), start=0)


@pytest.fixture(scope="package")
def blurred(clip):
    smooth = each(clip.astype(np.float32), lambda frame: cv2.GaussianBlur(frame, (0, 0), 1.3))
    return smooth + np.random.default_rng(0).standard_normal(clip.shape, np.float32)
