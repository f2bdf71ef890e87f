import sys

import polars
import pytest

from pvvae.data.prepare.layouts.table import read_rows
from pvvae.errors import ConfigError


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("a.csv", 'path,caption\nx.mp4,"a man, a dog"\n'),
        ("a.tsv", "path\tcaption\nx.mp4\ta man, a dog\n"),
        ("a.jsonl", '{"path": "x.mp4", "caption": "a man, a dog"}\n\n'),
    ],
)
def test_every_kind_of_table_gives_the_same_rows(name, text, tmp_path):
    (tmp_path / name).write_text(text)
    assert list(read_rows(tmp_path / name)) == [{"path": "x.mp4", "caption": "a man, a dog"}]


def test_a_list_is_a_table_of_paths(tmp_path):
    (tmp_path / "a.txt").write_text("x.mp4\n\nfolder/y y.mp4\n")
    rows = list(read_rows(tmp_path / "a.txt"))
    assert rows == [{"path": "x.mp4"}, {"path": "folder/y y.mp4"}]


def test_parquet_is_read_in_its_order(tmp_path):
    path = tmp_path / "a.parquet"
    rows = [{"path": f"{i}.mp4", "start": i / 2} for i in range(1000)]
    polars.DataFrame(rows).write_parquet(path, row_group_size=100)
    assert list(read_rows(path)) == rows
    path.write_bytes(path.read_bytes()[:40])
    with pytest.raises(ConfigError, match=r"a\.parquet: damaged"):
        list(read_rows(path))


def test_parquet_without_polars_is_a_line(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "polars", None)
    with pytest.raises(ConfigError, match="need polars; run `pip install polars`"):
        list(read_rows(tmp_path / "a.parquet"))
