"""The probe of point tracking: true tracks, zero-shot matching, and TAP-Vid's metrics.

The metrics follow Doersch et al. 2022 (arXiv 2211.03726) and their code
(``tapnet/tapvid/evaluation_datasets.py``). Coordinates are pixels of a 256 x 256 frame, thresholds
are strict, and scores are computed per video and then averaged. A video with no visible point to
evaluate is left out and counted, where that code divides by zero.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import ClassVar, Literal

import numpy as np
import torch
from einops import rearrange
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from arch.interface import Stride
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.probes.tasks import ProbeTask
from pvvae.lab.scenes import Scene, truth_of
from pvvae.lab.scenes.ground_truth import MOVES, NUM_TRACKS, past_flow

# --- Metrics

QueryMode = Literal["first", "strided"]
"""The frames that are scored: those after the query ("first"), or all but the query's."""
SIDE = 256
"""Errors are reported in pixels of a square frame with this side."""
THRESHOLDS = (1, 2, 4, 8, 16)
"""TAP-Vid's distance thresholds, in those pixels."""
AUC_PIXELS = 10.0
"""Pixels over which the area is taken: the paper's AUC over 0 to 10 (section 4.3)."""
QUERY_STRIDE = 5
"""Frames between queries in TAP-Vid's strided mode."""

Tracks = NDArray[np.float64]
"""(N, T, 2) x and y of N points."""
Seen = NDArray[np.bool_]
"""(N, T) whether each point is visible in each frame."""


@dataclass(frozen=True)
class Queries:
    """Query points; one track may have several."""

    frames: NDArray[np.int64]
    """The frame index (Q,) of each query."""
    points: NDArray[np.float64]
    """The position (Q, 2) of each query in its frame, as x and y."""
    tracks: NDArray[np.int64]
    """The track index (Q,) of each query."""


def first_queries(tracks: Tracks, visible: Seen) -> Queries:
    """Query each track in its first visible frame, skipping tracks that are never visible."""
    known = np.flatnonzero(visible.any(axis=1))
    frames = visible[known].argmax(axis=1)
    return Queries(frames, tracks[known, frames], known)


def strided_queries(tracks: Tracks, visible: Seen, *, stride: int = QUERY_STRIDE) -> Queries:
    """Every point at every ``stride``-th frame in which it is seen."""
    chosen = np.arange(0, tracks.shape[1], stride)
    which, places = np.nonzero(visible[:, chosen])
    frames = chosen[places]
    return Queries(frames, tracks[which, frames], which)


@dataclass(frozen=True)
class TrackingScores:
    """Scores of one video."""

    delta: float
    """Mean over thresholds of the share of visible points within it (δ-average)."""
    jaccard: float
    """Mean over thresholds: true positives over visible points and false positives (AJ)."""
    occlusion: float
    """Share of points whose visibility is predicted correctly (OA)."""
    within: tuple[float, ...]
    """Share of visible points within each threshold."""
    auc: float
    """Area under the share of visible points within e pixels, e from 0 to 10, over 10."""


def tracking_scores(
    queries: Queries,
    tracks: Tracks,
    visible: Seen,
    *,
    found: Tracks,
    found_visible: Seen,
    mode: QueryMode,
) -> TrackingScores | None:
    """Scores of one video; None if no visible point is evaluated.

    Args:
        queries: Q points.
        tracks: (N, T, 2) where points truly are, in pixels of 256.
        visible: (N, T) whether they are truly seen.
        found: (Q, T, 2) where each queried point was said to be.
        found_visible: (Q, T) whether it was said to be seen.
        mode: which frames count.
    """
    truth, seen = tracks[queries.tracks], visible[queries.tracks]  # (Q, T, ...)
    frames = np.arange(tracks.shape[1])
    asked = queries.frames[:, None]
    counts = frames > asked if mode == "first" else frames != asked
    targets = seen & counts
    if not targets.any():
        return None
    square = np.square(found - truth).sum(axis=-1)
    within, jaccards = [], []
    for threshold in THRESHOLDS:
        near = square < threshold**2
        hits = (near & targets).sum()
        within.append(float(hits / targets.sum()))
        positives = (near & found_visible & targets).sum()
        wrong = (found_visible & ~(near & seen) & counts).sum()
        jaccards.append(float(positives / (targets.sum() + wrong)))
    agree = (seen == found_visible) & counts
    return TrackingScores(
        delta=fmean(within),
        jaccard=fmean(jaccards),
        occlusion=float(agree.sum() / counts.sum()),
        within=tuple(within),
        auc=float(area_within(np.sqrt(square[targets])).mean()),
    )


