"""Muon against torch's and against a plain loop, however it is sharded."""

import random
from itertools import chain, pairwise

import pytest
import torch
from torch import nn
from torch.utils.flop_counter import FlopCounterMode

from pvvae.engine import Engine, EngineConfig, matrices
from pvvae.engine.matrices import Matrix, planned_holders, schedule
from pvvae.engine.optimizers import muon
from pvvae.engine.probing import first_moments
from tests.pvvae.engine import planted
from tests.pvvae.engine.planted import ENGINES, MUON, Planted
from tests.support.processes import run_group

FP32 = EngineConfig(precision="fp32", gradient_clipping=0.0)


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize("stage", range(4))
@pytest.mark.parametrize("shape", [(24, 64), (64, 24)])
def test_updates_equal_torchs_within_its_bf16_rounding(stage, shape):
    torch.manual_seed(0)
    ours = nn.Linear(*shape, bias=False)
    start = ours.weight.detach().clone()
    theirs = nn.Parameter(start.clone())
    reference = torch.optim.Muon([theirs], lr=MUON.lr, adjust_lr_fn="match_rms_adamw")
    config = EngineConfig(zero_stage=stage, precision="fp32", gradient_clipping=0.0)
    engine = Engine(ours, config=config, optimizer=MUON, accumulation=1)
    for _ in range(4):
        theirs.grad = torch.randn_like(theirs)
        engine.backward((engine(torch.eye(shape[0])) * theirs.grad.T).sum())
        engine.step(lr=MUON.lr)
        reference.step()
    assert (engine.weights()["weight"] - theirs).norm() < 0.02 * (theirs - start).norm()


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize(
    ("counts", "engines"),
    [((1, 2), "045"), pytest.param((1, 3, 2), "0123456", marks=pytest.mark.matrix)],
)
def test_processes_equal_a_plain_loop_and_resume_each_others_checkpoints(counts, engines, tmp_path):
    for number, way in enumerate(ENGINES):
        planted.check(way, tmp_path / "1" / str(number))
    for earlier, processes in pairwise(counts):
        folders = [str(tmp_path / str(count)) for count in (processes, earlier)]
        for output in run_group(["-m", planted.__name__, *folders, *engines], processes=processes):
            assert output.count("equal ") == len(engines)


@pytest.mark.parametrize("decades", [1, 2, 4, 7])
@pytest.mark.parametrize("shape", [(32, 256), (256, 32)])
@pytest.mark.parametrize(("dtype", "error"), [(torch.float32, 1e-4), (torch.bfloat16, 0.0)])
def test_shared_gram_matrices_round_like_single_iterations(
    decades, shape, dtype, error, monkeypatch
):
    torch.manual_seed(decades)
    left, right = (torch.linalg.qr(torch.randn(3, side, 32)).Q for side in shape)
    matrices = (left * torch.logspace(0, -decades, 32)) @ right.mT
    shared = muon.orthogonalised(matrices.to(dtype), eps=1e-8)
    monkeypatch.setattr(muon, "_groups", lambda *_, width: (1,) * muon.ITERATIONS)
    single = muon.orthogonalised(matrices.to(dtype), eps=1e-8)
    exact = muon.orthogonalised(matrices.double(), eps=1e-8)
    assert (shared - exact).norm() <= (single - exact).norm() + error * exact.norm()


@pytest.mark.usefixtures("group")
def test_probing_keeps_the_weights_and_reads_the_gradient():
    engine = Engine(Planted(), config=FP32, optimizer=MUON.for_probing(), accumulation=1)
    for step in range(2):
        engine.backward(engine(planted.gradients(step)))
        engine.step(lr=MUON.for_probing().lr)
    torch.testing.assert_close(engine.weights(), Planted().state_dict(), rtol=0, atol=0)
    found = first_moments(engine.sharding)
    for key, gradient in planted.gradients(1)["qkv"].items():
        assert torch.equal(found[f"qkv.{key}"], gradient.flatten())


@pytest.mark.usefixtures("group")
def test_the_plan_counts_the_products_of_a_real_step():
    engine = Engine(Planted(), config=FP32, optimizer=MUON, accumulation=1)
    engine.backward(engine(planted.gradients(0)))
    with FlopCounterMode(display=False) as counter:
        engine.step(lr=MUON.lr)
    cost = MUON.cost(Planted(), FP32, processes=1)
    assert (cost.flops, cost.sent) == (counter.get_total_flops(), 0)


@pytest.mark.parametrize("seed", range(24))
def test_every_matrix_has_one_owner_which_holds_a_part_and_stays_within_the_bound(seed):
    draw = random.Random(seed)
    sides, processes = (64, 2048, 8192), draw.randint(1, 16)
    every = [Matrix(str(n), draw.choice((1, 3)), *draw.choices(sides, k=2)) for n in range(60)]
    shapes = {one.name: torch.Size(one[1:]) for one in every}
    holders = planned_holders(shapes, zero_stage=seed % 4, processes=processes)
    seen = []
    for owned in schedule(every, holders, processes=processes):
        for rank, batches in enumerate(owned):
            seen += (own := list(chain(*batches)))
            assert all(rank in holders[one.name] for one in own)
            assert len(own) == 1 or sum(one.elements for one in own) <= matrices.ROUND_ELEMENTS
            assert all(len({one[2:] for one in batch}) == 1 for batch in batches)
            assert len({one[2:] for one in own}) == len(batches)
    assert sorted(seen) == sorted(every)


@pytest.mark.parametrize("stage", range(4))
def test_processes_share_the_work_evenly(stage):
    network = nn.Sequential(*(nn.Linear(512, 512, device="meta") for _ in range(32)))
    config = EngineConfig(zero_stage=stage, precision="fp32")
    one, eight = (MUON.cost(network, config, processes=count) for count in (1, 8))
    assert one.flops == 8 * eight.flops
    assert (eight.sent == 0) == (stage in (1, 2))
