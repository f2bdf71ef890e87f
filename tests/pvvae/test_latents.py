"""Stored latents as a torch data set: the same as Latte's, in any DataLoader, and decodable."""

import re
import shutil
import subprocess
import sys

import pytest
import torch
from torch.utils.data import DataLoader, DistributedSampler

from pvvae.data.latents.batches import CachedLatents, Demand
from pvvae.data.latents.shards import channel_statistics, write_statistics
from pvvae.errors import ConfigError
from pvvae.latents import StoredLatents
from pvvae.pretrained.vae_source import open_vae
from tests.stages.short import run_stage
from tests.support.processes import ROOT

VAE = "box:lapped_cnn"


@pytest.fixture(scope="module")
def run(shards, tmp_path_factory, group):
    runs = tmp_path_factory.mktemp("project") / "runs/mine"
    run_stage("extract_latents", shards, runs, f"vae={VAE}", f"run={runs}/latents")
    return runs / "latents"


def test_items_are_what_latte_trains_and_validates_on(run):
    demand = Demand(batch=3, micro_batches=1, steps=1, seed=0, validated=2, sp_size=1)
    source, train = CachedLatents(run, demand), StoredLatents(run)
    (batch,) = source.iterate(0, [0])
    for row, index in enumerate(source.schedule.sample_ids(batch.positions)):
        torch.manual_seed(row)
        item = train[index]
        torch.manual_seed(row)
        expected = source.scale.normalize(batch.posterior.sample(torch.randn(train.shape)))[row]
        assert torch.equal(item["latent"], expected.cpu())
        assert item["label"] == batch.labels[row]
    assert not torch.equal(train[0]["latent"], train[0]["latent"])
    assert train.classes == source.scale.classes != ()
    held_out = [item["latent"] for item in StoredLatents(run, "held_out")]
    validated = source.scale.normalize(source.held_out_mean(0))
    assert any(torch.equal(z, validated) for z in held_out)


def test_normalised_and_raw_latents_decode_alike(run):
    scaled, raw = (StoredLatents(run, sample=False, normalized=one) for one in (True, False))
    z = raw[-1]["latent"][None]
    torch.testing.assert_close(scaled.denormalize(scaled[-1]["latent"]), z[0])
    expected = open_vae(VAE).backbone.decode(z).clamp(-1, 1)
    torch.testing.assert_close(raw.decode(z), expected)
    torch.testing.assert_close(scaled.decode(scaled.normalize(z)), expected, atol=1e-4, rtol=0)


@pytest.mark.parametrize("start", ["fork", "spawn"])
def test_workers_give_a_ranks_share_in_batches(run, start):
    data = StoredLatents(run, sample=False)
    data.decode(data[0]["latent"][None])  # files and the VAE are open when the workers start
    sampler = DistributedSampler(data, num_replicas=2, rank=1)
    batches = list(
        DataLoader(
            data, batch_size=2, sampler=sampler, num_workers=1, multiprocessing_context=start
        )
    )
    assert torch.cat([batch["index"] for batch in batches]).tolist() == list(sampler)
    expected = torch.stack([data[index]["latent"] for index in sampler])
    assert torch.equal(torch.cat([batch["latent"] for batch in batches]), expected)
    assert batches[0]["caption"] == ["", ""]
    assert batches[0]["label"].dtype == torch.int64


def test_held_out_labels_refer_to_the_training_classes(run, tmp_path):
    copy, before = shutil.copytree(run, tmp_path / "copy"), StoredLatents(run, "held_out")
    folder = copy / "held_out"
    write_statistics(folder, channel_statistics(folder), classes=["unseen", before.classes[0]])
    found = [item["label"] for item in StoredLatents(copy, "held_out")]
    assert found == [item["label"] - 1 for item in before]


def test_mistakes_are_one_line(run, tmp_path):
    copy = shutil.copytree(run, tmp_path / "copy", ignore=shutil.ignore_patterns("held_out"))
    (copy / "train/00000.safetensors").write_bytes(b"cut")
    z = StoredLatents(run)[0]["latent"]
    for attempt, line in (
        (lambda: StoredLatents(tmp_path / "none"), "missing or unfinished"),
        (lambda: StoredLatents(run / "train"), "name the run folder above it"),
        (lambda: StoredLatents(run, "test"), "must be train or held_out"),
        (lambda: StoredLatents(copy, "held_out"), "has no held-out split"),
        (lambda: StoredLatents(copy)[0], "00000.safetensors: damaged"),
        (lambda: StoredLatents(run).decode(z), "takes a batch"),
        (lambda: StoredLatents(run).denormalize(z[:1]), "must have the shape"),
        (lambda: StoredLatents(run, vae="box:pca").decode(z[None]), "did not encode these"),
        (lambda: StoredLatents(run, vae=tmp_path / "gone").decode(z[None]), "as vae="),
    ):
        with pytest.raises(ConfigError, match=line) as caught:
            attempt()
        assert "\n" not in str(caught.value)


def test_the_manuals_example_runs_as_written_without_deepspeed(run):
    block, _ = re.findall(r"```python\n(.*?)```", (ROOT / "docs/latents.md").read_text(), re.DOTALL)
    check = "import sys; assert 'deepspeed' not in sys.modules; print(tuple(video.shape))"
    project = run.parents[2]
    program = f"import sys; sys.path.insert(0, {str(ROOT)!r})\n{block}\n{check}"
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=project, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert re.search(r"held-out loss: \d\.\d+\n\(1, 3, 17, 32, 32\)", done.stdout)
    assert (project / "sample.mp4").stat().st_size


def test_decoding_passes_gradients_to_latents_that_want_them(run):
    data = StoredLatents(run)
    z = data[0]["latent"][None]
    assert not data.decode(z).requires_grad
    data.decode(z.requires_grad_()).sum().backward()
    assert z.grad.any()


def test_a_pipelines_folder_stands_for_its_latents(run, tmp_path):
    (tmp_path / "latents").symlink_to(run)
    own, found = (StoredLatents(one, sample=False) for one in (run, tmp_path))
    assert torch.equal(found[0]["latent"], own[0]["latent"])
    (tmp_path / "more").symlink_to(run)
    with pytest.raises(ConfigError, match="has no single run of extract_latents"):
        StoredLatents(tmp_path)
