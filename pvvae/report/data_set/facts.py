"""Statistics of a data set, of its sources where recorded, else of its samples."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from fractions import Fraction
from pathlib import Path

import numpy as np

from pvvae.addresses import is_remote
from pvvae.data.packing.alike import Looks
from pvvae.data.packing.records import SourceRecord, read_units
from pvvae.data.shards.index import RECORDS, ShardIndex, read_clip
from pvvae.data.shards.remote import RemoteFolder
from pvvae.data.video.flaws import flaw_lines, flaws_of
from pvvae.errors import ConfigError

SHAPES = ((1, 1), (5, 4), (4, 3), (3, 2), (16, 10), (16, 9), (37, 20), (21, 9))
"""Width to height that pictures commonly have; others are counted as the nearest of these."""
LENGTHS = (1, 2, 5, 10, 30, 60, 300, 1800)
"""Seconds at which lengths are divided. Ours: clips, phone videos, episodes."""
CUTS = (0, 1, 3, 10, 30)
"""Numbers of cuts at which sources are divided. Ours."""
KEYS = (12, 30, 60, 120, 250)
"""Frames from one key frame to the next at which videos are divided. Ours; 250 is x264's most."""
SAMPLED, FRAMES = 12, 17
"""Clips that are searched for flaws, and their frames. Ours: seconds of decoding at 1080p."""


@dataclass(frozen=True, kw_only=True)
class DataFacts:
    """A folder of shards, counted."""

    name: str
    index: ShardIndex
    sources: int = 0
    """Videos and images that gave clips."""
    seconds: float = 0.0
    """Length of all clips."""
    lengths: Counter[str] = field(default_factory=Counter)
    sizes: Counter[str] = field(default_factory=Counter)
    rates: Counter[str] = field(default_factory=Counter)
    shapes: Counter[str] = field(default_factory=Counter)
    cuts: Counter[str] = field(default_factory=Counter)
    """Videos by how many cuts were found in them; empty if there are none in any."""
    keys: Counter[str] = field(default_factory=Counter)
    """Clips of videos by how far their key frames lie apart, where the index says it."""
    looks: tuple[tuple[str, Looks], ...] = ()
    """Names of the sources that gave clips, and how each looks."""
    motions: tuple[SourceRecord, ...] = ()
    """The records of those whose motion was noted."""
    copies: int = 0
    """Clips that are not trained on, since they look like held-out ones."""
    enlarged: int = 0
    """Sources whose clips are larger than they are."""
    flaws: tuple[str, ...] = ()
    """Lines about black bars and repeated frames."""

    @property
    def captions(self) -> str:
        """How many clips have a caption, in words."""
        have, clips = self.index.num_captioned, len(self.index)
        if not have:
            return f"none of {clips:,} clips has a caption"
        try:
            self.index.require_captions()
        except ConfigError as error:
            return str(error)
        return f"{have:,} of {clips:,} clips have a caption, and {clips - have:,} have none"


def data_facts_of(folder: Path | str, *, name: str) -> DataFacts:
    """Count what a folder of shards, or one at an address, holds.

    Raises:
        ConfigError: if there are no shards in it.
    """
    index = ShardIndex.open(folder)
    frames, rates = index.column("frames"), index.column("fps")
    seconds = np.divide(frames, rates, out=np.zeros(len(index)), where=rates > 0)
    facts = DataFacts(
        name=name,
        index=index,
        sources=len(np.unique(index.column("source"))),
        seconds=float(seconds.sum()),
    )
    for every, count in zip(*np.unique(index.column("key_every"), return_counts=True), strict=True):
        if every > 1:
            facts.keys[_edge(int(every), KEYS)] += int(count)
    records = [record for unit in read_units(_records_of(folder)) for record in unit.sources]
    for record in records:
        _count(facts, record)
    if facts.cuts.keys() == {"0"}:
        facts.cuts.clear()
    if records:
        looks = tuple((record.name, record.looks) for record in records if record.used)
        copies = sum(len(record.clips) for record in records if record.copy_of)
        enlarged = sum(record.is_enlarged for record in records)
        flaws = flaw_lines((record.name, record.flaws) for record in records if record.used)
        found = {"looks": looks, "copies": copies, "enlarged": enlarged}
        found["motions"] = tuple(r for r in records if r.used and r.thumbnails)
        found["flaws"] = tuple(flaws) or _sampled_flaws(index)
        return DataFacts(**vars(facts) | found)
    columns = (index.column(name).tolist() for name in ("frames", "height", "width", "fps"))
    for length, height, width, fps in zip(*columns, strict=True):
        _count_one(facts, length, height, width, fps)
    return replace(facts, flaws=_sampled_flaws(index))


def _sampled_flaws(index: ShardIndex) -> tuple[str, ...]:
    """The flaws of a few clips, for shards whose frames were not looked at when they were made."""
    found = []
    for i in np.unique(np.linspace(0, len(index) - 1, SAMPLED).round().astype(int)).tolist():
        sample = index.sample(i)
        for frames in dict.fromkeys((min(sample.frames or FRAMES, FRAMES), 1)):
            with suppress(ConfigError):  # training names damaged clips
                clip = read_clip(index, i, frames=frames, choose=lambda starts: starts // 2)
                found.append((sample.source, flaws_of(clip)))
                break
    return tuple(flaw_lines(found, what="sampled clips"))


def _records_of(folder: Path | str) -> Path:
    """The file that says what became of each source; there may be none."""
    if not is_remote(folder):
        return Path(folder) / RECORDS
    remote = RemoteFolder(str(folder))
    try:
        return remote.fetch(RECORDS)
    except ConfigError:
        return remote.folder / RECORDS


def _count(facts: DataFacts, record: SourceRecord) -> None:
    _count_one(facts, record.frames, record.height, record.width, record.fps)
    if record.frames > 1:
        facts.cuts[_edge(len(record.cuts), CUTS)] += 1


def _count_one(facts: DataFacts, frames: int, height: int, width: int, fps: float) -> None:
    if frames == 1:
        facts.lengths["an image"] += 1
    elif frames and fps:
        facts.lengths[_length(frames / fps)] += 1
    if fps:
        facts.rates[f"{round(fps, 2):g} frames a second"] += 1
    if height and width:
        facts.sizes[f"{width} x {height}"] += 1
        facts.shapes[_shape(height, width)] += 1


def _length(seconds: float) -> str:
    most = next((edge for edge in LENGTHS if seconds < edge), None)
    return f"below {most} s" if most else f"{LENGTHS[-1]} s or more"


def _shape(height: int, width: int) -> str:
    long, short = max(height, width), min(height, width)
    a, b = min(SHAPES, key=lambda shape: abs(Fraction(*shape) - Fraction(long, short)))
    return f"{a}:{b}" if width >= height else f"{b}:{a}"


def _edge(count: int, edges: Sequence[int]) -> str:
    most = next((edge for edge in edges if count <= edge), None)
    if most is None:
        return f"more than {edges[-1]}"
    return str(most) if most < 2 else f"up to {most}"
