import errno
import io

import pytest

from pvvae import addresses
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
    monkeypatch.setattr(addresses, "PAUSES", (0.0, 0.0))
    (tmp_path / "x").write_bytes(b"0123456789")
    return tmp_path / "x"


@pytest.mark.parametrize("number", [errno.ESTALE, errno.ESHUTDOWN])
def test_a_disk_that_comes_back_is_waited_for(number, file, monkeypatch):
    monkeypatch.setattr(io, "FileIO", Away(number, 2))
    assert tars.read_extent(file, tars.Extent(2, 3)) == b"234"


def test_a_disk_that_stays_away_and_a_file_that_is_gone_are_errors(file, monkeypatch):
    for away, left in ((Away(errno.EIO, 9), 6), (Away(errno.ENOENT, 9), 8)):
        monkeypatch.setattr(io, "FileIO", away)
        with pytest.raises(ConfigError, match=f"^{file}: cannot be read: away$"):
            tars.read_extent(file, tars.Extent(2, 3))
        assert away.left == left


@pytest.mark.parametrize("size", [3, 2**62])  # no machine has room for the second
def test_a_file_that_was_cut_is_an_error(size, file):
    with pytest.raises(ConfigError, match="shorter than its index says"):
        tars.read_extent(file, tars.Extent(8, size))
