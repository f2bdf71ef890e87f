"""Latte's attention to text."""

from dataclasses import replace

import pytest
import torch
import torch.nn.functional as F

from arch.interface import Text
from arch.layers.attention import PrefixMask
from arch.layers.attention.kernels import KERNELS, TorchKernel
from arch.layers.conditioning import TextAttention
from tests.support.tiny import denoiser_config

CONFIG = replace(denoiser_config(), num_classes=0, width=16, text_width=6)
TIME = torch.tensor([0.3, 0.6, 0.9])


def awake(network):
    with torch.no_grad():
        for parameter in network.parameters():
            parameter.add_(0.1 * torch.randn_like(parameter))
    return network


@pytest.fixture
def case():
    torch.manual_seed(0)
    x = torch.randn(3, CONFIG.latent_channels, 3, 2, 2)
    return awake(CONFIG.build()), x, Text(torch.randn(3, 4, 6), torch.tensor([2, 4, 0]))


def test_padding_and_other_captions_change_nothing(case):
    network, x, text = case
    found = network(x, TIME, None, text)
    tokens = text.tokens.clone()
    tokens[0, 2:], tokens[1], tokens[2] = torch.nan, -tokens[1], torch.inf
    other = network(x, TIME, None, Text(tokens, torch.tensor([2, 1, 0])))
    assert torch.equal(other[[0, 2]], found[[0, 2]]) and not torch.allclose(other[1], found[1])
    alone = network(x[:1], TIME[:1], None, Text(text.tokens[:1, :2], text.lengths[:1]))
    torch.testing.assert_close(alone, found[:1])


def test_no_text_is_the_empty_caption(case):
    network, x, text = case
    torch.testing.assert_close(network(x, TIME)[2], network(x, TIME, None, text)[2])


def test_every_parameter_takes_part_even_if_all_captions_are_empty(case):
    network, x, text = case
    network(x, TIME, None, text._replace(lengths=0 * text.lengths)).sum().backward()
    assert all(parameter.grad.isfinite().all() for parameter in network.parameters())


def test_the_attention_is_that_of_the_formula():
    layer = awake(TextAttention(8, heads=2))
    x, text = torch.randn(1, 2, 3, 8), torch.randn(1, 5, 8)
    q = layer.query(F.layer_norm(x, (8,))).view(6, 2, 4)
    k, v = layer.key_value(text[0, :3]).view(3, 2, 2, 4).unbind(1)
    weights = (torch.einsum("nhd,mhd->nhm", q, k) / 2).softmax(dim=-1)
    expected = layer.out(torch.einsum("nhm,mhd->nhd", weights, v).reshape(x.shape))
    found = layer(x, text, PrefixMask.of(torch.tensor([3]), keys=5))
    torch.testing.assert_close(found, expected)


def test_captions_never_reach_a_packed_kernel(case, monkeypatch):
    masks = []

    class Packed(TorchKernel):
        def __call__(self, q, k, v, mask):
            masks.append(mask)
            return super().__call__(q, k, v, mask)

    monkeypatch.setitem(KERNELS, "flash-attn", Packed())
    _, x, text = case
    replace(CONFIG, attention_backend="flash-attn").build()(x, TIME, None, text)
    assert set(masks) == {None}


def test_a_latte_without_text_has_no_new_weights_and_refuses_text(case):
    _, x, text = case
    plain = replace(CONFIG, text_width=0).build()
    assert not [name for name in plain.state_dict() if "text" in name]
    with pytest.raises(ValueError, match="give no text"):
        plain(x, TIME, None, text)
