import errno
import io

import pytest

from pvvae import outages
from pvvae.data.shards import tars
from pvvae.errors import ConfigError


class Away:
    """Opens files after the first ``times`` calls, which fail with ``number``."""

    def __init__(self, number: int, times: int) -> None:
        self.number, self.left = number, times

    def __call__(self, path):
        self.left -= 1
        if self.left >= 0:
            raise OSError(self.number, "away")
        return open(path, "rb")


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setattr(outages, "PAUSES", (0.0,))
    (tmp_path / "x").write_bytes(b"0123456789")
    return tmp_path / "x"


@pytest.mark.parametrize("number", [errno.ESTALE, errno.ESHUTDOWN])
def test_a_disk_that_comes_back_is_waited_for(number, file, monkeypatch):
    monkeypatch.setattr(io, "FileIO", Away(number, 2))
    assert tars.read_extent(file, tars.Extent(2, 3)) == b"234"


def test_a_disk_that_stays_away_is_an_outage_and_a_missing_file_a_mistake(file, monkeypatch):
    monkeypatch.setenv(outages.SECONDS_VARIABLE, "0")
    for number, kind in ((errno.EIO, outages.OutageError), (errno.ENOENT, ConfigError)):
        monkeypatch.setattr(io, "FileIO", Away(number, 9))
        with pytest.raises(kind, match=f"^{file}: "):
            tars.read_extent(file, tars.Extent(2, 3))


@pytest.mark.parametrize("size", [3, 2**62])  # no machine has room for the second
def test_a_file_that_was_cut_is_an_error(size, file):
    with pytest.raises(ConfigError, match="shorter than its index says"):
        tars.read_extent(file, tars.Extent(8, size))
