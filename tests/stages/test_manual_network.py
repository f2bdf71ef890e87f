"""The network in docs/api.md trains as it is written."""

import re

import pytest
import torch

from arch import registry
from pvvae.pretrained.runs import load_vae
from stages import program
from tests.stages.short import overrides
from tests.support.tiny import CONFIGS


@pytest.mark.usefixtures("group")
def test_the_manuals_network_trains_with_the_gan(shards, tmp_path, monkeypatch):
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    page = (CONFIGS.parent / "docs/api.md").read_text().partition("## Add a network")[2]
    code, config = re.findall(r"```\w+\n(.*?)```", page, re.DOTALL)[:2]
    (tmp_path / "unet.py").write_text(code)
    (tmp_path / "unet.yaml").write_text(config)
    short = overrides("predictive", shards, tmp_path, backbone="unet")
    words = [word for word in short if not word.startswith("init=")]
    run, settings = program.load(tmp_path / "unet.yaml", [*words, "steps=3"])
    run(settings)
    backbone, x = load_vae(tmp_path / "predictive").backbone, torch.rand(1, 3, 9, 32, 32)
    z = backbone.encode(x).mean
    assert backbone.decode(z).shape == x.shape
    torch.testing.assert_close(backbone.encode(x[:, :, :5]).mean, z[:, :, :2])
