"""Clips of a bright spot whose path is known."""

import numpy as np

TIMES = np.arange(17)


def spots(paths):
    places = np.arange(32) + 1j * np.arange(32)[:, None]
    grey = 60 + 150 * np.exp(-np.square(np.abs(places - paths[..., None, None]) / 3))
    return np.repeat(grey.round().astype(np.uint8)[..., None], 3, axis=-1)


def straight(seed, num=24):
    speed, turn = np.random.default_rng(seed).random((2, num, 1))
    return 16 + 16j + (0.5 + 0.5 * speed) * np.exp(2j * np.pi * turn) * (TIMES - 8)
