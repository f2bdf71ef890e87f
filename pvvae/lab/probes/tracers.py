"""Tracking points with a VAE's prediction, by marking each point and seeing where the mark goes.

A spot is added to the last observed frame. The decoder predicts the future with and without it, and
the point is where the two differ. This needs no head and no training. It follows "KL-tracing"
(arXiv 2507.09082), which compares a next-frame predictor's distributions instead of pixels.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from arch.ranges import Count
from pvvae import distributed, seeding
from pvvae.data.video.pixels import to_pixels
from pvvae.files import write_json
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.latents.analysis import MEASURED, Sources
from pvvae.lab.prediction.analysis import split_of, weights_digest
from pvvae.lab.probes.tracking import (
    SIDE,
    Points,
    Queries,
    TrackingScores,
    about_queries,
    check_points,
    known_points,
    tracking_scores,
)
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.results import Results, Value
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.items import ItemResults
from pvvae.run.progress import progress

# --- Tracing points

Predict = Callable[[Tensor], Tensor]
"""Predicts all frames of clips (B, C, T, H, W) in [-1, 1] from their leading frames."""


@dataclass(frozen=True, kw_only=True)
class TracerConfig:
    """Settings of the spot that marks a point. All are ours; lengths are for 64-pixel frames."""

    radius: float = 2.0
    """Standard deviation of the Gaussian spot: about the size of a moving object's parts."""
    strength: float = 0.5
    """The change of brightness at the spot's centre, for pixels in [-1, 1]."""
    reach: float = 4.0
    """The radius around the largest difference in which the centre of mass is taken."""
    batch: Count = 16
    """Points predicted at once."""


def traced(
    predict: Predict, x: Tensor, points: Tensor, *, observed: int, config: TracerConfig
) -> Tensor:
    """Predict where points of the last observed frame are in the later frames.

    Args:
        predict: a VAE that sees ``observed`` frames.
        x: one clip (1, C, T, H, W) in [-1, 1].
        points: (N, 2) x and y in frame ``observed - 1``, in pixels.
        observed: frames that the encoder sees.
        config: the settings of the spot.

    Returns:
        (N, T - observed, 2) x and y in pixels; where nothing differs at all, the point stays.
    """
    unit = min(x.shape[3:]) / 64
    clean = predict(x)[:, :, observed:]
    found = []
    for part in torch.split(points, config.batch):
        marked = x.repeat(len(part), 1, 1, 1, 1)
        last = marked[:, :, observed - 1]
        spot = _spots(part, x.shape[3], x.shape[4], radius=config.radius * unit)
        # Away from the nearer end of the range, so that the spot is not clipped.
        here = (last * spot).sum(dim=(1, 2, 3)) / spot.sum(dim=(1, 2, 3)) / x.shape[1]
        sign = torch.where(here > 0, -1.0, 1.0)[:, None, None, None]
        marked[:, :, observed - 1] = (last + sign * config.strength * spot).clamp(-1.0, 1.0)
        change = (predict(marked)[:, :, observed:] - clean).abs().mean(dim=1)  # (B, T', H, W)
        found.append(_places(change, part, reach=config.reach * unit, blur=config.radius * unit))
    return torch.cat(found)


def _spots(points: Tensor, height: int, width: int, *, radius: float) -> Tensor:
    """Gaussian spots (N, 1, H, W) with a peak of 1, centred on the points."""
    y = torch.arange(height, device=points.device)[:, None]
    x = torch.arange(width, device=points.device)
    dx, dy = (points[:, axis, None, None] for axis in (0, 1))
    return torch.exp(-((x - dx) ** 2 + (y - dy) ** 2) / (2 * radius**2))[:, None]