def area_within(errors: NDArray[np.float64]) -> NDArray[np.float64]:
    """Each error's part of the area under the accuracy curve over 0 to 10 pixels.

    A point that is e off counts at every threshold above e: max(0, 1 - e / 10).
    """
    part: NDArray[np.float64] = np.maximum(0.0, 1.0 - errors / AUC_PIXELS)
    return part


@dataclass(frozen=True)
class TrackingMeans:
    """Tracking scores averaged over videos."""

    scores: TrackingScores
    videos: int
    left_out: int
    """Videos without a visible point that is evaluated."""


def tracking_means(videos: Sequence[TrackingScores | None]) -> TrackingMeans | None:
    """Mean of each score over the videos that have them; None if none has."""
    known = [video for video in videos if video is not None]
    if not known:
        return None
    within = tuple(fmean(column) for column in zip(*(one.within for one in known), strict=True))
    means = TrackingScores(
        delta=fmean(one.delta for one in known),
        jaccard=fmean(one.jaccard for one in known),
        occlusion=fmean(one.occlusion for one in known),
        within=within,
        auc=fmean(one.auc for one in known),
    )
    return TrackingMeans(means, len(known), len(videos) - len(known))


# --- Ground-truth tracks

QUERIES = (
    "points that are seen in one frame, the same for all, of the first frames of each film; "
    "TAP-Vid also asks for points that appear later, and follows whole films: not comparable with "
    "published TAP-Vid numbers"
)


@dataclass(frozen=True)
class Points:
    """Points of one clip that can be seen in the last observed frame; N of them, perhaps none."""

    tracks: NDArray[np.float64]
    """(N, T, 2) in pixels."""
    visible: NDArray[np.bool_]
    """Whether each point is visible in each frame, as (N, T)."""
    velocity: NDArray[np.float64]
    """The velocity (N, 2) in the last observed frame, in pixels per frame."""

    @property
    def moving(self) -> NDArray[np.bool_]:
        """(N,) whether each moves."""
        found: NDArray[np.bool_] = np.linalg.norm(self.velocity, axis=1) >= MOVES
        return found


def check_points(clips: AnalysedClips) -> None:
    """Refuse clips that have no ground-truth tracks.

    Raises:
        ConfigError: naming the data sets that have them.
    """
    if not clips.points_are_known:
        raise ConfigError(
            f"{clips.question.where}: has no known point tracks; use TAP-Vid-DAVIS, or scenes "
            "of `pvvae data scenes` with the --size that they were made with"
        )


def about_queries(clips: AnalysedClips) -> dict[str, str]:
    """The protocol entry that says how TAP-Vid's points are queried; empty for scenes."""
    return {} if clips.tracks(0) is None else {"queries": QUERIES}


def known_points(clips: AnalysedClips, i: int, *, observed: int, count: int) -> Points:
    """At most ``count`` points of clip ``i``; those of a scene are drawn by seed and number."""
    followed = clips.tracks(i)
    if followed is not None:
        return points_that_were_followed(*followed, observed=observed, count=count)
    scene = clips.scene(i)
    assert scene is not None  # see check_points
    return points_of(scene, observed=observed, count=count, seed=clips.question.seed, index=i)


def points_of(scene: Scene, *, observed: int, count: int, seed: int, index: int) -> Points:
    """At most ``count`` of a scene's tracks."""
    truth = truth_of(scene, seed=seed, index=index)
    chosen = np.flatnonzero(truth.visible[observed - 1])[:count]
    tracks = truth.tracks[:, chosen].transpose(1, 0, 2).astype(np.float64)
    at = np.rint(tracks[:, observed - 1]).astype(int)
    s = scene.settings
    flow = past_flow(scene, observed - 1)
    velocity = flow[at[:, 1].clip(0, s.height - 1), at[:, 0].clip(0, s.width - 1)]
    return Points(tracks, truth.visible[:, chosen].T, velocity)


