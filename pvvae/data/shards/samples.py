"""The stored format of an index: one row for each sample, kept as columns, and the captions.

Large indexes are memory-mapped, so ten million samples open at once. All processes of a machine
share the pages, and read only those that they use.
"""

import hashlib
import json
from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields
from itertools import repeat
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pvvae import formats
from pvvae.config.reading import file_digest
from pvvae.errors import ConfigError
from pvvae.files import write_atomic
from pvvae.outages import waited, waiting

# --- Memory-mapped columns

ALIGNED = 64  # bytes; ours: a cache line, more than any number needs

Parts = Iterable[NDArray[Any]]
"""A column in chunks that can be iterated repeatedly, so that it need not fit in memory."""


def write_columns(
    path: Path, columns: Mapping[str, Parts], *, shared: bool = False
) -> dict[str, Any]:
    """Write columns into one file, and return the metadata that :func:`map_columns` needs.

    Equal columns give equal bytes, whatever their parts. ``shared`` as for ``write_atomic``.

    Raises:
        ConfigError: if the disk is full.
    """
    kinds = {name: _kind(column) for name, column in columns.items()}
    count = sum(map(len, next(iter(columns.values()))))

    def write(partial: Path) -> None:
        with partial.open("wb") as file:
            for name, begin in _places(kinds, count):
                file.write(bytes(begin - file.tell()))
                for part in columns[name]:
                    np.ascontiguousarray(part, kinds[name]).tofile(file)

    write_atomic(path, write, shared=shared)
    least = {name: _least(column) for name, column in columns.items() if kinds[name][1] in "iu"}
    return {
        "file": path.name,
        "sha256": file_digest(path),
        "count": count,
        "kinds": kinds,
        "least": least,
    }


def column_texts(columns: Mapping[str, Parts]) -> Iterator[str]:
    """Columns as one JSON object, in pieces to be written one after the other."""
    for number, (name, column) in enumerate(columns.items()):
        yield f"{', ' if number else '{'}{json.dumps(name)}: ["
        begun = False
        for part in column:
            text = np.char.decode(part, "utf-8") if part.dtype.kind == "S" else part
            if len(part):
                yield ", " * begun + json.dumps(text.tolist())[1:-1]
                begun = True
        yield "]"
    yield "}"


def map_columns(folder: Path, facts: Mapping[str, Any]) -> dict[str, NDArray[Any]]:
    """The columns of a file, mapped into memory.

    Args:
        folder: the folder of the file.
        facts: what :func:`write_columns` returned.

    Raises:
        ValueError: if the file is not of the size that the facts have.
        OSError: if it is not there.
    """
    kinds, count = facts["kinds"], facts["count"]
    if Path(facts["file"]).name != facts["file"]:
        raise ValueError("its samples lie in another folder")
    path = folder / facts["file"]
    memory = np.memmap(path, np.uint8, "r")
    found = {}
    end = 0
    for name, begin in _places(kinds, count):
        end = begin + count * np.dtype(kinds[name]).itemsize
        if end > len(memory):
            break
        # A plain array, because slicing a memmap runs slow Python code.
        found[name] = np.asarray(memory[begin:end]).view(kinds[name])
    if end != len(memory):
        raise ValueError(f"{path.name} has {len(memory)} bytes, {end} are expected")
    return found


def _places(kinds: Mapping[str, str], count: int) -> Iterator[tuple[str, int]]:
    """Yield each column's name and its byte offset in the file."""
    at = 0
    for name, kind in kinds.items():
        at += -at % ALIGNED
        yield name, at
        at += count * np.dtype(kind).itemsize


def _kind(column: Parts) -> str:
    """The little-endian dtype that holds all values of a column."""
    return np.result_type(*(part.dtype for part in column)).newbyteorder("<").str


def _least(column: Parts) -> int:
    """The smallest positive value, since 0 means unknown; 0 if there is none."""
    return min((int(known.min()) for part in column if len(known := part[part > 0])), default=0)


# --- Captions

SPAN = 16
"""Bytes of one sample's offset and length."""
SEPARATOR = b"\xff"
"""Separates the captions of one sample. UTF-8 never uses this byte."""
SEVERAL = 2
"""The format version of files in which a sample has several captions; others keep version 1."""


