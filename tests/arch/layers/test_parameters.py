import subprocess
import sys

import torch

from arch.layers.parameters import normal_
from tests.support.processes import ROOT


def test_it_is_torchs_own_draw() -> None:
    torch.manual_seed(0)
    wanted = torch.empty(3, 4).normal_(std=0.5)
    torch.manual_seed(0)
    weight = torch.zeros(3, 4)
    normal_(weight, std=0.5)
    assert torch.equal(weight, wanted)


def test_a_network_on_the_meta_device_does_without_torchs_compiler() -> None:
    code = """
import sys, torch
from tests.support import tiny
with torch.device("meta"):
    for config in (*tiny.backbone_configs(), tiny.denoiser_config(), tiny.discriminator_config()):
        config.build()
assert "torch._dynamo" not in sys.modules
"""
    subprocess.run([sys.executable, "-c", code], check=True, cwd=ROOT)
