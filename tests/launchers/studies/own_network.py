"""The manual's example network, and the runs that a comparison has trained."""

import re
from pathlib import Path

from tests.support.processes import ROOT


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
