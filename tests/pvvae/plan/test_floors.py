"""Time that FLOPs do not show."""

from collections import Counter
from dataclasses import replace

import pytest
import torch

from pvvae.plan.counting import flops_of, operators_of
from pvvae.plan.floors import BANDWIDTH, Limits, Operator, kernel_seconds
from pvvae.plan.plan import Machines, make_plan
from pvvae.training.monitoring.gpus import DEVICES
from tests.pvvae.plan.stages import stage

H800 = DEVICES["h800"]


def test_every_device_has_a_bandwidth():
    assert BANDWIDTH.keys() == {device.name for device in DEVICES.values()}


def test_each_kernel_takes_the_longer_of_its_arithmetic_and_its_traffic():
    product, addition = Operator(10**12, 10**6, is_half=True), Operator(0, 10**9, is_half=True)
    operators = Counter({product: 2, product._replace(is_half=False): 1, addition: 3})
    wanted = 4 * 1e12 / (0.6 * 989.4e12) + 3 * 1e9 / (0.8 * 3350e9)
    assert kernel_seconds(operators, Limits.of(H800)) == pytest.approx(wanted)
    on_host = Limits.of(H800)._replace(is_host=True)
    assert kernel_seconds(operators, on_host) == pytest.approx(wanted + 6 * 15e-6)
    limits, thin = Limits(1.0, 1.0, 1.0, 0.0, narrow=48), Operator(5, 1, is_half=True, channels=16)
    assert kernel_seconds(Counter([thin]), limits) == 20


def test_the_backward_pass_of_silu_is_one_kernel():
    x = torch.empty(1000, device="meta", requires_grad=True)

    def phases():
        out, gradient = torch.nn.functional.silu(x), torch.empty_like(x)
        yield "forward"
        torch.autograd.grad(out, x, gradient)
        yield "backward"

    assert operators_of(phases)["backward"] == {Operator(0, 3 * x.nbytes, is_half=False): 1}


def test_a_text_encoder_takes_two_flops_for_each_weight_and_token():
    words = ["denoiser.depth=2", "denoiser.num_classes=0", "text.model=google/flan-t5-xxl"]
    made = stage("cnn/latte.yaml", *words)
    flops = flops_of(lambda: made.rehearsal.phases(made.buckets[0]))
    assert flops["text"] == pytest.approx(made.text_bytes * 120 * 4, rel=0.01)


def test_a_small_batch_waits_for_launches_and_a_large_one_of_a_narrow_network_for_bytes():
    def plan(batch):
        words = ["denoiser.depth=2", "denoiser.width=64", "denoiser.heads=2", "slots=1"]
        made = replace(stage("cnn/latte.yaml", *words, f"batch={batch}"), rehearsals={})
        return make_plan(made, Machines(nodes=1, gpus=1, device=H800, fraction=0.3))

    few, more, many = map(plan, (2, 4, 4096))
    assert few.seconds_per_step == pytest.approx(more.seconds_per_step)
    assert few.seconds_per_step == pytest.approx(few.step.launch_floor, rel=0.01)
    assert many.parts["launching operators"] == 0 < many.parts["computing"]
    assert many.parts["moving bytes"] > many.parts["computing"]
