"""What clips a command makes, and when it asks for their size first."""

from pathlib import Path

import pytest

from launchers.cli import parse
from launchers.packing_options import ChosenClips, chosen_clips
from pvvae.data.prepare.headers import Header
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Source
from pvvae.errors import ConfigError
from tests.support.processes import ROOT

PREDICTIVE = str(ROOT / "configs/cnn/predictive.yaml")


def chosen(*words: str, command: str = "prepare") -> ChosenClips:
    """What a command line says of its clips."""
    return chosen_clips(parse(["data", command, "VIDEOS", "out", *words]))


def headers(*, hours: float, size: tuple[int, int]) -> list[Header]:
    """One video of 30 frames a second."""
    source = Source(path=Path("a.mp4"), name="a.mp4")
    return [Header(source, "a", 1, round(hours * 3600 * 30), size=size)]


def test_a_file_says_what_clips_are_made_and_the_command_line_comes_before_it(tmp_path: Path):
    (tmp_path / "base.yaml").write_text("{store: video, group: 4, short_side: 384}")
    file = tmp_path / "settings.yaml"
    file.write_text("extends: base.yaml\nquality: 23\nfps: 24\ndrop_cuts: false\n")
    clips = chosen("--config", str(file), "--group", "12")
    assert clips.settings == PackSettings(
        store="video", group=12, quality=23, short_side=384, fps=24.0
    )
    assert clips.notice == ""
    assert chosen().settings == PackSettings(drop_cuts=True)
    assert chosen(command="pack").settings == PackSettings()


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("qualty: 20", "qualty: PackSettings has no such key; did you mean 'quality'?"),
        ("quality: 99", "quality: must be in [0, 51], got 99"),
        ("store: videos", "store: must be one of frames, file, video; got 'videos'"),
    ],
)
def test_a_mistake_in_that_file_is_named(text: str, said: str, tmp_path: Path):
    file = tmp_path / "settings.yaml"
    file.write_text(text)
    with pytest.raises(ConfigError) as error:
        chosen("--config", str(file))
    assert str(error.value) == f"{file}: {said}"


def test_a_training_config_says_what_it_needs(tmp_path: Path):
    assert chosen("--config", PREDICTIVE).settings.short_side == 512
    slow = tmp_path / "slow.yaml"
    slow.write_text(f"extends: {PREDICTIVE}\nrun: runs/slow\ndata: {{fps: 8}}\n")
    assert chosen("--config", str(slow)).settings.fps == 8
    assert chosen("--config", str(slow), "--store", "file").settings.fps is None


def test_the_size_is_asked_for_before_an_hour_goes_into_it():
    long = headers(hours=3, size=(1080, 1920))
    with pytest.raises(ConfigError, match=r"4\.2 hours.* --short-side 256 .* --config configs/cnn"):
        chosen().check_size(long, processes=1)
    chosen().check_size(long, processes=8)
    chosen().check_size(headers(hours=0.5, size=(1080, 1920)), processes=1)
    chosen().check_size(headers(hours=1000, size=(240, 320)), processes=1)  # no larger ones in it
    for words in (["--short-side", "256"], ["--config", PREDICTIVE], ["--store", "file"]):
        chosen(*words).check_size(long, processes=1)
