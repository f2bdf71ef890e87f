"""The page about a data set: a contact sheet, statistics, and the clips that fit each bucket."""

import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from fractions import Fraction
from html import escape
from pathlib import Path
from typing import Any

import numpy as np

from pvvae.data.prepare.duplicates import Looks, alike
from pvvae.data.prepare.recorded_shots import records_file
from pvvae.data.prepare.records import SourceRecord, read_units
from pvvae.data.prepare.report import reject_lines
from pvvae.data.schedule import Bucket, MoreData, serving
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sizes import unfit
from pvvae.data.video.crops import resize_short_side
from pvvae.data.video.flaws import flaw_lines, flaws_of
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.pages import film
from pvvae.pages.html_shell import Section, shell, tags, wide_table

# --- Statistics

SHAPES = ((1, 1), (5, 4), (4, 3), (3, 2), (16, 10), (16, 9), (37, 20), (21, 9))
"""Common aspect ratios, as (width, height); any other is counted as the nearest of these."""
LENGTHS = (1, 2, 5, 10, 30, 60, 300, 1800)
"""Histogram bin edges for duration, in seconds. Ours: clips, phone videos, episodes."""
CUTS = (0, 1, 3, 10, 30)
"""Histogram bin edges for the number of scene cuts in a video. Ours."""
KEYS = (12, 30, 60, 120, 250)
"""Histogram bin edges for the key frame interval. Ours; 250 is x264's default maximum."""
SAMPLED, FRAMES = 12, 17
"""Clips that are searched for flaws, and their frames. Ours: seconds of decoding at 1080p."""


@dataclass(frozen=True, kw_only=True)
class DataFacts:
    """Statistics of a folder of shards: of its sources where recorded, or else of its samples."""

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
    """The name and the visual fingerprint of each source that gave clips."""
    motions: tuple[SourceRecord, ...] = ()
    """The records of the used sources that have thumbnails for comparing their motion."""
    copies: int = 0
    """Clips that are not trained on, since they look like held-out ones."""
    enlarged: int = 0
    """The number of sources that were upscaled when packed."""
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
    """Compute the statistics of a local or remote folder of shards.

    Raises:
        ConfigError: if there are no shards in it.
    """
    index = ShardIndex.open(folder)
    frames, rates = index.column("frames"), index.column("fps")
    seconds = np.divide(frames, rates, out=np.zeros(len(index)), where=rates > 0)
    facts = DataFacts(
        name=name,
        index=index,
        sources=len(np.unique(index.videos())),
        seconds=float(seconds.sum()),
    )
    for every, count in zip(*np.unique(index.column("key_every"), return_counts=True), strict=True):
        if every > 1:
            facts.keys[_edge(int(every), KEYS)] += int(count)
    records = [record for unit in read_units(records_file(folder)) for record in unit.sources]
    for record in records:
        _count(facts, record)
    if facts.cuts.keys() == {"0"}:
        facts.cuts.clear()
    if records:
        looks = tuple((record.name, record.looks) for record in records if record.used)
        copies = sum(len(record.clips) for record in records if record.copy_of)
        enlarged = sum(record.is_enlarged for record in records)
        flaws = flaw_lines((record.name, record.flaws) for record in records if record.used)
        found: dict[str, Any] = {"looks": looks, "copies": copies, "enlarged": enlarged}
        found["motions"] = tuple(r for r in records if r.used and r.thumbnails)
        found["flaws"] = tuple(flaws) or _sampled_flaws(index)
        return DataFacts(**{**vars(facts), **found})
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


# --- The table of buckets

BUCKET_HEADINGS = (
    *("clips that fit", "too short", "too slow", "too small", "unknown"),
    *("clips in a batch", "drawn", "million pixels", "pixel budget", "TFLOP"),
)
EVEN = 1.05
"""The ratio of the busiest process's FLOPs to the mean that still counts as balanced. Ours."""


@dataclass(frozen=True)
class PricedBucket:
    """A bucket, which is one shape of batch, and its cost in FLOPs."""

    bucket: Bucket
    flops: float | None
    """FLOPs of one micro-batch; None where they were not counted."""


