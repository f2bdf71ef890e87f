"""Score predictions and samples of footage that shows one bright object before a plain background.

Run: python -m tools.object_paths sky.csv sky figures.json --vae RUN ... --samples RUN ...

The tracker takes the centre of the bright pixels. It shares nothing with the product's measures of
motion, and so checks them. The table has the columns file, split and source_video. Clips of one
film overlap, so the 95% intervals come from drawing whole films again.
"""

import argparse
import csv
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from scipy.spatial.distance import cdist

from pvvae.data.video.video import Frames, read_video
from pvvae.diffusers import PVPipeline
from pvvae.evaluate.futures import BLURS, predicted, repeated
from pvvae.files import write_json
from pvvae.lab.demo.pictures import write_rows
from pvvae.pretrained.runs import load_vae
from tools.ball_figures import untrained

type Numbers = NDArray[np.float64]
type Figure = dict[str, float | list[float]]

FRAMES, SEEN, SIDE = 17, 5, 32
DRAWS = 1000
SHOWN = 6


@dataclass(frozen=True)
class Footage:
    """Clips (N, FRAMES, SIDE, SIDE, 3), with the file and the film of each."""

    clips: Frames
    files: list[str]
    films: NDArray[np.str_]

    @classmethod
    def read(cls, table: Path, folder: Path, *, split: str, most: int | None = None) -> Footage:
        """The clips of one split, or ``most`` of them at even distances."""
        with table.open(newline="") as text:
            rows = [row for row in csv.DictReader(text) if row["split"] == split]
        if not rows:
            raise SystemExit(f"{table}: has no clip of the split {split!r}; name another")
        count = min(most or len(rows), len(rows))
        rows = [rows[n * len(rows) // count] for n in range(count)]
        videos = (read_video(folder / row["file"], frames=FRAMES) for row in rows)
        size, method = (SIDE, SIDE), cv2.INTER_AREA
        clips = [[cv2.resize(frame, size, interpolation=method) for frame in one] for one in videos]
        films = np.array([row["source_video"] for row in rows])
        return cls(np.array(clips, np.uint8), [row["file"] for row in rows], films)

    def figure(self, statistic: Callable[[NDArray[np.intp]], float]) -> Figure:
        """A statistic of the clips with the given indices, and its interval over films."""
        members = [np.flatnonzero(self.films == film) for film in np.unique(self.films)]
        draws = np.random.default_rng(0).integers(len(members), size=(DRAWS, len(members)))
        again = [statistic(np.concatenate([members[n] for n in draw])) for draw in draws]
        value, ends = statistic(np.arange(len(self.films))), np.percentile(again, (2.5, 97.5))
        return {"value": round(value, 4), "interval": ends.round(4).tolist()}

    def mean(self, values: Numbers) -> Figure:
        """The mean of one value for each clip."""
        return self.figure(lambda chosen: float(values[chosen].mean()))

    def saving(self, errors: Numbers, baseline: Numbers) -> Figure:
        """The share of a baseline's summed error that is saved."""
        return self.figure(lambda chosen: float(1 - errors[chosen].sum() / baseline[chosen].sum()))


def follow(clips: Frames) -> tuple[NDArray[np.complex128], Numbers]:
    """The object's centre x + iy and its area in each frame, both (N, T).

    The object is whatever lies nearer to the frame's brightest level than to its median. A frame
    without contrast has its centre in the middle.
    """
    grey = clips.mean(axis=-1)
    contrast = grey - np.median(grey, axis=(2, 3), keepdims=True)
    brightest = np.maximum(contrast.max(axis=(2, 3), keepdims=True), 1e-3)
    weights = np.maximum(contrast / brightest - 0.5, 1e-9)
    areas = weights.sum(axis=(2, 3))
    places = np.arange(grey.shape[3]) + 1j * np.arange(grey.shape[2])[:, None]
    return (weights * places).sum(axis=(2, 3)) / areas, areas


# --- Predictions


def frozen(clips: Frames) -> Frames:
    """Clips that stop at their last observed frame."""
    return np.stack([repeated(clip, observed=SEEN) for clip in clips])


def predictions(run: str, clips: Frames) -> dict[str, Frames]:
    """What a VAE predicts from the observed frames, and what random weights do."""
    vaes = {run: load_vae(Path(run)).float(), f"{run} with random weights": untrained(run)}
    return {
        name: np.stack([predicted(vae, clip, observed=SEEN) for clip in clips])
        for name, vae in vaes.items()
    }


def _squared_errors(made: Frames, clips: Frames) -> Numbers:
    """(N, withheld frames) on levels in [0, 1]; a single made frame stands for all."""
    errors = np.square((made - clips[:, SEEN:].astype(np.float32)) / 255).mean(axis=(2, 3, 4))
    return np.asarray(errors, np.float64)


def _psnr(errors: Numbers) -> Numbers:
    return -10 * np.log10(np.maximum(errors.mean(axis=1), 1e-10))


def _best_blurring(clips: Frames) -> Numbers:
    """The errors of the last observed frame, with the blur that is best at each distance."""
    last = clips[:, SEEN - 1]
    blurs = [last, *(np.array([cv2.GaussianBlur(f, (0, 0), s) for f in last]) for s in BLURS)]
    errors = np.stack([_squared_errors(one[:, None], clips) for one in blurs])
    best = errors.mean(axis=1).argmin(axis=0)
    return np.stack([errors[blur, :, frame] for frame, blur in enumerate(best)], axis=1)


def prediction_scores(footage: Footage, made: Mapping[str, Frames]) -> dict[str, dict[str, Figure]]:
    """The error of position in pixels and the PSNR of the withheld frames, beside baselines."""
    clips = footage.clips
    centres, _ = follow(clips)
    last, ahead = centres[:, SEEN - 1, None], np.arange(1, clips.shape[1] - SEEN + 1)

    def error(guess: NDArray[np.complex128]) -> Numbers:
        return np.asarray(np.abs(guess - centres[:, SEEN:]).mean(axis=1))

    still, steady = error(last), error(last + ahead * (last - centres[:, :1]) / (SEEN - 1))
    blurred = _psnr(_best_blurring(clips))
    found = {
        "Frozen frame": {
            "position_error": footage.mean(still),
            "psnr": footage.mean(_psnr(_squared_errors(clips[:, SEEN - 1, None], clips))),
        },
        "Constant velocity": {"position_error": footage.mean(steady)},
        "Best blurring": {"psnr": footage.mean(blurred)},
    }
    for name, some in made.items():
        own, psnr = error(follow(some[:, SEEN:])[0]), _psnr(_squared_errors(some[:, SEEN:], clips))
        found[name] = {
            "position_error": footage.mean(own),
            "saved_of_frozen_frame": footage.saving(own, still),
            "saved_of_constant_velocity": footage.saving(own, steady),
            "psnr": footage.mean(psnr),
            "psnr_over_best_blurring": footage.mean(psnr - blurred),
        }
    return found


# --- Samples


def path_features(clips: Frames) -> Numbers:
    """(N, 4) logarithms of the speed, acceleration and net speed, and of the area's flicker."""
    centres, areas = follow(clips)
    steps = np.diff(centres)
    lengths = [np.abs(steps).mean(1), np.abs(np.diff(steps)).mean(1), np.abs(steps.mean(1))]
    return np.log(np.stack([*lengths, np.log(areas).std(axis=1)], axis=1) + 0.02)


def path_distance(footage: Footage, samples: Frames) -> Figure:
    """The energy distance between the :func:`path_features` of samples and of the footage.

    Its interval leaves out the chance in the samples, which are the same in every draw.
    """
    real, made = path_features(footage.clips), path_features(samples)
    real, made = real / real.std(axis=0), made / real.std(axis=0)
    across, within, own = (
        cdist(real, made).mean(axis=1),
        cdist(real, real),
        cdist(made, made).mean(),
    )

    def energy(chosen: NDArray[np.intp]) -> float:
        shares = np.bincount(chosen, minlength=len(real)) / len(chosen)
        return float(2 * shares @ across - shares @ within @ shares - own)

    return footage.figure(energy)


def nearest_training_clips(training: Frames, clips: Frames) -> dict[str, float]:
    """The RMS difference of clips from their nearest training clip or its mirror image, in levels.

    Samples that are copies come nearer than held-out clips do.
    """
    known, asked = (
        torch.from_numpy(some.mean(axis=-1)).flatten(1)
        for some in (np.concatenate([training, training[..., ::-1, :]]), clips)
    )
    nearest = torch.cdist(asked, known).amin(dim=1).numpy() / np.sqrt(known.shape[1])
    return {"median": round(float(np.median(nearest)), 2), "least": round(float(nearest.min()), 2)}


def samples_of(source: str, num: int) -> Frames:
    """Samples of a denoiser's run, or the clips (N, T, H, W, 3) in a .npy file."""
    if source.endswith(".npy"):
        return np.asarray(np.load(source)[:num], np.uint8)
    frames = PVPipeline.from_pretrained(source)(num_videos=num, seed=0).frames
    return np.asarray(np.round(255 * np.asarray(frames)), np.uint8)


def sample_controls(footage: Footage, training: Frames) -> dict[str, Frames]:
    """Clips whose distance from the footage should be least, and clips with broken motion."""
    rng = np.random.default_rng(0)
    return {
        "Training clips": training,
        "Frozen": footage.clips[:, [0] * FRAMES],
        "Shuffled": np.stack([rng.permutation(clip) for clip in footage.clips]),
    }


def draw(out: Path, clips: Frames, prediction: Frames, samples: Frames) -> None:
    """Write six evenly spaced clips above their predictions, and the first six samples."""
    shown = np.arange(SHOWN) * len(clips) // SHOWN
    predicts = f"The VAE sees {SEEN} frames, then predicts (amber bar)"
    rows = {
        "Unseen clips": clips[shown],
        predicts: prediction[shown],
        "Baseline: the last seen frame, repeated": frozen(clips[shown]),
        "Latte's samples from noise": samples[:SHOWN],
    }
    doubled = {name: list(row.repeat(2, 2).repeat(2, 3)) for name, row in rows.items()}
    write_rows(out, doubled, given={predicts: SEEN})


@torch.no_grad()
def main() -> None:
    """Write the figures."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("table", type=Path)
    parser.add_argument("files", type=Path, help="the folder of the table's files")
    parser.add_argument("out", type=Path, help="the JSON file to write")
    parser.add_argument("--split", default="validation", help="the split that is scored")
    parser.add_argument("--vae", nargs="*", default=[], help="runs that predict")
    parser.add_argument("--samples", nargs="*", default=[], help="denoisers' runs, or .npy files")
    parser.add_argument("--picture", type=Path, help="a WebP of the last VAE and the last samples")
    words = parser.parse_args()
    if words.picture and not (words.vae and words.samples):
        parser.error("--picture needs --vae and --samples")
    footage = Footage.read(words.table, words.files, split=words.split)
    num = len(footage.clips)
    made = {k: v for run in words.vae for k, v in predictions(run, footage.clips).items()}
    training = Footage.read(words.table, words.files, split="train").clips
    samples = {source: samples_of(source, num) for source in words.samples}
    kinds = sample_controls(footage, training[np.arange(num) * len(training) // num]) | samples
    figures = {
        "split": words.split,
        "clips": num,
        "films": len(set(footage.films)),
        "predictions": prediction_scores(footage, made),
        "path_distance": {name: path_distance(footage, some) for name, some in kinds.items()},
        "nearest_training_clip": {
            name: nearest_training_clips(training, some)
            for name, some in ({"Held-out clips": footage.clips} | samples).items()
        },
    }
    write_json(words.out, figures)
    if words.picture:
        draw(words.picture, footage.clips, made[words.vae[-1]], samples[words.samples[-1]])


if __name__ == "__main__":
    main()
