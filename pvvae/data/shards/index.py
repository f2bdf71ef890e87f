"""A folder of WebDataset shards as a list: any sample by number, without reading those before it.

The tars are not compressed, so a member is (shard, offset, size). Which sample is used when is then
a pure plan over numbers, exact for any number of processes; WebDataset's streaming cannot resume.
"""

import json
import os
import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from pvvae import formats
from pvvae.addresses import is_remote
from pvvae.data.shards import tars
from pvvae.data.shards.foreign_index import FOREIGN_INDEX, changed_shards, foreign_index
from pvvae.data.shards.samples import (
    CAPTION,
    UNLABELLED,
    Captions,
    Contents,
    Reject,
    Sample,
    Shard,
    load_contents,
    packed,
    read_index,
)
from pvvae.data.shards.tars import is_intact
from pvvae.errors import ConfigError
from pvvae.outages import waiting
from pvvae.run.progress import say
from pvvae.run.quarantine import MOST_UNUSABLE
from pvvae.stored.begun import is_checked_index

if TYPE_CHECKING:
    from pvvae.data.shards.remote import RemoteFolder


PACKED_INDEX = "index.json"
"""Written by ``pvvae data pack`` when a folder is complete."""
RECORDS = "sources.jsonl"
"""The packing log beside the index: a line for each work unit's tars, then one per source."""
SUBSET = "subset.json"
"""Records how a subset was taken. Its index has the same facts under ``settings``."""
BY_CONTENT = re.compile(rb"([0-9a-f]{12,})-\d{7}")
"""The key of a packed clip: a digest of its video, and its first frame."""
BALL = "ball"
"""The extension of a sample that holds the numbers of a bouncing ball, and no pixels."""
UNFINISHED = {
    ".unfinished": "packing is unfinished; run the same `pvvae data` command again to finish it",
    ".scenes.json": "scenes are unfinished; run the same `pvvae data scenes` again to finish",
}
"""Marker files of an unfinished folder of shards, each with its error message."""


