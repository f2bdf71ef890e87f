"""The tracking task of probes: points of the first frame, followed through a clip (Table 3)."""

from typing import ClassVar

import numpy as np
import torch
from torch import Tensor

from arch.interface import Stride
from pvvae.data.video.video import Frames
from pvvae.lab.analysis.clips import AnalysedClips
from pvvae.lab.analysis.probes.matching import MATCH_RADIUS, TEMPERATURE, matched
from pvvae.lab.analysis.probes.points import about_queries, check_points, known_points
from pvvae.lab.analysis.probes.tasks import ProbeTask
from pvvae.lab.metrics.point_tracking import SIDE, Queries, tracking_scores
from pvvae.lab.scenes.ground_truth import NUM_TRACKS


class TrackingTask(ProbeTask):
    """How far each point of the first frame has moved until every later frame, and if it is seen.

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
        """Distance of visible points, and the squared error of whether any is seen."""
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
        """The points found again by likeness; only their places are taken from the truth."""
        y, x = truth[2, 0].isfinite().nonzero(as_tuple=True)
        way = matched(features, torch.stack([x, y], dim=1).float(), stride)[:, 1:]
        found = torch.full_like(truth, torch.nan)
        found[:2, :, y, x] = way.permute(2, 1, 0)
        found[2, :, y, x] = 1.0
        return found


def _of_points(each: Tensor, asked: Tensor) -> np.ndarray:
    """(3, K, H, W) -> (N, 1 + K, 3) of the pixels that are asked for, at rest and seen at first."""
    later = each[:, :, asked].permute(2, 1, 0).double().numpy()
    first = np.broadcast_to([0.0, 0.0, 1.0], (len(later), 1, 3))
    return np.concatenate([first, later], axis=1)
