"""A real server that stalls, cuts its answers and errs, and one of buckets (``make remote``)."""

import errno
import multiprocessing
import os
import shutil
import socket
from types import SimpleNamespace
from typing import ClassVar

import diskcache
import fsspec
import numpy as np
import psutil
import pytest
from fsspec import AbstractFileSystem

from pvvae import addresses
from pvvae.data.prepare.pack import pack
from pvvae.data.shards import remote, samples
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.remote import RemoteFolder
from pvvae.data.shards.tars import Extent
from pvvae.errors import ConfigError
from pvvae.outages import SECONDS_VARIABLE, OutageError
from tests.support.web_server import url


def test_clips_of_an_address_are_those_of_its_folder_in_spite_of_trouble(shards, server):
    here, there = ShardIndex.open(shards / "train"), ShardIndex.open(url(server))
    assert len(there) == len(here)
    server.trouble = ["stalls", "cuts", "errs"]
    for _ in range(2):  # asked for, then out of the cache
        for i in range(len(here)):
            assert np.array_equal(read_clip(there, i, frames=17), read_clip(here, i, frames=17))
        asked, server.folder = server.asked, shards / "nowhere"
    assert server.asked == asked


def test_the_samples_of_a_large_index_are_asked_for_once(dataset, server, tmp_path, monkeypatch):
    monkeypatch.setattr(samples, "INLINE", 2)
    pack(dataset, tmp_path / "many", short_side=32, shards=2)
    server.folder = tmp_path / "many"
    for asked in (3, 4, 5):  # the index each time, and the two files of it the first time
        there = ShardIndex.open(url(server))
        assert (len(there), server.asked) == (6, asked)
    pack(dataset, tmp_path / "other", short_side=32, frames=9)
    server.folder = tmp_path / "other"
    assert ShardIndex.open(url(server)).column("frames").tolist() == [9] * 10
    assert server.asked == 8
    assert there.column("frames").tolist() == [17] * 6
    server.folder = tmp_path / "many"
    ShardIndex.open(url(server))
    assert server.asked == 9


def test_samples_of_another_index_are_refused(dataset, server, tmp_path, monkeypatch):
    monkeypatch.setattr(samples, "INLINE", 2)
    pack(dataset, tmp_path / "many", short_side=32)
    server.folder = tmp_path / "many"
    (tmp_path / "many" / "index.samples").write_bytes(b"others")
    with pytest.raises(ConfigError, match=r"index.samples: does not match index.json"):
        ShardIndex.open(url(server))


def test_what_is_not_there_is_named_at_once(server):
    with pytest.raises(ConfigError, match=r"/index\.pvvae\.json: cannot be read: HTTP status 404"):
        ShardIndex.open(f"{url(server)}/none")
    assert server.asked == 2


def test_a_server_that_is_gone_is_an_error(server):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        gone = f"http://127.0.0.1:{taken.getsockname()[1]}"
        with pytest.raises(ConfigError, match=r"cannot be read: .*refused"):
            ShardIndex.open(gone)


def test_a_busy_server_is_waited_for_and_is_an_outage_if_it_stays_so(shards, server, monkeypatch):
    here, there = ShardIndex.open(shards / "train"), ShardIndex.open(url(server))
    server.trouble = ["errs"] * 30
    assert (there.read(0), server.trouble) == (here.read(0), [])
    monkeypatch.setenv(SECONDS_VARIABLE, "0")
    for read in (lambda: there.read(1), lambda: ShardIndex.open(url(server))):
        server.trouble = ["errs"]
        with pytest.raises(OutageError, match="HTTP status 503"):
            read()


def test_a_server_that_has_answered_before_and_is_gone_is_an_outage(server, monkeypatch):
    monkeypatch.setenv(SECONDS_VARIABLE, "0")
    ShardIndex.open(url(server))
    server.shutdown()
    server.socket.close()
    addresses._client.cache_clear()
    with pytest.raises(OutageError, match="refused"):
        ShardIndex.open(url(server))


CLIP = 2**16


@pytest.fixture
def clips(server, tmp_path):
    """The content of the server's x.tar, which is 60 clips long."""
    server.folder, content = tmp_path, np.random.default_rng(0).bytes(60 * CLIP)
    (tmp_path / "x.tar").write_bytes(content)
    yield content
    remote._clip_cache.cache_clear()


def clip(folder, number):
    return folder.read("x.tar", Extent(number * CLIP, CLIP))


def bytes_in(folder):
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


@pytest.mark.parametrize("is_given", [True, False])
def test_the_cache_keeps_its_bound_and_what_was_read_last(
    is_given, clips, server, tmp_path, monkeypatch
):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=39 * CLIP))
    folder = RemoteFolder(url(server), most=20 * CLIP if is_given else None)
    for i in range(60):
        assert clip(folder, i) == clips[i * CLIP : (i + 1) * CLIP]
        assert bytes_in(tmp_path / "cache") <= 20 * CLIP
    assert (clip(folder, 59), server.asked) == (clips[-CLIP:], 60)
    assert (clip(folder, 0), server.asked) == (clips[:CLIP], 61)


