"""Clips that were trained on are not scored as held out."""

import json
import shutil
from pathlib import Path

import pytest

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
    with pytest.raises(ConfigError, match="or set score_on=all"):
        psnr("vae_sweep/a", "data.train=new", "data.held_out=data")
    assert psnr("asked", "data.train=new", "data.held_out=data", "score_on=all")
    shutil.copytree("videos/green", "third/green")
    pack(videos="third", out="green")
    mixed = psnr("mixed", "data.train=green", "data.held_out=mixed")
    assert "leaves out 2 clips that were trained on" in capsys.readouterr().err
    assert mixed and mixed == pytest.approx(psnr("new", "data.train=green", "data.held_out=new"))
    shutil.rmtree("data")  # the run keeps its clips, though it could not find them again
    config = program.stored_config(Path("runs/mixed"))
    assert config.held_out.open(config, config.data)[0].samples == [0, 1]


def mixed():
    """Pack two blue videos that are new, beside two red ones that were trained on."""
    pack("blue", videos="others", out="new")
    shutil.copytree("videos/red", "others/renamed")
    pack(videos="others", out="mixed")


def test_an_evaluation_leaves_out_what_a_run_along_init_was_trained_on():
    def scored(name, clips, *words):
        with small_i3d():
            train("evaluate", f"run=runs/{name}", f"clips={clips}", *words)
        drawn = json.loads(Path("runs", name, "eval_manifest.json").read_text())["clips"]
        return sorted(clip["id"].partition("/")[0] for clip in drawn)

    mixed()
    shutil.copytree("videos/green", "third/green")
    pack(videos="third", out="green")
    train("vae")
    train("vae", "run=runs/later", "init=runs/vae", "data.train=green")
    config = f"stage: evaluate_reconstruction, vae: runs/later, {SIZE}, num: 4, artefact_clips: 0"
    Path("evaluate.yaml").write_text(f"{{{config}}}")
    assert scored("shards", "mixed") == scored("files", "others") == ["blue", "blue"]
    for clips in ("data", "videos", shutil.copytree("data", "copy")):
        with pytest.raises(ConfigError, match=f"clips: all clips of {clips} are in .*score_on=all"):
            scored("none", clips)
    assert len(scored("asked", "data", "score_on=all")) == 4


@pytest.mark.parametrize("is_cached", [True, False])
def test_a_denoiser_does_not_validate_on_its_training_clips(is_cached):
    def flow(held_out):
        latents = f"{{vae: 'box:pca', train: data, held_out: {held_out}, {SIZE}}}"
        if is_cached:
            train("latents", f"run={(latents := f'runs/of_{held_out}')}", f"held_out={held_out}")
        train("latte", f"run=runs/on_{held_out}", f"latents={latents}", "history=0")
        return read_metrics(Path(f"runs/on_{held_out}"), "held_out")[-1]["flow"]

    mixed()
    assert flow("mixed") == flow("new")
    with pytest.raises(ConfigError, match=r"all clips of \S*data are in"):
        flow("data")


def test_crops_of_trained_clips_are_known_by_their_videos():
    size = "frames: 17, height: 32, width: 32"
    crops = f"stage: add_camera_motion, run: crops, train: null, held_out: data, {SIZE}"
    Path("crops.yaml").write_text(f"{{{crops}, camera_motion: 0}}")
    train("crops")
    train("vae")
    config = "stage: evaluate_effect, run: ev, vae: runs/vae, control: runs/vae"
    Path("effect.yaml").write_text(f"{{{config}, clips: crops/held_out, num: 2, {size}}}")
    with pytest.raises(ConfigError, match="clips: all clips of crops/held_out are in"):
        train("effect")


def test_metrics_without_held_out_clips_are_refused():
    with pytest.raises(ConfigError, match=r"held_out\.metrics: need validation clips"):
        train("vae", "held_out.metrics={curvature: {name: latent_curvature}}")
