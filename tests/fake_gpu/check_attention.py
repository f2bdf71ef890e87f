"""Each attention backend reaches the kernel that it names, with every mask and shipped head."""

import importlib

import pytest
import torch

from arch.layers.attention import IntervalMask, PrefixMask, attention
from launchers.doctor.attention import HEADS, TOKENS
from launchers.gpu_checks.kernels import CHUNK, GROUP, masks
from tests.fake_gpu.device import CUDA, is_installed, on_device

CLIPS, HEAD_COUNT = 2, 3
MASKS = masks("cpu")
HOPPER = is_installed("flash-attn-4")


def attend(backend, name, width):
    """Forward and backward pass; returns the mask."""
    mask = MASKS[name]
    if isinstance(mask, PrefixMask):  # its lengths are read, so they stay real
        mask = PrefixMask(mask.seen, on_device(mask.dense))
    lengths = GROUP if name == CHUNK else TOKENS, TOKENS, TOKENS
    q, k, v = (
        torch.empty(CLIPS, HEAD_COUNT, n, width, device=CUDA, dtype=torch.bfloat16).requires_grad_()
        for n in lengths
    )
    out = attention(q, k, v, mask=mask, backend=backend)
    out.sum().backward()
    assert (out.shape, out.dtype) == (q.shape, q.dtype)
    assert [x.grad.shape for x in (q, k, v)] == [q.shape, k.shape, v.shape]
    return mask


def is_packed(mask):
    return isinstance(mask, PrefixMask) or (mask is not None and mask.apart)


def query_counts(mask):
    """Queries of each call where every run of the mask has its own."""
    return mask.queries if isinstance(mask, IntervalMask) else [TOKENS]


def expected_queries(mask, width):
    """The shapes that flash-attn documents: tokens before heads, packed ones without a batch."""
    if is_packed(mask):
        return [(CLIPS * sum(query_counts(mask)), HEAD_COUNT, width)]
    return [(CLIPS, n, HEAD_COUNT, width) for n in query_counts(mask)]


def queries_of(device, *operators):
    return [tuple(tensors[0].shape) for name, tensors in device.calls if name in operators]


def attention_operators(device):
    words = ("attention", "flash", "softmax")
    return {name for name, _ in device.calls if any(word in name for word in words)}


@pytest.fixture
def flash4(monkeypatch):
    """The query shapes that flash-attn 4's forward and backward functions are given."""
    interface, seen = importlib.import_module("flash_attn.cute.interface"), {}
    for name in ("_flash_attn_fwd", "_flash_attn_bwd"):
        function, shapes = vars(interface)[name], seen.setdefault(name, [])

        def watched(q, *others, function=function, shapes=shapes, **options):
            shapes.append(tuple(q.shape))
            return function(q, *others, **options)

        watched.compile_cache = function.compile_cache
        monkeypatch.setattr(interface, name, watched)
    return seen


if HOPPER:

    @pytest.mark.parametrize("name", MASKS)
    @pytest.mark.parametrize("backend", ["flash-attn-4", "auto"])
    def test_flash_attn_4_takes_every_mask(backend, name, device, flash4):
        expected = expected_queries(attend(backend, name, 72), 72)
        assert flash4["_flash_attn_fwd"] == expected
        assert sorted(flash4["_flash_attn_bwd"]) == sorted(expected)
        assert attention_operators(device) == set()

    @pytest.mark.parametrize("width", HEADS)
    def test_flash_attn_4_builds_backward_kernels_that_agree_on_a_tile(width, device, monkeypatch):
        """4.0.0b36 wrote query gradients in tiles of 80 channels for heads of 72, and read 96."""
        from flash_attn.cute import interface

        compile_kernel, built = interface.cute.compile, {}

        def watched(kernel, *arguments, **options):
            built[type(kernel).__name__] = kernel
            return compile_kernel(kernel, *arguments, **options)

        monkeypatch.setattr(interface.cute, "compile", watched)
        for step in ("_flash_attn_fwd", "_flash_attn_bwd", "_bwd_postprocess_convert"):
            monkeypatch.setattr(vars(interface)[step], "compile_cache", interface.get_jit_cache())
        attend("flash-attn-4", "all", width)
        assert "FlashAttentionForwardSm90" in built
        writes, reads = (
            built["FlashAttentionBackwardSm90"],
            built["FlashAttentionBackwardPostprocess"],
        )
        assert writes.tile_hdim == reads.tile_hdim >= width

else:

    @pytest.mark.parametrize("width", HEADS)
    @pytest.mark.parametrize("name", MASKS)
    def test_flash_attn_2_takes_every_mask(name, width, device):
        mask = attend("flash-attn", name, width)
        stem = "flash_attn::_flash_attn_" + ("varlen_" if is_packed(mask) else "")
        assert attention_operators(device) == {f"{stem}forward", f"{stem}backward"}
        assert queries_of(device, f"{stem}forward") == expected_queries(mask, width)

    def test_xformers_without_mslk_is_refused_with_the_command_that_installs_it(device):
        with pytest.raises(ValueError, match=r"without mslk; run `pvvae doctor --install-kernels"):
            attend("xformers", "all", 64)

    @pytest.mark.parametrize("width", HEADS)
    @pytest.mark.parametrize("name", MASKS)
    def test_sdpa_takes_a_fused_kernel_and_cudnns_only_without_a_mask(name, width, device):
        mask = attend("sdpa", name, width)
        kernel = "efficient" if isinstance(mask, PrefixMask) else "cudnn"
        forward = f"aten::_scaled_dot_product_{kernel}_attention"
        assert attention_operators(device) == {forward, f"{forward}_backward"}
        expected = [(CLIPS, HEAD_COUNT, n, width) for n in query_counts(mask)]
        assert queries_of(device, forward) == expected
