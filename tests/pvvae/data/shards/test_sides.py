"""Held-out videos are divided into validation and test videos."""

import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sides import TEST, VALIDATION, by_digest, sides_of
from pvvae.data.video.video import write_video
from pvvae.run.data_seen import index_digest
from pvvae.seeding import numpy_generator

SPLITS = ["train", "validation", "test", "test", "test", "test"]


def videos(folder, names):
    for name in names:
        frames = numpy_generator(0, name).integers(256, size=(2, 16, 16, 3), dtype="uint8")
        write_video(folder / name, frames, fps=25)


def packed(source, out):
    pack(source, out, frames=2, short_side=16, shards=1, held_out_fraction=None)
    index = ShardIndex.open(out / "held_out")
    names = [name.decode() for name in index.column("source").tolist()]
    return dict(zip(names, sides_of(index).tolist(), strict=True))


@pytest.mark.parametrize("layout", ["table", "beside", "lists", "folders"])
def test_a_data_sets_own_three_way_split_is_kept(tmp_path, layout):
    folder = tmp_path / "videos"
    names = [f"{split}/" * (layout == "folders") + f"{i}.mp4" for i, split in enumerate(SPLITS)]
    videos(folder, names)
    rows = list(zip(names, SPLITS, strict=True))
    if layout in ("table", "beside"):
        (folder / "metadata.csv").write_text("\n".join(["file,split", *map(",".join, rows)]))
    for split in set(SPLITS) if layout == "lists" else ():
        listed = [name for name, own in rows if own == split]
        (folder / f"{split}.csv").write_text("\n".join(["file", *listed]))
    found = packed(folder / "metadata.csv" if layout == "table" else folder, tmp_path / "out")
    assert found == {names[1]: VALIDATION} | dict.fromkeys(names[2:], TEST)


def test_a_packed_folder_gains_its_split_and_stays_the_same_data(tmp_path):
    videos(tmp_path, [f"{i}.mp4" for i in range(6)])
    rows = "file,split\n" + "".join(f"{i}.mp4,{split}\n" for i, split in enumerate(SPLITS))
    (table := tmp_path / "list.csv").write_text(rows.replace("validation", "test"))
    assert sorted(packed(table, tmp_path / "out").values()).count(VALIDATION) in (2, 3)
    digest = index_digest(tmp_path / "out/held_out")
    table.write_text(rows)
    assert sorted(packed(table, tmp_path / "out").values()) == [VALIDATION] + [TEST] * 4
    assert index_digest(tmp_path / "out/held_out") == digest


def test_the_clips_of_one_recording_are_on_one_side(tmp_path):
    names = [f"{recording}{part}.mp4" for recording in "abcde" for part in range(3)]
    videos(tmp_path, names)
    rows = (f"{name},{'train' if name < 'b' else 'val'},{name[0]}" for name in names)
    (tmp_path / "list.csv").write_text("\n".join(["file,split,source_video", *rows]))
    found = {
        (name[0], side) for name, side in packed(tmp_path / "list.csv", tmp_path / "o").items()
    }
    assert sorted(side for _, side in found) == [VALIDATION, VALIDATION, TEST, TEST]


def test_each_side_has_a_third_and_more_videos_move_none():
    names = [f"{i}.mp4" for i in range(300)]
    assert by_digest(names[:3]) == [VALIDATION] * 3
    for count in range(4, 40):
        assert count / 3 <= by_digest(names[:count]).count(TEST) <= 2 * count / 3
    assert by_digest(names)[:100] == by_digest(names[:100]) == by_digest(names[99::-1])[::-1]
