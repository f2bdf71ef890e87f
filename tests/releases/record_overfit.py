"""Record an overfitting test: python -m tests.releases.record_overfit SOURCE NAME

The release's code submits the test to a stand-in for Slurm, and then runs it with Muon. Its
networks are too small to pass. Latte is cut back to its first checkpoint, and the folder goes to
overfit/NAME.tar.xz with a stored choice of tuning.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from unittest import mock

from tests.releases.record import HERE, _python, interrupt, pack

FOLDER = HERE / "overfit"
RECORDED = sorted(path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz"))
PIPELINE = "pipeline configs/vit/pipeline.yaml size=memorised.yaml"
RUNS = Path("runs/vit_memorised")
SLURM = {"sbatch": 'echo >> "$0.calls"; wc -l < "$0.calls"', "squeue": "", "sinfo": ""}
CHOICE = """
from pathlib import Path
from pvvae.files import write_json
from pvvae.plan.measured import Measurement, Row

best = {"engine.zero_stage": 1}
rows = (Row(sets={}, seconds=2.0, verdict="as configured"), Row(sets=best, seconds=1.0, verdict=""))
found = Measurement(work="0", device="CPU", on_gpu=False, nodes=1, processes=1,
                    options={"engine.zero_stage": 2}, rows=rows, best=best)
write_json(Path("choice.json"), found.stored())
"""


def record_overfit(source, name, work):
    shutil.copy(FOLDER / "memorised.yaml", work)
    with tempfile.TemporaryDirectory() as programs:
        for program, body in SLURM.items():
            Path(programs, program).write_text(f"#!/bin/sh\n{body}\n")
            Path(programs, program).chmod(0o755)
        with mock.patch.dict(os.environ, PATH=f"{programs}:{os.environ['PATH']}"):
            _python(source, work, "-m", "launchers", *PIPELINE.split(), "--slurm")
    with suppress(subprocess.CalledProcessError):  # the verdict
        _python(source, work, "-m", "launchers", *PIPELINE.split())
    _python(source, work, "-c", CHOICE)
    runs = work / RUNS
    shutil.copy(runs / "latte/metrics.jsonl", work / "expected.jsonl")
    interrupt(runs / "latte")
    for folder in (runs / "samples", runs / "report", runs / "logs", *runs.glob("evaluate_*")):
        shutil.rmtree(folder)
    for path in runs.glob("slurm/*.json"):
        path.write_text(path.read_text().replace(sys.executable, "python"))
    pack(source, work, FOLDER / f"{name}.tar.xz")


if __name__ == "__main__":
    source, name = sys.argv[1:]
    with tempfile.TemporaryDirectory() as temporary:
        record_overfit(Path(source).resolve(), name, Path(temporary))
