"""`make train` and `make quickstart` hand a folder's name to the command unchanged."""

import subprocess

import pytest

from tests.support.processes import ROOT


def quickstart(tmp_path, *variables, target="quickstart"):
    """The words that `pvvae` would get."""
    program = tmp_path / "pvvae"
    program.write_text('#!/bin/sh\nprintf "%s\\n" "$@"\n')
    program.chmod(0o755)
    words = ["make", "-s", "--no-print-directory", "-f", ROOT / "Makefile", target]
    words += [f"BIN={tmp_path}", "READY="]
    done = subprocess.run([*words, *variables], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.parametrize("folder", ["clips", 'Ann\'s "best" clips; $HOME `date` $(shell date) *'])
def test_your_own_videos_go_to_the_cpu_pipeline(folder, tmp_path):
    expected = ["pipeline", "configs/lapped/cpu/pipeline.yaml", f"videos={folder}", "--with-parent"]
    assert quickstart(tmp_path, f"VIDEOS={folder}") == expected


def test_train_runs_the_overfitting_test_unless_it_is_given_a_size(tmp_path, monkeypatch):
    monkeypatch.setenv("SIZE", "x86_64-conda-linux-gnu-size")
    start, folder = (
        ["pipeline", "configs/vit/pipeline.yaml"],
        'Ann\'s "best"; $HOME $(shell date) *',
    )
    words = quickstart(tmp_path, target="train")
    assert words == [*start, "size=overfit", "--retrain", "--with-parent"]
    words = quickstart(tmp_path, f"VIDEOS={folder}", "SIZE=small", target="train")
    assert words == [*start, "size=small", f"videos={folder}", "--with-parent"]


def test_without_videos_the_bundled_ones_are_used(tmp_path):
    assert quickstart(tmp_path)[1:] == [
        "configs/lapped/quickstart/pipeline.yaml",
        "controls=true",
        "--with-parent",
    ]


def test_cleaning_keeps_runs_data_and_reports(tmp_path):
    for name in ("runs", "data", "report", "build"):
        (tmp_path / name).mkdir()
    quickstart(tmp_path, target="clean")
    assert sorted(path.name for path in tmp_path.glob("*/")) == ["data", "report", "runs"]
