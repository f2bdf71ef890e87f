"""What an index notes of stored bytes: it finds damage, and an index may lack it."""

import hashlib
from pathlib import Path

import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.shards import samples
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError
from pvvae.run.data_seen import index_digest
from tests.support.web_server import url


@pytest.fixture(params=[2**16, 1], ids=["inline", "mapped"])
def files(request, make_video, tmp_path, monkeypatch) -> Path:
    """Two videos, kept as they are."""
    monkeypatch.setattr(samples, "INLINE", request.param)
    for name, frames in (("a", 18), ("b", 20)):
        make_video(tmp_path / f"videos/{name}.mp4", frames=frames)
    pack(tmp_path / "videos", tmp_path / "out", short_side=32, store="file")
    return tmp_path / "out"


def flip(folder: Path, i: int) -> None:
    """Change one bit in the middle of a sample."""
    index = ShardIndex.open(folder)
    sample = index.sample(i)
    path = folder / index.shards[sample.shard].name
    data = bytearray(path.read_bytes())
    data[sample.offset + sample.size // 2] ^= 1
    path.write_bytes(data)


def test_a_video_with_a_flipped_bit_is_refused_and_the_others_are_read(files):
    flip(files, 1)
    index = ShardIndex.open(files)
    whole = (files.parent / "videos/a.mp4").read_bytes()
    assert index.read(0) == whole
    assert index.sample(0).digest == hashlib.sha256(whole).hexdigest()[:16]
    with pytest.raises(ConfigError, match=r"^\S+\.tar: \S+ damaged since it was packed [^\n]+$"):
        index.read(1)


def test_an_array_with_a_flipped_bit_is_refused_and_the_others_are_read(make_video, tmp_path):
    make_video(tmp_path / "videos/a.mp4", frames=34)
    pack(tmp_path / "videos", tmp_path / "out", short_side=32, store="frames")
    index = ShardIndex.open(tmp_path / "out")
    whole = index.read(0)
    flip(tmp_path / "out", 1)
    assert index.read(0) == whole
    with pytest.raises(ConfigError, match="damaged since it was packed"):
        index.read(1)


def test_a_flipped_bit_is_found_at_an_address_too(files, server):
    flip(files, 1)
    server.folder = files
    there = ShardIndex.open(url(server))
    assert there.read(0) == (files.parent / "videos/a.mp4").read_bytes()
    with pytest.raises(ConfigError, match="damaged since it was packed"):
        there.read(1)


def test_an_index_without_digests_is_of_the_same_clips(files):
    path = files / "index.json"
    seen, lines = index_digest(files), path.read_text().splitlines(keepends=True)
    later = ('"details"', '"format_version"', '"pvvae_version"')
    path.write_text("".join(line for line in lines if not line.startswith(later)))
    assert index_digest(files) == seen == hashlib.sha256(path.read_bytes()).hexdigest()
    flip(files, 1)
    index = ShardIndex.open(files)
    assert [index.sample(i).digest for i in range(2)] == ["", ""]
    assert len(index.read(1)) == index.sample(1).size


def test_a_large_folder_may_be_copied_without_its_digests(files, server):
    (files / "index.details").unlink(missing_ok=True)
    server.folder = files
    for place in (files, url(server)):
        assert ShardIndex.open(place).column("frames").tolist() == [18, 20]
