"""The mean-frame baseline of a reconstruction's evaluation."""

import pytest

from stages.evaluations import evaluate_reconstruction as stage


def test_the_mean_frame_is_taken_from_a_sample_of_a_large_training_set(
    shards, tmp_path, monkeypatch
):
    folders = {"clips": str(shards / "held_out"), "train": str(shards / "train")}
    config = stage.Config(run=str(tmp_path), vae="box:pca", height=32, width=32, num=2, **folders)
    clips = config.draw(config.clips, frames=config.frames)
    whole = stage._mean_frame_psnr(clips, config)
    counts, read_all = [], stage.read_all

    def counting(source, indices, **options):
        counts.append(len(indices))
        return read_all(source, indices, **options)

    monkeypatch.setattr(stage, "read_all", counting)
    monkeypatch.setattr(stage, "MEAN_CLIPS", 6)
    sampled = stage._mean_frame_psnr(clips, config)
    assert counts == [6, len(clips)]
    assert sampled != whole and sampled == pytest.approx(whole, abs=1.5)
