"""Noticing folders of images that look like the frames of videos."""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import pairwise
from pathlib import PurePath
from statistics import median

FEWEST = 5
"""Images in a sequence: the shortest clip that is not an image."""
REGULAR = 0.8
"""Share of the steps from one number to the next that must be near the usual step. Ours: counters
and timestamps pass with a few frames missing, and random IDs such as ImageNet's do not."""
NUMBERED = re.compile(r"(.*?)([0-9]{1,30}(?:\.[0-9]{1,30})?)([^0-9]*)")


def frame_folder_note(images: Iterable[str]) -> str:
    """Advice if the images of these names are evenly numbered in their folders; else empty."""
    sequences: dict[tuple[str, str], list[float]] = defaultdict(list)
    for name in images:
        folder, slash, file = name.rpartition("/")
        if match := NUMBERED.fullmatch(file.rpartition(".")[0]):
            sequences[folder + slash + match[1], match[3]].append(float(match[2]))
    found = (start for (start, _), numbers in sequences.items() if _is_regular(numbers))
    folders = sorted({PurePath(f"{start}0").parent.as_posix() for start in found})
    if not folders:
        return ""
    where = "the folder has" if folders == ["."] else f"folders such as {folders[0]} have"
    return (
        f"{where} numbered images, and each is packed by itself; if they are the frames of videos, "
        "use --frame-folders and a new output folder"
    )


def _is_regular(numbers: Sequence[float]) -> bool:
    if len(numbers) < FEWEST:
        return False
    steps = [later - now for now, later in pairwise(sorted(numbers))]
    usual = median(steps)
    return sum(abs(step - usual) < usual / 4 for step in steps) >= REGULAR * len(steps)
