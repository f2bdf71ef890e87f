import json
import shutil
from dataclasses import replace

import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.prepare.sources import Source
from pvvae.data.shards.index import ShardIndex

SMALL = {"short_side": 32, "shards": 2, "clips_per_shard": 2}


def sources_of(out):
    sides = (
        ShardIndex.open(out / side).column("source").tolist() for side in ("train", "held_out")
    )
    return [set(side) for side in sides]


def test_a_single_video_is_held_out_from_its_end(tmp_path, make_video):
    make_video(tmp_path / "videos" / "a.mp4", frames=17 * 12)
    report = pack(tmp_path / "videos", tmp_path / "out", **SMALL, held_out_fraction=None)
    assert [folder.num_clips for folder in report.folders] == [11, 1]
    assert ShardIndex.open(tmp_path / "out/held_out").column("start").tolist() == [17 * 11]
    assert report.notes == ("one video alone: its end is held out, which is much like the rest",)


def test_more_videos_move_none_from_one_side_to_the_other(dataset, tmp_path, make_video):
    pack(dataset, tmp_path / "out", **SMALL, held_out_fraction=0.25)
    train, held_out = sources_of(tmp_path / "out")
    for number in range(8):
        make_video(dataset / "birds" / f"{number}.mp4", frames=17 + number)
    pack(dataset, tmp_path / "out", **SMALL, held_out_fraction=0.25)
    more = sources_of(tmp_path / "out")
    assert [train < more[0], held_out < more[1]] == [True, True]
    assert [len(side) for side in more] == [9, 3]


def test_clips_of_one_recording_are_on_one_side(tmp_path, make_video):
    for group in (1, 2):
        for clip in (1, 2, 3):
            name = f"v_Archery_g{group:02d}_c{clip:02d}.avi"
            make_video(tmp_path / "UCF-101/Archery" / name, frames=16 + 3 * group + clip)
    pack(tmp_path / "UCF-101", tmp_path / "out", **SMALL, held_out_fraction=None)
    recordings = [{name[:22] for name in side} for side in sources_of(tmp_path / "out")]
    assert sorted(map(len, recordings)) == [1, 1]
    assert recordings[0] != recordings[1]


def test_parts_of_one_file_are_on_one_side(tmp_path, make_video):
    rows = ["path,start,end"]
    for name in "abc":
        make_video(tmp_path / f"{name}.mp4", frames=60 + ord(name) % 4)
        rows += [f"{name}.mp4,{start},{start + 0.7}" for start in (0, 0.8, 1.6)]
    (tmp_path / "table.csv").write_text("\n".join(rows))
    pack(tmp_path / "table.csv", tmp_path / "out", **SMALL, held_out_fraction=None)
    files = [{name[:1] for name in side} for side in sources_of(tmp_path / "out")]
    assert sorted(map(len, files)) == [1, 2]
    assert not files[0] & files[1]


def test_of_the_parts_of_a_single_file_the_last_are_held_out(tmp_path, make_video):
    path = make_video(tmp_path / "a.mp4", frames=60)
    parts = [Source(path=path, name=str(n), start=n, stop=n + 17, video="a") for n in (40, 0, 20)]
    for left in ("", "held_out"):  # a kill may have left one side alone
        shutil.rmtree(tmp_path / "out" / left, ignore_errors=True)
        pack(parts, tmp_path / "out", **SMALL, held_out_fraction=None)
        assert sources_of(tmp_path / "out") == [{b"0", b"20"}, {b"40"}]


def test_parts_that_were_shared_out_before_stay_where_they_are(dataset, tmp_path):
    parts = [
        Source(path=dataset / "cats" / f"{name}.mp4", name=f"{name} {start}", start=start, stop=end)
        for name in "ab"
        for start, end in ((0, 8), (8, 16), (16, 24), (24, 32))
    ]
    options = {"frames": 8, "held_out_fraction": 0.25, **SMALL}
    pack(parts, tmp_path / "out", **options)
    before = sources_of(tmp_path / "out")
    together = [replace(part, video=part.path.name) for part in parts]
    report = pack(together, tmp_path / "out", **options)
    assert [folder.already_done for folder in report.folders] == [True, True]
    assert sources_of(tmp_path / "out") == before


