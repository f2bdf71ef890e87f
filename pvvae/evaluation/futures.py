"""Prediction error frame by frame, for moving and for still pixels."""

import math
from dataclasses import dataclass

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pvvae.autoencoder.long_video import through, unit, valid_length
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.metrics.intervals import ConfidenceInterval, jackknife_interval
from pvvae.metrics.pixel_errors import marked_errors, marked_share
from pvvae.model import PredictiveVAE

REPEATED, EXTRAPOLATED = "last frame repeated", "true velocities kept"
"""What a prediction is held against: nothing moves any more, or everything goes on as it did."""


def check_observed(vae: PredictiveVAE, *, frames: int, observed: int) -> None:
    """Refuse observed frames that are no whole groups, or leave none of ``frames`` to predict.

    Raises:
        ConfigError: naming the key.
    """
    valid_length(vae, observed, "observed")
    if observed >= frames:
        raise ConfigError(f"observed: must be less than frames ({frames}), got {observed}")


def predicted(vae: PredictiveVAE, clip: Frames, *, observed: int, seed: int = 0) -> Frames:
    """What a VAE makes of a clip (T, H, W, 3) of which it is shown ``observed`` frames."""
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
    """Squared errors of one way to predict, on pixels in [0, 1]."""

    errors: Tensor
    """(N, frames) of each clip and withheld frame, NaN where a frame has no such pixels."""
    share: Tensor
    """(N, frames) part of a frame's pixels that is meant."""

    @property
    def by_frame(self) -> list[float]:
        """Mean of each withheld frame over all such pixels of all clips."""
        errors, share = torch.nan_to_num(self.errors), self.share
        means: list[float] = ((errors * share).sum(dim=0) / share.sum(dim=0)).tolist()
        return means

    @property
    def sums(self) -> NDArray[np.float64]:
        """(N, 2) error summed over withheld frames, and how many pixels of a frame these were."""
        errors, share = torch.nan_to_num(self.errors), self.share
        return torch.stack([(errors * share).sum(dim=1), share.sum(dim=1)], dim=1).numpy()

    @property
    def mean(self) -> float:
        """Mean over all such pixels of all withheld frames of all clips; NaN if there is none."""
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
        made: what was predicted, likewise.
        marked: (T, H, W) pixels that are meant; None is all.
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
    """Our error over the other's on the same pixels, less one, and its 95% interval.

    Below zero is better; NaN where the other has no error at all, as without such pixels.
    """
    pairs = torch.from_numpy(np.stack([ours.sums[:, 0], other.sums[:, 0]], axis=1))

    def ratio(rows: Tensor) -> float:
        return _ratio(*rows.sum(dim=0).tolist()) - 1

    value = ratio(pairs)
    if len(pairs) < 4:
        return value, None
    return value, jackknife_interval(value, ratio, pairs, seed=seed)
