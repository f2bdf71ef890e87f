"""Clips that were trained on are not reported as held out without a word."""

import shutil
from pathlib import Path

import pytest

from pvvae.data.overlap import say_if_trained_on
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.flat_project import SIZE, pack, train

pytestmark = pytest.mark.usefixtures("project")


def test_training_and_evaluation_say_so(capsys):
    train("vae", "data.held_out=data")
    said = capsys.readouterr().err
    assert "data.held_out: all clips of data are in data, which this run trains on" in said
    config = f"stage: evaluate_reconstruction, run: runs/ev, vae: runs/vae, clips: data, {SIZE}"
    Path("evaluate.yaml").write_text(f"{{{config}, num: 2}}")
    with small_i3d():
        train("evaluate")
    assert "which runs/vae was trained on" in capsys.readouterr().err


def test_clips_are_known_by_content_and_through_the_latents(capsys):
    def said(clips: str) -> str:
        capsys.readouterr()
        say_if_trained_on(clips, key="clips", models=["runs/latte", None, "box:pca"])
        return capsys.readouterr().err

    pack("blue", videos="others", out="new")
    assert said("new") == said("others") == ""
    shutil.copytree("videos/red", "others/renamed")
    pack(videos="others", out="mixed")
    assert said("mixed").startswith("clips: 2 of the 4 clips of mixed are in ")
    assert said("others").startswith("clips: 2 videos of others are in ")
    assert said(shutil.copytree("data", "copy")).startswith("clips: all clips of copy are in ")