@dataclass(frozen=True)
class BucketMembers:
    """How many clips fit a bucket, and how many do not for each reason."""

    fits: int
    too_short: int
    too_small: int
    unknown: int
    """Clips whose length, rate or size the index lacks; they are checked when they are read."""
    too_slow: int = 0
    """Clips that show fewer frames a second than are wanted."""


def members(
    index: ShardIndex, bucket: Bucket, *, stride: int = 1, fps: float | None = None
) -> BucketMembers:
    """Count the clips that fit a bucket, when read at every ``stride``-th frame or at ``fps``."""
    frames, height, width = (index.column(name) for name in ("frames", "height", "width"))
    unknown = (frames == 0) | (height == 0) | (width == 0)
    short, slow = frames < bucket.span(stride), np.zeros(len(index), bool)
    if fps is not None:
        short, slow, untimed = unfit(index, frames=bucket.frames, fps=fps)
        unknown |= untimed
    small = (height < bucket.height) | (width < bucket.width)
    left, counts = np.ones(len(index), bool), []
    for mask in (unknown, short, slow, small):  # each clip counts for the first reason
        counts.append(int(np.count_nonzero(left & mask)))
        left &= ~mask
    open_, too_short, too_slow, too_small = counts
    return BucketMembers(int(np.count_nonzero(left)), too_short, too_small, open_, too_slow)


def bucket_table(
    folders: Sequence[tuple[MoreData, ShardIndex]],
    buckets: Sequence[PricedBucket],
    *,
    stride: int = 1,
    fps: float | None = None,
) -> str:
    """HTML: a row for each bucket and each folder that it takes from."""
    weights = sum(one.bucket.weight for one in buckets)
    budget = max(one.bucket.batch * one.bucket.pixels for one in buckets)
    rows = []
    for one in buckets:
        chosen = [folders[i] for i in serving([folder for folder, _ in folders], one.bucket)]
        shares = sum(folder.weight for folder, _ in chosen)
        for folder, index in chosen:
            length = "images" if one.bucket.is_image else f"{one.bucket.frames} frames"
            name = f"{length} of {one.bucket.width} x {one.bucket.height}"
            if len(folders) > 1:
                name += f" from {index.where}"
            drawn = one.bucket.weight / weights * folder.weight / shares
            found = members(index, one.bucket, stride=stride, fps=fps)
            cells = _cells(one, found, drawn=drawn, budget=budget)
            rows.append(f"<tr><th>{escape(name)}</th>{tags('td', map(escape, cells))}</tr>")
    head = tags("th", ["clips (width x height)", *BUCKET_HEADINGS])
    return wide_table(head, rows, look="measured upright")


def balance(own: float, *, one_bucket: float) -> str:
    """An HTML paragraph on the load balance with one micro-batch per process, and what would help.

    Args:
        own: FLOPs of the process with the most, over the mean of all.
        one_bucket: the same if all micro-batches of a step have one bucket.
    """
    text = (
        "If each micro-batch has its own process, the busiest process of a step computes "
        f"{own:.2f} times the mean FLOPs"
    )
    if own > EVEN and one_bucket < own:
        text += (
            ", and the others wait for it. With <code>data.bucket_per=step</code>, that factor is "
            f"{one_bucket:.2f}"
        )
    return f"<p>{text}.</p>"


def _cells(one: PricedBucket, found: BucketMembers, *, drawn: float, budget: int) -> list[str]:
    """A row below ``BUCKET_HEADINGS``."""
    pixels = one.bucket.batch * one.bucket.pixels
    counts = found.fits, found.too_short, found.too_slow, found.too_small, found.unknown
    return [
        *(f"{count:,}" for count in counts),
        str(one.bucket.batch),
        f"{drawn:.0%}",
        f"{pixels / 1e6:.1f}",
        f"{pixels / budget:.0%}",
        "" if one.flops is None else f"{one.flops / 1e12:.3g}",
    ]


# --- The page

