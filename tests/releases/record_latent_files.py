"""Record what 0.8.0 first stored: python -m tests.releases.record_latent_files SOURCE NAME

The release's code trains `vit_plus`, caches its latents, encodes a video to a latent file,
reconstructs a folder, abandons a checkpoint, and leaves a note for a run that has yet to start.
The folder goes to latent_files/NAME.tar.xz.
"""

import shutil
import sys
import tempfile
from pathlib import Path

from pvvae.data.video.video import write_video
from tests.launchers.squares import moving_squares
from tests.releases.record import HERE, _python, pack

FOLDER = HERE / "latent_files"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))
COMMANDS = (
    "data pack videos data --store video --short-side 32 --shards 1 --held-out 0.mp4",
    "train vae.yaml",
    "train latents.yaml vae=runs/vae train=data/train held_out=data/held_out",
    "reconstruct videos/0.mp4 z.safetensors --run runs/vae",
    "reconstruct videos rebuilt --run runs/vae",
)
EXPECTED = """
import shutil
from pathlib import Path
import numpy as np
from pvvae.autoencoder import Autoencoder
from pvvae.config.layers import Change
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.run import checkpoints
from pvvae.run.origins import leave_changes

folder = Path(shutil.copytree("runs/vae", "returned"), "checkpoints")
checkpoints.abandon_after(folder, 2, into=checkpoints.next_abandoned(folder))
leave_changes(Path("runs/later"), [Change("size", "a size of the release", {"steps": 2})])
vae = Autoencoder.from_pretrained("runs/vae").requires_grad_(False)
video = np.asarray(vae.decode_video(vae.load_latents("z.safetensors")))
clip = read_clip(ShardIndex.open("data/train"), 0, frames=9)
np.savez_compressed("expected.npz", clip=clip, video=video)
"""


def record_latent_files(source, name, work):
    shutil.copy(FOLDER / "vae.yaml", work)
    shutil.copy(HERE / "project/latents.yaml", work)
    for i in range(3):
        write_video(work / f"videos/{i}.mp4", moving_squares(17 + i, 32, 48)[i:], fps=25)
    for line in COMMANDS:
        _python(source, work, "-m", "launchers", *line.split())
    _python(source, work, "-c", EXPECTED)
    for run in ("returned", "runs/vae"):
        for folder in ("clips", "samples"):
            shutil.rmtree(work / run / folder, ignore_errors=True)
    pack(source, work, FOLDER / f"{name}.tar.xz")


if __name__ == "__main__":
    source, name = sys.argv[1:]
    with tempfile.TemporaryDirectory() as temporary:
        record_latent_files(Path(source).resolve(), name, Path(temporary))
