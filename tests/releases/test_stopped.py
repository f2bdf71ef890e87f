"""What 0.9.0 stored under Python 3.11 and torch 2.13 continues, and gives the same pictures."""

import json
from functools import partial
from pathlib import Path

import numpy as np
import pytest
import torch

from launchers import cli
from pvvae.autoencoder import autoencoder
from pvvae.latents import StoredLatents
from tests.launchers.studies.in_process import run_in_this_process
from tests.releases.logs import assert_same_training
from tests.releases.record import unpack
from tests.releases.record_stopped import FOLDER, FORECAST, PICTURES, RECONSTRUCT, RECORDED, TIMED

TRAINED = "timed/runs/vae*/[!.]*"


@pytest.fixture(params=RECORDED, autouse=True)
def stored(request, group, tmp_path, monkeypatch):
    unpack(FOLDER / f"{request.param}.tar.xz", tmp_path)
    monkeypatch.chdir(tmp_path)
    run_in_this_process(monkeypatch)


def read(pattern):
    """The JSON files that match, to 12 digits, and without the version that last wrote them."""
    parse = partial(json.loads, parse_float=lambda text: float(f"{float(text):.12g}"))
    found = {path: parse(path.read_text()) for path in Path().glob(pattern)}
    assert found
    return {path: plain | {"pvvae_version": None} for path, plain in found.items()}


def within(now, kept):
    """The part with the earlier keys, since an outcome gains the measures that its runs have."""
    if not isinstance(kept, dict):
        return now
    return {key: within(now[key], value) for key, value in kept.items()}


def test_a_study_at_equal_time_continues_its_run_with_the_stored_budget():
    kept, runs = read("timed/outcomes/*") | read("timed/budgets.json"), set(Path().glob(TRAINED))
    assert cli.main(TIMED.split()) == 0
    now = read("timed/outcomes/*") | read("timed/budgets.json")
    assert within(now, kept) == kept and set(Path().glob(TRAINED)) == runs
    (run,) = Path().glob("timed/runs/vae/deep-*")
    assert_same_training(run / "metrics.jsonl", Path("expected.jsonl"))
    (new,) = [outcome for path, outcome in now.items() if path not in kept]
    old = json.loads(Path("expected.json").read_text())
    assert new["values"]["psnr"] == pytest.approx(old["values"]["psnr"], rel=1e-3)


def test_a_stored_forecast_is_tested_by_a_size_that_is_added():
    kept = read("sizes/outcomes/*") | read("sizes/forecast-*")
    assert cli.main(FORECAST.replace("[1,2,4]", "[1,2,4,8]").split()) == 0
    now = read("sizes/outcomes/*") | read("sizes/forecast-*")
    assert kept.items() <= now.items() and len(now) == len(kept) + 1
    assert "the stored forecast" in Path("sizes/study.md").read_text()


def test_overlapping_clips_keep_their_latents():
    torch.manual_seed(0)
    latents = np.stack([item["latent"] for item in StoredLatents("runs/latents")])
    assert len(latents) > 8  # the number of videos
    np.testing.assert_allclose(latents, np.load("latents.npy"), atol=1e-4)
    assert cli.main(["train", "latents.yaml"]) == 0


def test_a_reconstructed_folder_makes_only_its_missing_video():
    kept, scores = Path("rebuilt/0.mp4").stat(), Path("rebuilt/scores.csv").read_text()
    Path("rebuilt/1.mp4").unlink()
    assert cli.main(RECONSTRUCT.split()) == 0
    assert Path("rebuilt/1.mp4").is_file()
    assert Path("rebuilt/0.mp4").stat().st_mtime_ns == kept.st_mtime_ns
    assert Path("rebuilt/scores.csv").read_text().splitlines()[:2] == scores.splitlines()[:2]


def test_the_bundled_models_give_the_same_pictures_of_whole_frames(monkeypatch):
    monkeypatch.setattr(autoencoder, "do_tiles_help", lambda *_: False)
    exec(PICTURES, made := {})
    with np.load("pictures.npz") as expected:
        assert made["pictures"].keys() == expected.keys()
        for name, picture in made["pictures"].items():
            np.testing.assert_allclose(picture.astype(int), expected[name], atol=1, err_msg=name)
