"""The bucket table: which clips can be used for which batches of a config, and what those cost."""

from collections.abc import Sequence
from dataclasses import dataclass
from html import escape

import numpy as np

from pvvae.data.schedule import Bucket, MoreData, serving
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sizes import unfit

HEADS = (
    *("clips that fit", "too short", "too slow", "too small", "not known"),
    *("clips in a batch", "drawn", "million pixels", "pixel budget", "TFLOP"),
)
EVEN = 1.05
"""FLOPs of the busiest process over the mean, up to which nothing is advised. Ours: a twentieth."""


@dataclass(frozen=True)
class PricedBucket:
    """One shape of batch, and its price."""

    bucket: Bucket
    flops: float | None
    """FLOPs of one slot; None where they were not counted."""


@dataclass(frozen=True)
class BucketMembers:
    """How many clips a bucket can have, and why not the others."""

    fits: int
    too_short: int
    too_small: int
    unknown: int
    """Clips of which no index says length, rate or size; they are looked at when they are read."""
    too_slow: int = 0
    """Clips that show fewer frames a second than are wanted."""


def members(
    index: ShardIndex, bucket: Bucket, *, stride: int = 1, fps: float | None = None
) -> BucketMembers:
    """Count the clips of an index for a bucket.

    Args:
        index: of the clips.
        bucket: that takes of them.
        stride: frames from one that it takes to the next.
        fps: frames a second that it takes instead, by their times.
    """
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
            name = f"{one.bucket.frames} frames of {one.bucket.width} x {one.bucket.height}"
            if len(folders) > 1:
                name += f" of {index.where}"
            drawn = one.bucket.weight / weights * folder.weight / shares
            found = members(index, one.bucket, stride=stride, fps=fps)
            cells = _cells(one, found, drawn=drawn, budget=budget)
            body = "".join(f"<td>{escape(cell)}</td>" for cell in cells)
            rows.append(f"<tr><th>{escape(name)}</th>{body}</tr>")
    head = "".join(f"<th>{name}</th>" for name in HEADS)
    return (
        '<div class="wide"><table class="measured upright"><thead><tr>'
        f"<th>clips (width x height)</th>{head}</tr></thead><tbody>{''.join(rows)}</tbody></table>"
        "</div>"
    )


def balance(own: float, *, one_bucket: float) -> str:
    """HTML: how evenly a step's work lies on processes that have a slot each, and what would help.

    Args:
        own: FLOPs of the process with the most, over the mean of all.
        one_bucket: the same if all slots of a step have one bucket.
    """
    text = (
        "Where each slot has a process of its own, the one with the most work in a step has "
        f"{own:.2f} times the mean FLOPs"
    )
    if own > EVEN and one_bucket < own:
        text += (
            ", and the others wait for it; with <code>data.bucket_per=step</code> it has "
            f"{one_bucket:.2f} times"
        )
    return f"<p>{text}.</p>"


def _cells(one: PricedBucket, found: BucketMembers, *, drawn: float, budget: int) -> list[str]:
    """A row below ``HEADS``."""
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
