"""After the set-up, diffusers imports without any of the project's code."""

import importlib.util
import os
import shutil
import subprocess
import sys
from pathlib import Path

from tests.support.processes import ROOT
from tools.repair_torchvision import DECLARATIONS


def test_the_tutorials_import_works_with_a_repaired_torchvision(tmp_path):
    installed = Path(importlib.util.find_spec("torchvision").origin).parent
    shutil.copytree(installed, tmp_path / "torchvision")
    (tmp_path / "torchvision.libs").symlink_to(installed.with_suffix(".libs"))
    extension = tmp_path / "torchvision/extension.py"
    extension.write_text(extension.read_text().replace(DECLARATIONS, ""))
    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    tutorial = ["-c", "from diffusers import AutoencoderKLWan, WanPipeline"]
    for words in ([ROOT / "tools/repair_torchvision.py"], tutorial):
        done = subprocess.run([sys.executable, *words], env=environment, capture_output=True)
        assert done.returncode == 0, done.stderr.decode()
