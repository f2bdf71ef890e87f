"""Clips that are measured, at the rate that is learned."""

from pathlib import Path

import numpy as np
import pytest

from pvvae.data.clips import DataConfig
from pvvae.data.held_out import held_out_clips
from pvvae.data.prepare.pack import pack
from pvvae.data.schedule import Bucket
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.run.run import RunConfig
from pvvae.vae.validation import HeldOutConfig


@pytest.fixture
def mixed(tmp_path: Path) -> ShardIndex:
    """A second of video at 24 frames a second, two thirds of one, and two at 4 a second."""
    generator = np.random.default_rng(0)
    for name, frames, fps in (("a", 25, 24), ("b", 17, 24), ("c", 9, 4)):
        clip = generator.integers(0, 255, (frames, 32, 32, 3), np.uint8)
        write_video(tmp_path / f"videos/{name}.mp4", clip, fps=fps)
    pack(tmp_path / "videos", tmp_path / "out", frames=9, short_side=32, store="file")
    return ShardIndex.open(tmp_path / "out")


def test_only_clips_that_have_the_rate_are_taken_and_the_others_are_counted(mixed, capsys):
    clips = held_out_clips(mixed.folder, frames=9, height=32, width=32, fps=8)
    (clip,) = clips
    assert clip.source == "a.mp4"
    whole = read_clip(mixed, mixed.column("source").tolist().index(b"a.mp4"), frames=25)
    assert np.array_equal(clip.frames, whole[::3])
    assert "2 of 3 samples are left out where 9 frames at 8 a second" in capsys.readouterr().err
    with pytest.raises(ConfigError, match="none of 3 samples has 9 frames at 2 a second"):
        held_out_clips(mixed.folder, frames=9, height=32, width=32, fps=2)


@pytest.mark.parametrize(("rate", "every"), [({"fps": 12.0}, 2), ({"frame_stride": 2}, 2), ({}, 1)])
def test_a_vae_is_measured_at_the_rate_that_it_learns(rate, every, mixed):
    data = DataConfig(
        train="train",
        held_out=str(mixed.folder),
        slots=1,
        buckets=(Bucket(frames=5, height=32, width=32, batch=1),),
        **rate,
    )
    run = RunConfig(run="unused", score_on="all")
    clips, _ = HeldOutConfig(frames=5, height=32, width=32).open(run, data)
    assert clips is not None
    whole = read_clip(mixed, mixed.column("source").tolist().index(b"a.mp4"), frames=25)
    assert np.array_equal(clips[0].frames, whole[::every][:5])


def test_one_clip_of_each_video_is_the_first_or_any_that_the_seed_draws(shards: Path) -> None:
    def starts(seed: int | None) -> list[int]:
        clips = held_out_clips(shards / "train", frames=17, height=32, width=32, limit=4, seed=seed)
        assert len({clip.source for clip in clips}) == 4
        return [clips.sample(i).start for i in range(4)]

    assert starts(None) == [0, 0, 0, 0]
    assert {start for seed in range(3) for start in starts(seed)} == {0, 17}
    assert starts(1) == starts(1)
