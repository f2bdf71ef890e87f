"""Which files among the videos count as annotations that cannot be read."""

import json

import pytest

from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.shards.tars import write_tar
from pvvae.data.tables import reader, text
from pvvae.errors import ConfigError
from tests.pvvae.data.prepare.layouts.small_sets import VIDEOS, said, write

TRAILING_COMMA = '[\n{"path": "100.mp4", "label": "a"},\n{"path": "101.mp4", "label": "b",}\n]'
KINETICS = "label,youtube_id,time_start,time_end\n"


def stopping(found):
    return [fault.text for fault in found.faults if fault.severity != "warning"]


@pytest.mark.parametrize(
    ("name", "content", "place"),
    [
        ("annotations.json", TRAILING_COMMA, ":3: not JSON"),
        ("mine.json", TRAILING_COMMA, ":3: not JSON"),
        ("annotations/part1.json", "[{", ":1: not JSON"),
        ("annotations.json", "", ":1: the file is empty"),
        ("dataset.json", " \n", ":1: the file is empty"),
        ("val.csv", "", ":1: the file is empty"),
        ("val.csv", "version https://git-lfs.github.com/spec/v1\n", ":1: the file is only a"),
        ("train.csv", "<!DOCTYPE html>\n<html>", ":1: the file is a web page"),
        ("mine.jsonl", '{"path": "100.mp4", "text": "a"}\n{"path": "1', ":2: not JSON"),
        ("mine.jsonl", '{"path": "100.mp4", "text": "a"}\n3', ":2: must be an object"),
        ("mine.csv", 'path,text\n100.mp4,"a\n101.mp4,b\n', ": row 2 opens a quote"),
        ("mine.tsv", "path\tsplit\n100.mp4\ttrain\n101.mp4\ttest\t1", ": row 3 has 3 cells"),
        ("mine.csv", "path,start,label\n100.mp4,0,a\n101.mp4,soon,b", ": row 3, column start"),
        ("results_2M_train.csv", "videoid,name,split\n100,a,train\n101,b\0", ":3: it is not text"),
        ("val.txt", "100.mp4,a\n101.mp4,b,c", ":2: a list has"),
        ("part-0.parquet", "PAR1", ": damaged"),
        ("metadata.csv", "take,kind\n100,dog", ": its column take seems to name the files"),
        ("labels.xlsx", "", ": this format is not read"),
        ("videos/100.json", '{\n"caption": "a" "url": "b"}', ":2: not JSON"),
        ("videos/100.json", "", ":1: the file is empty"),
        ("metas/100.json", '{"caption": ', ":1: not JSON"),
        ("videos/100.txt", "a\x01\x02", ":1: this caption is not text"),
    ],
)
def test_unreadable_annotations_are_named_with_their_line(name, content, place, tmp_path):
    found = find_any(write(tmp_path, VIDEOS | {name: content}))
    (line,) = stopping(found)
    assert line.startswith(f"{tmp_path / name}{place}")
    assert any(line in note for note in found.notes)


def test_a_link_to_annotations_that_are_gone_is_named(tmp_path):
    (write(tmp_path, VIDEOS) / "captions.json").symlink_to("gone")
    (line,) = stopping(find_any(tmp_path))
    assert line == f"{tmp_path}/captions.json: cannot be read: No such file or directory"


def test_the_damaged_json_of_a_sample_in_a_tar_is_named(tmp_path):
    write_tar(tmp_path / "0.tar", [("a", {"mp4": b"", "json": b"{\n,"})])
    (line,) = stopping(find_any(tmp_path))
    assert line.startswith(f"{tmp_path}/0.tar/a.json:2: not JSON")


