"""Listing a preparation's sources and comparing them with its output, without decoding any."""

import argparse
import hashlib
import json
import os
import re
import stat
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from launchers.closing import counted
from launchers.packing_options import chosen_clips
from pvvae import __version__, formats
from pvvae.config import differences
from pvvae.config.codec import restricted
from pvvae.config.reading import read_object
from pvvae.data.prepare.headers import content_key, read_headers
from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.records import plain_key
from pvvae.data.prepare.settings import ENCODING, PackSettings
from pvvae.data.prepare.sources import Fault, FoundSources, Member, Source
from pvvae.data.shards.index import PACKED_INDEX, RECORDS
from pvvae.data.shards.samples import has_captions, load_contents, read_index
from pvvae.data.shards.tars import Extent
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from pvvae.metrics.weight_catalog import default_cache
from pvvae.stored.steps import upgraded

# --- Listing sources

CACHED_FROM = 2000
"""A list is cached if it has this many sources. Ours: a shorter one takes a second to make."""
LISTED: dict[Path, FoundSources] = {}
"""The long lists that this process has read, by the path of their cache file."""


def list_sources(arguments: argparse.Namespace) -> FoundSources:
    """The sources that the ``arguments`` of ``pvvae data prepare`` name.

    Listing opens tables and caption files, which takes a minute for 100,000 videos. So a long list
    is cached until the names, sizes or times of its files change.

    Raises:
        ConfigError: if there are none.
    """
    place = arguments.source
    options = {name: vars(arguments)[name] for name in ("files", "split", "frame_folders", "only")}
    options["columns"] = dict(word.partition("=")[::2] for word in arguments.columns)
    key = hashlib.sha256(repr((__version__, Path.cwd(), place, options)).encode()).hexdigest()
    path = default_cache() / "listings" / f"{key[:32]}.json"
    if listed := LISTED.get(path) or _stored(path, place):
        return LISTED.setdefault(path, listed)
    tree = _state(place, ())  # first, so that a file that arrives meanwhile counts as a change
    found = find_any(place, **options, skip_unreadable=True)  # callers look at its faults
    if len(found.sources) >= CACHED_FROM:
        LISTED[path] = found
        is_table = place.is_file() or arguments.files
        folders = sorted({str(one.path.parent) for one in found.sources}) if is_table else []
        data = {
            "folders": folders,
            "state": _state(place, folders) if folders else tree,
            "sources": [{k: v for k, v in vars(one).items() if v} for one in found.sources],
            "notes": found.notes,
            "faults": found.faults,
            "held_out": list(found.held_out),
        }
        text = json.dumps(data, default=os.fspath)
        # A robot's episodes may be described above the folder that was named.
        if not found.are_episodes:
            with suppress(ConfigError, OSError):  # a cache that cannot be written only costs time
                write_text(path, text, shared=True)
    return found


def _stored(path: Path, place: Path) -> FoundSources | None:
    with suppress(OSError, ValueError, LookupError, TypeError):  # absent or damaged
        data = json.loads(path.read_bytes())
        if data["state"] == _state(place, data["folders"]):
            sources = tuple(map(_source, data["sources"]))
            found = FoundSources(sources, tuple(data["notes"]), frozenset(data["held_out"]))
            return found.with_faults(Fault(*one) for one in data["faults"])
    return None


def _source(row: Mapping[str, Any]) -> Source:
    values: dict[str, Any] = {k: tuple(v) if isinstance(v, list) else v for k, v in row.items()}
    if member := row.get("member"):
        values["member"] = Member(member[0], Extent(*member[1]))
    values["path"] = Path(row["path"])
    return Source(**values)


def _state(place: Path, folders: Iterable[str]) -> str:
    """A digest of ``place`` with all below it, and of the files directly in ``folders``."""
    digest, seen = hashlib.sha256(), set()

    def note(path: str, depth: int) -> None:
        with suppress(OSError):
            facts = os.stat(path)
            if not stat.S_ISDIR(facts.st_mode):
                line = f"{path} {facts.st_size} {facts.st_mtime_ns} {facts.st_mode}\0"
                digest.update(os.fsencode(line))
            elif depth and (real := os.path.realpath(path)) not in seen:
                seen.add(real)
                for name in sorted(name for name in os.listdir(path) if name[0] != "."):
                    note(f"{path}/{name}", depth - 1)

    note(str(place), depth=-1)
    for folder in folders:
        note(folder, depth=1)
    return digest.hexdigest()


