"""The plugin of the study in docs/results/decoder-balls: do latents or decoders make paths lawful?

The metric ``decoded_balls`` scores Latte's sampled latents through a second decoder. The stage
measures how well a decoder rebuilds real clips, and how much of a planted jump it repairs.
"""

import functools
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar, Literal

import numpy as np
import torch
from torch import Tensor

from arch.interface import Backbone
from arch.ranges import Positive, Several
from arch.registry import register
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.evaluate.stage import finish_with_results
from pvvae.metrics.plugins.interface import MetricConfig, ScoredClip
from pvvae.metrics.results import Results
from pvvae.metrics.score_catalog import Better
from pvvae.pages.film import clip_psnr
from pvvae.pretrained.runs import load_vae
from pvvae.run.interface import Input, Interface
from pvvae.run.run import Run, RunConfig
from pvvae.toy.shapes import FRAMES, Ball
from pvvae.toy.tracking import MEDIANS, ball_scores, summarise_scores

SEED = 2027
"""The seed of the clips, which are the same for every decoder."""
BEFORE_JUMP = 9
"""The number of frames before a planted jump. They fill three groups at the paper's stride."""


@functools.cache
def _backbone(source: str) -> Backbone:
    return load_vae(Path(source)).backbone.float().eval()


@functools.lru_cache(maxsize=1)
def _decoded_scores(source: str, shape: torch.Size, values: tuple[float, ...]) -> dict[str, float]:
    """Score decoded latents. The cache lets several metrics share the work for one clip."""
    return ball_scores(to_uint8(_backbone(source).decode(torch.tensor(values).view(shape)))[0])


@register(MetricConfig, "decoded_balls")
@dataclass(frozen=True, kw_only=True)
class DecodedBalls(MetricConfig):
    """An exact score of the clips that another decoder makes from the same latents."""

    label: ClassVar[str] = "Score through the second decoder"
    better: ClassVar[Better | None] = "lower"
    needs: ClassVar[tuple[str, ...]] = ("latents",)

    decoder: str
    """The VAE that decodes."""
    score: Literal["path_error", "good_clips", "ball_speed", "roundness"]
    """The score to report. A study's measure says which direction is better."""

    def build(self, device: torch.device) -> Callable[[ScoredClip], float]:
        def measure(clip: ScoredClip) -> float:
            z = clip.latents
            return _decoded_scores(self.decoder, z.shape, tuple(z.flatten().tolist()))[self.score]

        return measure

    def summarize(self, rows: Tensor, real: Tensor | None) -> Tensor:
        return rows.quantile(0.5) if self.score in MEDIANS else rows.mean()


@Interface(inputs={"vae": Input("weights")}, output="scores", hardware="one_process")
@dataclass(frozen=True, kw_only=True)
class Config(RunConfig):
    """A VAE of the bouncing balls, whose decoder is tested on new clips."""

    vae: str
    """The VAE to test."""
    num: Several = 512
    """Number of clips."""
    jump: Positive = 4.0
    """Length of the planted jump in pixels, which gives about the path error of Latte's samples."""


@torch.no_grad()
def control_scores(backbone: Backbone, ball: Ball, *, jump: complex) -> dict[str, dict[str, float]]:
    """Score a ball's reconstruction, and a jump between its latents and a displaced twin's."""
    twin = replace(ball, start=ball.start + jump)
    first, second = (one.draw(np.arange(FRAMES)) for one in (ball, twin))
    z, other = (backbone.encode(to_pixels(clip)).mean for clip in (first, second))
    groups = backbone.latent_frames(BEFORE_JUMP)
    spliced = torch.cat([z[:, :, :groups], other[:, :, groups:]], dim=2)
    rebuilt, jumping = to_uint8(backbone.decode(torch.cat([z, spliced])))
    return {
        "rebuilt_": ball_scores(rebuilt) | {"psnr": clip_psnr(rebuilt, first)},
        "planted_": ball_scores(np.concatenate([first[:BEFORE_JUMP], second[BEFORE_JUMP:]])),
        "jump_": ball_scores(jumping),
    }


def run(config: Config) -> None:
    """Score the decoder, and write RUN/results.json."""
    with Run(config) as record:
        if record.finished:
            return
        rows = [
            control_scores(
                _backbone(config.vae),
                Ball.from_uniform(numbers[:6]),
                jump=config.jump * np.exp(2j * np.pi * numbers[6]),
            )
            for numbers in np.random.default_rng(SEED).random((config.num, 7))
        ]
        metrics = {}
        for kind in rows[0]:
            metrics |= summarise_scores([row[kind] for row in rows], prefix=kind)
        results = Results(
            metrics=metrics,
            protocol={"jump": f"{config.jump:g} pixels after {BEFORE_JUMP} frames"},
            counts={"clips": config.num},
            seeds={"clips": SEED},
        )
        finish_with_results(record, results, kind="shapes", done={"clips": config.num})
