"""A trained generator holds all that sampling needs, and samples are what they are called."""

import json
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest
import torch
from PIL import Image

from launchers import cli
from pvvae.data.video.video import probe, read_video, write_video
from pvvae.denoiser.generator import open_generator, split_classes
from pvvae.errors import ConfigError
from pvvae.pretrained.box import open_box
from pvvae.pretrained.checkpoint_weights import read_network
from pvvae.pretrained.denoisers import load_denoiser
from pvvae.run.folder import read_config
from tests.stages.flat_project import clips, flat, pack, sample, train
from tools import make_box

pytestmark = pytest.mark.usefixtures("project")


def labels(run: str) -> list[str]:
    return json.loads(Path(run, "labels.json").read_text())


def ramp(frames: int) -> np.ndarray:
    return np.stack([flat("red", frames=1, shade=4 * i)[0] for i in range(frames)])


def test_it_samples_the_same_without_its_inputs_and_from_another_folder(project, monkeypatch):
    before = sample("--num", 2)
    shutil.rmtree("runs/latents")
    train("latents", "vae=box:lapped_cnn")
    assert np.array_equal(sample("--num", 2, out="replaced"), before)
    moved = shutil.move("runs/latte", project.parent / "moved")
    monkeypatch.chdir(project.parent)
    shutil.rmtree(project)
    assert np.array_equal(sample("--num", 2, run=moved), before)


def test_a_run_without_a_record_uses_its_latents_until_they_are_replaced():
    before = sample("--num", 1)
    Path("runs/latte/generator.json").unlink()
    Path("runs/latents/rate.json").unlink()
    assert np.array_equal(sample("--num", 1, out="again"), before)
    assert open_generator("runs/latte").fps == 25
    shutil.rmtree("runs/latents")
    train("latents", "vae=box:lapped_cnn")
    with pytest.raises(ConfigError, match="runs/latents holds other latents than it was trained"):
        open_generator("runs/latte")


def test_a_vae_that_has_trained_on_decodes_with_the_step_that_made_the_latents(capsys):
    train("vae")
    train("latents", "vae=runs/vae", "run=runs/own")
    train("latte", "latents=runs/own", "run=runs/second")
    before = sample("--num", 1, run="runs/second")
    train("vae", "steps=2")
    assert np.array_equal(sample("--num", 1, run="runs/second", out="again"), before)
    assert "or been replaced; decoding with step 1," in capsys.readouterr().err
    shutil.rmtree("runs/vae/checkpoints/step_00000001")
    with pytest.raises(ConfigError, match=r"the encoder of .*runs/vae has changed since"):
        open_generator("runs/second").vae()


def test_samples_play_at_the_rate_of_the_training_clips():
    sample("--num", 1, "--classes", "red", "--format", "mp4,gif,sheet")
    assert {probe(path).fps for path in Path("out").glob("*.mp4")} == {25}
    assert Image.open("out/000000_red.gif").info["duration"] == 40
    sample("--num", 1, "--classes", "red", "--fps", 12)
    assert probe("out/000000_red.mp4").fps == 12
    online = "{vae: 'box:pca', train: data, frames: 5, height: 32, width: 32, frame_stride: 2}"
    train("latte", "run=runs/online", f"latents={online}", "steps=1")
    assert open_generator("runs/online").fps == 12.5


def test_the_recommended_sampler_is_the_default_and_can_be_set_afterwards():
    train("latte", "sampler={steps: 3, time_shift: 64, method: heun}")
    assert cli.main(["sample", "--run", "runs/latte", "--num", "1", "--guidance", "2"]) == 0
    (out,) = Path("runs/latte_samples").iterdir()
    used = read_config(out / ".run")["sampler"]
    keys = ("steps", "time_shift", "method", "guidance")
    assert [used[key] for key in keys] == [3, 64, "heun", 2]


def test_a_folder_gives_a_sample_for_each_file_that_begins_with_it():
    write_video("given/a.mp4", ramp(5), fps=25)
    Image.fromarray(flat("green")[0, :10, :20]).save("given/b.png")
    write_video("given/c.mp4", ramp(12), fps=50)
    made = sample("--first", "given", "--frames", 13)
    assert made.shape == (3, 13, 32, 32, 3)
    assert np.array_equal(made[0, :5], read_video("given/a.mp4"))
    assert np.array_equal(made[1, 0], flat("green")[0])
    assert np.array_equal(made[2, :5], read_video("given/c.mp4")[:9:2])
    names = sorted(path.name for path in Path("out").glob("0*"))
    assert names == ["000000_a.mp4", "000001_b.mp4", "000002_c.mp4"]
    (last,) = sample("--first", "given/c.mp4", "--from-end", out="last")
    assert np.array_equal(last[:5], read_video("given/c.mp4")[3::2])


def test_a_boxed_denoiser_continues_a_video_with_its_own_vae():
    write_video("in.mp4", np.tile(ramp(5), (1, 2, 2, 1)), fps=25)
    (made,) = sample("--first", "in.mp4", run="box:lapped_cnn_latte")
    assert made.shape == (17, 64, 64, 3)
    assert np.array_equal(made[:5], read_video("in.mp4"))
    with pytest.raises(ConfigError, match="box:pca has another encoder"):
        open_generator("box:lapped_cnn_latte").vae("box:pca")


