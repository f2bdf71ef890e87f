"""Do samples follow their prompts? python -m tools.prompted_shapes FOLDER [KEY=VALUE ...]

Trains two Lattes on moving shapes, one on captions and one on classes, and prints the share of
samples that have the right shape and direction. Three of the twelve combinations are left out of
training. The keys override tools/configs/shapes_latte.yaml for both. The same command goes on.
"""

import argparse
from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path

import numpy as np
import torch
from numpy.typing import NDArray

from arch.interface import Denoiser
from launchers import cli
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.denoiser.generator import Generator, open_generator
from pvvae.denoiser.sampling import Generation, Labels, Prompts
from pvvae.denoiser.step_zero import untrained_denoiser
from pvvae.files import write_array, write_text
from pvvae.metrics.intervals import mean_interval
from pvvae.toy import shapes as moving_shapes
from pvvae.toy.tracking import centres_of, course_of

CONFIGS = Path(__file__).with_name("configs")
SHAPES = dict(zip(("triangle", "square", "disc"), moving_shapes.CORNERS, strict=True))
LEFT_OUT = [("triangle", "left"), ("square", "up"), ("disc", "right")]
TRAINED = [pair for pair in product(SHAPES, moving_shapes.WAYS) if pair not in LEFT_OUT]
SIDE, CLIPS, SAMPLES, BATCH = 32, 200, 288, 36
"""Pixels of a frame, clips of each combination, samples of each row, and samples made at once."""
RADII, SPEEDS = (17.0, 20.0), (1.2, 1.5)
"""In a frame of 64. Ours: shapes large enough for the VAE to keep their corners at 32 pixels."""
Asked = Sequence[tuple[str, str]]
"""The shape and direction of each clip."""
Clip = NDArray[np.uint8]


def caption(shape: str, way: str) -> str:
    """The text of a combination."""
    return f"a {shape} moves {way}"


def real_clips(asked: Asked, *, seed: int) -> Iterator[Clip]:
    """Random clips of these combinations, of 9 frames."""
    for i, (shape, way) in enumerate(asked):
        rng = np.random.default_rng([seed, i])
        clip = moving_shapes.draw(way, rng, SIDE, corners=SHAPES[shape], radii=RADII, speeds=SPEEDS)
        yield clip[::2]


def shape_of(clip: Clip) -> str:
    """The shape whose outline, at its best size, correlates most with five frames of a clip."""
    frames, side = clip[:: len(clip) // 4], clip.shape[1]
    contrast = np.abs(frames.astype(float) - moving_shapes.GROUND).sum(axis=-1).ravel()
    places = ((centres_of(frames) + 0.5 + 0.5j) / side - (0.5 + 0.5j)) * moving_shapes.SIDE

    def match(shape: str, radius: float) -> float:
        drawn = [moving_shapes.cover(at, radius, SHAPES[shape], side) for at in places]
        return float(np.corrcoef(np.ravel(drawn), contrast)[0, 1])

    return max(product(SHAPES, np.arange(RADII[0] - 3, RADII[1] + 3)), key=lambda one: match(*one))[
        0
    ]


def row(name: str, clips: Sequence[Clip], asked: Asked) -> str:
    """Percentages with the right direction, the right shape, and both, with a 95% interval."""
    right = np.zeros((len(clips), 2), bool)
    for i, (clip, (shape, way)) in enumerate(zip(clips, asked, strict=True)):
        if (course := course_of(clip)) is not None:
            right[i] = course.way == way, shape_of(clip) == shape
    both = 100.0 * right.all(axis=1)
    low, high = mean_interval(both, seed=0) or (0, 100)
    way_share, shape_share = 100 * right.mean(axis=0)
    shares = f"{way_share:.0f} | {shape_share:.0f} | {both.mean():.0f}"
    return f"| {name} | {shares} [{low:.0f}, {high:.0f}] |"


@torch.no_grad()
def samples(generator: Generator, denoiser: Denoiser, asked: Asked) -> list[Clip]:
    """What ``denoiser`` makes of each combination, with the run's recommended sampler."""
    texts, device = [caption(*pair) for pair in asked], torch.device("cpu")
    prompts, labels = None, None
    if generator.facts.text is not None:
        prompts = Prompts(encoder=generator.text_encoder(device), texts=texts)
    else:
        labels = [generator.classes.index(text) for text in texts]
    generation = Generation(
        denoiser=denoiser,
        dtype=torch.float32,
        backbone=generator.vae().backbone,
        scale=generator.scale,
        shape=generator.scale.shape,
        sampler=generator.sampler,
        labels=Labels(seed=0, choices=(), given=labels),
        seed=0,
        device=device,
        prompts=prompts,
    )
    blocks = (range(start, start + BATCH) for start in range(0, len(asked), BATCH))
    return [clip for b in blocks for clip in to_uint8(generation.begin(b, done=lambda _: None)())]


def train(folder: Path, keys: Sequence[str]) -> None:
    """Make the clips and their latents, and train FOLDER/text and FOLDER/classes."""
    if not (folder / "data/train/index.json").exists():
        asked = TRAINED * CLIPS
        for i, (pair, clip) in enumerate(zip(asked, real_clips(asked, seed=0), strict=True)):
            path = folder / "videos" / caption(*pair) / f"{i}.npy"
            write_array(path, clip)
            write_text(path.with_suffix(".txt"), caption(*pair))
    data, latents = folder / "data", folder / "latents"
    prepare = ["--short-side", str(SIDE), "--frames", "9", "--keep-cuts", "--keep-copies"]
    splits = [f"{split}={data / split}" for split in ("train", "held_out")]
    latte = ["train", str(CONFIGS / "shapes_latte.yaml"), f"latents={latents}", *keys]
    for words in (
        ["data", "prepare", str(folder / "videos"), str(data), *prepare],
        ["train", str(CONFIGS / "shapes_latents.yaml"), f"run={latents}", *splits],
        [*latte, f"run={folder / 'text'}"],
        [*latte, f"run={folder / 'classes'}", "text=null"],
    ):
        if status := cli.main(words):
            raise SystemExit(status)


def main() -> None:
    """Train, and print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("keys", nargs="*")
    arguments = parser.parse_args()
    train(arguments.folder, arguments.keys)
    text, classes = (open_generator(arguments.folder / name) for name in ("text", "classes"))
    seen, unseen = (pairs * (SAMPLES // len(pairs)) for pairs in (TRAINED, LEFT_OUT))
    backbone = text.vae().backbone
    rebuilt = [
        to_uint8(backbone.decode(backbone.encode(to_pixels(clip)).mean))[0]
        for clip in real_clips(seen, seed=1)
    ]
    print("| Samples | Direction | Shape | Both |\n|---|---|---|---|\n| Chance | 25 | 33 | 8 |")
    print(row("Reconstructions of new clips", rebuilt, seen))
    for name, generator, denoiser, asked in (
        ("Classes, step 0", classes, untrained_denoiser(classes), seen),
        ("Classes", classes, classes.denoiser(), seen),
        ("Text, step 0", text, untrained_denoiser(text), seen),
        ("Text", text, text.denoiser(), seen),
        ("Text, combinations left out, step 0", text, untrained_denoiser(text), unseen),
        ("Text, combinations left out", text, text.denoiser(), unseen),
    ):
        print(row(name, samples(generator, denoiser, asked), asked), flush=True)


if __name__ == "__main__":
    main()
