"""The observers of a user's DeepSpeed config report, and the two engines of a GAN stay apart."""

import csv
import json
import re

import pytest

from pvvae.engine.observers import with_own_outputs
from tests.stages.curves import SHARDED
from tests.support.processes import run_group


def test_a_second_engine_gets_its_own_files_and_nothing_else():
    settings = {
        "tensorboard": {"enabled": True, "job_name": "mine"},
        "csv_monitor": {"enabled": False},
        "flops_profiler": {"enabled": True, "output_file": "logs/flops.txt"},
    }
    assert with_own_outputs(settings, "second") == {
        "tensorboard": {"enabled": True, "job_name": "mine/second"},
        "csv_monitor": {"enabled": False},
        "flops_profiler": {"enabled": True, "output_file": "logs/flops_second.txt"},
    }
    assert with_own_outputs({"steps_per_print": 2}, "second") == {"steps_per_print": 2}


@pytest.mark.timeout(900)
def test_every_observer_reports_in_a_gan_that_is_resumed(shards, tmp_path):
    observers = {
        "steps_per_print": 2,
        "dump_state": True,
        "comms_logger": {"enabled": True, "verbose": True},
        "timers": {"throughput": {"enabled": True}},
        "flops_profiler": {"enabled": True, "output_file": str(tmp_path / "flops.txt")},
        "csv_monitor": {"enabled": True, "output_path": str(tmp_path), "job_name": "series"},
    }
    (tmp_path / "ds.json").write_text(json.dumps(observers))
    words = ["init=null", "objective.weight_lpips=0", "objective.gan_start=1", "steps=6", *SHARDED]
    job = " ".join(["run", "predictive", *words, f"deepspeed_config={tmp_path}/ds.json"])
    command = ["-m", "tests.stages.worker", str(shards), str(tmp_path), f"{job} until=2", job]
    said, other = run_group(command, processes=2)

    assert re.findall(r"DeepSpeed: step=(\d), skipped=0", said) == ["2", "4", "6"]
    assert "DeepSpeed (discriminator): step=2" in said and "CurrSamplesPerSec" in said
    assert "DeepSpeed: zero_optimization_stage = " in said
    assert "comm op: " in said and said.count("Total Latency(ms)") == 3  # one for each checkpoint
    assert not re.search("DeepSpeed: |comm op: |Total Latency", other)

    assert "PredictiveVAE" in (tmp_path / "flops.txt").read_text()
    second = (tmp_path / "flops_discriminator.txt").read_text()
    assert "Flops Profiler" in second and "PredictiveVAE" not in second
    for folder in ("series", "series/discriminator"):
        with (tmp_path / folder / "Train_Samples_lr.csv").open() as file:
            samples = [int(row[0]) for row in csv.reader(file) if row[0] != "step"]
        assert samples == [samples[0] * step for step in range(1, 7)]
