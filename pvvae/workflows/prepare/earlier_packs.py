"""Matching what an earlier command packed into a folder with the sources as they are now.

The first release kept no ``sources.jsonl``, and listed, split and identified sources differently.
Its rules are frozen here, so that the same command recognises its folder and keeps its split.
"""

import hashlib
import json
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from pvvae.config import differences
from pvvae.config.reading import parse_json, read_text
from pvvae.data.shards.foreign_index import changed_shards
from pvvae.data.shards.index import PACKED_INDEX, RECORDS
from pvvae.data.shards.samples import load_contents, read_index
from pvvae.data.shards.tars import stored_digest
from pvvae.data.video.images import COMMON_IMAGE_SUFFIXES
from pvvae.errors import ConfigError
from pvvae.run.progress import say
from pvvae.workflows.prepare.cutting import Cutting, stored
from pvvae.workflows.prepare.headers import Header, content_key
from pvvae.workflows.prepare.records import SourceRecord, plain_key, read_units
from pvvae.workflows.prepare.report import FolderReport
from pvvae.workflows.prepare.settings import PackSettings
from pvvae.workflows.prepare.sources import Source
from pvvae.workflows.prepare.splitting import SplitRequest

# --- Sources that were added, changed or removed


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


# --- Folders of the first release

SURVEY = ".survey.jsonl"
"""Marks an interrupted pack. Its first line holds the settings."""
VIDEO_SUFFIXES = frozenset(
    (".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".mpg", ".mpeg", ".ts")
)


def original_sides(
    source: Path | str | Sequence[Source],
    out: Path,
    settings: PackSettings,
    wish: SplitRequest,
    *,
    frame_folders: bool,
) -> dict[Path, list[Source]]:
    """The sources of each folder if the first release began ``out``, otherwise nothing.

    Raises:
        ConfigError: if it did so with other sources or settings.
    """
    stored = {folder: _stored(folder) for folder in (out, out / "train", out / "held_out")}
    if not any(stored.values()):
        return {}
    sources = _listed(Path(source), frame_folders) if isinstance(source, str | Path) else source
    held = _held_out([source.name for source in sources], wish)
    sides = {out / "train" if held else out: [s for s in sources if s.name not in held]}
    if held:
        sides[out / "held_out"] = [s for s in sources if s.name in held]
    for folder, there in stored.items():
        own = sides.get(folder, [])
        asked = asdict(settings) | {"sources": len(own), "fingerprint": _fingerprint(own)}
        if there and (changed := differences(asdict(PackSettings()) | there, asked)):
            raise ConfigError(
                f"{folder}: holds another pack ({'; '.join(changed)}), from a release whose packs "
                "cannot be extended; train on it as it is, or choose another folder"
            )
    return sides


def finished_report(folder: Path) -> FolderReport | None:
    """The report of a finished folder. Nothing in it is changed.

    Raises:
        ConfigError: if it has lost a tar.
    """
    contents = load_contents(folder / PACKED_INDEX)
    if contents is None:
        return None
    for shard, _ in changed_shards(folder, contents.shards):
        raise ConfigError(
            f"{folder / shard.name}: missing or truncated, in a pack of a release that cannot be "
            "repaired; copy it again, or pack the videos into a new folder"
        )
    used = {name.decode() for name in contents.columns["source"].tolist()}
    return FolderReport(
        folder=folder,
        num_sources=len(used),
        num_clips=len(contents.columns["key"]),
        num_shards=len(contents.shards),
        num_bytes=sum(shard.size for shard in contents.shards),
        classes=contents.classes,
        rejects=contents.rejects,
        already_done=True,
        num_classes=len(set(contents.columns["label"].tolist()) - {-1}),
        partly_used=frozenset(used & {reject.source for reject in contents.rejects}),
    )


def restart(folder: Path) -> None:
    """Remove the shards of an interrupted pack whose sources :func:`original_sides` confirmed."""
    if (folder / SURVEY).exists():
        say(f"{folder}: an earlier release left this pack unfinished; packing it from the start")
        for path in folder.glob("[0-9]" * 5 + ".tar"):
            path.unlink()
        (folder / SURVEY).unlink()


def _stored(folder: Path) -> dict[str, Any]:
    if (index := read_index(folder / PACKED_INDEX)) is not None:
        settings = dict(index["settings"])
        return settings if "fingerprint" in settings and "group" not in settings else {}
    path = folder / SURVEY
    return parse_json(read_text(path).partition("\n")[0], str(path)) if path.is_file() else {}


def _listed(folder: Path, frame_folders: bool) -> list[Source]:
    paths = set()
    for path in folder.rglob("*"):
        is_image = path.suffix.lower() in COMMON_IMAGE_SUFFIXES
        if is_image or path.suffix.lower() in VIDEO_SUFFIXES:
            paths.add(path.parent if is_image and frame_folders else path)
    named = {path.relative_to(folder).as_posix(): path for path in paths - {folder}}
    labelled = all(path.parent != folder for path in named.values())
    return [
        Source(path=path, name=name, label=path.parent.name if labelled else None)
        for name, path in sorted(named.items())
    ]


def _held_out(names: Sequence[str], wish: SplitRequest) -> set[str]:
    held = {name for name in names if any(name == p or fnmatch(name, p) for p in wish.names)}
    if wish.fraction:
        ranked = sorted(names, key=lambda name: hashlib.sha256(name.encode()).digest())
        held.update(ranked[: max(round(wish.fraction * len(names)), 1)])
    return held


def _fingerprint(sources: Sequence[Source]) -> str:
    digest = hashlib.sha256()
    for source in sources:
        files = sorted(source.path.iterdir()) if source.path.is_dir() else [source.path]
        sizes = [path.stat().st_size for path in files if path.exists()]
        facts = [source.name, sizes, source.start, source.stop, source.label]
        digest.update(json.dumps(facts).encode())
    return digest.hexdigest()