# --- Comparing a prepared folder with its sources

SAMPLE = 256
"""Files whose contents are compared, at most. Ours: 32 MB of reading."""
NAMED = re.compile(r"data/\w+_[0-9a-f]{8}")
"""A folder that a recipe has named after its source and options."""
CHOICES = (
    "held_out",
    "held_out_fraction",
    "columns",
    "split",
    "frame_folders",
    "only",
    "check",
    "drop_copies",
)
"""Options of ``pvvae data prepare`` that affect the clips, but are not recorded in an index."""


class Packed(NamedTuple):
    """The content key, class label and split of a source video that has been packed."""

    content: str
    label: str | None
    is_held_out: bool


class PreparedFolder:
    """The finished splits of a folder of prepared clips."""

    def __init__(self, out: Path) -> None:
        self.used: dict[str, Packed] = {}
        self.names: set[str] = set()
        """The names of all its sources, including those that gave no clip."""
        self.indexes: dict[Path, dict[str, Any]] = {}
        self._clips: dict[Path, list[tuple[str, int]]] = {}
        self._divided: dict[str, int] = {}
        for side in (out, out / "train", out / "held_out"):
            with suppress(ConfigError):  # the command repairs it, or says what is wrong
                self._read(side, is_held_out=side == out / "held_out")

    def _read(self, side: Path, *, is_held_out: bool) -> None:
        index, contents = read_index(side / PACKED_INDEX), load_contents(side / PACKED_INDEX)
        if index is None or contents is None or not (side / RECORDS).is_file():
            return
        self.indexes[side], self._clips[side], columns = index, [], contents.columns
        sources = columns["source"]
        starts = np.flatnonzero(np.r_[True, sources[1:] != sources[:-1]][: len(sources)])
        firsts = (columns[name][starts].tolist() for name in ("source", "key", "label"))
        counts = np.diff(starts, append=len(sources)).tolist()
        for source, key, label, count in zip(*firsts, counts, strict=True):
            name, content = self._whole(source.decode()), plain_key(key.decode().partition("-")[0])
            named = contents.classes[label] if label >= 0 else None
            self.used.setdefault(name, Packed(content, named, is_held_out))
            self._clips[side].append((name, count))
        self.names |= self.used.keys() | {self._whole(one.source) for one in contents.rejects}

    def _whole(self, name: str) -> str:
        """For the held-out end of a video that was split in time, the name of the whole video."""
        whole, _, cut = name.rpartition(" from frame ")
        if not (cut.isdecimal() and whole in self.used):
            return name
        self._divided[whole] = int(cut)
        return whole

    def has_settings(self, settings: PackSettings) -> bool:
        """Whether its clips were made with these settings."""
        asked = upgraded("pack_settings", settings.plain())
        for key in ENCODING:
            if getattr(settings, key) is None:  # the folder decides
                del asked[key]
        stored = (upgraded("pack_settings", index["settings"]) for index in self.indexes.values())
        return not any(
            differences(restricted(one, asked), restricted(asked, one)) for one in stored
        )

    @property
    def is_captioned(self) -> bool:
        """Whether any of its clips has a caption."""
        return not all(
            has_captions(index, (((), count) for _, count in self._clips[side]))
            for side, index in self.indexes.items()
        )

    def has_captions_of(self, sources: Sequence[Source]) -> bool:
        """Whether its captions are those that the sources have now."""
        captions = {source.name: source.captions for source in sources}
        return all(
            has_captions(index, ((captions[name], count) for name, count in self._clips[side]))
            for side, index in self.indexes.items()
        )

    def touched(self, sources: Sequence[Source]) -> list[Source]:
        """The sources whose files were written or replaced after the last packing, latest first."""
        since, times = max((side / PACKED_INDEX).stat().st_mtime for side in self.indexes), {}
        for source in sources:
            with suppress(OSError):
                times[source.name] = source.path.stat().st_ctime
        later = (source for source in sources if times.get(source.name, 0) >= since)
        return sorted(later, key=lambda source: -times[source.name])

    def holds(self, source: Source) -> bool:
        """Whether a source gave clips, and still has the same content."""
        if source.seconds or source.may_be_cut:  # its key is made of frame numbers
            source = read_headers([source], PackSettings(), processes=0)[0].source
        source = replace(source, stop=self._divided.get(source.name, source.stop))
        then = self.used.get(source.name)
        return then is not None and content_key(source).startswith(then.content)

    def changes(
        self, listed: FoundSources, touched: Sequence[Source], *, own_split: bool
    ) -> Iterator[str]:
        """Why packing again would give other clips. ``own_split`` uses the data set's split."""
        names = {source.name for source in listed.sources}
        pairs = [(one, self.used[one.name]) for one in listed.sources if one.name in self.used]
        has_classes = all(one.label is not None for one in listed.sources)
        held = {then.content for one, then in pairs if one.name in listed.held_out}
        # Packing keeps the parts of a file that has only grown.
        whole = (one for one in touched[:SAMPLE] if not one.seconds and one.stop is None)
        found = {
            "added": names - self.names,
            "removed": self.names - names,
            "changed": {one.name for one in whole if one.name in self.used and not self.holds(one)},
            "in another class": {
                one.name
                for one, then in pairs
                if one.label != then.label and (has_classes or then.label)
            },
            "on the other side of the split": {
                one.name
                for one, then in pairs
                if own_split and held and then.is_held_out != (then.content in held)
            },
        }
        for what, which in found.items():
            if which:
                example = min(which) + ", ..." * (len(which) > 1)
                yield f"{counted(len(which), 'file')} {what} ({example})"