def test_a_full_cache_loses_no_clip_and_still_gives_what_it_has(clips, server, monkeypatch, capsys):
    def refuse(*_, key):
        raise OSError(errno.EDQUOT, "Disk quota exceeded")

    folder = RemoteFolder(url(server))
    clip(folder, 0)
    monkeypatch.setattr(diskcache.Disk, "store", refuse)
    assert b"".join(clip(folder, i) for i in range(4)) == clips[: 4 * CLIP]
    assert server.asked == 4
    (line,) = capsys.readouterr().err.splitlines()
    assert "Disk quota exceeded" in line and "PVVAE_CACHE" in line


class Planted:
    """Makes a folder when it is unpickled."""

    def __init__(self, path):
        self.path = path

    def __reduce__(self):
        return os.mkdir, (self.path,)


@pytest.mark.parametrize("damage", ["zeros", "pickle", "database"])
def test_a_damaged_cache_gives_no_wrong_clip_and_runs_no_code(damage, clips, server, tmp_path):
    folder = RemoteFolder(url(server))
    clip(folder, 0)
    remote._clip_cache.cache_clear()
    (place,) = (tmp_path / "cache").glob("pvvae-clips-*")
    if damage == "pickle":
        with diskcache.Cache(place) as stored:
            stored[next(iter(stored))] = Planted(tmp_path / "planted")
    else:
        next(place.rglob("*.val" if damage == "zeros" else "*.db")).write_bytes(bytes(CLIP))
    assert (clip(folder, 0), server.asked) == (clips[:CLIP], 2)
    assert not (tmp_path / "planted").exists()


@pytest.mark.parametrize("obstacle", [None, "fill the memory", "another user"])
def test_the_cache_is_a_private_folder_on_the_disk_for_temporary_files(
    obstacle, clips, server, tmp_path, monkeypatch, capsys
):
    monkeypatch.delenv("PVVAE_CACHE")
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    kind = "tmpfs" if obstacle == "fill the memory" else "ext4"
    mounts = [SimpleNamespace(fstype=kind, mountpoint=tmp_path, opts="rw")]
    monkeypatch.setattr(psutil, "disk_partitions", lambda all: mounts)
    user = os.getuid() + (obstacle == "another user")
    monkeypatch.setattr(os, "getuid", lambda: user)
    assert [clip(RemoteFolder(url(server)), 0) for _ in range(2)] == [clips[:CLIP]] * 2
    if obstacle:
        assert server.asked == 2 and obstacle in capsys.readouterr().err
    else:
        assert server.asked == 1
        assert (tmp_path / f"pvvae-clips-{user}").stat().st_mode & 0o777 == 0o700


def test_readers_fill_one_cache_at_once(clips, server, monkeypatch):
    monkeypatch.setattr(addresses, "SECONDS", 60.0)
    folder = RemoteFolder(url(server))
    clip(folder, 0)  # the readers inherit an open database

    def read(first):
        for i in range(first, 60, 3):
            clip(folder, i)

    readers = [
        multiprocessing.get_context("fork").Process(target=read, args=(i,)) for i in range(3)
    ]
    for reader in readers:
        reader.start()
    for reader in readers:
        reader.join()
    assert server.asked == 60
    assert (b"".join(clip(folder, i) for i in range(60)), server.asked) == (clips, 60)


def test_what_another_file_of_the_same_name_had_is_not_read(server, tmp_path):
    server.folder, folder = tmp_path, RemoteFolder(url(server))
    for content in ("old", "new"):
        (tmp_path / "0.tar").write_text(content)
        assert folder.read("0.tar", Extent(0, 3), sha256=content) == content.encode()


def test_an_index_of_others_beside_ours_is_passed_over(shards, server, tmp_path):
    server.folder = shutil.copytree(shards / "train", tmp_path / "theirs")
    (server.folder / "index.json").unlink()
    (server.folder / "sources.jsonl").unlink(missing_ok=True)
    here = ShardIndex.open(server.folder)
    (server.folder / "index.json").write_text('{"wids_version": 1}')
    assert len(ShardIndex.open(url(server))) == len(here) > 0


def test_an_address_of_a_kind_that_is_not_known_says_so(tmp_path):
    with pytest.raises(ConfigError, match="Protocol not known: nonsense"):
        RemoteFolder("nonsense://a", cache=tmp_path).read("b", Extent(0, 1))


def test_other_addresses_go_through_fsspec(tmp_path):
    (tmp_path / "x.tar").write_bytes(b"0123456789")
    folder = RemoteFolder(f"file://{tmp_path}", cache=tmp_path / "cache")
    assert folder.read("x.tar", Extent(2, 3)) == b"234"


