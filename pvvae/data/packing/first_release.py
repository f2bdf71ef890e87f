"""Repeating a pack command on a folder from the first release, which kept no ``sources.jsonl``.

That release listed, split and identified its sources differently. Its rules are frozen here, so
that the same command recognises its folder and no video changes sides.
"""

import hashlib
import json
from collections.abc import Sequence
from dataclasses import asdict
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from pvvae.config import differences
from pvvae.config.reading import parse_json, read_text
from pvvae.data.packing.report import FolderReport
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.sides import Wish
from pvvae.data.packing.sources import Source
from pvvae.data.shards.foreign_index import changed_shards
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.data.shards.samples import load_contents, read_index
from pvvae.data.video.images import COMMON_IMAGE_SUFFIXES
from pvvae.errors import ConfigError
from pvvae.run.progress import say

SURVEY = ".survey.jsonl"
"""Marks an interrupted pack. Its first line holds the settings."""
VIDEO_SUFFIXES = frozenset(
    (".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".mpg", ".mpeg", ".ts")
)


def original_sides(
    source: Path | str | Sequence[Source],
    out: Path,
    settings: PackSettings,
    wish: Wish,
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


def _held_out(names: Sequence[str], wish: Wish) -> set[str]:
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