def test_a_clip_is_continued_under_its_own_class_or_none():
    pack("red", "blue", videos="others", out="other_data")
    train("generate", "known=1", "first=other_data", "num=4")
    reds = [clip[0, 0, 0, 0] > 150 for clip in clips(Path("runs/made"))]
    assert labels("runs/made") == ["red" if red else "" for red in reds]
    assert sum(reds) == 2
    sample("--first", "others/blue/0.mp4", "--classes", "green")
    assert labels("out/.run") == ["green"]


def test_a_young_average_holds_none_of_the_initial_weights(capsys):
    train(
        "latte",
        "run=runs/slow",
        "engine.ema_decay=0.9999",
        "loop={log_every: 1, checkpoint_every: 1}",
    )
    run = Path("runs/slow")
    first, last = (load_denoiser(run, step=step, average=False).state_dict() for step in (1, 2))
    mean = {name: (first[name] + last[name]) / 2 for name in last}
    torch.testing.assert_close(load_denoiser(run).state_dict(), mean, atol=1e-5, rtol=0)
    assert "initial weights" not in capsys.readouterr().err


@pytest.mark.parametrize("run", ["runs/slow", "study/runs/latte/seed0-0123abcd"])
def test_an_average_that_is_mostly_the_initial_weights_is_neither_sampled_nor_exported(run):
    train("latte", f"run={run}", "engine.ema_decay=0.9999", "engine.ema_from_start=true")
    last = load_denoiser(Path(run), average=False).state_dict()
    expected = sample("--num", 1, "--no-average", run=run, out="last")
    assert np.array_equal(sample("--num", 1, run=run), expected)
    assert cli.main(["export", run, "latte.safetensors"]) == 0
    torch.testing.assert_close(load_denoiser(Path("latte.safetensors")).state_dict(), last)
    # A study's own stages score this run as they have scored its other runs.
    loaded = load_denoiser(Path(run)).state_dict()
    assert all(loaded[name].equal(last[name]) for name in last) == (run == "runs/slow")


def test_a_vae_keeps_a_young_average_only_for_the_latents_that_an_earlier_release_made():
    def is_last():
        checkpoint = Path("runs/vae/checkpoints/step_00000001")
        taken, last = (read_network(checkpoint, "vae", average=one) for one in (True, False))
        return all(taken[name].equal(last[name]) for name in last)

    train("vae", "engine.ema_decay=0.9999", "engine.ema_from_start=true")
    train("latents", "vae=runs/vae", "run=runs/own")
    assert is_last()
    Path("runs/own/provenance.json").write_text('{"pvvae_version": "0.9.0"}')
    assert not is_last()


def test_fine_tuning_keeps_classes_by_name():
    pack("green", "red", "blue", videos="all", out="all_data")
    train("latents", "run=runs/more", "train=all_data")
    words = ["latents=runs/more", "denoiser.num_classes=3", "steps=1", "optimizer.lr=1e-9"]
    train("latte", "run=runs/tuned", "init=runs/latte", *words)
    old, new = (load_denoiser(Path(f"runs/{n}")).label_table.weight for n in ("latte", "tuned"))
    assert np.allclose(new, old[[2, 0, 1, 2]], atol=1e-6)  # blue, green, red, no class


def test_classes_may_be_sentences():
    names = ["Pick up the cube, then put it down", "把红色的方块拿起来/" * 12]
    record = Path("runs/latte/generator.json")
    stored = json.loads(record.read_text())
    stored["latents"]["classes"] = names
    record.write_text(json.dumps(stored))
    for name in names:
        line = ["sample", "--run", "runs/latte", "--num", "1", "--steps", "1", "--classes", name]
        assert cli.main([*line, "--format", "mp4,frames"]) == 0
    made = sorted(Path("runs/latte_samples").iterdir())
    assert [labels(f"{out}/.run") for out in made] == [[name] for name in names]
    assert [len(list(out.glob("000000_*"))) for out in made] == [2, 2]
    assert split_classes(f"a,{names[0]},b", ["a", *names]) == ("a", names[0], "b")


def test_a_generator_of_any_name_joins_a_box_and_leaves_the_rest_alone(monkeypatch):
    def make(*words: str) -> None:
        monkeypatch.setattr(sys, "argv", ["make_box", "box", *words])
        make_box.main()

    Path("card.md").write_text("# A box\n")
    make("--vae", "cnn=box:lapped_cnn", "--vae", "linear=box:pca", "--card", "card.md")
    files = [path for path in Path("box").rglob("*") if path.is_file() and path.name != "box.json"]
    before = [(path.stat().st_mtime_ns, path.read_bytes()) for path in files]
    train("latte", "sampler={steps: 3, time_shift: 64}")
    make("--add", "--generator", "mine=runs/latte")
    assert [(path.stat().st_mtime_ns, path.read_bytes()) for path in files] == before
    assert open_box(Path("box")).lattes["mine"].vae == "linear"
    boxed, run = open_generator("box/mine"), open_generator("runs/latte")
    assert (boxed.sampler, boxed.fps, boxed.facts.history) == (run.sampler, 25, 0.5)
    made = [sample("--num", 1, run=name, out=name[-4:]) for name in ("box/mine", "runs/latte")]
    assert np.abs(made[0].astype(int) - made[1]).max() <= 1  # the box has float16
    for refused in ("mine=runs/latte", "other=runs/latte=cnn"):
        with pytest.raises(SystemExit):
            make("--add", "--generator", refused)
    assert list(open_box(Path("box")).lattes) == ["mine"]
    make("--add", "--generator", "linear=runs/latte")  # it may share the name of its VAE
    assert open_box(Path("box")).lattes["linear"].vae == "linear"
