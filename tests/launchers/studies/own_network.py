"""The manual's example network, a short comparison, and the runs that it has trained."""

import re
from pathlib import Path

from tests.support.processes import ROOT, run_python
from tests.support.tiny import CONFIGS

STUDY = CONFIGS / "studies/backbones.yaml"
SHORT = (
    *("size=tiny", "seeds=[0]", "--pilot", "height=32", "width=32", "num=2", "held_out.clips=2"),
    *("held_out.height=32", "held_out.width=32", "objective.weight_lpips=0", "steps=4"),
    "images.data.buckets=[{frames: 1, height: 32, width: 32, batch: 2}]",
    "vae.data.buckets=[{frames: 17, height: 32, width: 32, batch: 1}]",
    *("optimizer.warmup=1", "loop.log_every=1", "discriminator=null", "fvd_side=32"),
    *("artefact_clips=0", "objective.weight_gan=0", "loop.on_collapse=ignore"),
)
IN_ONE_PROCESS = """
import sys, pytest
from launchers import cli
from pvvae.engine import start
from tests.launchers.studies.in_process import run_in_this_process
from tests.pvvae.metrics.small_i3d import small_i3d
run_in_this_process(pytest.MonkeyPatch())
start()
with small_i3d():
    sys.exit(cli.main(sys.argv[1:]))
"""


def study(*words, status=0):
    """Run the command in a new process, which imports the plugin as it is now."""
    words = ["-c", IN_ONE_PROCESS, *map(str, words)]
    ended = run_python(words, folder=Path.cwd(), env={"OMP_NUM_THREADS": "1"})
    assert ended.returncode == status, ended.stdout + ended.stderr
    return ended.stdout + ended.stderr


def block(page, heading, language):
    """The first block of code under a heading of the manual."""
    text = (ROOT / "docs" / page).read_text().partition(f"# {heading}\n")[2]
    return re.search(rf"```{language}\n(.*?)```", text, re.S)[1]


def write_example(folder):
    (folder / "unet.py").write_text(block("api.md", "Add a network", "python"))
    (folder / "mine.yaml").write_text(block("comparing.md", "Compare architectures", "yaml"))


def edit(path, old, new):
    text = Path(path).read_text()
    assert old in text
    Path(path).write_text(text.replace(old, new))


def written(folder):
    return {path: path.stat().st_mtime_ns for path in folder.glob("runs/*/*/metrics.jsonl")}
