import numpy as np
import pytest
import torch
from scipy.ndimage import gaussian_filter

from pvvae.evaluate.futures import predicted_flow_errors, predicted_motion

SEEN = 5


def panning():
    texture = gaussian_filter(np.random.default_rng(0).standard_normal((3, 64, 96)), (0, 2, 2))
    frames = [texture[:, :, t : t + 64] for t in range(17)]
    return torch.tensor(np.stack(frames, axis=1)[None] / abs(texture).max()).float()


def score(predicted, x):
    row = predicted_flow_errors(predicted, x, seen=SEEN)
    return predicted_motion([row], seed=0)["predicted_motion_explained"]


def test_a_blur_lowers_the_error_but_explains_no_motion():
    x = panning()
    frozen = x[:, :, SEEN - 1 : SEEN].expand_as(x)
    blurred = torch.tensor(gaussian_filter(frozen.numpy(), (0, 0, 0, 6, 6)))
    errors = [(made - x)[:, :, SEEN:].square().mean() for made in (blurred, frozen)]
    assert errors[0] < 0.7 * errors[1]
    assert score(blurred, x).value == pytest.approx(0, abs=0.01)
    assert "hardly predicts motion" in score(blurred, x).note
    assert (score(x, x).value, score(x, x).note) == (1, None)


def test_too_few_predicted_frames_give_no_score():
    x = panning()[:, :, :9]
    assert predicted_motion([predicted_flow_errors(x, x, seen=SEEN)], seed=0) == {}


def test_a_vae_whose_tracks_are_right_is_not_said_to_predict_no_motion():
    sums = {"predicted_flow_errors": [[9.0, 10.0]], "predicted_track_errors": [[4.0, 10.0]]}
    row = {name: torch.tensor(one) for name, one in sums.items()}
    tracked, by_flow = predicted_motion([row], seed=0).values()
    assert (tracked.value, tracked.note) == (pytest.approx(0.6), None)
    assert by_flow.value == pytest.approx(0.1) and "misses small objects" in by_flow.note
    earlier = {"predicted_flow_errors": row["predicted_flow_errors"]}
    assert list(predicted_motion([row, earlier], seed=0)) == ["predicted_motion_explained"]
