"""A process that starts without a launcher, in an image that sets some of its variables."""

import os
import subprocess
import sys

from pvvae.accelerator import VISIBLE


def test_a_rank_without_a_world_size_is_a_single_process():
    """Pyxis sets it so in NVIDIA's PyTorch images."""
    program = (
        "from pvvae import distributed, engine; engine.start(); print(distributed.world_size())"
    )
    variables = os.environ | {"RANK": "0", "LOCAL_RANK": "0", VISIBLE: ""}
    variables.pop("WORLD_SIZE", None)
    said = subprocess.check_output([sys.executable, "-c", program], env=variables, text=True)
    assert said.split()[-1] == "1"
