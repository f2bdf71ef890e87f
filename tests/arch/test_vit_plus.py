"""Spatial windows equal a dense mask, and the head of cells leaves no seams."""

import random
from dataclasses import replace

import pytest
import torch
import torch.nn.functional as F
from torch.utils.flop_counter import FlopCounterMode

from arch.layers import trunk
from arch.layers.cell_head import BlendedSquares
from pvvae.autoencoder import Autoencoder
from tests.arch.contract import CONTRACT, awake, clip
from tests.arch.small_vit import shipped, small


def seen_along(length, size):
    """Which tokens of a row each one sees, written out from the definition."""
    seen, side = torch.zeros(length, length, dtype=torch.bool), max(size // 2, 1)
    for query in range(length):
        first = max(min(query // side * side - (size - side) // 2, length - size), 0)
        seen[query, first : first + size] = True
    return seen


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("kind", ["full", "withheld", "causal"])
def test_windows_equal_a_dense_mask_with_their_gradients(kind, seed, monkeypatch):
    draw = random.Random(seed)
    h, w, size = draw.randint(1, 8), draw.randint(6, 9), (draw.randint(1, 5), draw.randint(1, 5))
    causal = {"attention": "block_causal", "window": 2} if kind == "causal" else {}
    stack = awake(small(patch=(1, 4, 4), **causal)).encoder.trunk.double()
    x = torch.randn(2, 3, h, w, 32, dtype=torch.float64, requires_grad=True)
    observed = torch.tensor([1, 2]) if kind == "withheld" else None
    frames = torch.ones(2, 1, 3, 3, dtype=torch.bool)
    if causal:
        frames = frames.tril().triu(-1)
    if observed is not None:
        frames = frames & (torch.arange(3) < observed.view(2, 1, 1, 1))
    dense = torch.kron(frames, torch.kron(seen_along(h, size[0]), seen_along(w, size[1])))

    def results(window):
        stack.spatial_window = window
        y = stack(x, observed)
        return y, *torch.autograd.grad(y.sin().sum(), [x, *stack.parameters()])

    windowed = results(size)
    monkeypatch.setattr(
        trunk, "attention", lambda q, k, v, **_: F.scaled_dot_product_attention(q, k, v, dense)
    )
    torch.testing.assert_close(windowed, results(None), rtol=1e-9, atol=1e-10)


@pytest.mark.parametrize("attention", ["full", "block_causal"])
@pytest.mark.parametrize("promise", CONTRACT, ids=lambda promise: promise.__name__)
def test_the_contract_holds_on_frames_larger_than_a_window(promise, attention):
    promise(small(patch=(4, 8, 8), spatial_window=(8, 16), head="cells", attention=attention))


@torch.no_grad()
def test_streaming_and_packing_keep_overlapping_windows():
    vae = awake(small(patch=(4, 4, 4), spatial_window=16, head="cells", attention="block_causal"))
    x = clip(vae, 3, cells=(5, 7))
    z = vae.encode(x).mean
    first, past = vae.decoder.stream(z[:, :, :1])
    rest, _ = vae.decoder.stream(z[:, :, 1:], past)
    torch.testing.assert_close(torch.cat([first, rest], dim=2), vae.decode(z))
    torch.testing.assert_close(vae.encode_packed([clip(vae, 1), x])[1].mean, z)


@pytest.mark.parametrize("side", [1, 2, 4])
def test_the_squares_blend_to_one_everywhere(side):
    head = BlendedSquares(1, frames=4, side=side)
    torch.nn.init.ones_(head.weight)
    torch.testing.assert_close(head(torch.ones(1, 2, 1, 3, 1)), torch.ones(1, 3, 5, side, 3 * side))


def test_at_full_size_the_head_is_cheap_and_full_hd_is_affordable():
    def tflop(config, *frame):
        with torch.device("meta"), torch.no_grad(), FlopCounterMode(display=False) as counter:
            vae = config.build()
            vae.decode(vae.encode(torch.empty(1, 3, 17, *frame)).mean)
        return counter.get_total_flops() / 1e12

    plus = shipped("vit_plus/backbone.yaml")
    share = tflop(plus, 256, 256) / tflop(replace(plus, head="linear"), 256, 256) - 1
    assert (round(100 * share, 1), round(tflop(plus, 1088, 1920))) == (0.7, 111)


def test_a_window_must_be_whole_patches():
    with pytest.raises(ValueError, match="spatial_window: must be a multiple of the patch, 16"):
        small(spatial_window=24)


@torch.no_grad()
def test_a_trained_model_takes_windows_and_keeps_them_when_it_is_saved(tmp_path):
    vae = Autoencoder.from_pretrained("box:balls")
    small_frames, large = clip(vae.backbone, 2), clip(vae.backbone, 2, cells=(2, 6))
    vae.disable_tiling()
    before = [vae(x).sample for x in (small_frames, large)]
    vae.enable_windows()
    assert torch.equal(vae(small_frames).sample, before[0])
    assert not torch.allclose(vae(large).sample, before[1], atol=0.01)
    vae.save_pretrained(tmp_path)
    assert torch.equal(Autoencoder.from_pretrained(tmp_path)(large).sample, vae(large).sample)


@pytest.mark.parametrize("autocast", [False, True])
def test_the_heads_gradient_in_bf16_is_that_of_fp32(autocast):
    torch.manual_seed(0)
    head = BlendedSquares(64, frames=4, side=4)
    cells, weights = torch.randn(2, 5, 12, 12, 64), torch.randn(2, 3, 17, 48, 48)
    [exact] = torch.autograd.grad(head(cells.requires_grad_()), cells, weights)
    with torch.autocast("cpu", enabled=autocast):
        pixels = (head if autocast else head.bfloat16())(cells.bfloat16())
    [found] = torch.autograd.grad(pixels.float(), cells, weights)
    assert (found - exact).norm() < 0.02 * exact.norm()
