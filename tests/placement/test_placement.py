"""Device placement, checked by running tests on a simulated GPU.

By hand: ``python -m tests.support.simulated_gpu tests/placement/on_gpu.py``, with any arguments
of pytest.
"""

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
import torch

from tests.support.processes import ROOT


@pytest.fixture
def simulated_gpu(tmp_path: Path) -> Callable[..., None]:
    """Runs pytest in a process with a simulated GPU, and fails if it does."""
    if torch.cuda.is_available():
        pytest.skip("the other tests use this machine's real GPU")

    def run(*words: str) -> None:
        command = [
            sys.executable,
            "-m",
            "tests.support.simulated_gpu",
            f"--basetemp={tmp_path}/inner",
        ]
        done = subprocess.run([*command, *words], cwd=ROOT, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr

    return run


@pytest.mark.timeout(900)
def test_stages_and_the_doctors_checks_keep_their_tensors_on_the_right_device(simulated_gpu):
    engine = ("test_engine.py", "test_segments_activation_checkpointing.py")
    own = ("tests/placement/on_gpu.py", "tests/placement/commands_on_gpu.py")
    simulated_gpu(*own, *(f"tests/pvvae/engine/{name}" for name in engine))


@pytest.mark.matrix
def test_the_demo_the_tables_and_more_peers_keep_their_tensors_on_the_right_device(simulated_gpu):
    simulated_gpu("tests/placement/commands_on_gpu.py", "-m", "matrix")
