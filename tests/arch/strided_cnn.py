"""Small CNNs at every stride but the paper's."""

import itertools

from arch.cnn import SPACE_STRIDES, TIME_STRIDES, CNNConfig
from arch.interface import BackboneConfig, LatentFacts, Stride
from pvvae import config as codec

STRIDES = [one for one in itertools.product(TIME_STRIDES, SPACE_STRIDES) if one != (4, 16)]
SMALL = {
    "name": "cnn",
    "encoder_channels": [4, 8, 8, 16, 16],
    "decoder_channels": [4, 8, 8, 16, 16],
    "encoder_blocks": [0, 0, 1, 0, 0],
    "decoder_blocks": [0, 0, 1, 0, 0],
    "encoder_attentions": 1,
    "decoder_attentions": 1,
    "head_dim": 8,
}


def strided(time, space, channels=4, plain=SMALL):
    keys = CNNConfig.keys_for_latent(LatentFacts(channels, Stride(time, space)), plain)
    return codec.decode(BackboneConfig, plain | keys, "backbone")
