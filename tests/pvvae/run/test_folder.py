"""The newest lines of a run are those that reading all of them gives."""

import json
from pathlib import Path

import pytest

from pvvae.errors import ConfigError
from pvvae.run import folder as run_folder
from pvvae.run.folder import NewestMetrics, read_metrics

LINES = [
    {"step": 0, "kind": "held_out", "psnr": 9.0},
    {"step": 1, "kind": "train", "mse": 0.5, "skipped": 2, "spikes": 0},
    {"step": 1, "kind": "rollback", "to": 0},
    {"step": 1, "kind": "train", "mse": 0.4, "skipped": 1, "spikes": 1},
    {"step": 2, "kind": "held_out", "psnr": 10.0},
]


def write(folder: Path, *more: str) -> None:
    text = "".join(f"{json.dumps(line)}\n" for line in LINES)
    (folder / "metrics.jsonl").write_text(text + "".join(more))


def test_the_last_of_each_kind_is_kept_and_trouble_is_counted(tmp_path: Path) -> None:
    write(tmp_path, '{"step": 3, "kin')  # cut by a kill
    found = NewestMetrics.read(tmp_path)
    assert found.lines == {line["kind"]: line for line in read_metrics(tmp_path)}
    assert list(found.lines) == ["rollback", "train", "held_out"]
    assert found.step == 2
    assert found.trouble == {"skipped": 3, "rolled back": 1, "spikes": 1}


def test_a_run_that_has_written_nothing_has_none(tmp_path: Path) -> None:
    found = NewestMetrics.read(tmp_path)
    assert (found.lines, found.trouble, found.step) == ({}, {}, 0)


def test_a_damaged_line_anywhere_is_named(tmp_path: Path) -> None:
    write(tmp_path, "[1]\n", json.dumps(LINES[0]) + "\n")
    with pytest.raises(ConfigError, match=r"metrics.jsonl:6: damaged"):
        NewestMetrics.read(tmp_path)


def test_a_long_log_is_read_once_and_again_after_it_was_rewound(tmp_path, monkeypatch):
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(run_folder, "LONG_LOG", 1)
    monkeypatch.setattr(run_folder, "ENDS", 20)
    write(tmp_path)
    first, log = NewestMetrics.read(tmp_path), tmp_path / "metrics.jsonl"
    more = {"step": 3, "kind": "train", "skipped": 4}
    # The change in the middle shows that earlier lines are not read again.
    log.write_text(log.read_text().replace('"spikes": 1', '"spikes": 7') + json.dumps(more) + "\n")
    found = NewestMetrics.read(tmp_path)
    assert (found.lines["train"], found.trouble) == (more, first.trouble | {"skipped": 7})
    log.write_text(json.dumps(more) + "\n")
    assert NewestMetrics.read(tmp_path) == NewestMetrics({"train": more}, {"skipped": 4})
