"""The layout of a table, shared by all formats: cells and footnotes."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from pvvae.report.tables.scores import Score
from pvvae.report.tables.table import Rank, Table, TableCell

ABSENT = "–"
LETTERS = "abcdefghijklmnopqrstuvwxyz"


@dataclass(frozen=True, kw_only=True)
class GridCell:
    """One cell of a grid: a label or a value, with its annotations."""

    text: str = ""
    arrow: str = ""
    unit: str = ""
    interval: str = ""
    beside: str = ""
    marks: tuple[str, ...] = ()
    """Letters of its footnotes."""
    rank: Rank | None = None
    colour: int | None = None
    """Number of the colour of a subject's name on the page."""
    timed: bool = False
    """Whether the value is a timing, and so varies between identical runs."""


@dataclass(frozen=True, kw_only=True)
class Line:
    """One row of a grid, with one entry for each column."""

    entries: tuple[GridCell, ...]
    grey: bool = False
    timed: bool = False


@dataclass(frozen=True, kw_only=True)
class Grid:
    """A table that is laid out and ready for any format, with its parts from top to bottom."""

    title: str = ""
    groups: tuple[tuple[str, int], ...] = ()
    """Text above columns and how many it spans, from the left; empty where nothing is grouped."""
    head: Line
    lines: tuple[Line, ...]
    """The rows of the body, with the grey reference rows last."""
    num_labels: int
    """The number of columns on the left that hold labels instead of values."""
    references: str = ""
    """The heading above the reference rows."""
    notes: tuple[tuple[str, str], ...] = ()
    """Letters and footnotes."""
    remarks: tuple[str, ...] = ()


@dataclass(kw_only=True)
class Footnotes:
    """Assigns letters to footnotes in order of appearance; identical notes share a letter."""

    letters: dict[str, str] = field(default_factory=dict)

    def marks(self, notes: Sequence[str]) -> tuple[str, ...]:
        for note in notes:
            count = len(self.letters)
            self.letters.setdefault(note, LETTERS[count % 26] * (1 + count // 26))
        return tuple(dict.fromkeys(self.letters[note] for note in notes))

    def listed(self) -> tuple[tuple[str, str], ...]:
        return tuple((letter, note) for note, letter in self.letters.items())


def line_of(cells: Iterable[str | GridCell]) -> Line:
    """A line of cells, of which the plain ones are given as text."""
    return Line(entries=tuple(GridCell(text=c) if isinstance(c, str) else c for c in cells))


def upright(table: Table) -> Grid:
    """Lay a table out with one row for each subject, as in the paper."""
    footnotes = Footnotes()
    common = [_common_notes(table, i) for i in range(len(table.scores))]
    latent = any(row.subject.latent for row in table.rows)
    head = [GridCell(text="Method"), *([GridCell(text="Latent")] if latent else [])]
    for score, own, shared in zip(table.scores, table.column_notes, common, strict=True):
        head.append(_title(score, score.title, footnotes.marks([*own, *shared])))
    lines = []
    for row in table.rows:
        name = GridCell(text=row.subject.name, colour=row.subject.colour)
        entries = [name, *([GridCell(text=row.subject.latent or ABSENT)] if latent else [])]
        for score, cell, shared in zip(table.scores, row.cells, common, strict=True):
            notes = [note for note in _notes(cell) if note not in shared]
            entries.append(replace(_value(cell, footnotes.marks(notes)), timed=score.timed))
        lines.append(Line(entries=tuple(entries), grey=row.subject.reference))
    return Grid(
        title=table.title,
        groups=_groups(table.scores, num_labels=1 + latent),
        head=Line(entries=tuple(head)),
        lines=tuple(lines),
        num_labels=1 + latent,
        references=table.references,
        notes=footnotes.listed(),
        remarks=table.remarks,
    )


def sideways(table: Table, *, inline: bool = False) -> Grid:
    """Lay a table out with one row for each score, and without its reference rows.

    This suits few subjects with many scores. With ``inline``, the numbers of clips and the noise
    floors are shown beside their values instead of in footnotes.
    """
    footnotes = Footnotes()
    rows = [row for row in table.rows if not row.subject.reference]
    lines = []
    for i, score in enumerate(table.scores):
        common = [
            note
            for note in _common_notes(table, i)
            if not inline or all(note != row.cells[i].beside for row in rows)
        ]
        marks = footnotes.marks([*table.column_notes[i], *common])
        entries = [_title(score, score.name, marks)]
        for cell in (row.cells[i] for row in rows):
            aside = (*common, *([cell.beside] if inline else []))
            notes = [note for note in _notes(cell) if note not in aside]
            entries.append(
                _value(cell, footnotes.marks(notes), beside=cell.beside if inline else "")
            )
        if any(row.cells[i].text for row in rows):
            lines.append(Line(entries=tuple(entries), timed=score.timed))
    names = [GridCell(text=row.subject.name, colour=row.subject.colour) for row in rows]
    return Grid(
        title=table.title,
        head=Line(entries=(GridCell(), *names)),
        lines=tuple(lines),
        num_labels=1,
        notes=footnotes.listed(),
        remarks=table.remarks,
    )


def _title(score: Score, text: str, marks: tuple[str, ...]) -> GridCell:
    return GridCell(text=text, arrow=score.arrow, unit=score.unit, marks=marks)


def _value(cell: TableCell, marks: tuple[str, ...], *, beside: str = "") -> GridCell:
    return GridCell(
        text=cell.text or ABSENT,
        interval=cell.interval,
        beside=beside,
        marks=marks,
        rank=cell.rank,
    )


def _notes(cell: TableCell) -> list[str]:
    """A cell's notes, split at semicolons so that cells can share a footnote for each part."""
    return [note for note in (cell.beside, *cell.note.split("; ")) if note]


def _common_notes(table: Table, column: int) -> list[str]:
    """The notes that all measured values of a column share, which are shown once in its heading."""
    cells = [row.cells[column] for row in table.rows if not row.subject.reference]
    lists = [_notes(cell) for cell in cells if cell.text]
    return [note for note in lists[0] if all(note in other for other in lists)] if lists else []


def _groups(scores: Sequence[Score], *, num_labels: int) -> tuple[tuple[str, int], ...]:
    spans: list[tuple[str, int]] = [("", num_labels)]
    for score in scores:
        text, span = spans[-1]
        if score.group == text:
            spans[-1] = (text, span + 1)
        else:
            spans.append((score.group, 1))
    return tuple(spans) if any(text for text, _ in spans) else ()
