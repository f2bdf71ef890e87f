"""A user's network is counted however it calls attention, and counting never ends its run."""

from dataclasses import dataclass

import pytest
import torch
import torch.nn.functional as F
from torch import nn

from arch import registry
from arch.interface import BackboneConfig
from pvvae.errors import ConfigError
from pvvae.plan.counting import flops_of
from pvvae.training.monitoring.throughput import MicroBatchWork, Work

attend = F.scaled_dot_product_attention


def guarded(x):
    out = attend(x, x, x)
    assert torch.isfinite(out).all() and out.abs().max().item() < 1e4
    if out.isnan().any() or ~out.isfinite().all():
        raise FloatingPointError
    return out


STYLES = {
    "keywords": lambda x: attend(query=x, key=x, value=x),
    "three axes": lambda x: attend(*[x.flatten(0, 1)] * 3),
    "five axes": lambda x: attend(*[x[None]] * 3),
    "positional mask": lambda x: attend(x, x, x, x.new_ones(16, 16, dtype=torch.bool)),
    "shared keys": lambda x: attend(x, x[:, :2], x[:, :2], enable_gqa=True),
    "guarded": guarded,
}


def counted(style):
    def phases():
        out = style(torch.empty(2, 4, 16, 8, device="meta", requires_grad=True))
        yield "forward"
        out.sum().backward()
        yield "backward"

    return flops_of(phases)


@pytest.mark.parametrize("style", STYLES)
def test_every_way_to_call_attention_costs_the_same(style):
    found = counted(STYLES[style])
    assert found == counted(lambda x: attend(x, x, x))
    assert found["forward"] == 2 * 2 * (2 * 4 * 16 * 16 * 8)


def test_work_that_depends_on_values_is_one_line_in_a_plan_and_ends_no_run(capsys):
    def count(_):
        return counted(lambda x: x + len(x.tolist()))

    with pytest.raises(ConfigError, match="cannot be planned or counted"):
        count(None)
    work = Work(count)
    for _ in range(2):
        work.add(MicroBatchWork((1, 1, 8, 8)))
        assert work.take() == 0
    assert capsys.readouterr().err.count("FLOPs are not logged") == 1


def test_a_constructor_may_read_tensors(monkeypatch):
    monkeypatch.setattr(registry, "_members", {family: {} for family in registry._members})

    @registry.register(BackboneConfig, "rates")
    @dataclass(frozen=True, kw_only=True)
    class RatesConfig(BackboneConfig):
        def build(self):
            rates = [float(rate) for rate in torch.linspace(0, 0.5, 3)]
            return nn.Sequential(nn.Linear(2, 2), *map(nn.Dropout, rates))

    before = torch.get_rng_state()
    with torch.device("meta"):
        network = RatesConfig(latent_channels=4).build()
    assert network[0].weight.is_meta and [one.p for one in network[1:]] == [0, 0.25, 0.5]
    assert torch.equal(torch.get_rng_state(), before)
