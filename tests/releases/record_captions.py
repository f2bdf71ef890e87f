"""Records a release's captioned shards and latents.

Run it as ``python -m tests.releases.record_captions SOURCE NAME``, as for ``record``.
"""

import sys
import tarfile
import tempfile
from pathlib import Path

from pvvae.data.video.video import write_video
from tests.releases.record import HERE, _python
from tests.stages.flat_project import CONFIGS, flat

FOLDER = HERE / "captions"
CAPTIONS = {"blue": "", "green": "un café\n猫 ÿ", "red": "a wall on the left"}
PACK = "data pack videos data --short-side 32 --frames 9 --shards 1 --processes 1"

if __name__ == "__main__":
    source, name = sys.argv[1:]
    with tempfile.TemporaryDirectory() as temporary:
        work = Path(temporary)
        for colour, text in CAPTIONS.items():
            write_video(work / f"videos/{colour}.mp4", flat(colour), fps=25)
            (work / f"videos/{colour}.txt").write_text(text, "utf-8")
        (work / "latents.yaml").write_text(f"{{{CONFIGS['latents']}, flips: true}}")
        for line in (PACK, "train latents.yaml"):
            _python(Path(source).resolve(), work, "-m", "launchers", *line.split())
        with tarfile.open(FOLDER / f"{name}.tar.xz", "w:xz") as archive:
            for part in ("videos", "data", "runs/latents/train", "runs/latents/config.yaml"):
                archive.add(work / part, part)
