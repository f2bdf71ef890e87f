"""The method in a plain PyTorch loop around diffusers' Wan VAE."""

import subprocess
import sys

import pytest
import torch

from arch.interop.packages import class_of_diffusers
from pvvae.autoencoder import Autoencoder
from pvvae.errors import ConfigError
from pvvae.vae.predictive_loss import PredictiveLoss
from tests.support.objective_plugins import OWN_LOOP
from tests.support.processes import ROOT

SMALL = {"base_dim": 4, "z_dim": 4, "num_res_blocks": 1}
WAN22 = {"is_residual": True, "in_channels": 12, "out_channels": 12, "patch_size": 2}
PROGRAM = f"""
import sys, torch
from arch.interop.packages import class_of_diffusers
torch.manual_seed(0)
vae = class_of_diffusers("AutoencoderKLWan")(**{SMALL})
before = [p.clone() for p in vae.parameters()]
loader = torch.rand(4, 1, 3, 9, 16, 16)
{OWN_LOOP}
assert list(terms) == ["mse", "diff", "lpips", "kl"] and loss.isfinite()
assert objective.model.pad.any()
assert not torch.equal(before[0], next(vae.parameters()))
assert "deepspeed" not in sys.modules
"""


def wan(**sizes):
    return class_of_diffusers("AutoencoderKLWan")(**SMALL, **sizes)


def test_the_manuals_loop_trains_without_deepspeed():
    assert len(OWN_LOOP.splitlines()) <= 10
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=ROOT, check=True)


@pytest.mark.parametrize("sizes", [{}, WAN22], ids=["2.1", "2.2"])
def test_the_loss_is_equation_1_with_or_without_a_gradient(sizes):
    objective = PredictiveLoss(wan(**sizes), weight_lpips=0, masking={"name": "tubes"})
    x = torch.rand(1, 3, 5, 32, 32)
    torch.manual_seed(0)
    loss, terms = objective(x)
    torch.testing.assert_close(loss, 10 * (terms["mse"] + terms["diff"]) + 1e-5 * terms["kl"])
    loss.backward()
    assert all(p.grad is not None for p in objective.parameters())
    torch.manual_seed(0)
    with torch.no_grad():
        torch.testing.assert_close(objective(x)[0], loss)


def test_bad_arguments_are_refused():
    with pytest.raises(ConfigError, match="Linear is not supported"):
        PredictiveLoss(torch.nn.Linear(1, 1))
    with pytest.raises(ConfigError, match="weight_gan"):
        PredictiveLoss(wan(), weight_gan=1)
    objective = PredictiveLoss(wan(), weight_lpips=0)
    for shape, message in [((1, 3, 6, 16, 16), "5, 9"), ((1, 5, 3, 16, 16), "B, 3, T")]:
        with pytest.raises(ConfigError, match=message):
            objective(torch.rand(shape))


def test_a_bundled_backbone_learns_once_it_has_the_type_of_the_clips():
    backbone = (
        Autoencoder.from_pretrained("box:lapped_cnn").half().backbone.train().requires_grad_()
    )
    clips = torch.rand(1, 3, 9, 32, 32)
    with pytest.raises(ConfigError, match=r"weights are torch.float16; .* vae.float"):
        PredictiveLoss(backbone, weight_lpips=0)(clips)
    loss, _ = PredictiveLoss(backbone.float(), weight_lpips=0)(clips)
    loss.backward()
    assert any(p.grad is not None and p.grad.any() for p in backbone.encoder.parameters())
