"""Latents of another program's shards lose neither their classes nor most of their footage."""

import re
from pathlib import Path

import pytest

from launchers import cli
from pvvae import formats
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.shards.foreign_index import FOREIGN_INDEX
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.tars import write_tar
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from tests.stages.flat_project import COLOURS, CONFIGS, SIZE, flat, train

INDEX = Path("data", FOREIGN_INDEX)


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch, group):
    monkeypatch.chdir(tmp_path)
    for name in ("latents", "latte"):
        Path(f"{name}.yaml").write_text(f"{{{CONFIGS[name]}}}")


def write_shards(*labels: bytes | None) -> None:
    """Three videos of two clips each, which do not state their length."""
    samples = []
    for colour, label in zip(COLOURS, labels, strict=True):
        write_video(Path("video.mp4"), flat(colour, frames=18), fps=25)
        members = {"mp4": Path("video.mp4").read_bytes()}
        samples.append((colour, members | ({"cls": label} if label else {})))
    Path("data").mkdir()
    write_tar(Path("data/0.tar"), samples)


def latents(*words: str) -> LatentDataset:
    train("latents", *words)
    return LatentDataset(Path("runs/latents/train"))


def test_videos_of_unknown_length_are_refused_until_their_headers_are_read():
    write_shards(b"0", b"1", b"1")
    with pytest.raises(ConfigError, match="3 videos of unknown length would give only their first"):
        latents()
    INDEX.unlink()
    assert cli.main(["data", "list", "data", "--headers"]) == 0
    assert len(latents()) == 6


@pytest.mark.parametrize("word", ["windows=first", "num=3"])
def test_one_clip_of_each_video_needs_no_length(word):
    write_shards(b"0", None, None)  # a stray label makes no classes
    assert len(latents(word)) == 3


def test_a_sample_without_a_label_does_not_cost_the_others_theirs():
    write_shards(b"0", None, b"1")
    line = "1 of 3 samples have no label, such as green"
    with pytest.raises(ConfigError, match=line):
        latents()
    with pytest.raises(ConfigError, match=line):
        train("latte", f"latents={{vae: 'box:pca', train: data, {SIZE}}}", "denoiser.num_classes=0")
    remedy = "data prepare data out --columns label= --frames 9 --short-side 32 --processes 1"
    assert cli.main(remedy.split()) == 0
    assert latents("train=out/train").classes == ()


def test_work_on_the_index_of_an_earlier_release_goes_on():
    write_shards(b"0", None, b"1")
    ShardIndex.open("data")
    INDEX.write_text(re.sub(f'(?<="{formats.RELEASE_KEY}": ")[^"]+', "0.9.0", INDEX.read_text()))
    assert len(latents()) == 3
