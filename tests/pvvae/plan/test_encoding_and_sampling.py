"""Sampling costs what its evaluations cost, an item no more in a larger batch."""

import pytest
import torch

from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.plan.encoding_and_sampling import (
    ItemPlan,
    Part,
    data,
    decoding,
    denoising,
    encoding,
    text,
)
from pvvae.plan.loader import PIXELS_A_SECOND
from pvvae.plan.plan import Machines
from pvvae.training.monitoring.gpus import device_named
from tests.support.tiny import backbone_configs, denoiser_config

GRID = (3, 2, 2)


def sampled(batch: int = 2, **sampler: object) -> Part:
    config = SamplerConfig(**{"steps": 10} | sampler)  # type: ignore[arg-type]
    return denoising(denoiser_config(), GRID, config, batch=batch, precision="fp32")


@pytest.mark.parametrize(
    ("sampler", "times"),
    [
        ({"steps": 20}, 2.0),
        ({"method": "heun"}, 2.0),
        ({"guidance": 4.0}, 2.0),
        ({"guidance": 4.0, "guidance_interval": (0.25, 0.75)}, 1.5),
    ],
)
def test_each_evaluation_of_the_denoiser_counts(sampler: dict[str, object], times: float) -> None:
    assert sampled(**sampler).flops == pytest.approx(times * sampled().flops)


def test_an_item_costs_no_more_in_a_larger_batch_which_takes_more_memory() -> None:
    config = backbone_configs()[0]
    with torch.device("meta"):
        network = config.build().eval()
    for small, large in (
        (sampled(1), sampled(4)),
        *(
            tuple(work(network, size, batch=batch) for batch in (1, 4))
            for work, size in ((encoding, (9, 32, 32)), (decoding, GRID))
        ),
    ):
        assert 0 < large.flops <= small.flops
        weights = 4 * small.parameters
        assert weights < small.peak < large.peak < weights + 4.1 * (small.peak - weights)


def encoded(readers: int) -> ItemPlan:
    """Clips that take a GPU one second, and a core six."""
    device = device_named("h800")
    return ItemPlan(
        machines=Machines(nodes=1, gpus=2, device=device, fraction=0.5, fabric=1e9),
        kind="clips",
        count=7200,
        batch=1,
        parts={"encoder": Part(parameters=1, flops=device.fp32_flops / 2, peak=1)},
        disk_bytes=1,
        pixels=int(6 * PIXELS_A_SECOND),
        readers=readers,
    )


@pytest.mark.parametrize(
    ("readers", "waiting", "bound"),
    [(0, 6, "waiting for clips"), (2, 2, "waiting for clips"), (8, 0, "the encoder")],
)
def test_the_plan_says_whether_reading_bounds_the_stage(
    readers: int, waiting: float, bound: str
) -> None:
    plan = encoded(readers)
    assert data(plan)["seconds"] == pytest.approx({"the encoder": 1, "waiting for clips": waiting})
    page = text(plan, title="latents")
    assert f"\n  Bound by {bound}.\n" in page
    (hours,) = (line.split()[1] for line in page.splitlines() if line.startswith("GPU-hours"))
    assert float(hours) == 2 * (1 + waiting)
