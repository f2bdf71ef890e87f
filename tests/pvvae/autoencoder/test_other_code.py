"""A trained model in other people's code: token ids and impossible sizes."""

from dataclasses import replace

import numpy as np
import pytest

from arch.bottlenecks import FSQConfig
from pvvae.autoencoder import Autoencoder
from pvvae.errors import ConfigError
from pvvae.pretrained.vae_folder import describe
from pvvae.toy.shapes import ball_clips
from tests.arch.small_vit import small
from tests.support.tiny import tiny_vae


def test_the_wrong_tokens_of_normalised_latents_are_given_only_on_request():
    config = replace(small(), latent_channels=4, bottleneck=FSQConfig())
    network = tiny_vae(config)
    vae = Autoencoder(network, describe(network, config, mean=[0.1] * 4, std=[0.3] * 4))
    frames = ball_clips(1)[0]
    normalised = vae.encode_video(frames).latents
    with pytest.raises(ValueError, match="normalized=False"):
        vae.tokens(normalised)
    right = vae.tokens(vae.encode_video(frames, normalized=False).latents)
    assert not vae.tokens(normalised, strict=False).equal(right)


def test_impossible_sizes_are_refused():
    for sizes in ({"num": 0}, {"num": 1, "side": -1}, {"num": 10**6, "side": 4096}):
        with pytest.raises(ConfigError, match=r"must be|do not fit into memory"):
            ball_clips(**sizes)
    frame = np.zeros((1, 4096, 4096, 3), np.uint8)
    with pytest.raises(ConfigError, match="do not fit into memory"):
        Autoencoder.from_pretrained("box:balls").encode_video(frame, frames=99997, normalized=False)
