"""Packaged clips stand in for a data set that is not here, and for no other."""

from pathlib import Path

from launchers.tables.plan import Clips


def test_nothing_stands_in_for_clips_at_an_address(tmp_path: Path) -> None:
    clips = Clips(tmp_path)
    assert clips.find("s3://bucket/clips", side=32) == "s3://bucket/clips"
    clips.check_shards("s3://bucket/clips", key="mine")
    assert clips.find(f"{tmp_path}/none", side=32) == f"{tmp_path}/packaged/32"
    assert clips.replaced == [f"{tmp_path}/none"]
