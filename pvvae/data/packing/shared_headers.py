"""Headers that several calls read together, maybe on machines of their own."""

import hashlib
import json
import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Any

from pvvae.data.packing.headers import AT_ONCE, Header, SourcesFrom, header_jobs, read_job
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.sources import Check, Source
from pvvae.data.video.timeline import Listing
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.run.progress import tracked
from pvvae.run.workers import work_off


def read_headers_of_all(
    sources: Sequence[Source],
    settings: PackSettings,
    *,
    processes: int,
    check: Check,
    out: Path,
    part: tuple[int, int],
) -> list[Header]:
    """The result of ``read_headers``, though other calls read some of them.

    How the work is divided follows from all headers, so each call needs them. It reads its share
    first, then what no other has read by then, and waits for none: the others may not have begun.

    Args:
        sources: the same for all calls.
        settings: of their clips.
        processes: that read, beside this one; 0 reads here.
        check: how files are known to be whole.
        out: the folder to be packed; what was read lies beside it until :func:`forget_headers`.
        part: (k, n) of the k-th of n calls, counted from 1.
    """
    jobs = header_jobs(sources)
    found: dict[int, list[Header]] = {}

    def place(some: Sequence[Source]) -> Path:
        states = [(source, _state(source.path)) for source in some]
        digest = hashlib.sha256(repr((settings, check, states)).encode("utf-8", "backslashreplace"))
        return _folder(out) / f"{digest.hexdigest()}.json"

    def left() -> Iterator[SourcesFrom]:
        for start, some in _own_first(jobs, *part):
            path = place(some)
            try:
                known = json.loads(path.read_text())
            except OSError:  # not there, or removed by the call that ended last
                yield start, some
            else:
                found[start] = list(map(_header, some, known))

    helpers = min(processes, len(jobs) - 1)
    done = work_off(left(), partial(read_job, settings, check), processes=helpers)
    for job, headers in tracked(done, f"reading headers, {AT_ONCE} at a time", few=4):
        found[job[0]] = headers
        with suppress(OSError, ConfigError):  # where nothing can be kept, each reads all
            write_text(place(job[1]), json.dumps(list(map(_plain, headers))), shared=True)
    return [header for start, _ in jobs for header in found[start]]


def forget_headers(out: Path) -> None:
    """Remove what calls have kept for each other, once all clips are in place."""
    shutil.rmtree(_folder(out), ignore_errors=True)


def _folder(out: Path) -> Path:
    out = out.absolute()
    return out.with_name(f".{out.name}.headers")


def _own_first(jobs: Sequence[SourcesFrom], k: int, n: int) -> list[SourcesFrom]:
    """The share of the k-th of n calls, then those of the next ones, from their ends."""
    others = [job for i in range(k, k + n - 1) for job in reversed(jobs[i % n :: n])]
    return [*jobs[k - 1 :: n], *others]


def _state(path: Path) -> tuple[int, int] | None:
    """What changes when a file does."""
    try:
        facts = os.stat(path)
    except OSError:
        return None
    return facts.st_size, facts.st_mtime_ns


def _plain(header: Header) -> dict[str, Any]:
    """A header without what is known of its source beforehand."""
    source = header.source
    known = {name: value for name, value in vars(header).items() if name != "source"}
    listing = source.listing and asdict(source.listing)
    return known | {"part": [source.start, source.stop], "listing": listing}


def _header(source: Source, plain: dict[str, Any]) -> Header:
    """What :func:`_plain` was made of."""
    (start, stop), listing = plain.pop("part"), plain.pop("listing")
    whole = listing and Listing(**listing)
    source = replace(source, start=start, stop=stop, seconds=None, listing=whole)
    return Header(source, **plain | {"size": tuple(plain["size"])})
