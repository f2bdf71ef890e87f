"""Bytes that the operators of a full-size micro-batch read and write, counted from shapes and
strides.

Nothing is timed. ``python -m tests.fake_gpu flash4 -s tests/fake_gpu/check_traffic.py`` prints the
tables. An operator counts as one launch, and the optimizer's step is left out.
"""

import math
from collections import Counter

import pytest
import torch
from torch._prims_common import suggest_memory_format
from torch.utils._pytree import tree_leaves

from tests.fake_gpu.device import Device
from tests.fake_gpu.full_size import moved_rehearsal

COPIES = {"clone", "_to_copy", "copy_", "slice_backward", "select_backward", "(inside cuDNN)"}
FREE = ("empty", "new_empty", "_unsafe_view", "device", "unsafe_split")
LAST = {4: torch.channels_last, 5: torch.channels_last_3d}
MOST_COPIED = {"cnn/predictive.yaml": 0.065, "vit/predictive.yaml": 0.015, "cnn/latte.yaml": 0.11}
"""Largest share of the bytes that may be layout and type copies."""


def size(tensor):
    sides = (side for side, step in zip(tensor.shape, tensor.stride(), strict=True) if step)
    return math.prod(sides) * tensor.element_size()


def converted(tensors):
    """The arguments that torch copies for cuDNN, which wants all channels-last if any one is."""
    large = [x for x in tensors if x.ndim in LAST]
    others = [x for x in large if not x.is_contiguous(memory_format=LAST[x.ndim])]
    if any(suggest_memory_format(x) in LAST.values() and not x.is_contiguous() for x in large):
        return others
    return [x for x in large if not x.is_contiguous()]


class Traffic(Device):
    def __init__(self):
        super().__init__()
        self.bytes, self.launches, self.copies = Counter(), Counter(), Counter()

    def __torch_dispatch__(self, operator, types, args=(), kwargs=None):
        out = super().__torch_dispatch__(operator, types, args, kwargs)
        name = operator.name().partition("::")[2].partition(".")[0]
        if self.calls and not operator.is_view and not name.startswith(FREE):
            read = [x for x in tree_leaves(args) if isinstance(x, torch.Tensor)]
            self.add(name, read + [x for x in tree_leaves(out) if isinstance(x, torch.Tensor)])
            for tensor in converted(read) if name.startswith("convolution") else ():
                self.add("(inside cuDNN)", [tensor, tensor])
        self.calls.clear()
        return out

    def add(self, name, tensors):
        moved = sum(map(size, tensors))
        self.bytes[name] += moved
        self.launches[name] += 1
        if name in COPIES:
            self.copies[name, tuple(tensors[0].shape), tensors[0].dtype] += moved


@pytest.mark.parametrize("name", MOST_COPIED)
def test_few_bytes_are_layout_and_type_copies(name, monkeypatch):
    rehearsal, bucket = moved_rehearsal(name, monkeypatch)
    drops = sorted(rehearsal.drops(bucket))
    with Traffic() as traffic:
        list(rehearsal.phases(bucket, dropped=drops[len(drops) // 2]))
    total, copied = traffic.bytes.total(), traffic.copies.total()
    print(f"\n{name}, {bucket}\n{total / 1e9:8.1f} GB {traffic.launches.total():6} all")
    print(f"{copied / 1e9:8.1f} GB {sum(traffic.launches[copy] for copy in COPIES):6} copies")
    for operator, moved in traffic.bytes.most_common(10):
        print(f"{moved / 1e9:8.1f} GB {traffic.launches[operator]:6} {operator}")
    for (operator, shape, dtype), moved in traffic.copies.most_common(10):
        print(f"{moved / 1e9:8.1f} GB        {operator} of {shape}, {dtype}")
    assert 0 < copied <= MOST_COPIED[name] * total
