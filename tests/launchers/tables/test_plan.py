"""Packaged clips stand in for a data set that is not here, and for no other."""

from launchers.tables.plan import PAPER_DATA, Clips


def test_nothing_stands_in_for_clips_at_an_address(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    clips = Clips(tmp_path)
    assert clips.find("s3://bucket/clips", side=32) == "s3://bucket/clips"
    clips.check_shards("s3://bucket/clips", key="mine")
    assert clips.find(PAPER_DATA[0], side=32) == f"{tmp_path}/packaged/32"
    assert clips.replaced == [PAPER_DATA[0]]
