"""Studies and reports on disks that are shared, linked and purged."""

import json

from launchers import cli
from launchers.studies.attempt import MISTAKE, marked
from pvvae import files
from pvvae.report.runs.page import report_page
from pvvae.report.runs.run_records import find_groups
from pvvae.study.outcomes import is_complete
from tests.pvvae.report.conftest import write_run
from tests.releases.outcomes import unpack_outcomes
from tests.support.tiny import study_file


def test_a_command_that_lost_a_file_is_complete_only_once_that_is_back(tmp_path):
    shard = tmp_path / "train/00000.tar"
    files.write_text(shard, "clips")
    assert marked(tmp_path) == (0, "") and is_complete(tmp_path, command=True)
    shard.unlink()
    status, why = marked(tmp_path)
    assert status == MISTAKE and why.startswith(f"{shard}: is gone")
    assert not is_complete(tmp_path, command=True)
    files.write_text(shard, "clips")
    assert marked(tmp_path) == (0, "") and is_complete(tmp_path, command=True)


def test_the_page_of_a_study_that_cannot_be_written_goes_elsewhere(tmp_path, monkeypatch, capsys):
    theirs = unpack_outcomes(tmp_path, "table6") / "table6"
    before = {path: path.stat().st_mtime_ns for path in theirs.rglob("*")}
    monkeypatch.setattr(files, "can_write", lambda folder: folder != theirs)
    words = ["study", str(study_file("tiny/table6.yaml")), f"folder={theirs}", "--report"]
    assert cli.main(words) == 2
    assert "name a folder for the page with --out" in capsys.readouterr().err
    assert cli.main([*words, "--out", str(tmp_path / "mine")]) == 0
    assert len(json.loads((tmp_path / "mine/study.json").read_text())["runs"]) == 4
    assert {path: path.stat().st_mtime_ns for path in theirs.rglob("*")} == before


def test_a_report_follows_links_and_names_a_lost_file(tmp_path):
    write_run(tmp_path / "scratch/job17/samples", "generate")
    files.write_json(tmp_path / "scratch/job17/samples/finished.json", {"clips": 3})
    (tmp_path / "runs").mkdir()
    (tmp_path / "runs/cnn").symlink_to(tmp_path / "scratch/job17")
    assert [group.name for group in find_groups(tmp_path / "runs")] == ["cnn"]
    (tmp_path / "scratch/job17/samples/clips/000001.npy").unlink()
    assert "has lost clips/000001.npy" in report_page(tmp_path / "runs")
