"""The bytes that attention copies around its kernel, and the gradients that pass through them."""

import random

import pytest
import torch
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

from arch.layers.attention import Interval, IntervalMask, PrefixMask, attention, kernels
from arch.layers.attention.kernels import PackedKernel, TorchKernel
from tests.arch.layers.attention.masks import by_hand

TOKENS = 12


class Textbook(PackedKernel):
    def obstacle(self, call):
        return None

    def plain(self, q, k, v):
        q, k, v = (part.transpose(1, 2) for part in (q, k, v))
        return by_hand(q, k, v, torch.tensor(True)).transpose(1, 2)

    def packed(self, q, k, v, *, queries, keys):
        parts = zip(q.split(queries), k.split(keys), v.split(keys), strict=True)
        return torch.cat([self.plain(*(x[None] for x in part))[0] for part in parts])


class Written(TorchDispatchMode):
    """Counts the bytes of all results that are not views."""

    bytes = 0

    def __torch_dispatch__(self, operator, types, args=(), kwargs=None):
        result = operator(*args, **(kwargs or {}))
        if not operator.is_view:
            self.bytes += sum(x.nbytes for x in tree_leaves(result) if torch.is_tensor(x))
        return result


def in_one_sequence(clip):
    return lambda clips: (1, IntervalMask.packed([clip] * clips))


BATCHES = {
    "observed": lambda n: (n, PrefixMask.of(torch.tensor([4, 8] * (n // 2)), keys=TOKENS)),
    "own frame": lambda n: (n, IntervalMask.block_causal(3, size=4, window=1)),
    "causal": lambda n: (n, IntervalMask.block_causal(3, size=4, window=None)),
    "packed": in_one_sequence(IntervalMask((Interval(TOKENS, 0, 8),), TOKENS)),
    "packed causal": in_one_sequence(IntervalMask.block_causal(3, size=4, window=2)),
}
KERNELS = pytest.mark.parametrize("kernel", [Textbook(), TorchKernel()], ids=["packed", "torch"])


def inputs(batch, queries, keys):
    generator = torch.Generator().manual_seed(0)
    return [
        torch.randn(batch, 2, n, 8, generator=generator, dtype=torch.float64).requires_grad_()
        for n in (queries, keys, keys)
    ]


def with_gradients(out, parts):
    return out, *torch.autograd.grad(out.square().sum(), parts)


def written(kernel, batch, mask, keys):
    parts = inputs(batch, keys, keys)
    with Written() as counter:
        with_gradients(kernel(*parts, mask), parts)
    return counter.bytes


@KERNELS
@pytest.mark.parametrize("name", BATCHES)
def test_every_further_clip_costs_the_same_bytes(kernel, name):
    few, more, most = (
        written(kernel, batch, mask, mask.keys) for batch, mask in map(BATCHES[name], (4, 8, 32))
    )
    assert most - more == 6 * (more - few) > 0


def test_a_batch_that_is_too_large_for_one_call_is_copied_once(monkeypatch):
    monkeypatch.setattr(kernels, "SEQUENCES", 2)

    def in_batches(q, k, v, mask):
        return kernels.in_batches(Textbook(), q, k, v, mask)

    few, more, most = (written(in_batches, batch, None, TOKENS) for batch in (4, 8, 32))
    assert most - more == 6 * (more - few) > 0


@pytest.mark.parametrize(
    "mask",
    [
        IntervalMask.block_causal(1, size=TOKENS, window=None),
        PrefixMask.of(torch.full((4,), TOKENS), keys=TOKENS),
    ],
    ids=["a causal image", "nothing dropped"],
)
def test_a_mask_that_hides_nothing_costs_nothing(mask):
    assert written(Textbook(), 4, mask, TOKENS) == written(Textbook(), 4, None, TOKENS)


def test_a_causal_image_gets_the_kernel_of_unmasked_attention(monkeypatch):
    masks = []
    monkeypatch.setattr(kernels, "choose", lambda *given: (masks.append(given[2]) or "sdpa", ""))
    attention(*inputs(1, 4, 4), mask=IntervalMask.block_causal(1, size=4, window=None))
    assert masks == [None]


def random_mask(chance):
    """Runs that overlap, touch or leave gaps, and are sometimes out of order."""
    runs, begin = [], 0
    for _ in range(chance.randint(1, 5)):
        begin += chance.randint(0, 4)
        runs.append(Interval(chance.randint(1, 3), begin, begin + chance.randint(1, 4)))
    if chance.random() < 0.2:
        chance.shuffle(runs)
    return IntervalMask(tuple(runs), max(run.end for run in runs) + chance.randint(0, 2))


@KERNELS
def test_values_and_gradients_are_those_of_the_dense_mask(kernel):
    chance = random.Random(0)
    masks = [(2, random_mask(chance)) for _ in range(100)]
    for batch, mask in [*masks, *(make(4) for make in BATCHES.values())]:
        is_prefix = isinstance(mask, PrefixMask)
        begin, end = (x[:, None, :, None] for x in mask.bounds(TOKENS if is_prefix else "cpu"))
        parts, key = inputs(batch, begin.shape[2], mask.keys), torch.arange(mask.keys)
        expected = with_gradients(by_hand(*parts, (begin <= key) & (key < end)), parts)
        found = with_gradients(kernel(*parts, mask), parts)
        torch.testing.assert_close(found, expected, rtol=0, atol=1e-12)


@pytest.mark.parametrize("name", ["observed", "own frame", "packed"])
def test_gradients_are_exactly_those_of_a_slice_for_each_sequence(name, monkeypatch):
    batch, mask = BATCHES[name](4)
    parts = inputs(batch, mask.keys, mask.keys)
    found = with_gradients(Textbook()(*parts, mask), parts)

    def sliced(mask, x):
        return torch.cat([x[run.begin : run.end] for run in mask.runs])

    monkeypatch.setattr(IntervalMask, "without_hidden", sliced)
    assert all(
        map(torch.equal, found, with_gradients(Textbook()(*parts, mask), parts), strict=True)
    )


@pytest.mark.parametrize("name", ["causal", "packed"])
def test_the_views_compile_as_one_graph(name):
    batch, mask = BATCHES[name](2)
    parts = inputs(batch, mask.keys, mask.keys)

    def attend(q, k, v):
        return attention(q, k, v, mask=mask) + Textbook()(q, k, v, mask)

    compiled = torch.compile(attend, backend="eager", fullgraph=True, dynamic=False)
    assert torch.equal(compiled(*parts), attend(*parts))
