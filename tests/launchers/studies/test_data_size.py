"""The study of what twice the videos would gain, on videos and on a pipeline's folder."""

import shutil
from pathlib import Path

import pytest
import yaml

from launchers import cli
from launchers.recipe.sizes import LADDER
from launchers.studies.request import read
from pvvae.errors import ConfigError
from pvvae.study.outcomes import read_outcomes
from stages import program
from tests.launchers.studies.in_process import run_in_this_process
from tests.launchers.studies.shipped import cells
from tests.launchers.studies.waves import write_waves
from tests.support.tiny import CONFIGS

STUDY = CONFIGS / "studies/data_size.yaml"


def ask(*words):
    return read(STUDY, words, seeds=None, only=None)


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def pipeline(config, group):
    """Two stages of the toy VAE, on 16 videos."""
    assert cli.main(["data", "shapes", "--out", "clips/train", "--clips", "16"]) == 0
    plain = yaml.safe_load(config.read_text()) | {"steps": 1}
    for stage, frames, init in (("image_pretrain", 1, None), ("predictive", 5, "p/image_pretrain")):
        shape = {"frames": frames, "height": 32, "width": 32}
        plain["data"] |= {"train": "clips/train", "buckets": [shape | {"batch": 1}]}
        own = {"stage": stage, "run": f"p/{stage}", "init": init, "held_out": shape | {"clips": 1}}
        config.write_text(yaml.safe_dump(plain | own))
        start, loaded = program.load(config, [])
        start(loaded)


def test_a_pipeline_gives_its_settings_and_its_runs(pipeline):
    asked = ask(str(Path("p").absolute()))
    assert asked.folder == Path("runs/studies/data_size/from_p") and len(asked.whole.tasks) == 28
    least, *_, whole = (cell.runs for cell in cells(asked).values())
    assert [str(run.folder) for run in whole.values()] == ["p/image_pretrain", "p/predictive"]
    for stage in whole:
        assert least[stage].plain["data"] == whole[stage].plain["data"] | {"train": "$subset"}
    longer = cells(ask("pipeline=p", "predictive.steps=3"))["VAE, all"].runs
    assert [run.folder.parts[0] for run in longer.values()] == ["p", "runs"]
    shutil.rmtree("clips")
    for words, line in {
        "p size=tiny": "size: comes from p",
        "p include=latte": "0 runs of stage extract_latents",
        "pipeline=q": "no such folder",
        "p": "clips/train, are not here",
    }.items():
        with pytest.raises(ConfigError, match=line):
            ask(*words.split())


def test_too_few_videos_get_one_line():
    write_waves("few", count=4, side=64)
    with pytest.raises(ConfigError, match="about 3 are for training, but a share of 1/16 needs 16"):
        ask("videos=few", "size=tiny")


def test_given_images_are_not_divided():
    rows = cells(ask("videos=videos", "images=photos", "size=tiny")).values()
    (train,) = {row.runs["images"].plain["data"]["train"] for row in rows}
    assert "photos" in train


@pytest.mark.matrix
@pytest.mark.parametrize("size", [*LADDER, "mini"])
@pytest.mark.parametrize("backbone", ["cnn", "vit"])
def test_it_expands_with_latte_at_every_size(size, backbone):
    runs = cells(ask(f"size={size}", f"backbone={backbone}", "include=latte"))["VAE, 1/2"].runs
    assert runs["vae"].plain["backbone"]["name"] == backbone
    assert runs["latents"].plain["train"] == "$subset"


@pytest.mark.matrix
def test_it_prints_its_answer_and_stays_finished_on_a_freed_disk(pipeline, monkeypatch, capsys):
    run_in_this_process(monkeypatch)
    words, folder = ["study", str(STUDY), "p", "seeds=[0]"], Path("runs/studies/data_size/from_p")
    assert cli.main(words) == 0
    assert "source video" in capsys.readouterr().out.rpartition("index.html")[2]
    outcomes = read_outcomes(folder)
    assert sorted(one.data["videos"] for one in outcomes) == [1, 2, 4, 8, 16]
    for one in ("p", str(folder)):
        assert cli.main(["status", one, "--unneeded", "--delete"]) == 0
        assert "Freed" in capsys.readouterr().out
    assert cli.main(words) == 0 and "nothing left to run" in capsys.readouterr().out
    assert read_outcomes(folder) == outcomes
