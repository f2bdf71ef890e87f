"""Building the index of a packed folder from the records of its sources."""

import hashlib
import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from tempfile import TemporaryFile

from pvvae.data.packing.records import Identity, SourceRecord, read_units
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.sources import Source
from pvvae.data.shards.index import PACKED_INDEX, RECORDS
from pvvae.data.shards.samples import Contents, Reject, Sample, Shard, save_contents
from pvvae.data.shards.stored_rows import store_rows


def fingerprint(sources: Mapping[Identity, Source], copies: Mapping[Identity, str]) -> str:
    """A digest of what sources hold, what they are called, their labels, and their copies.

    Args:
        sources: all of a folder.
        copies: the held-out source that some of them look like, by name.
    """
    digest = hashlib.sha256()
    for identity, source in sources.items():
        copied = [copies[identity]] if identity in copies else []
        relabelled = [{"label": source.label}] if source.label != identity[1] else []
        digest.update(json.dumps([*identity, source.name, *copied, *relabelled]).encode())
    return digest.hexdigest()


def write_index(
    folder: Path,
    sources: Mapping[Identity, Source],
    classes: tuple[str, ...],
    settings: PackSettings,
) -> None:
    """Write ``index.json``, of those sources alone that are still wanted.

    Args:
        folder: with tars and records.
        sources: wanted ones.
        classes: names of the labels.
        settings: what clips were made with.
    """
    shards: list[Shard] = []
    rejects: list[Reject] = []
    copies: dict[Identity, str] = {}
    numbers = {name: number for number, name in enumerate(classes)}

    def samples() -> Iterator[Sample]:
        for unit in read_units(folder / RECORDS):
            for record in unit.sources:
                source = sources.get(record.identity)
                if source is not None:
                    label = -1 if source.label is None else numbers[source.label]
                    yield from _samples(record, source, label, len(shards), settings)
                    rejects.extend(Reject(source=source.name, reason=r) for r in record.rejected)
                    if record.copy_of:
                        copies[record.identity] = record.copy_of
            shards.extend(unit.shards)

    with TemporaryFile(dir=folder) as file:
        columns = store_rows(file, samples())
        contents = Contents(
            shards=tuple(shards), classes=classes, columns={}, rejects=tuple(rejects)
        )
        identity = {"sources": len(sources), "fingerprint": fingerprint(sources, copies)}
        made = settings.plain() | identity
        save_contents(folder / PACKED_INDEX, contents, settings=made, columns=columns)


def _samples(
    record: SourceRecord, source: Source, label: int, first_shard: int, settings: PackSettings
) -> Iterator[Sample]:
    height, width = record.stored
    is_new = settings.store == "video"  # a file of its own begins at its frame 0
    for clip in record.used:
        yield Sample(
            key=f"{record.content}-{clip.start:07d}",
            shard=first_shard + clip.shard,
            extension=record.extension,
            offset=clip.offset,
            size=clip.size,
            label=label,
            source=source.name,
            start=0 if is_new else clip.start,
            frames=clip.frames,
            height=height,
            width=width,
            fps=settings.stored_rate(record.fps),
            digest=clip.digest,
            key_every=clip.key_every,
            caption=source.caption,
            other_captions=source.other_captions,
        )
