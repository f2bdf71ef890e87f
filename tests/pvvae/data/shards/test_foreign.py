"""A scan of foreign tars is made by one process, and goes on where it was killed."""

import os
import threading
from pathlib import Path

import numpy as np
import pytest
from webdataset import TarWriter

from pvvae.data.shards import foreign as foreign_module
from pvvae.data.shards.foreign import ScanRecord, scan_foreign, scan_record, scan_tar
from pvvae.data.shards.foreign_index import FOREIGN_INDEX, SCAN
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.samples import save_contents
from pvvae.errors import ConfigError


@pytest.fixture
def foreign(tmp_path: Path) -> Path:
    """Three tars of two arrays each, and something that is none."""
    folder = tmp_path / "foreign"
    folder.mkdir()
    for i in range(3):
        with TarWriter(str(folder / f"{i}.tar")) as tar:
            for j in range(2):
                array = np.zeros((3 + j, 8, 9, 3), np.uint8)
                tar.write({"__key__": f"{i}{j}", "npy": array, "json": {"label": f"name {j}"}})
            tar.write({"__key__": f"{i}x", "txt": "its video is gone"})
    return folder


def spoil(tar: Path) -> None:
    """Other bytes, unnoticed: who reads it again finds nothing."""
    facts = tar.stat()
    tar.write_bytes(bytes(facts.st_size))
    os.utime(tar, ns=(facts.st_atime_ns, facts.st_mtime_ns))


def test_a_killed_scan_goes_on_and_finds_what_one_in_one_piece_does(foreign):
    whole = scan_foreign(foreign, ScanRecord(None))
    with scan_record(foreign / SCAN) as record:
        for number in (2, 0):  # from a time when there were others
            path = foreign / f"{number}.tar"
            record.add(path, scan_tar(path, 7))
    with (foreign / SCAN).open("a") as file:
        file.write('{"name": "1.tar", "sta')  # killed in the middle of a line
    spoil(foreign / "0.tar")
    spoil(foreign / "2.tar")
    with scan_record(foreign / SCAN) as record:
        again = scan_foreign(foreign, record)
    assert all(np.array_equal(again.columns[name], whole.columns[name]) for name in whole.columns)
    assert (again.classes, again.rejects) == (whole.classes, whole.rejects)
    spoil(foreign / "1.tar")
    index = ShardIndex.open(foreign)  # all of it is in the record now
    assert index.column("key").tolist() == whole.columns["key"].tolist()
    assert sorted(path.name for path in foreign.iterdir()) == [
        *("0.tar", "1.tar", "2.tar", FOREIGN_INDEX)
    ]


def test_a_tar_that_has_changed_is_read_again(foreign):
    with scan_record(foreign / SCAN) as record:
        record.add(foreign / "0.tar", scan_tar(foreign / "0.tar", 0))
    with TarWriter(str(foreign / "0.tar")) as tar:
        tar.write({"__key__": "new", "npy": np.zeros((3, 8, 9, 3), np.uint8)})
    assert ShardIndex.open(foreign).sample(0).key == "new"


def test_one_process_scans_and_the_others_take_what_it_found(foreign, monkeypatch):
    waiting, found = threading.Event(), []
    monkeypatch.setattr(foreign_module, "say", lambda text: waiting.set())
    thread = threading.Thread(target=lambda: found.append(ShardIndex.open(foreign)))
    with scan_record(foreign / SCAN) as record:
        thread.start()
        assert waiting.wait(timeout=60)
        contents = scan_foreign(foreign, record)
        save_contents(foreign / FOREIGN_INDEX, contents, settings={})
        for tar in foreign.glob("*.tar"):
            spoil(tar)
    thread.join()
    assert len(found[0]) == 6


def test_a_folder_that_cannot_be_written_is_scanned_all_the_same(foreign, tmp_path):
    with scan_record(tmp_path / "nowhere" / SCAN) as record:
        assert len(scan_foreign(foreign, record).columns["key"]) == 6


def test_a_folder_without_tars_stays_as_it_was(tmp_path):
    with pytest.raises(ConfigError, match=r"has no \*\.tar shards"):
        ShardIndex.open(tmp_path)
    assert not list(tmp_path.iterdir())
