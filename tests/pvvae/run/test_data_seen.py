"""A run goes on with the clips that it began with, or says which others it would take."""

import json
from dataclasses import dataclass
from pathlib import Path

import pytest

from pvvae.errors import ConfigError
from pvvae.run.data_seen import data_named, index_digest
from pvvae.run.resume import other_data
from pvvae.run.run import Run, RunConfig
from tests.support.web_server import url


@pytest.fixture
def run(tmp_path: Path) -> Path:
    """A run that has noted its shards, which lie beside it."""
    (tmp_path / "shards").mkdir()
    (tmp_path / "shards" / "index.json").write_text("first")
    digest = index_digest(tmp_path / "shards")
    (tmp_path / "run").mkdir()
    (tmp_path / "run" / "data_seen.json").write_text(json.dumps({"data.train": digest}))
    return tmp_path / "run"


def config(run: Path, **more: str) -> dict[str, object]:
    return {"data": {"train": str(run.parent / "shards"), "held_out": None}, **more}


def test_the_same_shards_are_no_others(run):
    assert other_data(run, config(run)) == {}


def test_others_in_their_place_are_refused_and_can_be_accepted_by_their_digest(run):
    (run.parent / "shards" / "index.json").write_text("second")
    with pytest.raises(ConfigError, match=r"data\.train: .* holds other clips than this") as error:
        other_data(run, config(run))
    word = str(error.value).rpartition("accept_data=")[2]
    digest = index_digest(run.parent / "shards")
    assert other_data(run, config(run, accept_data=word)) == {"data.train": digest}
    (run.parent / "shards" / "index.json").write_text("third")
    with pytest.raises(ConfigError, match="accept_data="):
        other_data(run, config(run, accept_data=word))


def test_a_run_that_reads_latents_or_names_its_clips_at_the_top_notices_others_too(run):
    shards, latents = run.parent / "shards", run.parent / "latents"
    (latents / "train").mkdir(parents=True)
    (latents / "train/stats.json").write_text("first")
    for plain, what in (
        ({"latents": str(latents)}, "latents: .* holds other latents"),
        ({"train": str(shards)}, "train: .* holds other clips"),
        ({"held_out": str(shards)}, "held_out: .* holds other clips"),
    ):
        ((key, where),) = plain.items()
        seen = {key: index_digest(Path(where))}
        (run / "data_seen.json").write_text(json.dumps(seen))
        assert other_data(run, plain) == {}
        (run / "data_seen.json").write_text(json.dumps({key: "0" * 64}))
        with pytest.raises(ConfigError, match=what):
            other_data(run, plain)


def test_what_is_no_folder_under_such_a_key_is_no_data(run):
    plain = {"held_out": {"clips": 4}, "latents": {"train": str(run.parent / "shards")}}
    assert data_named(plain) == {"latents.train": str(run.parent / "shards")}


@dataclass(frozen=True, kw_only=True)
class Encoding(RunConfig):
    train: str


def test_other_clips_at_the_same_address_are_refused_too(shards, server, tmp_path):
    assert index_digest(url(server)) == index_digest(shards / "train")
    config = Encoding(run=str(tmp_path / "run"), train=url(server))
    run = Run(config, stage="extract_latents")
    run.log(1, "latents", {}, times={})
    run.close()
    server.folder = shards / "held_out"
    with pytest.raises(
        ConfigError, match=r"run: train: http://\S+ holds other clips than this run"
    ):
        Run(config, stage="extract_latents")
    server.folder = shards / "train"
    Run(config, stage="extract_latents").finish({})
    server.folder = tmp_path / "gone"
    assert Run(config, stage="extract_latents").finished


def test_a_run_goes_on_with_the_same_clips_at_an_address(shards, server, tmp_path):
    for where in (str(shards / "train"), url(server)):
        run = Run(Encoding(run=str(tmp_path / "run"), train=where), stage="extract_latents")
        run.log(1, "latents", {}, times={})
        run.close()