def test_the_share_counts_usable_videos(tmp_path, make_video):
    for number in range(16):
        size = (32, 32) if number < 10 else (8, 8)
        make_video(tmp_path / f"{number}.mp4", frames=17 + number, size=size)
    (tmp_path / "list.txt").write_text("".join(f"{n}.mp4 cat\n" for n in range(90)) + "Total")
    pack(tmp_path / "list.txt", tmp_path / "out", **SMALL, held_out_fraction=None)
    assert [len(side) for side in sources_of(tmp_path / "out")] == [9, 1]
    assert ShardIndex.open(tmp_path / "out/train").classes == ("cat",)


@pytest.mark.parametrize("source", ["", "list.txt"])
@pytest.mark.parametrize("pattern", ["{}{}", "{}-Scene-00{}", "{}bcdefghijk_00000{}_000010"])
def test_sidecars_and_names_keep_clips_together(pattern, source, tmp_path, make_video):
    folder = tmp_path / "in"
    names = [pattern.format(video, clip) + ".mp4" for video in "ab" for clip in (1, 2)]
    for number, name in enumerate(names):
        path = make_video(folder / name, frames=17 + number, size=(32, 32))
        if pattern == "{}{}":
            path.with_suffix(".json").write_text(json.dumps({"url": name[0]}))
    (folder / "list.txt").write_text("\n".join(names))
    pack(folder / source, tmp_path / "out", **SMALL, held_out_fraction=None)
    videos = [[name[:1] for name in side] for side in sources_of(tmp_path / "out")]
    assert sorted(videos) == [[b"a", b"a"], [b"b", b"b"]]


def one_video_each(folder, make_video, labels):
    for number, label in enumerate(labels):
        make_video(folder / label / f"{number}.mp4", frames=5 + number, size=(16, 16))
    return {"short_side": 16, "frames": 5, "shards": 1, "held_out_fraction": 0.3}


def test_a_class_keeps_its_last_video_for_training(tmp_path, make_video):
    options = one_video_each(tmp_path / "in", make_video, [*["common"] * 4, *"abcdef"])
    report = pack(tmp_path / "in", tmp_path / "out", **options)
    assert [(side.num_sources, side.num_classes) for side in report.folders] == [(7, 7), (3, 1)]
    assert report.notes == ()


def test_classes_that_are_only_held_out_are_named(tmp_path, make_video):
    options = one_video_each(tmp_path / "in", make_video, "abcd")
    report = pack(tmp_path / "in", tmp_path / "out", **options)
    (name,) = report.folders[1].labels
    assert report.notes == (
        f"classes that are only held out, so a denoiser never learns them: '{name}'",
    )


@pytest.mark.parametrize("large", [(0, 1), (2, 3), (4, 5)])
def test_a_video_that_fills_the_clips_is_held_out(large, tmp_path, make_video):
    for n in range(6):
        make_video(tmp_path / f"in/{n}.mp4", frames=17 + n, size=(32 if n in large else 24, 32))
    pack(tmp_path / "in", tmp_path / "out", **SMALL, enlarge=False, held_out_fraction=None)
    assert ShardIndex.open(tmp_path / "out/held_out").column("height").tolist() == [32]


def test_another_video_is_held_out_while_the_only_one_is_gone(dataset, tmp_path):
    def prepared():
        report = pack(dataset, tmp_path / "out", **SMALL, held_out_fraction=None)
        return str(report), sources_of(tmp_path / "out")

    _, (train, (held,)) = prepared()
    (dataset / held.decode()).rename(tmp_path / "away")
    lines, (rest, (other,)) = prepared()
    assert rest == train - {other} != train
    assert "no longer among the sources: 1" in lines and "in training before: 1" in lines
    assert prepared()[1] == [rest, {other}]
    (tmp_path / "away").rename(dataset / held.decode())
    assert prepared()[1] == [train, {held}]
