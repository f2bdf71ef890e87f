"""The two studies on a user's videos: what their rows change, and what they would cost."""

import re

import torch

from arch.interface import BackboneConfig
from arch.layers.trunk import TransformerBlock
from launchers.pipelines import costs
from launchers.studies.attempt import array_task
from pvvae import config as codec
from pvvae.denoiser import latent_shape
from pvvae.errors import ConfigError
from pvvae.plan.cost import Cost
from pvvae.study.answerable import shortcomings
from tests.launchers.studies.on_slurm import cluster_estimate
from tests.launchers.studies.shipped import ask, cells


def test_each_row_differs_from_the_control_in_its_method():
    rows = cells(ask("latents.yaml"))
    control = rows["Reconstruction"].runs["control"]

    def changed(row):
        lines = codec.differences(control.plain, rows[row].runs["vae"].plain)
        return {line.partition(":")[0] for line in lines}

    assert changed("Lapped recipe") == {"backbone.warp", "objective.max_drop_ratio"}
    paper, equal = changed("Paper's objective"), changed("Reconstruction at equal PSNR")
    assert paper ^ equal == {"objective.max_drop_ratio", "backbone.latent_channels"}
    assert {key.split(".")[0] for key in changed("Transformer")} == {"backbone"}
    assert all(row.runs["control"] == control for row in rows.values())
    with torch.device("meta"):
        plain = rows["Transformer"].runs["vae"].plain["backbone"]
        network = codec.decode(BackboneConfig, plain).build()
    blocks = torch.nn.ModuleList(m for m in network.modules() if isinstance(m, TransformerBlock))
    inside, total = (sum(p.numel() for p in m.parameters()) for m in (blocks, network))
    assert inside > 0.6 * total


def test_a_denoiser_takes_the_channels_of_its_row_once_the_latents_exist(monkeypatch):
    asked = ask("latents.yaml")
    task = cells(asked)["Reconstruction at equal PSNR"].runs["denoiser"]
    found = {"latent_channels": 46, "groups": 5, "num_classes": 0}
    monkeypatch.setattr(latent_shape, "_of_latents", lambda latents, keys: found)
    asked.check_unchanged(task)
    assert not {"latent_channels", "groups"} & array_task(asked, task).config["denoiser"].keys()


def test_every_seed_has_its_own_subsets_and_every_run_stops_early():
    asked = ask("scaling.yaml")
    study, trials = asked.study, asked.expansion.cells
    assert not shortcomings(study, study.seeds)
    for model in study.factors["model"]:
        assert sum(arm["model"] == model for arm in study.arms) >= 7
    subsets = {trial.runs["subset"].address for trial in trials}
    assert len(subsets) == len(study.factors["videos"]) * len(study.seeds)
    for run in (trial.runs["model"] for trial in trials):
        assert run.plain["loop"]["patience"] and run.plain["optimizer"]["schedule"] == "constant"
        assert "subset" in run.needs


def test_the_estimate_counts_every_training_run_at_the_plan_s_rate(monkeypatch):
    def cost(config, path, machines, earlier, **_):
        return Cost(hours=config.steps / 1000 / machines.processes)

    monkeypatch.setattr(costs, "stage_cost", cost)
    line = cluster_estimate(ask("scaling.yaml"))
    # 21 denoisers of at most 4,000 steps, and 42 VAEs of at most 1,500.
    assert re.search(r"95 jobs in 4 arrays; the 63 that train take at most 147 GPU-hours", line)


def test_a_config_that_cannot_be_counted_yet_does_not_fail_the_dry_run(monkeypatch):
    def missing(*_, **__):
        raise ConfigError("teacher: no such run folder")

    monkeypatch.setattr(costs, "stage_cost", missing)
    line = cluster_estimate(ask("scaling.yaml"))
    assert line.endswith("4 arrays; the GPU-hours are unknown: teacher: no such run folder")
