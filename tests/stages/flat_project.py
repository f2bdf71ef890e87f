"""A user's project of flat red and green videos, with a tiny generator on the bundled PCA."""

from contextlib import chdir
from pathlib import Path

import numpy as np

from launchers import cli
from pvvae.data.video.video import write_video
from stages import program

COLOURS = {"red": (200, 40, 40), "green": (40, 170, 60), "blue": (50, 60, 200)}
SIZE = "frames: 9, height: 32, width: 32"
FAST = "optimizer: {lr: 3e-3, schedule: constant, warmup: 0}"
CONFIGS = {
    "latents": f"stage: extract_latents, run: runs/latents, vae: 'box:pca', train: data, {SIZE}",
    "latte": (
        "stage: latte, run: runs/latte, latents: runs/latents, steps: 2, batch: 2, slots: 1, "
        "denoiser: {like: 'box:vit_latte', latent_channels: 64, num_classes: 2, depth: 2, "
        f"width: 32, heads: 2}}, history: 0.5, {FAST}, "
        "engine: {zero_stage: 0, precision: fp32, ema_decay: 0.1}"
    ),
    "generate": "stage: generate, run: runs/made, latte: runs/latte, num: 2, sampler: {steps: 2}",
    "vae": (
        "stage: predictive, run: runs/vae, backbone: {like: 'box:lapped_cnn'}, steps: 1, "
        "init: 'box:lapped_cnn', objective: {weight_lpips: 0.0}, discriminator: null, "
        f"data: {{train: data, slots: 1, buckets: [{{{SIZE}, batch: 1}}]}}, {FAST}, "
        f"engine: {{zero_stage: 0, precision: fp32}}, held_out: {{clips: 1, {SIZE}}}"
    ),
}


def flat(colour: str, *, frames: int = 9, shade: int = 0) -> np.ndarray:
    return np.full((frames, 32, 32, 3), COLOURS[colour], np.uint8) + np.uint8(shade)


def pack(*colours: str, out: str = "data", videos: str = "videos") -> None:
    """Add a class of two videos for each colour, and pack all."""
    for colour in colours:
        for i in range(2):
            write_video(Path(videos, colour, f"{i}.mp4"), flat(colour, shade=8 * i), fps=25)
    options = ["--short-side", "32", "--frames", "9", "--shards", "1", "--processes", "1"]
    assert cli.main(["data", "pack", videos, out, *options]) == 0


def train(name: str, *words: str) -> None:
    """Run a config of the project as ``pvvae train`` does, but in this process."""
    from pvvae.config import read_overrides

    stage = program.resume(Path(f"{name}.yaml"), read_overrides(words))
    if not stage.already_finished():
        stage.run(stage.config)


def make_project(folder: Path) -> Path:
    with chdir(folder):
        for name, text in CONFIGS.items():
            Path(f"{name}.yaml").write_text(f"{{{text}}}\n")
        pack("red", "green")
        train("latents")
        train("latte")
    return folder


def sample(*words: object, run: object = "runs/latte", out: object = "out") -> np.ndarray:
    """The frames (N, T, H, W, 3) that ``pvvae sample`` makes."""
    line = ["sample", "--run", run, "--out", out, "--steps", 2, *words]
    assert cli.main(list(map(str, line))) == 0
    return clips(Path(str(out), ".run"))


def clips(run: Path) -> np.ndarray:
    return np.stack([np.load(path) for path in sorted(run.glob("clips/*.npy"))])
