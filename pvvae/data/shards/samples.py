"""What an index says about shards: one row a sample, kept as columns, and its file."""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pvvae import formats
from pvvae.data.shards.captions import SEVERAL, Captions, packed, write_captions
from pvvae.data.shards.columns import Parts, column_texts, map_columns, write_columns
from pvvae.errors import ConfigError
from pvvae.files import write_atomic

FORMAT = "pvvae-shards-1"
"""Format of an index that holds its samples itself."""
MAPPED = "pvvae-shards-2"
"""Format of an index whose samples are in a file beside it."""
INLINE = 2**16
"""Most samples that an index holds itself. Ours: 10 MB of text, read in a tenth of a second; people
can look at it, and a folder has one file less."""
OURS = frozenset(("settings", "classes", "shards", "samples"))
"""Keys that together tell an index of ours from another program's of the same name."""
DETAILS = ("digest", "key_every")
"""Fields of :class:`Sample` that an index may lack. They have a line of their own, which is no part
of what a run knows its data by (``pvvae/run/data_seen.py``): the clips are the same without."""
CAPTION = "caption"
"""The field of :class:`Sample` that has a file of its own. That file is listed among the details,
so runs still resume after their data has gained captions."""
_ADVICE = "copy the folder again, or delete it and make it again"


@dataclass(frozen=True, kw_only=True, slots=True)
class Sample:
    """One sample and where its pixels are. Sizes are 0 until the sample is read."""

    key: str
    shard: int
    extension: str
    offset: int
    size: int
    label: int
    """Index into the classes; -1 for none."""
    source: str
    """The video that the clip was cut from."""
    start: int
    """First frame: of an array, in that video; of a video file, in the file."""
    frames: int
    height: int
    width: int
    fps: float
    digest: str = ""
    """Digest of the stored bytes (``digests.py``); empty where none was noted."""
    key_every: int = 0
    """Most frames from one key frame to the next, or to the end; 1 of arrays and images."""
    caption: str = ""
    other_captions: tuple[str, ...] = ()

    @property
    def captions(self) -> tuple[str, ...]:
        """All of its captions; there may be none."""
        return (self.caption, *self.other_captions) if self.caption else ()


KINDS = {f.name: f.type for f in fields(Sample) if f.name not in (CAPTION, "other_captions")}
"""Types of the fields that an index keeps as columns of a fixed width."""


@dataclass(frozen=True, kw_only=True)
class Reject:
    """Something that was left out, and why."""

    source: str
    reason: str


@dataclass(frozen=True, kw_only=True)
class Shard:
    """One tar file."""

    name: str
    size: int
    sha256: str
    """Empty for foreign shards: hashing terabytes proves nothing about files we did not make. Empty
    too where files were copied without a look at them: each has a digest of its own."""


@dataclass(frozen=True, kw_only=True)
class Contents:
    """Everything an index knows."""

    shards: tuple[Shard, ...]
    classes: tuple[str, ...]
    columns: Mapping[str, NDArray[Any]]
    """A field of :class:`Sample` for all samples; text is UTF-8 bytes."""
    rejects: tuple[Reject, ...] = ()
    least: Mapping[str, int] = field(default_factory=dict)
    """Least known number of a column, where the columns are too long to look for it."""
    captions: Captions = field(default_factory=Captions)
    """Those of a stored index. Before it is stored, they are the column "caption", of bytes."""


def columns_of(samples: Iterable[Sample]) -> dict[str, NDArray[Any]]:
    """Samples as one array a field."""
    rows = list(samples)
    columns = {
        name: _column(kind, [getattr(r, name) for r in rows]) for name, kind in KINDS.items()
    }
    return columns | {CAPTION: np.array([packed(row.captions) for row in rows], object)}


def _column(kind: Any, values: Sequence[Any]) -> NDArray[Any]:
    if kind is str:
        return np.array(
            [value.encode("utf-8", "backslashreplace") for value in values], dtype=np.bytes_
        )
    return np.array(values, np.float64 if kind is float else np.int64)


