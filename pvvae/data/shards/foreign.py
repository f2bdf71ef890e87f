"""Indexing WebDataset shards that other programs made (video2dataset, img2dataset, ...)."""

import io
import json
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, fields, replace
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from typing import IO, Any

import numpy as np
from numpy.typing import NDArray

from pvvae.config.reading import expected_form
from pvvae.data.file_names import printable
from pvvae.data.shards import tars
from pvvae.data.shards.samples import UNLABELLED, Contents, Reject, Sample, Shard, columns_of
from pvvae.data.tables.text import lenient_text
from pvvae.data.video.images import COMMON_IMAGE_SUFFIXES, IMAGE_SUFFIXES, RARE_IMAGE_SUFFIXES
from pvvae.data.video.timeline import read_list
from pvvae.data.video.video import VIDEO_SUFFIXES
from pvvae.distributed import visible_cores
from pvvae.errors import ConfigError
from pvvae.run.locks import lock
from pvvae.run.processes import end_with_parent
from pvvae.run.progress import progress, say

# --- Resuming a scan

COLUMNS = tuple(field.name for field in fields(Sample) if field.name != "digest")
"""The recorded fields of a sample. Lines of earlier releases lack some, and are ignored."""


@dataclass(frozen=True)
class TarContents:
    """The result of scanning one tar: its samples, labels, rejects and problems."""

    samples: tuple[Sample, ...]
    labels: tuple[int | str | None, ...]
    rejects: tuple[Reject, ...]
    problem: str | None
    """Why the tar cannot be read to its end; None if it can."""
    doubts: tuple[str, ...] = ()
    """A line for each caption that may have been misread, or is not used."""


class ScanRecord:
    """The journal from which a scan resumes. It has one JSON line for each scanned tar."""

    def __init__(self, file: IO[str] | None, *, headers: bool = False) -> None:
        """Use ``file`` as the journal; with None, nothing is saved."""
        self._file = file
        self.headers = headers
        """Whether this scan reads the headers of videos. Lines of the other kind are ignored."""

    @property
    def is_kept(self) -> bool:
        """Whether the scan's results are being saved to a file."""
        return self._file is not None

    def known(self, paths: Sequence[Path]) -> dict[int, TarContents]:
        """Contents, by place in ``paths``, of the tars that have not changed since they were read.

        A line that was truncated when a scan was killed is ignored.
        """
        if self._file is None:
            return {}
        self._file.seek(0)
        numbers = {path.name: number for number, path in enumerate(paths)}
        found, line = {}, "\n"
        for line in self._file:
            with suppress(ValueError, KeyError, TypeError, OSError):
                tar = json.loads(line)
                number = numbers[tar["name"]]
                same = tar.get("headers", False) == self.headers
                if same and tar["state"] == _state(paths[number]):
                    found[number] = _read(tar, number)
        if not line.endswith("\n"):
            self._write("\n")
        return found

    def add(self, path: Path, contents: TarContents) -> None:
        """Append a scanned tar's contents to the journal."""
        with suppress(OSError):  # a tar that is gone by now is looked at again
            tar = {
                "name": path.name,
                "state": _state(path),
                "headers": self.headers,
                "samples": [[getattr(s, name) for name in COLUMNS] for s in contents.samples],
                "labels": contents.labels,
                "rejects": [vars(reject) for reject in contents.rejects],
                "problem": contents.problem,
                "doubts": contents.doubts,
            }
            self._write(json.dumps(tar) + "\n")

    def _write(self, text: str) -> None:
        """Append; on a full disk the scan goes on without a record."""
        if self._file is not None:
            try:
                self._file.write(text)
                self._file.flush()
            except OSError:
                self._file = None


