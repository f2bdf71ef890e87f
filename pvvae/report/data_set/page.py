"""The page about a data set: contact sheet, statistics, buckets."""

import re
from collections import Counter
from collections.abc import Sequence
from html import escape
from pathlib import Path

import numpy as np

from pvvae.data.packing.alike import alike
from pvvae.data.packing.report import reject_lines
from pvvae.data.schedule import MoreData
from pvvae.data.shards.index import ShardIndex, read_clip
from pvvae.data.video.crops import resize_short_side
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.report.data_set.buckets import PricedBucket, bucket_table
from pvvae.report.data_set.facts import DataFacts
from pvvae.report.html_shell import Section, shell
from pvvae.report.runs import film

PAGE = "index.html"
SHOWN = 40
"""Clips on the contact sheet. Ours: a screen or two."""
ROWS = 12
"""Rows of a count. Ours: what is rarer is summed up."""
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
) -> Path:
    """Write OUT/index.html.

    Args:
        parts: one folder, or what is trained on and what is held out.
        out: folder of the page.
        buckets: of a config, for the bucket table.
        balance: what stands below that table.
        stride: frames from one that a bucket takes to the next.
        fps: frames a second that it takes instead.
        folders: all that the config draws from; the first of ``parts`` alone by default.
    """
    first = parts[0]
    folders = folders or [(MoreData(train=first.index.where), first.index)]
    sections = [
        section
        for part in parts
        for section in (
            Section(
                key=f"clips-{part.name}",
                head=f"Clips: {part.name}",
                body=_sheet(part.index),
                lead="The middle frame of clips from all over the folder.",
            ),
        )
    ]
    sections += [
        Section(
            key="buckets",
            head="Buckets",
            body=bucket_table(folders, buckets, stride=stride, fps=fps) + balance
            if buckets
            else "",
            lead="Which of the clips that are trained on each batch of the config can have. The "
            "pixel budget is that of the batch with the most pixels.",
        ),
        Section(key="counts", head="Counts", body="".join(map(_counts, parts))),
        Section(key="alike", head="Looking the same", body=_alike(parts)),
        Section(key="rejects", head="Left out", body="".join(map(_rejects, parts))),
    ]
    text = shell(
        sections,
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
        (f"{len(part.index):,}", "", f"clips of {part.sources:,} videos and images"),
        (f"{part.seconds / 3600:.2f}", "h", "all clips together"),
        (f"{size / 1e9:.2f}", "GB", f"in {part.index.num_shards:,} shards"),
    )
    body = "".join(
        f'<div class="tile"><b>{value}<i>{unit}</i></b><span>{escape(what)}</span></div>'
        for value, unit, what in tiles
    )
    return f'<div class="headline c0"><h3>{escape(part.name)}</h3>{body}</div>'


def _sheet(index: ShardIndex) -> str:
    chosen = dict.fromkeys(np.linspace(0, len(index) - 1, SHOWN).round().astype(int).tolist())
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
        ("Aspect", part.shapes.most_common()),
        ("Rate", part.rates.most_common()),
        ("Cuts in a video", sorted(part.cuts.items(), key=_first_number)),
        ("Frames from one key frame to the next", sorted(part.keys.items(), key=_first_number)),
        ("Clips of a class", classes.most_common()),
    )
    body = "".join(_bars(head, rows) for head, rows in tables if rows)
    lines = f"<p>Captions: {escape(part.captions)}.</p>"
    if part.enlarged:
        of = f"{part.enlarged:,} of {part.sources:,}"
        lines += f"<p>{of} videos and images were enlarged when packed.</p>"
    if part.copies:
        lines += f"<p>{part.copies:,} clips are left out, since they look like held-out ones.</p>"
    lines += "".join(f'<p class="notice">{escape(line)}</p>' for line in part.flaws)
    return f'<h3>{escape(part.name)}</h3>{lines}<div class="grid thirds">{body}</div>'


def _first_number(row: tuple[str, int]) -> tuple[int, bool]:
    """Rows of a scale in its order: below 5 s, below 10 s, 10 s or more."""
    numbers = re.findall(r"\d+", row[0])
    return int(numbers[0]) if numbers else 0, "more" in row[0]


def _bars(head: str, rows: Sequence[tuple[str, int]]) -> str:
    """Counts with bars as long as they are large; those after the first ones as one."""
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
    """What looks the same, be it trained on or held out; first how much is both."""
    places = {f"{part.name}/{name}": part.name for part in parts for name, _ in part.looks}
    looks = ((f"{part.name}/{name}", own) for part in parts for name, own in part.looks)
    groups = alike(looks, {f"{part.name}/{r.name}": r for part in parts for r in part.motions})
    if not groups:
        return ""
    both = [names for names in groups if len({places[name] for name in names}) > 1]
    lines = "".join(f"<li>{escape(', '.join(names))}</li>" for names in groups[:REJECTS])
    warning = (
        f"<p>Both trained on and held out: {len(both):,}, such as {escape(', '.join(both[0]))}. "
        "What is measured on those was learned.</p>"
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
    more = f"<p>and {len(rejects) - REJECTS:,} more</p>" if len(rejects) > REJECTS else ""
    return (
        f"<h3>{escape(part.name)}: {len(rejects):,}</h3><ul>{reasons}</ul>"
        f'<div class="wide"><table>{rows}</table></div>{more}'
    )
