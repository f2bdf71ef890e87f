"""Measure models of the bouncing balls on fresh clips, and draw the README's picture.

Run: python -m tools.ball_figures box:balls data/balls_17x32/train figures.json --picture balls.webp

The README's picture has --decoder box:balls_plus.
The model is a bundled one, or a pipeline's folder with --vae FOLDER/predictive. The figures also
have the scores of real clips with planted faults, and a test for copies of training clips.
"""

import argparse
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import torch
from numpy.typing import NDArray

from pvvae.autoencoder.long_video import through
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.denoiser.config import fresh_denoiser
from pvvae.denoiser.generator import Generator, open_as_scored
from pvvae.denoiser.rectified_flow import sample
from pvvae.evaluate.futures import predicted, repeated
from pvvae.files import write_json
from pvvae.lab.demo.pictures import write_rows
from pvvae.metrics.results import Value
from pvvae.model import PredictiveVAE
from pvvae.pages.film import clip_psnr
from pvvae.pretrained.runs import load_vae, vae_config
from pvvae.toy.shapes import FRAMES, ball_clips
from pvvae.toy.tracking import OBSERVED, ball_scores, summarise_scores
from pvvae.vae.held_out_scores import position_errors

SEED = 2027
"""The seed of the clips and the noise. No setting was chosen on them."""
BATCH, SHOWN = 64, 6