def settings_of(arguments: argparse.Namespace) -> PackSettings:
    """The settings that ``pvvae data prepare`` or ``pack`` takes from its ``arguments``."""
    if arguments.check == "headers":
        arguments.usual = {}
    return chosen_clips(arguments).settings


def origin_of(out: Path) -> dict[str, Any]:
    """The ``source`` of a folder as it was first typed, and its ``choices``; empty if unknown."""
    path = _origin_file(out)
    return formats.check(read_object(path), path) if path.is_file() else {}


def note_origin(arguments: argparse.Namespace, *, typed: str) -> None:
    """Record where a recipe's folder comes from, so that it is found again after a move."""
    out = arguments.out
    if NAMED.fullmatch(str(out)) and not origin_of(out):
        with suppress(ConfigError, OSError):  # prepared data may be another user's
            origin = {"source": typed, "choices": _choices(arguments)}
            write_json(_origin_file(out), origin | formats.stamp(), shared=True)


def prepared_elsewhere(arguments: argparse.Namespace, *, has_choices: bool) -> Path | None:
    """A folder that was prepared from the same videos and options before the videos moved.

    Release 0.4 did not record the options, so its folders only match if ``has_choices`` is false.
    """
    for out in sorted(out for out in Path("data").glob("*") if NAMED.fullmatch(str(out))):
        origin = origin_of(out)
        if origin["choices"] != _choices(arguments) if origin else has_choices:
            continue
        folder = PreparedFolder(out)
        if not (folder.used and folder.has_settings(settings_of(arguments))):
            continue
        if origin and Path(origin["source"]).resolve() == arguments.source.resolve():
            return out
        listed = list_sources(arguments)
        known = [one for one in listed.sources if one.name in folder.used]
        sample = known[:: len(known) // SAMPLE + 1]
        same = sum(map(folder.holds, sample))
        if origin and not Path(origin["source"]).exists():  # moved, and perhaps edited since
            fits = 2 * same > len(sample) and 2 * len(known) > len(folder.used)
            fits = fits and (any(one.captions for one in known) or not folder.is_captioned)
        else:  # a copy shares the folder only if preparing it would change nothing there
            changes = folder.changes(listed, (), own_split=not has_choices)
            fits = same == len(sample) and not any(changes) and folder.has_captions_of(known)
        if fits:
            return out
    return None


def _choices(arguments: argparse.Namespace) -> dict[str, Any]:
    return {name: value for name in CHOICES if (value := vars(arguments)[name])}


def _origin_file(out: Path) -> Path:
    return out.with_name(f".{out.name}.origin.json")
