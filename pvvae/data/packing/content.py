"""Exact duplicates, found by a digest of the content, whatever the file is called."""

import hashlib
import json
from collections.abc import Iterable, Sequence
from pathlib import Path

from pvvae.config.reading import file_digest
from pvvae.data.packing.sources import Source
from pvvae.data.shards.tars import Extent, digest_of_ends, read_extent
from pvvae.data.video.images import frames_in_folder


def content_key(source: Source) -> str:
    """Equal for equal content; by little of it, so that terabytes need not be read.

    A source that cannot be read has its name for content.
    """

    def parts() -> Iterable[tuple[Path, Extent | None]]:
        if source.member:
            yield source.path, source.member.extent
        else:
            yield from ((path, None) for path in _files(source))

    return digest_of_ends(parts(), name=source.name, frames=(source.start, source.stop))


def same_content(sources: Sequence[Source], keys: dict[str, str]) -> list[tuple[str, ...]]:
    """Names of sources that are equal to the last byte, together, in the order of ``sources``.

    Args:
        sources: to compare.
        keys: of each, by name.
    """
    found: dict[str, list[str]] = {}
    counts: dict[str, int] = {}
    for key in keys.values():
        counts[key] = counts.get(key, 0) + 1
    for source in sources:
        if counts[keys[source.name]] > 1:
            found.setdefault(_whole(source), []).append(source.name)
    return [tuple(names) for names in found.values() if len(names) > 1]


def _whole(source: Source) -> str:
    digest = hashlib.sha256(json.dumps([source.start, source.stop]).encode())
    try:
        if source.member:
            digest.update(read_extent(source.path, source.member.extent))
        else:
            for path in _files(source):
                digest.update(bytes.fromhex(file_digest(path)))
    except OSError:
        return source.name
    return digest.hexdigest()


def _files(source: Source) -> Iterable[Path]:
    return frames_in_folder(source.path) if source.is_folder else [source.path]
