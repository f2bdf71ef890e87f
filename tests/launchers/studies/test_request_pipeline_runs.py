"""A study takes the finished runs of a pipeline that equal its own."""

import shutil

import pytest

from launchers import cli
from pvvae.study.outcomes import read_outcomes
from stages import program
from tests.launchers.studies.in_process import run_in_this_process


@pytest.mark.usefixtures("group")
def test_equal_runs_are_taken_and_their_outcomes_outlast_them(ask, plain, config, monkeypatch):
    run_in_this_process(monkeypatch)
    pipeline = config.parent / "pipeline"
    images, vae = pipeline / "image_pretrain", pipeline / "predictive"
    for words in ([f"run={images}", "pad=gaussian"], [f"run={vae}", f"init={images}"]):
        start, loaded = program.load(config, words)
        start(loaded)
    plain["pipelines"] = [str(pipeline)]

    def taken(*words):
        return {
            t.folder for t in ask(*words).expansion.tasks.values() if pipeline in t.folder.parents
        }

    assert taken() == {images, vae}
    assert taken("seeds=[1, 2]") == taken("stages.images.set.steps=3") == set()
    assert taken("stages.vae.sweep={}") == taken("stages.vae.set.steps=3") == {images}
    asked = ask()
    assert cli.main(["study", str(asked.path)]) == 0
    assert len(list(asked.folder.glob("runs/*/[!.]*"))) == 4
    assert str(vae) in [outcome.runs["vae"] for outcome in read_outcomes(asked.folder)]
    shutil.rmtree(pipeline)
    shutil.rmtree(asked.folder / "runs")
    assert cli.main(["study", str(asked.path), "--report"]) == 0
    assert "4 of 4 runs" in (asked.folder / "study.md").read_text()
