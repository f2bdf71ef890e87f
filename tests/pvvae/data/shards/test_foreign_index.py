"""What an index knows of the videos in shards that other programs made."""

import json
from pathlib import Path

import pytest
from webdataset import TarWriter

from pvvae.data.shards.foreign import scan_record, scan_tar
from pvvae.data.shards.foreign_index import FOREIGN_INDEX, SCAN
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sizes import fitting
from pvvae.data.video.timeline import read_listing
from pvvae.errors import ConfigError
from pvvae.run.data_seen import index_digest

PLAIN = Path("tests/data/plain.mp4")
TOLD = read_listing(PLAIN)
FACTS = ("frames", "height", "width", "fps", "key_every")


NOTED = "948d8095c571293fd494e5ef8d13cb2fc664ea4ef88f0b59ea58d5c45e9440f8"
"""By which runs know these shards since before headers were read."""


@pytest.fixture
def foreign(tmp_path: Path) -> Path:
    """A video alone, one with some facts, one with all, a damaged one, and one cut short."""
    data = PLAIN.read_bytes()
    known = {"frames": 3, "height": 4, "width": 5, "fps": 6}
    with TarWriter(str(tmp_path / "0.tar")) as tar:
        tar.write({"__key__": "a", "mp4": data})
        tar.write({"__key__": "b", "mp4": data, "json": {"frames": 3}})
    with TarWriter(str(tmp_path / "1.tar")) as tar:
        tar.write({"__key__": "c", "mp4": data, "json": known})
        tar.write({"__key__": "d", "mp4": b"no video"})
        tar.write({"__key__": "e", "mp4": data[:-9]})
    return tmp_path


def facts(index: ShardIndex) -> list[tuple[float, ...]]:
    return list(zip(*(index.column(name).tolist() for name in FACTS), strict=True))


def test_headers_say_what_json_does_not(foreign):
    assert TOLD is not None
    rest = (TOLD.height, TOLD.width, TOLD.fps, TOLD.key_every)
    unknown = (0, 0, 0, 0, 0)
    expected = [(TOLD.frames, *rest), (3, *rest), (3, 4, 5, 6, 0), unknown, unknown]
    for _ in range(2):  # scanned, then from the index that was kept
        index = ShardIndex.open(foreign, headers=True)
        assert facts(index) == expected
    found = fitting(index, frames=TOLD.frames, height=TOLD.height, width=TOLD.width)
    assert found is not None
    assert found.numbers().tolist() == [0, 3, 4]


def test_an_index_without_headers_stays_as_it_is(foreign, capsys):
    assert facts(ShardIndex.open(foreign))[0] == (0, 0, 0, 0, 0)
    assert "3 of them do not say how long they are" in capsys.readouterr().err
    path = foreign / FOREIGN_INDEX
    kept = path.read_bytes()
    assert index_digest(foreign) == NOTED
    with pytest.raises(ConfigError, match=f"^{path}: made without headers, and runs"):
        ShardIndex.open(foreign, headers=True)
    assert path.read_bytes() == kept
    path.unlink()
    ShardIndex.open(foreign, headers=True)
    assert path.read_bytes() != kept
    path.unlink()
    ShardIndex.open(foreign)  # a run that began with it can have it back
    assert path.read_bytes() == kept


@pytest.mark.parametrize("headers", [False, True])
def test_a_scan_goes_on_from_one_of_its_kind_alone(foreign, headers):
    whole = facts(ShardIndex.open(foreign, headers=headers))
    (foreign / FOREIGN_INDEX).unlink()
    for kind in (headers, not headers):
        with scan_record(foreign / SCAN, headers=kind) as record:
            path = foreign / "0.tar"
            record.add(path, scan_tar(path, 0, headers=kind))
            assert list(record.known([path])) == [0]
    assert facts(ShardIndex.open(foreign, headers=headers)) == whole


def test_a_tar_that_an_earlier_version_scanned_is_read_again_for_its_captions(foreign):
    path, record = foreign / "0.tar", foreign / SCAN
    with scan_record(record) as begun:
        begun.add(path, scan_tar(path, 0))
    tar = json.loads(record.read_text())
    del tar["doubts"]
    tar["samples"] = [row[:-1] for row in tar["samples"]]
    record.write_text(json.dumps(tar) + "\n")
    with scan_record(record) as begun:
        assert begun.known([path]) == {}


def test_shards_that_are_added_are_read_as_the_others_were(foreign):
    ShardIndex.open(foreign, headers=True)
    with TarWriter(str(foreign / "2.tar")) as tar:
        tar.write({"__key__": "f", "mp4": PLAIN.read_bytes()})
    found = facts(ShardIndex.open(foreign))
    assert found[-1] == found[0] != (0, 0, 0, 0, 0)


def test_headers_are_not_read_where_nothing_can_be_kept(foreign):
    (foreign / SCAN).mkdir()
    with pytest.raises(ConfigError, match="cannot be written"):
        ShardIndex.open(foreign, headers=True)
    assert len(ShardIndex.open(foreign)) == 5


def test_headers_at_an_address_are_not_looked_for():
    with pytest.raises(ConfigError, match="where the tars are on disk"):
        ShardIndex.open("https://example.org/train", headers=True)
