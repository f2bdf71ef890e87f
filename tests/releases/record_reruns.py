"""Record a pipeline that was trained again: python -m tests.releases.record_reruns SOURCE NAME

The release's code trains a VAE with a plugin, repeats it with --retrain, and replaces it with
--rerun. It then scores and exports the VAE, and saves the pixels of its first batch. The folder
goes to reruns/NAME.tar.xz.
"""

import shutil
import sys
import tempfile
from pathlib import Path

from pvvae.data.video.video import write_video
from tests.launchers.squares import moving_squares
from tests.releases.record import HERE, _python, pack

FOLDER = HERE / "reruns"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))
PACK = "data pack videos data --store video --short-side 32 --shards 1 --held-out [01].mp4"
FIRST = "pipeline first.yaml"
LAST = "pipeline last.yaml"
COMMANDS = (
    *(PACK, FIRST, f"{FIRST} --retrain", f"{LAST} --rerun"),
    *("train scores.yaml", "export runs/vae export --format pretrained"),
)
PLUGIN = """\
from dataclasses import dataclass

from arch.registry import register
from pvvae.vae.plugins import LatentMask, MaskingConfig


@register(MaskingConfig, "last_group")
@dataclass(frozen=True, kw_only=True)
class LastGroup(MaskingConfig):
    def draw(self, grid, draws):
        return LatentMask(dropped=1)
"""
BATCH = """
from pathlib import Path
import numpy as np
from stages import program

config = program.load(Path("vae.yaml"), [])[1]
np.save("batch.npy", config.open_data().train.batch(0, 0).x.numpy())
"""


def record_reruns(source, name, work):
    for config in FOLDER.glob("*.yaml"):
        shutil.copy(config, work)
    (work / "last_group.py").write_text(PLUGIN)
    for i in range(4):
        write_video(work / f"videos/{i}.mp4", moving_squares(17 + i, 32, 48)[i:], fps=25)
    for line in COMMANDS:
        _python(source, work, "-m", "launchers", *line.split())
    _python(source, work, "-c", BATCH)
    for folder in (*work.glob("runs/logs"), *work.glob("__pycache__")):
        shutil.rmtree(folder)
    pack(source, work, FOLDER / f"{name}.tar.xz")


if __name__ == "__main__":
    source, name = sys.argv[1:]
    with tempfile.TemporaryDirectory() as temporary:
        record_reruns(Path(source).resolve(), name, Path(temporary))
