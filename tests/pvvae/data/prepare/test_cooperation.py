"""Calls that share the work read each file's header once between them."""

from pathlib import Path

import pytest

from pvvae.data.prepare import headers
from pvvae.data.prepare.pack import pack

SMALL = {"short_side": 32, "shards": 2, "clips_per_shard": 2, "store": "file", "check": "headers"}


@pytest.fixture
def read(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Names of the sources whose headers were read, one at a time."""
    names: list[str] = []
    real = headers.content_key
    monkeypatch.setattr(headers, "AT_ONCE", 1)
    monkeypatch.setattr(
        headers, "content_key", lambda source: names.append(source.name) or real(source)
    )
    return names


def test_what_one_call_has_read_is_not_read_by_another(dataset: Path, tmp_path: Path, read) -> None:
    pack(dataset, tmp_path / "whole", **SMALL)
    read.clear()
    assert pack(dataset, tmp_path / "out", **SMALL, part=(2, 3)).folders == ()
    assert read == ["cats/b.mp4", "dogs/c.mp4", "dogs/d.mp4", "cats/a.mp4"]  # its own first
    read.clear()
    (dataset / "dogs" / "c.mp4").touch()
    assert pack(dataset, tmp_path / "out", **SMALL, part=(3, 3)).folders == ()
    assert read == ["dogs/c.mp4"]  # which may be another file now
    pack(dataset, tmp_path / "out", **SMALL, part=(1, 3))
    assert read == ["dogs/c.mp4"]
    assert (tmp_path / "out" / "index.json").read_bytes() == (
        tmp_path / "whole" / "index.json"
    ).read_bytes()
    assert sorted(path.name for path in tmp_path.iterdir()) == ["out", "videos", "whole"]
