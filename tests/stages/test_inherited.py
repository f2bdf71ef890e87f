"""Latent statistics travel with the weights for as long as the encoder is unchanged."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from pvvae.autoencoder import Autoencoder
from pvvae.data.held_out import held_out_clips
from pvvae.data.video.pixels import to_pixels
from pvvae.pretrained.inherited import weight_facts
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import read_config
from stages import program

MEAN, STD = [-0.5, 0.25, 1.0, -2.0], [0.5, 2.0, 1.5, 0.25]
CONFIG = """
stage: decoder_finetune
run: runs/first
init: vae
backbone: {name: wan, latent_channels: 4, encoder_width: 2, decoder_width: 2, blocks: 1,
  multipliers: [1, 1, 1, 1], time: [false, true, true], shortcuts: true, patch: 2}
steps: 1
data: {train: data/train, held_out: null, slots: 1, workers: 0,
  buckets: [{frames: 5, height: 16, width: 16, batch: 1}]}
held_out: {clips: 1, frames: 5, height: 16, width: 16}
objective: {max_drop_ratio: 0.0, weight_lpips: 0.0}
discriminator: null
engine: {zero_stage: 0, precision: fp32}
"""


def train(*overrides: str, config: str = "tiny.yaml") -> None:
    run, loaded = program.load(Path(config), overrides)
    run(loaded)


def exported(run: str, kind: str = "diffusers", *more: str) -> tuple[list[float], list[float]]:
    assert cli.main(["export", run, f"out_{kind}", "--format", kind, *more]) == 0
    config = json.loads(Path(f"out_{kind}/config.json").read_text())
    return config["latents_mean"], config["latents_std"]


@pytest.fixture(autouse=True)
def first_run(group, shards, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data").symlink_to(shards)
    Path("tiny.yaml").write_text(CONFIG)
    backbone = program.load(Path("tiny.yaml"), [])[1].backbone
    backbone.export(Path("vae"), backbone.build().state_dict())
    path, statistics = Path("vae/config.json"), {"latents_mean": MEAN, "latents_std": STD}
    path.write_text(json.dumps(json.loads(path.read_text()) | statistics))
    train()


@pytest.mark.parametrize("through", ["run", "pretrained", "safetensors"])
def test_a_second_run_exports_them_after_all_sources_are_gone(through):
    shutil.rmtree("vae")
    init = "runs/first" if through == "run" else f"runs/export.{through}"
    if through != "run":
        assert cli.main(["export", "runs/first", init, "--format", through]) == 0
    train("run=runs/second", f"init={init}")
    Path("runs/second").rename("moved")
    shutil.rmtree("runs")
    assert exported("moved") == exported("moved", "pretrained") == (MEAN, STD)


def test_a_trained_encoder_needs_measured_ones(capsys):
    train("stage=predictive", "run=runs/second", "init=runs/first")
    mean, std = exported("runs/second")
    assert exported("runs/second", "pretrained") == (mean, std) != (MEAN, STD)
    data = read_config(Path("runs/second"))["data"]
    shape = {key: data["buckets"][0][key] for key in ("frames", "height", "width")}
    x = to_pixels(np.stack([clip.frames for clip in held_out_clips(data["train"], **shape)]))
    z = load_vae(Path("runs/second")).backbone.encode(x)
    variance = z.mean.var((0, 2, 3, 4), correction=0) + z.logvar.exp().mean((0, 2, 3, 4))
    assert mean == pytest.approx(z.mean.mean((0, 2, 3, 4)).tolist(), abs=1e-5)
    assert std == pytest.approx(variance.sqrt().tolist(), abs=1e-5)
    Path("data").rename("away")
    for form in ("diffusers", "pretrained"):
        assert cli.main(["export", "runs/second", "refused", "--format", form]) == 2
        assert "cannot be measured on its training clips" in capsys.readouterr().err
        assert not Path("refused/config.json").exists()
    assert cli.main(["export", "runs/second", "weights.safetensors"]) == 0
    Path("away").rename("data")
    Path("latents.yaml").write_text(
        "{stage: extract_latents, run: latents, vae: runs/second, train: data/held_out, "
        "held_out: null, frames: 5, height: 16, width: 16}"
    )
    train(config="latents.yaml")
    measured = json.loads(Path("latents/train/stats.json").read_text())
    found = exported("runs/second", "diffusers", "--latents", "latents", "--overwrite")
    assert found == (measured["mean"], measured["std"])


def test_runs_without_a_record_follow_init_or_say_what_is_missing(monkeypatch, capsys):
    train("run=runs/second", "init=runs/first")
    for record in Path("runs").glob("*/inherited.json"):
        record.unlink()
    monkeypatch.chdir("runs")
    assert exported("second") == (MEAN, STD)
    shutil.rmtree("../vae")
    for form in ("diffusers", "pretrained"):
        assert cli.main(["export", "second", "refused", "--format", form]) == 2
        assert "came from vae, which is gone" in capsys.readouterr().err
    with pytest.warns(UserWarning, match="latents_mean and latents_std are unknown"):
        Autoencoder.from_run("second")


def test_a_config_without_statistics_has_the_defaults_of_diffusers():
    Path("vae/config.json").write_text('{"_class_name": "AutoencoderKLWan"}')
    facts = weight_facts(Path("vae")).latents
    assert (facts.mean[0], facts.std[0], len(facts.mean)) == (-0.7571, 2.8184, 16)
