"""The split into training and held-out videos, and the search for copies across it.

The split is by whole video. A copy (resized, re-encoded, mirrored or trimmed) is recognised only
after decoding, when its clips are in the tars already, so the training index leaves them out.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from fnmatch import fnmatch
from typing import NamedTuple

from pvvae.data.prepare.duplicates import KnownLooks, mirrored, moves_alike, overlaps
from pvvae.data.prepare.folder import FolderPacker
from pvvae.data.prepare.headers import Header, same_content
from pvvae.data.prepare.layouts.metadata import NO_CLASS
from pvvae.data.prepare.records import Identity, SourceRecord
from pvvae.data.prepare.sources import LOOSE, FoundSources, Source
from pvvae.data.shards.sides import FEWEST_VIDEOS, TEST, VALIDATION, by_digest, by_folders
from pvvae.errors import ConfigError
from pvvae.stored.steps import keeps_verdict

# --- Choosing the split

USUAL = 0.1
"""The default held-out fraction. Ours: enough of a small data set to evaluate on."""
MOST_HELD_OUT = 1000
"""The most videos that are held out by default. Ours: FVD's 2,048 clips, twice over."""

ALONE = "one video alone: its end is held out, which is much like the rest"
ONE_EPISODE = "there is only one episode, so none is held out"
ONE_CLIP = "one clip alone: none is held out"
"""Notes for a data set that has a single video."""


@dataclass(frozen=True, kw_only=True)
class SplitRequest:
    """The user's choice of what is held out."""

    names: Sequence[str] = ()
    """Names, or patterns such as ``*_g0[1-5]_*``, of what is held out."""
    fraction: float | None = 0.0
    """Part of the videos, chosen by their contents: what they are called does not matter. None is
    the split that the data set itself has, or else a tenth; of a single video its last tenth."""


@dataclass(frozen=True, kw_only=True)
class Sides:
    """The sources, split into training and held-out ones."""

    train: list[Source]
    held_out: list[Source]
    notes: list[str]
    is_given: bool = False
    """Whether the data set itself says what is held out."""
    leaks: Mapping[str, str] = field(default_factory=dict)
    """Where its split divides one video: the held-out source for each training source, by name."""


