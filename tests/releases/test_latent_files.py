"""What 0.8.0 first stored still opens: latent files, vit_plus, and the notes beside runs."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

from launchers.cli import main
from pvvae.autoencoder import Autoencoder
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.run.origins import changes_of_run
from pvvae.run.readers import is_needed, readers_of
from stages import program
from tests.releases.logs import assert_same_training
from tests.releases.record import interrupt, unpack
from tests.releases.record_latent_files import FOLDER, RECORDED

RUN = Path("runs/vae")


@pytest.fixture(params=RECORDED, autouse=True)
def expected(request, tmp_path, monkeypatch):
    unpack(FOLDER / f"{request.param}.tar.xz", tmp_path)
    monkeypatch.chdir(tmp_path)
    with np.load("expected.npz") as arrays:
        return dict(arrays)


def test_videos_with_aligned_chroma_keep_their_pixels(expected):
    assert json.loads(Path("data/train/index.json").read_text())["settings"]["aligned_chroma"]
    clip = read_clip(ShardIndex.open("data/train"), 0, frames=9)
    np.testing.assert_allclose(clip.astype(int), expected["clip"], atol=1)


def test_a_latent_file_of_vit_plus_decodes_to_the_same_video(expected):
    vae = Autoencoder.from_pretrained(RUN).requires_grad_(False)
    video = np.asarray(vae.decode_video(vae.load_latents("z.safetensors")))
    np.testing.assert_allclose(video.astype(int), expected["video"], atol=1)


def test_an_abandoned_checkpoint_loads():
    kept = Autoencoder.from_pretrained("returned/checkpoints/abandoned_1/step_00000004")
    torch.testing.assert_close(kept.state_dict(), Autoencoder.from_pretrained(RUN).state_dict())


def test_the_note_of_a_reader_still_protects_its_checkpoint():
    first, last = sorted((RUN / "checkpoints").glob("step_*"))
    assert [run.name for run in readers_of(last)] == ["latents"]
    assert (is_needed(first), is_needed(last)) == (False, True)


def test_a_run_that_was_waiting_keeps_the_origins_of_its_values():
    changes = changes_of_run(Path("runs/later"), Path("vae.yaml"), {"steps": 2})
    assert ("a size of the release", {"steps": 2}) in [(one.source, one.sets) for one in changes]


def test_the_scores_of_a_reconstructed_folder_are_not_lost():
    before = Path("rebuilt/scores.csv").read_bytes()
    main(["reconstruct", "videos", "rebuilt", "--run", str(RUN)])
    assert before.count(b".mp4") >= 3 and Path("rebuilt/scores.csv").read_bytes() == before


def test_a_run_of_vit_plus_resumes_and_keeps_its_origins(group):
    log = Path(shutil.copy(RUN / "metrics.jsonl", "expected.jsonl"))
    origins = (RUN / "origins.yaml").read_text()
    engines = {path: json.loads(path.read_text()) for path in RUN.glob("deepspeed/*.json")}
    interrupt(RUN)
    start = program.resume(Path("vae.yaml"), {})
    start.run(start.config)
    assert_same_training(RUN / "metrics.jsonl", log)
    assert (RUN / "origins.yaml").read_text() == origins
    assert engines and all(path.is_file() for path in engines)