PAGE = "index.html"
SHEET_CLIPS = 40
"""Clips on the contact sheet. Ours: a screen or two."""
ROWS = 12
"""The most rows in a bar chart; the remaining ones are summed into one. Ours."""
REJECTS = 200
"""Rejects that are listed; ``sources.jsonl`` has all."""
CAPTION = 400
"""Characters of a caption that are shown. Ours: a paragraph."""


def write_page(
    parts: Sequence[DataFacts],
    out: Path,
    *,
    buckets: Sequence[PricedBucket] = (),
    balance: str = "",
    stride: int = 1,
    fps: float | None = None,
    folders: Sequence[tuple[MoreData, ShardIndex]] = (),
    above: Sequence[Section] = (),
) -> Path:
    """Write OUT/index.html.

    Args:
        parts: one folder, or what is trained on and what is held out.
        out: folder of the page.
        buckets: the buckets of a config, for the bucket table.
        balance: HTML to show below that table.
        stride: the frame stride at which clips are read.
        fps: the frame rate at which they are read, in place of ``stride``.
        folders: all that the config draws from; the first of ``parts`` alone by default.
        above: the sections that open the page.
    """
    first = parts[0]
    folders = folders or [(MoreData(train=first.index.where), first.index)]
    sections = [
        Section(
            key=f"clips-{part.name}",
            head=f"Clips: {part.name}",
            body=_sheet(part.index),
            lead="These are the middle frames of clips from all over the folder.",
        )
        for part in parts
    ]
    sections += [
        Section(
            key="buckets",
            head="Buckets",
            body=bucket_table(folders, buckets, stride=stride, fps=fps) + balance
            if buckets
            else "",
            lead="The table counts the training clips that fit each resolution bucket of the "
            "config. The pixel budget compares a bucket's batch with the largest batch.",
        ),
        Section(key="counts", head="Counts", body="".join(map(_counts, parts))),
        Section(key="alike", head="Near-duplicates", body=_alike(parts)),
        Section(key="rejects", head="Left out", body="".join(map(_rejects, parts))),
    ]
    text = shell(
        [*above, *sections],
        title="data",
        over="Data",
        heading=first.index.where if len(parts) == 1 else str(first.index.folder.parent),
        header=f'<div class="grid headlines">{"".join(map(_headline, parts))}</div>',
    )
    write_text(out / PAGE, text)
    return out / PAGE


def _headline(part: DataFacts) -> str:
    size = sum(shard.size for shard in part.index.shards)
    tiles = (
        (f"{len(part.index):,}", "", f"clips from {part.sources:,} videos and images"),
        (f"{part.seconds / 3600:.2f}", "h", "total length"),
        (f"{size / 1e9:.2f}", "GB", f"in {part.index.num_shards:,} shards"),
    )
    body = "".join(
        f'<div class="tile"><b>{value}<i>{unit}</i></b><span>{escape(what)}</span></div>'
        for value, unit, what in tiles
    )
    return f'<div class="headline c0"><h3>{escape(part.name)}</h3>{body}</div>'


