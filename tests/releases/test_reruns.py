"""What 0.6.0 first stored keeps its meaning, and its runs and data keep their pixels."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

from arch import registry
from launchers import cli
from pvvae.data.shards.index import ShardIndex
from pvvae.pretrained.runs import trained_sizes
from pvvae.report.runs.page import report_page
from pvvae.run.declarations import interface_of
from pvvae.run.interface import TRAIN
from stages import program
from tests.launchers.pipelines.pipelines import run_stages_here
from tests.releases.logs import assert_same_training
from tests.releases.record import interrupt, unpack
from tests.releases.record_reruns import FIRST, FOLDER, LAST, PACK, PLUGIN, RECORDED

RUN = Path("runs/vae")


@pytest.fixture(params=RECORDED, autouse=True)
def started(request, group, tmp_path, monkeypatch):
    unpack(FOLDER / f"{request.param}.tar.xz", tmp_path)
    for path in tmp_path.rglob("config.yaml"):  # they name the plugin by its full path
        path.write_text(path.read_text().replace("/project/", f"{tmp_path}/"))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(registry, "_members", {family: {} for family in registry._members})
    return run_stages_here(monkeypatch)


def load(*words):
    return program.load(Path("vae.yaml"), words)


def has_the_releases_pixels(config):
    return np.array_equal(config.open_data().train.batch(0, 0).x.cpu(), np.load("batch.npy"))


def test_a_stored_declaration_is_read_without_its_stage():
    vae, scores = (interface_of({"stage": "gone"}, run) for run in (RUN, Path("scores")))
    assert vae.trains and vae.inputs["data.train"] == TRAIN
    assert not scores.trains and scores.inputs["vae"].holds == "weights"


def test_only_an_edit_of_its_plugin_outdates_a_run(started, capsys):
    assert cli.main(LAST.split()) == 0
    Path("last_group.py").write_text(PLUGIN.replace("dropped=1", "dropped=2"))
    assert cli.main(LAST.split()) == 2
    assert "last_group.py" in "".join(capsys.readouterr()) and started == []


def test_a_replaced_run_comes_back_with_its_settings(started):
    log = Path("runs/.replaced/vae-2/metrics.jsonl").read_text()
    assert cli.main([*FIRST.split(), "--rerun"]) == 0
    assert started == [] and (RUN / "metrics.jsonl").read_text() == log


def test_a_retrained_run_does_not_come_back(started):
    shutil.rmtree("runs/.replaced/vae-2")
    assert cli.main([*FIRST.split(), "--rerun"]) == 0
    assert started == ["vae"] and Path("runs/.replaced/vae-1/finished.json").is_file()


def test_trained_sizes_and_artefacts_are_read():
    assert trained_sizes(RUN) == trained_sizes(Path("export")) == ((16, 16),)
    (grid, *_) = json.loads(Path("scores/results.json").read_text())["artefacts"]["findings"]
    page = report_page(Path("scores"))
    assert "repeats every 4 pixels" in page and grid["picture"]["png"] in page


def test_a_begun_run_keeps_its_pixels(started):
    expected = Path(shutil.copy(RUN / "metrics.jsonl", "expected.jsonl"))
    interrupt(RUN)
    assert has_the_releases_pixels(load()[1])
    assert cli.main(LAST.split()) == 0 and started == ["vae"]
    assert_same_training(RUN / "metrics.jsonl", expected)
    assert has_the_releases_pixels(load()[1])


@pytest.mark.parametrize("is_new", [False, True])
def test_a_branch_has_the_pixels_of_its_trunk_even_when_that_is_gone(is_new):
    if is_new:
        shutil.rmtree(RUN)
        assert cli.main(LAST.split()) == 0
    train, config = load("run=longer", f"branch={RUN}", "steps=5")
    train(config)
    shutil.rmtree(RUN)
    assert has_the_releases_pixels(config) != is_new


def test_a_new_run_gets_the_releases_pixels_with_pillow():
    assert not has_the_releases_pixels(load("run=new")[1])
    assert has_the_releases_pixels(load("run=new", "data.resize=pillow")[1])


@pytest.mark.parametrize("lost", ["00000.tar", "index.json", "*"])
def test_prepared_videos_are_repaired_in_their_own_encoding(lost):
    index = Path("data/train/index.json")
    settings = json.loads(index.read_text())["settings"]
    for path in index.parent.glob(lost):
        path.unlink()
    assert cli.main(PACK.split()) == 0
    assert json.loads(index.read_text())["settings"] == settings
    assert b" cabac=1 " in ShardIndex.open(index.parent).read(0)
