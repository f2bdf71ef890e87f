"""A clip's trajectory through the latent space."""

import numpy as np

from pvvae.lab.latents.pictures import trajectory


def test_a_straight_trajectory_is_a_line_with_its_true_steps() -> None:
    latents = np.arange(4.0, dtype=np.float32)[None, :, None, None] * np.ones((3, 1, 2, 2))
    places = trajectory(latents.astype(np.float32))
    np.testing.assert_allclose(places[:, 0], [1.5, 0.5, -0.5, -1.5], atol=1e-9)
    np.testing.assert_allclose(places[:, 1], 0, atol=1e-9)


def test_latents_of_one_group_go_nowhere() -> None:
    assert trajectory(np.ones((3, 1, 2, 2), np.float32)).tolist() == [[0.0, 0.0]]
