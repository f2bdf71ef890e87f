import re
from xml.etree import ElementTree

from pvvae.report.tables.formats import html_table, printed
from pvvae.report.tables.grid import Grid, sideways, upright
from pvvae.report.tables.scores import Score, plain_number
from pvvae.report.tables.table import ScoredSubject, make_table


def test_a_reader_finds_each_value_rank_and_note_in_its_row(grid: Grid) -> None:
    page = ElementTree.fromstring(f"<div>{html_table(grid).replace('&nbsp;', ' ')}</div>")

    def text(element):
        return " ".join(element.itertext())

    def having(name):
        return [e for e in page.iter() if name in e.get("class", "").split()]

    assert [[text(cell) for cell in row] for row in page.find(".//tbody")] == [
        ["a_b", "4.00 a", "30.0 ± 0.5"],
        ["c", "3.50", "31.0 ± 0.5"],
        ["<d>", "–", "–"],
        ["Table 2"],
        ["paper", "1.00", "40.0 ± 0.5"],
    ]
    assert [text(cell) for cell in having("best")] == ["3.50", "31.0 ± 0.5"]  # not the reference
    assert [text(row[0]) for row in having("reference")] == ["Table 2", "paper"]
    assert [text(note).split() for note in page.iter("li")] == [["a", "16", "clips", "&", "few"]]
    assert "17 × 256 × 256" in text(page.find(".//thead"))


def test_minus_signs_and_crosses_are_real_ones() -> None:
    assert printed("-9.1 of 17x32x32 at t4-s16") == "−9.1 of 17 × 32 × 32 at t4-s16"


def test_what_depends_on_the_clock_is_of_class_time() -> None:
    scores = [
        Score(
            title="ISpeed",
            source="speed",
            read=plain_number("speed", "times", "ispeed"),
            better="higher",
            form=".2f",
            timed=True,
        )
    ]
    subjects = [
        ScoredSubject(name=str(speed), found={"speed": {"times": {"ispeed": speed}}})
        for speed in (1.0, 2.0, 3.0)
    ]
    table = make_table(scores, subjects)
    assert re.findall('<td class="(.*?)">', html_table(upright(table))) == [
        "time",
        "second time",
        "best time",
    ]
    assert html_table(sideways(table)).count('<tr class="time">') == 1
