"""A comparison table of subjects by scores, which marks the best values and differing protocols."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from pvvae.metrics.results import protocol_differences
from pvvae.report.tables.scores import Found, Score, counts_of

# --- Differences between protocols

NamedResults = tuple[str, Found]
"""A subject's name and its results."""
SHARED = ("clips", "sampling")
"""The sections of a protocol that apply to all metrics: how clips were read, and samples made."""
SPEEDS = ("ispeed", "tspeed")
"""Parts that say how speed was measured: of a VAE, and of Latte's training step."""
ProtocolSides = list[tuple[list[str], dict[str, Any]]]
"""Subjects that agree about a part of their protocols, and what they say of it."""


def differences(subjects: Sequence[NamedResults], source: str) -> dict[str, list[str]]:
    """How the protocols of one source differ between subjects, in lines by part of the protocol.

    A line is ``key: a against b (names against names)``. What a subject did not measure is no
    difference.
    """
    protocols = {
        name: protocol
        for name, found in subjects
        if isinstance(protocol := found.get(source, {}).get("protocol"), Mapping)
    }
    parts = sorted({part for protocol in protocols.values() for part in protocol})
    found = {part: _lines(_sides(protocols, part)) for part in parts}
    return {part: lines for part, lines in found.items() if lines}


def _sides(protocols: Mapping[str, Mapping[str, Any]], part: str) -> ProtocolSides:
    """Group subjects by their protocol of a metric; one that did not measure it is in no group."""
    measured = any(isinstance(protocol.get(part), Mapping) for protocol in protocols.values())
    sides: ProtocolSides = []
    for name, protocol in protocols.items():
        if measured and part not in protocol:
            continue
        own = {part: protocol[part]} if part in protocol else {}
        for names, other in sides:
            if not protocol_differences(other, own):
                names.append(name)
                break
        else:
            sides.append(([name], own))
    return sides


def _lines(sides: ProtocolSides) -> list[str]:
    (names, first), *others = sides
    return [
        f"{line} ({', '.join(names)} against {', '.join(other_names)})"
        for other_names, other in others
        for line in protocol_differences(first, other)
    ]


def by_score(scores: Iterable[Score], subjects: Sequence[NamedResults]) -> dict[str, list[str]]:
    """Differences that each score depends on, by its key; only of subjects that have a value.

    A metric's part of a protocol, a mapping, matters to the scores that name it; ``SHARED`` and
    plain parts, such as the size of clips, to all scores of their source.
    """
    found: dict[str, list[str]] = {}
    for score in scores:
        having = [(name, results) for name, results in subjects if score.text(results)]
        parts = differences(having, score.source)
        lines = [
            line
            for part, part_lines in parts.items()
            if part in score.parts or not _is_metrics(part, having, score.source)
            for line in part_lines
        ]
        if lines:
            found[score.key] = lines
    return found


def _is_metrics(part: str, subjects: Sequence[NamedResults], source: str) -> bool:
    values = (found.get(source, {}).get("protocol", {}).get(part) for _, found in subjects)
    return part not in SHARED and any(isinstance(value, Mapping) for value in values)


def all_differences(subjects: Sequence[NamedResults]) -> list[str]:
    """Every difference between the protocols of any source, once each."""
    sources = dict.fromkeys(source for _, found in subjects for source in found)
    lines = [line for s in sources for part in differences(subjects, s).values() for line in part]
    return list(dict.fromkeys(lines))


def described(subjects: Sequence[NamedResults]) -> list[str]:
    """Describe each protocol by clip size, count and hash; equal hashes mean equal protocols."""
    who: dict[str, list[str]] = {}
    for source in dict.fromkeys(source for _, found in subjects for source in found):
        for name, found in subjects:
            results = found.get(source, {})
            if "protocol_hash" in results:
                size = str(results.get("protocol", {}).get("size", ""))
                speed = in_words(way_of_speed(found, source))
                facts = [speed] if speed else [size, counts_of(source)(found)]
                words = [*filter(None, facts), f"protocol {results['protocol_hash']}"]
                who.setdefault(", ".join(words), []).append(name)
    return [f"{', '.join(dict.fromkeys(names))}: {words}" for words, names in who.items()]


def way_of_speed(found: Found, source: str) -> Mapping[str, Any]:
    """The settings of a source's speed measurement; empty if it has none."""
    protocol = found.get(source, {}).get("protocol", {})
    ways = [way for name in SPEEDS if isinstance(way := protocol.get(name), Mapping)]
    return {"size": protocol.get("size", ""), **ways[0]} if ways else {}


