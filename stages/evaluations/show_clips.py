"""Figure 3: chosen clips, and pages of small print, reconstructed by a VAE."""

from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch

from arch.ranges import Count, Number, TileKey
from pvvae import distributed
from pvvae.autoencoder.tiling import with_tile_key
from pvvae.data.read_ahead import read_all
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.evaluate.stage import DrawingConfig
from pvvae.evaluate.text_page import text_page
from pvvae.files import write_array
from pvvae.pretrained.vae_source import EncodedClips
from pvvae.run.interface import OPTIONAL_CLIPS, Input, Interface
from pvvae.run.items import ResumableItems
from pvvae.run.run import Run


@Interface(
    inputs={"vae": Input("weights"), "clips": Input("clips"), "manifest": OPTIONAL_CLIPS},
    output="pictures",
    hardware="one_gpu",
)
@dataclass(frozen=True, kw_only=True)
class Config(EncodedClips, DrawingConfig):
    """Clips are chosen by their index in an evaluation that has the same settings."""

    clips: str
    """Source of the clips: a folder of shards, of videos or of frames, or a list of them."""
    num: Count = 2048
    """Number of clips to draw; no metric is computed, so one is enough."""
    chosen: tuple[Number, ...]
    """Indices, among the drawn clips, of those to show."""
    pages: Number = 0
    """Number of synthetic clips of rendered text to reconstruct and show as well."""
    tile: TileKey = "auto"
    """Tiles in which clips are reconstructed, as in evaluate_reconstruction."""


def run(config: Config) -> None:
    """Write RUN/clips/NAME_original.npy and NAME_reconstruction.npy, uint8 (T, H, W, C)."""
    with Run(config, stage="show_clips") as record:
        if record.finished:
            return
        frame = config.height, config.width
        vae = with_tile_key(config.opened_vae(), config.vae, config.tile, frame=frame)
        drawn = config.draw(config.clips, frames=config.frames)
        beyond = [number for number in config.chosen if number >= len(drawn)]
        if beyond:
            raise ConfigError(
                f"chosen: there is no clip {beyond[0]}; num={len(drawn)} gives the "
                f"clips 0 to {len(drawn) - 1}"
            )
        folder = record.folder / "clips"
        pages = [f"text{number}" for number in range(config.pages)]
        names = [*(f"{number:06d}" for number in config.chosen), *pages]
        items = ResumableItems(record, names, kept=partial(_kept, folder))
        numbers = [int(name) for name in items.mine() if name not in pages]
        with closing(read_all(drawn, numbers, workers=config.workers or 0)) as ahead:
            for name in items:
                clip = _page(config, pages.index(name)) if name in pages else next(ahead).frames
                with torch.inference_mode():
                    recon = vae(to_pixels(clip).to(distributed.device()))[0]
                write_array(folder / f"{name}_original.npy", np.ascontiguousarray(clip))
                write_array(folder / f"{name}_reconstruction.npy", to_uint8(recon)[0])
        record.write_metrics([{"step": 0, "kind": "shown", "clips": len(names), "times": {}}])
        record.finish({"clips": len(names)})


def _page(config: Config, number: int) -> Frames:
    return text_page(number, frames=config.frames, height=config.height, width=config.width)


def _kept(folder: Path, name: str) -> bool:
    return (folder / f"{name}_reconstruction.npy").exists()
