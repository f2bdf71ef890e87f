"""Latents of clips and of the same clips mirrored."""

import json

import pytest
import torch

from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.video.pixels import to_pixels
from pvvae.errors import ConfigError
from pvvae.pretrained.vae_source import open_vae
from tests.stages.damage import damage
from tests.stages.short import run_stage

pytestmark = pytest.mark.usefixtures("group")


def test_mirrored_clips_come_after_all_others_and_only_in_training(whole, shards, tmp_path):
    runs = tmp_path / "plain", tmp_path / "both"
    for run, flips in zip(runs, ("false", "true"), strict=True):  # one by one: the same rounding
        run_stage("extract_latents", shards, whole, f"run={run}", f"flips={flips}", "batch=1")
    plain, both = (LatentDataset(run / "train") for run in runs)
    assert len(both) == 2 * len(plain)
    for i in range(len(plain)):
        assert torch.equal(both[i][0], plain[i][0])
        assert both[i][2] == both[len(plain) + i][2] == plain[i][2]
    clips = held_out_clips(shards / "train", frames=17, height=32, width=32)
    vae = open_vae(str(whole / "decoder_finetune"))
    mirrored = vae.backbone.encode(to_pixels(clips[1].frames).flip(-1)).mean[0]
    torch.testing.assert_close(both[len(plain) + 1][0].float(), mirrored, atol=2e-3, rtol=2e-3)
    held_out = [LatentDataset(r / "held_out") for r in runs]
    assert len(held_out[0]) == len(held_out[1])


def test_latents_are_of_clips_at_the_rate_that_is_asked_for(whole, shards, tmp_path):
    """The clips have 25 frames a second."""
    words = [f"run={tmp_path}/run", "frames=9", "fps=12.5", "batch=1"]
    run_stage("extract_latents", shards, whole, *words)
    latents = LatentDataset(tmp_path / "run/train")
    clip = held_out_clips(shards / "train", frames=17, height=32, width=32)[1]
    slower = open_vae(str(whole / "decoder_finetune")).backbone.encode(to_pixels(clip.frames[::2]))
    torch.testing.assert_close(latents[1][0].float(), slower.mean[0], atol=2e-3, rtol=2e-3)


@pytest.mark.parametrize("workers", ["null", "2"])
def test_a_damaged_clip_has_no_latent_and_ends_nothing(whole, shards, tmp_path, capsys, workers):
    bad = damage(shards, tmp_path / "bad", 3)
    run = tmp_path / "latents"
    words = (f"run={run}", "batch=1", f"workers={workers}")
    run_stage("extract_latents", bad, whole, *words, "flips=true", "clips_per_shard=1")
    assert "left out: " in capsys.readouterr().err
    found, sound = (LatentDataset(folder / "train") for folder in (run, whole / "extract_latents"))
    assert (len(sound), len(found), found.unique) == (8, 14, 7)
    for place, i in enumerate((0, 1, 2, 4, 5, 6, 7)):
        torch.testing.assert_close(found[place][0], sound[i][0], atol=2e-3, rtol=2e-3)
        assert found[place][2] == sound[i][2]
    (line,) = map(json.loads, (run / "quarantine.jsonl").read_text().splitlines())
    key = held_out_clips(shards / "train", frames=17, height=32, width=32).sample(3).key
    assert (line["key"], line["position"], line["instead"]) == (key, 3, "")


def test_latents_end_where_too_many_clips_are_damaged(whole, shards, tmp_path):
    bad = damage(shards, tmp_path / "bad", 3, 5)
    words = (f"run={tmp_path / 'latents'}", "max_unusable=0.1")
    with pytest.raises(ConfigError, match=r"names 2 of 10 clips .* more than 1; .* max_unusable"):
        run_stage("extract_latents", bad, whole, *words)
    run_stage("extract_latents", bad, whole, words[0], "max_unusable=0.2")
    assert len(LatentDataset(tmp_path / "latents/train")) == 6
