"""Caption files in a folder of their own, such as Cosmos' ``metas/NAME.txt``."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from pvvae.data.packing.layouts.caption_files import read_captions
from pvvae.data.packing.layouts.file_lookup import stem_of
from pvvae.data.packing.layouts.table_search import prepare_command
from pvvae.data.packing.sources import FoundSources

USUAL = re.compile(r"meta|caption|prompt|text|txt|json|description|instruction", re.IGNORECASE)
"""In the names of such folders; others may hold subtitles or labels."""

Key = tuple[tuple[str, ...], tuple[str, ...], str]
"""The folders above a folder of captions, those below it, and a file's stem."""


def with_caption_folders(
    found: FoundSources, place: Path, chosen: Mapping[str, str], *, files: Path | None
) -> FoundSources:
    """Tell each source its files in folders of captions; ``chosen`` may name such a folder."""
    wanted = chosen.get("caption")
    own: dict[str, list[Path]] = defaultdict(list)
    notes = []
    for folder, by_video in _folders(found, place).items():
        if folder == wanted or (wanted is None and USUAL.search(folder)):
            for name, paths in by_video.items():
                own[name] += paths
        elif wanted is None and read_captions(first := min(by_video.values())[0])[0]:
            command = prepare_command(place, files, {**chosen, "caption": folder})
            notes.append(f"{first}: if the files in {folder} are captions, run {command}")
    if not own:
        return replace(found, notes=(*found.notes, *notes[:3]))
    return replace(found, caption_files={s.path: own[s.name] for s in found.sources})


def _folders(found: FoundSources, place: Path) -> dict[str, dict[str, list[Path]]]:
    """For each name of a folder, its files that are named after one video, by that video's name."""
    stems = {stem_of(source.path.name) for source in found.sources} if found.tables else set()
    with_videos = {source.path.parent for source in found.sources} if stems else set()
    files: dict[Key, list[tuple[str, Path]]] = defaultdict(list)
    for path in sorted(found.tables, key=lambda path: path.suffix.lower() != ".txt"):
        is_apart = path.suffix.lower() in (".txt", ".json") and path.parent not in with_videos
        if is_apart and stem_of(path.stem) in stems:
            parts = path.parent.relative_to(place).parts
            for i, folder in enumerate(parts):
                files[parts[:i], parts[i + 1 :], stem_of(path.stem)].append((folder, path))
    pairs = [
        (source.name, *file)
        for source in (found.sources if files else ())
        for key in dict.fromkeys(_keys(Path(source.name)))
        for file in files.get(key, ())
    ]
    claims = Counter((folder, path) for _, folder, path in pairs)
    folders: dict[str, dict[str, list[Path]]] = defaultdict(dict)
    for name, folder, path in pairs:
        if claims[folder, path] == 1:  # cat/0.mp4 and dog/0.mp4 do not share metas/0.txt
            folders[folder].setdefault(name, []).append(path)
    return dict(folders)


def _keys(video: Path) -> Iterator[Key]:
    parts = video.parent.parts
    for i in range(len(parts), -1, -1):
        for below in (parts[i:], parts[i + 1 :], ()):
            yield parts[:i], below, stem_of(video.name)
