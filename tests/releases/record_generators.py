"""Record a release's generators: python -m tests.releases.record_generators SOURCE NAME

In the project that ``record`` stored as NAME, the release's code trains a tube denoiser and a Latte
that stops early, exports both and samples from them. What it adds goes to generators/NAME.tar.xz.
"""

import argparse
import shutil
import tempfile
from pathlib import Path

from tests.releases.record import HERE, _python, interrupt
from tests.releases.record_models import additions

GENERATORS = HERE / "generators"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in GENERATORS.glob("*.tar.xz"))
SOURCES = {
    "tube": ("runs/tube", "exports/tube", "exports/tube.safetensors"),
    "stopped": ("runs/stopped", "exports/stopped", "exports/stopped.safetensors"),
}
"""Each generator as a run, as a pipeline of diffusers and as one file."""
SAMPLE = {
    "tube": "--num 2 --first videos/a/0.mp4 --guidance 2",
    "stopped": "--num 2 --steps 2 --classes b",
}
"""The options with which ``pvvae sample`` made expected/NAME."""


def record_generators(source: Path, name: str, work: Path) -> None:
    """Write generators/NAME.tar.xz, working in the folder ``work``."""
    with additions(GENERATORS, source, name, work):
        for run in SOURCES:
            _python(source, work, "-m", "launchers", "train", f"{run}.yaml")
        shutil.copy(work / "runs/tube/metrics.jsonl", work / "expected/tube.jsonl")
        interrupt(work / "runs/tube")
        lines = [f"export {run} {out}" for run, *exports in SOURCES.values() for out in exports]
        lines += [f"sample --run runs/{n} --out expected/{n} {SAMPLE[n]}" for n in SOURCES]
        program = f"from launchers.cli import main\nfor l in {lines}: assert not main(l.split())"
        _python(source, work, "-c", program)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path)
    parser.add_argument("name")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        record_generators(arguments.source.resolve(), arguments.name, Path(temporary))
