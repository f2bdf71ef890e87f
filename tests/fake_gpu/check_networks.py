"""One slot of every full-size network, forward and backward with its losses, in bf16."""

import pytest
import torch

from tests.fake_gpu.device import CUDA, Device
from tests.fake_gpu.full_size import moved_rehearsal, one_for_each_network

PRODUCTS = {f"aten::{name}" for name in ("mm", "addmm", "bmm", "baddbmm", "convolution")}


@pytest.mark.parametrize("name", one_for_each_network())
def test_every_trained_parameter_gets_a_bf16_gradient(name, monkeypatch):
    rehearsal, bucket = moved_rehearsal(name, monkeypatch)
    drops = sorted(rehearsal.drops(bucket))
    with Device() as device:
        phases = list(rehearsal.phases(bucket, dropped=drops[len(drops) // 2]))
    assert {"forward", "losses", "backward"} <= set(phases)
    trained = [p for p in rehearsal.networks[0].parameters() if p.requires_grad]
    assert {(p.grad.dtype, p.grad.device) for p in trained} == {(torch.bfloat16, CUDA)}
    # Fake operators do not all compare types, as real ones do.
    for operator, tensors in device.calls:
        if operator in PRODUCTS:
            assert len({tensor.dtype for tensor in tensors}) == 1, operator