def save_contents(
    path: Path,
    contents: Contents,
    *,
    settings: Mapping[str, Any],
    columns: Mapping[str, Parts] | None = None,
    shared: bool = False,
) -> None:
    """Write an index; equal contents give equal bytes.

    Args:
        path: of the index; the files beside it are called as it is.
        contents: what it shall say.
        settings: what the shards were made with.
        columns: those to write in the place of ``contents``' own, if not all is in memory.
        shared: as for ``write_atomic``.

    Raises:
        ConfigError: if the disk is full.
    """
    samples = dict(columns or {name: (column,) for name, column in contents.columns.items()})
    inline = sum(map(len, samples["key"])) <= INLINE
    captions = write_captions(
        path.with_suffix(".captions"), samples.pop(CAPTION, ()), shared=shared
    )
    details = {name: samples.pop(name) for name in DETAILS if name in samples}
    details = {name: column for name, column in details.items() if any(map(_says_any, column))}

    def stored(suffix: str, columns: Mapping[str, Parts]) -> Iterator[str]:
        if inline:
            return column_texts(columns)
        facts = write_columns(path.with_suffix(suffix), columns, shared=shared)
        return iter((json.dumps(facts),))

    def stored_details() -> Iterable[str]:
        if captions is None:
            return stored(".details", details)
        known = json.loads("".join(stored(".details", details))) if details else {}
        return (json.dumps(known | {"captions": captions}),)

    version = SEVERAL if captions and "several" in captions else 1
    parts = {
        "format": (json.dumps(FORMAT if inline else MAPPED),),
        **{key: (json.dumps(value),) for key, value in formats.stamp(version).items()},
        "settings": (json.dumps(dict(settings)),),
        "classes": (json.dumps(contents.classes),),
        "shards": (json.dumps([vars(shard) for shard in contents.shards]),),
        "rejects": (json.dumps([vars(reject) for reject in contents.rejects]),),
        **({"details": stored_details()} if details or captions else {}),
        "samples": stored(".samples", samples),
    }

    def write(partial: Path) -> None:
        with partial.open("w") as file:
            for number, (name, texts) in enumerate(parts.items()):
                file.write(",\n" if number else "{")
                file.write(f"{json.dumps(name)}: ")
                file.writelines(texts)
            file.write("}\n")

    write_atomic(path, write, shared=shared)


def read_index(path: Path) -> dict[str, Any] | None:
    """The plain data of an index; None if there is none at ``path``, or it is another program's.

    Raises:
        ConfigError: if there is one that cannot be read, or an index of ours in another format.
    """
    try:
        data = json.loads(path.read_bytes())
    except (FileNotFoundError, NotADirectoryError):
        return None
    except (OSError, ValueError, RecursionError) as error:
        raise _unreadable(path, error) from None
    if not isinstance(data, dict) or not (data.keys() >= OURS or _names_us(data)):
        return None
    data = formats.check(data, path, SEVERAL)
    if data.get("format") not in (FORMAT, MAPPED):
        found = repr(data.get("format"))[:40]
        raise ConfigError(
            f"{path}: its format is {found}, but this version reads {FORMAT!r} and {MAPPED!r}; "
            f"{_ADVICE}"
        )
    if not isinstance(data.get("settings"), dict):
        raise _unreadable(path, TypeError("its settings are not an object"))
    return data


def lost_side_files(folder: Path, index: Mapping[str, Any]) -> list[str]:
    """Names of the files that an index keeps its columns and captions in, and that are gone."""
    details = index.get("details", {})
    lost = []
    for facts in (index["samples"], details, details.get("captions", {})):
        if "file" in facts:
            path = folder / facts["file"]
            size = path.stat().st_size if path.exists() else 0
            lost += [path.name] if not size or size != facts.get("size", size) else []
    return lost


def check_no_other_index(folder: Path) -> None:
    """Refuse to make shards where another index would be replaced.

    Raises:
        ConfigError: naming it.
    """
    path = folder / "index.json"
    if path.exists():
        raise ConfigError(
            f"{path}: made by another program, or damaged; choose another folder or remove it"
        )


