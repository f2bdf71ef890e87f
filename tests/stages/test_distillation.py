"""A small Wan teaches a Transformer: its decoder alone, or both halves and then a wider PV-VAE."""

import json
import shutil
from dataclasses import replace

import pytest
import torch

from launchers import cli
from pvvae.data.latents.metadata import encoder_digest
from pvvae.diffusers import AutoencoderPV
from pvvae.errors import ConfigError
from pvvae.pretrained.inherited import weight_facts
from pvvae.pretrained.runs import load_vae
from pvvae.report.runs.run_records import find_groups
from pvvae.report.runs.sections import teacher_and_student
from pvvae.run.folder import read_metrics
from pvvae.vae.teacher import load_teacher
from pvvae.vae.trainer import VAETrainer
from stages import program
from tests.arch.published_wan import WAN22, theirs
from tests.pvvae.diffusers.tiny_pipelines import CHANNELS, frames, parts
from tests.stages.short import overrides
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")
STD = (2.0,) * CHANNELS
SHORT = ["init=null", "steps=4", "discriminator=null", f"backbone.latent_channels={CHANNELS}"]
SHORT += ["objective.weight_lpips=0", "objective.lpips_net=alex", "objective.max_drop_ratio=0"]


@pytest.fixture
def wan(tmp_path):
    network = theirs(replace(WAN22, latent_channels=CHANNELS))
    network.register_to_config(latents_std=list(STD))
    network.save_pretrained(tmp_path / "wan")
    return tmp_path / "wan"


def train(stage, shards, runs, *extra):
    words = [*overrides(stage, shards, runs, backbone="vit"), *SHORT, *extra]
    run, config = program.load(CONFIGS / f"tiny/vit/{stage}.yaml", words)
    run(config)
    return config


@pytest.mark.parametrize("form", ["%s", "{name: wan2.2, weights: %s}"])
def test_a_distilled_decoder_replaces_its_teacher_in_a_pipeline(form, wan, shards, tmp_path):
    from diffusers import WanPipeline

    config = train("decoder_finetune", shards, tmp_path / "runs", f"teacher={form % wan}")
    teacher = load_teacher(config.teacher)
    shutil.rmtree(wan)
    assert cli.main(["export", config.run, str(tmp_path / "vae.safetensors")]) == 0
    student, x = load_vae(tmp_path / "vae.safetensors").backbone, torch.rand(1, 3, 5, 32, 32)
    assert encoder_digest(student.encoder) == encoder_digest(teacher.encoder)
    assert torch.equal(student.encode(x).mean, teacher.encode(x).mean)
    assert cli.main(["export", config.run, str(tmp_path / "vae"), "--format", "pretrained"]) == 0
    vae = AutoencoderPV.from_pretrained(tmp_path / "vae")
    assert tuple(vae.config.latents_std) == STD
    assert frames(WanPipeline(vae=vae, **parts("WanPipeline"))).shape == (1, 5, 3, 32, 64)
    found = json.loads((tmp_path / "runs/decoder_finetune/teacher.json").read_text())
    assert f"{found['teacher']['psnr']:.2f}" in teacher_and_student(find_groups(tmp_path / "runs"))


def test_both_halves_approach_the_teacher_and_are_then_widened(wan, shards, tmp_path):
    train("predictive", shards, tmp_path, f"teacher={wan}", "weight_teacher=100")
    run = tmp_path / "predictive"
    first, *_, last = read_metrics(run, "held_out")
    assert last["loss_Teacher"] < first["loss_Teacher"]
    assert weight_facts(run).latents.std == STD
    wider = f"backbone.latent_channels={CHANNELS + 4}"
    train("predictive", shards, tmp_path / "wide", f"init={run}", wider)
    start = read_metrics(tmp_path / "wide/predictive", "held_out")[0]
    assert start["mse"] == pytest.approx(last["mse"], rel=1e-6)


@pytest.mark.parametrize("stage", ["decoder_finetune", "predictive"])
@pytest.mark.parametrize("zero", [2, pytest.param(3, marks=pytest.mark.matrix)])
def test_an_interrupted_distillation_ends_the_same(stage, zero, wan, shards, tmp_path, monkeypatch):
    words = [f"teacher={{name: wan2.2, weights: {wan}}}", f"engine.zero_stage={zero}"]
    words += ["loop.checkpoint_every=2", "data.held_out=null"]
    train(stage, shards, tmp_path / "whole", *words)
    step = VAETrainer.step

    def interrupted(self, number):
        if number == 3:
            self.run.close()
            raise InterruptedError
        return step(self, number)

    with monkeypatch.context() as patch:
        patch.setattr(VAETrainer, "step", interrupted)
        with pytest.raises(InterruptedError):
            train(stage, shards, tmp_path / "cut", *words)
    assert load_vae(tmp_path / "cut" / stage, step=2)
    train(stage, shards, tmp_path / "cut", *words)
    whole, cut = (load_vae(tmp_path / name / stage).state_dict() for name in ("whole", "cut"))
    torch.testing.assert_close(cut, whole, rtol=0, atol=0)


@pytest.mark.parametrize("stage", ["decoder_finetune", "predictive"])
@pytest.mark.parametrize("other", ["backbone.latent_channels=3", "backbone.patch=[4, 8, 8]"])
def test_a_student_of_another_shape_is_refused(stage, other, wan, shards, tmp_path):
    with pytest.raises(ConfigError, match=f"teacher: has latents t4s16c{CHANNELS} "):
        train(stage, shards, tmp_path, f"teacher={wan}", other)
