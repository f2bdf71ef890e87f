"""Subsets and unions of data sets, each an index of its own beside links to the same tars.

A subset takes the samples that rank lowest by a hash of seed and key, rounding their number down.
So the subsets of one folder and seed are nested, and half of a half is the quarter.
"""

import hashlib
import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pvvae import formats, seeding
from pvvae.config import differences
from pvvae.data.shards.index import PACKED_INDEX, SUBSET, ShardIndex
from pvvae.data.shards.samples import (
    CAPTION,
    KINDS,
    Captions,
    Contents,
    Shard,
    lost_side_files,
    read_index,
    save_contents,
)
from pvvae.errors import ConfigError
from pvvae.files import raise_if_unwritable, write_json


@dataclass(frozen=True, kw_only=True)
class Subset:
    """The record of how a subset was taken from its source."""

    source: str
    """The folder, as it was named."""
    source_samples: int
    source_digest: str
    """Digest of all keys in the source."""
    fraction: str
    seed: int
    unique_samples: int
    keys_digest: str
    """Digest of the keys that were taken."""

    def __str__(self) -> str:
        return (
            f"{self.unique_samples} of {self.source_samples} samples of {self.source} "
            f"({self.fraction}, seed {self.seed})"
        )


def parse_fraction(word: str) -> Fraction:
    """The value of ``--fraction``; raises ConfigError if it is no number."""
    try:
        if re.fullmatch(r"[0-9./]{1,40}", word):  # 1e999999999 would take hours to write out
            return Fraction(word)
    except ValueError, ZeroDivisionError:
        pass
    raise ConfigError(f"--fraction: must be a number such as 1/8 or 0.125, got {word!r}")


def fraction_of(source: Path, count: int, *, videos: bool = False) -> Fraction:
    """The fraction that takes exactly ``count`` samples of ``source``, or as many source videos.

    Raises:
        ConfigError: for no shards, or if they hold fewer.
    """
    index = ShardIndex.open(source)
    total = len(np.unique(index.videos())) if videos else len(index)
    if count > total:
        unit = "videos" if videos else "samples"
        raise ConfigError(f"--count: {source} has only {total:,} {unit}; ask for at most as many")
    return Fraction(count, total)


def make_subset(
    source: Path, out: Path, *, fraction: Fraction, seed: int, videos: bool = False
) -> Subset:
    """Make ``out`` a folder of shards with a fraction of the samples of ``source``.

    No clip is copied: the tars are linked, and the index alone says which samples there are. All
    shards stay, so that as many processes can read them. With ``videos`` the fraction is of the
    source videos, each with all its clips.

    Raises:
        ConfigError: for a fraction outside (0, 1] or one that leaves no sample, for no shards, and
            where ``out`` holds something else or cannot be written.
    """
    index = ShardIndex.open(source)
    if out.resolve() == source.resolve():
        raise ConfigError(f"{out}: is the source; choose another folder for the subset")
    keys = index.column("key")
    if videos:
        names, video = np.unique(index.videos(), return_inverse=True)
        taken = lowest(names, fraction=fraction, seed=seed, unit="videos")
        chosen = np.flatnonzero(np.isin(video, taken)).astype(np.int64)
    else:
        chosen = lowest(keys, fraction=fraction, seed=seed)
    return _write(index, source, out, chosen, fraction=fraction, seed=seed)


def split_shards(
    source: Path, out: Path, *, fraction: Fraction, seed: int, videos: bool = False
) -> tuple[Subset, Subset]:
    """Make ``out/held_out`` of a fraction of ``source``, and ``out/train`` of the rest.

    Each gets at least one sample, or with ``videos`` one source video. Returns train and held_out.

    Raises:
        ConfigError: as :func:`make_subset` does, and if there is only one to share out.
    """
    index, unit = ShardIndex.open(source), "video" if videos else "sample"
    names, owner = np.unique(index.videos() if videos else index.column("key"), return_inverse=True)
    if not 0 < fraction < 1:
        raise ConfigError(f"--fraction: must be above 0 and below 1 with --split, got {fraction}")
    if len(names) < 2:
        raise ConfigError(f"{source}: has one {unit}, and a split needs two; add more")
    # Another seed than that of subsets, or the small subsets would be held out entirely.
    share, order = max(fraction, Fraction(1, len(names))), seeding.key(seed, "split")
    held = np.isin(owner, lowest(names, fraction=share, seed=order))
    train, held_out = (
        _write(index, source, out / side, np.flatnonzero(taken), fraction=part, seed=seed)
        for side, taken, part in (("train", ~held, 1 - share), ("held_out", held, share))
    )
    return train, held_out


def _write(
    index: ShardIndex,
    source: Path,
    out: Path,
    chosen: NDArray[np.int64],
    *,
    fraction: Fraction,
    seed: int,
) -> Subset:
    keys = index.column("key")
    subset = Subset(
        source=str(source),
        source_samples=len(index),
        source_digest=keys_digest(keys),
        fraction=str(fraction),
        seed=seed,
        unique_samples=len(chosen),
        keys_digest=keys_digest(keys[chosen]),
    )
    identity = {"subset": vars(subset)}
    known = read_index(out / PACKED_INDEX)
    if known is not None:
        _check_same(out, known["settings"], identity)
    for shard in index.shards:
        if known is None or not (out / shard.name).exists():
            link_tar(source / shard.name, out / shard.name)
    if known is None or not (out / SUBSET).exists():
        write_json(out / SUBSET, vars(subset) | formats.stamp())
    contents = index.only(chosen)
    if not is_current(out, known, contents):
        save_contents(out / PACKED_INDEX, contents, settings=identity)
    return subset