def load_contents(path: Path) -> Contents | None:
    """What :func:`save_contents` wrote; None as :func:`read_index`.

    Raises:
        ConfigError: as :func:`read_index`, and for an index of another shape.
    """
    data = read_index(path)
    if data is None:
        return None
    try:
        samples, inline = data["samples"], data["format"] == FORMAT
        columns = _stored_columns(path.parent, samples, inline=inline)
        details, count = dict(data.get("details", {})), len(columns["key"])
        told = details.pop("captions", None)
        with suppress(FileNotFoundError):  # a folder may be copied without its details
            columns |= _stored_columns(path.parent, details, inline=inline)
        contents = Contents(
            shards=tuple(Shard(**shard) for shard in data["shards"]),
            classes=tuple(data["classes"]),
            columns=_all_fields(columns),
            rejects=tuple(Reject(**reject) for reject in data["rejects"]),
            least={} if inline else {name: int(n) for name, n in samples["least"].items()},
            captions=Captions.open(path.parent, told, samples=count) if told else Captions(),
        )
        _check_names(contents)
        if inline:  # the others are as they were written, or of another size
            _check(contents)
    except FileNotFoundError as error:
        remedy = "repeat the `pvvae data` command that made the folder"
        if path.name != "index.json":
            remedy = f"delete {path.name}, which is then made again"
        raise ConfigError(f"{error.filename}: missing; copy it again, or {remedy}") from None
    except (KeyError, TypeError, ValueError, AttributeError, OverflowError, OSError) as error:
        raise _unreadable(path, error) from None
    return contents


def _stored_columns(
    folder: Path, stored: Mapping[str, Any], *, inline: bool
) -> dict[str, NDArray[Any]]:
    """Columns as :func:`save_contents` stores them; none if nothing is stored."""
    if stored and not inline:
        return map_columns(folder, stored)
    return {name: _column(kind, stored[name]) for name, kind in KINDS.items() if name in stored}


def _all_fields(columns: Mapping[str, NDArray[Any]]) -> dict[str, NDArray[Any]]:
    """A column for each field of a sample, in order; details that an index lacks are not known.

    Raises:
        KeyError: if another is missing.
    """
    count = len(columns["key"])
    unknown = {
        f.name: np.broadcast_to(_column(f.type, [f.default]), count)  # takes no memory
        for f in fields(Sample)
        if f.name in DETAILS
    }
    return {name: (unknown | dict(columns))[name] for name in KINDS}


def _says_any(column: NDArray[Any]) -> bool:
    """Whether a detail is known of any sample."""
    return bool((column != column.dtype.type()).any())


def _names_us(data: dict[str, Any]) -> bool:
    return str(data.get("format")).startswith(FORMAT.partition("-")[0])


def _unreadable(path: Path, error: Exception) -> ConfigError:
    said = " ".join(str(error).split())[:80]
    return ConfigError(f"{path}: cannot be read ({type(error).__name__}: {said}); {_ADVICE}")


def _check(contents: Contents) -> None:
    """Refuse rows that point nowhere.

    Raises:
        ValueError: saying which.
    """
    columns = contents.columns
    if len({len(column) for column in columns.values()}) > 1:
        raise ValueError("its columns are not equally long")
    if any(column.ndim != 1 for column in columns.values()) or not len(columns["key"]):
        raise ValueError("it lists no samples")
    bounds = {"shard": len(contents.shards), "label": len(contents.classes)}
    places = ("shard", "label", "offset", "size", "start")
    for name in (*places, "frames", "height", "width", "key_every"):
        least, most = columns[name].min(), columns[name].max()
        if least < -(name == "label") or most >= bounds.get(name, most + 1):
            raise ValueError(f"a {name} is out of range")


def _check_names(contents: Contents) -> None:
    """Refuse names that are no text, and shards elsewhere.

    Raises:
        ValueError: saying which.
    """
    names = [*contents.classes, *(shard.name for shard in contents.shards)]
    names += [text for reject in contents.rejects for text in (reject.source, reject.reason)]
    if not all(isinstance(name, str) for name in names):
        raise ValueError("a name is not text")
    if any("/" in shard.name for shard in contents.shards):
        raise ValueError("a shard lies in another folder")
    if any("\0" in shard.name for shard in contents.shards):
        raise ValueError("a shard has a name that no file can have")
