"""Check the product's measures of motion against known paths, planted faults and controls.

Run: python -m tools.check_motion_measures sky.csv sky figures.json --boxes sky_tracks.csv
     --vae RUN --panned VIDEO ... --samples RUN ...

docs/results/motion-measures explains the figures. Only validation and training clips are read.
"""

import argparse
import csv
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pvvae.data.video.video import Frames, probe, read_video
from pvvae.evaluate.futures import predicted
from pvvae.files import write_json
from pvvae.metrics import tracks
from pvvae.metrics.fvd import frechet_distance
from pvvae.metrics.motion import flow_errors, future_flow, motion_features
from pvvae.pretrained.runs import load_vae
from pvvae.toy.shapes import Ball
from tools.object_paths import (
    FRAMES,
    SEEN,
    SIDE,
    Footage,
    follow,
    path_distance,
    predictions,
    sample_controls,
    samples_of,
)

type Paths = NDArray[np.complex128]
"""Places x + iy (N, FRAMES) in the clips' pixels."""

CLIPS = 128
AFTER = (np.arange(FRAMES) - SEEN + 1).clip(0)
SCORED = [SEEN - 1 + one for one in tracks.AHEAD]
SPEEDS = {"Truth": 1.0, "Half the speed": 0.5, "Frozen frame": 0.0, "Backwards": -0.5}
"""Faults that replay the real frames at another speed, so that their paths are known too."""

# --- Clips with known paths


def boxes_of(table: Path, files: Sequence[str], *, scale: float) -> Paths:
    """The centres of the publisher's boxes, from a table with file, frame, x and y."""
    centres: dict[str, dict[int, complex]] = defaultdict(dict)
    with table.open(newline="") as text:
        for row in csv.DictReader(text):
            centres[row["file"]][int(row["frame"])] = complex(float(row["x"]), float(row["y"]))
    return scale * np.array([[centres[file][t] for t in range(FRAMES)] for file in files])


def balls() -> tuple[Frames, Paths]:
    """Fresh bouncing balls."""
    some = [Ball.from_uniform(one) for one in np.random.default_rng(1).random((CLIPS, 6))]
    times = np.arange(FRAMES)
    return np.stack([b.draw(times) for b in some]), np.stack([b.path(times) for b in some])


