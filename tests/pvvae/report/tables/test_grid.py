from pvvae.report.tables.grid import GridCell, sideways, upright
from pvvae.report.tables.scores import Found, Score, beside_fvd, metric
from pvvae.report.tables.table import ScoredSubject, Table, make_table

FVD = Score(
    title="FVD",
    source="a",
    group="UCF101",
    read=metric("a", "fvd"),
    better="lower",
    form=".1f",
    beside=beside_fvd("a"),
)


def found(fvd: float, *, clips: int = 16, note: str | None = None) -> Found:
    return {"a": {"metrics": {"fvd": {"value": fvd, "note": note}}, "counts": {"clips": clips}}}


def table(*subjects: Found) -> Table:
    named = [ScoredSubject(name=str(i), found=one) for i, one in enumerate(subjects)]
    paper = ScoredSubject(
        name="paper", found={"a": {"metrics": {"fvd": {"value": 1.0}}}}, reference=True
    )
    return make_table([FVD], [*named, paper])


def marks(entries: tuple[GridCell, ...]) -> list[tuple[str, ...]]:
    return [entry.marks for entry in entries]


def test_a_note_of_all_values_stands_at_their_head() -> None:
    grid = upright(table(found(2.0), found(3.0, note="few"), {}))
    assert grid.notes == (("a", "16 clips"), ("b", "few"))
    assert grid.head.entries[1] == GridCell(text="FVD", arrow="↓", marks=("a",))
    assert [line.entries[1].marks for line in grid.lines] == [(), ("b",), (), ()]


def test_notes_of_some_values_stand_beside_them() -> None:
    grid = upright(table(found(2.0), found(3.0, clips=8)))
    assert grid.head.entries[1].marks == ()
    assert [line.entries[1].marks for line in grid.lines] == [("a",), ("b",), ()]


def test_groups_span_their_columns() -> None:
    assert upright(table(found(2.0))).groups == (("", 1), ("UCF101", 1))


def test_sideways_a_score_is_a_line_and_references_are_left_out() -> None:
    grid = sideways(table(found(2.0), found(3.0)))
    assert [entry.text for entry in grid.head.entries] == ["", "0", "1"]
    assert [entry.text for entry in grid.lines[0].entries] == ["UCF101 FVD", "2.0", "3.0"]
    assert marks(grid.lines[0].entries) == [("a",), (), ()]


def test_inline_clips_and_floors_stand_in_place_of_footnotes() -> None:
    grid = sideways(table(found(2.0, note="few"), found(3.0)), inline=True)
    assert [entry.beside for entry in grid.lines[0].entries] == ["", "16 clips", "16 clips"]
    assert marks(grid.lines[0].entries) == [(), ("a",), ()]
    assert grid.notes == (("a", "few"),)


def test_joined_notes_are_shared_one_by_one() -> None:
    grid = upright(table(found(2.0, note="few; lossy"), found(3.0, note="lossy")))
    assert grid.notes == (("a", "16 clips"), ("b", "lossy"), ("c", "few"))
    assert grid.head.entries[1].marks == ("a", "b")
    assert [line.entries[1].marks for line in grid.lines] == [("c",), (), ()]
