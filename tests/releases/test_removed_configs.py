"""What a release stored opens although the configs that it names have been removed since."""

import json
import shutil
from pathlib import Path

import pytest

from launchers import cli
from pvvae import runs
from tests.releases.logs import assert_same_training
from tests.releases.record import HERE, unpack

pytestmark = pytest.mark.parametrize("release", ["59bf6b93"], indirect=True)
RUN, STUDY = "configs/own/cpu.yaml", "configs/studies/full/scaling.yaml"


@pytest.fixture(autouse=True)
def _from_removed_configs(release):
    """The release's project, as if removed configs had made it."""
    for path in Path().glob("*.yaml"):
        path.unlink()
    for path in (*Path("runs").glob("*/provenance.json"), *Path("runs").glob("*/origins.yaml")):
        text = path.read_text().replace("configs/tiny/vit/backbone.yaml", RUN)
        path.write_text(text.replace(" vit.yaml", f" {RUN}"))
    record = Path("study/study.json")
    record.write_text(record.read_text().replace("study study.yaml", f"study {STUDY}"))
    assert RUN in Path("runs/vit/provenance.json").read_text() and STUDY in record.read_text()


def test_runs_and_studies_are_listed_reported_and_loaded(capsys):
    assert cli.main(["status", "runs"]) == 0 and "vit" in capsys.readouterr().out
    assert cli.main(["status", "study"]) == 0
    assert cli.main(["report", "runs", "--out", "page"]) == 0
    assert "vit" in Path("page/index.html").read_text()
    assert len(runs.load("runs")) == 5 and len(runs.load("study")) > 0


def test_a_run_continues_from_its_own_config(capsys):
    assert cli.main(["train", RUN]) == 2
    (said,) = capsys.readouterr().err.splitlines()
    assert "CHANGELOG.md" in said and "pvvae train RUN/config.yaml" in said
    assert cli.main(["train", "runs/vit/config.yaml"]) == 0
    assert_same_training(Path("runs/vit/metrics.jsonl"), Path("expected/vit.jsonl"))


def test_a_study_shows_its_stored_report(capsys):
    before = {path: path.stat().st_mtime_ns for path in Path("study").rglob("*")}
    assert cli.main(["study", "study", "--report"]) == 0
    said = capsys.readouterr()
    assert Path("study/study.md").read_text() in said.out and STUDY in said.err
    assert {path: path.stat().st_mtime_ns for path in Path("study").rglob("*")} == before


def test_a_study_goes_on_with_a_copy_of_its_file(tmp_path):
    unpack(HERE / "59bf6b93.tar.xz", tmp_path / "release")
    for path in Path("release").glob("*.yaml"):
        shutil.copy(path, path.name)
    Path(STUDY).parent.mkdir(parents=True)
    Path("study.yaml").rename(STUDY)
    before = json.loads(Path("study/study.json").read_text())["runs"]
    assert cli.main(["study", "study", "--report"]) == 0
    after = json.loads(Path("study/study.json").read_text())["runs"]
    assert len(after) == len(before) > 0 and Path("study/index.html").is_file()
