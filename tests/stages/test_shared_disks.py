"""Runs on a cluster's scratch disk: a whole lab reads them, and single files get purged."""

import os
import shutil
import stat
from contextlib import chdir
from pathlib import Path

import pytest
import yaml

from launchers import cli
from pvvae.errors import ConfigError
from pvvae.pretrained.runs import checkpoint_of
from pvvae.run.completeness import FILES
from pvvae.run.folder import is_finished
from pvvae.run.inputs import changed_inputs
from stages import program

CONFIGS = {
    "latents": {
        **{"stage": "extract_latents", "vae": "box:pca", "train": "data", "clips_per_shard": 4},
        **{"frames": 17, "height": 32, "width": 32},
    },
    "latte": {
        **{"stage": "latte", "latents": "runs/latents", "steps": 2, "batch": 4, "slots": 1},
        "denoiser": {"like": "box:vit_latte", "latent_channels": 64, "num_classes": 2, "depth": 2},
        "optimizer": {"lr": 3e-3, "schedule": "constant", "warmup": 0},
        "engine": {"zero_stage": 0, "precision": "fp32", "ema_decay": 0.9},
        "loop": {"log_every": 1, "checkpoint_every": 1},
    },
    "samples": {"stage": "generate", "latte": "runs/latte", "num": 2, "sampler": {"steps": 1}},
}


def train(name, **sets):
    stage = program.resume(Path(f"{name}.yaml"), sets)
    if not stage.already_finished():
        stage.run(stage.config)


@pytest.fixture(scope="module")
def trained(tmp_path_factory, shards, group):
    folder = tmp_path_factory.mktemp("project")
    shutil.copytree(shards / "train", folder / "data")
    before = os.umask(0o002)
    try:
        with chdir(folder):
            for name, config in CONFIGS.items():
                Path(f"{name}.yaml").write_text(yaml.safe_dump(config | {"run": f"runs/{name}"}))
                train(name)
    finally:
        os.umask(before)
    return folder


@pytest.fixture
def project(trained, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(trained, tmp_path / "copy"))


def test_every_file_follows_the_umask(trained):
    modes = {(p.is_dir(), stat.S_IMODE(p.stat().st_mode)) for p in (trained / "runs").rglob("*")}
    assert modes == {(False, 0o664), (True, 0o775)}


@pytest.mark.parametrize(
    ("name", "file", "recorded"),
    [
        ("latents", "train/00000.safetensors", True),
        ("latents", "train/00001.safetensors", False),
        ("latents", "train/index.safetensors", True),
        ("latents", "config.yaml", True),
        ("latte", "checkpoints/step_00000002/denoiser/part_00000.safetensors", False),
        ("latte", "checkpoints/step_00000002/manifest.json", True),
        ("latte", "generator.json", True),
        ("samples", "clips/000001.npy", False),
        ("samples", "labels.json", True),
    ],
)
def test_a_purged_file_is_named_and_made_again(project, capsys, name, file, recorded):
    run = Path("runs", name)
    content = (run / file).read_bytes()
    (run / file).unlink()
    if not recorded:  # as in a run of an earlier release
        (run / FILES).unlink()
    assert not is_finished(run)
    assert [changed_inputs(Path("runs", later)) for later in ("latte", "samples")] == [[], []]
    train(name)
    assert f"{run}: {file} is missing, so it is made again" in capsys.readouterr().err
    assert is_finished(run)
    if not file.endswith(("manifest.json", "generator.json")):  # these hold paths
        assert (run / file).read_bytes() == content


def test_lost_weights_are_named_and_not_trained_anew_unasked(project, capsys):
    for part in Path("runs/latte").rglob("part_*"):
        part.unlink()
    lost = "checkpoints/step_00000002/denoiser/part_00000.safetensors is missing"
    train("latte")
    assert cli.main(["status", "runs/latte"]) == 0
    said = capsys.readouterr().out
    assert said.count(lost) == 2 and "is finished" not in said
    with pytest.raises(ConfigError, match=lost):
        checkpoint_of(Path("runs/latte"))


def test_training_says_that_a_purged_shard_is_missing(project, capsys):
    Path("runs/latents/train/00000.safetensors").unlink()
    train("latte", run="runs/other", steps=4)
    said = capsys.readouterr().err
    assert "00000.safetensors: is missing" in said and "damaged" not in said


def test_samples_that_have_lost_their_labels_are_not_measured(project):
    Path("runs/samples/labels.json").unlink()
    Path("scores.yaml").write_text("{stage: evaluate_shapes, run: runs/x, samples: runs/samples}")
    with pytest.raises(ConfigError, match=r"^samples: runs/samples: labels\.json is missing"):
        train("scores")
