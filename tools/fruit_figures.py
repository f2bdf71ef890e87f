"""Measure a generator of the turning fruit, and draw the README's picture.

Run: python -m tools.fruit_figures box:fruit FILMS figures.json --picture fruit.webp

FILMS is the folder of the films that configs/box/fruit/films.csv names. The model is a bundled one
or a pipeline's folder. Real clips with planted faults show what each score can find.
"""

import argparse
import csv
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

import numpy as np
import torch
from torch import nn

from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.video.crops import resize_short_side
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames, read_video
from pvvae.denoiser.config import fresh_denoiser
from pvvae.diffusers import PVPipeline
from pvvae.evaluate.judges import velocities
from pvvae.files import write_json
from pvvae.lab.demo.pictures import write_rows
from pvvae.metrics.motion import SIDE, flow_search, grey_frames
from pvvae.toy.tracking import summarise_scores

TABLE = SHIPPED_CONFIGS / "box/fruit/films.csv"
FRAMES, STRIDE, STORED_PIXELS, PIXELS = 17, 4, 96, 48
SPAN = (FRAMES - 1) * STRIDE + 1
LEAST_TURN = 0.2
"""The sideways flow that counts as turning, in pixels a frame. Real fruit have about 1.3."""
COPY = 0.25
"""A copy's largest squared error, as a share of the clip's variance, as in the evaluation."""
COLUMNS, SHOWN = 8, 24


@dataclass(frozen=True)
class Film:
    """All frames (T, H, W, 3) of one film, at the generator's size."""

    frames: Frames
    label: str
    is_training: bool

    def clip(self, start: int) -> Frames:
        """The clip that begins at a frame."""
        return self.frames[start : start + SPAN : STRIDE]


def read_films(folder: Path) -> list[Film]:
    """The films of the table, resized in the same two steps as in the pipeline."""
    with TABLE.open() as file:
        rows = list(csv.DictReader(file))
    films = []
    for row in rows:
        stored = (resize_short_side(one, STORED_PIXELS) for one in read_video(folder / row["file"]))
        frames = np.stack([resize_short_side(one, PIXELS) for one in stored])
        films.append(Film(frames, row["label"], row["split"] == "train"))
    return films


def real_clips(films: Sequence[Film], labels: Sequence[str]) -> Frames:
    """For each label, a random clip of one of its films."""
    rng, clips = np.random.default_rng(0), []
    for label in labels:
        own = [film for film in films if film.label == label]
        film = own[rng.integers(len(own))]
        clips.append(film.clip(int(rng.integers(len(film.frames) - SPAN + 1))))
    return np.stack(clips)


# --- The scores


def is_withheld(frame: int) -> bool:
    """Whether the classifier never sees this frame. It misses two arcs of 35 degrees in a turn."""
    return frame // 32 % 5 == 2


def train_classifier(films: Sequence[Film], classes: Sequence[str], *, steps: int) -> nn.Module:
    """Train four convolutions to name the class of a single real frame."""
    known = [
        (frame, classes.index(film.label))
        for film in films
        for number, frame in enumerate(film.frames)
        if not is_withheld(number)
    ]
    frames = to_pixels(np.stack([frame for frame, _ in known]))[0].transpose(0, 1)
    labels = torch.tensor([label for _, label in known])
    torch.manual_seed(0)
    network = nn.Sequential()
    for before, after in ((3, 16), (16, 32), (32, 64), (64, 64)):
        network.extend([nn.Conv2d(before, after, 3, stride=2, padding=1), nn.GELU()])
    network.extend([nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(64, len(classes))])
    optimizer = torch.optim.AdamW(network.parameters())
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, 5e-3, total_steps=steps)
    for _ in range(steps):
        batch = torch.randint(len(frames), (64,))
        optimizer.zero_grad()
        torch.autograd.backward(nn.functional.cross_entropy(network(frames[batch]), labels[batch]))
        optimizer.step()
        schedule.step()
    return network.requires_grad_(False)


def class_of(classifier: nn.Module, clip: Frames) -> int:
    """The class with the highest mean log probability over a clip's frames."""
    return int(classifier(to_pixels(clip)[0].transpose(0, 1)).log_softmax(1).mean(0).argmax())


