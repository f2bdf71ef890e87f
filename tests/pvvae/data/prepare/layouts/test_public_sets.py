"""Folders laid out as public data sets are downloaded keep their split, classes and captions."""

import re
import shlex

import pytest

from launchers.cli import main
from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.tars import write_tar
from pvvae.errors import ConfigError
from tests.pvvae.data.prepare.layouts.small_sets import VIDEOS, said, write


@pytest.mark.parametrize(
    "tables",
    [
        {"train.csv": "path,text\nvideos/100.mp4,a", "val.csv": "path,text\nvideos/101.mp4,b"},
        {"val.txt": "videos/101.mp4\n"},
        {"lists/sep_trainlist.txt": "100", "lists/sep_testlist.txt": "101"},
        {"validationSet.csv": "101;Putting a, b and c down\n"},
        {"data/train/t.csv": "video\n100.mp4", "data/test/t.csv": "video\n101.mp4"},
        {"train_val.csv": "id,subset\n100,training\n101,val_1"},
        {"trainval.txt": "100\n101", "MSRVTT_JSFUSION_test.csv": "key,video_id\nret0,101"},
        {"splits.json": {"train": ["100"], "dev": ["101"]}},
        {"splits.json": {"100": "train", "101": "test"}},
        {"split.txt": "100.mp4 train\n101.mp4 test\n"},
        {"a.csv": "file,set\n100,train\n101,test"},
        {"val_list_rawframes.txt": "101 40 2"},
        {"validationSet.csv": "videos/101.mp4,running,3,0"},
        {"val.csv": "file,split\n101,1"},
        {"test_ids.json": [101]},
        {"a.json": {"videos": [{"id": 100}, {"id": 101}], "splits": {"val": [101]}}},
        {"a.json": {"database": {"100": {"subset": "training"}, "101": {"subset": "testing"}}}},
        {"s/run_test_split1.txt": "100.mp4 1 \n101.mp4 2 \n", "s/run_test_split2.txt": "100.mp4 2"},
    ],
)
def test_a_published_split_is_kept(tables, tmp_path):
    assert find_any(write(tmp_path, VIDEOS | tables)).held_out == {"videos/101.mp4"}
    assert not find_any(tmp_path, columns={"split": ""}).held_out


@pytest.mark.parametrize(
    "tables",
    [
        {"captions.csv": "video_id,sentence\n100,a cat\n101,a dog\n100,it sits\n100,a cat"},
        {"t.csv": "video,caption_1,caption_2\n100,a cat,it sits\n101,a dog,"},
        {"AllVideoDescriptions.txt": "# MSVD\n100 a cat\n100 it sits\n101 a dog"},
        {"x/captions.json": {"100": ["a cat", "it sits"], "101": ["a dog"]}},
        {"t.json": [{"videoID": "100", "enCap": ["a cat", "it sits"]}], "videos/101.txt": "a dog"},
        {"metas/100.json": {"captions": ["a cat", "it sits"]}, "metas/101.txt": "a dog"},
        {
            "coco.json": {
                "images": [{"id": 7, "file_name": "100.mp4"}, {"id": 8, "file_name": "101.mp4"}],
                "licenses": [{"id": 7, "url": "https://example.org"}],
                "annotations": [
                    {"id": 8, "image_id": n, "caption": text}
                    for n, text in ((7, "a cat"), (8, "a dog"), (7, "it sits"))
                ],
            }
        },
    ],
)
def test_all_captions_of_a_video_are_read(tables, tmp_path):
    found = find_any(write(tmp_path, VIDEOS | tables))
    assert [s.captions for s in found.sources] == [("a cat", "it sits"), ("a dog",)]
    assert not any("passed over" in note for note in found.notes)


def test_something_something_also_with_its_labels_apart(tmp_path):
    tables = {
        "videos/102.mp4": "",
        "labels/labels.json": {"Rolling something": "0"},
        "labels/train.json": [{"id": "100", "label": "a", "template": "Rolling [something]"}],
        "labels/validation.json": [{"id": "101", "label": "b", "template": "Rolling [something]"}],
        "labels/test.json": [{"id": "102"}],
        "labels/test-answers.csv": "102;Rolling something\n",
    }
    name = "Rolling something"
    expected = [(name, ("a",), False), (name, ("b",), True), (name, (), True)]
    assert said(find_any(write(tmp_path, VIDEOS | tables))) == expected
    assert said(find_any(tmp_path / "labels", files=tmp_path / "videos")) == expected


@pytest.mark.parametrize("source", [".", "info.json"])
def test_trimmed_clips_are_used_whole_and_stay_with_their_film(source, tmp_path, make_video):
    videos = []
    for n, start in enumerate((0.6, 30, 0, 12)):
        make_video(tmp_path / f"in/part{n // 2}/video{n}.mp4", frames=34 + n)
        times = {"start time": start, "end time": start + (34 + n) / 25}
        videos.append(
            {"id": n, "video_id": f"video{n}", "url": f"u{n // 2}", "category": n % 2} | times
        )
    sentences = [{"video_id": f"video{n}", "caption": text} for text in "ab" for n in range(4)]
    write(
        tmp_path / "in", {"info.json": {"info": {"a": 1}, "videos": videos, "sentences": sentences}}
    )
    pack(tmp_path / "in" / source, tmp_path / "out", short_side=32, held_out_fraction=None)
    for side in ("train", "held_out"):
        index = ShardIndex.open(tmp_path / "out" / side)
        assert (len(index), index.classes, index.captions(3)) == (4, ("0", "1"), ("a", "b"))
        assert len({index.sample(i).source[:5] for i in range(4)}) == 1


