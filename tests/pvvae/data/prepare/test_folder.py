"""Packed folders lose files, gain sources, and are shared."""

import json
import os
import shutil
import stat
from fractions import Fraction

import pytest

from pvvae.data.prepare import writing
from pvvae.data.prepare.pack import pack
from pvvae.data.shards import samples
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.subset import join_shards, make_subset
from pvvae.errors import ConfigError

SMALL = {"short_side": 32, "shards": 2, "clips_per_shard": 2}


def files(folder):
    return {p.relative_to(folder): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def names(folder):
    return {name.decode() for name in ShardIndex.open(folder).column("source").tolist()}


@pytest.mark.parametrize("store", ["frames", "file"])
def test_any_lost_file_is_written_again_with_the_same_bytes(
    store, dataset, tmp_path, make_video, monkeypatch
):
    monkeypatch.setattr(samples, "INLINE", 0)
    make_video(dataset / "cats/long.mp4", frames=17 * 3)  # a unit of two tars
    (dataset / "cats/a.txt").write_text("a cat")
    out, options = tmp_path / "out", SMALL | {"held_out": ["dogs/c.mp4"], "store": store}
    pack(dataset, out, **options)
    whole = files(out)
    lost = [path for path in whole if path.name != "sources.jsonl"]
    assert {path.suffix for path in lost} == {".tar", ".json", ".samples", ".details", ".captions"}
    for path in lost:
        (out / path).unlink()
        report = pack(dataset, out, **options)
        assert f"{out / path}: missing or truncated, so written again" in report.notes
        assert files(out) == whole


def test_a_truncated_tar_is_written_again_by_parts_after_a_rename(dataset, tmp_path):
    out = tmp_path / "out"
    pack(dataset, out, **SMALL)
    (dataset / "cats/b.mp4").rename(dataset / "cats/renamed.mp4")
    pack(dataset, out, **SMALL)
    whole = files(out)
    os.truncate(out / "00001.tar", 512)
    for k in (1, 2):
        pack(dataset, out, **SMALL, part=(k, 2))
    assert files(out) == whole


def test_a_tar_that_is_lost_with_one_of_its_videos_keeps_the_others(dataset, tmp_path):
    out = tmp_path / "out"
    pack(dataset, out, **SMALL)
    for path in (
        out / "00000.tar",
        dataset / "cats/a.mp4",
        out / "00002.tar",
        dataset / "dogs/c.mp4",
    ):
        path.unlink()
    assert "no longer among the sources: 2, such as cats/a.mp4" in str(pack(dataset, out, **SMALL))
    index = ShardIndex.open(out)
    assert names(out) == {"cats/b.mp4", "dogs/d.mp4"}
    assert all(index.read(i).startswith(b"\x93NUMPY") for i in range(len(index)))


def test_a_tar_that_is_lost_before_the_pack_is_finished_is_written_again(dataset, tmp_path):
    pack(dataset, tmp_path / "whole", **SMALL)
    pack(dataset, tmp_path / "out", **SMALL, part=(1, 2))
    (tmp_path / "out/.unfinished/000000-000.tar").unlink()
    pack(dataset, tmp_path / "out", **SMALL)
    assert files(tmp_path / "out") == files(tmp_path / "whole")


def test_so_it_is_where_sources_have_come_meanwhile(dataset, tmp_path, make_video):
    out = tmp_path / "out"
    pack(dataset, out, **SMALL, part=(1, 2))
    (out / ".unfinished/000000-000.tar").unlink()
    make_video(dataset / "birds/new.mp4", frames=18)
    assert pack(dataset, out, **SMALL).folders[0].num_clips == 7
    assert len(set(ShardIndex.open(out).column("key").tolist())) == 7


@pytest.mark.parametrize("side", ["train", "held_out"])
def test_lost_records_are_named_with_a_remedy_that_keeps_the_split(side, dataset, tmp_path):
    out, options = tmp_path / "out", SMALL | {"held_out_fraction": None}
    pack(dataset, out, **options)
    whole = files(out)
    (out / side / "sources.jsonl").unlink()
    with pytest.raises(
        ConfigError, match=f"sources.jsonl: missing.*delete the folder {out / side} "
    ):
        pack(dataset, out, **options)
    shutil.rmtree(out / side)
    pack(dataset, out, **options)
    assert files(out) == whole


def test_a_lost_index_does_not_let_other_settings_in(dataset, tmp_path):
    pack(dataset, tmp_path / "out", **SMALL)
    whole = files(tmp_path / "out")
    (tmp_path / "out/index.json").unlink()
    with pytest.raises(ConfigError, match=r"index\.json: missing"):
        ShardIndex.open(tmp_path / "out")
    with pytest.raises(ConfigError, match=r"holds another pack \(stride: 1 != 2\)"):
        pack(dataset, tmp_path / "out", **SMALL, stride=2)
    pack(dataset, tmp_path / "out", **SMALL)
    assert files(tmp_path / "out") == whole


@pytest.mark.parametrize("kind", ["subset", "join"])
def test_subsets_and_joins_restore_their_files(kind, dataset, tmp_path):
    for name in ("cats/a", "cats/b", "dogs/c", "dogs/d"):
        (dataset / f"{name}.txt").write_text(f"of {name}.mp4")
    source, out = tmp_path / "source", tmp_path / "out"
    pack(dataset, source, **SMALL)

    def make():
        if kind == "join":
            return join_shards([source, source], out)
        return make_subset(source, out, fraction=Fraction(1, 2), seed=0)

    make()
    index, whole = ShardIndex.open(out), files(out)
    assert all(index.caption(i) == f"of {index.sample(i).source}" for i in range(len(index)))
    for path in whole:
        (out / path).unlink()
        make()
        assert files(out) == whole


def test_another_label_needs_no_decoding(dataset, tmp_path, monkeypatch):
    out = tmp_path / "out"
    pack(dataset, out, **SMALL, held_out=["dogs/d.mp4"])
    (dataset / "cats").rename(dataset / "tigers")
    monkeypatch.setattr(writing, "Cutting", None)
    pack(dataset, out, **SMALL, held_out=["dogs/d.mp4"])
    train, held_out = (ShardIndex.open(out / side) for side in ("train", "held_out"))
    assert train.classes == held_out.classes == ("dogs", "tigers")
    assert (train.column("label").tolist(), held_out.sample(0).label) == ([1, 1, 1, 1, 0], 0)


def test_a_video_that_has_changed_stays_on_its_side(dataset, tmp_path, make_video):
    out, options = tmp_path / "out", SMALL | {"held_out_fraction": None}
    pack(dataset, out, **options)
    (name,) = names(out / "held_out")
    make_video(dataset / name, frames=17 * 3)
    assert f"changed since they were packed: 1, such as {name}" in str(
        pack(dataset, out, **options)
    )
    assert (names(out / "held_out"), len(ShardIndex.open(out / "held_out"))) == ({name}, 3)


def test_a_single_video_may_be_the_source_and_be_joined_by_others(tmp_path, make_video):
    path = make_video(tmp_path / "videos/it's a.mp4", frames=17 * 3)
    out, options = tmp_path / "out", SMALL | {"held_out_fraction": None}
    for k in range(1, 6):
        pack(path, out, **options, part=(k, 5))
    report = pack(path, out, **options)
    assert [(side.num_clips, side.already_done) for side in report.folders] == [
        (2, True),
        (1, True),
    ]
    make_video(tmp_path / "videos/b.mp4", frames=17)
    report = pack(path.parent, out, **options)
    assert ([side.num_clips for side in report.folders], report.notes) == ([3, 1], ())
    assert names(out / "held_out") == {"b.mp4"}


@pytest.mark.parametrize("store", ["frames", "video"])
def test_the_short_side_can_be_a_maximum(store, tmp_path, make_video):
    for name, size in (("large", (128, 96)), ("small", (20, 30))):
        make_video(tmp_path / f"videos/{name}.mp4", frames=17, size=size)
    report = pack(tmp_path / "videos", tmp_path / "out", short_side=48, enlarge=False, store=store)
    index = ShardIndex.open(tmp_path / "out")
    assert [(index.sample(i).height, index.sample(i).width) for i in (0, 1)] == [(64, 48), (20, 30)]
    assert report.notes == ()
    with pytest.raises(ConfigError, match="enlarge: False != True"):
        pack(tmp_path / "videos", tmp_path / "out", short_side=48, store=store)


def test_every_file_follows_the_umask(dataset, tmp_path):
    (dataset / "cats/a.txt").write_text("a cat")
    before = os.umask(0o002)
    try:
        pack(dataset, tmp_path / "lab/out", **SMALL, part=(1, 2))
        modes = {(p.is_dir(), p.stat().st_mode) for p in (tmp_path / "lab").rglob("*")}
        pack(dataset, tmp_path / "lab/out", **SMALL)
    finally:
        os.umask(before)
    modes |= {(p.is_dir(), p.stat().st_mode) for p in (tmp_path / "lab").rglob("*")}
    assert {(is_dir, stat.S_IMODE(mode)) for is_dir, mode in modes} == {
        (True, 0o775),
        (False, 0o664),
    }


def test_a_finished_folder_needs_no_write_access(dataset, tmp_path, monkeypatch):
    out = tmp_path / "out"
    pack(dataset, out, **SMALL)
    for path in (tmp_path, out):
        path.chmod(0o555)
    monkeypatch.chdir(tmp_path)
    is_root = os.geteuid() == 0
    os.seteuid(65534 if is_root else os.geteuid())
    try:
        reports = [pack("videos", "out", **SMALL, part=part) for part in ((1, 2), None)]
        clips = len(ShardIndex.open("out"))
    finally:
        os.seteuid(0 if is_root else os.geteuid())
        for path in (tmp_path, out):
            path.chmod(0o755)
    assert ([report.folders[0].already_done for report in reports], clips) == ([True, True], 6)


def test_the_usual_settings_are_stored_as_earlier_releases_did(dataset, tmp_path):
    pack(dataset, tmp_path / "out", **SMALL)
    assert "enlarge" not in json.loads((tmp_path / "out/index.json").read_text())["settings"]
