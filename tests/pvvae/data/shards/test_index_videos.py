"""Different videos of one name count as different videos."""

import io
import tarfile
from fractions import Fraction

import numpy as np

from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.subset import fraction_of, join_shards, make_subset, subset_videos
from pvvae.data.video.video import write_video


def count(folder):
    return len(set(ShardIndex.open(folder).videos().tolist()))


def test_joined_folders_may_number_their_videos_alike(tmp_path):
    for seed, day in enumerate(("monday", "tuesday")):
        (tmp_path / day).mkdir()
        for i in range(3):
            frames = np.random.default_rng([seed, i]).integers(0, 255, (10, 32, 32, 3), np.uint8)
            write_video(tmp_path / day / f"{i}.mp4", frames, fps=8)
        pack(tmp_path / day, tmp_path / day[0], short_side=32, frames=5)
    m, t, both, twice, four = (tmp_path / name for name in ("m", "t", "both", "twice", "four"))
    join_shards([m, t], both)
    join_shards([both, m], twice)
    assert (count(m), count(both), count(twice)) == (3, 6, 6)
    make_subset(both, four, fraction=fraction_of(both, 4, videos=True), seed=0, videos=True)
    subset = ShardIndex.open(four)
    assert (subset_videos(subset), len(subset)) == (4, 4 * len(ShardIndex.open(m)) // 3)
    join_shards([m, m], tmp_path / "same")
    assert set(ShardIndex.open(tmp_path / "same").videos()) == {b"0.mp4", b"1.mp4", b"2.mp4"}


def test_tars_may_each_start_their_keys_at_zero(tmp_path):
    np.save(clip := io.BytesIO(), np.zeros((1, 8, 8, 3), np.uint8))
    for shard in range(3):
        with tarfile.open(tmp_path / f"{shard:05d}.tar", "w") as tar:
            for key in range(3):
                member = tarfile.TarInfo(f"{key}.npy")
                member.size = len(clip.getvalue())
                tar.addfile(member, io.BytesIO(clip.getvalue()))
    assert count(tmp_path) == 9
    subset = make_subset(tmp_path, tmp_path / "one", fraction=Fraction(1, 9), seed=0, videos=True)
    assert subset.unique_samples == 1
