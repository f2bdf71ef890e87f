"""Captions, from where people keep them to the readers of shards."""

import csv
import json

import pytest

from pvvae.data.held_out import held_out_clips
from pvvae.data.prepare import writing
from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.tars import write_tar
from pvvae.errors import ConfigError
from pvvae.report.data_set import data_facts_of, write_page
from pvvae.run.data_seen import index_digest

SMALL = {"short_side": 32, "shards": 2}
TEXTS = ["", "long, " * 30_000 + "end", 'one, "two"\nthree', "猫が走る 🐈 قطة", "=1+1 <b>&"]


def captions(place, **options):
    return [source.caption for source in find_any(place, **options).sources]


def videos(folder, count):
    for number in range(count):
        (folder / f"{number}.mp4").touch()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
@pytest.mark.parametrize("form", ["txt", "json", "csv", "jsonl"])
def test_every_text_comes_through_every_form(form, encoding, tmp_path):
    videos(tmp_path, len(TEXTS))
    rows = [{"caption": text, "file": f"{number}.mp4"} for number, text in enumerate(TEXTS)]
    place = tmp_path if form in ("txt", "json") else tmp_path / f"table.{form}"
    if form == "csv":
        with place.open("w", encoding=encoding, newline="") as file:
            csv.writer(file).writerows([rows[0].keys(), *(row.values() for row in rows)])
    elif form == "jsonl":
        place.write_text("\n".join(json.dumps(r, ensure_ascii=False) for r in rows), encoding)
    else:
        for number, row in enumerate(rows):
            text = json.dumps(row) if form == "json" else row["caption"] + "\n"
            (tmp_path / f"{number}.{form}").write_text(text, encoding, newline="\r\n")
    assert captions(place) == TEXTS


@pytest.mark.parametrize(
    ("data", "text", "note"),
    [
        ("a café".encode("cp1252"), "a café", "read as Windows-1252"),
        ("é©".encode("cp1252"), "é©", "read as Windows-1252"),
        ("%PDF-é".encode("cp1252"), "%PDF-é", "read as Windows-1252"),
        ("a cat".encode("utf-16-be"), "a cat", None),
        ("кот спит".encode("utf-16-le"), "кот спит", None),
        (bytes(range(256)), "", "not text in a known encoding"),
        (b"a cat\0\0\0", "a cat", None),
        (b"\x1b[32ma cat\x1b[0m\0", "a cat", None),
        (b"x" * 2**21, "", "larger than 1 MB"),
        (b"0 0.5 0.5 0.1 0.1\n", "", "passed over 1: 1 .txt"),
    ],
    ids=range(10),
)
def test_a_doubtful_file_gets_a_line(data, text, note, tmp_path):
    videos(tmp_path, 1)
    (tmp_path / "0.mp4.TXT").write_bytes(data)
    found = find_any(tmp_path)
    assert found.sources[0].caption == text
    assert note in found.notes[-1] if note else found.notes == ()


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"t.csv": "videoid,name,page_dir\n0,a cat,x\n1,a dog,y"}, ["a cat", "a dog"]),
        (
            {"t.csv": 'path,text\n0,"Hi" he says,twice, ok\n1,"a, b"'},
            ['"Hi" he says,twice, ok', "a, b"],
        ),
        ({"t.csv": "path,timestamp,caption\n0,\"[[0,1],[2,3]]\",\"['a', 'b']\""}, ["a", "b"]),
        (
            {"t.csv": "path,caption\n0,[music] plays\n1,", "1.txt": "beside"},
            ["[music] plays", "beside"],
        ),
        ({"videos.txt": "0.mp4\n1.mp4\n", "prompt.txt": "\na dog\n"}, ["", "a dog"]),
        ({"captions.json": '{"0.mp4": ["a", "b"], "1.mp4": "\\ud83d c"}'}, ["a", "? c"]),
    ],
)
def test_the_layouts_of_other_projects(files, expected, tmp_path):
    videos(tmp_path, 2)
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert captions(tmp_path / next(iter(files))) == expected
    if "timestamp" not in str(files):
        assert captions(tmp_path) == expected


@pytest.mark.parametrize(
    "files",
    [
        {"videos.txt": "0.mp4\n1.mp4\n", "prompt.txt": "a cat\nsits\na dog\n"},
        {"t.csv": "path,timestamp,caption\n0,\"[[0,1],[2,3]]\",\"['a', 'b', 'c']\""},
    ],
)
def test_captions_that_would_go_to_the_wrong_clips_are_refused(files, tmp_path):
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    with pytest.raises(ConfigError, match=r"has 3 captions for (the )?2 "):
        find_any(tmp_path / next(iter(files)))


def test_members_of_tars_are_read_in_place_and_when_prepared(dataset, tmp_path):
    video = {"mp4": (dataset / "dogs/d.mp4").read_bytes()}
    members = [{"txt": text.encode("utf-16")} for text in TEXTS] + [{"json": b'{"caption": "x"}'}]
    write_tar(tmp_path / "tars/0.tar", [(str(i), video | more) for i, more in enumerate(members)])
    pack(tmp_path / "tars", tmp_path / "out", **SMALL)
    for folder in ("tars", "tars", "out"):  # scanned, then from the stored index
        index = ShardIndex.open(tmp_path / folder)
        assert [index.caption(i) for i in range(len(index))] == [*TEXTS, "x"]
        assert index.num_captioned == len(TEXTS)


def test_a_member_in_another_encoding_gets_a_line(tmp_path, capsys):
    members = {"mp4": b"", "json": '{"caption": "café"}'.encode("cp1252")}
    write_tar(tmp_path / "0.tar", [("a", members)])
    assert "the caption of 0.tar/a.mp4 is not UTF-8" in find_any(tmp_path).notes[0]
    ShardIndex.open(tmp_path)
    assert "the caption of a is not UTF-8" in "".join(capsys.readouterr())


def test_captions_are_added_without_decoding_and_runs_still_resume(dataset, tmp_path, monkeypatch):
    out = tmp_path / "out"
    pack(dataset, out, **SMALL)
    with pytest.raises(ConfigError, match=r"none of 6 clips has a caption; put NAME\.txt"):
        ShardIndex.open(out).require_captions()
    before, digests = index_digest(out), set()
    monkeypatch.setattr(writing, "Cutting", None)
    for text in ("a cat", "<script>猫"):
        (dataset / "cats/b.txt").write_text(text)
        assert "2 with a caption" in str(pack(dataset, out, **SMALL))
        clips = held_out_clips(out, frames=1, height=32, width=32)
        assert [clip.caption for clip in clips] == ["", "", text, text, "", ""]
        digests.add(clips.index.captions_digest)
    assert (index_digest(out), len(digests)) == (before, 2)
    assert pack(dataset, out, **SMALL).folders[0].already_done
    page = write_page([data_facts_of(out, name="out")], tmp_path / "page").read_text()
    assert "&lt;script&gt;猫" in page and "2 of 6 clips have a caption, and 4 have none" in page


def test_lost_captions_stop_only_what_needs_them(dataset, tmp_path):
    (dataset / "cats/a.txt").write_text("a cat")
    pack(dataset, tmp_path / "out", **SMALL)
    (tmp_path / "out/index.captions").unlink()
    index = ShardIndex.open(tmp_path / "out")
    assert index.sample(0).source == "cats/a.mp4"
    for use in (index.require_captions, lambda: index.caption(0)):
        with pytest.raises(
            ConfigError, match=r"index\.captions: missing; copy it again, or repeat"
        ):
            use()
