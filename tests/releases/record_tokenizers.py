"""Record a VAE with a bottleneck: python -m tests.releases.record_tokenizers SOURCE NAME

The release's code stores balls and sealed videos, trains on them with a metric plugin, exports a
standalone folder, and frees a copy of the run of all but its weights. The folder goes to
tokenizers/NAME.tar.xz.
"""

import shutil
import sys
import tempfile
from pathlib import Path

from pvvae.data.video.video import write_video
from tests.launchers.squares import moving_squares
from tests.releases.record import HERE, _python, pack

FOLDER = HERE / "tokenizers"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))
COMMANDS = (
    "data pack videos data --store video --short-side 32 --shards 1 --held-out 0.mp4",
    "data shapes --out balls --balls --side 32 --frames 17 --clips 32",
    "train vae.yaml",
    "export runs/vae standalone --format standalone",
)
EXPECTED = """
import numpy as np
from pvvae.autoencoder import Autoencoder
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.pixels import to_pixels

found = {n: read_clip(ShardIndex.open(f"{n}/train"), 0, frames=9) for n in ("balls", "data")}
vae = Autoencoder.from_pretrained("runs/vae").requires_grad_(False)
z = vae.encode(to_pixels(found["balls"])).latent_dist.mode()
np.savez("expected.npz", tokens=vae.tokens(z), pixels=vae.decode(z).sample[:, :, -1], **found)
"""


def record_tokenizers(source, name, work):
    shutil.copy(FOLDER / "vae.yaml", work)
    for i in range(3):
        write_video(work / f"videos/{i}.mp4", moving_squares(17 + i, 32, 48)[i:], fps=25)
    for line in COMMANDS:
        _python(source, work, "-m", "launchers", *line.split())
    shutil.copytree(work / "runs/vae", work / "freed")
    _python(source, work, "-m", "launchers", "status", "freed", "--unneeded", "--delete")
    _python(source, work, "-c", EXPECTED)
    for folder in ("freed/clips", "freed/samples", "runs/vae/clips", "runs/vae/samples"):
        shutil.rmtree(work / folder, ignore_errors=True)
    pack(source, work, FOLDER / f"{name}.tar.xz")


if __name__ == "__main__":
    source, name = sys.argv[1:]
    with tempfile.TemporaryDirectory() as temporary:
        record_tokenizers(Path(source).resolve(), name, Path(temporary))