def turning(clip: Frames) -> dict[str, float]:
    """The net sideways flow in the middle of the frame, and whether it keeps one direction.

    A clip turns one way if all four of its quarters have at least ``LEAST_TURN`` in that direction.
    It turns back if it has a quarter with as much in each direction.
    """
    grey, search = grey_frames(torch.from_numpy(clip[::2].copy())), flow_search()
    middle = slice(SIDE // 3, 2 * SIDE // 3)
    flows = [search.calc(a, b, np.zeros((SIDE, SIDE, 2), np.float32)) for a, b in pairwise(grey)]
    sideways = [np.median(flow[middle, middle, 0]) for flow in flows]
    quarters = np.reshape(sideways, (4, -1)).mean(1) * clip.shape[2] / SIDE / 2
    one_way = (quarters * np.sign(quarters.mean()) >= LEAST_TURN).all()
    return {
        "central_flow": float(abs(quarters.mean())),
        "turns_one_way": float(one_way),
        "turns_back": float(min(quarters.max(), -quarters.min()) >= LEAST_TURN),
    }


def nearest_errors(clips: Frames, films: Sequence[Film]) -> torch.Tensor:
    """Each clip's mean squared error, in levels, to the nearest clip at any start of any film."""
    own, errors = torch.from_numpy(clips).flatten(2).float() - 128, []
    for film in films:
        frames = torch.from_numpy(film.frames).flatten(1).float() - 128
        # With a batch of clips, cdist would copy the film once for each of them.
        apart = torch.cdist(own.flatten(0, 1), frames).square().unflatten(0, own.shape[:2])
        starts = len(film.frames) - SPAN + 1
        sums = [apart[:, i, i * STRIDE : i * STRIDE + starts] for i in range(FRAMES)]
        errors.append(torch.stack(sums).sum(0).amin(1) / own[0].numel())
    return torch.stack(errors).amin(0)


def clip_scores(
    clips: Frames, labels: Sequence[int], classifier: nn.Module, training: Sequence[Film]
) -> list[dict[str, float]]:
    """Every score of every clip."""
    speeds = velocities(torch.from_numpy(clips))[:, 1].norm(dim=1)
    errors = nearest_errors(clips, training).clamp(min=1e-4)
    return [
        {
            "right_class": float(class_of(classifier, clip) == label),
            "speed": float(speed),
            **turning(clip),
            "close_copies": float(error < COPY * clip.var()),
            "psnr_to_nearest": float(10 * torch.log10(255**2 / error)),
        }
        for clip, label, speed, error in zip(clips, labels, speeds, errors, strict=True)
    ]


# --- The clips that are scored


def sampled(pipeline: PVPipeline, labels: Sequence[str], *, steps: int | None = None) -> Frames:
    """One sample of each label, from the seed 0."""
    made = pipeline(labels, seed=0, num_inference_steps=steps, output_type="uint8")
    return np.asarray(made.frames)


@torch.no_grad()
def reconstructed(pipeline: PVPipeline, clips: Frames) -> Frames:
    """Clips after a round trip through the generator's VAE."""
    latents = (pipeline.vae.encode(to_pixels(clip)).latent_dist.mode() for clip in clips)
    return np.concatenate([to_uint8(pipeline.vae.decode(z).sample) for z in latents])


def planted_faults(clips: Frames) -> dict[str, Frames]:
    """Real clips that no longer turn one way."""
    rng = np.random.default_rng(0)
    return {
        "Frozen": clips[:, [0] * FRAMES],
        "Shuffled": np.stack([rng.permutation(clip) for clip in clips]),
        "There and back": clips[:, [*range(9), *range(7, -1, -1)]],
    }


def draw_picture(out: Path, samples: Frames) -> None:
    """Write the first samples as an animation, without choosing among them."""
    rows = samples[:SHOWN].reshape(-1, COLUMNS, *samples.shape[1:])
    title = "Generated from noise"
    write_rows(out, {title: list(np.concatenate(list(rows), axis=2))}, given={title: 0})


def main() -> None:
    """Write the figures, and the picture if it is asked for."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("model")
    parser.add_argument("films", type=Path, help="the folder of the films")
    parser.add_argument("out", type=Path, help="the JSON file to write")
    parser.add_argument("--num", type=int, default=12, help="number of samples of each class")
    parser.add_argument("--picture", type=Path, help="the WebP file to write")
    words = parser.parse_args()
    pipeline, films = PVPipeline.from_pretrained(words.model), read_films(words.films)
    training = [film for film in films if film.is_training]
    classes = list(pipeline.denoiser.facts.classes)
    labels = classes * words.num
    unseen = [film for film in films if not film.is_training]
    unseen_labels = [film.label for film in unseen] * words.num

    samples, real = sampled(pipeline, labels), real_clips(training, labels)
    fresh = fresh_denoiser(pipeline.denoiser.facts.denoiser, seed=0)
    pipeline.denoiser.network.load_state_dict(fresh.state_dict())
    kinds = {
        "Samples": samples,
        # A fresh Latte's last layer is zero, so one step gives the same samples as many.
        "Step 0": sampled(pipeline, labels, steps=1),
        "Reconstructions": reconstructed(pipeline, real),
        "Real": real,
        **planted_faults(real),
        "Held-out varieties": real_clips(unseen, unseen_labels),
    }
    classifier, rows = train_classifier(training, classes, steps=1500), {}
    for kind, clips in kinds.items():
        names = unseen_labels if kind == "Held-out varieties" else labels
        rows[kind] = clip_scores(clips, [classes.index(n) for n in names], classifier, training)
    rows["Withheld frames"] = [
        {"right_class": float(classes[class_of(classifier, frame[None])] == film.label)}
        for film in training
        for number, frame in enumerate(film.frames)
        if is_withheld(number)
    ]
    found = {
        kind: {name: value.plain() for name, value in summarise_scores(scores).items()}
        for kind, scores in rows.items()
    }
    write_json(words.out, found | {"clips": len(labels)})
    if words.picture:
        draw_picture(words.picture, samples)


if __name__ == "__main__":
    main()
