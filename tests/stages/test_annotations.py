"""What a denoiser is shown agrees with its clips' classes and captions, cached or not."""

import json
import shutil
from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from pvvae.data.latents.batches import CachedLatents, Demand
from pvvae.data.latents.captions import MIRRORING_FILE
from pvvae.data.mirroring import names_a_side
from pvvae.data.video.video import write_video
from pvvae.denoiser.online_latents import OnlineConfig, OnlineLatents
from pvvae.errors import ConfigError
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.folder import newest_step
from tests.stages.flat_project import CONFIGS, pack, train

CAPTIONS = {"move_left": ["a"], "push": ["b", "to the right"], "wave": ["c", "d", "é"]}
SIZE = {"frames": 9, "height": 32, "width": 32}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch, group):
    """A video of each class, bright on its left."""
    monkeypatch.chdir(tmp_path)
    for n, (name, captions) in enumerate(CAPTIONS.items()):
        frames = np.zeros((9, 32, 32, 3), np.uint8)
        frames[:, :, :16] = 200 + 10 * n
        write_video(Path("videos", name, "0.mp4"), frames, fps=25)
        Path("videos", name, "0.json").write_text(json.dumps({"captions": captions}))
    pack()
    Path("latents.yaml").write_text(f"{{{CONFIGS['latents']}, flips: true}}")


def demand(text=True):
    return Demand(batch=6, micro_batches=2, steps=5, seed=0, validated=0, sp_size=1, text=text)


def source(kind):
    if kind == "online":
        return OnlineLatents(OnlineConfig(vae="box:pca", train="data", **SIZE), demand())
    train("latents", *["crops=8"] * (kind == "crops"))
    shutil.rmtree("data")  # the latents have their own captions
    return CachedLatents(Path("runs/latents"), demand())


@pytest.mark.parametrize("kind", ["cached", "crops", "online"])
def test_only_clips_that_name_no_side_are_mirrored_and_all_captions_are_drawn(kind):
    latents, vae = source(kind), open_vae("box:pca").backbone
    batches, mirrored, seen = list(latents.iterate(0, [0, 1])), set(), Counter()
    for batch in batches:
        names = [list(CAPTIONS)[label] for label in batch.labels]
        seen.update(zip(names, batch.captions, strict=True))
        for name, x in zip(names, vae.decode(batch.posterior.mean), strict=True):
            mirrored |= {name} if x[..., :16].mean() < x[..., 16:].mean() else set()
    assert mirrored == {"wave"}
    assert seen.keys() == {(name, text) for name in CAPTIONS for text in CAPTIONS[name]}
    assert 16 <= seen["move_left", "a"] <= 24  # a third
    resumed = latents.iterate(3, [1])
    assert [b.captions for b in resumed] == [b.captions for b in batches[7::2]]


def test_latents_that_an_earlier_release_mirrored_are_named(capsys):
    train("latents")
    CachedLatents(Path("runs/latents"), demand(text=False))
    assert "but clips are mirrored" not in capsys.readouterr().err
    Path("runs/latents", MIRRORING_FILE).unlink()
    CachedLatents(Path("runs/latents"), demand(text=False))
    assert "'move_left' says left or right, but clips are mirrored" in capsys.readouterr().err


def test_a_new_run_does_not_learn_classes_that_an_earlier_release_mirrored():
    Path("latte.yaml").write_text(f"{{{CONFIGS['latte']}}}")
    words = "denoiser.num_classes=3", "steps=1"
    train("latents")
    train("latte", *words)
    Path("runs/latents", MIRRORING_FILE).unlink()
    with pytest.raises(ConfigError, match="'move_left' says left or right, but clips are mirrored"):
        train("latte", *words, "run=runs/new")
    train("latte", *words, "run=runs/new", "denoiser.num_classes=0")
    train("latte", *words, "steps=2")
    assert (newest_step(Path("runs/new")), newest_step(Path("runs/latte"))) == (1, 2)


def test_sides_are_found_in_any_spelling():
    sided = [
        "SwipeRight",
        "LEFT2",
        "the leftmost cup",
        "anti-clockwise",
        "topleft",
        "向左",
        "à gauche",
    ]
    others = ["upright", "bright leftovers", "copyright", "chain links", ""]
    assert list(filter(names_a_side, sided + others)) == sided
