"""A forecast through the command: it is stored, and a size that is added later tests it."""

import json
from pathlib import Path

import pytest

from launchers import cli
from launchers.studies.request import read
from pvvae.study.outcomes import Outcome, write_outcome
from tests.support.tiny import CONFIGS

STUDY = CONFIGS / "studies/data_size.yaml"


def law(videos):
    return 0.02 + 0.01 * videos**-0.8


def report(sizes, capsys, *options):
    """Give every row the loss of the law, and return the answer that the terminal ends with."""
    words = ["videos=absent", "size=tiny", "folder=study", f"subsets={sizes}", "forecast=[827]"]
    study = read(STUDY, words, seeds=None, only=None).study
    for arm, videos in zip(study.arms, sizes, strict=True):
        for seed in study.seeds:
            values = {"mse": law(videos) * (1 + 0.001 * (-1) ** (seed + videos))}
            outcome = Outcome(arm=arm, seed=seed, values=values, data={"videos": videos})
            write_outcome(Path("study"), outcome)
    assert cli.main(["study", str(STUDY), *words, "--report", *options]) == 0
    return capsys.readouterr().out.rpartition("index.html\n")[2].splitlines()


def test_a_stored_forecast_is_tested_by_the_size_that_is_added(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert "The stored forecast of the held-out MSE with 827" in report([1, 4, 16], capsys)[1]
    (path,) = Path("study").glob("forecast-*.json")
    stored = path.read_text()
    assert json.loads(stored)["loss"]["value"] == pytest.approx(law(827), rel=1e-4)
    for options in ([], ["--out", "paper"]):
        answer = report([1, 4, 16, 827], capsys, *options)
        assert "so the stored forecast of 0.02005" in answer[1] and "was 5.2% too high" in answer[1]
    assert answer == json.loads(Path("paper/study.json").read_text())["opening"]
    assert path.read_text() == stored
