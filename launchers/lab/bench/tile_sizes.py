"""The PSNR of a VAE with its default tiles, beside other sizes and overlaps."""

import argparse
import statistics
from collections.abc import Mapping
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pvvae.errors import said_of

if TYPE_CHECKING:
    from pvvae.autoencoder.long_video import Frames
    from pvvae.autoencoder.tiling import Tiling
    from pvvae.model import PredictiveVAE

BATCH = 8


def measure_sizes(arguments: argparse.Namespace) -> dict[str, Any]:
    """Reconstruct the first clip of the video, or of each MP4 file in a folder."""
    import numpy as np
    import torch

    from pvvae import distributed
    from pvvae.autoencoder.long_video import Rebuilder, helpful_tiling, valid_length
    from pvvae.autoencoder.tiling import Tiling
    from pvvae.data.video.video import iterate_video
    from pvvae.model import PredictiveVAE
    from pvvae.pretrained.runs import load_vae, trained_sizes, vae_config

    vae, sizes = load_vae(arguments.run), trained_sizes(arguments.run)
    valid_length(vae, arguments.frames, "--frames")
    videos = sorted(arguments.video.glob("*.mp4")) or [arguments.video]
    clips = [np.stack(list(islice(iterate_video(one), arguments.frames))) for one in videos]
    defaults = [helpful_tiling(vae.to(distributed.device()), sizes, clip) for clip in clips]

    def psnrs(network: "PredictiveVAE", tiling: "Tiling | None", *, default: bool) -> list[float]:
        found = []
        for clip, chosen in zip(clips, defaults, strict=True):
            tiles = chosen if default else tiling
            network = network.to(distributed.device()).eval()
            rebuilder = Rebuilder(network, frames=arguments.frames, tiling=tiles, batch=BATCH)
            found.append(statistics.mean(psnr for _, psnr in rebuilder.scored(clip)))
        return found

    stride, tilings = vae.backbone.stride.space, []
    with said_of("--sizes"):
        for size in arguments.sizes:
            overlaps = sorted({size * quarters // 4 // stride * stride for quarters in range(3)})
            tilings += [Tiling.of(size, overlap, stride=stride) for overlap in overlaps]
    rows = {"default": psnrs(vae, None, default=True), "no tiles": psnrs(vae, None, default=False)}
    rows |= {str(tiling): psnrs(vae, tiling, default=False) for tiling in tilings}
    best = max(map(statistics.mean, rows.values()))
    torch.manual_seed(0)
    rows["untrained"] = psnrs(
        PredictiveVAE(vae_config(arguments.run)[0].build()), None, default=True
    )
    rows["baseline"] = psnrs(load_vae(arguments.baseline), None, default=False)
    rows |= _in_python(arguments.run, clips, arguments.frames)
    protocol = {"trained_sizes": sizes, "clips": [list(clip.shape[:3]) for clip in clips]}
    protocol |= {"videos": [video.name for video in videos]}
    below = best - statistics.mean(rows["default"])
    return {"ratios": {}, "psnr": rows, "default_below_best": below, "protocol": protocol}


def _in_python(run: Path, clips: "list[Frames]", frames: int) -> dict[str, list[float]]:
    """The PSNRs with the tiles of ``enable_tiling()``, for the whole VAE and for its decoder."""
    from pvvae import distributed
    from pvvae.autoencoder import Autoencoder
    from pvvae.autoencoder.long_video import psnr_of_levels

    tiled, whole = (Autoencoder.from_run(run).to(distributed.device()) for _ in range(2))
    tiled.enable_tiling()
    whole.disable_tiling()

    def psnr(encoder: Autoencoder, clip: "Frames") -> float:
        recon = tiled.decode_video(encoder.encode_video(clip, frames=frames, normalized=False))
        return statistics.mean(map(psnr_of_levels, recon, clip))

    encoders = {"enable_tiling()": tiled, "enable_tiling(), latents of whole frames": whole}
    return {name: [psnr(one, clip) for clip in clips] for name, one in encoders.items()}


def sizes_table(result: Mapping[str, Any]) -> list[str]:
    """The result as lines for a terminal."""
    lines = ["     mean  least gain over no tiles"]
    for name, of in result["psnr"].items():
        least = min(one - whole for one, whole in zip(of, result["psnr"]["no tiles"], strict=True))
        lines.append(f"{statistics.mean(of):6.2f} dB  {least:+z6.2f} dB  {name}")
    return [*lines, f"the default is {result['default_below_best']:.2f} dB below the best"]
