"""The probe of boxes finds what features hold, and nothing in features that hold nothing."""

import numpy as np
import pytest

from tests.tools.spots import spots, straight
from tools.object_paths import Footage
from tools.probe_boxes import probed, scores, targets_of, tracked

FILMS = np.repeat(list("abcdefgh"), 25)


@pytest.mark.parametrize("width", [12, 600])
def test_a_probe_reads_the_position_and_does_not_invent_the_displacement(width):
    rng = np.random.default_rng(0)
    targets = rng.normal(size=(300, 2, 2))
    features = np.hstack([targets[:, 0], rng.normal(size=(300, 8))]) @ rng.normal(size=(10, width))
    guess = probed(features[:200], targets[:200], FILMS, features[200:])
    position, displacement = np.linalg.norm(guess - targets[200:], axis=-1).mean(axis=0)
    assert position < 0.01
    assert displacement == pytest.approx(np.linalg.norm(targets[200:, 1], axis=-1).mean(), rel=0.05)


def test_the_tracker_continues_a_straight_path_and_saves_the_error_of_standing_still():
    paths = straight(0)
    footage, truth = Footage(spots(paths), [], np.repeat(list("abcdef"), 4)), targets_of(paths)
    guesses = {"still": truth * [[1], [0]] + [[1], [0]], "tracker": tracked(footage)}
    found = scores(footage, truth, guesses, baseline="still")
    steps = 4 * np.abs(np.diff(paths)).mean()
    assert found["still"]["displacement"]["value"] == pytest.approx(steps, abs=1e-3)
    assert found["tracker"]["position"]["value"] < 0.1
    assert found["tracker"]["displacement_saved"]["value"] > 0.97
