"""What data sets call their columns."""

import re
from collections.abc import Iterable, Mapping

KNOWN: dict[str, tuple[str, ...]] = {
    "file": (
        *("path", "file", "video_path", "file_path", "file_name", "video", "clip", "image"),
        *("video_id", "youtube_id", "clip_path", "image_path", "video_file", "video_name"),
    ),
    "start": ("start", "time_start", "start_time", "start_sec", "start_seconds", "start_s"),
    "end": ("end", "time_end", "end_time", "end_sec", "end_seconds", "end_s"),
    "times": ("timestamp", "timestamps"),
    "start_frame": ("start_frame", "frame_start"),
    "end_frame": ("end_frame", "frame_end", "stop_frame"),
    "label": ("label", "class", "category"),
    "split": ("split", "subset"),
    "video": ("youtube_id", "source_video", "video_id", "url", "video_url"),
    "caption": (
        *("caption", "captions", "text", "prompt", "video_caption", "sentence"),
        *("language_instruction", "instruction", "description"),
    ),
}
"""Names for each role, in order of preference."""


def folded(name: str) -> str:
    """A column name without case, spaces and punctuation: "Start Time" equals "start_time"."""
    return re.sub(r"[\W_]", "", name).casefold() or name


def matching(names: Iterable[str], wanted: Iterable[str]) -> list[str]:
    """The ``names`` that are among ``wanted``, in the order of ``wanted``."""
    there = {folded(name): name for name in names}
    return [there[key] for key in map(folded, wanted) if key in there]


def describe(names: Iterable[str], used: Mapping[str, str | None]) -> str:
    """Which columns have which role, and which have none."""
    roles = " ".join(f"{role}={name}" for role, name in used.items() if name)
    ignored = ", ".join(name for name in names if name and name not in used.values())
    return f"columns used: {roles}; ignored: {ignored or 'none'}"
