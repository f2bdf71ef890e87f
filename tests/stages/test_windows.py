"""Latents cover whole videos however they are stored, and earlier releases' latents are kept."""

import re
import shlex
from pathlib import Path

import pytest
import yaml

from launchers import cli
from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.clip_timing import comparable_sets
from pvvae.data.latents.shards import LatentDataset, latent_subset
from pvvae.data.random_crops import RandomCrops
from tests.stages.flat_project import CONFIGS, train
from tests.support.numbered import numbers_in, write_numbered

LENGTHS = (60, 31, 95)
SHAPE = {"frames": 9, "height": 32, "width": 32}


@pytest.fixture(autouse=True)
def _videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_numbered("videos", LENGTHS)
    Path("latents.yaml").write_text(f"{{{CONFIGS['latents']}, clips_per_shard: 2}}")


def pack(store, frames=9):
    options = f"--short-side 32 --frames {frames} --shards 1 --processes 1 --store {store}"
    assert cli.main(["data", "pack", "videos", "data", *options.split()]) == 0


@pytest.mark.parametrize("stride", [1, 3])
@pytest.mark.parametrize("store", ["frames", "video", "file"])
def test_every_store_gives_the_same_clips(store, stride):
    span = 8 * stride + 1
    pack(store, span)
    clips = held_out_clips("data", **SHAPE, stride=stride, windows="all")
    assert sorted(numbers_in(clip.frames) for clip in clips) == [
        (video, tuple(range(start, start + span, stride)))
        for video, length in enumerate(LENGTHS)
        for start in range(0, length - span + 1, span)
    ]


@pytest.mark.parametrize("store", ["frames", "video"])
def test_a_limit_and_random_crops_take_clips_from_anywhere(store):
    pack(store)
    few = [numbers_in(c.frames) for c in held_out_clips("data", **SHAPE, windows="all", limit=3)]
    assert {video for video, _ in few} == {0, 1, 2} and any(frames[0] for _, frames in few)
    clips = held_out_clips("data", **SHAPE, windows="all")
    crops = RandomCrops(clips, per_clip=1, min_scale=1, camera_motion=0, flips=True, seed=0)
    for clip, crop in zip(clips, crops, strict=True):
        assert abs(numbers_in(clip.frames)[1][0] - numbers_in(crop.frames)[1][0]) < 9


@pytest.mark.usefixtures("group")
def test_an_earlier_run_keeps_its_latents_and_is_told_once_how_to_redo_them(capsys):
    pack("video")
    train("latents", "windows=first")
    run = Path("runs/latents")
    stored = yaml.safe_load((run / "config.yaml").read_text())
    del stored["windows"], stored["frame_stride"], stored["tf32"]
    (run / "config.yaml").write_text(yaml.safe_dump(stored))
    last = run / "train/00001.safetensors"
    before = last.read_bytes()
    for _ in range(2):
        last.unlink()
        train("latents")
        assert last.read_bytes() == before and len(LatentDataset(run / "train")) == 3
    (remedy,) = re.findall(r"3 of 19\. .* `pvvae (.*)`", "".join(capsys.readouterr()))
    assert comparable_sets("extract_latents", Path("new"), among=[run]) == {"windows": "first"}

    assert cli.main(shlex.split(remedy)) == 0
    train("latents")
    latents = LatentDataset(run / "train")
    assert len(latents) == latents.unique == latent_subset(latents, "data").clips == 19
    assert comparable_sets("extract_latents", Path("new"), among=[run]) == {}
