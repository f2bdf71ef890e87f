"""The cost of tiles: the options of all its measurements, and PSNR at the seams."""

import argparse
import time
from collections.abc import Mapping
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

from arch.ranges import Count, Length, Number, Pixels
from launchers.arguments import existing_file, number
from launchers.lab.bench import tile_memory, tile_sizes, tile_speed
from launchers.lab.bench.models import declare_models
from launchers.memory_budget import memory_size
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from torch import Tensor

    from pvvae.autoencoder.long_video import Frames
    from pvvae.model import PredictiveVAE

HELP = "what cutting pictures into tiles costs, in dB, memory and time"
EXAMPLE = """\
examples:
  pvvae bench tiles --run runs/lapped/cpu/vae --video in.mp4 --tile 256
  pvvae bench tiles --measure sizes --run runs/vit_base --video in.mp4 --sizes 48 64 96
  pvvae bench tiles --measure memory --run box:pca --video in.mp4 --memory 4GiB
  pvvae bench tiles --measure speed --models cnn vit wan2.2 --clip 17x720x1280

seams: The first clip of a video goes through a trained VAE whole, and in tiles with each overlap.
PSNR is taken against the whole picture's reconstruction (what the seams are) and against the video
(what they do to it), within 16 pixels of a tile's edge and elsewhere.

sizes: PSNR with the default tiles, without tiles, and with each size at overlaps of none, a quarter
and a half. --video may be a folder of MP4 files.

memory: The peak resident memory of `pvvae reconstruct` on the video, scaled to 1920 x 1080 and
looped to each length.

speed: Tiled decoding with fresh weights, each model beside the last one. Wan's VAEs use the tiling
of diffusers. On a CPU the seconds are CPU time.
"""
MEASURES = {
    "sizes": tile_sizes.measure_sizes,
    "memory": tile_memory.measure_memory,
    "speed": tile_speed.measure_speed,
}
TABLES = {
    "sizes": tile_sizes.sizes_table,
    "memory": tile_memory.memory_table,
    "speed": tile_speed.speed_table,
}
NEAR = 16
"""Pixels to both sides of an edge. Ours: a latent cell, which is all of an overlap of 32."""


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    parser.add_argument(
        "--measure",
        choices=["seams", *MEASURES],
        default="seams",
        help="what is measured; default: seams",
    )
    parser.add_argument("--run", type=Path, metavar="RUN", help="folder of a VAE stage")
    parser.add_argument(
        "--video",
        type=Path,
        metavar="IN.mp4",
        help="video whose first clip is reconstructed",
    )
    parser.add_argument(
        "--tile",
        type=number(Pixels),
        default=256,
        metavar="PIXELS",
        help="tile size in pixels; default: 256",
    )
    parser.add_argument(
        "--overlaps",
        type=number(Number),
        nargs="+",
        default=[0, 32, 64],
        metavar="PIXELS",
        help="tile overlap in pixels, one or more widths; default: 0 32 64",
    )
    parser.add_argument(
        "--frames",
        type=number(Length),
        default=17,
        metavar="N",
        help="length of the clip; default: 17",
    )
    parser.add_argument(
        "--sizes",
        type=number(Pixels),
        nargs="+",
        default=[64, 128, 256],
        metavar="PIXELS",
        help="for sizes: the tile sizes to try; default: 64 128 256",
    )
    parser.add_argument(
        "--baseline",
        type=Path,
        default=Path("box:pca"),
        metavar="RUN",
        help="for sizes: a VAE to compare with; default: box:pca",
    )
    parser.add_argument(
        "--memory",
        type=memory_size,
        default="4GiB",
        metavar="SIZE",
        help="for memory: the budget; default: 4GiB",
    )
    parser.add_argument(
        "--lengths",
        type=number(Count),
        nargs="+",
        default=[100, 1000],
        metavar="N",
        help="for memory: frames of the videos; default: 100 1000",
    )
    parser.add_argument(
        "--unlimited", action="store_true", help="for memory: also run without the budget"
    )
    declare_models(parser)
    parser.add_argument(
        "--rounds",
        type=number(Count),
        default=3,
        metavar="N",
        help="for speed: rounds that are timed; default: 3",
    )


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Take the chosen measurement."""
    if arguments.measure != "speed" and None in (arguments.run, arguments.video):
        raise ConfigError(f"--run and --video: both are needed to measure {arguments.measure}")
    if arguments.measure == "seams":
        return _measure_seams(arguments)
    if arguments.measure == "memory":
        existing_file(arguments.video, "video")
    found: dict[str, Any] = MEASURES[arguments.measure](arguments)
    return found | {"measure": arguments.measure}


def _measure_seams(arguments: argparse.Namespace) -> dict[str, Any]:
    """Compare tiles of one size with whole frames.

    Returns:
        ``ratios``: ``overlap N/whole``, above 1 where tiles are faster; ``overlaps``: decibels.

    Raises:
        ConfigError: for a video or a run that is none, or tiles that do not fit together.
    """
    import numpy as np

    from pvvae import distributed
    from pvvae.autoencoder.long_video import valid_length
    from pvvae.data.video.video import iterate_video
    from pvvae.pretrained.runs import load_vae

    existing_file(arguments.video, "video")
    vae = load_vae(arguments.run).to(distributed.device())
    valid_length(vae, arguments.frames, "--frames")
    clip = np.stack(list(islice(iterate_video(arguments.video), arguments.frames)))
    seams = {n: _seams(vae, clip, (arguments.tile, n)) for n in arguments.overlaps}
    whole, seconds = _rebuilt(vae, clip, None)
    ratios, overlaps = {}, {}
    for overlap, near in seams.items():
        tiled, taken = _rebuilt(vae, clip, (arguments.tile, overlap))
        ratios[f"overlap {overlap}/whole"] = seconds / taken
        overlaps[str(overlap)] = {
            "seams": _psnr(tiled, whole, near),
            "elsewhere": _psnr(tiled, whole, ~near),
            "video at seams": _psnr(tiled, clip, near),
            "video at seams, whole": _psnr(whole, clip, near),
        }
    size = list(clip.shape[:3])
    return {
        "ratios": ratios,
        "overlaps": overlaps,
        "protocol": {"clip": size, "tile": arguments.tile},
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    ratios = [f"{name}: {value:.3f}" for name, value in result["ratios"].items()]
    if "measure" in result:
        return "\n".join(TABLES[result["measure"]](result) + ratios)
    lines = [
        f"{'overlap':>8} {'seams':>8} {'elsewhere':>10} {'video, at seams':>16} {'whole there':>12}"
    ]
    for overlap, found in result["overlaps"].items():
        lines.append("{:>8} {:8.2f} {:10.2f} {:16.2f} {:12.2f}".format(overlap, *found.values()))
    return "\n".join(lines + ratios)


def _rebuilt(
    vae: "PredictiveVAE", clip: "Frames", tiling: tuple[int, int] | None
) -> "tuple[Frames, float]":
    from pvvae.autoencoder.long_video import Rebuilder

    began = time.perf_counter()
    rebuilder = Rebuilder(vae, frames=len(clip), tiling=None if tiling is None else _tiling(tiling))
    ((_, recon),) = rebuilder.rebuild(clip)
    return recon, time.perf_counter() - began


def _tiling(tiling: tuple[int, int]) -> Any:
    from pvvae.autoencoder.tiling import Tiling

    try:
        return Tiling(size=tiling[0], overlap=tiling[1])
    except ValueError as error:
        raise ConfigError(f"--overlaps: {error}") from None


def _seams(vae: "PredictiveVAE", clip: "Frames", tiling: tuple[int, int]) -> "Tensor":
    from pvvae.autoencoder.tiling import Tiles

    stride = vae.backbone.stride.space
    height, width = (-(-size // stride) * stride for size in clip.shape[1:3])
    try:
        near = Tiles(height, width, _tiling(tiling), stride=stride).near_edges(NEAR)
    except ValueError as error:
        raise ConfigError(f"--tile, --overlaps: {error}") from None
    return near[: clip.shape[1], : clip.shape[2]]


def _psnr(one: "Frames", two: "Frames", where: "Tensor") -> float:
    """In dB over the pixels ``where`` of all frames; 100 at most, as everywhere."""
    import numpy as np

    chosen = where.numpy()
    if not chosen.any():
        raise ConfigError("--tile: the picture is no larger than a tile")
    error = np.square((one[:, chosen].astype(float) - two[:, chosen].astype(float)) / 255).mean()
    return float(-10 * np.log10(max(error, 1e-10)))
