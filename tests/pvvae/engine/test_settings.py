import pytest
import torch
from torch import nn

from pvvae.engine.processes import deepspeed_engine
from pvvae.engine.settings import EngineConfig, OptimizerConfig, deepspeed_settings


def test_cosine_goes_from_the_base_rate_to_a_tenth_after_a_linear_warmup():
    config = OptimizerConfig(lr=5e-5, warmup=10, final_ratio=0.1)
    rates = [config.rate(step, 110) for step in range(110)]
    assert rates[0] == pytest.approx(5e-6)
    assert rates[9] == rates[10] == pytest.approx(5e-5)
    assert rates[60] == pytest.approx(5e-5 * 0.55)
    assert config.rate(110, 110) == pytest.approx(5e-6)
    assert rates[10:] == sorted(rates[10:], reverse=True)


def test_constant_stays():
    config = OptimizerConfig(lr=1e-4, schedule="constant", warmup=0)
    assert {config.rate(step, 10) for step in range(10)} == {1e-4}


def test_a_cooldown_is_constant_until_its_last_share_and_then_falls_linearly():
    config = OptimizerConfig(lr=1.0, schedule="cooldown", cooldown=0.3, warmup=2)
    assert config.cooldown_start(10) == 7
    assert [config.rate(step, 10) for step in range(10)] == [0.5, *[1] * 6, 0.75, 0.5, 0.25]
    assert [config.rate(step, 2) for step in range(2)] == [0.5, 0.5]  # within the warm-up


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize("offload", ["none", "optimizer"])
def test_on_a_gpu_too_the_optimizer_is_torchs_which_nobody_has_to_compile(offload):
    network, config = nn.Linear(2, 2), EngineConfig(offload=offload)
    settings = deepspeed_settings(
        config, OptimizerConfig(), elements=6, accumulation=1, on_cpu=False
    )
    engine = deepspeed_engine(network, list(network.parameters()), settings)
    assert type(engine.basic_optimizer) is torch.optim.AdamW
    assert engine.basic_optimizer.defaults["fused"]
