"""Predicting the end of a clip with a VAE, and scoring the prediction's pixels and motion.

Fading an object out already beats repeating the last frame, so a prediction's error is compared
with that of a blurred frame. Blurring lowers the error, but does not explain any more motion.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pvvae.autoencoder.long_video import through, unit, valid_length
from pvvae.data.video.pixels import to_uint8
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.metrics.closing_line import LEAST_MOTION
from pvvae.metrics.intervals import ConfidenceInterval, jackknife_interval
from pvvae.metrics.motion import future_flow_errors, motion_explained
from pvvae.metrics.pixel_errors import marked_errors, marked_share
from pvvae.metrics.results import Value
from pvvae.metrics.tracks import track_errors, true_tracks
from pvvae.model import PredictiveVAE
from pvvae.run.items import ItemRow
from pvvae.stored.steps import measured_in_all

# --- Error on moving pixels

HORIZON = 4
"""Frames after the last observed one that are scored."""
MOTION_THRESHOLD = 0.05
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
    moving = np.abs(real[future] - last).mean(-1) > MOTION_THRESHOLD
    guesses = [made[future], last, *(cv2.GaussianBlur(last, (0, 0), sigma) for sigma in BLURS)]
    errors = [np.square((guess - real[future])[moving]).sum(dtype=np.float64) for guess in guesses]
    return torch.tensor(errors, dtype=torch.float64)


# --- Error frame by frame

REPEATED, EXTRAPOLATED = "last frame repeated", "true velocities kept"
"""Names of the baselines for a prediction: all motion stops, or all motion continues."""


def check_observed(vae: PredictiveVAE, *, frames: int, observed: int) -> None:
    """Refuse observed frames that are no whole groups, or leave none of ``frames`` to predict.

    Raises:
        ConfigError: naming the key.
    """
    valid_length(vae, observed, "observed")
    if observed >= frames:
        raise ConfigError(f"observed: must be less than frames ({frames}), got {observed}")


def predicted(vae: PredictiveVAE, clip: Frames, *, observed: int, seed: int = 0) -> Frames:
    """A VAE's prediction of a clip (T, H, W, 3) from its first ``observed`` frames."""
    groups, seen = valid_length(vae, len(clip), "clip"), valid_length(vae, observed, "observed")
    if seen > groups:
        raise ConfigError(f"observed: the clip has only {len(clip)} frames, got {observed}")
    return through(vae, clip, dropped=groups - seen, seed=seed)


def repeated(clip: Frames, *, observed: int) -> Frames:
    """A clip with its last observed frame in place of those after it."""
    last = np.repeat(clip[observed - 1 : observed], len(clip) - observed, axis=0)
    return np.concatenate([clip[:observed], last])


@dataclass(frozen=True)
class Horizon:
    """The per-frame squared errors of one prediction method, on pixels in [0, 1]."""

    errors: Tensor
    """(N, frames) error of each clip and withheld frame; NaN if no pixel of it is scored."""
    share: Tensor
    """(N, frames) share of each frame's pixels that is scored."""

    @property
    def by_frame(self) -> list[float]:
        """The mean error of each withheld frame, over the scored pixels of all clips."""
        errors, share = torch.nan_to_num(self.errors), self.share
        means: list[float] = ((errors * share).sum(dim=0) / share.sum(dim=0)).tolist()
        return means

    @property
    def sums(self) -> NDArray[np.float64]:
        """(N, 2) error weighted by ``share``, and ``share``, summed over the withheld frames."""
        errors, share = torch.nan_to_num(self.errors), self.share
        return torch.stack([(errors * share).sum(dim=1), share.sum(dim=1)], dim=1).numpy()

    @property
    def mean(self) -> float:
        """The mean error over all scored pixels of all clips; NaN if there are none."""
        return _ratio(*self.sums.sum(axis=0).tolist())

    def interval(self, *, seed: int = 0) -> ConfidenceInterval | None:
        """95% interval of :attr:`mean` over clips, by the jackknife; None with fewer than three."""
        rows = torch.from_numpy(self.sums)

        def mean(rows: Tensor) -> float:
            return _ratio(*rows.sum(dim=0).tolist())

        return jackknife_interval(self.mean, mean, rows, seed=seed)


def _ratio(over: float, under: float) -> float:
    return over / under if under else math.nan


def errors_of(
    clip: Frames, made: Frames, marked: NDArray[np.bool_] | None, *, observed: int
) -> tuple[Tensor, Tensor]:
    """Errors and shares (1, frames) of the withheld frames of one clip: a :class:`Horizon`'s rows.

    Args:
        clip: (T, H, W, 3).
        made: the prediction, of the same shape.
        marked: (T, H, W) mask of the pixels to score; None scores all.
        observed: frames that were shown.
    """
    if marked is None:
        marked = np.ones(clip.shape[:3], np.bool_)
    these = torch.from_numpy(marked[observed:])[None]
    errors = marked_errors(unit(made[observed:]), unit(clip[observed:]), these)
    return errors, marked_share(these)


def against(
    ours: Horizon, other: Horizon, *, seed: int = 0
) -> tuple[float, ConfidenceInterval | None]:
    """The relative error ``ours / other - 1`` on the same pixels, and its 95% interval.

    Below zero is better; NaN where the other has no error at all, as without such pixels.
    """
    pairs = torch.from_numpy(np.stack([ours.sums[:, 0], other.sums[:, 0]], axis=1))

    def ratio(rows: Tensor) -> float:
        return _ratio(*rows.sum(dim=0).tolist()) - 1

    value = ratio(pairs)
    if len(pairs) < 4:
        return value, None
    return value, jackknife_interval(value, ratio, pairs, seed=seed)


# --- Explained motion

FLOW_ERRORS_KEY, TRACK_ERRORS_KEY = "predicted_flow_errors", "predicted_track_errors"


def predicted_flow_errors(
    predicted: Tensor, x: Tensor, *, seen: int, prefix: str = ""
) -> dict[str, Tensor]:
    """Errors of flow and tracks in predictions (B, 3, T, H, W), if enough frames are withheld."""
    made, real = to_uint8(predicted), to_uint8(x)
    errors = future_flow_errors(*(torch.from_numpy(clip[:, seen:]) for clip in (made, real)))
    found = {} if errors is None else {prefix + FLOW_ERRORS_KEY: errors}
    if truth := true_tracks(real, seen=seen):
        found[prefix + TRACK_ERRORS_KEY] = track_errors(made, truth)
    return found


def predicted_motion(rows: Sequence[ItemRow], *, seed: int, prefix: str = "") -> dict[str, Value]:
    """The displacement and the motion that predictions explain, flagged if near zero.

    A score is left out if any row lacks it. ``prefix`` names a control, which gets no warning.
    """
    found: dict[str, Value] = {}
    why = "the VAE hardly predicts motion, whatever its error"
    for name, key in (("displacement", TRACK_ERRORS_KEY), ("motion", FLOW_ERRORS_KEY)):
        if prefix + key not in measured_in_all(rows):
            continue
        score = motion_explained(torch.cat([row[prefix + key].cpu() for row in rows]), seed=seed)
        if name == "motion" and "position_error" in rows[0]:
            note = "optical flow misses the motion of balls: see position_error"
            score = replace(score, note=note)
        elif not prefix and score.value is not None:
            if score.value < LEAST_MOTION:
                score = replace(score, note=why)
            else:
                why = "optical flow misses small objects: see predicted_displacement_explained"
        found[f"{prefix}predicted_{name}_explained"] = score
    return found
