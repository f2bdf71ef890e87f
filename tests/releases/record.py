"""Record a release for the compatibility tests: python -m tests.releases.record SOURCE NAME

SOURCE is a folder with the release's code. That code runs a small user project, whose files go to
NAME.tar.xz. With --documented, the snapshot of what its manual documents is replaced too.
"""

import argparse
import functools
import io
import lzma
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
RELEASES = sorted(path.name.removesuffix(".tar.xz") for path in HERE.glob("*.tar.xz"))
SNAPSHOT = HERE / "documented.json.xz"
FINISHED = (
    "data pack videos data/clips --frames 9 --short-side 32 --shards 2 --held-out a/0.mp4",
    "data scenes --out data/scenes --clips 2 --size 32x32 --frames 5 --shards 1",
    "train vit.yaml run=runs/finished steps=2",
    "train latents.yaml",
    "study study.yaml",
)
"""Commands that ran to their end."""
INTERRUPTED = ("cnn", "vit", "latte")
"""Runs of `pvvae train NAME.yaml`. Their complete logs are kept in expected/."""
EXPORT = """
import torch
from safetensors.torch import save_file
from launchers.cli import main
from pvvae.autoencoder import Autoencoder

main("export runs/finished exports/vit --format pretrained --latents runs/latents".split())
main("export runs/cnn exports/cnn --format pretrained".split())
main("export runs/finished exports/vit.safetensors".split())
x = torch.linspace(0, 99, 3 * 5 * 16 * 16).sin().view(1, 3, 5, 16, 16)
for name in ("cnn", "vit"):
    vae = Autoencoder.from_pretrained(f"exports/{name}")
    z = vae.encode(x).latent_dist.mode()
    found = {"x": x, "latents": z, "pixels": vae.decode(z).sample}
    save_file({k: v.contiguous() for k, v in found.items()}, f"expected/{name}.safetensors")
"""


def interrupt(run: Path) -> None:
    """Leave a finished run as a kill after its first checkpoint would have."""
    (run / "finished.json").unlink()
    for checkpoint in sorted((run / "checkpoints").glob("step_*"))[1:]:
        shutil.rmtree(checkpoint)


def hide_folders(source: Path, work: Path) -> None:
    """Take this machine's paths out of the text files in ``work``, as if the project had moved."""
    for path in work.rglob("*"):
        if path.is_file() and path.suffix in (".json", ".yaml", ".txt", ""):
            data = path.read_bytes().replace(bytes(source) + b"/", b"")
            path.write_bytes(data.replace(bytes(work.resolve()), b"/project"))


def record_surface(source: Path) -> None:
    """Write the snapshot of what the manual in ``source`` documents."""
    printed = _python(source, source, str(HERE / "surface.py"))
    SNAPSHOT.write_bytes(lzma.compress(printed.splitlines()[-1]))


def record_project(source: Path, name: str, work: Path) -> None:
    """Write NAME.tar.xz, working in the folder ``work``."""
    from pvvae.data.video.video import write_video
    from tests.launchers.squares import moving_squares

    shutil.copytree(HERE / "project", work, dirs_exist_ok=True)
    (work / "configs").symlink_to(source / "configs")
    for folder in ("expected", "videos/a", "videos/b"):
        (work / folder).mkdir(parents=True)
    for number in range(5):
        frames = moving_squares(9 + number, 32, 32)[number:]
        write_video(work / f"videos/{'ab'[number % 2]}/{number}.mp4", frames, fps=25)
    for line in FINISHED:
        _python(source, work, "-m", "launchers", *line.split())
    for run in INTERRUPTED:
        _python(source, work, "-m", "launchers", "train", f"{run}.yaml")
        shutil.copy(work / "runs" / run / "metrics.jsonl", work / f"expected/{run}.jsonl")
        interrupt(work / "runs" / run)
    _python(source, work, "-c", EXPORT)

    (work / "configs").unlink()
    shutil.rmtree(work / "study/logs")
    (work / "study/index.html").unlink()
    pack(source, work, HERE / f"{name}.tar.xz")


def pack(source, work, path):
    """Store the folder in an archive that names no folder of this machine."""
    hide_folders(source, work)
    with tarfile.open(path, "w:xz") as archive:
        archive.add(work, ".")


def unpack(archive: Path, folder: Path = Path()) -> None:
    """Extract a recorded archive. Many tests read the same one, which is decompressed only once."""
    with tarfile.open(fileobj=io.BytesIO(_decompressed(archive))) as opened:
        opened.extractall(folder, filter="data")


@functools.cache
def _decompressed(archive: Path) -> bytes:
    return lzma.decompress(archive.read_bytes())


def _python(source: Path, folder: Path, *words: str) -> bytes:
    variables = {"PYTHONPATH": str(source), "OMP_NUM_THREADS": "1", "DS_ACCELERATOR": "cpu"}
    return subprocess.check_output([sys.executable, *words], cwd=folder, env=os.environ | variables)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path)
    parser.add_argument("name")
    parser.add_argument("--documented", action="store_true")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        record_project(arguments.source.resolve(), arguments.name, Path(temporary))
    if arguments.documented:
        record_surface(arguments.source.resolve())
