import json
import re

import pytest

from pvvae.data.prepare.headers import read_headers
from pvvae.data.prepare.layouts.table import choose_columns, table_sources
from pvvae.data.prepare.settings import PackSettings
from pvvae.errors import ConfigError
from pvvae.evaluate.candidates import read_clip_list


def test_a_column_that_is_not_found_by_itself_can_be_named(tmp_path, make_video):
    make_video(tmp_path / "disk/a.mp4")
    table = tmp_path / "mine.csv"
    table.write_text("clip_of_mine,from,to\na.mp4,0:00:01.5,2\na.mp4,3,\n")
    with pytest.raises(
        ConfigError, match=r"which column has the files\? There are clip_of_mine, f"
    ):
        table_sources(table)
    chosen = {"file": "clip_of_mine", "start": "from", "end": "to"}
    found = table_sources(table, files=tmp_path / "disk", chosen=chosen)
    assert [(source.name, source.seconds) for source in found.sources] == [
        ("a.mp4 from 1.5 s", (1.5, 2.0)),
        ("a.mp4 from 3 s", (3.0, None)),
    ]
    with pytest.raises(ConfigError, match="has no column 'clip'; there are clip_of_mine, from, to"):
        choose_columns(table, ["clip_of_mine", "from", "to"], {"file": "clip"})


def test_files_that_are_listed_and_missing_are_sources_that_will_be_rejects(tmp_path):
    (tmp_path / "list.txt").write_text("gone.mp4\n")
    (source,) = table_sources(tmp_path / "list.txt").sources
    assert (source.name, source.path) == ("gone.mp4", tmp_path / "gone.mp4")


CLEAN = "path,label,start,end,split\na.mp4,café,0.5,1.5,train\nb c.mp4,dog,1.25,2.5,val\n"
OBJECTS = [
    {"path": "a.mp4", "label": "café", "start": 0.5, "end": "1.5"},
    {"Path": "b c.mp4", "label": " dog", "start": 1.25, "end": 2.5, "split": "val"},
]


def read(folder, text, *, files=("a.mp4", "b c.mp4"), name="t.csv", encoding="utf-8"):
    for file in files:
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        (folder / file).touch()
    (folder / name).write_bytes(text.encode(encoding))
    return table_sources(folder / name)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "cp1252"])
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("t.csv", CLEAN.replace(",", " , ")),
        ("t.csv", "sep=;\n" + re.sub(r"\.(\d)", r",\1", CLEAN.replace(",", ";"))),
        ("t.txt", CLEAN.replace(",", "\t").replace("\n", "\r")),
        ("t.csv", CLEAN.replace("path,label,start", "File Name,LABEL,Start (s)")),
        ("t.csv", "Video,,\n\n" + CLEAN.replace("\n", ",\r\n,,,\r\n") + "# the end"),
        ("t.jsonl", "\n".join(map(json.dumps, OBJECTS))),
        ("t.json", json.dumps(OBJECTS, indent=2)),
    ],
)
def test_every_form_gives_the_clean_result(name, text, encoding, tmp_path):
    found = read(tmp_path, text, name=name, encoding=encoding)
    clips = [(tmp_path / "a.mp4", "café"), (tmp_path / "b c.mp4", "dog")]
    assert [(s.path, s.label) for s in found.sources] == clips
    assert [s.seconds for s in found.sources] == [(0.5, 1.5), (1.25, 2.5)]
    assert found.held_out == {"b c.mp4 from 1.25 s"}
    assert [(s.path, s.label) for s in read_clip_list(tmp_path / name)] == clips


@pytest.mark.parametrize("first", ["utf-8", "cp1252"])
@pytest.mark.parametrize("last", ["utf-8", "cp1252"])
def test_each_row_of_joined_tables_keeps_its_accents(first, last, tmp_path):
    head, tail = "path,label\na.mp4,crème\n".encode(first), "b.mp4,brûlée\n".encode(last)
    (tmp_path / "t.csv").write_bytes(head + b"\n" * 2000 + tail)
    assert [s.label for s in table_sources(tmp_path / "t.csv").sources] == ["crème", "brûlée"]