@pytest.mark.parametrize(
    "tables",
    [
        {
            "val_1.json": {
                "101": {"timestamps": [[0, 0.8], [0, 1]], "sentences": ["a cat sits", "b"]}
            },
            "train.json": {"100": {"timestamps": [[0.5, 1.5]], "sentences": ["a cat sits"]}},
        },
        {"t.csv": "take,text\n100,a cat sits\n101,a cat sits"},
        {"t.csv": "file,what we see\n100,a cat sits\n101,a cat sits"},
        {"words/100.txt": "a cat sits", "words/101.txt": "a cat sits"},
    ],
)
def test_what_is_not_read_is_named_with_a_command_that_reads_it(
    tables, tmp_path, make_video, monkeypatch
):
    root = write(tmp_path / "my set", tables)
    for n, name in enumerate(VIDEOS):
        make_video(root / name, frames=40 + n)
    found = find_any(root)
    assert not any(source.caption for source in found.sources)
    (line,) = (note for note in found.notes if str(root / next(iter(tables))) in note)
    monkeypatch.chdir(tmp_path)
    words = shlex.split(re.search("`pvvae (.*)`", line)[1])
    assert not main([*words, "--short-side", "32", "--keep-copies"])
    for side in ("train", "held_out"):
        assert ShardIndex.open(f"OUT/{side}").captions(0) == ("a cat sits",)


def test_numbered_splits_are_alternatives(tmp_path):
    write(tmp_path, VIDEOS | {"val_split_1.txt": "101", "val_split_2.txt": "100"})
    assert find_any(tmp_path, split=2).held_out == {"videos/100.mp4"}
    with pytest.raises(ConfigError, match=r"no list of split 3 in it; there are \[1, 2\]"):
        find_any(tmp_path, split=3)


def test_lists_name_folders_of_frames(tmp_path):
    files = {"JPEGImages/bear/0.jpg": "", "JPEGImages/dog/0.jpg": "", "ImageSets/val.txt": "dog"}
    assert find_any(write(tmp_path, files), frame_folders=True).held_out == {"JPEGImages/dog"}


def test_namesakes_go_to_the_table_of_their_split(tmp_path):
    files = {f"{side}/0.mp4": "" for side in ("test", "train", "val")}
    files |= {f"my_{side}.csv": f"file,text\n0,{side}" for side in ("test", "train", "valid")}
    found = find_any(write(tmp_path, files))
    assert [source.caption for source in found.sources] == ["test", "train", "valid"]


def test_tars_keep_the_split_in_their_names(tmp_path):
    for name in ("train-000", "validation-000"):
        write_tar(tmp_path / f"{name}.tar", [("a", {"mp4": b""})])
    assert find_any(tmp_path).held_out == {"validation-000.tar/a.mp4"}


def test_other_tables_are_not_taken_for_annotations(tmp_path):
    others = {
        "classes.csv": "id,label\n0,cat\n1,dog",
        "lengths.txt": "0.mp4 40\n1.mp4 50",
        "runs/a/provenance.json": {},
        "runs/a/test/scores.csv": "file,label\n0.mp4,cat",
    }
    found = find_any(write(tmp_path, {"0.mp4": "", "1.mp4": ""} | others))
    assert said(found) == [(None, (), False)] * 2
    assert sum("`pvvae data prepare" in note for note in found.notes) == 2


@pytest.mark.parametrize("source", ["videos", "train.csv"])
def test_a_split_beside_the_source_is_named(source, tmp_path):
    write(tmp_path, VIDEOS | {"train.csv": "path\n100.mp4", "val.csv": "path\n101.mp4"})
    line = f"val.csv is not read; to hold out its videos, run `pvvae data prepare {tmp_path} OUT`"
    assert find_any(tmp_path / source).notes[-1].endswith(line)


def test_a_folder_that_is_a_whole_split_has_no_fault(tmp_path):
    write(tmp_path, {"more/1.mp4": "", "more/2.mp4": "", "val.csv": "path\n1.mp4\n2.mp4"})
    assert not find_any(tmp_path / "more").faults


@pytest.mark.parametrize("split", ["", "trainval", "train_val"])
def test_a_split_that_is_empty_or_includes_training_is_trained_on(split, tmp_path):
    table = {"metadata.csv": f"path,split\n100.mp4,{split}\n101.mp4,test"}
    found = find_any(write(tmp_path, {"100.mp4": "", "101.mp4": ""} | table))
    assert (found.held_out, found.faults) == ({"101.mp4"}, ())


def test_annotations_in_another_format_are_named(tmp_path):
    found = find_any(write(tmp_path, VIDEOS | {"labels.xlsx": ""}))
    assert "labels.xlsx: this format is not read" in found.notes[-1]


def test_a_split_that_is_overruled_is_named(dataset, tmp_path):
    report = pack(write(dataset, {"val.txt": "cats/a.mp4"}), tmp_path / "out", short_side=32)
    assert "own split is not used: 1 of its held-out files, such as cats/a.mp4" in str(report)
