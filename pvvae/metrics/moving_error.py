"""Prediction error on the moving pixels of real video, beside repeating and blurring a frame.

Fading an object out already beats repeating the last frame, so the blurred frame is the baseline
that a prediction has to beat.
"""

import cv2
import numpy as np
import torch
from torch import Tensor

HORIZON = 4
"""Frames after the last observed one that are scored."""
THRESHOLD = 0.05
"""A pixel moves if it differs from the last observed frame by more: mean over RGB in [0, 1]."""
BLURS = (0.5, 1.0, 1.5, 2.0, 2.5, 3.0, 4.0, 6.0, 8.0, 12.0, 16.0)
"""Standard deviations of the Gaussian blurs, in pixels."""


def moving_errors(prediction: Tensor, x: Tensor, *, observed: int) -> Tensor:
    """Squared error summed over moving pixels: of the prediction, the last frame, and its blurs.

    Args:
        prediction, x: one clip (1, 3, T, H, W) in [0, 1].
        observed: frames that the encoder saw.
    """
    made, real = (clip[0].permute(1, 2, 3, 0).cpu().numpy() for clip in (prediction, x))
    future = slice(observed, observed + HORIZON)
    last = np.ascontiguousarray(real[observed - 1])
    moving = np.abs(real[future] - last).mean(-1) > THRESHOLD
    guesses = [made[future], last, *(cv2.GaussianBlur(last, (0, 0), sigma) for sigma in BLURS)]
    errors = [np.square((guess - real[future])[moving]).sum(dtype=np.float64) for guess in guesses]
    return torch.tensor(errors, dtype=torch.float64)
