"""Blocks of the full-size networks, and attention, compile for sm_90 without a graph break."""

import pytest
import torch
from torch.utils._pytree import tree_leaves, tree_map_only

from arch.layers.attention import PrefixMask, attention, kernels
from launchers.doctor.attention import TOKENS
from launchers.gpu_checks.kernels import CHUNK, GROUP, masks
from tests.fake_gpu.device import FAKE, is_installed, move, on_device
from tests.fake_gpu.full_size import one_for_each_architecture, planned
from tests.fake_gpu.inductor import compiler

HOPPER = is_installed("flash-attn-4")


def first_blocks(name):
    """The first segment of each class, with what a training step calls it with."""
    stage = planned(name)
    rehearsal, calls = stage.rehearsals["none"](), {}  # the engine recomputes outside the graph
    for segment in rehearsal.networks[0].segments:
        segment.register_forward_pre_hook(
            lambda block, *given: calls.setdefault(type(block), (block, *given)) and None,
            with_kwargs=True,
        )
    for phase in rehearsal.phases(stage.buckets[0]):
        if phase == "forward":
            return list(calls.values())


def differentiate(function, backend, *arguments, **options):
    with FAKE:
        out = torch.compile(function, backend=backend, dynamic=False)(*arguments, **options)
        sum(x.sum() for x in tree_leaves(out)).backward()


def assert_built(backend):
    assert backend.breaks == []
    assert backend.graphs == 2
    assert backend.kernels and all(".target sm_90" in ptx for ptx in backend.kernels.values())


def tokens_and_mask(name):
    mask = masks("cpu")[name]
    if isinstance(mask, PrefixMask):
        mask = PrefixMask(on_device(mask.seen), on_device(mask.dense))
    x = torch.empty(2, 3, TOKENS, 72, device="meta", dtype=torch.bfloat16, requires_grad=True)
    return on_device(x), mask


def flex_through(backend, name, monkeypatch):
    """Uncompiled attention by flex, which compiles its own kernel."""
    flex = kernels.loaded(kernels.FLEX).flex_attention
    kernel = torch.compile(flex, backend=backend, dynamic=False)
    monkeypatch.setattr(kernels, "_compiled", lambda: kernel)
    x, mask = tokens_and_mask(name)
    with FAKE:
        q = x[:, :, :GROUP] if name == CHUNK else x
        attention(q, 2 * x, 3 * x, mask=mask, backend="flex").sum().backward()


def attend(kernel, name, backend):
    x, mask = tokens_and_mask(name)
    differentiate(lambda x: attention(x, 2 * x, 3 * x, mask=mask, backend=kernel), backend, x)


@pytest.mark.parametrize("name", ["all", "observed", "block causal", "packed"])
def test_auto_takes_a_kernel_that_stays_in_the_graph(name):
    with compiler() as backend:
        attend("auto", name, backend)
        assert_built(backend)


if HOPPER:

    @pytest.mark.parametrize("name", one_for_each_architecture())
    def test_each_kind_of_block_is_one_graph(name):
        blocks = first_blocks(name)
        assert blocks
        for block, *given in blocks:
            arguments, options = tree_map_only(torch.Tensor, on_device, given)
            with compiler() as backend:
                differentiate(move(block).forward, backend, *arguments, **options)
                assert_built(backend)

    def test_flash_attn_4_by_name_runs_between_graphs_and_is_not_traced():
        with compiler() as backend:
            attend("flash-attn-4", "all", backend)
            assert backend.breaks and all("disable" in reason for reason in backend.breaks)

    def test_flex_builds_its_own_kernels():
        with compiler() as backend:
            attend("flex", "all", backend)
            assert_built(backend)
            assert any("flex_attention" in kernel for kernel in backend.kernels)

    @pytest.mark.parametrize("name", masks("cpu"))
    def test_flex_takes_every_mask_in_one_call(name, monkeypatch):
        called = []

        def recorded(graph, inputs):
            called.extend(node.target for node in graph.graph.nodes)
            return graph.forward

        torch._dynamo.reset()
        flex_through(recorded, name, monkeypatch)
        assert called.count(torch.ops.higher_order.flex_attention) == 1

else:

    def test_flash_attn_2_stays_in_the_graph():
        with compiler() as backend:
            attend("flash-attn", "all", backend)
            assert_built(backend)