def _sheet(index: ShardIndex) -> str:
    chosen = dict.fromkeys(np.linspace(0, len(index) - 1, SHEET_CLIPS).round().astype(int).tolist())
    cards = []
    for i in chosen:
        sample = index.sample(i)
        try:
            (frame,) = read_clip(index, i, frames=1, choose=lambda starts: starts // 2)
        except ConfigError:
            continue  # a damaged clip has no picture, and is named when it is trained on
        picture = resize_short_side(frame, film.STRIP_SIDE)
        label = f" · {index.classes[sample.label]}" if sample.label >= 0 else ""
        words = sample.caption[:CAPTION] + "…" * (len(sample.caption) > CAPTION)
        caption = f'<br><q dir="auto" style="white-space: pre-line">{escape(words)}</q>'
        cards.append(
            f'<figure><img src="{film.picture_uri(picture)}" width="{picture.shape[1]}" '
            f'height="{picture.shape[0]}" alt="{escape(sample.source)}"><figcaption>'
            f"{escape(sample.source + label)}{caption if words else ''}</figcaption></figure>"
        )
    return f'<div class="grid sheet">{"".join(cards)}</div>'


def _counts(part: DataFacts) -> str:
    labels = part.index.column("label")
    classes = Counter(
        {name: int((labels == number).sum()) for number, name in enumerate(part.index.classes)}
    )
    tables = (
        ("Length", sorted(part.lengths.items(), key=_first_number)),
        ("Width x height", part.sizes.most_common()),
        ("Aspect ratio", part.shapes.most_common()),
        ("Frame rate", part.rates.most_common()),
        ("Cuts per video", sorted(part.cuts.items(), key=_first_number)),
        ("Frames from one key frame to the next", sorted(part.keys.items(), key=_first_number)),
        ("Clips per class", classes.most_common()),
    )
    body = "".join(_bars(head, rows) for head, rows in tables if rows)
    lines = f"<p>Captions: {escape(part.captions)}.</p>"
    if part.enlarged:
        of = f"{part.enlarged:,} of {part.sources:,}"
        lines += f"<p>{of} videos and images were enlarged when they were prepared.</p>"
    if part.copies:
        lines += f"<p>{part.copies:,} clips are left out, since they look like held-out ones.</p>"
    lines += "".join(f'<p class="notice">{escape(line)}</p>' for line in part.flaws)
    return f'<h3>{escape(part.name)}</h3>{lines}<div class="grid thirds">{body}</div>'


def _first_number(row: tuple[str, int]) -> tuple[int, bool]:
    """A sort key for ranges, which gives the order: below 5 s, below 10 s, 10 s or more."""
    numbers = re.findall(r"\d+", row[0])
    return int(numbers[0]) if numbers else 0, "more" in row[0]


def _bars(head: str, rows: Sequence[tuple[str, int]]) -> str:
    """A bar chart of counts; the rows after the first ``ROWS`` are summed into one."""
    rest = sum(count for _, count in rows[ROWS:])
    rows = [*rows[:ROWS], *([(f"{len(rows) - ROWS} others", rest)] if rest else [])]
    most = max(count for _, count in rows) or 1
    body = "".join(
        f'<tr><th>{escape(name)}</th><td><i class="bar" style="width: {100 * count / most:.1f}%">'
        f"</i></td><td>{count:,}</td></tr>"
        for name, count in rows
    )
    return f'<figure class="card"><b>{escape(head)}</b><table class="bars">{body}</table></figure>'


def _alike(parts: Sequence[DataFacts]) -> str:
    """List the groups of near-duplicates, and warn of those both trained on and held out."""
    places = {f"{part.name}/{name}": part.name for part in parts for name, _ in part.looks}
    looks = ((f"{part.name}/{name}", own) for part in parts for name, own in part.looks)
    groups = alike(looks, {f"{part.name}/{r.name}": r for part in parts for r in part.motions})
    if not groups:
        return ""
    both = [names for names in groups if len({places[name] for name in names}) > 1]
    lines = "".join(f"<li>{escape(', '.join(names))}</li>" for names in groups[:REJECTS])
    warning = (
        f"<p>In {len(both):,} of these groups, such as {escape(', '.join(both[0]))}, a held-out "
        "video resembles a training video. Scores on such videos are too optimistic.</p>"
        if both
        else ""
    )
    return f"<h3>{len(groups):,} groups</h3>{warning}<ul>{lines}</ul>"


def _rejects(part: DataFacts) -> str:
    rejects = part.index.rejects
    if not rejects:
        return ""
    used = {name.decode() for name in np.unique(part.index.column("source")).tolist()}
    reasons = "".join(f"<li>{escape(line)}</li>" for line in reject_lines(rejects, used))
    rows = "".join(
        f"<tr><th>{escape(reject.source)}</th><td>{escape(reject.reason)}</td></tr>"
        for reject in rejects[:REJECTS]
    )
    more = (
        f"<p>Another {len(rejects) - REJECTS:,} are not listed.</p>"
        if len(rejects) > REJECTS
        else ""
    )
    return (
        f"<h3>{escape(part.name)}: {len(rejects):,}</h3><ul>{reasons}</ul>"
        f'<div class="wide"><table>{rows}</table></div>{more}'
    )