def points_that_were_followed(
    tracks: NDArray[np.float64], visible: NDArray[np.bool_], *, observed: int, count: int
) -> Points:
    """At most ``count`` of some tracks (N, T, 2) that are seen in the last observed frame.

    Their velocity is the step from the frame before; of a point that is not seen there it is zero.
    """
    chosen = np.flatnonzero(visible[:, observed - 1])[:count]
    tracks, visible = tracks[chosen], visible[chosen]
    velocity = np.zeros((len(chosen), 2))
    if observed > 1:
        step = tracks[:, observed - 1] - tracks[:, observed - 2]
        velocity = np.where(visible[:, observed - 2, None], step, 0.0)
    return Points(tracks, visible, velocity)


# --- Zero-shot tracking

TEMPERATURE = 0.1
"""The softmax temperature of DIFT's label propagation (arXiv 2306.03881, ``eval_davis.py``)."""
MATCH_RADIUS = 2
"""The soft-argmax's radius around the best match, in cells. Ours: neighbours give positions between
cells, and distant lookalikes are ignored."""


def matched(features: Tensor, points: Tensor, stride: Stride) -> Tensor:
    """Track points of the first frame by the similarity of frozen features.

    In each frame, a soft-argmax is taken around the cell most similar to the point. The result for
    the first frame is subtracted, so that points in a still clip do not move.

    Args:
        features: (F, t, h, w) of one clip.
        points: (N, 2) x and y in the first frame, in pixels.
        stride: pixels and frames of a cell.

    Returns:
        (N, T, 2) x and y by which each point has moved until each frame; zeros for the first.
    """
    centred = features.float() - features.float().mean(dim=(1, 2, 3), keepdim=True)
    frames = F.normalize(_of_frames(centred, stride), dim=0)  # (F, T, h, w)
    like = torch.einsum("fn,fthw->nthw", _at(frames[:, 0], points, stride), frames)
    places = _soft_argmax(like) * stride.space
    return places - places[:, :1]


def _of_frames(features: Tensor, stride: Stride) -> Tensor:
    """Interpolate features (F, t, h, w) to frames (F, T, h, w), linearly between group centres."""
    groups, time = features.shape[1], stride.time
    frames = torch.arange(1 + (groups - 1) * time, device=features.device)
    # Group k > 0 has frames (k - 1) time + 1 to k time, and the first group one frame.
    middle = (time + 1) / 2
    at = torch.where(frames < middle, frames / middle, 1 + (frames - middle) / time)
    at = at.clamp_max(groups - 1)
    before = at.floor().long()
    after = (before + 1).clamp_max(groups - 1)
    share = (at - before)[:, None, None]
    mixed: Tensor = features[:, before] * (1 - share) + features[:, after] * share
    return mixed


def _at(frame: Tensor, points: Tensor, stride: Stride) -> Tensor:
    """Features (F, N) of a frame (F, h, w) at points (N, 2) in pixels, mixed between cells."""
    height, width = frame.shape[1:]
    size = torch.tensor([width, height], device=points.device) * stride.space
    grid = ((2 * points + 1) / size - 1).to(frame)[None, None]
    found = F.grid_sample(frame[None], grid, padding_mode="border", align_corners=False)
    return F.normalize(rearrange(found, "1 f 1 n -> f n"), dim=0)


