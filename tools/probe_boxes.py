"""The paper's Table 3 on footage with boxes: probe Latte's features for an object's motion.

Run: python -m tools.probe_boxes sky.csv sky sky_tracks.csv figures.json --latte RUN ...

A source sees the first 13 frames. A ridge regression reads, from the features of their last group,
the centre of the publisher's box in the last seen frame, and its displacement over the next four
frames. It is fitted to the training clips, and its penalty is chosen on folds of whole training
films. Errors are distances in pixels of 32 x 32 frames, with 95% intervals over films.
"""

import argparse
from dataclasses import replace
from pathlib import Path

import numpy as np
import torch
from numpy.typing import NDArray
from sklearn.linear_model import Ridge
from sklearn.model_selection import GroupKFold

from pvvae.data.video.pixels import to_pixels
from pvvae.denoiser.generator import open_generator
from pvvae.files import write_json
from pvvae.lab.probes.features import (
    DEFAULT_TIME,
    DenoiserFeatures,
    FeatureSource,
    LatentFeatures,
    PixelFeatures,
    TrainedDenoiser,
)
from pvvae.pretrained.denoisers import denoiser_config
from tools.check_motion_measures import boxes_of
from tools.object_paths import FRAMES, Figure, Footage, Numbers, follow

SEEN = 13
TASKS = ("position", "displacement")
PENALTIES = np.logspace(-2, 6, 9)
"""The ridge penalties that are tried, for features with a mean variance of 1."""
FOLDS = 4
COMPONENTS = 512
"""Wider features, which are the pixels, are reduced to this many principal components."""


def sources_of(run: str) -> list[FeatureSource]:
    """The middle block of a run's Latte, as in the paper, the same untrained, and its latents."""
    generator = open_generator(run)
    trained = TrainedDenoiser(generator.denoiser(), generator.scale, generator.vae(key="latents"))
    torch.manual_seed(0)
    untrained = replace(trained, denoiser=denoiser_config(Path(run)).build().eval())
    return [
        *(
            DenoiserFeatures(label, one, block=one.depth // 2, time=DEFAULT_TIME, seed=0)
            for label, one in ((run, trained), (f"{run}, untrained", untrained))
        ),
        LatentFeatures(f"{run}, latents", trained.vae),
    ]


def features_of(source: FeatureSource, footage: Footage) -> Numbers:
    """(N, F): the features of each clip's last seen group, at all places."""
    clips = zip(footage.clips, footage.files, strict=True)
    found = (source.features(to_pixels(clip[:SEEN]), clip=file)[0, :, -1] for clip, file in clips)
    return np.stack([one.flatten().numpy() for one in found])


def targets_of(centres: NDArray[np.complex128]) -> Numbers:
    """(N, task, 2): the x and y of each task, from the centres (N, FRAMES)."""
    both = np.stack([centres[:, SEEN - 1], centres[:, -1] - centres[:, SEEN - 1]], axis=1)
    return np.stack([both.real, both.imag], axis=-1)


def probed(known: Numbers, targets: Numbers, films: NDArray[np.str_], asked: Numbers) -> Numbers:
    """Fit the features ``known`` (N, F) to ``targets``, and predict those of ``asked`` (M, F)."""
    mean, scale = known.mean(axis=0), np.sqrt(known.var(axis=0).mean())
    known, asked = (known - mean) / scale, (asked - mean) / scale
    if known.shape[1] > COMPONENTS:
        torch.manual_seed(0)
        axes = torch.svd_lowrank(torch.from_numpy(known), q=COMPONENTS)[2].numpy()
        known, asked = known @ axes, asked @ axes
    known, asked = known.astype(np.float64), asked.astype(np.float64)

    def fitted(rows: NDArray[np.intp], penalties: Numbers, x: Numbers) -> Numbers:
        ridge = Ridge(np.repeat(penalties, 2)).fit(
            known[rows], targets[rows].reshape(len(rows), -1)
        )
        return np.asarray(ridge.predict(x)).reshape(len(x), len(TASKS), 2)

    errors = np.zeros((len(PENALTIES), len(TASKS)))
    for fit, check in GroupKFold(FOLDS).split(known, groups=films):
        for row, penalty in enumerate(PENALTIES):
            guess = fitted(fit, np.full(len(TASKS), penalty), known[check])
            errors[row] += np.linalg.norm(guess - targets[check], axis=-1).sum(axis=0)
    return fitted(np.arange(len(known)), PENALTIES[errors.argmin(axis=0)], asked)


def tracked(footage: Footage) -> Numbers:
    """What the tracker of bright pixels says, if the object keeps its last group's velocity."""
    centres, _ = follow(footage.clips[:, :SEEN])
    ahead = 2 * centres[:, -1] - centres[:, 2 * SEEN - FRAMES - 1]
    return targets_of(np.concatenate([centres, ahead[:, None]], axis=1))


def scores(
    footage: Footage, truth: Numbers, guesses: dict[str, Numbers], *, baseline: str
) -> dict[str, dict[str, Figure]]:
    """The error of each guess in each task, and the share of the baseline's that it saves."""
    errors = {name: np.linalg.norm(guess - truth, axis=-1).T for name, guess in guesses.items()}
    return {
        name: {
            key: figure
            for task, own, other in zip(TASKS, error, errors[baseline], strict=True)
            for key, figure in (
                (task, footage.mean(own)),
                (f"{task}_saved", footage.saving(own, other)),
            )
        }
        for name, error in errors.items()
    }


@torch.no_grad()
def main() -> None:
    """Write the figures."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("table", type=Path)
    parser.add_argument("files", type=Path, help="the folder of the table's files")
    parser.add_argument("boxes", type=Path, help="a table with file, frame, x and y")
    parser.add_argument("out", type=Path, help="the JSON file to write")
    parser.add_argument("--latte", nargs="+", required=True, help="runs; the first is the baseline")
    parser.add_argument("--split", default="validation", help="the split that is scored")
    parser.add_argument("--scale", type=float, default=0.5, help="from the boxes' pixels to ours")
    words = parser.parse_args()
    training, footage = (
        Footage.read(words.table, words.files, split=split) for split in ("train", words.split)
    )
    targets, truth = (
        targets_of(boxes_of(words.boxes, one.files, scale=words.scale))
        for one in (training, footage)
    )
    sources = [source for run in words.latte for source in sources_of(run)]
    guesses = {
        "Mean of the training clips": np.broadcast_to(targets.mean(axis=0), truth.shape),
        "Tracker": tracked(footage) + (targets - tracked(training)).mean(axis=0),
    }
    for source in (PixelFeatures(sources[0].stride), *sources):
        known, asked = features_of(source, training), features_of(source, footage)
        guesses[source.label] = probed(known, targets, training.films, asked)
    figures = {"split": words.split, "clips": len(truth), "films": len(set(footage.films))}
    found = scores(footage, truth, guesses, baseline=words.latte[0])
    write_json(words.out, figures | {"errors": found})


if __name__ == "__main__":
    main()
