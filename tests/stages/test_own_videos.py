"""The pipeline for users' videos gives a result or one clear line, whatever is in the folder."""

import json
from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from launchers.pipelines.pipeline import read_pipeline
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.video.video import write_video
from tests.stages.flat_project import clips, train

pytestmark = [pytest.mark.matrix, pytest.mark.usefixtures("group")]
SHORTER = {
    "vae": [
        "steps=2",
        "data.buckets=[{frames: 17, height: 64, width: 64, batch: 1}]",
        "loop.log_every=1",
    ],
    "cpu": ["steps=10", "denoiser.memory=8", "loop.log_every=1"],
    "samples": ["num=2", "sampler.steps=2"],
}


def write_videos(*, count=3, frames=40, size=(128, 160), speed=1):
    height, width = size
    for number in range(count):
        blocks = np.random.default_rng(number).integers(256, size=(32, 32, 3), dtype=np.uint8)
        picture = blocks.repeat(16, 0).repeat(16, 1)
        video = [picture[:height, speed * t : speed * t + width] for t in range(frames)]
        write_video(Path("videos", f"{number}.mp4"), np.stack(video), fps=25)


def commands():
    pipeline = read_pipeline(SHIPPED_CONFIGS / "lapped/cpu/pipeline.yaml", ["videos=videos"])
    return [list(command.words) for command in pipeline.commands]


@pytest.mark.parametrize(
    "videos",
    [{"count": 1, "frames": 120}, {"count": 1, "frames": 34}, {"speed": 0}, {"size": (228, 128)}],
    ids=["one video", "two clips", "still", "portrait"],
)
def test_an_unusual_folder_ends_in_samples(videos, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    write_videos(**videos)
    for words in commands():
        if words[0] == "train":
            config = SHIPPED_CONFIGS.parent / words[1]
            train(str(config.with_suffix("")), *SHORTER.get(config.stem, []))
        else:
            assert cli.main(words) == 0, capsys.readouterr().err
    for log in Path("runs").rglob("metrics.jsonl"):
        for line in log.read_text().splitlines():
            json.loads(line, parse_constant=pytest.fail)
    samples = clips(Path("runs/lapped/cpu/samples"))
    assert samples.shape == (2, 17, 128, 128, 3) and samples.std() > 1
    assert "nearest training clip" in Path("report/lapped_cpu/index.html").read_text()


def test_videos_that_are_too_short_are_refused_before_training(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    write_videos(frames=9)
    assert cli.main(commands()[0]) == 2
    assert "17" in capsys.readouterr().err.splitlines()[-1]
