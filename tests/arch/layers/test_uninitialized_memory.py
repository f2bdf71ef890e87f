"""Gradients do not depend on what freshly allocated memory holds."""

import ctypes

import pytest
import torch

from arch.layers.causal_conv import CausalUpsampleConv3d

M_PERTURB = -6


@pytest.fixture
def _dirty_memory():
    """glibc fills new allocations with 0xFE, which as a float is about -1.7e38."""
    mallopt = ctypes.CDLL(None).mallopt
    mallopt(M_PERTURB, 1)
    yield
    mallopt(M_PERTURB, 0)


@pytest.mark.usefixtures("_dirty_memory")
@pytest.mark.parametrize("time", [False, True])
def test_the_bf16_weight_gradient_of_upsampling_is_that_of_float32(time):
    torch.manual_seed(0)
    layer, x = CausalUpsampleConv3d(32, 32, time=time), torch.randn(1, 2, 2, 2, 32).movedim(4, 1)
    (exact,) = torch.autograd.grad(layer(x).square().mean(), layer.weight)
    (found,) = torch.autograd.grad(layer.bfloat16()(x.bfloat16()).square().mean(), layer.weight)
    torch.testing.assert_close(found.float(), exact, rtol=0, atol=0.05 * float(exact.abs().max()))
