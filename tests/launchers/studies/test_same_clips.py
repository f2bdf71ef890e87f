"""All seeds of a study are scored on the same clips, unless it has begun otherwise."""

from pathlib import Path

import pytest
import yaml

from launchers.studies.request import read
from pvvae.evaluate.stage import SeededClips
from pvvae.study.outcomes import Outcome, write_outcome
from pvvae.study.runs.gathering import stale_cells
from pvvae.study.spec import expansion
from stages import program
from tests.launchers.studies.waves import write_waves
from tests.support.tiny import CONFIGS

BACKBONES = ("videos=toy:balls", "size=mini", "sweep=false", "networks=[vit]", "folder=study")


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def ask(file, *words, seeds=(0, 1, 2)):
    return read(CONFIGS / "studies" / file, words, seeds=seeds, only=None)


def configs(asked, stage):
    commands = (asked.command(cell.runs[stage]) for cell in asked.whole.cells)
    return [program.load(one.config, one.overrides)[1] for one in commands]


def test_every_stage_that_draws_scored_clips_is_known_to_studies():
    for path in (CONFIGS.parent / "stages").rglob("[!_]*.py"):
        name = ".".join(path.relative_to(CONFIGS.parent).with_suffix("").parts)
        config = getattr(pytest.importorskip(name), "Config", object)
        assert issubclass(config, SeededClips) == (path.stem in expansion.DRAWING), name


def test_all_seeds_draw_the_same_clips_and_keep_their_other_draws():
    write_waves("videos", count=12, side=32)
    words = ("videos=videos", "size=mini", "sweep=false", "networks=[vit]", "include=latte")
    asked = ask("backbones.yaml", *words, "latte.early.random_start=true")
    for stage in ("rebuilt", "generated"):
        found = configs(asked, stage)
        assert [(one.seed, one.seed_of_clips) for one in found] == [(0, 0), (1, 0), (2, 0)]
    assert [one.early.clip_seed for one in configs(asked, "latte")] == [None, 0, 0]
    scoring = configs(asked, "rebuilt")
    drawn = [one.draw("videos", frames=9).chosen for one in scoring]
    assert drawn[0] == drawn[1] == drawn[2]


@pytest.mark.parametrize("kept", ["run", "outcome"])
def test_a_study_whose_seeds_began_to_draw_their_own_clips_keeps_its_hashes(kept, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(expansion, "DRAWING", ())
        before = ask("backbones.yaml", *BACKBONES).whole
    assert ask("backbones.yaml", *BACKBONES).whole.tasks.keys() != before.tasks.keys()
    cell = before.cells[1]
    if kept == "run":
        cell.runs["rebuilt"].folder.mkdir(parents=True)
    else:
        runs = {stage: str(task.folder) for stage, task in cell.runs.items()}
        write_outcome(Path("study"), Outcome(arm=cell.arm, seed=1, values={"psnr": 9}, runs=runs))
    asked = ask("backbones.yaml", *BACKBONES)
    assert asked.whole.tasks.keys() == before.tasks.keys()
    assert stale_cells(asked.study, asked.whole.cells) == {}


def test_seeds_that_only_draw_clips_for_given_models_still_do():
    plain = {
        "title": "Given",
        "folder": "study",
        "stages": {"scenes": {"config": str(CONFIGS / "shared/evaluate_scenes.yaml")}},
        "factors": {"model": {name: {"scenes": {"vae": f"box:{name}"}} for name in ("vit", "cnn")}},
        "measures": {"psnr": {"stage": "scenes", "value": "psnr"}},
    }
    Path("given.yaml").write_text(yaml.safe_dump(plain))
    asked = ask(Path("given.yaml").absolute(), seeds=(4, 5))
    assert [one.seed_of_clips for one in configs(asked, "scenes")] == [4, 4, 5, 5]