def choose_sides(
    found: FoundSources,
    headers: Mapping[str, Header],
    wish: SplitRequest,
    *,
    min_side: int = 0,
    full_side: int = 0,
    trained: Set[str] = frozenset(),
    measured: Set[str] = frozenset(),
) -> Sides:
    """Split the sources into training and held-out sets, keeping related clips together.

    Sources of equal content, and those that were cut from one video, are on one side: the held-out
    one if any of them is named.

    Args:
        found: the sources.
        headers: the header of each source, by name.
        wish: the names or the fraction to hold out.
        min_side: smaller sources give no clips, and do not count for the fraction.
        full_side: if two videos are so large, one is held out; smaller ones do not fill a clip.
        trained: content keys that were in training before; a fraction leaves them there.
        measured: content keys that were held out before; a fraction leaves them there.

    Raises:
        ConfigError: for a pattern without a match, or a split that leaves one side empty.
    """
    sources, notes = list(found.sources), list(found.notes)
    contents = {name: header.content for name, header in headers.items()}
    keys = _together(sources, contents)
    readable = {name for name, header in headers.items() if header.clips}
    usable = {name for name in readable if not 0 < min(headers[name].size) < min_side} or readable
    is_given = wish.fraction is None and not wish.names and bool(found.held_out)
    leaks: dict[str, str] = {}
    if is_given:
        shared = {keys[name]: name for name in sorted(found.held_out & usable)}
        leaks = {n: shared[keys[n]] for n in sorted(usable - found.held_out) if keys[n] in shared}
        # The data set says what is held out, whatever its clips were cut from; copies go along.
        copied = {contents[name] for name in found.held_out}
        keys = {name: "held out" if key in copied else name for name, key in contents.items()}
    groups: dict[str, list[str]] = {}
    for name, key in keys.items():
        groups.setdefault(key, []).append(name)
    named = chosen = {keys[name] for name in _named(sources, wish.names)}
    fraction = wish.fraction
    if fraction is None and not chosen:
        if found.held_out:
            chosen = {"held out"}
        elif len(sources) == 1:
            return _by_time(sources[0], headers[sources[0].name], notes)
        elif len(usable) == 1:
            (only,) = (source for source in sources if source.name in usable)
            sides = _by_time(only, headers[only.name], notes)
            return replace(sides, train=[*sides.train, *(s for s in sources if s is not only)])
        else:
            fraction = min(USUAL, MOST_HELD_OUT / max(len(usable), 1))
    stay: set[str] = set()
    if fraction:
        if not 0 < fraction < 1:
            raise ConfigError(f"--held-out-fraction: must be between 0 and 1, got {fraction}")
        is_one_file = len(groups) == 1 == len({s.whole for s in sources}) < len(sources)
        is_one_video = len({keys[n] for n in usable}) == 1 < len({contents[n] for n in usable})
        if not chosen and is_one_video and found.are_episodes:
            return Sides(train=_labelled(sources, notes), held_out=[], notes=[*notes, ONE_EPISODE])
        if not chosen and (is_one_file or is_one_video):
            return _by_parts(sources, headers, fraction=fraction, trained=trained, notes=notes)
        old = {key: {contents[name] for name in names} for key, names in groups.items()}
        chosen = chosen | {key for key in groups if old[key] & measured}
        counted = {key: [name for name in names if name in usable] for key, names in groups.items()}
        # Earlier versions took parts of a file for videos of their own.
        stay = {name for name, content in contents.items() if content in trained}
        fresh = [k for k in groups if counted[k] and not (k in chosen or old[k] & trained)]
        remain = (name for key in chosen for name in counted[key] if name not in stay)
        if measured and not (named or fresh or any(remain)):  # all that was held out is gone
            fresh, stay = [key for key in groups if counted[key] and key not in chosen], set()
        labels = {source.name: source.label for source in sources}
        is_first = not chosen
        chosen |= _fraction(
            {key: Counter(labels[name] for name in counted[key]) for key in fresh},
            round(fraction * len(usable)),
            held=sum(len(counted[key]) for key in chosen),
            left=Counter(labels[name] for name in usable if keys[name] not in chosen),
            at_least_one=is_first,
        )
        large = [k for k in fresh if any(min(headers[n].size) >= full_side for n in counted[k])]
        if is_first and chosen and len(large) > 1 and chosen.isdisjoint(large):
            sizes = Counter(labels[name] for name in usable)
            spare = min(large, key=lambda k: (len(counted[k]), -sizes[labels[counted[k][0]]], k))
            chosen = chosen - {max(chosen)} | {spare}
    held = {name for key in chosen for name in groups[key] if key in named or name not in stay}
    train = [source for source in sources if source.name not in held]
    if chosen and not train:
        same = " (they have the same content)" if len(groups) == 1 < len(sources) else ""
        raise ConfigError(
            f"--held-out: all {len(sources)} videos are held out{same}, none is left to train on"
        )
    held_out = [source for source in sources if source.name in held]
    if learned := found.held_out - held:
        notes.append(
            f"the data set's own split is not used: {len(learned)} of its held-out files, such as "
            f"{min(learned)}, are trained on; `pvvae data prepare` without --held-out and "
            "--held-out-fraction keeps it"
        )
    notes += [line for line in (_mixture(train, headers), _mixture(held_out, headers)) if line]
    notes += [f"same content: {', '.join(names)}" for names in same_content(sources, contents)]
    train = _labelled(train, notes)
    leaks = {name: other for name, other in leaks.items() if name not in held}
    return Sides(train=train, held_out=held_out, notes=notes, is_given=is_given, leaks=leaks)


def with_test_videos(sides: Sides, headers: Mapping[str, Header]) -> Sides:
    """Mark the validation and test videos, where their names alone would not divide them rightly.

    That is so in a data set's own three-way split, and where several are cut from one recording.
    """
    held = [one for one in sides.held_out if one.name in headers and headers[one.name].clips]
    names = [source.name for source in held]
    marks = [TEST if source.side == TEST else VALIDATION for source in held]
    if not (sides.is_given and len(set(marks)) > 1):
        keys = list(_together(held, {name: headers[name].content for name in names}).values())
        are_related = len(keys) >= max(len(set(keys)) + 1, FEWEST_VIDEOS)
        marks = by_folders(names) or (by_digest(keys) if are_related else [])
    marked = dict(zip(names, marks, strict=False))
    return replace(
        sides,
        train=[replace(one, side=0) if one.side else one for one in sides.train],
        held_out=[replace(one, side=marked.get(one.name, 0)) for one in sides.held_out],
    )