def _soft_argmax(like: Tensor) -> Tensor:
    """The soft-argmax (N, T, 2), as x and y in cells, near the peaks of scores (N, T, h, w)."""
    height, width = like.shape[2:]
    peak = like.flatten(2).argmax(dim=2)[..., None, None]
    y = torch.arange(height, device=like.device)[:, None]
    x = torch.arange(width, device=like.device)
    far = ((x - peak % width).abs() > MATCH_RADIUS) | ((y - peak // width).abs() > MATCH_RADIUS)
    weight = (like / TEMPERATURE).masked_fill(far, -torch.inf).flatten(2).softmax(dim=2)
    weight = weight.reshape_as(like)
    return torch.stack([(weight * x).sum((2, 3)), (weight * y).sum((2, 3))], dim=2)


# --- The task (Table 3)


class TrackingTask(ProbeTask):
    """Predicting the displacement and visibility of first-frame points in all later frames.

    An answer (3, K, H, W) says so of every pixel: x and y in pixels, and above a half where the
    point is seen. The truth is known of some pixels, and NaN elsewhere.
    """

    name = "tracking"
    channels = 3
    scores = ("distance", "auc", "delta", "jaccard", "occlusion")
    protocol: ClassVar[dict[str, str]] = {
        "task": "points seen in the first frame, in all later ones; in pixels of 256 x 256",
        "auc": "over 0 to 10 pixels, of visible points",
        "mean": "mean way of the points that heads are fitted on",
        "staying": "every point stays where it is, and is seen",
        "matched": "most alike features, soft-argmax of cosines over "
        f"{TEMPERATURE}, {MATCH_RADIUS} cells around; always seen",
    }

    def check(self, clips: AnalysedClips) -> None:
        check_points(clips)

    def depends_on(self, clips: AnalysedClips) -> dict[str, str]:
        return {**self.protocol, **about_queries(clips)}

    def seen(self, frames: Frames) -> Frames:
        return frames

    def answer(self, pixels: Tensor) -> Tensor:
        return pixels[:, :, 1:]

    def truth(self, clips: AnalysedClips, number: int, frames: Frames) -> Tensor:
        points = known_points(clips, number, observed=1, count=NUM_TRACKS)
        _, height, width, _ = frames.shape
        truth = np.full((3, len(frames) - 1, height, width), np.nan, np.float32)
        x, y = np.rint(points.tracks[:, 0]).astype(int).T
        x, y = x.clip(0, width - 1), y.clip(0, height - 1)
        way = points.tracks[:, 1:] - points.tracks[:, :1]  # (N, K, 2)
        truth[:2, :, y, x] = way.transpose(2, 1, 0)
        truth[2, :, y, x] = points.visible[:, 1:]
        return torch.from_numpy(truth)

    def loss(self, answer: Tensor, truth: Tensor) -> Tensor:
        """The mean position error of visible points, plus the squared error of visibility."""
        known = truth[:, 2].isfinite()
        visible = known & (truth[:, 2] > 0.5)
        off = (answer[:, :2] - truth[:, :2].nan_to_num()).square().sum(dim=1).add(1e-6).sqrt()
        wrong = (answer[:, 2] - truth[:, 2].nan_to_num()).square()
        distance = (off * visible).sum() / visible.sum().clamp_min(1)
        return distance + (wrong * known).sum() / known.sum().clamp_min(1)

    def errors(self, answer: Tensor, truth: Tensor) -> Tensor:
        """Mean distance, and TAP-Vid's scores, which rise as they get better."""
        asked = truth[2, 0].isfinite()
        scale = np.array([SIDE / truth.shape[3], SIDE / truth.shape[2]])
        said, way = (_of_points(each, asked) for each in (answer, truth))  # (N, 1 + K, 3)
        visible = way[..., 2] > 0.5
        tracks, found = way[..., :2] * scale, said[..., :2] * scale
        count = len(tracks)
        scores = tracking_scores(
            Queries(np.zeros(count, np.int64), tracks[:, 0], np.arange(count)),
            tracks,
            visible,
            found=found,
            found_visible=said[..., 2] > 0.5,
            mode="first",
        )
        if scores is None:
            return torch.full((len(self.scores),), torch.nan, dtype=torch.float64)
        off = np.linalg.norm(found - tracks, axis=-1)[:, 1:][visible[:, 1:]].mean()
        each = [off, scores.auc, scores.delta, scores.jaccard, scores.occlusion]
        return torch.tensor(each, dtype=torch.float64)

    def rivals(self, frames: Frames) -> dict[str, Tensor]:
        staying = torch.zeros(3, len(frames) - 1, *frames.shape[1:3])
        staying[2] = 1.0
        return {"staying": staying}

    def read_off(self, features: Tensor, truth: Tensor, stride: Stride) -> Tensor:
        """Track by feature matching; only the query positions are taken from the truth."""
        y, x = truth[2, 0].isfinite().nonzero(as_tuple=True)
        way = matched(features, torch.stack([x, y], dim=1).float(), stride)[:, 1:]
        found = torch.full_like(truth, torch.nan)
        found[:2, :, y, x] = way.permute(2, 1, 0)
        found[2, :, y, x] = 1.0
        return found


def _of_points(each: Tensor, asked: Tensor) -> np.ndarray:
    """Gather tracks (N, 1 + K, 3) from (3, K, H, W), prepending a still, visible first frame."""
    later = each[:, :, asked].permute(2, 1, 0).double().numpy()
    first = np.broadcast_to([0.0, 0.0, 1.0], (len(later), 1, 3))
    return np.concatenate([first, later], axis=1)