class ShardIndex:
    """The index of a folder's samples, in numpy columns that forked workers never copy."""

    def __init__(
        self,
        folder: Path,
        contents: Contents,
        *,
        cut: Sequence[str] = (),
        remote: RemoteFolder | None = None,
    ) -> None:
        """See :meth:`open`."""
        self.folder, self._remote = folder, remote
        self.where = str(folder) if remote is None else remote.url
        """The folder or its address, for messages."""
        self.cut = tuple(cut)
        """The names of missing or truncated shards; empty unless :meth:`open` allowed those."""
        columns = dict(contents.columns)
        texts = columns.pop(CAPTION, None)
        self._captions = contents.captions if texts is None else Captions.of(texts)
        self._contents = replace(contents, columns=columns)

    @classmethod
    def open(cls, folder: Path | str, *, cut: bool = False, headers: bool = False) -> ShardIndex:
        """The index of a folder; foreign shards are scanned once, and the result kept beside them.

        Args:
            folder: the folder of the shards, or its URL (``https://``, ``s3://``).
            cut: whether to accept packed shards that are missing or truncated.
            headers: whether foreign shards must have been scanned with the headers of their videos
                (``foreign_index``).

        Raises:
            ConfigError: if there are no shards, they are not the ones that were indexed, or the
                index is there and cannot be read: what it left out would come back unnoticed.
        """
        _refuse_pattern(str(folder))
        if is_remote(folder):
            if headers:
                raise ConfigError(f"{folder}: headers are read where the tars are on disk")
            from pvvae.data.shards.remote import RemoteFolder  # most data is local

            return _open_remote(RemoteFolder(str(folder)))
        folder = Path(folder)
        packed = load_contents(folder / PACKED_INDEX)
        _check_subset(folder)
        if packed is not None:
            changed = {shard.name: size for shard, size in changed_shards(folder, packed.shards)}
            sizes = {shard.name: shard.size for shard in packed.shards if shard.name in changed}
            other = next((n for n, size in changed.items() if not cut or size > sizes[n]), None)
            if other is not None or len(changed) == len(packed.shards):
                raise ConfigError(
                    f"{folder / (other or next(iter(changed)))}: missing, or not the size that was "
                    "packed; copy it again, or repeat the command that made the folder"
                )
            for name in changed:
                say(f"{folder / name}: missing, or cut; other clips take the places of its own")
            return cls(folder, packed, cut=tuple(changed))
        for name, what in UNFINISHED.items():
            if (folder / name).exists():
                raise ConfigError(f"{folder}: {what}")
        if (folder / RECORDS).exists() and not (folder / PACKED_INDEX).exists():
            raise ConfigError(
                f"{folder / PACKED_INDEX}: missing, and the tars may hold copies of held-out "
                "videos that it left out; to restore it, repeat the command that made the folder"
            )
        return cls(folder, foreign_index(folder, headers=headers))

    @property
    def classes(self) -> tuple[str, ...]:
        """Names of the labels; empty if the samples have none."""
        return self._contents.classes

    @property
    def shards(self) -> tuple[Shard, ...]:
        """The tar files."""
        return self._contents.shards

    @property
    def num_shards(self) -> int:
        """Number of tar files."""
        return len(self._contents.shards)

    @property
    def rejects(self) -> tuple[Reject, ...]:
        """The sources and samples that were left out, with the reasons."""
        return self._contents.rejects

    @property
    def holds_balls(self) -> bool:
        """Whether its clips are those of ``toy:balls``, which have exact scores."""
        return bool(self.column("extension")[:1].tolist() == [BALL.encode()])

    def __len__(self) -> int:
        return len(self._contents.columns["key"])

    def column(self, name: str) -> NDArray[Any]:
        """A field of :class:`Sample` for all samples; text is UTF-8 bytes."""
        return self._contents.columns[name]

    def mark_sides(self, sides: NDArray[np.int64]) -> None:
        """Set the column ``side`` in memory, so that what is made of these samples inherits it."""
        self._contents = replace(self._contents, columns={**self._contents.columns, "side": sides})

    def videos(self) -> NDArray[np.bytes_]:
        """A name for each sample's source video, which different videos never share.

        That is the column ``source``, unless joined folders or the tars of another program use one
        name for several videos. Each of those then has what tells it apart after its name.
        """
        sources, keys = self.column("source"), self.column("key")
        numbers, firsts = np.unique(self.column("shard"), return_index=True)
        tar_names = {number: os.fsencode(self.shards[number].name) for number in numbers.tolist()}
        parts = {
            number: _joined_part(name, key)
            for (number, name), key in zip(tar_names.items(), keys[firsts].tolist(), strict=True)
        }
        if not any(parts.values()) and not (sources == keys).any():
            return sources
        places: list[tuple[bytes, bytes]] = []
        marks: dict[tuple[bytes, bytes], bytes] = {}
        columns = (self.column(name).tolist() for name in ("source", "key", "shard", "size"))
        for name, key, shard, size in zip(*columns, strict=True):
            own, tar = (one.removeprefix(parts[shard]) for one in (key, tar_names[shard]))
            # A sample that names no source is a video of its own, and other tars may have its key.
            place = name, tar_names[shard] if own == name else parts[shard]
            # A folder that was joined twice has the same marks, and so adds no videos.
            mark = content[1] if (content := BY_CONTENT.fullmatch(own)) else b"%s %d" % (tar, size)
            marks[place] = min(mark, marks.get(place, mark))
            places.append(place)
        shared = Counter(name for name, _ in {(name, mark) for (name, _), mark in marks.items()})
        return np.array([at[0] + (b" " + marks[at]) * (shared[at[0]] > 1) for at in places], "S")

    def least(self, name: str) -> int:
        """The smallest positive value of a column, if the index stores it; otherwise 0."""
        return self._contents.least.get(name, 0)

    def only(self, chosen: NDArray[np.int64]) -> Contents:
        """The contents of an index that lists only the ``chosen`` samples of the same shards."""
        columns = {name: column[chosen] for name, column in self._contents.columns.items()}
        return replace(self._contents, columns=columns | self.caption_column(chosen), least={})

    def caption(self, i: int) -> str:
        """The first caption of sample ``i``; empty if it has none.

        Raises:
            ConfigError: if the file of the captions is lost.
        """
        return next(iter(self.captions(i)), "")

    def captions(self, i: int) -> tuple[str, ...]:
        """All captions of sample ``i``; it fails as :meth:`caption` does."""
        return self._captions.texts(i)

    def caption_column(self, chosen: NDArray[np.int64]) -> dict[str, NDArray[np.object_]]:
        """The captions of some samples, as a column for another index."""
        each = map(packed, map(self.captions, chosen.tolist()))
        texts = each if self.num_captioned else [b""] * len(chosen)
        return {CAPTION: np.fromiter(texts, object, len(chosen))}

    @property
    def num_captioned(self) -> int:
        """Number of samples that have a caption."""
        return self._captions.captioned

    @property
    def captions_digest(self) -> str:
        """A digest of all captions, which the digest of the index leaves out; empty for none."""
        return self._captions.digest

    def require_captions(self) -> None:
        """Refuse samples that cannot be trained on with text.

        Raises:
            ConfigError: if none has a caption, or their file is lost.
        """
        if self._captions.problem:
            raise ConfigError(self._captions.problem)
        if self.num_captioned:
            return
        remedy = (
            "put NAME.txt beside each video, or give a table with a column `caption`, and repeat "
            "`pvvae data prepare`, which adds them without decoding again"
        )
        if (self.folder / FOREIGN_INDEX).exists() and not (self.folder / PACKED_INDEX).exists():
            remedy = (
                f"tars need a member KEY.txt; if they have it, delete {FOREIGN_INDEX}, which an "
                "earlier release made"
            )
        raise ConfigError(f"{self.where}: none of {len(self)} clips has a caption; {remedy}")

    def require_labels(self) -> None:
        """Refuse another program's shards if a minority without a label costs the rest theirs."""
        # The scan notes that after all other rejects.
        found = re.match(rf"{UNLABELLED} (\d+) ", self.rejects[-1].reason) if self.rejects else None
        bare = int(found[1]) + 1 if found else 0
        if 0 < 2 * bare < len(self) and is_checked_index(self.folder / FOREIGN_INDEX):
            raise ConfigError(
                f"{self.where}: {bare} of {len(self)} samples have no label, such as "
                f"{self.rejects[-1].source}, so no class could be learned; label or remove them, "
                f"or use no classes with `pvvae data prepare {self.where} OUT --columns label=`"
            )

    def require_lengths(self) -> None:
        """Refuse another program's videos of unknown length, except as many as may be damaged."""
        unknown = int((self.column("frames") == 0).sum())
        if unknown > MOST_UNUSABLE * len(self) and is_checked_index(self.folder / FOREIGN_INDEX):
            raise ConfigError(
                f"{self.where}: {unknown} videos of unknown length would give only their first "
                f"clip; remove {FOREIGN_INDEX} there and run `pvvae data list {self.where} "
                f"--headers`, or `pvvae data prepare {self.where} OUT` unless they are whole MP4 "
                "files, or set windows=first for extract_latents"
            )

    @property
    def class_clips(self) -> tuple[int, ...]:
        """Number of samples of each class; a subset may have none of one."""
        labels = self.column("label")
        return tuple(np.bincount(labels[labels >= 0], minlength=len(self.classes)).tolist())

    def clips_in(self, shards: Sequence[str]) -> int:
        """Number of samples in the shards named."""
        numbers = [i for i, shard in enumerate(self.shards) if shard.name in shards]
        return int(np.isin(self.column("shard"), numbers).sum()) if numbers else 0

    def sample(self, i: int) -> Sample:
        """The metadata of sample ``i``, including its captions."""
        values: dict[str, Any] = {}
        for name, column in self._contents.columns.items():
            value = column[i].item()
            values[name] = value.decode() if isinstance(value, bytes) else value
        texts = () if self._captions.problem else self.captions(i)
        return Sample(**values, caption=texts[0] if texts else "", other_captions=texts[1:])

    def name(self, i: int) -> str:
        """Shard and key of sample ``i``, for messages."""
        sample = self.sample(i)
        return f"{self.where}/{self.shards[sample.shard].name}: {sample.key}"

    def read(self, i: int) -> bytes:
        """The bytes of sample ``i``'s clip, from any process.

        Raises:
            ConfigError: if the shard is gone or cut short, or the bytes of a file are others than
                those that were packed.
        """
        shard, offset, size = (int(self.column(name)[i]) for name in ("shard", "offset", "size"))
        of, extent = self.shards[shard], tars.Extent(offset, size)
        if self._remote is not None:
            known = of.sha256 or self.column("digest")[i].decode()
            data = self._remote.read(of.name, extent, sha256=known)
        else:
            data = tars.read_extent(self.folder / of.name, extent)
        self._check(i, data)
        return data

    def _check(self, i: int, data: bytes) -> None:
        """Refuse a clip whose bytes have changed."""
        digest = self.column("digest")[i]
        if digest and not is_intact(data, digest):
            raise ConfigError(
                f"{self.name(i)}: damaged since it was packed (its bytes have another digest than "
                "the index says); copy the tar again, or delete it and pack it again"
            )


