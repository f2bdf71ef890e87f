from pathlib import Path

import numpy as np
import pytest

from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.video.video import write_video
from stages import program
from tests.support.own_configs import configs_copied_to


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def checkout(tmp_path):
    """The working folder has the shipped configs, as a user's clone of the project does."""
    with configs_copied_to(tmp_path):
        yield


def write_videos(folder="videos", *, size=(64, 96), count=3, frames=20):
    height, width = size
    for number in range(count):
        blocks = np.random.default_rng(number).integers(256, size=(80, 120, 3), dtype=np.uint8)
        picture = blocks.repeat(8, 0).repeat(8, 1)
        video = [picture[:height, t : t + width] for t in range(frames)]
        write_video(Path(folder, f"{height}_{number}.mp4"), np.stack(video), fps=25)


def paper(*words, network="cnn"):
    return read_pipeline(SHIPPED_CONFIGS / network / "pipeline.yaml", words)


def changed(one, other):
    return {line.partition(":")[0].partition("[")[0] for line in codec.differences(one, other)}


def configs_of(pipeline):
    """By stage, the config that the words of its command give, as a Slurm job would read them."""
    commands = [one for one in pipeline.commands if isinstance(one, StageCommand)]
    configs = [program.load(one.config, one.overrides)[1] for one in commands]
    return {program.resolved(config)["stage"]: config for config in configs}