def is_current(out: Path, known: dict[str, Any] | None, contents: Contents) -> bool:
    """Whether ``known``, an index in ``out`` of these samples, is whole and has their captions."""
    if known is None or lost_side_files(out, known):
        return False
    stored = known.get("details", {}).get("captions", {}).get("sha256", "")
    return bool(stored == Captions.of(contents.columns[CAPTION]).digest)


def subset_videos(index: ShardIndex) -> int | None:
    """The number of source videos in a subset; None for other shards, which may be too many."""
    is_subset = Path(index.where, SUBSET).is_file()
    return len(np.unique(index.videos())) if is_subset else None


def lowest(
    keys: NDArray[np.bytes_], *, fraction: Fraction, seed: int, unit: str = "samples"
) -> NDArray[np.int64]:
    """The sorted indices of the ``fraction`` of keys (rounded down) with the lowest seeded hashes.

    Raises:
        ConfigError: for a fraction outside (0, 1], or one that leaves none.
    """
    if not 0 < fraction <= 1:
        raise ConfigError(f"--fraction: must be above 0 and at most 1, got {fraction}")
    count = int(fraction * len(keys))
    if count == 0:
        raise ConfigError(
            f"--fraction: {fraction} of {len(keys)} {unit} is none; "
            f"the least is 1/{len(keys)}, which is one"
        )
    hashes = [seeding.key(seed, "subset", key.decode()) for key in keys.tolist()]
    ranked = np.argsort(np.array(hashes, np.int64), kind="stable")
    return np.sort(ranked[:count]).astype(np.int64)


def keys_digest(keys: Iterable[bytes]) -> str:
    """One sha256 for a set of keys, whatever their order."""
    return hashlib.sha256(b"\n".join(sorted(keys))).hexdigest()


def _check_same(out: Path, there: dict[str, Any], identity: dict[str, Any]) -> None:
    changed = differences(there, identity)
    if changed:
        raise ConfigError(
            f"{out}: holds something else ({changed[0]}); choose another folder or delete this one"
        )


def link_tar(tar: Path, link: Path) -> None:
    """Give the tar a second name by a hard link; between disks, by a symbolic one.

    Raises:
        ConfigError: if something else has that name, or the disk refuses.
    """
    try:
        link.parent.mkdir(parents=True, exist_ok=True)
        if link.exists() and link.samefile(tar):
            return
        try:
            os.link(tar.resolve(), link)
        except FileExistsError:
            raise ConfigError(f"{link}: is in the way; choose another folder") from None
        except OSError:
            link.symlink_to(tar.resolve())
    except OSError as error:
        raise_if_unwritable(error, link)
        raise


# --- Unions


def join_shards(sources: Sequence[Path], out: Path) -> int:
    """Make ``out`` a folder of shards with all samples of ``sources``, and return their number.

    No clip is copied. A folder that is named twice counts twice. Classes of one name are one class;
    if a folder has none, no label of any is used.

    Raises:
        ConfigError: for no shards, or where ``out`` holds something else or cannot be written.
    """
    if out.resolve() in [source.resolve() for source in sources]:
        raise ConfigError(f"{out}: is one of the sources; choose another folder")
    indexes = [ShardIndex.open(source) for source in sources]
    identity = {
        "joined": [
            {"source": str(source), "samples": len(index), "keys": keys_digest(index.column("key"))}
            for source, index in zip(sources, indexes, strict=True)
        ]
    }
    known = read_index(out / PACKED_INDEX)
    if known is not None:
        changed = differences(known["settings"], identity)
        if changed:
            raise ConfigError(
                f"{out}: holds something else ({changed[0]}); choose another folder or delete it"
            )
    shards = []
    for number, (source, index) in enumerate(zip(sources, indexes, strict=True)):
        for shard in index.shards:
            name = f"{number:02d}-{shard.name}"
            if known is None or not (out / name).exists():
                link_tar(source / shard.name, out / name)
            shards.append(Shard(name=name, size=shard.size, sha256=shard.sha256))
    contents = Contents(shards=tuple(shards), **_samples(indexes))
    if not is_current(out, known, contents):
        save_contents(out / PACKED_INDEX, contents, settings=identity)
    return sum(map(len, indexes))


def _samples(indexes: Sequence[ShardIndex]) -> dict[str, Any]:
    """Classes and columns of all samples, in the order of their folders."""
    labelled = all((index.column("label") >= 0).all() for index in indexes)
    names = sorted({name for index in indexes for name in index.classes}) if labelled else []
    place = {name: number for number, name in enumerate(names)}
    parts: list[dict[str, NDArray[Any]]] = []
    shards = 0
    for number, index in enumerate(indexes):
        columns = {name: index.column(name) for name in KINDS}
        columns |= index.caption_column(np.arange(len(index)))
        columns["shard"] = columns["shard"] + shards
        columns["key"] = np.char.add(f"{number:02d}-".encode(), columns["key"])
        label = columns["label"]
        if labelled:
            columns["label"] = np.array([place[name] for name in index.classes], np.int64)[label]
        else:
            columns["label"] = np.full_like(label, -1)
        parts.append(columns)
        shards += index.num_shards
    columns = {name: np.concatenate([part[name] for part in parts]) for name in parts[0]}
    return {"classes": tuple(names), "columns": columns}