def _joined_part(tar: bytes, key: bytes) -> bytes:
    """The numbers that ``pvvae data join`` has put before a tar's name and its keys, if any."""
    part = b""
    while (more := re.match(rb"\d{2,}-", tar[len(part) :])) and key.startswith(part + more[0]):
        part += more[0]
    return part


def _refuse_pattern(name: str) -> None:
    """Refuse a pattern of shards or a single tar, which WebDataset takes in place of a folder."""
    if re.search(r"\{.*(\.\.|,).*\}|\*|\.tar$", name) and not os.path.isdir(name):
        links = f"mkdir DIR && ln -sr {name} DIR"
        how = "" if is_remote(name) else f", as with `{links}` in bash"
        raise ConfigError(
            f"{name}: is no folder; patterns and single tars are not taken, so give the training "
            f"and the held-out tars a folder each{how}"
        )


def _open_remote(remote: RemoteFolder) -> ShardIndex:
    """Download and open the index of a remote folder, which must have one already.

    Raises:
        ConfigError: if there is none, or it cannot be had.
    """
    facts = None
    try:
        path = remote.fetch(PACKED_INDEX)
    except ConfigError:
        pass  # foreign shards have none
    else:
        facts = read_index(path)
    if facts is None:
        path = remote.fetch(FOREIGN_INDEX)
        facts = read_index(path)
    if facts is not None:
        _fetch_columns(remote, facts["samples"], beside=path)
        with suppress(ConfigError):  # a folder may be copied without its details
            _fetch_columns(remote, facts.get("details"), beside=path)
        with suppress(ConfigError):  # named when a caption is asked for
            _fetch_columns(remote, facts.get("details", {}).get("captions"), beside=path)
    contents = load_contents(path)
    if contents is None:
        raise ConfigError(f"{remote.url}/{path.name}: made by another program")
    return ShardIndex(path.parent, contents, remote=remote)


