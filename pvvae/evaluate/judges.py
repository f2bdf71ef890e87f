"""Scores of samples in addition to FVD: other Fréchet distances, and steadiness and speed.

A judge is a feature extractor for a Fréchet distance: optical flow, tracks, or a model of the hub.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath

import cv2
import numpy as np
import torch
from torch import Tensor

from pvvae.data.video.pixels import to_pixels
from pvvae.errors import ConfigError, quoted, said_of
from pvvae.metrics import tracks
from pvvae.metrics.fvd import FeatureCache, frechet_distance
from pvvae.metrics.intervals import jackknife_interval, mean_interval
from pvvae.metrics.motion import (
    FEATURES_PROTOCOL,
    SIDE,
    flow_search,
    grey_frames,
    motion_features,
    pooled_ratio,
)
from pvvae.metrics.results import Value
from pvvae.vae.plugins import FrozenFeatures

# --- Fréchet distances

MOTION, TRACKS = "motion", "tracks"
FRAME_STRIDE = 4
"""An image model sees every fourth frame."""


@dataclass(frozen=True)
class Judge:
    """A feature extractor from a uint8 clip (1, T, H, W, 3) to (1, d), and its description."""

    features: Callable[[Tensor], Tensor]
    protocol: str


def metric_name(judge: str) -> str:
    """``motion_distance``, ``track_distance``, or ``fd_`` and the last part of a model's name."""
    if judge in (MOTION, TRACKS):
        return "motion_distance" if judge == MOTION else "track_distance"
    return "fd_" + re.sub(r"\W+", "_", PurePosixPath(judge).name).lower()


def _check_names(names: Sequence[str]) -> None:
    """Raise ConfigError if two judges would write the same metric."""
    metrics = [metric_name(name) for name in names]
    for name, metric in zip(names, metrics, strict=True):
        if metrics.count(metric) > 1:
            raise ConfigError(f"judges: {quoted(name)} and another are both {metric}; keep one")


class Judges:
    """The feature extractors for an evaluation's additional Fréchet distances."""

    def __init__(self, names: Sequence[str], *, device: torch.device) -> None:
        """Load them; a ConfigError says which model is not available."""
        _check_names(names)
        self._judges = {metric_name(name): _open(name, device) for name in names}
        self.protocol = {metric: judge.protocol for metric, judge in self._judges.items()}

    def row(
        self, clip: Tensor, *, real: bool, cache: Path | None = None, prefix: str = ""
    ) -> dict[str, Tensor]:
        """Every judge's features of one clip (1, T, H, W, 3), uint8.

        Those of the motion distance are kept in ``cache``; a model's weights may change.
        ``prefix`` names the control that made the clip, such as ``untrained_``.
        """
        found = {}
        for metric, judge in self._judges.items():
            folder = cache if metric == metric_name(MOTION) else None
            how = f"{judge.protocol} {cv2.__version__}"
            features = FeatureCache(judge.features, how=how, folder=folder)
            found[_key(prefix + metric, real)] = features.of(clip)
        return found

    def distances(
        self, rows: Sequence[Mapping[str, Tensor]], *, paired: bool, seed: int, prefix: str = ""
    ) -> dict[str, Value]:
        """Every judge's distance between the real clips of ``rows`` and those of ``prefix``."""
        found = {}
        for metric in self._judges:
            keys = _key(metric, True), _key(prefix + metric, False)
            real, made = (torch.cat([row[key] for row in rows if key in row]) for key in keys)
            found[prefix + metric] = distance(real, made, paired=paired, seed=seed)
        return found

    def have_scored(self, row: Mapping[str, Tensor], *, prefix: str) -> bool:
        """Whether a row has every judge's features of the control that ``prefix`` names."""
        return all(_key(prefix + metric, False) in row for metric in self._judges)


def distance(real: Tensor, made: Tensor, *, paired: bool, seed: int) -> Value:
    """Fréchet distance of features (N, d) and (M, d), with its interval over clips."""
    value = frechet_distance(real, made)
    ends = jackknife_interval(value, frechet_distance, real, made, paired=paired, seed=seed)
    fewest, width = min(len(real), len(made)), real.shape[1]
    note = (
        f"{fewest} clips, fewer than the {width} features, so the value is comparable only at the "
        "same number of clips"
    )
    return Value(
        value=value,
        interval=None if ends is None else (max(ends[0], 0.0), ends[1]),
        note=note if fewest < width else None,
    )


def _key(metric: str, real: bool) -> str:
    return f"{metric}_of_{'real' if real else 'made'}"


def _open(name: str, device: torch.device) -> Judge:
    if name == MOTION:
        return Judge(motion_features, FEATURES_PROTOCOL)
    if name == TRACKS:
        return Judge(tracks.track_features, tracks.FEATURES_PROTOCOL)
    with said_of("judges"):
        model = FrozenFeatures(name, video=True)
    seen = "all frames" if model.tubelet else f"every {FRAME_STRIDE}th frame"
    protocol = f"{name}: mean patch token of {seen}, bilinear to {model.side}x{model.side}"
    return Judge(partial(_pooled, model, device), protocol)


@torch.no_grad()
def _pooled(model: FrozenFeatures, device: torch.device, clip: Tensor) -> Tensor:
    frames = to_pixels(clip[0].numpy())[0].transpose(0, 1).to(device)
    cells = model.side // model.patch
    if model.tubelet:
        tokens = model.clip_tokens(frames, cells)
    else:
        tokens = model.patches(frames[::FRAME_STRIDE], cells, cells)
    return tokens.mean((0, 1))[None].cpu()


# --- Steadiness and speed

STARTS, SPAN = (1, 10), 5
"""First frames of the two flows, counted from 0, and the frames that each spans."""
LEAST_FRAMES = STARTS[-1] + SPAN + 1
STEADINESS_PROTOCOL = {
    "flow": f"median of DIS flow (fast preset) at {SIDE}x{SIDE}, in the clip's pixels a frame",
    "frames": [[start, start + SPAN] for start in STARTS],
}


def velocities(clips: Tensor) -> Tensor:
    """Early and late velocity (B, 2, 2) of uint8 clips (B, T, H, W, 3), in pixels a frame."""
    flows = []
    for clip in clips:
        for start in STARTS:
            first, last = grey_frames(clip[[start, start + SPAN]])
            flow = flow_search().calc(first, last, None)  # type: ignore[call-overload]
            flows.append(np.median(flow, axis=(0, 1)))
    height, width = clips.shape[2:4]
    scale = torch.tensor([width, height]) / (SIDE * SPAN)
    return torch.from_numpy(np.stack(flows)).view(len(clips), 2, 2) * scale


def steadiness_and_speed(found: Tensor, *, seed: int) -> dict[str, Value]:
    """Both scores of :func:`velocities` (N, 2, 2), with intervals over clips.

    With u and v the median optical flow early and late in a clip, steadiness is
    2 Σ u·v / Σ (u·u + v·v) over all clips. It is 1 at a constant velocity, and 0 if u and v are
    unrelated. Speed is the mean length of v. Nearly frozen clips can be steady, so read the two
    together. A median sees only what moves most of the picture, as a camera does.
    """
    early, late = found.double().unbind(1)
    sums = [2 * (early * late).sum(1), (early.square() + late.square()).sum(1)]
    steadiness = pooled_ratio(torch.stack(sums, dim=1), seed=seed)
    speeds = torch.linalg.vector_norm(late, dim=1)
    return {
        "steadiness": steadiness or Value(value=None, note="nothing moves in these clips"),
        "speed": Value(value=float(speeds.mean()), interval=mean_interval(speeds, seed=seed)),
    }
