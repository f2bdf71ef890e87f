"""Latents of overlapping clips, with their labels, captions, resumption and copies."""

import json
from pathlib import Path

import numpy as np
import pytest
import torch

from launchers import cli
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.evaluate.nearest_clips import clips_learned_by, write_nearest
from pvvae.latents import StoredLatents
from pvvae.pretrained.vae_source import open_vae
from stages import program
from tests.stages.damage import damage
from tests.stages.flat_project import CONFIGS, train
from tests.support.processes import run_group

pytestmark = pytest.mark.usefixtures("group")
CLASSES = ("apple", "pear")
RUN = Path("runs/latents")


@pytest.fixture(autouse=True)
def footage(tmp_path, monkeypatch):
    """Two panning videos of 27 frames, stored as three arrays each; the stored frames of both."""
    monkeypatch.chdir(tmp_path)
    for seed, name in enumerate(CLASSES):
        blocks = np.random.default_rng(seed).integers(256, size=(8, 32, 3), dtype=np.uint8)
        picture = blocks.repeat(4, 0).repeat(4, 1)
        video = np.stack([picture[:, 2 * t : 2 * t + 32] for t in range(27)])
        write_video(Path(f"videos/{name}/0.mp4"), video, fps=25)
        Path(f"videos/{name}/0.txt").write_text(f"a turning {name}")
    options = "--short-side 32 --frames 9 --shards 1 --processes 1 --store frames"
    assert cli.main(["data", "pack", "videos", "data", *options.split()]) == 0
    Path("latents.yaml").write_text(f"{{{CONFIGS['latents']}, clips_per_shard: 4, batch: 1}}")
    Path("latte.yaml").write_text(f"{{{CONFIGS['latte']}}}")
    stored = program.load(Path("latents.yaml"), [])[1].clips_in("data")
    return [np.concatenate([c.frames for c in stored if c.label == label]) for label in (0, 1)]


def files(run=RUN):
    return {path.name: path.read_bytes() for path in (run / "train").glob("0*.safetensors")}


def test_each_latent_has_the_frames_the_class_and_the_caption_of_its_clip(footage, capsys):
    train("latents", "clip_step=3", "frames=5", "frame_stride=2", "held_out=data")
    assert "gives 14 clips, from footage that holds 6 without overlap" in capsys.readouterr().err
    latents, backbone = StoredLatents(RUN, sample=False, normalized=False), open_vae("box:pca")
    assert (len(latents), LatentDataset(RUN / "train").unique) == (14, 6)
    for item in map(latents.__getitem__, range(14)):
        start, label = item["index"] % 7 * 3, item["label"]
        clip = to_pixels(footage[label][start : start + 9 : 2])
        mean = backbone.backbone.encode(clip).mean[0]
        torch.testing.assert_close(item["latent"], mean.half().float())
        assert item["caption"] == f"a turning {CLASSES[label]}"
    assert len(StoredLatents(RUN, "held_out")) == 6


def test_the_key_is_stored_only_if_it_is_set_and_needs_all_windows():
    assert "clip_step" not in program.resolved(program.load(Path("latents.yaml"), [])[1])
    with pytest.raises(ConfigError, match=r"clip_step: .* set windows=all"):
        program.load(Path("latents.yaml"), ["clip_step=2", "windows=first"])[1].check(1)


def test_a_resumed_run_and_two_processes_store_the_same_latents():
    words = ("clip_step=3", "crops=2", "flips=true")
    train("latents", *words)
    whole = files()
    assert len(whole) == 7 and LatentDataset(RUN / "train").unique == 6
    records, lost = Path("data/sources.jsonl"), RUN / "train/00002.safetensors"
    lost.unlink()
    records.rename("records")
    with pytest.raises(ConfigError, match=r"began with 14 clips, but data now gives 6; restore"):
        train("latents", *words)
    Path("records").rename(records)
    train("latents", *words)
    assert files() == whole
    for without in ([], ["clip_step=null"]):
        with pytest.raises(ConfigError, match="clip_step"):
            train("latents", *words[1:], *without)
    config, paths = Path("latents.yaml").resolve(), [f"train={Path('data').resolve()}"]
    paths.append(f"run={Path('two').resolve()}")
    run_group(["-m", "stages", str(config), *words, *paths], processes=2)
    assert files(Path("two")) == whole


def test_one_damaged_sample_counts_once_and_costs_only_the_clips_that_need_it(tmp_path):
    damage(Path("data"), tmp_path / "bad", 1, side=".")
    train("latents", "clip_step=3", "train=bad")
    (line,) = map(json.loads, (RUN / "quarantine.jsonl").read_text().splitlines())
    assert line["key"].endswith("-0000009") and len(LatentDataset(RUN / "train")) == 9


def test_a_copy_of_an_overlapping_clip_is_found_and_parts_of_videos_are_no_subset(footage):
    train("latents", "clip_step=3")
    train("latte")
    clips = clips_learned_by(Path("runs/latte")).searched((9, 32, 32))
    (found,) = write_nearest(Path("out"), [footage[1][3:12]], clips)
    assert (found.copy, found.searched, found.psnr) == (True, 14, pytest.approx(100))
    facts = json.loads(Path("runs/latte/data.json").read_text())
    assert (facts["samples"], facts["epochs"]) == (14, 4 / 6)
    for name, more in (("clips", ["1/3"]), ("whole", ["1/2", "--videos"])):
        assert cli.main(["data", "subset", "data", "--out", name, "--fraction", *more]) == 0
    with pytest.raises(ConfigError, match=r"only parts of some videos.* --videos"):
        train("latte", "run=runs/parts", "subset=clips")
    train("latte", "run=runs/whole", "subset=whole")
    assert json.loads(Path("runs/whole/data.json").read_text())["samples"] == 7
