"""Captions that a release stored in shards and latents open, and keep their digests."""

import json
import shutil
from pathlib import Path

import pytest

from launchers import cli
from pvvae.data.latents.captions import LatentCaptions, latent_captions, may_contradict_captions
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.shards.index import ShardIndex
from pvvae.latents import StoredLatents
from pvvae.run.data_seen import index_digest
from tests.releases.record import unpack
from tests.releases.record_captions import CAPTIONS, FOLDER, PACK

EXPECTED = [(text,) if text else () for text in CAPTIONS.values()]


@pytest.fixture(autouse=True, params=sorted(path.name for path in FOLDER.glob("*.tar.xz")))
def stored(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    unpack(FOLDER / request.param)


def test_shards_open_and_gain_captions_under_a_new_version(capsys):
    assert list(map(ShardIndex.open("data").captions, range(3))) == EXPECTED
    assert cli.main(PACK.split()) == 0 and "already packed" in capsys.readouterr().out
    before = index_digest("data")
    Path("videos/captions.csv").write_text("file,text\nblue,a\nblue,b")
    assert cli.main(PACK.split()) == 0 and index_digest("data") == before
    assert json.loads(Path("data/index.json").read_text())["format_version"] == 2
    assert latent_captions(LatentDataset(Path("runs/latents/train"))).captions(0) == ("a", "b")
    data = StoredLatents("runs/latents")
    assert {data[0]["caption"] for _ in range(40)} == {"a", "b"}


def test_latents_open_without_their_clips():
    shutil.rmtree("data")
    found = latent_captions(LatentDataset(Path("runs/latents/train")))
    assert list(map(found.captions, range(6))) == EXPECTED * 2
    data = StoredLatents("runs/latents")
    assert [item["caption"] for item in data] == ["".join(texts) for texts in EXPECTED * 2]
    assert found.digest == LatentCaptions.of(EXPECTED * 2).digest
    assert may_contradict_captions(Path("runs/latents"))  # they have no record of their mirroring
