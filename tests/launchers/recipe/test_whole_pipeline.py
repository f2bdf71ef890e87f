import json
from pathlib import Path

import pytest

from launchers import cli
from launchers.jobs.command import StageCommand
from tests.launchers.recipe.conftest import paper, write_videos
from tests.stages.flat_project import train

pytestmark = [pytest.mark.matrix, pytest.mark.usefixtures("group")]


def test_one_small_portrait_video_ends_in_a_page_with_step_0_and_the_pca():
    write_videos('it\'s "one"', size=(60, 40), count=1, frames=55)
    words = ["steps=2", "num=2", "sampler.steps=2", "prepare.processes=1"]
    pipeline = paper('videos=it\'s "one"/60_0.mp4', "size=tiny", *words, network="vit")
    assert not pipeline.problems
    for command in pipeline.commands:
        if isinstance(command, StageCommand):
            train(str(command.config.with_suffix("")), *command.overrides)
        else:
            assert cli.main(command.words) == 0

    results = Path("runs/vit_tiny/evaluate_reconstruction/results.json").read_text()
    metrics = json.loads(results)["metrics"]
    for score in ("psnr", "ssim", "lpips"):
        assert len({metrics[f"{row}{score}"]["value"] for row in ("", "untrained_", "pca_")}) == 3
    assert "rfvd" not in metrics  # one clip is held out
    page = Path(pipeline.result).read_text()
    assert "PCA" in page and "step 0" in page.lower()