@contextmanager
def scan_record(path: Path, *, headers: bool = False) -> Iterator[ScanRecord]:
    """Open and lock the scan journal at ``path``. Other processes wait until it is released.

    Where the folder cannot be written, or has no locks, every process scans for itself. ``headers``
    is as in :class:`ScanRecord`.
    """
    with ExitStack() as stack:
        try:
            file = stack.enter_context(path.open("a+", encoding="utf-8"))
            _hold(file, path)
        except OSError:
            yield ScanRecord(None, headers=headers)
            return
        try:
            yield ScanRecord(file, headers=headers)
        finally:
            if not os.fstat(file.fileno()).st_size:  # there were no tars
                path.unlink(missing_ok=True)


def _hold(file: IO[str], path: Path) -> None:
    try:
        lock(file)
    except BlockingIOError:
        say(f"{path.parent}: another process is indexing its shards; waiting for that")
        lock(file, wait=True)


def _state(path: Path) -> list[int]:
    facts = path.stat()
    return [facts.st_size, facts.st_mtime_ns]


def _read(tar: Mapping[str, Any], number: int) -> TarContents:
    """Parse a journal entry of :meth:`ScanRecord.add`, assigning it to shard ``number``."""
    placed: dict[str, Any] = {"shard": number}
    rows = (dict(zip(COLUMNS, row, strict=True)) | placed for row in tar["samples"])
    return TarContents(
        samples=tuple(Sample(**row) for row in rows),
        labels=tuple(tar["labels"]),
        rejects=tuple(Reject(**reject) for reject in tar["rejects"]),
        problem=tar["problem"],
        doubts=tuple(tar["doubts"]),
    )


# --- Scanning tars

MEDIA = (
    "npy",
    *sorted(suffix[1:] for suffix in VIDEO_SUFFIXES | COMMON_IMAGE_SUFFIXES),
    *sorted(suffix[1:] for suffix in RARE_IMAGE_SUFFIXES),
)
"""Extensions that hold pixels, in order of preference: what is decoded already comes first."""
LARGEST = 2**31 - 1
"""Larger frame counts, sizes and rates count as unknown. Ours: the limit of containers."""
FEW = 16
"""The fewest tars that are worth a worker process. Ours: they take a second or two."""


def scan_foreign(folder: Path, record: ScanRecord) -> Contents:
    """Index a folder of tars, reusing the results in ``record`` and adding new ones to it.

    A label is the number in ``KEY.cls``, or ``label`` (a number or a name) in ``KEY.json``, whose
    ``source``, ``frames``, ``height``, ``width`` and ``fps`` are trusted too. Labels are used only
    if every sample has one; otherwise the first without is listed among the rejects. A caption is
    ``KEY.txt``, or in the JSON. Broken tars and samples are rejects too, but the whole samples of a
    truncated tar are used. With ``record.headers``, MP4 headers supply what the JSON lacks.

    Raises:
        ConfigError: for a missing folder, one without tars, or no pixels in any.
    """
    paths = tars.shard_files(folder)
    if not paths:
        what = "has no *.tar shards" if folder.is_dir() else "no such folder"
        raise ConfigError(
            f"{folder}: {what}; make them with `pvvae data prepare VIDEOS OUT` and name OUT/train, "
            "or a folder of WebDataset tars"
        )
    found = _scan_all(paths, record)
    samples = [sample for part in found for sample in part.samples]
    labels = [label for part in found for label in part.labels]
    rejects = [reject for part in found for reject in part.rejects]
    if not samples:
        broken = next((part.problem for part in found if part.problem is not None), None)
        known = f"{folder}: its tars hold no images or videos; known endings: {', '.join(MEDIA)}"
        raise ConfigError(broken or known)
    for part in found:
        if part.problem is not None:
            say(f"{part.problem}; {len(part.samples)} samples of it are used")
    if doubts := [doubt for part in found for doubt in part.doubts]:
        say(f"{folder}/{doubts[0]} (captions in doubt: {len(doubts)})")
    classes, numbers = class_numbers(labels)
    rejects += _partly_labelled([sample.key for sample in samples], labels)
    return Contents(
        shards=tuple(Shard(name=p.name, size=p.stat().st_size, sha256="") for p in paths),
        classes=tuple(classes),
        columns=columns_of(samples) | {"label": numbers},
        rejects=tuple(rejects),
    )


