"""Record a half-finished pipeline and study: python -m tests.releases.record_graphs SOURCE NAME

The release's code runs a sized pipeline, and a study with a sweep and a budget of FLOPs. Both are
then cut back to what a kill would have left, which goes to graphs/NAME.tar.xz.
"""

import argparse
import shutil
import tempfile
from pathlib import Path

from tests.launchers.recipe.conftest import write_videos
from tests.releases.record import HERE, _python, interrupt, pack

GRAPHS = HERE / "graphs"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in GRAPHS.glob("*.tar.xz"))
PIPELINE = "pipeline configs/cnn/pipeline.yaml videos=videos size=least.yaml controls=false"
STUDY = "study swept.yaml --pilot"


def record_graphs(source: Path, name: str, work: Path) -> None:
    """Write graphs/NAME.tar.xz, working in the folder ``work``."""
    for config in GRAPHS.glob("*.yaml"):
        shutil.copy(config, work)
    write_videos(work / "videos", size=(32, 32), count=5, frames=34)
    for line in (STUDY, PIPELINE):
        _python(source, work, "-m", "launchers", *line.split())
    pipeline, study = work / "runs/cnn_least", work / "runs/swept"
    (work / "expected").mkdir()
    for label, run in (("latte", pipeline / "latte"), ("vae", *study.glob("runs/vae/deep-*"))):
        shutil.copy(run / "metrics.jsonl", work / f"expected/{label}.jsonl")
        interrupt(run)
    later = [pipeline / "samples", *pipeline.glob("evaluate_*"), pipeline / "report"]
    for folder in (*later, *work.glob("runs/*/logs"), *study.glob("plots")):
        shutil.rmtree(folder)
    for path in (pipeline / "pipeline.json", study / "index.html", *study.glob("outcomes/*deep*")):
        path.unlink()
    pack(source, work, GRAPHS / f"{name}.tar.xz")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path)
    parser.add_argument("name")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        record_graphs(arguments.source.resolve(), arguments.name, Path(temporary))
