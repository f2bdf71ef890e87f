from pathlib import Path

import pytest

from launchers import cli
from launchers.recipe import prepared
from pvvae.data.prepare import pack
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.shards.index import ShardIndex
from tests.launchers.recipe.conftest import paper, write_videos


@pytest.mark.parametrize("source", ["videos", "list.csv"])
def test_many_videos_are_listed_once_until_a_file_changes(source, monkeypatch):
    monkeypatch.setenv("PVVAE_CACHE", "cache")
    monkeypatch.setattr(prepared, "CACHED_FROM", 3)
    calls, find = [], prepared.find_any
    monkeypatch.setattr(prepared, "find_any", lambda *a, **k: calls.append(a) or find(*a, **k))
    write_videos("videos/a")
    Path("list.csv").write_text("file\n" + "".join(f"videos/a/64_{n}.mp4\n" for n in range(3)))
    Path("videos/a/64_0.txt").write_text("red")

    def in_a_new_process():
        monkeypatch.setattr(prepared, "LISTED", {})
        assert paper(f"videos={source}", "size=tiny").jobs[0].preparation.sources == 3
        return list(prepared.list_sources(cli.parse(["data", "prepare", source, "out"])).sources)

    assert in_a_new_process() == in_a_new_process() and len(calls) == 1
    Path("videos/a/64_0.txt").write_text("green")
    assert in_a_new_process()[0].caption == "green" and len(calls) == 2

    monkeypatch.setattr(pack, "find_any", None)  # nor do the tasks of an array list them
    for part in ("1/2", "2/2"):
        monkeypatch.setattr(prepared, "LISTED", {})
        options = ["--short-side", "32", "--processes", "1", "--keep-copies", "--part", part]
        assert cli.main(["data", "prepare", source, "out", *options]) == 0
    sides = [ShardIndex.open(f"out/{side}") for side in ("train", "held_out")]
    assert {side.caption(i) for side in sides for i in range(len(side))} == {"green", ""}
    assert len(calls) == 2


def test_clips_that_were_enlarged_are_not_taken_for_clips_that_keep_their_size():
    write_videos()
    pack.pack("videos", "out", short_side=96)
    folder = prepared.PreparedFolder(Path("out"))
    assert folder.has_settings(PackSettings(short_side=96))
    assert not folder.has_settings(PackSettings(short_side=96, enlarge=False))
