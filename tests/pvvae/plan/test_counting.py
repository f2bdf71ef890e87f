import pytest
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.utils.flop_counter import FlopCounterMode

from pvvae.plan.counting import KnownShapes
from pvvae.plan.floors import Operator


def made(x: Tensor) -> list[Tensor]:
    """New tensors, some in two ways, and a view."""
    row = x.transpose(0, 1)
    return [x * 2, x * 2, row + 1, (x > 0).sum(1), x.bfloat16() * x, *torch.max(x, 1), row]


def test_known_shapes_are_those_that_torch_infers() -> None:
    x = torch.empty(3, 5, device="meta")
    plain = made(x)
    for _ in range(2):  # inferred, then known
        with KnownShapes():
            found = made(x)
        for one, two in zip(found, plain, strict=True):
            assert (one.shape, one.stride(), one.dtype) == (two.shape, two.stride(), two.dtype)
            assert one.is_meta
        storages = [one.untyped_storage()._cdata for one in found]
        assert storages[-1] == x.untyped_storage()._cdata  # a view stays one
        assert len(set(storages)) == len(storages)


def test_numbers_are_computed_as_ever() -> None:
    x = torch.arange(6.0).reshape(2, 3)
    with KnownShapes():
        assert torch.equal(x * 2, x + x)


def test_flops_are_those_of_torchs_own_counter() -> None:
    network = nn.Sequential(nn.Conv3d(3, 4, 3), nn.SiLU(), nn.Flatten(2), nn.Linear(8, 8))
    x = torch.empty(2, 3, 4, 4, 4, device="meta")

    def work() -> None:
        out = network.to("meta")(x)
        (F.scaled_dot_product_attention(out, out, out) @ out.mT).sum().backward()

    with FlopCounterMode(display=False) as counter:
        work()
    for _ in range(2):  # inferred, then known
        with KnownShapes() as known:
            work()
        assert known.flops == counter.get_total_flops() > 0


@pytest.mark.parametrize("kind", [nn.Conv2d, nn.ConvTranspose2d])
@pytest.mark.parametrize("groups", [1, 4])
def test_each_gradient_of_a_convolution_costs_a_forward_pass(kind, groups) -> None:
    layer = kind(8, 16, 3, stride=2, groups=groups, device="meta")
    with KnownShapes() as known:
        out = layer(torch.empty(2, 8, 9, 9, device="meta", requires_grad=True))
        forward = known.flops
        out.sum().backward()
    assert known.flops == 3 * forward > 0


def test_views_are_no_kernels_and_an_expanded_tensor_is_read_once() -> None:
    x, row = torch.empty(4, 8, device="meta"), torch.empty(8, device="meta")
    for _ in range(2):  # inferred, then known
        with KnownShapes() as known:
            (x.T.T + row.expand(4, 8)).view(-1)
        assert known.operators == {Operator(0, 4 * (32 + 8 + 32), is_half=False): 1}


def test_an_operator_that_fills_a_tensor_returns_it_and_counts_every_time():
    for _ in range(2):  # inferred, then known
        x, out = torch.empty(2, 7, device="meta"), torch.empty(2, 7, device="meta")
        empty = torch.empty(0, device="meta")
        with KnownShapes([x, out]) as known:
            assert x.mul_(2) is x and torch.neg(x, out=out) is out
            assert known.operators == {Operator(0, 4 * 14 * n, is_half=False): 1 for n in (2, 3)}
            assert known.peak == 0
            assert torch.neg(x, out=empty).shape == (2, 7)
            assert x.t_().shape == (7, 2)
