"""Time that FLOPs do not show."""

from collections import Counter
from dataclasses import replace

import pytest

from pvvae.planning.floors import BANDWIDTH, Operator, kernel_seconds
from pvvae.planning.plan import Machines, make_plan
from pvvae.training.monitoring.flops import DEVICES
from tests.pvvae.planning.stages import stage

H800 = DEVICES["h800"]


def test_every_device_has_a_bandwidth():
    assert BANDWIDTH.keys() == {device.name for device in DEVICES.values()}


def test_each_kernel_takes_the_longer_of_its_arithmetic_and_its_traffic():
    product, addition = Operator(10**12, 10**6, is_half=True), Operator(0, 10**9, is_half=True)
    operators = Counter({product: 2, product._replace(is_half=False): 1, addition: 3})
    wanted = 4 * 1e12 / (0.6 * 989.4e12) + 3 * 1e9 / (0.8 * 3350e9)
    assert kernel_seconds(operators, H800) == pytest.approx(wanted)


def test_a_small_batch_waits_for_launches_and_a_large_one_of_a_narrow_network_for_bytes():
    def plan(batch):
        words = ["denoiser.depth=2", "denoiser.width=64", "denoiser.heads=2", "slots=1"]
        made = replace(stage("cnn/latte.yaml", *words, f"batch={batch}"), rehearsals={})
        return make_plan(made, Machines(nodes=1, gpus=1, device=H800, fraction=0.3))

    few, more, many = map(plan, (2, 4, 4096))
    assert few.seconds_per_step == pytest.approx(more.seconds_per_step)
    assert few.seconds_per_step == pytest.approx(few.step.launch_floor)
    assert many.parts["launching operators"] == 0 < many.parts["computing"]
    assert many.parts["moving bytes"] > many.parts["computing"]
