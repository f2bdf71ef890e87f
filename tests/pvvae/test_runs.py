import subprocess
import sys
from pathlib import Path

import polars
import pytest

from pvvae import runs as tables
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.folder import read_metrics
from pvvae.study.outcomes import Outcome, write_outcome
from pvvae.study.runs.journal import Journal
from pvvae.study.spec.variations import SWEEP
from tests.pvvae.report.conftest import write_run, write_runs


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    """Two backbones with every stage finished; not to be changed."""
    return write_runs(tmp_path_factory.mktemp("made") / "toy")


def test_every_run_is_a_row_with_its_last_values_results_and_config(runs):
    frame = tables.load(runs)
    assert frame.height == 16
    assert set(frame["state"]) == {"finished"}
    (trained,) = frame.filter(run="cnn/predictive").iter_rows(named=True)
    assert trained["stage"] == "predictive"
    assert (trained["step"], trained["config.steps"]) == (40, 40)
    assert trained["config.data.train"] == "data/toy/train"
    assert trained["held_out.psnr"] == 24.0
    assert trained["results.psnr"] is None
    (measured,) = frame.filter(run="vit/evaluate_reconstruction").iter_rows(named=True)
    psnr = 22.5 / 1.2
    assert measured["results.psnr"] == psnr
    assert measured["results.psnr.low"] == pytest.approx(0.99 * psnr)


def test_every_logged_line_is_a_row(runs):
    frame = tables.load_metrics(runs).filter(run="cnn/predictive", kind="train")
    lines = read_metrics(runs / "cnn/predictive", "train")
    assert frame["step"].to_list() == [10, 20, 30, 40]
    assert frame["mse"].to_list() == [line["mse"] for line in lines]
    assert frame["times.seconds_per_step"].to_list() == [0.5] * 4


@pytest.mark.parametrize("read", [tables.load, tables.load_metrics])
def test_a_parquet_file_holds_the_same(read, runs, tmp_path):
    frame = read(runs)
    frame.write_parquet(tmp_path / "runs.parquet")
    assert polars.read_parquet(tmp_path / "runs.parquet").equals(frame)


def test_a_damaged_run_is_a_row_that_says_what_is_wrong(tmp_path):
    write_run(tmp_path / "whole", "predictive")
    write_run(tmp_path / "cut", "predictive")
    (tmp_path / "cut/metrics.jsonl").write_text("{}\n{}\n")
    frame = tables.load(tmp_path).select("run", "state", "damage").rows_by_key("run")
    assert frame["whole"] == [("finished", None)]
    ((state, damage),) = frame["cut"]
    assert state == "damaged"
    assert "metrics.jsonl:1" in damage
    assert set(tables.load_metrics(tmp_path)["run"]) == {"whole"}


def test_values_of_several_types_in_one_column_are_json(tmp_path):
    for name, value in (("a", [1, 2]), ("b", 3), ("c", "three")):
        write_run(tmp_path / name, "evaluate_generation")
        write_json(tmp_path / name / "config.yaml", {"stage": "other", "odd": value})
    assert tables.load(tmp_path)["config.odd"].to_list() == ["[1, 2]", "3", "three"]


def test_a_folder_without_runs_is_one_line(tmp_path):
    with pytest.raises(ConfigError, match="no runs in it"):
        tables.load(tmp_path)


def test_without_polars_a_line_says_what_to_install(runs, monkeypatch):
    monkeypatch.setitem(sys.modules, "polars", None)
    with pytest.raises(ConfigError, match="pip install polars"):
        tables.load(runs)


def test_a_notebook_waits_for_no_network_library():
    code = "import sys, pvvae.runs; print('torch' in sys.modules, 'numpy' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "False False\n"


def test_a_study_has_its_rows_and_none_of_its_superseded_runs(tmp_path):
    study = tmp_path / "study"
    names = ("old", "new", "running", "shared", "other_seed")
    old, new, running, shared, other = (study / "runs/vae" / name for name in names)
    for run in (old, new, running, shared, other, tmp_path / "alone"):
        write_run(run, "predictive")
    for seed, run, stale in ((0, old, "it was edited"), (1, other, "")):
        moved = {"vae": f"elsewhere/runs/vae/{run.name}"}
        write_outcome(study, Outcome(arm={"net": "a"}, seed=seed, runs=moved, stale=stale))
    Journal(study).name_rows([(old, "a")])
    Journal(study).name_rows([(new, "a"), (running, "b"), (shared, "a"), (shared, "b")])
    rows = {"new": "a", "running": "b", "shared": "a | b", "other_seed": "a"}
    for read in (tables.load, tables.load_metrics):
        found = dict(read(tmp_path).select("run", "row").rows())
        assert found == {f"study/runs/vae/{k}": row for k, row in rows.items()} | {"alone": None}
    assert tables.load(old)["run"].to_list() == ["old"]


def test_a_sweep_keeps_the_runs_that_it_has_added_but_not_those_from_before_an_edit(tmp_path):
    old, grid, added = (
        tmp_path / "runs" / f"vae{SWEEP}" / name for name in ("old", "grid", "added")
    )
    write_run(old, "predictive")
    Journal(tmp_path).name_rows([(grid, "a")], swept=[old])
    for run in (grid, added):
        write_run(run, "predictive")
    assert [Path(run).name for run in tables.load(tmp_path)["run"]] == ["added", "grid"]
