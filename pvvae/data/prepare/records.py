"""One line of ``sources.jsonl`` per packed source, from which the index is built."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from pvvae import formats
from pvvae.config.reading import expected_form, parse_json
from pvvae.data.shards.samples import Shard
from pvvae.data.video.flaws import Flaws

COPY = "looks like a held-out video or image"
"""The rejection reason for a training source that is a copy of a held-out one."""

Identity = tuple[str, str | None]
"""A source's content key and label, which identify it even if its file is renamed."""


class ClipPlace(NamedTuple):
    """One clip of a source, and where it lies."""

    shard: int
    """Number of the tar among those of its unit."""
    offset: int
    size: int
    start: int
    """First frame, in the file or folder that the source is of."""
    frames: int
    digest: str = ""
    """Digest of the stored bytes; earlier versions noted neither this nor what follows."""
    key_every: int = 0
    """Most frames from one key frame to the next."""


@dataclass(frozen=True, kw_only=True)
class SourceRecord:
    """The properties of one packed source, and the clips that were cut from it."""

    name: str
    content: str
    """The content key, followed by ``#N`` if an earlier source has the same content."""
    label: str | None
    frames: int = 0
    """Frames of the whole source; 0 if it was not read to its end."""
    fps: float = 0.0
    height: int = 0
    width: int = 0
    """The source's displayed frame size, before resizing."""
    cuts: tuple[int, ...] = ()
    """First frames of new shots, if they were looked for."""
    looks: tuple[int, ...] = ()
    """Perceptual hashes of up to three of its frames (``duplicates.py``)."""
    extension: str = ""
    stored: tuple[int, int] = (0, 0)
    """Rows and columns of its clips."""
    clips: tuple[ClipPlace, ...] = ()
    reasons: tuple[str, ...] = ()
    """Why the source, or a part of it, gave no clip."""
    copy_of: str = ""
    """Name of a held-out source that looks the same, for which this one is not trained on."""
    flaws: Flaws = field(default_factory=Flaws)
    """Black bars and repeated frames; only written if there are any."""
    caption: str = ""
    """The caption written into the tars; the index has the source's current caption."""
    thumbnails: str = ""
    thumbnail_every: int = 0
    """Base64 thumbnails, and the number of frames between them (``duplicates.py``)."""

    @property
    def identity(self) -> Identity:
        """The content key and label, by which a repeated command recognises the source."""
        return self.content, self.label

    @property
    def used(self) -> tuple[ClipPlace, ...]:
        """Clips that the index has."""
        return () if self.copy_of else self.clips

    @property
    def rejected(self) -> tuple[str, ...]:
        """Why the source, or a part of it, is not used."""
        return (*self.reasons, COPY) if self.copy_of else self.reasons

    @property
    def is_enlarged(self) -> bool:
        """Whether its clips have more rows and columns than it has."""
        return bool(self.used) and min(self.stored) > min(self.height, self.width) > 0

    @classmethod
    def from_json(cls, data: dict[str, Any]) -> SourceRecord:
        """Rebuild a record from the JSON that ``unit_lines`` wrote."""
        clips = tuple(ClipPlace(*clip) for clip in data["clips"])
        tuples = {name: tuple(data[name]) for name in ("cuts", "looks", "stored", "reasons")}
        flaws = Flaws(**{name: tuple(value) for name, value in data.get("flaws", {}).items()})
        keys: dict[str, Any] = {**data, **tuples, "clips": clips, "flaws": flaws}
        return cls(**keys)

    def to_json(self) -> dict[str, Any]:
        """The record as plain data."""
        plain = dict(vars(self))
        flaws = {name: value for name, value in vars(plain.pop("flaws")).items() if value}
        for name in ("caption", "thumbnails", "thumbnail_every"):
            if not plain[name]:
                del plain[name]
        return plain | {"flaws": flaws} if flaws else plain


@dataclass(frozen=True)
class Unit:
    """The tars that one piece of work made, and the sources in them."""

    shards: tuple[Shard, ...]
    sources: tuple[SourceRecord, ...]
    settings: dict[str, Any] | None = None
    """The pack settings of its clips; earlier releases stored them only in the index."""

    @property
    def identities(self) -> list[Identity]:
        """The identities of its sources, in order."""
        return [record.identity for record in self.sources]


def sample_key(record: SourceRecord, clip: ClipPlace) -> str:
    """The key under which an index lists one clip of a source."""
    return f"{record.content}-{clip.start:07d}"


def plain_key(content: str) -> str:
    """A content key without the ``#N`` that distinguishes sources with equal content."""
    return content.partition("#")[0]


def unit_lines(unit: Unit) -> str:
    """The text of a unit in ``sources.jsonl``."""
    head = {"shards": [vars(shard) for shard in unit.shards]} | formats.stamp()
    head |= {"settings": unit.settings} if unit.settings else {}
    lines = [head, *map(SourceRecord.to_json, unit.sources)]
    return "".join(json.dumps(line) + "\n" for line in lines)


def read_units(path: Path) -> Iterator[Unit]:
    """The units of a file, one after the other; none if it is missing.

    Raises:
        ConfigError: if it is damaged.
    """
    if not path.is_file():
        return
    with path.open(encoding="utf-8") as file, expected_form(path):
        shards: tuple[Shard, ...] | None = None
        sources: list[SourceRecord] = []
        settings = None
        for line in file:
            data = formats.check(parse_json(line, str(path)), path)
            if "shards" in data:
                if shards is not None:
                    yield Unit(shards, tuple(sources), settings)
                settings = data.get("settings")
                shards, sources = tuple(Shard(**shard) for shard in data["shards"]), []
            else:
                sources.append(SourceRecord.from_json(data))
        if shards is not None:
            yield Unit(shards, tuple(sources), settings)
