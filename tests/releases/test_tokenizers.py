"""What 0.7.0 first stored still opens, with the same pixels, tokens and scores."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

from pvvae.autoencoder import Autoencoder
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.tars import SEAL
from pvvae.data.video.pixels import to_pixels
from pvvae.metrics.score_catalog import LABELS
from pvvae.report.runs.page import report_page
from pvvae.run.optimizer_states import PARTS, optimizer_bytes
from stages import program
from tests.releases.logs import assert_same_training
from tests.releases.record import interrupt, unpack
from tests.releases.record_tokenizers import FOLDER, RECORDED

RUN = Path("runs/vae")


@pytest.fixture(params=RECORDED, autouse=True)
def expected(request, tmp_path, monkeypatch):
    unpack(FOLDER / f"{request.param}.tar.xz", tmp_path)
    monkeypatch.chdir(tmp_path)
    with np.load("expected.npz") as arrays:
        return dict(arrays)


def test_balls_and_sealed_videos_keep_their_pixels(expected):
    assert SEAL in Path("data/train/00000.tar").read_bytes()
    for name in ("balls", "data"):
        clip = read_clip(ShardIndex.open(f"{name}/train"), 0, frames=9)
        np.testing.assert_allclose(clip.astype(int), expected[name], atol=1)


@pytest.mark.parametrize("source", ["runs/vae", "freed", "standalone"])
def test_a_bottleneck_keeps_its_tokens(source, expected):
    (freed,) = Path("freed/checkpoints").glob("step_*")
    assert {optimizer_bytes(part) for part in freed.glob(PARTS)} == {0}
    vae = Autoencoder.from_pretrained(source).requires_grad_(False)
    z = vae.encode(to_pixels(expected["balls"])).latent_dist.mode()
    assert np.array_equal(vae.tokens(z), expected["tokens"])
    np.testing.assert_allclose(vae.decode(z).sample[:, :, -1], expected["pixels"], atol=1e-5)


def test_the_label_of_a_metric_plugin_reaches_the_report():
    stored = json.loads((RUN / "plugin_metrics.json").read_text())
    assert stored[LABELS]["metric_bend"]["label"] in report_page(RUN)


def test_a_run_with_a_bottleneck_resumes(group):
    log = Path(shutil.copy(RUN / "metrics.jsonl", "expected.jsonl"))
    interrupt(RUN)
    start = program.resume(Path("vae.yaml"), {})
    start.run(start.config)
    assert_same_training(RUN / "metrics.jsonl", log)