class NoCredentialsError(Exception):
    """What botocore raises without an account: no OSError."""


class EndpointConnectionError(Exception):
    """What botocore raises without a network: no OSError either."""


class Failing(AbstractFileSystem):
    """A store whose client raises what ``errors`` says first."""

    protocol = "failing"
    errors: ClassVar[list[Exception]] = []

    def cat_file(self, path: str, start: int | None = None, end: int | None = None) -> bytes:
        if self.errors:
            raise self.errors.pop(0)
        return b"0123456789"[start:end]


def test_what_clients_of_stores_raise_is_trouble_like_any_other(monkeypatch, tmp_path):
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path))
    monkeypatch.setattr(addresses, "PAUSES", (0.0,))
    fsspec.register_implementation("failing", Failing, clobber=True)
    Failing.errors[:] = [EndpointConnectionError("gone")]
    assert addresses.read_address("failing://a/b", (2, 3)) == b"234"
    Failing.errors[:] = [NoCredentialsError("none"), NoCredentialsError("none")]
    with pytest.raises(ConfigError, match=r"b: cannot be read: NoCredentialsError: none$"):
        addresses.read_address("failing://a/b")
    assert len(Failing.errors) == 1  # not asked again


def test_a_server_is_not_asked_by_the_name_that_some_refuse(server):
    index = ShardIndex.open(url(server))
    assert len(index) > 0
    assert server.clients == {"pvvae"}


@pytest.fixture
def digits(server, tmp_path):
    """The address of a file of ten bytes, for a client that has not been made yet."""
    server.folder = tmp_path
    (tmp_path / "x.tar").write_bytes(b"0123456789")
    addresses._client.cache_clear()
    yield f"{url(server)}/x.tar"
    addresses._client.cache_clear()


def test_each_reader_keeps_one_connection_of_its_own(digits, server, monkeypatch):
    monkeypatch.setattr(addresses, "SECONDS", 60.0)

    def read():
        assert [addresses.read_address(digits, (i, 1)) for i in range(3)] == [b"0", b"1", b"2"]

    read()
    worker = multiprocessing.get_context("fork").Process(target=read)
    worker.start()
    worker.join()
    read()
    assert (worker.exitcode, server.asked, server.connections) == (0, 9, 2)


def test_a_range_follows_a_redirection_and_is_never_the_whole_file(digits, server):
    server.trouble = ["moves"]
    assert addresses.read_address(digits, (2, 3)) == b"234"
    server.trouble = ["gives all"] * 10
    with pytest.raises(ConfigError, match="does not give parts of files"):
        addresses.read_address(digits, (2, 10))


def test_the_proxy_of_the_environment_is_used(digits, server, monkeypatch):
    monkeypatch.setenv("http_proxy", url(server))
    monkeypatch.setenv("no_proxy", "10.0.0.0/8,.local,::1")
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        behind = f"http://127.0.0.1:{taken.getsockname()[1]}/x.tar"
        assert addresses.read_address(behind, (2, 3)) == b"234"


def test_a_malformed_address_or_proxy_gets_one_line(digits, monkeypatch):
    with pytest.raises(ConfigError, match=r"^http://127.0.0.1:port/x: Invalid port"):
        addresses.read_address("http://127.0.0.1:port/x")
    addresses._client.cache_clear()
    monkeypatch.setenv("http_proxy", "nonsense://127.0.0.1")
    with pytest.raises(ConfigError, match=r"proxy cannot be used .* correct https_proxy"):
        addresses.read_address(digits)


@pytest.mark.remote
def test_clips_of_a_bucket_are_those_of_the_folder_that_was_put_there(
    dataset, tmp_path, monkeypatch
):
    from moto.server import ThreadedMotoServer
    from s3fs import S3FileSystem

    pack(dataset, tmp_path / "out", short_side=32, shards=2)
    storage = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    storage.start()
    try:
        host, port = storage.get_host_and_port()
        settings = {
            "AWS_ENDPOINT_URL": f"http://{host}:{port}",
            "AWS_ACCESS_KEY_ID": "any",
            "AWS_SECRET_ACCESS_KEY": "any",
            "AWS_DEFAULT_REGION": "us-east-1",
            "PVVAE_CACHE": str(tmp_path / "cache"),
        }
        for name, value in settings.items():
            monkeypatch.setenv(name, value)
        bucket = S3FileSystem()
        bucket.mkdir("bucket")
        bucket.put(str(tmp_path / "out"), "bucket/clips", recursive=True)
        here, there = ShardIndex.open(tmp_path / "out"), ShardIndex.open("s3://bucket/clips")
        assert len(there) == len(here) == 6
        for i in range(len(here)):
            assert np.array_equal(read_clip(there, i, frames=17), read_clip(here, i, frames=17))
        with pytest.raises(ConfigError, match=r"s3://bucket/none/\S+: cannot be read"):
            ShardIndex.open("s3://bucket/none")
    finally:
        storage.stop()