def in_words(way: Mapping[str, Any]) -> str:
    """Device, batch and size of clips, as far as they are known."""
    batch = f"batch {way['batch']}" if "batch" in way else ""
    known = (str(way.get("device", "")), batch, str(way.get("size", "")))
    return ", ".join(filter(None, known))


# --- The table

Rank = Literal["best", "second"]


@dataclass(frozen=True, kw_only=True)
class ScoredSubject:
    """One of the things that a table compares, such as a VAE, with its results."""

    name: str
    found: Found
    latent: str = ""
    """``tTsScC``; empty where it is not known."""
    reference: bool = False
    """Whether it is a published result, which is shown in grey and not ranked."""
    colour: int | None = None
    """Number of its colour on the page."""


@dataclass(frozen=True, kw_only=True)
class TableCell:
    """A value as it is shown; ``text`` is empty where there is none."""

    text: str = ""
    value: float | None = None
    interval: str = ""
    beside: str = ""
    """Clips and floor of an FVD."""
    note: str = ""
    rank: Rank | None = None


@dataclass(frozen=True, kw_only=True)
class TableRow:
    """One subject's row, with a cell for each score."""

    subject: ScoredSubject
    cells: tuple[TableCell, ...]


@dataclass(frozen=True, kw_only=True)
class Table:
    """The content of a comparison table, before ``grid.py`` lays it out."""

    title: str
    scores: tuple[Score, ...]
    rows: tuple[TableRow, ...]
    column_notes: tuple[tuple[str, ...], ...]
    """Notes of each column on how the protocols of its values differ."""
    remarks: tuple[str, ...] = ()
    """Sentences below the table."""
    references: str = ""
    """What stands above the reference rows."""


def make_table(
    scores: Sequence[Score],
    subjects: Sequence[ScoredSubject],
    *,
    title: str = "",
    differences: Mapping[str, Sequence[str]] | None = None,
    remarks: Sequence[str] = (),
    references: str = "",
) -> Table:
    """The table of all scores that any subject has.

    Args:
        scores: its columns, from left to right.
        subjects: its rows; reference rows are moved to the end.
        title: the title above the table.
        differences: of a score (by ``Score.key``), how the protocols of its values differ. Such a
            column is marked, and has no best.
        remarks: sentences below the table.
        references: the heading above the reference rows.
    """
    differing = differences or {}
    rows = sorted(subjects, key=lambda subject: subject.reference)
    shown = [score for score in scores if any(score.text(subject.found) for subject in rows)]
    columns = [_column(score, rows, ranked=not differing.get(score.key)) for score in shown]
    return Table(
        title=title,
        scores=tuple(shown),
        rows=tuple(
            TableRow(subject=subject, cells=tuple(column[i] for column in columns))
            for i, subject in enumerate(rows)
        ),
        column_notes=tuple(tuple(differing.get(score.key, ())) for score in shown),
        remarks=tuple(remarks),
        references=references,
    )


def _column(score: Score, subjects: Sequence[ScoredSubject], *, ranked: bool) -> list[TableCell]:
    texts = [score.text(subject.found, reference=subject.reference) for subject in subjects]
    own = ["" if subject.reference else t for subject, t in zip(subjects, texts, strict=True)]
    crowded = any(score.crowded(subject.found) for subject in subjects if not subject.reference)
    ranks = ranking(own, better=score.better) if ranked and not crowded else {}
    return [
        TableCell(
            text=text,
            value=score.value(subject.found),
            interval=score.interval(subject.found),
            beside=score.beside(subject.found) if text else "",
            note=score.note(subject.found),
            rank=ranks.get(i),
        )
        for i, (subject, text) in enumerate(zip(subjects, texts, strict=True))
    ]


def ranking(texts: Sequence[str], *, better: Literal["higher", "lower"] | None) -> dict[int, Rank]:
    """Which values are best and second, as they are printed; empty texts do not compete.

    Equal values share a rank. Where all are equal there is nothing to choose between, and none
    has a rank.
    """
    values = {i: float(text.replace(",", "")) for i, text in enumerate(texts) if text}
    steps = sorted(set(values.values()), reverse=better == "higher")
    if better is None or len(steps) < 2:
        return {}
    places: dict[float, Rank] = {steps[0]: "best", steps[1]: "second"}
    return {i: places[value] for i, value in values.items() if value in places}
