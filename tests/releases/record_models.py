"""Record more kinds of models of a release: python -m tests.releases.record_models SOURCE NAME

The release's code trains a lapped VAE and a distilled decoder in the project that ``record`` stored
as NAME, and exports them and a Wan VAE as single files. What it adds goes to models/NAME.tar.xz.
"""

import argparse
import shutil
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.releases.record import HERE, _python, hide_folders, interrupt

MODELS = HERE / "models"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in MODELS.glob("*.tar.xz"))
TRAINED = ("lapped", "distilled")
"""Runs that were interrupted. Their complete logs are kept in expected/."""
EXPORTED = (*TRAINED, "wan")
EXPORT = f"""
import torch
from safetensors.torch import save_file
from launchers.cli import main
from pvvae.autoencoder import Autoencoder

for name in {TRAINED}:
    assert main(["export", f"runs/{{name}}", f"exports/{{name}}.safetensors"]) == 0
x = torch.linspace(0, 99, 3 * 5 * 16 * 16).sin().view(1, 3, 5, 16, 16)
for name in {EXPORTED}:
    vae = Autoencoder.from_pretrained(f"exports/{{name}}.safetensors")
    z = vae.encode(x).latent_dist.mode()
    found = dict(x=x, latents=z.contiguous(), pixels=vae.decode(z).sample.contiguous())
    save_file(found, f"expected/{{name}}.safetensors")
"""


@contextmanager
def additions(folder: Path, source: Path, name: str, work: Path) -> Iterator[None]:
    """Unpack the project NAME and the configs in ``folder``; then store the new files there."""
    with tarfile.open(HERE / f"{name}.tar.xz") as archive:
        archive.extractall(work, filter="data")
    before = set(work.rglob("*"))
    for config in folder.glob("*.yaml"):
        shutil.copy(config, work)
    (work / "configs").symlink_to(source / "configs")
    yield
    (work / "configs").unlink()
    hide_folders(source, work)
    added = sorted(path for path in set(work.rglob("*")) - before if path.is_file())
    with tarfile.open(folder / f"{name}.tar.xz", "w:xz") as archive:
        for path in added:
            archive.add(path, path.relative_to(work))


def record_models(source: Path, name: str, work: Path) -> None:
    """Write models/NAME.tar.xz, working in the folder ``work``."""
    with additions(MODELS, source, name, work):
        for line in ("train wan.yaml", "export runs/wan exports/wan.safetensors --format wan"):
            _python(source, work, "-m", "launchers", *line.split())
        for run in TRAINED:
            _python(source, work, "-m", "launchers", "train", f"{run}.yaml")
            shutil.copy(work / "runs" / run / "metrics.jsonl", work / f"expected/{run}.jsonl")
            interrupt(work / "runs" / run)
        _python(source, work, "-c", EXPORT)
        shutil.rmtree(work / "runs/wan")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path)
    parser.add_argument("name")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        record_models(arguments.source.resolve(), arguments.name, Path(temporary))
