"""Videos that are prepared for fast decoding."""

import pytest

from launchers import cli
from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.tars import is_intact, stored_digest
from pvvae.data.video.video import read_video, write_video
from pvvae.errors import ConfigError
from tests.launchers.squares import moving_squares


@pytest.fixture
def source(tmp_path):
    write_video(tmp_path / "a.mp4", moving_squares(17, 32, 32), fps=25)
    return tmp_path / "a.mp4"


def test_a_new_video_is_fast_to_decode_and_every_damaged_byte_shows(source, tmp_path):
    pack(source, tmp_path / "out", short_side=32, store="video")
    data = ShardIndex.open(tmp_path / "out").read(0)
    assert b" cabac=0 " in data and len(read_video(data)) == 17
    assert is_intact(data, b"no digest is computed")
    digest = stored_digest(data).encode()
    for i in range(len(data)):
        assert not is_intact(data[:i] + bytes([data[i] ^ 1]) + data[i + 1 :], digest)


def test_a_folder_keeps_the_encoding_that_it_began_with(source, tmp_path):
    out = tmp_path / "out"
    words = ["data", "pack", str(source), str(out), "--store", "video", "--short-side", "32"]
    assert cli.main([*words, "--no-fast-decode"]) == 0
    before = (out / "00000.tar").read_bytes()
    (out / "00000.tar").unlink()
    assert cli.main(words) == 0
    assert b" cabac=1 " in before and (out / "00000.tar").read_bytes() == before
    with pytest.raises(ConfigError, match=r"another pack \(fast_decode"):
        pack(source, out, short_side=32, store="video", fast_decode=True)
