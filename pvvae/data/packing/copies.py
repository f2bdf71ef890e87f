"""Copies of held-out videos among those to train on: resized, encoded anew, mirrored or trimmed.

How a video looks is known once it was decoded. Its clips then lie in the tars of one side, so it is
the index of training that leaves them out.
"""

from collections.abc import Iterator

from pvvae.data.packing.alike import KnownLooks, mirrored
from pvvae.data.packing.excerpts import overlaps
from pvvae.data.packing.folder import FolderPacker
from pvvae.data.packing.records import Identity, SourceRecord

MOST = 0.5
"""Part of the videos to train on that may be copies. Ours: where more of them look like held-out
ones, it is because one camera stood still for all, and nothing else would be left."""
SHARED = 0.5
"""Part of the shorter of two videos that the other must have for it to be a copy. Ours: less may be
a common title sequence, for which no video is given up."""


def leave_out_copies(train: FolderPacker, held_out: FolderPacker, *, is_given: bool) -> list[str]:
    """Keep videos and images that look like held-out ones out of the index of training.

    What a folder holds is decided again whenever something is added to one of the two, from all
    that they hold; until then it stays as it is.

    Args:
        train: read to its end.
        held_out: read to its end.
        is_given: whether the data set itself says what is trained on, which is not changed.

    Returns:
        How many there are and what became of them, in lines; none if there is nothing new.
    """
    if not (train.is_changed or held_out.is_changed):
        return []
    known = KnownLooks()
    for record in _with_clips(held_out):
        for looks in (record.looks, tuple(map(mirrored, record.looks))):
            known.add(held_out.sources[record.identity].name, looks)
    shared = overlaps(lambda: _with_clips(train), _with_clips(held_out))
    copies: dict[Identity, str] = {}
    brief = []
    clips = total = 0
    for record in _with_clips(train):
        total += 1
        name = known.like(record.looks)
        if name is None and (overlap := shared.get(record.identity)):
            other = held_out.sources[overlap.held_out].name
            if overlap.share >= SHARED:
                name = other
            else:
                brief.append(f"{train.sources[record.identity].name} with {other}")
        if name is not None:
            copies[record.identity] = name
            clips += len(record.clips)
    stay = is_given or len(copies) > MOST * total
    train.leave_out({} if stay else copies)
    lines = []
    if copies and not stay:
        lines.append(
            f"left out of training: {clips} clips of {len(copies)} videos and images that look "
            "like held-out ones; --keep-copies keeps them in"
        )
    elif copies:
        why = "as the data set itself says" if is_given else "since so large a part is no copies"
        first = train.sources[next(iter(copies))].name
        lines.append(
            f"{len(copies)} of {total} videos and images to train on look like held-out ones, such "
            f"as {first}; they stay, {why}"
        )
    if brief:
        lines.append(
            f"{len(brief)} videos to train on seem to share a short stretch with a held-out one, "
            f"such as {brief[0]}; they stay"
        )
    return lines


def _with_clips(packer: FolderPacker) -> Iterator[SourceRecord]:
    """Records of the sources that a folder shall hold and that gave clips."""
    return (r for r in packer.records() if r.clips and r.identity in packer.sources)
