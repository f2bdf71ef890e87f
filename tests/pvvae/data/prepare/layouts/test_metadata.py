"""Tables that lie among the videos."""

import json

import pytest

from pvvae.data.prepare.layouts.find import find_any

ROWS = [
    {"file_name": "0.mp4", "label": "dog", "text": "it runs"},
    {"file_name": "1.mp4", "label": "cat", "text": "it sits"},
]
CSV = "file_name,label,text\n0.mp4,dog,it runs\n1.mp4,cat,it sits\n"
SAID = [("dog", "it runs"), ("cat", "it sits")]


def found_in(root, files, videos=("0.mp4", "1.mp4"), **options):
    for name, text in (dict.fromkeys(videos, "") | files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return find_any(root, **options)


def said(found):
    return [(source.label, source.caption) for source in found.sources]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("metadata.csv", CSV),
        ("annotations.tsv", CSV.replace(",", "\t")),
        ("metadata.jsonl", "\n".join(map(json.dumps, ROWS))),
        ("metadata.json", json.dumps(ROWS, indent=1)),
        ("about.json", json.dumps({row["file_name"]: row for row in ROWS})),
    ],
)
def test_a_table_gives_classes_and_captions(name, text, tmp_path):
    found = found_in(tmp_path, {name: text})
    assert said(found) == SAID
    assert [note.partition(" used")[0] for note in found.notes] == [f"{name}: columns"]


def test_each_split_folder_has_its_own_table(tmp_path):
    tables = {"train/metadata.csv": CSV, "test/metadata.csv": "file_name,label\n0.mp4,bird\n"}
    found = found_in(tmp_path, tables, ["train/0.mp4", "train/1.mp4", "test/0.mp4"])
    assert (said(found), found.held_out) == ([("bird", ""), *SAID], {"test/0.mp4"})


@pytest.mark.parametrize("name", ["metadata.csv", "results.csv"])
def test_only_metadata_overrules_class_folders(name, tmp_path):
    table = "file,label,split\na/0.mp4,dog,train\nb/1.mp4,cat,test\n"
    found = found_in(tmp_path, {name: table}, ["a/0.mp4", "b/1.mp4"])
    labels = [source.label for source in found.sources]
    if name == "metadata.csv":
        assert (labels, found.held_out) == (["dog", "cat"], {"b/1.mp4"})
    else:
        assert (labels, found.held_out) == (["a", "b"], {"b/1.mp4"})
        assert found.notes[-1].endswith("--columns label=label`")
        assert said(find_any(tmp_path, columns={"label": "label"})) == [("dog", ""), ("cat", "")]


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("file,start,end,label\n0.mp4,0,1,dog\n", "lists parts of these videos"),
        ("take,kind\n0,dog\n", "--columns file=NAME"),
        ("file,label\nother.mp4,dog\n", "lists none of the files"),
    ],
)
def test_metadata_that_is_not_used_is_named(text, note, tmp_path):
    found = found_in(tmp_path, {"metadata.csv": text})
    assert said(found) == [(None, "")] * 2
    assert note in found.notes[-1] and "metadata.csv" in found.notes[-1]


def test_columns_can_be_chosen(tmp_path):
    table = {"mine.csv": CSV.replace("file_name,label,text", "id,kind,words")}
    columns = {"file": "id", "label": "kind", "caption": "words"}
    assert said(found_in(tmp_path, table, columns=columns)) == SAID
    assert "--columns is not used" in find_any(tmp_path, columns={"caption": "story"}).notes[-1]


def test_other_files_are_still_passed_over(tmp_path):
    others = {"metadata.json": '{"license": "MIT"}', "log.csv": "step,loss\n1,2\n", "0.csv": CSV}
    found = found_in(tmp_path, others)
    assert (said(found), found.notes) == ([(None, "")] * 2, ("passed over 3: 2 .csv, 1 .json",))
