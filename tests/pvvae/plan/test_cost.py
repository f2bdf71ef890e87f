"""The cached totals of a stage's plan."""

from dataclasses import replace
from unittest import mock

from pvvae.plan import cost
from pvvae.plan.cost import training_cost
from pvvae.plan.plan import Machines
from pvvae.training.monitoring.gpus import DEVICES
from tests.pvvae.plan.stages import config_of


def test_leaving_out_the_memory_changes_no_other_total():
    bucket = "data.buckets=[{frames: 5, height: 32, width: 32, batch: 1}]"
    config = config_of("tiny/vit/predictive.yaml", bucket, "discriminator=null", "steps=10")
    machines = Machines(nodes=1, gpus=1, device=DEVICES["h800"], fraction=0.3)
    short = training_cost(config, machines, freeze_encoder=False, with_memory=False)
    whole = training_cost(config, machines, freeze_encoder=False)
    assert whole.memory > 0
    assert whole.hours > 0
    assert short == replace(whole, memory=None, host_memory=0)


def test_memory_is_counted_once_for_all_schedules_of_the_same_steps(tmp_path, monkeypatch):
    def memory(*words):
        config = config_of("tiny/vit/predictive.yaml", bucket, "discriminator=null", *words)
        return training_cost(config, machines, freeze_encoder=False, timed=False).memory

    bucket = "data.buckets=[{frames: 5, height: 32, width: 32, batch: 1}]"
    machines = Machines(nodes=1, gpus=1, device=DEVICES["h800"], fraction=0.3)
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path))
    monkeypatch.setattr(cost, "configured_memory", count := mock.Mock(wraps=cost.configured_memory))
    assert memory("steps=100") == memory("steps=77", "optimizer.lr=1e-3", "score_on=validation")
    assert count.call_count == 1
    assert memory("optimizer.name=muon") != memory("steps=100") != memory("backbone.mlp_ratio=1")
