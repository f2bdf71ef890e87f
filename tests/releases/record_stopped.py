"""Record what 0.9.0 first stored: python -m tests.releases.record_stopped SOURCE NAME

The release's code runs a study with a forecast and one at equal time, caches overlapping clips,
reconstructs a folder, and saves what the bundled models give. The second study is cut back to the
middle of a run. The folder goes to stopped/NAME.tar.xz.
"""

import json
import shutil
import sys
import tempfile
from pathlib import Path

import numpy as np

from pvvae.data.video.video import write_video
from tests.launchers.squares import moving_squares
from tests.releases.record import HERE, _python, interrupt, pack

FOLDER = HERE / "stopped"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))
SHARED = "videos=data size=brief.yaml seeds=[0]"
FORECAST = f"study configs/studies/data_size.yaml {SHARED} folder=sizes forecast=8 subsets=[1,2,4]"
TIMED = f"study configs/studies/backbones.yaml {SHARED} folder=timed networks=[vit,deep.yaml]"
TIMED += " equal=time sweep=false --pilot"
RECONSTRUCT = "reconstruct few rebuilt --run box:balls_plus"
COMMANDS = (
    "data pack videos data --store file --short-side 32 --shards 1 --held-out [01].mp4",
    *(FORECAST, TIMED, "train latents.yaml", RECONSTRUCT),
)
PICTURES = """
import numpy as np
import torch
from pvvae.autoencoder import Autoencoder
from pvvae.diffusers import PVPipeline

VAES = "balls balls_plus vit_plus fruit vit vit_twin cnn pca"
VAES += " lapped_cnn lapped_cnn_twin lapped_cnn_start lapped_vit"
x = torch.from_numpy(np.load("clip.npy")).permute(3, 0, 1, 2)[None] / 127.5 - 1
pictures = {}
with torch.no_grad():
    for name in VAES.split():
        vae = Autoencoder.from_pretrained(f"box:{name}")
        rebuilt = vae.decode(vae.encode(x).latent_dist.mode()).sample[0, :, -1]
        pictures[name] = ((rebuilt + 1) * 127.5).clamp(0, 255).round().byte().numpy()
    for name in ("balls", "fruit", "vit_latte", "cnn_latte", "lapped_cnn_latte", "generator"):
        first = {"first": np.load("clip.npy")[:5]} if name == "generator" else {}
        generate = PVPipeline.from_pretrained(f"box:{name}")
        made = generate(seed=0, num_inference_steps=2, output_type="uint8", **first)
        pictures[f"{name}_sample"] = np.asarray(made.frames)[0, -1]
"""
"""Gives ``pictures``, the last frame that each bundled model makes."""
EXPECTED = f"""{PICTURES}
from pvvae.latents import StoredLatents

np.savez_compressed("pictures.npz", **pictures)
torch.manual_seed(0)
np.save("latents.npy", np.stack([item["latent"] for item in StoredLatents("runs/latents")]))
"""


def stop(study):
    """Leave the row ``deep`` as a kill during its VAE's training would have."""
    (run,) = study.glob("runs/vae/deep-*")
    shutil.copy(run / "metrics.jsonl", study.parent / "expected.jsonl")
    interrupt(run)
    for path in study.glob("outcomes/*.json"):
        if json.loads(path.read_text())["arm"]["backbone"] == "deep":
            path.rename(study.parent / "expected.json")
    for folder in study.glob("runs/*/deep-*"):
        if folder != run and not folder.parent.name.startswith(("images", "vae")):
            shutil.rmtree(folder)


def record_stopped(source, name, work):
    for config in FOLDER.glob("*.yaml"):
        shutil.copy(config, work)
    for i in range(10):
        write_video(work / f"videos/{i}.mp4", moving_squares(21 + i, 32, 32)[i:], fps=25)
    shutil.copytree(work / "videos", work / "few", ignore=shutil.ignore_patterns("[2-9].mp4"))
    np.save(work / "clip.npy", moving_squares(17, 64, 64))
    for line in COMMANDS:
        _python(source, work, "-m", "launchers", *line.split())
    _python(source, work, "-c", EXPECTED)
    stop(work / "timed")
    for folder in (*work.glob("*/logs"), *work.glob("*/runs/*/*/samples")):
        shutil.rmtree(folder)
    for page in (*work.glob("*/index.html"), *work.glob("*/study.md"), *work.rglob("*.pdf")):
        page.unlink()
    pack(source, work, FOLDER / f"{name}.tar.xz")


if __name__ == "__main__":
    source, name = sys.argv[1:]
    with tempfile.TemporaryDirectory() as temporary:
        record_stopped(Path(source).resolve(), name, Path(temporary))
