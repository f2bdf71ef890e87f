"""Videos of a phone, held upright or not, in one training."""

import json
import re
from collections import defaultdict
from pathlib import Path

import pytest

from launchers import cli
from pvvae.data.clips import TrainingClips
from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from stages import program
from tests.launchers.squares import FPS, moving_squares
from tests.stages.short import run_stage
from tests.support.processes import ROOT
from tests.support.tiny import CONFIGS

Taken = dict[tuple[int, int], set[str]]
UPRIGHT, WIDE = "upright.mp4", "wide.mp4"
SIZES = [(64, 32), (32, 64), (48, 48)]
BUCKETS = json.dumps([{"frames": 17, "height": h, "width": w, "batch": 1} for h, w in SIZES])


def packed(folder: Path, *names: str, short_side: int) -> Path:
    """A clip of 9 : 16 or 16 : 9 of each name."""
    (folder / "videos").mkdir()
    for name in names:
        sides = short_side * 16 // 9, short_side
        frames = moving_squares(17, *(sides if name == UPRIGHT else sides[::-1]))
        write_video(folder / "videos" / name, frames, fps=FPS)
    pack(folder / "videos", folder / "shards", short_side=short_side)
    return folder / "shards"


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return packed(tmp_path_factory.mktemp("small"), UPRIGHT, WIDE, short_side=48)


def taken(clips: TrainingClips) -> Taken:
    """Videos by the height and width that they were cropped to."""
    samples = [clips.index.sample(i) for i in range(len(clips.index))]
    sources = {sample.key: sample.source for sample in samples}
    found: Taken = defaultdict(set)
    for step in clips.iterate(0, range(clips.schedule.micro_batches)):
        for batch in step:
            height, width = batch.x.shape[3:]
            found[height, width].update(sources[key] for key in batch.keys)
    return found


def recipe(folder: Path) -> Path:
    """The config of the recipe, saved where it says."""
    (folder / "configs").symlink_to(CONFIGS)
    blocks = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/data.md").read_text(), re.DOTALL)
    (text,) = [block for block in blocks if "upright" in block]
    (folder / "shapes.yaml").write_text(text)
    return folder / "shapes.yaml"


def test_every_shape_of_the_recipe_gets_the_videos_that_fill_it(tmp_path: Path) -> None:
    shards = packed(tmp_path, UPRIGHT, WIDE, short_side=256)
    words = [f"data.train={shards}", "data.held_out=null", "data.workers=0", "data.slots=4"]
    _, config = program.load(recipe(tmp_path), [*words, "steps=2"])
    assert taken(config.open(1).train) == {
        (336, 192): {UPRIGHT},
        (192, 336): {WIDE},
        (256, 256): {UPRIGHT, WIDE},
    }
    pixels = [bucket.pixels for bucket in config.data.buckets]
    assert min(pixels) > 0.98 * max(pixels)


def test_a_shape_that_no_video_has_is_named(tmp_path: Path) -> None:
    words = [f"data.train={packed(tmp_path, UPRIGHT, short_side=256)}"]
    _, config = program.load(recipe(tmp_path), [*words, "data.held_out=null"])
    with pytest.raises(ConfigError, match=r"336 are needed; .*, or leave out data\.buckets\[1\]$"):
        config.open(1)


@pytest.mark.parametrize("arch", ["vit", "cnn"])
def test_a_network_learns_from_all_shapes(
    arch: str, small: Path, tmp_path: Path, group: None
) -> None:
    words = [f"data.train={small}", "data.held_out=null", f"data.buckets={BUCKETS}", "init=null"]
    config = run_stage("predictive", small, tmp_path, *words, "steps=3", arch=arch)
    assert taken(config.open(1).train).keys() == {*SIZES}
    lines = (tmp_path / "predictive/metrics.jsonl").read_text().splitlines()
    assert [json.loads(line)["skipped"] for line in lines] == [0, 0, 0]


def test_the_bucket_table_and_the_plan_have_all_shapes(
    small: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    config = tmp_path / "config.yaml"
    config.write_text(
        f"extends: {CONFIGS}/tiny/vit/predictive.yaml\ndiscriminator: null\n"
        f"objective: {{weight_lpips: 0, max_drop_ratio: 0}}\ndata:\n  buckets: {BUCKETS}\n"
    )
    page = tmp_path / "page"
    line = ["data", "inspect", str(small), "--config", str(config), "--out", str(page)]
    assert cli.main(line) == 0
    rows = re.findall(r"17 frames of (\d+ x \d+)</th><td>(\d)<", (page / "index.html").read_text())
    assert rows == [("32 x 64", "1"), ("64 x 32", "1"), ("48 x 48", "2")]
    capsys.readouterr()
    assert cli.main(["plan", str(config), "--nodes", "1", "--gpus", "1"]) == 0
    shapes = re.findall(r"^1 x 17x(\w+) ", capsys.readouterr().out, re.MULTILINE)
    assert shapes == ["64x32", "32x64", "48x48"]