def pans(videos: Sequence[Path]) -> tuple[Frames, Paths]:
    """The start of each video, seen through a window that moves by up to a pixel a frame."""
    side, clips, paths = 48, [], []
    for video, turn in zip(videos, np.random.default_rng(1).random((len(videos), 2)), strict=True):
        frames = read_video(video, frames=FRAMES)
        height, width = frames.shape[1:3]
        window = 2 * min(height, width) // 3
        velocity = (0.3 + 0.7 * turn[0]) * np.exp(2j * np.pi * turn[1])
        path = velocity * (np.arange(FRAMES) - FRAMES // 2)
        centres = complex(width, height) / 2 - path * window / side
        pairs = zip(frames, centres, strict=True)
        crops = (cv2.getRectSubPix(f, (window, window), (at.real, at.imag)) for f, at in pairs)
        clips.append([cv2.resize(one, (side, side), interpolation=cv2.INTER_AREA) for one in crops])
        paths.append(path)
    return np.array(clips, np.uint8), np.array(paths)


# --- Predicted motion


def _moved(paths: Paths) -> Paths:
    return paths[:, SCORED] - paths[:, SEEN - 1, None]


def _faults(clips: Frames, paths: Paths) -> dict[str, tuple[Frames, Paths | None]]:
    """Predictions with planted faults, and their displacements."""
    found: dict[str, tuple[Frames, Paths | None]] = {}
    for name, speed in SPEEDS.items():
        order = (np.minimum(np.arange(FRAMES), SEEN - 1) + np.trunc(speed * AFTER)).clip(0)
        found[name] = clips[:, order.astype(int)], _moved(paths[:, order.astype(int)])
    still, none = found["Frozen frame"]
    sigmas = 0.01 + AFTER * clips.shape[2] / 100
    for name, (some, moved) in {
        "Blurring": (still, none),
        "Blurring truth": found["Truth"],
    }.items():
        blurs = [[cv2.GaussianBlur(c[t], (0, 0), s) for t, s in enumerate(sigmas)] for c in some]
        found[name] = np.array(blurs, np.uint8), moved
    level = still.mean(axis=(2, 3), keepdims=True)
    left = (1 - AFTER / 8).clip(0)[:, None, None, None]
    found["Fading"] = (level + (still - level) * left).round().astype(np.uint8), none
    return found


def predicted_motion(
    clips: Frames, paths: Paths, made: Mapping[str, Frames], *, one_object: bool
) -> dict[str, dict[str, float]]:
    """Both measures for each fault and each prediction, beside the score by the known paths.

    A prediction's own path is that of the independent tracker, which needs ``one_object``.
    """
    truth, flow = tracks.true_tracks(clips, seen=SEEN), future_flow(torch.tensor(clips[:, SEEN:]))
    kinds, real = _faults(clips, paths), _moved(paths)
    for name, some in made.items():
        whole = np.concatenate([clips[:, :SEEN], some[:, SEEN:]], axis=1)
        kinds[name] = some, _moved(follow(whole)[0]) if one_object else None
    found = {}
    for name, (some, moved) in kinds.items():
        sums = {
            "displacement_explained": tracks.track_errors(some, truth),
            "motion_explained": flow_errors(future_flow(torch.tensor(some[:, SEEN:])), flow),
        }
        row = {key: float(1 - one[:, 0].sum() / one[:, 1].sum()) for key, one in sums.items()}
        if moved is not None:
            row["known"] = float(1 - np.abs(moved - real).sum() / np.abs(real).sum())
        found[name] = {key: round(value, 3) for key, value in row.items()}
    kept = [n for n, one in enumerate(truth) if one.points]
    own = np.array([np.median(truth[n].displacements, axis=0) @ (1, 1j) for n in kept])
    off = np.abs(own * clips.shape[2] / tracks.SIDE - real[kept])
    lengths = {"mean_error": off.mean(), "median_error": np.median(off)}
    lengths["displacement"] = np.abs(real[kept]).mean()
    counts = {"clips": len(clips), "with_points": len(kept)}
    return found | {"True tracks": counts | {k: round(float(v), 3) for k, v in lengths.items()}}


# --- Samples


def distances(footage: Footage, kinds: Mapping[str, Frames]) -> dict[str, dict[str, object]]:
    """The two distances of the product, and that of the independent tracker."""

    def features(of: Callable[[Tensor], Tensor], clips: Frames) -> Tensor:
        return torch.cat([of(torch.tensor(clip[None])) for clip in clips])

    def few(clips: Frames) -> Frames:  # optical flow takes ten times as long
        return clips[np.linspace(0, len(clips) - 1, min(CLIPS, len(clips))).astype(int)]

    by_tracks = features(tracks.track_features, footage.clips)
    by_flow = features(motion_features, few(footage.clips))
    return {
        name: {
            "track_distance": frechet_distance(by_tracks, features(tracks.track_features, some)),
            "motion_distance": frechet_distance(by_flow, features(motion_features, few(some))),
            "path_distance": path_distance(footage, some),
        }
        for name, some in kinds.items()
    }


@torch.no_grad()
def main() -> None:
    """Write the figures that the options ask for."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("table", type=Path)
    parser.add_argument("files", type=Path, help="the folder of the table's files")
    parser.add_argument("out", type=Path, help="the JSON file to write")
    parser.add_argument("--boxes", type=Path, help="check predicted motion, on the balls too")
    parser.add_argument("--vae", nargs="*", default=[], help="runs that predict the footage")
    parser.add_argument("--panned", type=Path, nargs="*", help="videos to pan across")
    parser.add_argument("--samples", nargs="*", help="denoisers' runs, or .npy files")
    words = parser.parse_args()
    footage = Footage.read(words.table, words.files, split="validation")
    clips, found = footage.clips, dict[str, object]()

    def by(model: str, some: Frames) -> dict[str, Frames]:
        vae = load_vae(Path(model)).float()
        return {model: np.stack([predicted(vae, clip, observed=SEEN) for clip in some])}

    if words.boxes:
        scale = SIDE / probe(words.files / footage.files[0]).height
        made = {k: v for run in words.vae for k, v in predictions(run, clips).items()}
        boxes = boxes_of(words.boxes, footage.files, scale=scale)
        found["footage"] = predicted_motion(clips, boxes, made, one_object=True)
        some, paths = balls()
        found["balls"] = predicted_motion(some, paths, by("box:balls_plus", some), one_object=True)
    if words.panned:
        some, paths = pans(words.panned)
        found["pans"] = predicted_motion(some, paths, by("box:vit_plus", some), one_object=False)
    if words.samples is not None:
        training = Footage.read(words.table, words.files, split="train", most=len(clips))
        noise = np.random.default_rng(0).normal(0, 2, (*clips.shape[:-1], 1))
        kinds = sample_controls(footage, training.clips)
        kinds["Faint noise"] = (clips + noise).round().clip(0, 255).astype(np.uint8)
        for run in words.vae:
            vae = load_vae(Path(run)).float()
            whole = [predicted(vae, clip, observed=FRAMES) for clip in clips]
            kinds[f"Reconstructions of {run}"] = np.stack(whole)
        kinds |= {source: samples_of(source, len(clips)) for source in words.samples}
        found["samples"] = distances(footage, kinds)
    write_json(words.out, found)


if __name__ == "__main__":
    main()
