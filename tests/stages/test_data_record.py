"""What a run says about its data, in every stage that trains."""

import json

from pvvae.data.latents.shards import LatentDataset
from pvvae.data.shards.index import ShardIndex
from tests.stages.short import run_stage


def test_stages_of_clips_and_of_latents_count_the_same_clips(whole):
    facts = {
        stage: json.loads((whole / stage / "data.json").read_text())
        for stage in ("image_pretrain", "predictive", "decoder_finetune", "latte")
    }
    assert {f["unique_samples"] for f in facts.values()} == {8}
    assert {f["steps"] for f in facts.values()} == {5}
    for of in facts.values():
        assert of["epochs"] == of["drawn"] / 8
    assert (facts["latte"]["drawn"], facts["latte"]["samples"]) == (20, 8)
    assert facts["latte"]["tokens"] == 20 * 5 * 2 * 2
    # Ten micro-batches, each of one clip with 5 groups or of two with 3.
    pairs = facts["predictive"]["drawn"] - 10
    assert facts["predictive"]["tokens"] == ((10 - pairs) * 5 + pairs * 2 * 3) * 2 * 2


def test_latents_of_mirrored_clips_are_of_no_more_clips(shards, whole, tmp_path):
    latents = tmp_path / "latents"
    run_stage("extract_latents", shards, whole, f"run={latents}", "flips=true")
    run_stage("latte", shards, whole, f"run={tmp_path}/latte", f"latents={latents}", "steps=1")
    facts = json.loads((tmp_path / "latte/data.json").read_text())
    assert (facts["samples"], facts["drawn"], facts["unique_samples"]) == (16, 4, 4)
    assert facts["epochs"] == 0.5
    assert json.loads((latents / "train/stats.json").read_text())["unique"] == 8


def test_a_stage_opens_its_data_once(shards, whole, tmp_path, monkeypatch):
    opened = []

    def noting(function):
        def call(*words, **options):
            opened.append(str(words[-1]))
            return function(*words, **options)

        return call

    monkeypatch.setattr(ShardIndex, "open", noting(ShardIndex.open))
    monkeypatch.setattr(LatentDataset, "__init__", noting(LatentDataset.__init__))
    folders = {"image_pretrain": shards, "latte": whole / "extract_latents"}
    for stage, folder in folders.items():
        opened.clear()
        run_stage(stage, shards, whole, f"run={tmp_path / stage}", "steps=1")
        clips = {f"{shards}/held_out"}  # which say whether a latent's clip was trained on
        assert sorted(opened) == sorted({f"{folder}/held_out", f"{folder}/train"} | clips)
