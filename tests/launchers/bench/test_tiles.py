import argparse
from multiprocessing import get_context
from pathlib import Path

import pytest

from launchers.bench import tiles
from launchers.memory_budget import peak_resident
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from tests.launchers.squares import FPS, moving_squares


@pytest.fixture
def video(tmp_path: Path) -> Path:
    write_video(tmp_path / "in.mp4", moving_squares(9, 120, 128), fps=FPS)
    return tmp_path / "in.mp4"


def result(run: Path, video: Path, *words: str) -> dict:
    parser = argparse.ArgumentParser()
    tiles.declare(parser)
    named = ["--run", str(run), "--video", str(video), "--frames", "5", "--tile", "96"]
    return tiles.run(parser.parse_args([*named, *words]))


def test_a_network_that_sees_one_cell_leaves_no_seams(vae_run: Path, video: Path):
    found = result(vae_run, video, "--overlaps", "0", "16")
    assert list(found["overlaps"]) == ["0", "16"]
    for decibels in found["overlaps"].values():
        assert decibels["seams"] == decibels["elsewhere"] == 100.0
        assert decibels["video at seams"] == decibels["video at seams, whole"] < 100.0
    assert found["ratios"].keys() == {"overlap 0/whole", "overlap 16/whole"}
    assert "overlap 16/whole" in tiles.table(found)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--tile", "512"), "--tile: the picture is no larger than a tile"),
        (("--tile", "40"), "--tile, --overlaps: tile size must be a multiple of 16, got 40"),
        (("--overlaps", "64"), r"--overlaps: overlap must be in \[0, 48\]"),
        (("--frames", "6"), "--frames: .*nearest valid lengths: 5, 9"),
    ],
)
def test_mistakes_are_one_line(vae_run: Path, video: Path, words, message):
    with pytest.raises(ConfigError, match=message):
        result(vae_run, video, *words)


def test_sizes_are_compared_with_the_default_and_with_controls(tmp_path: Path):
    write_video(tmp_path / "a.mp4", moving_squares(5, 16, 112), fps=FPS)
    found = result(Path("box:vit"), tmp_path, "--measure", "sizes", "--sizes", "64")
    psnr = {name: value for name, (value,) in found["psnr"].items()}
    assert psnr["default"] == psnr["tiles of 64x64 that overlap by 16"] != psnr["no tiles"]
    assert psnr["untrained"] < psnr["default"]
    best = max(value for name, value in psnr.items() if name != "baseline")
    assert found["default_below_best"] == pytest.approx(best - psnr["default"])
    assert "below the best" in tiles.table(found)


def test_memory_is_that_of_the_command_s_own_process(vae_run: Path, video: Path, monkeypatch):
    monkeypatch.setattr(tiles, "HEIGHT", 32)
    monkeypatch.setattr(tiles, "WIDTH", 48)
    ballast = b"x" * 2**30
    found = result(vae_run, video, "--measure", "memory", "--lengths", "6")
    assert 2**26 < found["runs"]["6 frames"]["peak_bytes"] < len(ballast)
    assert found["protocol"]["budget"] == 2**32
    assert "nothing shrunk to fit" in tiles.table(found)


def test_the_peak_of_a_fresh_process_leaves_out_its_parent_s():
    ballast = b"x" * 2**28
    with get_context("spawn").Pool(1) as pool:
        assert 2**20 < pool.apply(peak_resident) < len(ballast) < peak_resident()


def test_speed_is_that_of_even_tiles_beside_the_last_model(vae_run: Path, video: Path):
    words = "--measure", "speed", "--models", "tiny/vit", "tiny/cnn", "--rounds", "1"
    found = result(vae_run, video, *words, "--clip", "1x32x112")
    assert found["models"]["tiny/cnn"]["tiles"] == "tiles of 32x64 that overlap by 16"
    seconds = {name: of["seconds"][0] for name, of in found["models"].items()}
    assert found["ratios"]["tiny/vit/tiny/cnn"] == seconds["tiny/cnn"] / seconds["tiny/vit"]
    assert all(of["peak_bytes"] > of["weight_bytes"] > 0 for of in found["models"].values())


def test_windows_are_timed_with_and_without_keeping_freed_memory(video):
    found = result(Path("box:vit"), video, "--measure=windows", "--clip=1x16x96", "--rounds=1")
    small, large = found["models"]["windows"], found["models"][tiles.TENFOLD]
    assert large["tiles"] == "1x32x480"
    for ending, key in {"": "seconds", f", {tiles.KEEPING}": "seconds_keeping_memory"}.items():
        ratio = found["ratios"][f"{tiles.TENFOLD}/windows time{ending}"]
        assert ratio == large[key][0] / small[key][0]
