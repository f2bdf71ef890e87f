"""The index of shards that other programs made: one scan finds it, and it is kept beside them.

Runs recognise their data by its index, so a scan of the same shards must always give the same one.
It therefore reads the headers of videos only on request.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from pvvae.data.shards import tars
from pvvae.data.shards.samples import Contents, Shard, load_contents, read_index, save_contents
from pvvae.errors import ConfigError
from pvvae.files import size_of
from pvvae.run.progress import say

if TYPE_CHECKING:
    from pvvae.data.shards.foreign import ScanRecord

FOREIGN_INDEX = "index.pvvae.json"
"""Our index of shards that someone else made; an ``index.json`` may be theirs."""
SCAN = ".index.pvvae.scan"
"""The journal file with the results so far of a running or interrupted scan."""


def foreign_index(folder: Path, *, headers: bool = False) -> Contents:
    """The index of a folder of foreign shards, which are scanned if it is missing or stale.

    Args:
        folder: the folder of the shards.
        headers: whether the scan must have read the headers of videos, which say what their JSON
            does not. A later scan of other shards there reads them too.

    Raises:
        ConfigError: if there are no shards, or the index cannot be read. With ``headers`` also if
            there is one without them, or it could not be kept.
    """
    known = _indexed(folder)
    if known is None:
        with_headers = headers or _has_headers(folder)
        from pvvae.data.shards.foreign import scan_record  # most runs never scan

        with scan_record(folder / SCAN, headers=with_headers) as record:
            # Another process may have scanned while this one waited.
            known = _indexed(folder) or _scanned(folder, record)
    if headers and not _has_headers(folder):
        raise ConfigError(
            f"{folder / FOREIGN_INDEX}: made without headers, and runs that began with it need it "
            "as it is; remove it if there are none, and give the same command again"
        )
    return known


def changed_shards(folder: Path, shards: Sequence[Shard]) -> Iterator[tuple[Shard, int]]:
    """Shards that are missing or of another size, and their size now, 0 for none."""
    where = f"{folder}/"
    for shard in shards:  # a hundred thousand of them: no path is made of each
        if (size := size_of(where + shard.name) or 0) != shard.size:
            yield shard, size


def _indexed(folder: Path) -> Contents | None:
    """Load the index of foreign shards; None if it is missing or the shards have changed."""
    known = load_contents(folder / FOREIGN_INDEX)
    if known is None:
        return None
    names = [path.name for path in tars.shard_files(folder)]
    same = names == [shard.name for shard in known.shards]
    return known if same and next(changed_shards(folder, known.shards), None) is None else None


def _has_headers(folder: Path) -> bool:
    """Whether the folder's index was built by a scan that read the videos' headers."""
    known = read_index(folder / FOREIGN_INDEX)
    return known is not None and known["settings"].get("headers") is True


def _scanned(folder: Path, record: ScanRecord) -> Contents:
    """Scan foreign shards, and keep the index beside them."""
    from pvvae.data.shards.foreign import scan_foreign  # most readers find an index

    path = folder / FOREIGN_INDEX
    if record.headers and not record.is_kept and folder.is_dir():
        raise ConfigError(
            f"{folder}: cannot be written, or has no file locks; headers take too long to be read "
            "each time, so see to that first"
        )
    again = path.exists()
    contents = scan_foreign(folder, record)
    why = "its shards are not those that were indexed" if again else "it was not indexed before"
    found = f"{len(contents.columns['key'])} samples in {len(contents.shards)} shards"
    say(f"{folder}: {why}; found {found}")
    try:
        settings = {"headers": True} if record.headers else {}
        save_contents(path, contents, settings=settings, shared=True)
        (folder / SCAN).unlink(missing_ok=True)  # who waits for it finds the index
    except OSError, ConfigError:
        if record.headers:
            raise
        return contents  # a folder that cannot be written is scanned every time
    silent = int((contents.columns["frames"] == 0).sum())
    if silent and not record.headers:
        say(
            f"{folder}: {silent} of them do not say how long they are; before a run begins, remove "
            f"{FOREIGN_INDEX} and give `pvvae data list {folder} --headers`, which asks MP4 files"
        )
    return contents
