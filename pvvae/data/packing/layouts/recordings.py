"""Finding the video that a clip was cut from, so that its clips stay on one side of the split."""

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from pvvae.data.packing.layouts.ucf101 import recording
from pvvae.data.packing.sources import Fault, FoundSources, Source
from pvvae.data.tables.reader import json_object
from pvvae.data.tables.text import KNOWN, lenient_text, matching
from pvvae.errors import ConfigError
from pvvae.run.progress import tracked

CLIP_NAMES = (
    re.compile(r"([\w-]{11})_\d{6}_\d{6}"),  # Kinetics: ID, start, end
    re.compile(r"(?=.{1,10}[A-Z])(?=.{0,10}[a-z])([\w-]{11})_\d{1,4}_\d{1,4}"),  # MSVD: likewise
    re.compile(r"(.+)_\d+_\d+to\d+"),  # OpenVid: ID, clip, frames
    re.compile(r"(.+)[-_]scene[-_]\d+", re.IGNORECASE),  # PySceneDetect
)


def with_recordings(found: FoundSources) -> FoundSources:
    """Fill in each source's video from the JSON file beside it, or else from its name."""
    sources, unreadable, faults = [], [], []
    for source in tracked(found.sources, "grouping clips by video"):
        if not source.names_its_video:
            try:
                video = _from_sidecar(source)
            except ConfigError as error:
                video = None
                unreadable.append(source.name)
                faults.append(Fault(str(source.path.with_suffix(".json")), str(error)))
            source = replace(source, video=video or _from_name(source) or source.video)
        sources.append(source)
    notes = list(found.notes)
    if unreadable:
        notes.append(
            f"the JSON beside {len(unreadable)} files, such as {unreadable[0]}, cannot be read; "
            f"they may be split from other clips of their video ({faults[0].text})"
        )
    return replace(found, sources=tuple(sources), notes=tuple(notes)).with_faults(faults)


def recording_in(facts: Mapping[str, Any]) -> str | None:
    """The source video that a sample's metadata names."""
    values = (facts[name] for name in matching(facts, ("url", *KNOWN["video"])))
    return next((str(value) for value in values if value not in (None, "")), None)


def _from_sidecar(source: Source) -> str | None:
    if source.member or source.path.name in ("", ".."):
        return None
    if not (path := source.path.with_suffix(".json")).is_file():
        return None
    try:
        return recording_in(json_object(lenient_text(path.read_bytes()), name=str(path)))
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None


def _from_name(source: Source) -> str | None:
    path = Path(source.name) if source.member else source.path
    matches = (pattern.fullmatch(path.stem) for pattern in CLIP_NAMES)
    return recording(path) or next((match[1] for match in matches if match), None)
