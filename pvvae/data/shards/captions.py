"""The captions of an index, in one memory-mapped file beside it.

The file holds the texts in UTF-8, then the offset and length of each sample's text as int64.
Consecutive samples with the same caption, such as the clips of one video, share its bytes.
In version 2, a sample may have several captions, with a byte between them that UTF-8 never uses.
"""

import hashlib
from array import array
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import repeat
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pvvae.config.reading import file_digest
from pvvae.errors import ConfigError
from pvvae.files import write_atomic

SPAN = 16
"""Bytes of one sample's offset and length."""
SEPARATOR = b"\xff"
SEVERAL = 2
"""The format version of files in which a sample has several captions; others keep version 1."""


def packed(captions: Iterable[str]) -> bytes:
    """The captions of one sample, as they are stored."""
    return SEPARATOR.join(text.encode(errors="replace") for text in captions)


def unpacked(data: bytes) -> tuple[str, ...]:
    """What :func:`packed` was given."""
    return tuple(text.decode(errors="replace") for text in data.split(SEPARATOR) if text)


@dataclass(frozen=True, kw_only=True, eq=False)
class Captions:
    """The captions of each sample; the default has none."""

    data: NDArray[np.uint8] | None = None
    samples: int = 0
    captioned: int = 0
    """Samples whose caption is not empty."""
    digest: str = ""
    problem: str = ""
    """Why the file cannot be read. It is raised on use, since most training needs no text."""

    @classmethod
    def of(cls, texts: NDArray[np.object_]) -> "Captions":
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
    def open(cls, folder: Path, facts: Mapping[str, Any], *, samples: int) -> "Captions":
        """Map the file that :func:`write_captions` described with ``facts``."""
        path = folder / Path(facts["file"]).name
        data: NDArray[np.uint8] | None
        try:
            data = np.asarray(np.memmap(path, np.uint8, "r"))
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
