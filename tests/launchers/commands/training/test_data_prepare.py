"""From a folder of videos to what configs/own train on."""

import subprocess
import sys
from pathlib import Path

import pytest

from launchers import cli, packing_options
from pvvae.data.clips import DataConfig, TrainingClips
from pvvae.data.schedule import Bucket
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.video import write_video
from tests.launchers.squares import FPS, moving_squares
from tests.support.processes import ROOT


@pytest.mark.parametrize("words", [(), ("--held-out", "2.mp4")])
def test_one_line_makes_the_two_folders_that_own_configs_read(
    words: tuple[str, ...], tmp_path: Path
) -> None:
    for number in range(4):
        path = tmp_path / f"videos/{number}.mp4"
        path.parent.mkdir(exist_ok=True)
        write_video(path, moving_squares(17 + number, 52, 70), fps=FPS)
    out = tmp_path / "data/mine"
    line = ["data", "prepare", str(path.parent), str(out), "--short-side", "48", *words]
    assert cli.main(line) == 0
    train, held_out = (ShardIndex.open(out / name) for name in ("train", "held_out"))
    assert (len(train), len(held_out)) == (3, 1)
    assert not {*train.column("source").tolist()} & {*held_out.column("source").tolist()}
    shared = (ROOT / "configs/own/data.yaml").read_text()
    assert "train: data/mine/train\n  held_out: data/mine/held_out\n" in shared


def test_clips_of_the_usual_size_are_made_with_a_word_about_larger_ones(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "videos").mkdir()
    write_video(tmp_path / "videos/a.mp4", moving_squares(34, 132, 140), fps=FPS)
    line = ["data", "prepare", str(tmp_path / "videos"), str(tmp_path / "out")]
    word = "for those: --config configs/cnn/predictive.yaml\n"
    assert cli.main(line) == 0
    assert word in capsys.readouterr().err
    assert cli.main([*line[:3], str(tmp_path / "small"), "--short-side", "132"]) == 0
    assert word not in capsys.readouterr().err


def test_a_long_pack_without_a_size_ends_before_anything_is_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "videos").mkdir()
    write_video(tmp_path / "videos/a.mp4", moving_squares(34, 258, 260), fps=FPS)
    line = ["data", "prepare", str(tmp_path / "videos"), str(tmp_path / "out")]
    monkeypatch.setattr(packing_options, "PIXELS_PER_HOUR", 1000)
    assert cli.main(line) != 0
    assert "choose a clip size first: --short-side 256" in capsys.readouterr().err
    assert not (tmp_path / "out").exists()
    assert cli.main([*line, "--short-side", "256"]) == 0
    assert cli.main(line) == 0  # what is there has a size


def test_nobody_waits_for_a_network_library(tmp_path: Path) -> None:
    line = ["data", "pack", "tests/data", str(tmp_path), "--frames", "5", "--short-side", "32"]
    code = (
        f"import sys; from launchers.cli import main; print(main({line}), 'torch' in sys.modules)"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.endswith("\n0 False\n")


def test_headers_are_believed_and_no_cut_is_looked_for(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "videos").mkdir()
    for number in range(2):
        path = tmp_path / f"videos/{number}.mp4"
        write_video(path, moving_squares(17 + number, 132, 140), fps=FPS)
    line = ["data", "prepare", str(path.parent), str(tmp_path / "out"), "--check", "headers"]
    assert cli.main(line) != 0
    assert "--check headers: only with --store file" in capsys.readouterr().err
    assert cli.main([*line, "--store", "file"]) == 0
    assert "videos were not decoded" in capsys.readouterr().out


def test_clips_made_for_a_config_with_a_rate_can_be_trained_on_at_that_rate(tmp_path: Path) -> None:
    (tmp_path / "videos").mkdir()
    for number in range(2):  # five seconds each
        frames = moving_squares(60 + number, 70, 80)
        write_video(tmp_path / f"videos/{number}.mp4", frames, fps=FPS)
    config = tmp_path / "config.yaml"
    tiny = ROOT / "configs/tiny/cnn/predictive.yaml"
    config.write_text(f"extends: {tiny}\nrun: {tmp_path}/run\ndata: {{fps: 4}}\n")
    out = tmp_path / "out"
    line = ["data", "prepare", str(tmp_path / "videos"), str(out), "--config", str(config)]
    assert cli.main(line) == 0
    bucket = Bucket(frames=17, height=64, width=64, batch=1)
    data = DataConfig(train=str(out / "train"), slots=1, buckets=(bucket,), fps=4)
    clips = TrainingClips(data, steps=1, seed=0)
    assert clips.index.column("fps").tolist() == [4.0]
    assert clips.batch(0, 0).x.shape == (1, 3, 17, 64, 64)
