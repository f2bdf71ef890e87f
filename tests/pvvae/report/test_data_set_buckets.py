"""The bucket table counts what training would take and leave."""

import re
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.schedule import Bucket, MoreData
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.report.data_set import BucketMembers, PricedBucket, bucket_table, members

Videos = Callable[..., ShardIndex]


@pytest.fixture
def videos(tmp_path: Path) -> Videos:
    """Packs one video of each (frames, rate, rows, columns) whole."""

    def packed(name: str, *kinds: tuple[int, float, int, int]) -> ShardIndex:
        generator = np.random.default_rng(0)
        for number, (frames, fps, height, width) in enumerate(kinds):
            clip = generator.integers(0, 255, (frames, height, width, 3), np.uint8)
            write_video(tmp_path / f"{name}/{number}.mp4", clip, fps=fps)
        pack(tmp_path / name, tmp_path / f"{name}.out", frames=2, short_side=32, store="file")
        return ShardIndex.open(tmp_path / f"{name}.out")

    return packed


def test_clips_are_counted_by_what_keeps_them_from_a_bucket(videos: Videos) -> None:
    index = videos("a", (17, 20, 32, 32), (17, 20, 32, 64), (9, 20, 32, 64))
    wide = Bucket(frames=17, height=32, width=48, batch=2)
    assert members(index, wide) == BucketMembers(1, too_short=1, too_small=1, unknown=0)
    assert members(index, wide, stride=2) == BucketMembers(0, 3, 0, 0)


def test_with_a_rate_the_table_counts_as_training_reads(videos: Videos) -> None:
    """At 8 frames a second, 9 frames last a second."""
    index = videos("a", (24, 24, 32, 32), (25, 24, 32, 32), (23, 24, 32, 32), (9, 4, 32, 32))
    bucket = Bucket(frames=9, height=32, width=32, batch=2)
    counted = members(index, bucket, fps=8)
    assert counted == BucketMembers(2, too_short=1, too_small=0, unknown=0, too_slow=1)
    reasons = []
    for i in range(len(index)):
        try:
            read_clip(index, i, frames=9, fps=8)
        except ConfigError as error:
            reasons.append(re.findall("lasts|shows fewer", str(error)))
    assert sorted(reasons) == [["lasts"], ["shows fewer"]]


def test_a_mixture_has_a_row_for_each_folder_that_a_bucket_takes_from(videos: Videos) -> None:
    one, other, photos = (
        videos(name, (frames, 20, 32, 32))
        for name, frames in (("one", 17), ("other", 9), ("photos", 2))
    )
    folders = [
        (MoreData(train="one"), one),
        (MoreData(train="other", weight=3), other),
        (MoreData(train="photos", buckets="image"), photos),
    ]
    buckets = [
        PricedBucket(Bucket(frames=frames, height=32, width=32, batch=2), None)
        for frames in (1, 17)
    ]
    rows = re.findall(
        "<tr><th>(.*?)</th>(.*?)</tr>", bucket_table(folders, buckets).partition("<tbody>")[2]
    )
    cells = {name: re.findall("<td>(.*?)</td>", row) for name, row in rows}
    # clips that fit, too short, too slow, too small, not known, clips in a batch, drawn
    assert {name: row[:7] for name, row in cells.items()} == {
        f"images of 32 x 32 from {photos.folder}": ["1", "0", "0", "0", "0", "2", "50%"],
        f"17 frames of 32 x 32 from {one.folder}": ["1", "0", "0", "0", "0", "2", "12%"],
        f"17 frames of 32 x 32 from {other.folder}": ["0", "1", "0", "0", "0", "2", "38%"],
    }