def planted_faults(clips: Frames) -> dict[str, Frames]:
    """Real clips (N, 17, 32, 32, 3) with each of the faults that the scores must find."""
    rng, others = np.random.default_rng(0), np.roll(clips, 1, axis=0)
    gap = clips.copy()
    gap[:, FRAMES // 2] = 0
    return {
        "Frozen": clips[:, [0] * FRAMES],
        "Shuffled": np.stack([rng.permutation(clip) for clip in clips]),
        "Spliced": np.concatenate([clips[:, :9], others[:, 9:]], axis=1),
        "Doubled": np.maximum(clips, others),
        "Blurred": np.array([[cv2.GaussianBlur(f, (0, 0), 2.0) for f in clip] for clip in clips]),
        "One empty frame": gap,
        "Empty": np.zeros_like(clips),
        "Noise": rng.integers(256, size=clips.shape, dtype=np.uint8),
    }


def generated(generator: Generator, num: int, *, trained: bool) -> Frames:
    """Samples of the generator, or of its denoiser at step 0."""
    denoiser = generator.denoiser() if trained else fresh_denoiser(generator.facts.denoiser, seed=0)
    # A fresh Latte's last layer is zero, so one step gives the same samples as many.
    sampler = generator.sampler if trained else replace(generator.sampler, steps=1)
    scale, backbone = generator.scale, generator.vae().backbone.float()
    noise = torch.randn(num, *scale.shape, generator=torch.Generator().manual_seed(SEED))
    latents = (sample(denoiser, part, sampler) for part in torch.split(noise, BATCH))
    return np.concatenate([to_uint8(backbone.decode(scale.denormalize(z))) for z in latents])


def untrained(source: str) -> PredictiveVAE:
    """The VAE of a run or of the box, with random weights."""
    backbone, pad = vae_config(Path(source))
    torch.manual_seed(0)
    return PredictiveVAE(backbone.build(), pad=pad).eval()


def vae_scores(vae: PredictiveVAE, clips: Frames) -> dict[str, Value]:
    """The errors of the predicted position, and the PSNR of reconstructions."""
    rows = [
        position_errors(vae, to_pixels(clip), seed=SEED, number=i)
        | {"psnr": clip_psnr(through(vae, clip), clip)}
        for i, clip in enumerate(clips)
    ]
    return summarise_scores(rows)


def clip_scores(clips: Frames) -> dict[str, Value]:
    """The exact scores, with the 10th and 90th percentiles of the speed."""
    rows = [ball_scores(clip) for clip in clips]
    slow, fast = np.quantile([row["ball_speed"] for row in rows], [0.1, 0.9]).tolist()
    return summarise_scores(rows) | {"slow": Value(value=slow), "fast": Value(value=fast)}


def nearer_to_training(clips: Frames, train: ShardIndex) -> NDArray[np.bool_]:
    """Whether each clip is nearer to the training clips than to as many new ones.

    This holds for every copy, and for half of the clips that are drawn independently.
    """

    def pooled(part: Frames) -> torch.Tensor:
        images = torch.from_numpy(part).flatten(0, 1).movedim(3, 1).float()
        return torch.nn.functional.avg_pool2d(images, 4).reshape(len(part), -1)

    def nearest(parts: Iterable[Frames]) -> torch.Tensor:
        return torch.stack([torch.cdist(own, pooled(part)).amin(1) for part in parts]).amin(0)

    count = len(train)
    own, blocks = pooled(clips), np.array_split(np.arange(count), -(-count // 256))
    known = (np.stack([read_clip(train, int(i), frames=FRAMES) for i in one]) for one in blocks)
    new = (ball_clips(len(one), seed=SEED + 1 + number) for number, one in enumerate(blocks))
    return (nearest(known) < nearest(new)).numpy()


def draw_picture(out: Path, vae: PredictiveVAE, clips: Frames, samples: Frames) -> None:
    """Write clips above their predictions and a frozen frame, and the samples below them."""
    prediction = "The VAE sees 5 frames, then predicts (amber bar)"
    rows = {
        "True clips": list(clips),
        prediction: [predicted(vae, clip, observed=OBSERVED) for clip in clips],
        "Baseline: the fifth frame, repeated": [
            repeated(clip, observed=OBSERVED) for clip in clips
        ],
        "New clips that Latte generates from noise": list(samples),
    }
    doubled = {name: [c.repeat(2, 1).repeat(2, 2) for c in row] for name, row in rows.items()}
    write_rows(out, doubled, given={prediction: OBSERVED})


@torch.no_grad()
def main() -> None:
    """Write the figures, and the picture if it is asked for."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("model")
    parser.add_argument("train", type=Path, help="the clips whose latents the generator learned")
    parser.add_argument("out", type=Path, help="the JSON file to write")
    parser.add_argument("--vae", help="the VAE that predicts; default: that of the model")
    parser.add_argument("--decoder", type=Path, help="another VAE to decode the samples with")
    parser.add_argument("--num", type=int, default=512, help="number of clips and of samples")
    parser.add_argument("--picture", type=Path, help="the WebP file to write")
    words = parser.parse_args()
    generator = open_as_scored(words.model, vae=words.decoder)
    predictor = str(words.vae or words.decoder or words.model)
    vae, decoder = load_vae(Path(predictor)).float(), generator.vae().float()
    clips, samples = ball_clips(words.num, seed=SEED), generated(generator, words.num, trained=True)
    kinds = {
        "Samples": samples,
        "Step 0": generated(generator, words.num, trained=False),
        "Reconstructions": np.stack([through(decoder, clip) for clip in clips]),
        "Real": clips,
        **planted_faults(clips),
    }
    found = {name: clip_scores(some) for name, some in kinds.items()}
    found["VAE"] = vae_scores(vae, clips)
    found["VAE at step 0"] = vae_scores(untrained(predictor), clips)
    train = ShardIndex.open(words.train)
    copies = [through(decoder, read_clip(train, i, frames=FRAMES)) for i in range(words.num)]
    tested = np.concatenate([samples, kinds["Reconstructions"], copies])
    nearer = nearer_to_training(tested, train).reshape(3, -1).T
    names = ("samples", "new_clips", "copies")
    shares = [dict(zip(names, row, strict=True)) for row in nearer.tolist()]
    found["Nearer to training"] = summarise_scores(shares)
    plain = {kind: {name: one.plain() for name, one in row.items()} for kind, row in found.items()}
    write_json(words.out, plain | {"clips": words.num})
    if words.picture:
        draw_picture(words.picture, vae, clips[:SHOWN], samples[:SHOWN])


if __name__ == "__main__":
    main()
