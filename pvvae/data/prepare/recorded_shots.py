"""Which stored samples continue each other, according to the records of their preparation.

An index does not tell a cut from the end of a clip, so only ``sources.jsonl`` can show that two
samples may be joined. Samples without such a record are never joined.
"""

import math
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np

from pvvae.addresses import is_remote
from pvvae.data.prepare.records import ClipPlace, SourceRecord, read_units, sample_key
from pvvae.data.shards.index import PACKED_INDEX, RECORDS, ShardIndex
from pvvae.data.shards.samples import read_index
from pvvae.data.shots import Shots
from pvvae.errors import ConfigError

Piece = tuple[bytes, int, int]
"""A sample's key, with its offset and size, which differ if its video was prepared again."""
DEEPEST = 8
"""The most subsets and unions that are followed back to a prepared folder; they may form a loop."""


def recorded_shots(index: ShardIndex) -> Shots:
    """Group the samples of a prepared folder, or of a subset or union of such folders, into shots.

    Raises:
        ConfigError: if the records are damaged.
    """
    records = records_file(index.where)
    joins = set(_joins(_settings(index.folder), records, prefix="", depth=0))
    pieces = zip(*(index.column(name).tolist() for name in ("key", "offset", "size")), strict=True)
    return Shots(index, np.array([False, *(pair in joins for pair in pairwise(pieces))]))


def records_file(folder: Path | str) -> Path:
    """The local file that says what became of each source of a folder. It may not exist."""
    if not is_remote(folder):
        return Path(folder) / RECORDS
    from pvvae.data.shards.remote import RemoteFolder  # most data is local

    remote = RemoteFolder(str(folder))
    with suppress(ConfigError):
        return remote.fetch(RECORDS)
    return remote.folder / RECORDS


def _settings(folder: Path) -> Mapping[str, Any]:
    index = read_index(folder / PACKED_INDEX)
    return {} if index is None else index["settings"]


def _joins(
    settings: Mapping[str, Any], records: Path, *, prefix: str, depth: int
) -> Iterator[tuple[Piece, Piece]]:
    """Yield the pairs of samples of which the second directly follows the first."""
    parents = {f"{n:02d}-": one for n, one in enumerate(settings.get("joined", ()))}
    parents |= {"": settings["subset"]} if "subset" in settings else {}
    for own, parent in parents.items() if depth < DEEPEST else ():
        folder = Path(parent["source"])
        yield from _joins(_settings(folder), folder / RECORDS, prefix=prefix + own, depth=depth + 1)
    # Whole files hold whole shots, and a stride begins anew in each sample, out of step.
    if settings.get("store") not in ("frames", "video") or settings.get("stride") != 1:
        return
    for unit in read_units(records):
        for record in unit.sources:
            for one, other in _continuing(record, fps=settings.get("fps")):
                yield _piece(record, one, prefix), _piece(record, other, prefix)


def _piece(record: SourceRecord, clip: ClipPlace, prefix: str) -> Piece:
    return (prefix + sample_key(record, clip)).encode(), clip.offset, clip.size


def _continuing(record: SourceRecord, *, fps: float | None) -> Iterator[tuple[ClipPlace, ...]]:
    """Yield a source's neighbouring clips with neither a gap nor a cut between them."""
    if len(record.clips) < 2:
        return
    thinning = max(record.fps / fps, 1.0) if fps else 1.0  # source frames for each stored frame
    origins = _possible_origins(record, thinning) if fps else {_origin(record)}
    cuts = {origin + cut for origin in origins for cut in record.cuts}
    for one, other in pairwise(record.clips):
        is_next = abs(other.start - one.start - one.frames * thinning) < 1
        if is_next and cuts.isdisjoint(range(one.start + 1, other.start + 1)):
            yield one, other


def _origin(record: SourceRecord) -> int:
    """The frame of its file from which a source's cuts are counted, if all frames were stored.

    A source can be a part of a file, whose start is not recorded. It follows from the first clip,
    which begins the first shot that is long enough.
    """
    first, shots = record.clips[0], pairwise([0, *record.cuts, record.frames])
    return first.start - next((begin for begin, end in shots if end - begin >= first.frames), 0)


def _possible_origins(record: SourceRecord, thinning: float) -> set[int]:
    """Every value that :func:`_origin` may have for a source that was resampled to a frame rate.

    Resampling may drop the first frames of a shot, and blurs which shots were long enough.
    """
    first, origins = record.clips[0], {0}
    for begin, end in pairwise([0, *record.cuts, record.frames]):
        origins |= {first.start - begin - dropped for dropped in range(math.ceil(thinning))}
        if end - begin >= (first.frames + 1) * thinning:
            break
    return {origin for origin in origins if origin >= 0}