def packed(captions: Iterable[str]) -> bytes:
    """The captions of one sample, as they are stored."""
    return SEPARATOR.join(text.encode(errors="replace") for text in captions)


def unpacked(data: bytes) -> tuple[str, ...]:
    """Decode one sample's stored captions; the inverse of :func:`packed`."""
    return tuple(text.decode(errors="replace") for text in data.split(SEPARATOR) if text)


@dataclass(frozen=True, kw_only=True, eq=False)
class Captions:
    """The captions of each sample; the default has none.

    The data holds the texts in UTF-8, then each sample's offset and length as int64. Consecutive
    samples with the same caption, such as the clips of one video, share its bytes.
    """

    data: NDArray[np.uint8] | None = None
    samples: int = 0
    captioned: int = 0
    """Samples whose caption is not empty."""
    digest: str = ""
    problem: str = ""
    """Why the file cannot be read. It is raised on use, since most training needs no text."""

    @classmethod
    def of(cls, texts: NDArray[np.object_]) -> Captions:
        """Captions that are held in memory, from the :func:`packed` ones of each sample."""
        if not (captioned := sum(map(bool, texts))):
            return cls()
        data = b"".join(_encoded(texts))
        return cls(
            data=np.frombuffer(data, np.uint8),
            samples=len(texts),
            captioned=captioned,
            digest=hashlib.sha256(data).hexdigest(),
        )

    @classmethod
    def open(cls, folder: Path, facts: Mapping[str, Any], *, samples: int) -> Captions:
        """Map the file that :func:`write_captions` described with ``facts``."""
        path = folder / Path(facts["file"]).name
        data: NDArray[np.uint8] | None
        try:
            data = np.asarray(waited(lambda: np.memmap(path, np.uint8, "r"), path))
            problem = "" if len(data) == facts["size"] else "not the size that the index says"
        except FileNotFoundError:
            data, problem = None, "missing"
        except (OSError, ValueError) as error:
            data, problem = None, f"cannot be read ({error})"
        remedy = "copy it again, or repeat the `pvvae data` command that made the folder"
        return cls(
            data=None if problem else data,
            samples=samples,
            captioned=int(facts["captioned"]),
            digest=str(facts["sha256"]),
            problem=problem and f"{path}: {problem}; {remedy}",
        )

    def texts(self, i: int) -> tuple[str, ...]:
        """The captions of sample ``i``.

        Raises:
            ConfigError: if the file is lost.
        """
        if self.problem:
            raise ConfigError(self.problem)
        if self.data is None:
            return ()
        spans = self.data[len(self.data) - SPAN * self.samples :].view("<i8").reshape(-1, 2)
        offset, length = spans[i].tolist()
        return unpacked(self.data[offset : offset + length].tobytes())


def write_captions(
    path: Path, parts: Iterable[NDArray[Any]], *, shared: bool = False
) -> dict[str, Any] | None:
    """Write a column of captions, and return what :meth:`Captions.open` needs; None if all are
    empty. ``parts`` is iterated again, and ``shared`` is as for ``write_atomic``."""
    if not (captioned := sum(bool(text) for part in parts for text in part)):
        return None

    def write(partial: Path) -> None:
        with partial.open("wb") as file:
            file.writelines(_encoded(text for part in parts for text in part))

    write_atomic(path, write, shared=shared)
    size = path.stat().st_size
    facts = {"file": path.name, "size": size, "sha256": file_digest(path), "captioned": captioned}
    several = sum(SEPARATOR in text for part in parts for text in part)
    return facts | {"several": several} if several else facts


def captions_digest(texts: Iterable[bytes]) -> str:
    """The digest that an index with these captions, one for each sample, would have."""
    digest = hashlib.sha256()
    for piece in _encoded(texts):
        digest.update(piece)
    return digest.hexdigest()


def has_captions(index: Mapping[str, Any], used: Iterable[tuple[tuple[str, ...], int]]) -> bool:
    """Whether a stored index has these captions, each for so many consecutive samples."""
    texts = (text for captions, samples in used for text in repeat(packed(captions), samples))
    stored = index.get("details", {}).get("captions")
    return not any(texts) if stored is None else bool(stored["sha256"] == captions_digest(texts))


