"""Trained models in `networks=`, which are scored beside the rows and never trained."""

import json
import shutil
from pathlib import Path

import pytest

from launchers import cli
from launchers.studies.request import read
from launchers.studies.resolver import CellSets
from launchers.studies.show import plan_lines
from pvvae.errors import ConfigError
from pvvae.pretrained.box import SHIPPED
from pvvae.study.outcomes import arm_name, is_reference, read_outcomes
from tests.launchers.studies.in_process import run_in_this_process
from tests.launchers.studies.own_network import SHORT, STUDY
from tests.launchers.studies.waves import write_waves
from tests.pvvae.metrics.small_i3d import small_i3d


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(CellSets, "_flops", lambda *_: 1e12)


def ask(networks, *words):
    words = ["videos=toy:balls", "size=mini", "sweep=false", f"networks=[{networks}]", *words]
    return read(STUDY, words, seeds=[0, 1], only=None)


def test_a_peer_a_bundled_model_and_an_export_each_add_one_evaluation():
    shutil.copytree(SHIPPED / "vit", "exports/tuned")
    alone, asked = ask("vit"), ask("wan2.2, vit, box:cnn, exports/tuned")
    assert list(asked.study.references) == ["wan2.2", "box:cnn", "tuned"]
    assert asked.study.arms == alone.study.arms and asked.folder == alone.folder
    added = [task for key, task in asked.whole.tasks.items() if key not in alone.whole.tasks]
    assert [(task.stage, task.seed) for task in added] == [("rebuilt", None)] * 3
    assert len(asked.whole.tasks) == len(alone.whole.tasks) + 3
    assert sum("vae=wan2.2" in line for line in plan_lines(asked, commands=True)) == 1


def test_a_reference_is_scored_once_beside_curves_and_is_refused_without_an_evaluation():
    asked = ask("vit, box:vit", "subsets=[8, 32, 128]")
    assert [arm_name(cell.arm) for cell in asked.whole.cells].count("box:vit") == 2
    assert sum(task.sets.get("vae") == "box:vit" for task in asked.whole.tasks.values()) == 1
    assert any("box:vit" in line for line in plan_lines(asked, commands=True))
    words = ["videos=toy:balls", "size=mini", "networks=[vit, box:vit]", "sweep=false"]
    with pytest.raises(ConfigError, match="box:vit: this study has no evaluation"):
        read(STUDY.with_name("data_size.yaml"), words, seeds=[0], only=None)


@pytest.mark.parametrize(
    ("networks", "line"),
    [
        ("box:vit, wan2.2", "all entries are trained models; add a network to train"),
        ("vit, box:vit, box:vit", "two trained models would have one name"),
        ("vit, box:nothing", "networks: .*box:nothing"),
        ("vit, empty", "networks: .*empty"),
    ],
)
def test_a_mistake_is_refused_before_anything_trains(networks, line):
    Path("empty").mkdir()
    with pytest.raises(ConfigError, match=line):
        ask(networks)


@pytest.mark.usefixtures("group")
def test_a_reference_and_all_seeds_are_scored_on_the_same_clips_and_shown(monkeypatch):
    run_in_this_process(monkeypatch)
    write_waves("DIR", count=24, side=64)
    words = ["study", str(STUDY), "videos=DIR", "networks=[vit, box:vit]", "sweep=false", *SHORT]
    words += ["folder=study", "stages.images=null", "seeds=[1, 2]", "shown=1", "size=mini"]
    words = [word for word in words if not word.startswith(("images.", "size=tiny"))]
    with small_i3d():
        assert cli.main(words) == 0
    outcomes = read_outcomes(Path("study"))
    assert len({one.clip_set for one in outcomes}) == 1 and outcomes[0].clip_set.startswith("2 ")
    for one in outcomes:
        assert ("vae" in one.runs) != is_reference(one.arm) and one.costs["clip_flops"] > 0
        assert len([*Path(one.runs["rebuilt"]).glob("hard_clips/*_reconstruction.npy")]) == 1
    assert {arm_name(one.arm) for one in outcomes} == {"vit", "box:vit"}
    page = Path("study/study.md").read_text()
    assert page.index("References, which") < page.index("| *box:vit* |") < page.index("| *PCA* |")
    assert "plots/reconstructions.svg" in page and "on images" not in page
    assert "vit loses to a PCA" in json.loads(Path("study/study.json").read_text())["opening"][0]
