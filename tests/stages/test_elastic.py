"""A run goes on with another number of processes, and under another ZeRO stage."""

from pathlib import Path

import pytest

from tests.stages.curves import NAMES, SHARDED, SMOOTH, curve
from tests.stages.short import run_stage
from tests.support.processes import run_group
from tests.support.toy_clips import pack_toy_clips

# Its runs are made by whichever test comes first.
pytestmark = [pytest.mark.matrix, pytest.mark.timeout(900)]

COMMON = ["data.slots=4", "steps=8", "objective.drop=sample", *SMOOTH, *SHARDED]
PROCESSES = (1, 2, 4, 2)
"""One after another, two steps each."""


WAYS = {
    "1111": ("none",) * 4,
    "2222": ("none",) * 4,
    "3333": ("none",) * 4,
    "3102": ("none",) * 4,
    "1232": ("none", "optimizer", "optimizer", "none"),
}
"""ZeRO stages of the parts, and what each of them offloads."""


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory, group: None) -> Path:
    """Training in one piece by one process; then in parts, all ways by one group after another."""
    folder = tmp_path_factory.mktemp("elastic")
    shards = pack_toy_clips(folder / "toy", shards=4)
    run_stage("image_pretrain", shards, folder)
    run_stage("predictive", shards, folder, f"run={folder}/whole", *COMMON)
    for part, processes in enumerate(PROCESSES):
        jobs = []
        for name, offload in WAYS.items():
            words = [f"engine.zero_stage={name[part]}", f"engine.offload={offload[part]}", *COMMON]
            jobs.append([name, "predictive", f"until={2 * part + 3}", *words])
        worker = ["-m", "tests.stages.worker", str(shards), str(folder), *map(" ".join, jobs)]
        run_group(worker, processes=processes)
    return folder


@pytest.mark.parametrize("name", WAYS)
def test_the_curve_goes_on(name, runs):
    for loss in NAMES:
        assert curve(runs / name, loss) == pytest.approx(curve(runs / "whole", loss), rel=1e-4)
    for value in ("psnr", "prediction_mse"):
        found, expected = (curve(runs / run, value, kind="held_out") for run in (name, "whole"))
        assert found == pytest.approx(expected, rel=1e-4)


SECOND_HALF = {
    "sharded": "engine.zero_stage=3",
    "offloaded": "engine.zero_stage=2 engine.offload=optimizer",
    "recomputed": "engine.zero_stage=2 engine.activation_checkpointing=all",
}


def test_two_processes_finish_what_one_began_also_with_offloading_or_recomputation(
    shards, tmp_path, group
):
    """The short case, which CI runs."""
    run_stage("image_pretrain", shards, tmp_path)
    run_stage("predictive", shards, tmp_path, f"run={tmp_path}/whole", *COMMON)
    worker = ["-m", "tests.stages.worker", str(shards), str(tmp_path)]
    for processes, ways in ((1, dict.fromkeys(SECOND_HALF, "until=5")), (2, SECOND_HALF)):
        jobs = [" ".join([name, "predictive", keys, *COMMON]) for name, keys in ways.items()]
        run_group([*worker, *jobs], processes=processes)
        assert all(
            (tmp_path / name / "finished.json").exists() == (processes == 2) for name in ways
        )
    for name in SECOND_HALF:
        for loss in NAMES:
            expected = curve(tmp_path / "whole", loss)
            assert len(expected) >= 2
            assert curve(tmp_path / name, loss) == pytest.approx(expected, rel=1e-4)
