"""Clips that were trained on are not reported as held out without a word."""

import shutil
from pathlib import Path

import pytest

from pvvae.data.overlap import say_if_trained_on
from pvvae.errors import ConfigError
from pvvae.run.folder import read_metrics
from stages import program
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.flat_project import SIZE, pack, train

pytestmark = pytest.mark.usefixtures("project")


def test_validation_leaves_out_what_the_run_or_its_init_was_trained_on(capsys):
    def psnr(name, *words):
        train("vae", f"run=runs/{name}", "init=runs/vae", "held_out.clips=4", *words)
        return [line["psnr"] for line in read_metrics(Path("runs", name)) if "psnr" in line]

    with pytest.raises(ConfigError, match=r"data\.held_out: all clips of data are in data"):
        train("vae", "data.held_out=data")
    train("vae")
    pack("blue", videos="others", out="new")
    shutil.copytree("videos/red", "others/red")
    pack(videos="others", out="mixed")
    with pytest.raises(ConfigError, match="all clips of mixed are in new or"):
        psnr("none", "data.train=new", "data.held_out=mixed")
    assert psnr("vae_sweep/a", "data.train=new", "data.held_out=data")
    shutil.copytree("videos/green", "third/green")
    pack(videos="third", out="green")
    mixed = psnr("mixed", "data.train=green", "data.held_out=mixed")
    assert "validation leaves out 2 clips that were trained on" in capsys.readouterr().err
    assert mixed and mixed == pytest.approx(psnr("new", "data.train=green", "data.held_out=new"))
    shutil.rmtree("data")  # the run keeps its clips, though it could not find them again
    assert program.stored_config(Path("runs/mixed")).trained_held_out() == [2, 3]


def test_an_evaluation_says_so(capsys):
    train("vae")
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


def test_metrics_without_held_out_clips_are_refused():
    with pytest.raises(ConfigError, match=r"held_out\.metrics: need validation clips"):
        train("vae", "held_out.metrics={curvature: {name: latent_curvature}}")
