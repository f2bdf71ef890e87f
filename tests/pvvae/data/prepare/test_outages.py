"""A disk's passing fault costs a preparation no video."""

import errno

import av
import pytest

from pvvae import outages
from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from pvvae.outages import OutageError
from tests.support.network_disk import Outages


def packed(videos, out):
    pack(videos, out, short_side=32, processes=0)
    index = ShardIndex.open(out)
    return [index.read(i) for i in range(len(index))], index.rejects


@pytest.mark.parametrize("opening", [0, 1])  # for the headers, and for the frames
def test_a_fault_that_ffmpeg_reports_as_damage_leaves_no_video_out(
    opening, dataset, tmp_path, monkeypatch
):
    whole, opened, seen = packed(dataset, tmp_path / "whole"), av.open, []

    def failing(file, *arguments, **more):
        seen.append(file)
        if isinstance(file, str) and seen.count(file) == opening + 1:
            av.error.err_check(-errno.EIO)
        return opened(file, *arguments, **more)

    monkeypatch.setattr(av, "open", failing)
    assert packed(dataset, tmp_path / "out") == whole
    assert max(map(seen.count, seen)) > opening + 1


def test_a_lasting_outage_rejects_no_video_and_the_same_call_continues(
    dataset, tmp_path, monkeypatch
):
    whole, disk = packed(dataset, tmp_path / "whole"), Outages(monkeypatch)
    disk.first(3, lambda call, path: call in ("open", "fsync") and path.endswith((".mp4", ".tar")))
    assert packed(dataset, tmp_path / "waited") == whole
    monkeypatch.setenv(outages.SECONDS_VARIABLE, "0")
    disk.met.clear()
    with pytest.raises(OutageError):
        packed(dataset, tmp_path / "out")
    disk.fails = lambda call, path: False
    assert packed(dataset, tmp_path / "out") == whole
