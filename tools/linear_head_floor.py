"""Compare a VAE's error on fresh balls with the least that a linear head of some width allows.

Run: python -m tools.linear_head_floor RUN... --width 160 --out floor.json

A linear head maps each token to the pixels of one patch, so all its patches lie in an affine
subspace with as many dimensions as the width. No weights can beat the best such subspace.
"""

import argparse
from pathlib import Path

import torch
from torch import Tensor

from arch.latents import Stride
from arch.layers.patches import to_patches
from pvvae.data.video.pixels import to_pixels
from pvvae.files import write_json
from pvvae.pretrained.runs import load_vae
from pvvae.toy.shapes import ball_clips
from tools.ball_figures import BATCH, SEED


def least_mse(x: Tensor, patch: Stride, *, width: int) -> float:
    """A lower bound for clips (B, 3, T, H, W), which counts their first frames as perfect."""
    patches = to_patches(x[:, :, 1:], patch, first=False).flatten(0, 3).double()
    centred = patches - patches.mean(0)
    return float(torch.linalg.eigvalsh(centred.T @ centred)[:-width].sum() / x.numel())


@torch.no_grad()
def main() -> None:
    """Write the MSE of each run, and the bound for the patches of the first."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", type=Path, nargs="+")
    parser.add_argument("--width", type=int, required=True)
    parser.add_argument("--out", type=Path, required=True, help="the JSON file to write")
    parser.add_argument("--num", type=int, default=512, help="number of clips")
    args = parser.parse_args()
    x = torch.cat([to_pixels(clip) for clip in ball_clips(args.num, seed=SEED)])
    backbones = {run.name: load_vae(run).backbone.float() for run in args.runs}
    errors = {}
    for name, backbone in backbones.items():
        rebuilt = torch.cat([backbone.decode(backbone.encode(b).mean) for b in x.split(BATCH)])
        errors[name] = float((rebuilt - x).square().mean())
    floor = least_mse(x, backbones[args.runs[0].name].stride, width=args.width)
    write_json(args.out, {"clips": args.num, "width": args.width, "floor": floor, "mse": errors})


if __name__ == "__main__":
    main()