def _named(sources: Sequence[Source], patterns: Sequence[str]) -> set[str]:
    """Names of the sources that patterns match.

    Raises:
        ConfigError: for a pattern without a match.
    """
    found: set[str] = set()
    for pattern in patterns:
        matched = {s.name for s in sources if fnmatch(s.name, pattern) or s.name == pattern}
        if not matched:
            raise ConfigError(
                f"--held-out: no video matches {pattern!r}; one is {sources[0].name!r}"
            )
        found |= matched
    return found


def _together(sources: Sequence[Source], contents: Mapping[str, str]) -> dict[str, str]:
    """A key for each source by name, equal for all that belong on one side."""
    parents: dict[str, str] = {}

    def top(key: str) -> str:
        while parents.setdefault(key, key) != key:
            key = parents[key]
        return key

    for source in sources:
        if source.video is not None:
            one, other = sorted((top(contents[source.name]), top(f"video {source.video}")))
            parents[other] = one
    return {source.name: top(contents[source.name]) for source in sources}


def _fraction(
    groups: Mapping[str, Counter[str | None]],
    wanted: int,
    *,
    held: int,
    left: Counter[str | None],
    at_least_one: bool,
) -> set[str]:
    """Keys of whole groups that bring the ``held`` sources up to ``wanted``, in their order.

    A class keeps its last training video, unless less than half would then be held out.

    Args:
        groups: how many sources of each class each has.
        wanted: sources to hold out in all.
        held: the number of sources that are held out already.
        left: sources of each class in training; counted down here.
        at_least_one: whether a group is chosen even if all are too large.
    """
    chosen: set[str] = set()

    def empties_class(key: str) -> bool:
        return any(name is not None and left[name] <= n for name, n in groups[key].items())

    for spares_classes in (True, False):
        keys = [key for key in sorted(groups) if key not in chosen]
        for key in keys:
            if held + groups[key].total() <= wanted and not (spares_classes and empties_class(key)):
                chosen.add(key)
                held += groups[key].total()
                left.subtract(groups[key])
        keys = [key for key in keys if not (spares_classes and empties_class(key))]
        if at_least_one and keys and not chosen:
            return {min(keys, key=lambda key: (groups[key].total(), key))}
        if 2 * held >= wanted and (chosen or not at_least_one):
            break
    return chosen


def _by_time(source: Source, header: Header, notes: list[str]) -> Sides:
    """Split a single video in time, holding out its last tenth."""
    if source.is_image or header.clips < 2:
        return Sides(train=[source], held_out=[], notes=[*notes, ONE_CLIP])
    cut = source.start + header.frames * (header.clips - max(round(USUAL * header.clips), 1)) // (
        header.clips
    )
    notes = [*notes, ALONE]
    return Sides(
        train=[replace(source, stop=cut)],
        held_out=[replace(source, name=f"{source.name} from frame {cut}", start=cut)],
        notes=notes,
    )


def _by_parts(
    sources: Sequence[Source],
    headers: Mapping[str, Header],
    *,
    fraction: float,
    trained: Set[str],
    notes: list[str],
) -> Sides:
    """Split one video's segments: hold out the last ones, or on a rerun all not trained on."""
    held = {name for name, header in headers.items() if header.content not in trained}
    if len(held) == len(sources):
        parts = sorted(sources, key=lambda source: source.start)
        usable = [part.name for part in parts if headers[part.name].clips]
        held = set(usable[1:][-max(round(fraction * len(usable)), 1) :])
        contents = {headers[name].content for name in held}
        held = {name for name in usable if headers[name].content in contents}
    notes = [*notes, ALONE if held else ONE_CLIP]
    return Sides(
        train=_labelled([source for source in sources if source.name not in held], notes),
        held_out=[source for source in sources if source.name in held],
        notes=notes,
    )


def check_classes(found: FoundSources) -> None:
    """Refuse a few videos without a class among many that have one, since all would lose theirs.

    Raises:
        ConfigError: naming the first of them.
    """
    sources = [source for source in found.sources if source.name not in found.held_out]
    classes = {source.label for source in sources} - {None}
    bare = [s for s in sources if classes and s.label is None and s.path.exists()]
    if not classes and any(note.startswith(LOOSE) for note in found.notes):
        bare = [source for source in sources if "/" not in source.name]
        folders = {source.path.parent.name for source in sources if "/" in source.name}
        classes = {name for name in folders if not NO_CLASS.search(name)}
    if len(classes) > 1 and 0 < 2 * len(bare) < len(sources):
        others = f", like {len(bare) - 1} more" if bare[1:] else ""
        raise ConfigError(
            f"{bare[0].path}: has no class{others}, though {len(sources) - len(bare)} others have; "
            "give it one or move it away, or use none with `pvvae data prepare --columns label=`"
        )


