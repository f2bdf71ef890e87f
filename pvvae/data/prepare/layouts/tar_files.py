"""Shards that video2dataset, img2dataset or another WebDataset writer made, as sources.

Beside each tar those programs put a parquet file and statistics; all that is used of them is in the
JSON member of each sample too.
"""

from dataclasses import replace
from pathlib import Path
from typing import Any

from pvvae.data.file_names import printable
from pvvae.data.prepare.layouts.folder_names import recording_in
from pvvae.data.prepare.sources import Fault, FoundSources, Member, Source
from pvvae.data.shards import tars
from pvvae.data.shards.sides import TEST, names_test
from pvvae.data.tables.reader import json_object
from pvvae.data.tables.row import side_in
from pvvae.data.tables.text import NOT_TEXT, captions_of, lenient_text
from pvvae.data.video.images import IMAGE_SUFFIXES, RARE_IMAGE_SUFFIXES
from pvvae.data.video.video import VIDEO_SUFFIXES
from pvvae.errors import ConfigError

MEDIA = VIDEO_SUFFIXES | IMAGE_SUFFIXES


def tar_sources(folder: Path, *, caption: str | None = None) -> FoundSources:
    """All videos and images in the tars of a folder; there may be none.

    A label is ``label`` of a sample's JSON; samples of one ``url`` were cut from one video. A
    caption is the member ``KEY.txt`` or in the JSON, unless ``caption`` names its key there. Damage
    costs what it touches alone, and is among the notes. The split is in the JSON or the tar's name.
    """
    sources: list[Source] = []
    untold: list[Source] = []
    notes: list[str] = []
    doubts: list[str] = []
    held_out: set[str] = set()
    faults: list[Fault] = []
    others = 0
    for path in tars.shard_files(folder):
        samples, problem = tars.list_whole(path)
        notes += [] if problem is None else [f"{problem}; what is whole of it is used"]
        for key, members in samples.items():
            names = sorted(members, key=lambda name: _suffix(name) in RARE_IMAGE_SUFFIXES)
            media = next((name for name in names if _suffix(name) in MEDIA), None)
            if media is None:
                others += 1
                continue
            try:
                facts = _facts(path, key, members, is_cut=problem is not None)
            except ConfigError as error:
                facts = None
                faults.append(Fault(f"{path}/{key}.json", str(error)))
            source = _source(path, key, Member(_suffix(media), members[media]), facts or {})
            if caption is None:
                texts, doubt = tars.read_captions(path, members, facts or {})
                doubts += [f"the caption of {source.name} is {doubt}"] if doubt else []
                if doubt == NOT_TEXT:
                    faults.append(Fault(f"{path}/{key}", f"{folder}: {doubts[-1]}"))
            else:
                texts = tuple(captions_of((facts or {}).get(caption)))
            if side_in(split := str((facts or {}).get("split") or path.stem)):
                held_out.add(source.name)
                source = replace(source, side=TEST * names_test(split))
            sources.append(source.captioned(texts))
            untold += sources[-1:] if facts is None else []
    if doubts:
        notes.append(f"{doubts[0]} (captions in doubt: {len(doubts)})")
        faults.append(Fault(str(folder), notes[-1], "warning"))
    if caption and sources and not any(source.caption for source in sources):
        notes.append(f"--columns caption={caption}: no sample's JSON has that key")
        faults.append(Fault(str(folder), f"{folder}: {notes[-1]}"))
    if sources and others:
        notes.append(f"passed over {others} samples without a video or an image")
    if untold:
        sources, note = _without_facts(sources, untold)
        notes.append(note)
    held_out &= {source.name for source in sources}
    given = frozenset(held_out if len(held_out) < len(sources) else ())
    return FoundSources(tuple(sources), tuple(notes), given, faults=tuple(faults))


def _suffix(extension: str) -> str:
    """The last suffix of a tar member's extension: ``.png`` for ``KEY.left.png``."""
    return f".{extension.rpartition('.')[2]}"


def _source(path: Path, key: str, member: Member, facts: dict[str, Any]) -> Source:
    label, video = facts.get("label"), recording_in(facts) or facts.get("source")
    return Source(
        path=path,
        name=f"{path.name}/{key}{member.suffix}",
        label=None if label is None else printable(str(label)),
        video=None if video is None else str(video),
        member=member,
    )


def _facts(
    path: Path, key: str, members: dict[str, tars.Extent], *, is_cut: bool
) -> dict[str, Any] | None:
    """A sample's JSON, empty if it has none; None if it may be lost with the end of a cut tar.

    Raises:
        ConfigError: if it is damaged.
    """
    if "json" not in members:
        return None if is_cut else {}
    text = lenient_text(tars.read_extent(path, members["json"]))
    return json_object(text, name=f"{path}/{key}.json")


def _without_facts(sources: list[Source], untold: list[Source]) -> tuple[list[Source], str]:
    """The sources to keep when the JSON of some (``untold``) is unreadable, and a note on it.

    Where others have a class or a video, these are left out: one without a class would take it from
    all, and a clip whose video is not known could be measured on while its neighbours are learned.
    """
    names = {source.name for source in untold}
    needed = any(source.label is not None or source.video is not None for source in sources)
    what = "left out, since it says class or video of others" if needed else "used without it"
    note = f"no readable JSON in {len(untold)} samples, such as {untold[0].name}: {what}"
    return [s for s in sources if not (needed and s.name in names)], note
