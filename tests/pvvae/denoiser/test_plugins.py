"""What loss terms and solvers receive, and what they must return."""

from dataclasses import dataclass

import pytest
import torch
from torch.testing import assert_close

from pvvae.config import decode, encode
from pvvae.denoiser.loss import LossConfig, Noised, denoising_loss
from pvvae.denoiser.plugins import Flow, LossTermConfig, SolverConfig
from pvvae.denoiser.rectified_flow import SamplerConfig, sample
from pvvae.errors import ConfigError


@dataclass(frozen=True, kw_only=True)
class Term(LossTermConfig):
    function: object

    def loss(self, prediction):
        return self.function(prediction)


@dataclass(frozen=True, kw_only=True)
class OnlyTheEnd(SolverConfig):
    name = "only_the_end"

    def solve(self, x, flow):
        yield x


def loss_of(config, known=None):
    x, noise, error = torch.randn(3, 3, 2, 4, 2, 2, generator=torch.Generator().manual_seed(0))
    batch = Noised(x, noise, torch.tensor([0.1, 0.4, 0.9]), known=known)
    return denoising_loss(lambda *_: noise - x + error, batch, config)


def test_configs_without_plugins_are_stored_as_before():
    assert encode(LossConfig()) == {"min_time": 0.0, "weight_motion": 0.0}
    assert encode(SamplerConfig(method="heun"))["method"] == "heun"


@pytest.mark.parametrize("known", [None, torch.tensor([0, 1, 3])])
def test_terms_are_weighted_and_leave_given_groups_out(known):
    huber = {"name": "huber", "weight": 2, "delta": 100}
    config = decode(LossConfig, {"weight_flow": 0.5, "terms": {"a": huber, "b": None}})
    assert decode(LossConfig, encode(config)) == config
    assert_close(loss_of(config, known), 2.5 * loss_of(LossConfig(), known))
    clean = Term(weight=1, function=lambda p: p.mean((p.clean - p.x).square()))
    only_clean = LossConfig(weight_flow=0, terms={"clean": clean})
    assert_close(loss_of(only_clean, known), loss_of(LossConfig(min_time=1.0), known))


def test_wrong_terms_and_solvers_are_refused():
    with pytest.raises(ConfigError, match=r"loss.terms.a: the loss has shape \(\); return one"):
        loss_of(LossConfig(terms={"a": Term(weight=1, function=lambda p: p.velocity.mean())}))
    with pytest.raises(ConfigError, match="nothing would be learned"):
        LossConfig(weight_flow=0)
    with pytest.raises(ConfigError, match=r"only_the_end yielded 1 states .* for 3 steps"):
        sample(lambda x, _: x, torch.zeros(1, 2), SamplerConfig(steps=3, method=OnlyTheEnd()))


def test_the_noise_of_a_solver_is_new_at_each_step_and_the_same_in_any_batch():
    noise = torch.randn(3, 500, generator=torch.Generator().manual_seed(0))
    whole, part = (Flow(velocity=None, times=(), noise=rows) for rows in (noise, noise[2:]))
    draws = [whole.normal() for _ in range(2)]
    assert all(torch.equal(part.normal(), draw[2:]) for draw in draws)
    assert_close(torch.cov(torch.cat([noise, *draws])), torch.eye(9), atol=0.2, rtol=0)
