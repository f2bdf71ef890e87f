"""Checking LeRobot's times of episodes against the video files that they point into."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

from pvvae.data.packing.sources import Source
from pvvae.data.video.video import probe
from pvvae.errors import ConfigError
from pvvae.run.progress import tracked

SLACK = 1.5
"""Frames by which times may miss, since they are stored as float32."""
REMEDY = "correct from_timestamp and to_timestamp in meta/episodes, or merge the data set again"


def fitted_to_files(episodes: Sequence[Source]) -> tuple[list[Source], list[str]]:
    """The episodes with times that count from the start of their files, and notes about that.

    Some releases of LeRobot, when merging, let the times of a file go on from the one before.

    Raises:
        ConfigError: where times cannot be right and it is not known what they should be.
    """
    files: dict[Path, list[tuple[float, float]]] = defaultdict(list)
    for episode in episodes:
        files[episode.path].append(_episode_times(episode))
    shifts: dict[Path, float] = {}
    doubts = []
    for path, times in tracked(files.items(), "checking times of episodes", total=len(files)):
        try:
            video = probe(path)
        except (ConfigError, OSError):
            continue  # named with its reason among the rejects
        if not (video.frames and video.fps):
            continue
        times.sort()
        length, slack = video.frames / video.fps, SLACK / video.fps
        begin, end = times[0][0], max(stop for _, stop in times)
        misfit = (
            f"{path}: the times of its episodes do not fit the file: they run from {begin:g} to "
            f"{end:g} s, and it lasts {length:g} s"
        )
        if any(later < stop - slack for (_, stop), (later, _) in pairwise(times)):
            overlap = f"{path}: the times of its episodes overlap"
            if abs(sum(stop - start for start, stop in times) - length) < slack:
                raise ConfigError(f"{overlap}, though it holds one after the other; {REMEDY}")
            doubts.append(f"{overlap}, so clips may show another episode; {REMEDY}")
        if begin > slack / 3 and abs(end - begin - length) < slack / 3:
            shifts[path] = begin
        elif end > length + slack and begin > slack:
            raise ConfigError(f"{misfit}; {REMEDY}")
        elif end > length + slack:
            doubts.append(f"{misfit}; what lies beyond is left out")
    notes = [f"{doubts[0]} (files in doubt: {len(doubts)})"] if doubts else []
    if shifts:
        path, shift = next(iter(shifts.items()))
        notes.append(
            f"{path}: the times of its episodes do not fit the file, but begin {shift:g} s late, "
            "as after a faulty merge; they are counted from its first frame "
            f"(files: {len(shifts)})"
        )
    fitted = []
    for episode in episodes:
        (start, stop), shift = _episode_times(episode), shifts.get(episode.path, 0.0)
        fitted.append(replace(episode, seconds=(start - shift, stop - shift)))
    return fitted, notes


def _episode_times(episode: Source) -> tuple[float, float]:
    assert episode.seconds is not None and episode.seconds[1] is not None
    return episode.seconds[0], episode.seconds[1]
