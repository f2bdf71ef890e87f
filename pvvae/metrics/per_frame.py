"""Means and curves of per-frame metrics, which do not depend on the batch size."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pvvae.errors import ConfigError
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.results import Value

# --- Curves over frames

GROUP = 4
"""Frames of a group: the paper's stride in time (section 3.1)."""


@dataclass(frozen=True, kw_only=True)
class Curve:
    """A metric at each frame, averaged over clips. It shows what a mean over frames would hide.

    A causal video VAE encodes the first frame alone and later ones in groups. If the seams between
    groups flicker, the first frame of each group is worse, or better, than those that follow it.
    """

    frames: list[float]
    """Mean of every frame, over the clips that have it."""
    worst: int
    """Which frame is worst on average, from 0."""
    first: float
    """The mean at frame 0, which is encoded as a group of its own."""
    openings: float | None
    """Mean over the first frames of later groups: 1, 5, 9, ... in groups of 4. None without any."""
    others: float | None
    """Mean over all other frames but frame 0; None without any."""

    @property
    def jump(self) -> float | None:
        """By how much first frames of groups differ from the others: 0 where nothing flickers."""
        return None if self.openings is None or self.others is None else self.openings - self.others

    def plain(self) -> dict[str, Any]:
        """This curve as an entry of results.json."""
        return {
            "frames": self.frames,
            "worst_frame": self.worst,
            "first_frame": self.first,
            "first_of_groups": self.openings,
            "other_frames": self.others,
            "group_jump": self.jump,
        }


def curve_of(
    clips: Sequence[NDArray[np.float64]], *, group: int = GROUP, larger_is_better: bool
) -> Curve:
    """Average a per-frame metric over clips at each frame index. Clips may differ in length.

    Args:
        clips: the metric's values (T,) for each clip.
        group: frames of a group after the first frame.
        larger_is_better: true for PSNR and SSIM, false for LPIPS; it decides which frame is worst.

    Raises:
        ConfigError: if there are no frames, or ``group`` is less than 1.
    """
    if group < 1:
        raise ConfigError(f"a group must have 1 frame or more, got {group}")
    length = max((len(clip) for clip in clips), default=0)
    if length == 0:
        raise ConfigError("no frames were measured")
    columns = [[clip[i] for clip in clips if len(clip) > i] for i in range(length)]
    frames = [math.fsum(column) / len(column) for column in columns]
    openings = frames[1::group]
    others = [value for i, value in enumerate(frames) if i and (i - 1) % group]
    return Curve(
        frames=frames,
        worst=frames.index(min(frames) if larger_is_better else max(frames)),
        first=frames[0],
        openings=fmean(openings) if openings else None,
        others=fmean(others) if others else None,
    )


# --- Means over frames and clips

FrameMeasure = Callable[[Tensor, Tensor], Tensor]
"""Compares two batches (B, 3, T, H, W), giving (B, T): ``frame_psnr``, ``frame_ssim``, LPIPS."""


class PerFrame:
    """One measure over many clips: a mean over frames within a clip, then over clips.

    Every value is kept (eight bytes a frame) and summed exactly, so that any split over batches, in
    any order, gives the same bits.
    """

    def __init__(self, measure: FrameMeasure) -> None:
        self.measure = measure
        self.clips: list[NDArray[np.float64]] = []
        """Values of each clip, one a frame."""
        self.observed: list[int] = []
        """Number of leading frames of each clip that the encoder was shown."""

    def update(self, recon: Tensor, x: Tensor, *, observed: Tensor | None = None) -> Tensor:
        """Measure a batch and return its values (B, T).

        Args:
            recon, x: clips (B, 3, T, H, W) in the range the measure asks for.
            observed: (B,) number of leading frames that the encoder was shown; None means all.
        """
        values = self.measure(recon, x)
        self.add(values, observed=observed)
        return values

    def add(self, values: Tensor, *, observed: Tensor | None = None) -> None:
        """Take values (B, T) measured elsewhere, e.g. gathered from another process.

        Raises:
            ConfigError: if ``observed`` is not one number of frames for each clip, or a value is
                NaN.
        """
        rows = values.detach().double().cpu().numpy()
        if np.isnan(rows).any():
            raise ConfigError("frames were measured as NaN: are the pixels finite?")
        seen = [rows.shape[1]] * len(rows) if observed is None else observed.tolist()
        if len(seen) != len(rows) or not all(0 <= frames <= rows.shape[1] for frames in seen):
            raise ConfigError(
                f"observed must hold {len(rows)} numbers of 0..{rows.shape[1]} frames: {seen}"
            )
        self.clips.extend(rows)
        self.observed.extend(seen)

    def compute(self) -> dict[str, float]:
        """Means under "all", "observed" and "predicted"; kinds that no clip has are left out.

        Raises:
            ConfigError: if there were no clips.
        """
        if not self.clips:
            raise ConfigError("no clips were measured")
        return {
            kind: math.fsum(means) / len(means) for kind, means in self._parts().items() if means
        }

    def values(self, name: str, *, seed: int = 0) -> dict[str, Value]:
        """For results.json, with intervals over clips: ``name``, and if frames were predicted
        ``name_observed`` and ``name_predicted``.

        Raises:
            ConfigError: if there were no clips.
        """
        means, parts = self.compute(), self._parts()
        kinds = {"all": name, "observed": f"{name}_observed", "predicted": f"{name}_predicted"}
        wanted = kinds if parts["predicted"] else {"all": name}
        return {
            called: Value(value=means[kind], interval=mean_interval(parts[kind], seed=seed))
            for kind, called in wanted.items()
            if parts[kind]
        }

    def curve(self, *, group: int = GROUP, larger_is_better: bool) -> Curve:
        """Means frame by frame; see ``curve_of``.

        Raises:
            ConfigError: if there were no clips.
        """
        return curve_of(self.clips, group=group, larger_is_better=larger_is_better)

    def _parts(self) -> dict[str, list[float]]:
        """Each clip's mean over all, observed and predicted frames, if it has such frames."""
        pairs = list(zip(self.clips, self.observed, strict=True))
        return {
            "all": _means(clip for clip, _ in pairs),
            "observed": _means(clip[:frames] for clip, frames in pairs),
            "predicted": _means(clip[frames:] for clip, frames in pairs),
        }


def _means(parts: Iterable[NDArray[np.float64]]) -> list[float]:
    """Mean of every part that is not empty."""
    return [math.fsum(part) / len(part) for part in parts if len(part)]


def to_unit(x: Tensor) -> Tensor:
    """Pixels in [0, 1], clamped, from pixels in [-1, 1]: what PSNR and SSIM are computed on."""
    return ((x.float() + 1.0) / 2.0).clamp(0.0, 1.0)


def check_pair(recon: Tensor, x: Tensor) -> None:
    """Refuse clips of different shapes, and clips that cannot be pixels in [0, 1].

    Raises:
        ConfigError: saying which.
    """
    if recon.shape != x.shape or x.dim() != 5:
        raise ConfigError(
            f"clips must be (B, C, T, H, W) of one shape, "
            f"got {tuple(recon.shape)} and {tuple(x.shape)}"
        )
    for clip in (recon, x):
        low, high = torch.aminmax(clip)
        if not (low >= 0 and high <= 1):  # NaN is in no range
            raise ConfigError(f"pixels must be in [0, 1], got [{low:.3g}, {high:.3g}]; see to_unit")