@pytest.mark.parametrize("pair", ["['0:00:01.0', '0:02']", "[[1,2]]", "(1, 2)", "0:01 - 0:02"])
def test_a_single_pair_of_times(pair, tmp_path):
    found = read(tmp_path, f'path,timestamp,caption\na,"{pair}",hello, world\n')
    assert found.sources[0].seconds == (1, 2)
    assert found.sources[0].caption == "hello, world"
    assert found.notes == (
        "t.csv: columns used: file=path times=timestamp caption=caption; ignored: none",
    )


def test_frame_numbers_apply_unless_the_file_is_already_cut(tmp_path, make_video):
    make_video(tmp_path / "a.mp4")
    found = read(tmp_path, "path,start_frame,end_frame\na,5,25.0\na,500,540\n")
    headers = read_headers(found.sources, PackSettings(), processes=0)
    assert [(header.source.start, header.frames) for header in headers] == [(5, 20), (0, 40)]


@pytest.mark.parametrize("gap", [" ", "\t", ", ", ";"])
def test_a_list_of_paths_and_labels(gap, tmp_path):
    found = read(tmp_path, f"a.mp4{gap}1\nb c.mp4{gap}big dog\n", name="t.txt")
    assert [(s.name, s.label) for s in found.sources] == [("a.mp4", "1"), ("b c.mp4", "big dog")]


@pytest.mark.parametrize(
    ("cell", "message"),
    [
        ("soon", "row 3, column start: 'soon' is not a time"),
        ('"1,250"', "row 3, column start: '1,250' is ambiguous"),
        ("1,25", "row 3 has 6 cells"),
        ('"1.25', "row 3 opens a quote"),
    ],
)
def test_a_bad_cell_is_named(cell, message, tmp_path):
    with pytest.raises(ConfigError, match=message):
        read(tmp_path, CLEAN.replace("1.25", cell))


@pytest.mark.parametrize("cell", ["n/a", "#N/A", "NA", "NaN", "null", "-"])
def test_a_time_that_is_not_available_is_empty_and_its_row_is_named(cell, tmp_path):
    found = read(tmp_path, CLEAN.replace("1.25", cell).replace("1.5", cell))
    assert [source.seconds for source in found.sources] == [(0.5, None), (0.0, 2.5)]
    assert f"row 3, column start: '{cell}' counts as empty" in "".join(found.notes)


@pytest.mark.parametrize(
    "closing",
    ["Total,,1.75,4,", "TOTAL: 2 videos", "Sum,2 classes\nAverage,,0.9,2", ",Grand total,,4"],
)
def test_a_closing_total_is_no_source_and_hides_no_split(closing, tmp_path):
    found = read(tmp_path, f"{CLEAN.replace('split', 'set')}{closing}\n")
    assert [source.path.name for source in found.sources] == ["a.mp4", "b c.mp4"]
    assert found.held_out == {"b c.mp4 from 1.25 s"}
    assert "t.csv: row 4 sums the table up, and is left out" in found.notes


@pytest.mark.parametrize(
    "text", ["path,label\na,x\ntotal,x\n", "path\na\nsum 2.mp4\n", "label,id\nx,a\nmean dog,7\n"]
)
def test_a_last_row_that_may_name_a_file_stays(text, tmp_path):
    assert len(read(tmp_path, text, files=["a.mp4", "total.mp4"]).sources) == 2


@pytest.mark.parametrize("prefix", ["", "/old/disk/", "D:\\data\\"])
def test_namesakes_are_never_confused(prefix, tmp_path):
    text = "".join(
        f"{prefix}{name}.mp4\n" for name in ("cat/0", "dog/0", "cat/1", "dog/1", "cat/2")
    )
    files = [f"v/{name}.mp4" for name in ("cat/0", "dog/0", "dog/1", "dog/2")]
    names = [s.name if s.path.exists() else None for s in read(tmp_path, text, files=files).sources]
    assert names == ["v/cat/0.mp4", "v/dog/0.mp4", None, "v/dog/1.mp4", None]
    with pytest.raises(ConfigError, match=r"row 2, column path: '0' fits both .*cat.* and .*dog"):
        read(tmp_path, "path\n0\n")
    with pytest.raises(ConfigError, match="another row both fit"):
        read(tmp_path, "x/a.mp4\ny/a.mp4\n")
