"""Matching what an earlier command packed into a folder with the sources as they are now."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from pvvae.data.prepare.cutting import Cutting, stored
from pvvae.data.prepare.headers import Header, content_key
from pvvae.data.prepare.records import SourceRecord, plain_key, read_units
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.shards.index import RECORDS
from pvvae.data.shards.tars import stored_digest
from pvvae.errors import ConfigError


@dataclass(frozen=True, kw_only=True)
class Growth:
    """How the sources relate to those that were packed before."""

    headers: dict[str, Header]
    """Headers by source name. Unchanged parts of a grown file keep their old content key."""
    trained: frozenset[str]
    """Content keys of the training split. A changed file stays in the split that it was in."""
    measured: frozenset[str]
    """Content keys of the held-out split."""
    changed: tuple[str, ...]
    """Names whose content is new."""
    gone: tuple[str, ...]
    """Names that gave clips, and are no longer among the sources."""
    is_divided: bool
    """Whether a source is the single video whose end was held out."""
    is_same_set: bool
    """Whether the content of any source was packed before, in either split."""

    def notes(self) -> list[str]:
        """Lines about sources that have changed or are gone."""
        lines = []
        if self.changed:
            lines.append(
                f"changed since they were packed: {len(self.changed)}, such as {self.changed[0]}; "
                "their clips are made again"
            )
        if self.gone:
            lines.append(
                f"packed before, but no longer among the sources: {len(self.gone)}, such as "
                f"{self.gone[0]}; their clips are left out until they are back"
            )
        return lines


def growth_of(out: Path, headers: Mapping[str, Header], settings: PackSettings) -> Growth:
    """Compare the sources with the records in ``out``; there may be none."""
    now = {header.content for header in headers.values()}
    contents: dict[str, set[str]] = {"": set(), "train": set(), "held_out": set()}
    missed: dict[str, tuple[str, SourceRecord]] = {}
    for side, known in contents.items():
        for unit in read_units(out / side / RECORDS):
            for record in unit.sources:
                known.add(plain_key(record.content))
                if record.clips and plain_key(record.content) not in now:
                    missed[record.name] = side, record
    before = set().union(*contents.values())
    new = {
        n: r for n, (_, r) in missed.items() if n in headers and headers[n].content not in before
    }
    same = _unchanged_parts(new, headers, settings)
    divided = _divided(new, missed, headers)
    for name in new.keys() - same.keys():
        contents[missed[name][0]].add(headers[name].content)
    return Growth(
        headers=dict(headers) | same,
        trained=frozenset(contents["train"]),
        measured=frozenset(contents["held_out"]),
        changed=tuple(name for name in new if name not in same and name not in divided),
        gone=tuple(name for name in missed if name not in headers and name not in divided),
        is_divided=bool(divided),
        is_same_set=bool(same or divided or before & now),
    )


def _unchanged_parts(
    records: Mapping[str, SourceRecord], headers: Mapping[str, Header], settings: PackSettings
) -> dict[str, Header]:
    """Headers, with their earlier keys, of the parts of files that have only grown at the end.

    A file counts as such if its first, middle and last known part still give the same bytes.
    """
    files: dict[Path, list[str]] = defaultdict(list)
    for name, record in records.items():
        source, frames = headers[name].source, headers[name].frames
        if source.stop is not None and frames == record.frames and settings.store != "file":
            starts = (clip.start for clip in record.clips)
            if all(source.start <= start < source.stop for start in starts):
                files[source.path].append(name)
    same: dict[str, Header] = {}
    for names in files.values():
        names.sort(key=lambda name: headers[name].source.start)
        probed = {names[0], names[len(names) // 2], names[-1]}
        if all(_begins_alike(headers[name], records[name], settings) for name in probed):
            same |= {n: replace(headers[n], content=plain_key(records[n].content)) for n in names}
    return same


def _begins_alike(header: Header, record: SourceRecord, settings: PackSettings) -> bool:
    with suppress(ConfigError):
        for sample in stored(Cutting(header.source, settings, fps=record.fps)):
            data = sample.data
            return isinstance(data, bytes) and stored_digest(data) == record.clips[0].digest
    return False


def _divided(
    records: Mapping[str, SourceRecord], missed: Mapping[str, object], headers: Mapping[str, Header]
) -> Sequence[str]:
    """The names of both parts of a video that was split by time, while it was the only one."""
    for end in missed:
        name, _, cut = end.rpartition(" from frame ")
        if name in records and cut.isdecimal():
            key = content_key(replace(headers[name].source, stop=int(cut)))
            if key.startswith(plain_key(records[name].content)):
                return name, end
    return ()