def _encoded(texts: Iterable[bytes]) -> Iterator[bytes]:
    spans = array("q")
    last, offset, length = b"", 0, 0
    for text in texts:
        if text != last:
            last, offset, length = text, offset + length, len(text)
            yield text
        spans.extend((offset, length))
    yield bytes(-(offset + length) % SPAN)
    yield np.asarray(spans, "<i8").tobytes()


# --- The index file

FORMAT = "pvvae-shards-1"
"""Format of an index that holds its samples itself."""
MAPPED = "pvvae-shards-2"
"""Format of an index whose samples are in a file beside it."""
INLINE = 2**16
"""The most samples that are stored in the index's JSON itself, which people can read and which
saves a file. Ours: 10 MB of text, read in a tenth of a second."""
OURS = frozenset(("settings", "classes", "shards", "samples"))
"""Keys that together tell an index of ours from another program's of the same name."""
DETAILS = ("digest", "key_every", "side")
"""Optional fields of :class:`Sample`. They do not affect the clips, so they are stored on a line
that the index's digest ignores (``pvvae/run/data_seen.py``)."""
CAPTION = "caption"
"""The field of :class:`Sample` that has a file of its own. That file is listed among the details,
so runs still resume after their data has gained captions."""
UNLABELLED = "has no label, like"
"""The start of the reject that says why another program's shards have lost their labels."""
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
    """The clip's first frame: in the source video for an array, or else in the stored file."""
    frames: int
    height: int
    width: int
    fps: float
    digest: str = ""
    """The ``tars.stored_digest`` of its bytes; empty if none was recorded."""
    key_every: int = 0
    """The longest key frame interval, in frames; 1 for arrays and images."""
    side: int = 0
    """Whether a held-out sample is for validation or for the test; see ``sides.py``."""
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
    """A source or sample that was left out of the index, with the reason."""

    source: str
    reason: str


@dataclass(frozen=True, kw_only=True)
class Shard:
    """One tar file."""

    name: str
    size: int
    sha256: str
    """The tar's checksum. It is empty for foreign shards, where hashing terabytes would prove
    nothing, and for shards of files that were copied unexamined, which have their own digests."""


@dataclass(frozen=True, kw_only=True)
class Contents:
    """The contents of an index: its shards, classes, sample columns, rejects and captions."""

    shards: tuple[Shard, ...]
    classes: tuple[str, ...]
    columns: Mapping[str, NDArray[Any]]
    """A field of :class:`Sample` for all samples; text is UTF-8 bytes."""
    rejects: tuple[Reject, ...] = ()
    least: Mapping[str, int] = field(default_factory=dict)
    """The smallest positive value of each integer column, if they are too long to search."""
    captions: Captions = field(default_factory=Captions)
    """The captions of a stored index. Until it is stored, they are in the column "caption"."""


def columns_of(samples: Iterable[Sample]) -> dict[str, NDArray[Any]]:
    """Turn samples into one array for each field."""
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
        path: the index file. The files beside it get the same stem.
        contents: what to store.
        settings: what the shards were made with.
        columns: chunked columns that replace those of ``contents``, if these do not fit in memory.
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


@waiting
def read_index(path: Path) -> dict[str, Any] | None:
    """The plain data of an index; None if there is none at ``path``, or it is another program's.

    Raises:
        ConfigError: if there is one that cannot be read, or an index of ours in another format.
    """
    try:
        data = json.loads(path.read_bytes())
    except FileNotFoundError, NotADirectoryError:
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


@waiting
def load_contents(path: Path) -> Contents | None:
    """Load an index that :func:`save_contents` wrote; None if :func:`read_index` finds none.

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
    """A column for each field of a sample, in order, with defaults for missing optional fields.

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
    """Whether a column has any value that is not zero or empty."""
    return bool((column != column.dtype.type()).any())


def _names_us(data: dict[str, Any]) -> bool:
    return str(data.get("format")).startswith(FORMAT.partition("-")[0])


def _unreadable(path: Path, error: Exception) -> ConfigError:
    said = " ".join(str(error).split())[:80]
    return ConfigError(f"{path}: cannot be read ({type(error).__name__}: {said}); {_ADVICE}")


def _check(contents: Contents) -> None:
    """Check that the columns are equally long and not empty, and their values are in range.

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
    """Check that all names are strings, and that shard names are plain file names.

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
