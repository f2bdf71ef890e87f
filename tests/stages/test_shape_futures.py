"""A shape that is moved the right way is told from one that only fades."""

import json
from pathlib import Path

import numpy as np
import pytest

from pvvae.errors import ConfigError
from pvvae.evaluate.futures import repeated
from pvvae.toy.shapes import GROUND
from stages import program
from stages.evaluations import evaluate_shape_futures
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")


def measure(run: Path, *words: str) -> dict[str, float]:
    given = [f"run={run}", "vae=box:vit", "num=5", "side=32", *words]
    start, config = program.load(CONFIGS / "shared/evaluate_shape_futures.yaml", given)
    start(config)
    metrics = json.loads((run / "results.json").read_text())["metrics"]
    return {name: found["value"] for name, found in metrics.items()}


def test_a_vae_is_held_against_repetition(tmp_path):
    found = measure(tmp_path / "run")
    ratio = found["moving_predicted_mse"] / found["moving_repeated_mse"]
    assert found["moving_against_repeated"] == pytest.approx(ratio - 1)
    assert found["repeated_distance"] > 8 * 0.6  # eight frames at the lowest speed


def test_the_true_future_has_no_error(tmp_path, monkeypatch):
    monkeypatch.setattr(evaluate_shape_futures, "predicted", lambda vae, clip, **_: clip)
    found = measure(tmp_path / "run")
    assert (found["moving_against_repeated"], found["predicted_distance"]) == (-1, 0)


def test_a_shape_that_fades_in_its_place_gains_nothing(tmp_path, monkeypatch):
    def faded(vae, clip, *, observed, seed):
        return ((repeated(clip, observed=observed) + np.array(GROUND)) // 2).astype(np.uint8)

    monkeypatch.setattr(evaluate_shape_futures, "predicted", faded)
    found = measure(tmp_path / "run")
    assert found["moving_against_repeated"] > 0
    assert found["predicted_distance"] == pytest.approx(found["repeated_distance"], abs=0.1)


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("side=30", "side: this VAE takes multiples of 8 pixels, got 30"),
        ("observed=17", r"observed: must be less than frames \(17\), got 17"),
    ],
)
def test_clips_that_cannot_be_predicted_are_refused_by_their_key(word, message, tmp_path):
    with pytest.raises(ConfigError, match=message):
        measure(tmp_path / "run", word)