def _fetch_columns(remote: RemoteFolder, stored: object, *, beside: Path) -> None:
    """Download the file of an index's columns, if they are not in the index itself.

    Raises:
        ConfigError: if the download fails.
    """
    if isinstance(stored, dict) and "file" in stored:
        name, digest = Path(str(stored["file"])).name, str(stored.get("sha256"))
        remote.fetch_once(name, sha256=digest, beside=beside)


@waiting
def _check_subset(folder: Path) -> None:
    """Check that a subset's index matches its ``subset.json``.

    Raises:
        ConfigError: if the index is missing, or the two disagree.
    """
    path = folder / SUBSET
    if not path.exists():
        return
    advice = "delete the folder and make the subset again"
    try:
        manifest = json.loads(path.read_bytes())
    except OSError, ValueError, RecursionError:
        raise ConfigError(f"{path}: cannot be read; {advice}") from None
    if isinstance(manifest, dict):
        manifest = formats.check(manifest, path)
    index = read_index(folder / PACKED_INDEX)
    if index is None:
        raise ConfigError(
            f"{folder / PACKED_INDEX}: missing, or made by another program, though {SUBSET} is "
            f"there; the shards hold more than the subset: {advice}"
        )
    if index["settings"].get("subset") != manifest:
        raise ConfigError(f"{folder / PACKED_INDEX}: not of the subset of {SUBSET}; {advice}")
