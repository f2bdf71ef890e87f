"""The rows of a JSON file that holds one object, as data sets publish their annotations.

The object has a key for each video (ActivityNet Captions), a key for each split, or sections: one
that lists the videos, and others that refer to them (MSR-VTT, COCO).
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from pvvae.data.tables.names import KNOWN, matching
from pvvae.data.tables.splits import side, side_in

SECTIONS = (
    *("clips", "videos", "images", "database", "data", "items", "samples", "rows", "splits"),
    *("annotations", "sentences", "captions"),
)
"""Keys under which the videos are listed, in order of preference."""
MOST_SECTIONS = 8
"""An object with more keys, and none of those, has a key for each video."""
NESTED = ("annotations", "segments", "events")
"""Keys of a video under which each entry describes a part of it."""
REFERENCES = (*(name for name in KNOWN["file"] if name != "id"), "image_id")


def document_rows(value: Any, *, column: str, wanted: Collection[str]) -> list[Any]:
    """The rows in a document or in one of its sections.

    Args:
        value: the parsed JSON.
        column: the name for a video's value where that is no object.
        wanted: columns that the user named.
    """
    if isinstance(value, list):
        return [{"path": item} if isinstance(item, str | int) else item for item in value]
    sections = {k: v for k, v in value.items() if v and isinstance(v, list | dict)}
    if set(matching(value, (*wanted, *REFERENCES))) - sections.keys():
        return [value]
    names = matching(sections, SECTIONS)
    if len(sections) <= MOST_SECTIONS:
        splits = [name for name in sections if _is_split(name, sections[name])]
        if column == "caption":  # {"test_drive": ["a car"]} lists no files
            splits = [name for name in splits if side(name) is not None]
        if splits and not names:
            return [
                {"split": name} | row
                for name in splits
                for row in document_rows(sections[name], column=column, wanted=wanted)
                if isinstance(row, dict)
            ]
        names += [name for name, rows in sections.items() if _reference(rows, wanted)]
        names += splits
    if not names:
        return [row for key, facts in value.items() for row in _video_rows(key, facts, column)]
    main, *others = dict.fromkeys(names)
    rows = document_rows(sections[main], column=column, wanted=wanted)
    for name in others:
        if side_in(name) is not None or name == "splits":
            sections[name] = document_rows({name: sections[name]}, column=column, wanted=wanted)
        rows = _joined(rows, sections[name], wanted)
    return rows


def _is_split(name: str, value: Any) -> bool:
    """Whether a key names a split, and not a video such as ``test_0001``."""
    if side_in(name) is None or "." in name or "/" in name or name[-2:].isdecimal():
        return False
    cells = (*KNOWN["caption"], *KNOWN["label"], *KNOWN["split"])
    return not (isinstance(value, dict) and matching(value, cells))


def _video_rows(key: str, facts: Any, column: str) -> Iterator[dict[str, Any]]:
    """One row for a video, or one for each of its annotations."""
    if isinstance(facts, list) and facts and all(isinstance(item, dict) for item in facts):
        facts = {NESTED[0]: facts}
    if not isinstance(facts, dict):
        facts = {column: facts}
    nested = next(iter(matching(facts, NESTED)), "")
    entries = facts[nested] if isinstance(facts.get(nested), list) else [facts.get(nested)]
    if parts := [entry for entry in entries if isinstance(entry, dict)]:
        facts = {name: cell for name, cell in facts.items() if name != nested}
    own = [facts[name] for name in matching(facts, ("path", "file", "file_name", "video_path"))]
    for part in parts or [{}]:
        row = facts | part | {"path": own[0] if own and "." not in key else key}
        if isinstance(row.get("segment"), list):  # in other tables, a segment is a number
            row["timestamp"] = row.pop("segment")
        yield row


def _reference(rows: Any, wanted: Collection[str]) -> str | None:
    """The key by which the objects of a list name their video."""
    if not (isinstance(rows, list) and rows and all(isinstance(row, dict) for row in rows)):
        return None
    return next(iter(matching(rows[0], (*REFERENCES, *wanted))), None)


def _joined(videos: list[Any], entries: Any, wanted: Collection[str]) -> list[Any]:
    """Each video once for each entry that refers to it, and as it is if none does."""
    reference = _reference(entries, wanted)
    if reference is None or not videos or not all(isinstance(row, dict) for row in videos):
        return videos
    by_video: dict[str, list[Mapping[str, Any]]] = defaultdict(list)
    for entry in entries:
        by_video[str(entry.get(reference))].append(
            {name: cell for name, cell in entry.items() if name != reference}
        )
    key = max(
        matching(videos[0], (reference, *KNOWN["file"], *wanted)),
        key=lambda name: sum(str(video.get(name)) in by_video for video in videos),
        default=reference,
    )
    return [{**entry, **v} for v in videos for entry in by_video.get(str(v.get(key)), [{}])]
