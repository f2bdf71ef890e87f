"""Processes that micro-batches cannot be shared by evenly train the same."""

from pathlib import Path

import pytest

from tests.stages.curves import SMOOTH, curve
from tests.stages.short import run_stage
from tests.support.processes import run_group

pytestmark = [pytest.mark.matrix, pytest.mark.timeout(900)]

COMMON = ["init=null", "steps=4", "objective.weight_lpips=0", *SMOOTH]
WAYS = {1: 2, 4: 3}
"""Micro-batches, and processes that share them: one batch each, of which some are copies that do
not count; two each, with clips of several micro-batches."""
NAMES = ("mse", "diff", "kl", "gan", "discriminator", "gan_scale", "gradient_norm", "grad_rec")


@pytest.fixture(scope="module")
def runs(shards: Path, tmp_path_factory: pytest.TempPathFactory, group: None) -> Path:
    """Each number of micro-batches by one process, and by several."""
    folder = tmp_path_factory.mktemp("parts")
    worker = ["-m", "tests.stages.worker", str(shards), str(folder)]
    for micro_batches, processes in WAYS.items():
        words = [f"data.slots={micro_batches}", *COMMON]
        run_stage("predictive", shards, folder, f"run={folder}/alone{micro_batches}", *words)
        run_group(
            [*worker, " ".join([f"shared{micro_batches}", "predictive", *words])],
            processes=processes,
        )
    return folder


@pytest.mark.parametrize("micro_batches", WAYS)
@pytest.mark.parametrize("name", NAMES)
def test_several_processes_train_as_one(runs: Path, name: str, micro_batches: int) -> None:
    expected = curve(runs / f"alone{micro_batches}", name)
    assert len(expected) >= 2
    assert curve(runs / f"shared{micro_batches}", name) == pytest.approx(
        expected, rel=1e-5, abs=1e-6
    )
