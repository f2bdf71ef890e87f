"""The judges beside I3D see what they are meant to see."""

import numpy as np
import pytest
import torch

from arch.pca import PCAConfig
from pvvae.errors import ConfigError
from pvvae.evaluate.judges import Judges
from pvvae.evaluate.reconstruction import check_inner_frames, inner_frames, interpolated
from pvvae.lab.demo.clips import real_clip
from pvvae.metrics.motion import motion_features
from pvvae.vae.plugins import FrozenFeatures
from tests.support.objective_plugins import write_small_jepa
from tools.rank_judges import ranking

CPU = torch.device("cpu")


@pytest.fixture(scope="module")
def image():
    return real_clip().frames[0]


def pan(image, right, down=0, frames=5):
    return np.stack([np.roll(image, (t * down, t * right), (0, 1)) for t in range(frames)])


@pytest.mark.parametrize(("right", "down", "direction"), [(1, 0, 0), (0, 1, 2), (-1, -1, 5)])
def test_a_pan_fills_the_bin_of_its_direction_and_hardly_accelerates(image, right, down, direction):
    found = motion_features(torch.from_numpy(pan(image, right, down))[None])
    velocity, acceleration = found.view(2, 4, 8).mean(1)
    assert velocity.argmax() == direction
    assert velocity.sum() == pytest.approx(100 * np.log2(1 + 2 * np.hypot(right, down)), rel=0.2)
    assert acceleration.sum() < 0.3 * velocity.sum()


def test_the_motion_distance_minds_frozen_and_shuffled_clips_more_than_blurred_ones(image):
    clips = [pan(np.roll(image, 9 * i, 1), 1 + i % 2) for i in range(8)]
    found = ranking(clips, ["motion"], fvd_sides=())
    value = {name: metrics["motion_distance"].value for name, metrics in found.items()}
    assert 3 * max(value["real"], value["blurred"]) < min(value["frozen"], value["shuffled"])


def test_a_video_model_sees_the_order_of_frames_and_is_no_image_model(image, tmp_path):
    write_small_jepa(tmp_path / "jepa")
    judges, clip = Judges([str(tmp_path / "jepa")], device=CPU), torch.from_numpy(pan(image, 3))
    (forward,) = judges.row(clip[None], real=True).values()
    (swapped,) = judges.row(clip[None, [1, 0, 3, 2, 4]], real=True).values()
    assert forward.shape == (1, 24)
    assert not torch.allclose(forward, swapped, atol=1e-3)
    with pytest.raises(ValueError, match="takes videos"):
        FrozenFeatures(str(tmp_path / "jepa"))


@pytest.mark.parametrize(
    ("names", "message"),
    [(["a/net", "b/Net"], "both fd_net"), (["/no/model"], "judges: model /no/model cannot be")],
)
def test_a_judge_that_cannot_be_used_is_one_line(names, message):
    with pytest.raises(ConfigError, match=message):
        Judges(names, device=CPU)


@torch.no_grad()
def test_tfvd_decodes_the_means_of_the_original_neighbours():
    backbone = PCAConfig(latent_channels=2, stride=(4, 2)).build()

    def latents(*values):
        return torch.tensor(values).view(1, 1, -1, 1, 1).expand(1, 2, -1, 1, 1)

    found = interpolated(backbone, latents(0.0, 8.0, 2.0, 4.0, 10.0))
    wanted = backbone.decode(latents(0.0, 1.0, 6.0, 6.0, 10.0))
    torch.testing.assert_close(found, wanted[:, :, 1:13])
    assert torch.equal(inner_frames(wanted, backbone), wanted[:, :, 1:13])
    check_inner_frames(17, backbone)
    with pytest.raises(ConfigError, match="needs clips of 17 frames, got 13"):
        check_inner_frames(13, backbone)
