"""Hand-written CPU kernels against the plain formulas, which float64 always takes."""

import copy

import pytest
import torch
from torch import nn
from torch.profiler import ProfilerActivity, profile

from arch import cnn
from arch.cnn import Downsample
from arch.lapped.blocks import ConvBlock
from arch.lapped.transform import PATCH, deblock
from arch.layers import causal_conv, linear
from arch.layers.causal_conv import CausalConv3d
from arch.layers.linear import Linear
from arch.layers.patches import from_patches, to_patches
from arch.layers.rms_norm import ChannelRMSNorm


class Function(nn.Module):
    def __init__(self, function):
        super().__init__()
        self.forward = function


def derivatives(layer, x, *, second):
    inputs = [x.requires_grad_(), *layer.parameters()]
    out = layer(x)
    first = torch.autograd.grad(out.sin().sum(), inputs, create_graph=second)
    if not second:
        return [out, *first]
    return torch.autograd.grad(sum(g.sin().sum() for g in first), inputs, materialize_grads=True)


def check(layer, shape, *, second=False, scale=0.2):
    torch.manual_seed(0)
    for parameter in layer.parameters():
        nn.init.normal_(parameter, std=scale)
    x = torch.randn(shape)
    exact = derivatives(copy.deepcopy(layer).double(), x.double(), second=second)
    for found, expected in zip(derivatives(layer, x, second=second), exact, strict=True):
        assert (found - expected).abs().max() <= 2e-4 * expected.abs().max()


def operators(layer, shape):
    with profile(activities=[ProfilerActivity.CPU]) as profiler:
        layer(torch.zeros(shape))
    return {event.name for event in profiler.events()}


LAYERS = {
    "norm": (lambda: ChannelRMSNorm(6), (2, 6, 3, 4, 5)),
    "block": (lambda: ConvBlock(torch.ones(6), expansion=2, temporal=True), (2, 3, 4, 5, 6)),
    "one group": (lambda: ConvBlock(torch.ones(6), expansion=1, temporal=True), (1, 1, 2, 2, 6)),
    "deblock": (lambda: Function(deblock), (2, 3, 16, 12)),
    "to patches": (lambda: Function(lambda x: to_patches(x, PATCH)), (2, 3, 5, 8, 12)),
    "from patches": (lambda: Function(lambda x: from_patches(x, PATCH)), (2, 2, 1, 3, 192)),
    "shortcut": (lambda: Downsample(3, 8, factor=(2, 2, 2), order="q p r"), (2, 3, 3, 4, 6)),
    "conv": (lambda: CausalConv3d(5, 64), (2, 5, 3, 3, 4)),
    "strided conv": (lambda: CausalConv3d(5, 64, stride=(2, 2, 2)), (2, 5, 5, 4, 6)),
    "conv of an image": (lambda: CausalConv3d(5, 64, stride=(1, 2, 2)), (2, 5, 1, 4, 6)),
}


@pytest.mark.parametrize("second", [False, True], ids=["first", "second"])
@pytest.mark.parametrize("name", LAYERS)
def test_values_and_derivatives_are_those_of_the_formula(name, second, monkeypatch):
    monkeypatch.setattr(causal_conv, "LARGE_KERNEL", 5 * 64 * 27)
    build, shape = LAYERS[name]
    check(build(), shape, second=second)


def test_the_repeated_first_frame_collects_the_gradients_of_its_copies():
    x = torch.randn(2, 3, 3, 2, 2, dtype=torch.float64, requires_grad=True)
    layer = CausalConv3d(3, 2).double()
    nn.init.normal_(layer.weight)
    assert torch.autograd.gradcheck(layer, [x], fast_mode=True)
    assert torch.autograd.gradgradcheck(layer, [x], fast_mode=True)


@torch.no_grad()
def test_the_shortcut_as_a_product_is_the_average(monkeypatch):
    monkeypatch.setattr(causal_conv, "COLUMN_VALUES", 1)
    monkeypatch.setattr(cnn, "LARGE", 0)
    build, shape = LAYERS["shortcut"]
    layer, x = build(), torch.randn(shape)
    assert "aten::scatter_" in operators(layer, shape)
    torch.testing.assert_close(layer(x), layer.double()(x.double()).float())


def test_a_large_kernel_is_unfolded_on_few_positions_only():
    layer = CausalConv3d(256, 256)
    assert "aten::convolution" not in operators(layer, (1, 256, 2, 4, 4))
    assert not causal_conv.unfolding_pays(torch.zeros(1), layer.weight, positions=5 * 16 * 16)


@pytest.mark.parametrize("vendor", ["AuthenticAMD", "GenuineIntel"])
def test_only_amd_processors_multiply_by_onednn(vendor, monkeypatch):
    monkeypatch.setattr(linear, "processor", lambda: {"vendor_id": vendor})
    for layer, shape in (
        (Linear(1024, 1024), (128, 1024)),
        (CausalConv3d(256, 256), (1, 256, 5, 4, 4)),
    ):
        assert ("mkldnn::_linear_pointwise" in operators(layer, shape)) == ("AMD" in vendor)
        check(layer, shape, scale=0.02)
