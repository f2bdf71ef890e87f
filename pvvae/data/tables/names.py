"""What data sets call their columns."""

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from string import digits

KNOWN: dict[str, tuple[str, ...]] = {
    "file": (
        *("path", "file", "video_path", "file_path", "file_name", "video", "clip", "image"),
        *("video_id", "youtube_id", "clip_path", "image_path", "video_file", "video_name"),
        *("vid_name", "vid", "clip_name", "clip_id", "id"),
    ),
    "start": (
        *("start", "time_start", "start_time", "start_sec", "start_seconds", "start_s"),
        "start_timestamp",
    ),
    "end": (
        *("end", "time_end", "end_time", "end_sec", "end_seconds", "end_s"),
        *("end_timestamp", "stop_timestamp"),
    ),
    "times": ("timestamp", "timestamps"),
    "start_frame": ("start_frame", "frame_start"),
    "end_frame": ("end_frame", "frame_end", "stop_frame"),
    "label": ("label", "class", "category", "class_name", "label_name"),
    "split": ("split", "subset", "partition"),
    "video": (
        *("youtube_id", "source_video", "video_id", "url", "video_url"),
        *("youtube_url", "source_url", "ytb_id", "ytid", "movie", "film"),
    ),
    "caption": (
        *("caption", "captions", "text", "prompt", "video_caption", "sentence"),
        *("language_instruction", "instruction", "description"),
        *("sentences", "descriptions", "narration", "en_cap", "cap"),
        *("dense_caption", "short_caption"),
    ),
}
"""Names for each role, in order of preference."""


@lru_cache(maxsize=1024)
def folded(name: str) -> str:
    """A column name without case, spaces and punctuation: "Start Time" equals "start_time"."""
    return re.sub(r"[\W_]", "", name).casefold() or name


def matching(names: Iterable[str], wanted: Iterable[str]) -> list[str]:
    """The ``names`` that are among ``wanted``, in the order of ``wanted``."""
    there = {folded(name): name for name in names}
    return [there[key] for key in map(folded, wanted) if key in there]


def numbered(names: Iterable[str], wanted: Iterable[str]) -> list[str]:
    """The ``names`` that are the first of ``wanted`` to occur, also with a number: caption_2."""
    bare = {name: folded(name).rstrip(digits) for name in names}
    keys = (folded(name).rstrip(digits) for name in wanted)
    key = next((key for key in keys if key in bare.values()), None)
    return [name for name in bare if bare[name] == key]


def role_in(file_name: str) -> str | None:
    """What a file's name says of its values, where they have no column name."""
    roles = {"caption": "caption|prompt|description|sentence", "label": "label|class|categor"}
    found = (role for role, words in roles.items() if re.search(words, file_name, re.IGNORECASE))
    return next(found, None)


def describe(names: Iterable[str], used: Mapping[str, str | None]) -> str:
    """Which columns have which role, and which have none."""
    roles = " ".join(f"{role}={name}" for role, name in used.items() if name)
    ignored = ", ".join(name for name in names if name and name not in used.values())
    return f"columns used: {roles}; ignored: {ignored or 'none'}"
