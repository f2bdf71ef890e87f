"""Sampling with uneven classes, other frame rates, read-only runs and killed exports."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch
import yaml

from launchers import cli
from launchers.commands.using import sample as command
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.video.video import write_video
from pvvae.denoiser import trainer
from pvvae.denoiser.beginnings import FileBeginnings
from pvvae.denoiser.generator import open_generator
from pvvae.denoiser.samples import read_labels
from pvvae.denoiser.sampling import Labels
from pvvae.denoiser.step_zero import untrained_denoiser
from pvvae.pretrained import generator_files
from pvvae.run.folder import read_config
from stages.evaluations.evaluate_generation import _sampling
from tests.stages.flat_project import clips, flat, pack, sample, train

pytestmark = pytest.mark.usefixtures("project")


def train_tube(*words):
    small = ("steps=1", "batch=4", "denoiser.depth=1", "denoiser.width=16")
    train(
        str(SHIPPED_CONFIGS / "tube/continuation"),
        "latents=runs/latents",
        "run=runs/tube",
        *small,
        *words,
    )


def edit(path, change):
    data = yaml.safe_load(Path(path).read_text())
    change(data)
    Path(path).write_text(json.dumps(data))


@pytest.fixture
def uneven(project):
    """runs/uneven has learned nine red clips and a green one."""
    for i in range(10):
        colour = "red" if i else "green"
        write_video(f"many/{colour}/{i}.mp4", flat(colour, shade=i), fps=25)
    pack(out="many_data", videos="many")
    train("latents", "run=runs/many", "train=many_data")
    train("latte", "run=runs/uneven", "latents=runs/many", "steps=1", "denoiser.num_classes=null")
    return "latte=runs/uneven", "num=20", "sampler.steps=1", "formats=[]"


def test_classes_are_drawn_in_the_shares_of_the_data_and_the_protocol_says_so(uneven):
    train("generate", *uneven)
    assert abs(read_labels(Path("runs/made")).count("red") - 18) <= 1
    train("generate", *uneven, "run=runs/equal", "class_shares=equal")
    train("generate", "run=runs/even")
    found = [_sampling(Path("runs", name))["sampling"] for name in ("made", "equal", "even")]
    assert [one.get("class_shares") for one in found] == ["data", None, None]
    # A run of 0.3.0 has no counts of its own.
    edit("runs/uneven/generator.json", lambda r: r["latents"].update(class_clips=[], data_std=[]))
    assert open_generator("runs/uneven").facts.class_clips == (1, 9)


def test_samples_that_an_earlier_release_began_keep_equal_shares(uneven):
    train("generate", *uneven, "class_shares=equal", "batch=10")
    before = read_labels(Path("runs/made")), clips(Path("runs/made"))
    edit("runs/made/config.yaml", lambda config: config.pop("class_shares"))
    for name in ("finished.json", "labels.json", "clips/000019.npy"):
        Path("runs/made", name).unlink()
    for _ in range(2):
        train("generate", *uneven, "batch=10")
    assert read_labels(Path("runs/made")) == before[0] and np.array_equal(
        clips(Path("runs/made")), before[1]
    )


def test_a_rare_class_gets_its_share_for_any_seed():
    for seed in range(5):
        drawn = Labels(seed=seed, choices=[0, 2, 3], clips=[900, 0, 90, 10])
        counts = np.bincount([drawn.of(i) for i in range(1000)])
        assert np.abs(counts - drawn.clips).max() <= 3


def test_the_number_of_classes_follows_the_latents_and_outlives_them():
    write_video("plain/a.mp4", flat("red"), fps=25)
    pack(out="plain_data", videos="plain")
    train("latents", "run=runs/plain", "train=plain_data")
    online = "{vae: 'box:pca', train: data, frames: 5, height: 32, width: 32}"
    for name, latents, classes in (
        ("a", "runs/plain", 0),
        ("b", online, 2),
        ("c", "runs/latents", 2),
    ):
        words = (f"run=runs/{name}", f"latents={latents}", "denoiser.num_classes=null", "steps=1")
        train("latte", *words)
        assert read_config(Path("runs", name))["denoiser"]["num_classes"] == classes
    shutil.rmtree("runs/latents")
    train("latte", *words)


@pytest.mark.parametrize("from_end", [False, True])
@pytest.mark.parametrize(("fps", "length"), [(5, 6), (10, 6), (25, 12), (50, 12), (50, 8)])
def test_given_frames_change_as_fast_as_in_their_video(fps, length, from_end, capsys):
    ramp = np.arange(length, dtype=np.uint8)[:, None, None, None] * 20
    write_video("in.mp4", np.broadcast_to(ramp, (length, 32, 32, 3)).copy(), fps=fps)
    facts = open_generator("runs/latte").facts
    first = FileBeginnings(
        files=[Path("in.mp4")], facts=facts, wanted=5, group=2, size=(32, 32), from_end=from_end
    )
    levels = first.frames(0).mean(axis=(1, 2, 3))
    assert np.diff(levels) == pytest.approx(20 * fps / 25, abs=2) and len(levels) >= 3
    assert levels[-1 if from_end else 0] == pytest.approx(ramp.max() * from_end, abs=2)
    first.say_rates(1)
    assert (f"{fps} frames a second and the generator 25" in capsys.readouterr().err) == (fps < 25)


def test_a_beginning_that_was_never_trained_is_cut_to_one_that_was(capsys):
    video = np.random.default_rng(0).integers(256, size=(9, 32, 32, 3), dtype=np.uint8)
    np.save("in.npy", video)
    words = ("--first", "in.npy", "--height", 32, "--width", 32, "--from-end")
    (three,) = sample(*words, "--known", 3, run="box:generator")
    assert "from 1 or 5 frames, not from 9; it continues from the last 5" in capsys.readouterr().err
    (two,) = sample(*words, run="box:generator", out="two")
    assert np.array_equal(three[:9], video) and np.array_equal(three[4:], two[:13])


def test_the_samples_of_a_read_only_run_go_to_the_working_folder(monkeypatch, capsys):
    line = ["sample", "--run", "runs/latte", "--num", "1", "--steps", "1"]
    monkeypatch.setattr(command, "can_write", lambda folder: "runs" not in folder.parts)
    assert cli.main(line) == 0
    assert len(list(Path("latte_samples").glob("*/contact_sheet.mp4"))) == 1
    assert cli.main([*line, "--out", "runs/mine"]) == 2
    assert "cannot be written; name another folder with --out" in capsys.readouterr().err


def test_a_size_above_the_limit_is_refused_before_anything_is_replaced(capsys):
    before = sample("--num", 1)
    line = "sample --run runs/latte --out out --overwrite --height 16384 --width 16384"
    assert cli.main(line.split()) == 2
    assert "at most 4096 x 4096" in capsys.readouterr().err
    assert np.array_equal(clips(Path("out/.run")), before)


def test_purged_samples_are_made_again_and_a_purged_export_names_its_file(capsys):
    before = sample("--num", 2, "--classes", "red")
    for name in (".run/clips/000001.npy", ".run/labels.json", "000000_red.mp4"):
        Path("out", name).unlink()
        assert np.array_equal(sample("--num", 2, "--classes", "red"), before)
        assert Path("out", name).exists()
    assert cli.main(["export", "runs/latte", "whole"]) == 0
    files = [path.relative_to("whole") for path in Path("whole").rglob("*.*")]
    for number, file in enumerate(files):
        copy = shutil.copytree("whole", f"copy{number}")
        Path(copy, file).unlink()
        capsys.readouterr()
        assert cli.main(["sample", "--run", copy, "--num", "1", "--steps", "1"]) == 2
        assert f"{file}: missing" in capsys.readouterr().err
        assert cli.main(["export", "runs/latte", copy]) == 0


def test_a_killed_export_is_repeated_and_a_complete_one_is_kept(monkeypatch):
    def killed(*_):
        raise KeyboardInterrupt

    line = ["export", "runs/latte", "out"]
    with monkeypatch.context() as patch:
        patch.setattr(generator_files, "write_atomic", killed)
        assert cli.main(line) != 0
    assert Path("out/vae").is_dir()
    assert [cli.main(line), cli.main(line)] == [0, 2]
    Path("out/model_index.json").unlink()  # as 0.3.0 left it
    assert cli.main(line) == 0
    assert cli.main(["export", "runs/latte", "failed", "--step", "77"]) == 2
    assert not Path("failed").exists()


def test_step_zero_is_the_network_before_its_first_update(monkeypatch):
    starts, share = [], trainer.share_clips

    def noted(network, **options):
        starts.append({name: value.clone() for name, value in network.state_dict().items()})
        share(network, **options)

    monkeypatch.setattr(trainer, "share_clips", noted)
    train_tube("seed=3", "recoding=1")
    train_tube("run=runs/tuned", "init=runs/tube", "channel_weighting=0")
    train_tube("run=runs/fresh", "channel_weighting=0")
    for name, start in zip(("tube", "tuned", "fresh"), starts, strict=True):
        found = untrained_denoiser(open_generator(f"runs/{name}")).state_dict()
        torch.testing.assert_close(found, start, rtol=0, atol=0)
    old, tuned, fresh = (start["transport.expand.weight"] for start in starts)
    assert torch.equal(tuned, fresh) and not torch.allclose(tuned, old)  # fitted to the new scale

    assert cli.main(["export", "runs/tube", "out"]) == 0
    exported, run = open_generator("out"), open_generator("runs/tube")
    assert torch.equal(untrained_denoiser(exported).transport.expand.weight, old)
    assert (exported.facts.recoding, exported.facts.history_groups) == (1, (1, 2))
    measured = json.loads(Path("runs/latents/train/stats.json").read_text())["std"]
    std = json.loads(Path("out/vae/config.json").read_text())["latents_std"]
    assert std == pytest.approx(measured) and run.facts.std != pytest.approx(measured)
    z = torch.randn(2, *run.scale.shape)
    torch.testing.assert_close(run.scale.normalize(run.scale.denormalize(z)), z, rtol=0, atol=1e-3)
    middle = run.scale.denormalize(torch.zeros_like(z))
    assert not torch.allclose(
        run.scale.denormalize(z) + run.scale.denormalize(-z), 2 * middle, atol=0.01
    )
