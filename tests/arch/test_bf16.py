"""Every network option runs forward and backward in bf16, and stays close to fp32."""

import copy
from dataclasses import replace
from itertools import product
from typing import get_args

import pytest
import torch
from torch import Tensor, nn

from launchers.gpu_checks.comparing import shipped_backbone
from pvvae.model import Pad, PredictiveVAE
from pvvae.plan.counting import cast_parameters
from tests.arch.published_wan import WAN22
from tests.support.tiny import denoiser_config, discriminator_config, fragments

VIT = shipped_backbone("tiny/vit")
BACKBONES = {
    **{p.parent.name: shipped_backbone(f"tiny/{p.parent.name}") for p in fragments("backbone")},
    "vit_window": replace(VIT, attention="block_causal", window=1),
    "vit_no_window": replace(VIT, attention="block_causal", window=None),
    "vit_cosines": replace(VIT, patch_values="cosines"),
    "wan2.1": replace(WAN22, shortcuts=False, patch=1),
    "wan2.2": WAN22,
}


@pytest.fixture(autouse=True)
def seeded() -> None:
    torch.manual_seed(0)


def assert_like_fp32(network: nn.Module, x: Tensor, *more: object) -> None:
    with torch.no_grad():  # so that branches which start at zero take part
        for parameter in network.parameters():
            parameter.add_(0.02 * torch.randn_like(parameter))
    results = []
    for dtype in (torch.float32, torch.bfloat16):
        cast = cast_parameters(copy.deepcopy(network), dtype)
        out = cast(x.to(dtype), *more)
        out = (out[0] if isinstance(out, tuple) else out).float()
        out.square().mean().backward()
        gradients = [p.grad.float().flatten() for p in cast.parameters() if p.requires_grad]
        results.append((out.detach(), torch.cat(gradients)))
    for exact, rounded in zip(*results, strict=True):
        assert (rounded - exact).norm() < 0.15 * exact.norm()


@pytest.mark.parametrize(
    ("positions", "mlp", "qk_norm", "classes"),
    list(product(("sinusoids", "rope"), ("gelu", "swiglu"), (False, True), (0, 3))),
)
@pytest.mark.parametrize("times", [(2,), (2, 3)], ids=["by_clip", "by_frame"])
def test_latte(positions, mlp, qk_norm, classes, times):
    options = {"positions": positions, "mlp": mlp, "qk_norm": qk_norm, "num_classes": classes}
    config = replace(denoiser_config(), depth=2, width=32, **options)
    x, label = torch.randn(2, config.latent_channels, 3, 2, 2), torch.tensor([0, 3])
    assert_like_fp32(config.build(), x, torch.rand(times), label if classes else None)


def check_vae(name: str, pad: Pad, frames: int, dropped: int | Tensor) -> None:
    backbone = BACKBONES[name].build()
    side = 32 // backbone.stride.space
    noise = torch.randn(1, backbone.latent_channels, backbone.latent_frames(frames), side, side)
    x = torch.rand(1, 3, frames, 32, 32) * 2 - 1
    assert_like_fp32(PredictiveVAE(backbone, pad=pad), x, dropped, noise)


@pytest.mark.parametrize(("frames", "dropped"), [(1, 0), (9, torch.tensor([1]))])
@pytest.mark.parametrize("name", BACKBONES)
def test_backbones(name, frames, dropped):
    check_vae(name, "learnable", frames, dropped)


@pytest.mark.parametrize("pad", get_args(Pad))
def test_pads(pad):
    check_vae("vit", pad, 9, 1)


@pytest.mark.parametrize("name", ["patchgan2d", "patchgan3d"])
def test_discriminators(name):
    assert_like_fp32(discriminator_config(name).build(), torch.randn(1, 3, 5, 32, 32))
