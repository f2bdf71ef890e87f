"""A stop between two log lines, in a group of two processes."""

import sys
from pathlib import Path
from unittest import mock

import pytest
import torch
import torch.distributed as dist
from deepspeed.utils import groups

from pvvae import distributed
from pvvae.engine import start, stop
from pvvae.run.processes import STOP_FILE_VARIABLE, Stopped
from tests.stages.cuts import metrics
from tests.stages.short import run_stage
from tests.support.processes import run_group

WORDS = ["loop={log_every: 3, evaluate_every: 3, checkpoint_every: 3}", "steps=4", "data.slots=2"]
WORDS += ["objective.weight_lpips=0", "engine.precision=bf16", "engine.zero_stage=2"]
WORDS += ["engine.reduce_precision=fp32"]


def main(shards: Path, folder: Path) -> None:
    start(longest_step=1000)
    with mock.patch.object(dist, "reduce", wraps=dist.reduce) as reduce:
        run_stage("image_pretrain", shards, folder / "whole", *WORDS)
    print("reduced in", {call.kwargs["tensor"].dtype for call in reduce.mock_calls})
    backend = groups._get_data_parallel_group()._get_backend(distributed.device())
    print("timeout", backend.options._timeout.total_seconds())
    with mock.patch.dict("os.environ", {STOP_FILE_VARIABLE: str(folder)}):
        for step in (1, 2):
            with pytest.raises(Stopped, match=f"saved at step {step};"):
                run_stage("image_pretrain", shards, folder / "cut", *WORDS)
    run_stage("image_pretrain", shards, folder / "cut", *WORDS)
    stop()
    distributed.leave(0)


@pytest.fixture(scope="module")
def ended(shards, tmp_path_factory) -> tuple[Path, str]:
    folder = tmp_path_factory.mktemp("stopping")
    return folder, run_group(["-m", __name__, str(shards), str(folder)], processes=2)[0]


def test_a_run_stops_after_the_current_step_and_later_logs_the_same_lines(ended):
    assert metrics(ended[0] / "cut/image_pretrain") == metrics(ended[0] / "whole/image_pretrain")


def test_zeros_group_has_the_runs_timeout_and_reduces_in_fp32(ended):
    assert "timeout 3000.0" in ended[1]
    assert f"reduced in {{{torch.float32}}}" in ended[1]


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