def _labelled(train: list[Source], notes: list[str]) -> list[Source]:
    """The sources unchanged if all have a class, and otherwise with all classes removed."""
    if all(source.label is None for source in train):
        return train
    bare = sum(source.label is None and source.path.exists() for source in train)
    if not bare:  # a table's row of totals has no class, and no file either
        return train
    notes.append(f"clips have no classes: {bare} of {len(train)} videos and images have none")
    return [replace(source, label=None) for source in train]


def _mixture(sources: Sequence[Source], headers: Mapping[str, Header]) -> str:
    """A warning if the sources mix videos and images; otherwise empty."""
    used = [source for source in sources if headers[source.name].clips]
    images = sum(source.is_image for source in used)
    if not 0 < images < len(used):
        return ""
    return (
        f"holds {len(used) - images} videos and {images} images: clips of several frames are "
        "trained on videos alone; pack them apart, with --only videos and --only images"
    )


# --- Copies of held-out videos

MOST_COPIES = 0.5
"""The largest fraction of training videos that is dropped as copies. Ours: more matches than that
mean that all were filmed by one fixed camera, and nothing would be left to train on."""
SHARED = 0.5
"""The fraction of the shorter video that two videos must share to count as copies. Ours: less may
be a common title sequence, which is no reason to drop a video."""
NAMED = 10
"""The most suspected copies that are named in the warning."""


class Match(NamedTuple):
    """The held-out source that a training source resembles."""

    held_out: Identity
    is_copy: bool
    """True for a confirmed copy, False for a suspected one."""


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
                matches.append(Match(other.identity, verdict or keeps_verdict(vars(record))))
        if overlap := shared.get(record.identity):
            matches.append(Match(overlap.held_out, overlap.is_clear and overlap.share >= SHARED))
        if matches:
            found[record.identity] = max(matches, key=lambda match: match.is_copy)
    return found


def leave_out_copies(
    train: FolderPacker, held_out: FolderPacker, *, leaks: Mapping[str, str]
) -> list[str]:
    """Keep videos and images that look like held-out ones out of the index of training.

    What a folder holds is decided again whenever something is added to one of the two, from all
    that they hold; until then it stays as it is.

    Args:
        train: the training folder, with all its sources read.
        held_out: the held-out folder, likewise.
        leaks: see :class:`Sides`; these are left out whatever they look like.

    Returns:
        How many there are and what became of them, in lines; none if there is nothing new.

    Raises:
        ConfigError: if nothing would be left to train on.
    """
    if not (train.is_changed or held_out.is_changed):
        return []
    matches = find_copies(lambda: _with_clips(train), list(_with_clips(held_out)))
    names = {own: held_out.sources[match.held_out].name for own, match in matches.items()}
    copies = {own: names[own] for own, match in matches.items() if match.is_copy}
    parts = {own: leaks[one.name] for own, one in train.sources.items() if one.name in leaks}
    suspects = [
        f"{train.sources[own].name} with {names[own]}"
        for own in names
        if own not in copies and own not in parts
    ]
    clips = {record.identity: len(record.clips) for record in _with_clips(train)}
    total, stay = len(clips), len(copies) > MOST_COPIES * len(clips)
    gone = parts if stay else copies | parts
    if gone and clips.keys() <= gone.keys():
        raise ConfigError(
            f"{train.out}: every training clip is from a held-out video; split by video with "
            "--held-out-fraction, or keep the data set's own split with --keep-copies"
        )
    train.leave_out(gone)
    lines = []
    if gone:
        lines.append(
            f"left out of training: {sum(clips.get(own, 0) for own in gone)} clips of {len(gone)} "
            f"videos and images that {'are cut from or ' * bool(parts)}look like held-out ones; "
            "--keep-copies keeps them in"
        )
    if stay:
        first = train.sources[next(iter(copies))].name
        lines.append(
            f"{len(copies)} of {total} videos and images to train on look like held-out ones, such "
            f"as {first}; they stay, since so large a part is no copies"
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