def _places(change: Tensor, points: Tensor, *, reach: float, blur: float) -> Tensor:
    """(N, T', 2) centre of mass around the largest of blurred changes (N, T', H, W)."""
    count, frames, height, width = change.shape
    side = 2 * max(1, round(blur)) + 1
    flat = change.reshape(count * frames, 1, height, width)
    smooth = F.avg_pool2d(flat, side, stride=1, padding=side // 2, count_include_pad=False)
    peak = smooth.flatten(1).argmax(dim=1)
    y = torch.arange(height, device=change.device)[None, :, None]
    x = torch.arange(width, device=change.device)[None, None]
    at_y, at_x = (peak // width)[:, None, None], (peak % width)[:, None, None]
    near = (x - at_x) ** 2 + (y - at_y) ** 2 <= reach**2
    weight = flat[:, 0] * near
    total = weight.sum(dim=(1, 2))
    centre = torch.stack([(weight * x).sum((1, 2)), (weight * y).sum((1, 2))], dim=1)
    start = points.repeat_interleave(frames, dim=0).to(centre)
    there = torch.where(total[:, None] > 0, centre / total.clamp_min(1e-30)[:, None], start)
    return there.reshape(count, frames, 2)


# --- Scoring VAEs beside baselines

FILE = "analysis.json"
VERSION = 1
TRACED, STAYING, KEPT = "tracer", "staying", "velocity_kept"
SCORES = ("auc", "delta")
ALL, MOVING = "all", "moving"
PROTOCOL = {
    "task": "points of the last frame seen, in the frames after it; AUC over 0 to 10 pixels of 256",
    "moving": "points that move half a pixel a frame or more when they are last seen",
    "staying": "every point stays where it is",
    "velocity_kept": "every point keeps its true velocity of the last frame seen",
}


@dataclass(frozen=True)
class TracedPoints:
    """One VAE's tracking scores, and the tracks that its page shows."""

    label: str
    results: Results
    shown: Sequence[tuple[Points, NDArray[np.float64]]]
    """Each shown clip's true points, and their predicted later positions (N, T', 2)."""


def probe_tracers(
    sources: Sources,
    clips: AnalysedClips,
    out: Path,
    *,
    observed: int | None,
    points: int,
    config: TracerConfig,
    shown: int = 0,
) -> list[TracedPoints]:
    """Follow points of every clip by every VAE, and write OUT/analysis.json.

    What is found in a clip stays in OUT/measured until it is forgotten.

    Args:
        sources: the VAEs, by label.
        clips: scenes whose truth is known, or TAP-Vid-DAVIS.
        out: the output folder.
        observed: frames that the encoder sees; None is about half.
        points: the most points to track in a clip.
        config: the settings of the spot.
        shown: clips whose points are kept for a page.

    Raises:
        ConfigError: if no points of the clips are known, a VAE cannot be loaded or does not take
            them, or a file cannot be written.
    """
    check_points(clips)
    found = [
        _probe(
            label, open_vae(source).to(distributed.device()), clips, out, observed, points, config
        )
        for label, source in sources.items()
    ]
    found = [replace(one, shown=one.shown[:shown]) for one in found]
    runs = {one.label: one.results.plain() for one in found}
    write_json(out / FILE, {"kind": "tracers", "runs": runs})
    return found


def _probe(
    label: str,
    vae: PredictiveVAE,
    clips: AnalysedClips,
    out: Path,
    asked: int | None,
    count: int,
    config: TracerConfig,
) -> TracedPoints:
    began, seed = time.monotonic(), clips.question.seed
    dropped, observed = split_of(vae, clips, asked, label)
    kept = ItemResults(out / MEASURED, remember=False)
    digest = weights_digest(vae)
    how: list[int | str] = [VERSION, digest, observed, count, seed, repr(config)]
    keys = [
        seeding.key("tracers", *how, chosen.sha256, n)
        for n, chosen in enumerate(clips.drawn.chosen)
    ]

    @torch.inference_mode()
    def predict(x: Tensor) -> Tensor:
        noise = vae.draw_pad(x, seed=seed, clips=[0] * len(x))
        pixels: Tensor = vae(x, dropped, pad_noise=noise)[0]
        return pixels.clamp(-1.0, 1.0)

    followed: list[tuple[Points, NDArray[np.float64]]] = []
    with progress(f"{label}: tracers", len(keys), start=0) as bar:
        for number, key in enumerate(keys):
            known = known_points(clips, number, observed=observed, count=count)
            if not kept.has(key):
                x = to_pixels(clips.frames(number)).to(distributed.device())
                start = torch.from_numpy(known.tracks[:, observed - 1]).to(x)
                places = start[:, None].expand(-1, x.shape[2] - observed, -1)
                if len(start):
                    places = traced(predict, x, start, observed=observed, config=config)
                kept.keep(key, {"places": places.float()})
            followed.append((known, kept.row(key)["places"].double().numpy()))
            bar.update()
    results = Results(
        metrics=_metrics(followed, clips, observed=observed, seed=seed),
        protocol=clips.protocol()
        | PROTOCOL
        | about_queries(clips)
        | {"observed": observed, "tracer": repr(config)},
        counts={"clips": len(clips), "points": sum(len(p.tracks) for p, _ in followed)},
        seeds={"clips": seed, "pad": seed, "points": seed, "intervals": seed},
        facts={"latent": vae.backbone.latent_config, "weights_of_vae": digest},
        times={"seconds": time.monotonic() - began},
    )
    return TracedPoints(label, results, followed)


def _metrics(
    followed: Sequence[tuple[Points, NDArray[np.float64]]],
    clips: AnalysedClips,
    *,
    observed: int,
    seed: int,
) -> dict[str, Value]:
    """Mean scores over clips, as ``METHOD_SCORE_POINTS``; a note counts clips without points."""
    q = clips.question
    scale = np.array([SIDE / q.width, SIDE / q.height])
    scores: dict[str, list[TrackingScores | None]] = {}
    for points, places in followed:
        for which in (ALL, MOVING):
            chosen = points.moving if which == MOVING else np.ones(len(points.tracks), np.bool_)
            for who, where in _rivals(points, places, observed=observed).items():
                found = _scored(points, where, chosen, observed=observed, scale=scale)
                scores.setdefault(f"{who}/{which}", []).append(found)
    return {
        f"{name.split('/')[0]}_{score}_{name.split('/')[1]}": _value(each, score, seed)
        for name, each in scores.items()
        for score in SCORES
    }


def _rivals(
    points: Points, places: NDArray[np.float64], *, observed: int
) -> Mapping[str, NDArray[np.float64]]:
    """The positions (N, T', 2) that the tracer and each baseline predict, by name."""
    start = points.tracks[:, None, observed - 1]
    later = np.arange(1, places.shape[1] + 1)[None, :, None]
    return {
        TRACED: places,
        STAYING: np.broadcast_to(start, places.shape),
        KEPT: start + later * points.velocity[:, None],
    }


def _scored(
    points: Points,
    places: NDArray[np.float64],
    chosen: NDArray[np.bool_],
    *,
    observed: int,
    scale: NDArray[np.float64],
) -> TrackingScores | None:
    """Score the chosen points at 256 x 256. A tracer predicts all of them as visible."""
    tracks = points.tracks[chosen] * scale
    found = tracks.copy()
    found[:, observed:] = places[chosen] * scale
    count = len(tracks)
    queries = Queries(np.full(count, observed - 1), tracks[:, observed - 1], np.arange(count))
    return tracking_scores(
        queries,
        tracks,
        points.visible[chosen],
        found=found,
        found_visible=np.ones(found.shape[:2], np.bool_),
        mode="first",
    )


def _value(each: Sequence[TrackingScores | None], score: str, seed: int) -> Value:
    known = [getattr(one, score) for one in each if one is not None]
    missing = len(each) - len(known)
    note = f"{missing} of {len(each)} clips have no such points" if missing else None
    if not known:
        return Value(value=None, note=note)
    interval = mean_interval(np.array(known), seed=seed)
    return Value(value=float(np.mean(known)), interval=interval, note=note)