@pytest.mark.parametrize(
    "files",
    [
        {"tsconfig.json": '{"strict": true,}', "train_config.json": "{", "done.json": ""},
        {"train_log.csv": "step,loss\n1,2,3\n", "test_results.json": ""},
        {"speeds.csv": "file,fps,size\n100.mp4,25,3,4\n"},
        {"downloads.jsonl": '{"file": "100.mp4", "bytes": 3}\n{"file": "1'},
        {"README.txt": "Description\nWe train on 100.mp4, with a caption,\nand\tso\ton\tfor 1/2"},
        {"labels.json": {"Rolling something": "100"}, "classes.csv": "0,cat,animal"},
        {"metadata.json": {"license": "MIT"}, "test.txt": "", "lengths.txt": "100.mp4 40"},
        {"test.csv": "path,label\nother.mp4,100"},
        {"videos/100.json": '{"frame": 0}\n{"frame": 1}\n', "videos/101.txt": ""},
        {"videos/100.info.json": {"id": "x", "title": "100", "description": "a"}},
        {"labels.xlsx": "", "labels.csv": "path,label\n100,a\n101,b", "latest.pkl": ""},
        {"blob.txt": "\0", "a/b.parquet": "", "a/b/c.mp4": ""},
        {
            "videos/cat/200.mp4": "",
            "trainingSet.csv": "videos/100.mp4,running,3,0",
            "validationSet.csv": "videos/101.mp4,running,3,0",
        },
    ],
)
def test_other_files_stop_nobody(files, tmp_path):
    assert stopping(find_any(write(tmp_path, VIDEOS | files))) == []


@pytest.mark.parametrize(
    ("name", "content"), [("info.json", ""), ("annotations.json", "[]"), ("val.csv", "path,label")]
)
def test_other_empty_files_get_a_warning(name, content, tmp_path):
    (fault,) = find_any(write(tmp_path, VIDEOS | {name: content})).faults
    assert fault.severity == "warning" and fault.text.startswith(f"{tmp_path / name}:")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("val.csv", f"{KINETICS}a,100,0,1\na,101,soon,1"),
        ("testlist01.txt", "100.mp4\n\0"),
        ("LOC_val_solution.csv", "ImageId,PredictionString\n1,"),
    ],
)
def test_a_table_that_a_layout_requires_is_only_skipped_on_request(name, content, tmp_path):
    write(tmp_path, {"train/100.mp4": "", "val/101.mp4": "", name: content})
    with pytest.raises(ConfigError, match=rf"{name}.*add --skip-unreadable$"):
        find_any(tmp_path)
    found = find_any(tmp_path, skip_unreadable=True)
    assert len(found.sources) == 2 and len(stopping(found)) == 1


def test_an_empty_table_beside_those_of_kinetics_is_named(tmp_path):
    write(tmp_path, VIDEOS | {"train.csv": f"{KINETICS}a,100,0,1", "val.csv": ""})
    assert stopping(find_any(tmp_path))[0].startswith(f"{tmp_path}/val.csv:1: the file is empty")


@pytest.mark.parametrize("size", [101, 700, 5000])
@pytest.mark.parametrize("name", ["t.csv", "t.jsonl"])
def test_an_oversized_caption_is_all_that_is_lost(name, size, tmp_path, monkeypatch):
    monkeypatch.setattr(reader, "LONGEST", 100)
    monkeypatch.setattr(text, "KEPT", 500)
    long = ('a "b", ' * size)[:size] + "c"
    rows = [("100.mp4", "short", "a", "train"), ("101.mp4", long, "b", "test")]
    names = ("path", "text", "label", "split")
    if name == "t.csv":
        lines = [",".join('"' + c.replace('"', '""') + '"' for c in row) for row in (names, *rows)]
    else:
        lines = [json.dumps(dict(zip(names, row, strict=True))) for row in rows]
    write(tmp_path, VIDEOS | {name: "\n".join(lines)})
    for found in map(find_any, (tmp_path, tmp_path / name)):
        assert said(found) == [("a", ("short",), False), ("b", (), True)]
        (fault,) = found.faults
        assert fault.severity == "warning" and f"row {len(lines)}, column text" in fault.text


def test_an_oversized_line_of_prompts_is_all_that_is_lost(tmp_path):
    lists = {"videos.txt": "100.mp4\n101.mp4", "prompts.txt": "x" * 2**21 + "\na dog"}
    found = find_any(write(tmp_path, VIDEOS | lists))
    assert [source.caption for source in found.sources] == ["", "a dog"]
    assert "prompts.txt:1: has over 1,048,576 characters" in found.faults[0].text
