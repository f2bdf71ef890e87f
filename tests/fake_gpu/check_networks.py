"""One micro-batch of every full-size network and of every size, forward and backward with its
losses."""

import functools
from pathlib import Path

import pytest
import torch

from arch.layers.attention.mask import PrefixMask
from launchers.jobs.command import StageCommand
from launchers.pipelines.costs import place_of, stage_cost
from launchers.pipelines.pipeline import read_pipeline
from launchers.planned_items import coming_latents
from launchers.recipe.sizes import LADDER
from launchers.slurm.nodes import gpus_per_node
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.engine import EngineConfig
from pvvae.engine.optimizers.muon import MuonConfig
from pvvae.engine.sharding import Sharding
from pvvae.engine.update import pending_update
from pvvae.plan.plan import Machines
from pvvae.plan.stage import stage_of
from pvvae.plan.vae_rehearsal import dtype_of
from pvvae.training.monitoring.gpus import DEVICES, usable_memory
from tests.fake_gpu.device import CUDA, Device, move
from tests.fake_gpu.full_size import moved_rehearsal, moved_stage, one_for_each_network, planned

PRODUCTS = {f"aten::{name}" for name in ("mm", "addmm", "bmm", "baddbmm", "convolution")}


@pytest.mark.parametrize("name", one_for_each_network())
def test_every_trained_parameter_gets_a_bf16_gradient(name, monkeypatch):
    take_a_step(*moved_rehearsal(name, monkeypatch), torch.bfloat16)


@functools.cache
def sized(network, size):
    """A size's pipeline, and the configs of its stages by run folder."""
    pipeline = read_pipeline(SHIPPED_CONFIGS / network / "pipeline.yaml", [f"size={size}"])
    configs = [one.load() for one in pipeline.commands if isinstance(one, StageCommand)]
    return pipeline, {Path(config.run).absolute(): config for config in configs}


# The networks of size full are among those above, and both networks have the same Latte.
@pytest.mark.parametrize("size", LADDER[:-1])
@pytest.mark.parametrize(
    ("network", "run"), [("cnn", "predictive"), ("vit", "predictive"), ("cnn", "latte")]
)
def test_every_size_takes_a_step(network, run, size, monkeypatch):
    pipeline, configs = sized(network, size)
    config, grid = configs[(pipeline.folder / run).absolute()], None
    if run == "latte":
        config, grid = coming_latents(config, pipeline.path, configs)
    stage = stage_of(config, freeze_encoder=False, processes=1, grid=grid)
    take_a_step(*moved_stage(stage, monkeypatch), dtype_of(config.engine))


@pytest.mark.parametrize("backend", ["auto", "sdpa"])
def test_windows_and_cells_take_a_bf16_step_on_frames_larger_than_a_window(backend, monkeypatch):
    words = ["backbone=vit_plus", f"backbone.attention_backend={backend}", "objective.drop=sample"]
    config = read_pipeline(SHIPPED_CONFIGS / "vit/pipeline.yaml", words).commands[1].load()
    stage = stage_of(config, freeze_encoder=False, processes=1)
    assert stage.buckets[-1].width > config.backbone.spatial_window
    # flash-attn needs each clip's length as a number, and simulated tensors have no values.
    counts = property(lambda mask: [mask.keys // 5 * (1 + n % 5) for n in range(len(mask.seen))])
    monkeypatch.setattr(PrefixMask, "_counts", counts)
    take_a_step(moved_stage(stage, monkeypatch)[0], stage.buckets[-1], torch.bfloat16)


@pytest.mark.parametrize("size", LADDER)
@pytest.mark.parametrize("network", ["cnn", "vit"])
def test_every_stage_of_every_size_fits_its_gpu(network, size):
    pipeline, configs = sized(network, size)
    device, slurm = place_of(pipeline, slurm=True, dry_run=True).device, pipeline.slurm
    room = 4 * 2**30 if device is None else usable_memory(device)  # tiny: what any laptop has free
    machines = Machines(
        nodes=slurm["nodes"],
        gpus=gpus_per_node(slurm),
        device=device or DEVICES["h800"],
        fraction=0.3,
    )
    costs = [
        stage_cost(one, pipeline.path, machines, configs, timed=False) for one in configs.values()
    ]
    needed = [cost.memory for cost in costs if cost.memory is not None]
    assert len(needed) == 6 and max(needed) <= room  # all but the two evaluations


@pytest.mark.parametrize("name", ["cnn/predictive.yaml", "vit/predictive.yaml", "cnn/latte.yaml"])
def test_muon_updates_a_full_size_network_with_batched_bf16_products(name):
    ((_, network), *_), muon = planned(name).optimizers.values(), MuonConfig()
    cost = muon.cost(network, EngineConfig(), processes=1)
    weights = [p for p in move(network, torch.float32).parameters() if p.requires_grad]
    with Device() as device:  # which fails on anything that would wait for a value
        for weight in weights:
            weight.grad = torch.empty_like(weight)
        sharding = Sharding(network, torch.optim.AdamW(weights), zero_stage=0)
        muon.build(network, sharding, EngineConfig())(pending_update(sharding))
    products = [tensors[-2:] for operator, tensors in device.calls if operator in PRODUCTS]
    assert {(x.dtype, x.device) for pair in products for x in pair} == {(torch.bfloat16, CUDA)}
    assert sum(2 * left.numel() * right.shape[2] for left, right in products) == cost.flops
    assert len(products) < cost.launches and cost.memory < 2**30


def take_a_step(rehearsal, bucket, dtype):
    drops = sorted(rehearsal.drops(bucket))
    with Device() as device:
        phases = list(rehearsal.phases(bucket, dropped=drops[len(drops) // 2]))
    assert {"forward", "losses", "backward"} <= set(phases)
    trained = [p for p in rehearsal.networks[0].parameters() if p.requires_grad]
    assert {(p.grad.dtype, p.grad.device) for p in trained} == {(dtype, CUDA)}
    # Fake operators do not all compare types, as real ones do.
    for operator, tensors in device.calls:
        if operator in PRODUCTS:
            assert len({tensor.dtype for tensor in tensors}) == 1, operator
