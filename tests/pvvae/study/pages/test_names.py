"""Whatever a study's rows are called, and however many there are, its files keep them apart."""

import csv
import json
import re
from dataclasses import replace

import pytest

from pvvae.data.tables.reader import TableReader
from pvvae.report.tables.formats import code, code_block, paragraph
from pvvae.study.outcomes import Outcome
from pvvae.study.pages.page import write_study_page
from tests.pvvae.study.made_up import GFVD_ENTRY, QUESTION, labels

NAMES = (
    *("+ Flips", "=1+1\nsecond line", "-a", "@b", "'=c", " =d", "e\r=2"),
    *("f|g", "$h_$ ~~i~~ &amp;", "'tis"),
)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    factors, measures = labels(**{"=kind": NAMES}), {"gfvd": GFVD_ENTRY}
    study = replace(QUESTION, factors=factors, measures=measures, claims=(), seeds=(0,))
    found = [
        Outcome(arm={"=kind": name}, seed=0, values={"gfvd": i - 3.0})
        for i, name in enumerate(NAMES)
    ]
    return write_study_page(study, found, tmp_path_factory.mktemp("study")).parent


def test_no_text_in_the_csv_is_a_formula_and_numbers_keep_their_sign(folder):
    with (folder / "runs.csv").open(newline="") as file:
        rows = list(csv.reader(file))
    assert len(rows) == 1 + len(NAMES)
    assert not any(row[0].lstrip().startswith(tuple("=+-@")) for row in rows)
    assert rows[1][rows[0].index("gfvd")] == "-3.0"


def test_our_reader_and_the_json_have_the_original_names(folder):
    read = [row.cells["=kind"] for row in TableReader(folder / "runs.csv")]
    assert read == [name.replace("\r", "\n") for name in NAMES]  # it reads universal newlines
    runs = json.loads((folder / "study.json").read_text())["runs"]
    assert tuple(run["arm"]["=kind"] for run in runs) == NAMES


def test_each_row_of_the_markdown_is_one_line_with_all_its_cells(folder):
    text = (folder / "study.md").read_text()
    tables = [part.splitlines() for part in text.split("\n\n") if part.startswith("|")]
    assert [len(rows) - 2 for rows in tables] == [len(NAMES), len(NAMES) - 1, len(NAMES)]
    for rows in tables:
        assert len({len(re.findall(r"(?<!\\)\|", row)) for row in rows}) == 1
    assert "| =1+1<br>second line |" in text and r"| \$h\_\$ \~\~i\~\~ \&amp; |" in text


def test_text_begins_no_list_or_heading_and_ends_no_code():
    texts = ["+ Flips", "# 1", "2. try", "---", "-5% and 2.5"]
    assert list(map(paragraph, texts)) == [r"\+ Flips", r"\# 1", r"2\. try", r"\---", texts[-1]]
    assert (code("data/a_b"), code("a|`b")) == ("`data/a_b`", r"a\|\`b")
    assert code_block("a\n```", "sh") == "````sh\na\n```\n````"


def test_no_two_rows_have_one_colour(folder):
    page = (folder / "index.html").read_text()
    used = set(re.findall(r'class="name b(\d+)"', page))
    defined = re.findall(r"--b(\d+): (#\w+)", page)
    assert len(used) == len(NAMES) and sorted(number for number, _ in defined) == sorted(
        [*used] * 2
    )
    assert len({colour for _, colour in defined}) == 2 * len(NAMES)  # by day and by night
    plot = (folder / "plots/paired-gfvd.svg").read_text()
    assert len(set(re.findall(r"#\w{6}", plot)) & {colour for _, colour in defined}) == len(NAMES)
