"""Lapped, distilled and single-file VAEs of a release open, and its generator samples."""

from pathlib import Path

import pytest
import torch
from safetensors.torch import load_file

from launchers import cli
from pvvae.autoencoder import Autoencoder
from pvvae.data.video.video import probe
from tests.releases.logs import assert_same_training
from tests.releases.record import unpack
from tests.releases.record_models import EXPORTED, MODELS, RECORDED, TRAINED

recorded = pytest.mark.parametrize("release", RECORDED, indirect=True)


@pytest.fixture
def models(release):
    unpack(MODELS / f"{release}.tar.xz")


@recorded
def test_runs_and_single_files_give_the_same_latents_and_pixels(models):
    opened = [(n, Autoencoder.from_pretrained(f"exports/{n}.safetensors")) for n in EXPORTED]
    for name, vae in (*opened, *((n, Autoencoder.from_run(f"runs/{n}")) for n in TRAINED)):
        expected = load_file(f"expected/{name}.safetensors")
        latents = vae.encode(expected["x"]).latent_dist.mode()
        found = {"x": expected["x"], "latents": latents, "pixels": vae.decode(latents).sample}
        torch.testing.assert_close(found, expected, rtol=1e-3, atol=1e-3)


@recorded
@pytest.mark.parametrize("name", TRAINED)
def test_the_original_command_continues_with_the_same_numbers(models, name, capsys):
    assert cli.main(["train", f"{name}.yaml"]) == 0
    assert "going on from step 2" in capsys.readouterr().out
    assert_same_training(Path(f"runs/{name}/metrics.jsonl"), Path(f"expected/{name}.jsonl"))


def test_a_stored_latte_samples_from_another_folder_at_its_clips_rate(release, monkeypatch):
    monkeypatch.chdir("exports")
    assert cli.main(["sample", "--run", "../runs/latte", "--num", "1", "--steps", "1"]) == 0
    (sheet,) = Path("../runs/latte_samples").glob("*/contact_sheet.mp4")
    assert probe(sheet).fps == 25
