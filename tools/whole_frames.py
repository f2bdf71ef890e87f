"""A stage that scores a Transformer on large frames, whole and in tiles, and measures its seams.

It is the plugin of docs/results/vit-plus. Whole frames go through plain ``encode`` and ``decode``.
"""

from dataclasses import dataclass, replace
from pathlib import Path

import torch
from torch import Tensor

from arch.ranges import Pixels
from pvvae.autoencoder import Autoencoder
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.evaluate.stage import EvaluationConfig, finish_with_results
from pvvae.metrics.results import Results, Value
from pvvae.model import PredictiveVAE
from pvvae.pages.film import clip_psnr
from pvvae.run.interface import Input, Interface
from pvvae.run.run import Run

FRAMES = 17


@Interface(
    inputs={"vae": Input("weights"), "pca": Input("weights"), "large": Input("clips")},
    output="scores",
    hardware="one_process",
)
@dataclass(frozen=True, kw_only=True)
class Config(EvaluationConfig):
    """A VAE, its PCA, and the videos on which they are compared."""

    vae: str
    """The VAE to score."""
    pca: str
    """The folder ``baseline`` of one of its runs."""
    large: str
    """Held-out videos that are large enough."""
    frame: tuple[Pixels, Pixels]
    """The frames' height and width. A study sets the keys of those names to its crops' size."""
    tiles: tuple[tuple[Pixels, Pixels], ...] = ()
    """The side and the overlap of each tiling to try."""


def seam_ratio(steps: Tensor, *, patch: int) -> float:
    """The mean step between columns at a patch's worst position, over that at its median one."""
    means = torch.stack([steps[i::patch].mean() for i in range(patch)])
    return float(means.max() / means.median())


@torch.no_grad()
def run(config: Config) -> None:
    """Score the VAE, its PCA and its untrained network, and write RUN/results.json."""
    with Run(config) as record:
        if record.finished:
            return
        config = replace(config, height=config.frame[0], width=config.frame[1])
        drawn = config.draw(
            config.large, frames=FRAMES, frame_stride=1, fps=None, random_start=True
        )
        clips = [drawn[i].frames for i in range(len(drawn))]
        vae, pca = (Autoencoder.from_pretrained(Path(one)) for one in (config.vae, config.pca))
        torch.manual_seed(config.seed)
        untrained = Autoencoder(PredictiveVAE(vae.config.backbone.build()).eval(), vae.config)

        def scores(model: Autoencoder | None) -> tuple[float, float]:
            psnr, steps = 0.0, torch.zeros(config.width - 1)
            for clip in clips:
                made = clip if model is None else to_uint8(model(to_pixels(clip)).sample)[0]
                psnr += clip_psnr(made, clip) / len(clips)
                steps += to_pixels(made).diff(dim=4).abs().mean((0, 1, 2, 3))
            return psnr, seam_ratio(steps, patch=vae.config.scale_factor_spatial)

        found = {"real_seam": scores(None)[1]}
        for name, model in {"whole": vae, "pca": pca, "untrained": untrained}.items():
            model.disable_tiling()
            found[f"{name}_psnr"], found[f"{name}_seam"] = scores(model)
        for side, overlap in config.tiles:
            vae.enable_tiling(side, overlap)
            found[f"tiles_{side}_{overlap}_psnr"] = psnr = scores(vae)[0]
            found["best_tiles_psnr"] = max(psnr, found.get("best_tiles_psnr", psnr))
        results = Results(
            metrics={name: Value(value=value) for name, value in found.items()},
            protocol={
                "size": f"{FRAMES}x{config.height}x{config.width}",
                "clips": drawn.protocol(),
            },
            counts={"clips": len(clips)},
            seeds={"clips": config.seed},
        )
        finish_with_results(record, results, kind="shapes", done={"clips": len(clips)})
