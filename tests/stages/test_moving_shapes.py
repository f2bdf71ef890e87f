"""Generated shapes are judged by the way that they were asked to go."""

import json
from pathlib import Path

import numpy as np
import pytest

from pvvae.errors import ConfigError
from pvvae.toy.shapes import CLASSES, GROUND, draw
from stages import program
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")


def made(folder: Path, ways: list[str], asked: list[str]) -> Path:
    """A run of samples, made by hand."""
    (folder / "clips").mkdir(parents=True)
    for i, way in enumerate(ways):
        clip = draw(way, np.random.default_rng(i)) if way else np.full((17, 64, 64, 3), GROUND)
        np.save(folder / f"clips/{i:05d}.npy", clip.astype(np.uint8))
    (folder / "labels.json").write_text(json.dumps(asked))
    return folder


def judge(samples: Path, run: Path, num: int) -> dict[str, dict[str, float]]:
    words = [f"run={run}", f"samples={samples}", f"num={num}"]
    start, config = program.load(CONFIGS / "shared/evaluate_shapes.yaml", words)
    start(config)
    found: dict[str, dict[str, float]] = json.loads((run / "results.json").read_text())["metrics"]
    return found


def test_one_that_goes_another_way_and_one_that_cannot_be_seen_count_as_wrong(
    tmp_path: Path,
) -> None:
    asked = [*CLASSES, "left", "left"]
    samples = made(tmp_path / "samples", [*CLASSES, "right", ""], asked)
    found = judge(samples, tmp_path / "run", 7)
    assert found["followed"]["value"] == pytest.approx(6 / 7)
    assert found["right_way"]["value"] == pytest.approx(5 / 7)
    assert found["degrees_off"]["value"] == pytest.approx(180 / 5, abs=1)  # one of five straight
    assert found["unsteadiness"]["value"] < 0.05
    assert found["speed_error"]["value"] < 0.01


def test_samples_of_something_else_are_refused(tmp_path: Path) -> None:
    samples = made(tmp_path / "samples", ["left", "left"], ["surfing", "diving"])
    with pytest.raises(ConfigError, match=r"no samples of moving shapes.*`pvvae data shapes`"):
        judge(samples, tmp_path / "run", 2)


def test_more_samples_than_there_are_are_refused(tmp_path: Path) -> None:
    samples = made(tmp_path / "samples", ["left", "left"], ["left", "left"])
    with pytest.raises(ConfigError, match=r"num: .* has 2 samples, not 3"):
        judge(samples, tmp_path / "run", 3)