def _scan_all(paths: Sequence[Path], record: ScanRecord) -> list[TarContents]:
    """Scan all tars, in parallel if there are many, and return their contents in order.

    Those that ``record`` knows are not read again.
    """
    found = record.known(paths)
    left = [number for number in range(len(paths)) if number not in found]
    cores = min(visible_cores(), len(left) // FEW)
    with ExitStack() as stack:
        scan: Callable[..., Iterator[TarContents]] = map
        if cores > 1:
            # They have the record's lock too, which must not outlive this process.
            pool = ProcessPoolExecutor(
                cores, mp_context=get_context("fork"), initializer=end_with_parent
            )
            scan = partial(stack.enter_context(pool).map, chunksize=FEW)
        if len(left) > FEW:
            bar = stack.enter_context(progress("indexing shards", len(paths), start=len(found)))
        look = partial(scan_tar, headers=record.headers)
        parts = scan(look, [paths[number] for number in left], left)
        for number, part in zip(left, parts, strict=True):
            found[number] = part
            record.add(paths[number], part)
            if len(left) > FEW:
                bar.update()
    return [found[number] for number in range(len(paths))]


def scan_tar(path: Path, number: int, *, headers: bool = False) -> TarContents:
    """The samples of shard ``number``. Damaged ones are recorded and skipped.

    With ``headers``, a video's header supplies any metadata that its JSON lacks.
    """
    members_of, problem = tars.list_whole(path)
    samples: list[Sample] = []
    labels: list[int | str | None] = []
    doubts: list[str] = []
    rejects = [] if problem is None else [Reject(source=path.name, reason=problem)]
    for key, members in members_of.items():
        # KEY.left.png is a PNG: as in WebDataset, the last part says what it is.
        kinds = {extension.rpartition(".")[2]: extent for extension, extent in members.items()}
        media = next((kind for kind in MEDIA if kind in kinds), None)
        if media is None:
            only = ", ".join(members)
            rejects.append(Reject(source=key, reason=f"{path.name} has only {only} for it"))
            continue
        try:
            facts = _facts(path, kinds)
            sample = _sample(path, number, key, media, kinds[media], facts)
            captions, doubt = tars.read_captions(path, members, facts)
            doubts += [f"{path.name}: the caption of {key} is {doubt}"] if doubt else []
            if captions:
                sample = replace(sample, caption=captions[0], other_captions=captions[1:])
            samples.append(_with_header(sample, path) if headers else sample)
            labels.append(_label(facts))
        except ConfigError as error:
            rejects.append(Reject(source=key, reason=str(error)))
    return TarContents(tuple(samples), tuple(labels), tuple(rejects), problem, tuple(doubts))


def _facts(path: Path, members: dict[str, tars.Extent]) -> dict[str, Any]:
    """Read a sample's metadata from its ``.json`` and ``.cls`` members."""
    facts: dict[str, Any] = {}
    try:
        if "json" in members:
            data = json.loads(lenient_text(tars.read_extent(path, members["json"])))
            facts = data if isinstance(data, dict) else {}
        if "cls" in members:
            facts["label"] = int(tars.read_extent(path, members["cls"]))
    except (ValueError, RecursionError) as error:
        raise ConfigError(f"{path}: a .json or .cls member cannot be read ({error})") from None
    return facts


def _label(facts: dict[str, Any]) -> int | str | None:
    """The integer or string label in a sample's metadata, or None. Booleans become 0 and 1."""
    label = facts.get("label")
    if isinstance(label, int) or (isinstance(label, float) and label.is_integer()):
        return int(label)
    return label if isinstance(label, str) else None


def _partly_labelled(keys: list[str], labels: Sequence[int | str | None]) -> list[Reject]:
    """A reject for the first unlabelled sample if only some have labels, which are then ignored."""
    missing = [key for key, label in zip(keys, labels, strict=True) if label is None]
    if not missing or len(missing) == len(labels):
        return []
    reason = f"{UNLABELLED} {len(missing) - 1} other samples, so all labels are ignored"
    return [Reject(source=missing[0], reason=reason)]


def _sample(
    path: Path,
    shard: int,
    key: str,
    media: str,
    extent: tars.Extent,
    facts: dict[str, Any],
) -> Sample:
    shape = _npy_shape(path, extent) if media == "npy" else None
    frames, height, width = shape or (
        _number(facts, "frames"),
        _number(facts, "height"),
        _number(facts, "width"),
    )
    if f".{media}" in IMAGE_SUFFIXES:
        frames = 1
    return Sample(
        key=key,
        shard=shard,
        extension=media,
        offset=extent.offset,
        size=extent.size,
        label=-1,
        source=printable(str(facts.get("source", key))),
        start=0,
        frames=frames,
        height=height,
        width=width,
        fps=_rate(facts.get("fps")),
    )


def _with_header(sample: Sample, path: Path) -> Sample:
    """Fill in a sample's unknown length, size and rate from its header, if it is a whole MP4."""
    is_known = sample.frames and sample.height and sample.width and sample.fps
    if is_known or f".{sample.extension}" not in VIDEO_SUFFIXES:
        return sample
    told = None
    with suppress(ConfigError):  # a damaged one is replaced when its turn comes
        file = tars.open_extent(path, tars.Extent(sample.offset, sample.size))
        told = read_list(file, name=sample.key)
    if told is None:
        return sample
    return replace(
        sample,
        frames=sample.frames or told.frames,
        height=sample.height or told.height,
        width=sample.width or told.width,
        fps=sample.fps or told.fps,
        key_every=told.key_every,
    )


def _number(facts: dict[str, Any], name: str) -> int:
    value = facts.get(name)
    if isinstance(value, int) and not isinstance(value, bool) and 0 < value <= LARGEST:
        return value
    return 0


def _rate(value: Any) -> float:
    """A metadata value as a frame rate; 0 if it is not a valid one."""
    return float(value) if isinstance(value, int | float) and 0 < value <= LARGEST else 0.0


LONGEST_HEADER = 2**16
"""Bytes of an array's header. Ours: NumPy writes 128 for an array of frames."""


def _npy_shape(path: Path, extent: tars.Extent) -> tuple[int, int, int]:
    """(T, H, W) from an array's header; an image is one frame."""
    begin = tars.read_extent(path, tars.Extent(extent.offset, min(extent.size, LONGEST_HEADER)))
    with expected_form(f"{path}: a .npy member"):
        file = io.BytesIO(begin)  # its header may claim to be of 4 GB
        version = np.lib.format.read_magic(file)
        read = (
            np.lib.format.read_array_header_1_0
            if version == (1, 0)
            else np.lib.format.read_array_header_2_0
        )
        shape, _, dtype = read(file)
    if dtype != np.uint8 or len(shape) not in (3, 4) or shape[-1] != 3:
        raise ConfigError(f"{path}: a .npy member must be uint8 (T, H, W, 3), got {dtype} {shape}")
    frames, height, width = shape[:3] if len(shape) == 4 else (1, *shape[:2])
    return frames, height, width


def class_numbers(labels: Sequence[int | str | None]) -> tuple[list[str], NDArray[np.int64]]:
    """Class names, and each sample's index into them; none unless every sample is labelled.

    The classes are those that occur, numbers in the order of their values: labels 1, 2 and 5 are
    three classes of these names.
    """
    if any(label is None for label in labels):
        return [], np.full(len(labels), -1, np.int64)
    numbers = sorted({label for label in labels if isinstance(label, int)})
    names = sorted({printable(label) for label in labels if isinstance(label, str)})
    names = [*dict.fromkeys([*map(str, numbers), *names])]
    place = {name: i for i, name in enumerate(names)}
    return names, np.array([place[printable(str(label))] for label in labels], np.int64)
