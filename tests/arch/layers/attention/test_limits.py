"""What keeps attention within the limits of GPU kernels."""

from functools import partial
from unittest import mock

import pytest
import torch
import torch.nn.functional as F

from arch.layers.attention import IntervalMask, attention, kernels
from arch.layers.attention.kernels import KERNELS, short_attention
from tests.arch.layers.attention.masks import MASKS, by_hand, dense, qkv


@pytest.mark.parametrize("dtype", [torch.float64, torch.bfloat16])
@pytest.mark.parametrize("compiled", [False, True])
def test_short_attention_has_the_values_and_gradients_of_sdpa(dtype, compiled):
    torch.manual_seed(0)
    *inputs, pull = (torch.randn(2, 3, 5, 8, dtype=dtype, requires_grad=True) for _ in range(4))
    attend = torch.compile(short_attention, backend="eager", fullgraph=True, disable=not compiled)
    exact = F.scaled_dot_product_attention(*(part.double() for part in inputs)).to(dtype)
    results = [(out, *torch.autograd.grad(out, inputs, pull)) for out in (attend(*inputs), exact)]
    torch.testing.assert_close(*results)


@pytest.mark.parametrize("name", MASKS)
def test_a_split_batch_gives_the_same_values(name, monkeypatch):
    monkeypatch.setattr(kernels, "SEQUENCES", 1)
    q, k, v = qkv(name)
    kernel = mock.Mock(wraps=KERNELS["sdpa"])
    out = kernels.in_batches(kernel, q, k, v, MASKS[name])
    assert kernel.call_count == len(q) > 1
    torch.testing.assert_close(out, by_hand(q, k, v, dense(name)))


@pytest.mark.parametrize(("heads", "limit"), [(1, 65_535), (16, 2**31 // (16 * 128 * 96))])
def test_a_batch_fits_the_grid_and_the_padded_scratch_buffer(heads, limit):
    assert kernels.batch_limit(torch.empty(1, heads, 17, 72), None) == limit


def test_cudnn_computes_no_gradients_for_64_keys_modulo_128(monkeypatch):
    allowed = {}

    def watched(q, k, v):
        allowed[k.shape[2]] = torch.backends.cuda.cudnn_sdp_enabled()
        return q

    monkeypatch.setattr(F, "scaled_dot_product_attention", watched)
    attention(*torch.zeros(3, 1, 1, 576, 8, requires_grad=True))
    mask = IntervalMask.block_causal(3, size=64, window=None)
    attention(*torch.zeros(3, 1, 1, 192, 8, requires_grad=True), mask=mask)
    attention(*torch.zeros(3, 1, 1, 320, 8))
    assert allowed == {576: False, 64: False, 128: True, 192: False, 320: True}


def test_flash_attention_follows_torchs_deterministic_switch(monkeypatch):
    package, q = mock.Mock(), torch.zeros(4, 1, 8)
    monkeypatch.setattr(kernels, "loaded", lambda name: package)
    monkeypatch.setattr(torch, "are_deterministic_algorithms_enabled", lambda: True)
    kernels.FLASH2.plain(q, q, q)
    kernels.FLASH4.packed(q, q, q, queries=[4], keys=[4])
    assert [call.kwargs["deterministic"] for call in package.mock_calls] == [True, True]


def test_flex_is_compiled_for_more_than_eight_shapes(monkeypatch):
    backend = mock.Mock(side_effect=lambda graph, inputs: graph)
    counting = partial(torch.compile, backend=lambda graph, inputs: backend(graph, inputs))
    monkeypatch.setattr(torch, "compile", counting)
    monkeypatch.setattr(kernels.loaded(kernels.FLEX), "flex_attention", lambda x: x + 1)
    with torch._dynamo.config.patch(recompile_limit=8):
        kernel = kernels._compiled.__wrapped__()
        for size in range(2, 12):
            kernel(torch.zeros(size))
    assert backend.call_count == 10


def test_a_folder_that_only_holds_a_subpackage_is_not_a_kernel(tmp_path, monkeypatch):
    (tmp_path / "only_version_4/cute").mkdir(parents=True)
    (tmp_path / "only_version_4/cute/__init__.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    assert kernels.importable("only_version_4.cute")
    assert not kernels.importable("only_version_4")
