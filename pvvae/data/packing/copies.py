"""Copies of held-out videos among those to train on: resized, encoded anew, mirrored or trimmed.

How a video looks is known once it was decoded. Its clips then lie in the tars of one side, so it is
the index of training that leaves them out.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from pvvae.data.packing.alike import KnownLooks, mirrored
from pvvae.data.packing.excerpts import moves_alike, overlaps
from pvvae.data.packing.folder import FolderPacker
from pvvae.data.packing.records import Identity, SourceRecord

MOST_COPIES = 0.5
"""Part of the videos to train on that may be copies. Ours: where more of them look like held-out
ones, it is because one camera stood still for all, and nothing else would be left."""
SHARED = 0.5
"""Part of the shorter of two videos that the other must have for it to be a copy. Ours: less may be
a common title sequence, for which no video is given up."""
NAMED = 10
"""Suspected copies that the line about them names."""


class Match(NamedTuple):
    """The held-out source that a training source resembles."""

    held_out: Identity
    is_copy: bool
    """If not, it is only suspected."""


def find_copies(
    train: Callable[[], Iterable[SourceRecord]], held_out: Sequence[SourceRecord]
) -> dict[Identity, Match]:
    """The training sources that are copies of held-out ones, or may be."""
    known = KnownLooks()
    for number, record in enumerate(held_out):
        for looks in (record.looks, tuple(map(mirrored, record.looks))):
            known.add(str(number), looks)
    shared = overlaps(train, held_out)
    found = {}
    for record in train():
        matches = []
        for other in (held_out[int(number)] for number in known.like(record.looks)):
            if (verdict := moves_alike(record, other)) is not False:
                # Records from before 0.4.0 have no thumbnails, and keep their verdict.
                is_copy = verdict or bool(record.copy_of and not record.thumbnails)
                matches.append(Match(other.identity, is_copy))
        if overlap := shared.get(record.identity):
            matches.append(Match(overlap.held_out, overlap.is_clear and overlap.share >= SHARED))
        if matches:
            found[record.identity] = max(matches, key=lambda match: match.is_copy)
    return found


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
    matches = find_copies(lambda: _with_clips(train), list(_with_clips(held_out)))
    names = {own: held_out.sources[match.held_out].name for own, match in matches.items()}
    copies = {own: names[own] for own, match in matches.items() if match.is_copy}
    suspects = [
        f"{train.sources[own].name} with {names[own]}" for own in names if own not in copies
    ]
    clips = total = 0
    for record in _with_clips(train):
        total += 1
        clips += len(record.clips) if record.identity in copies else 0
    stay = is_given or len(copies) > MOST_COPIES * total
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
    if suspects:
        lines.append(
            f"{len(suspects)} videos to train on may be copies or share a short stretch with a "
            f"held-out one, such as {', '.join(suspects[:NAMED])}; they stay"
        )
    return lines


def _with_clips(packer: FolderPacker) -> Iterator[SourceRecord]:
    """Records of the sources that a folder shall hold and that gave clips."""
    return (r for r in packer.records() if r.clips and r.identity in packer.sources)
