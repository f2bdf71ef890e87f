"""The CNN at other strides than the paper's."""

import dataclasses

import pytest
import torch

from arch.interface import BackboneConfig
from pvvae import config as codec
from pvvae.config.codec import with_defaults
from tests.arch import contract
from tests.arch.strided_cnn import STRIDES, strided
from tests.support.tiny import CONFIGS


@pytest.mark.parametrize("stride", STRIDES, ids=str)
@pytest.mark.parametrize(
    "promise",
    [
        contract.check_network,
        contract.a_chunk_ends_with_a_group,
        contract.every_parameter_learns,
    ],
)
def test_every_stride_is_causal_and_streams_exactly(promise, stride):
    backbone = strided(*stride).build()
    assert backbone.stride == stride and backbone.causal and backbone.streams
    promise(strided(*stride))


@pytest.mark.parametrize("stride", STRIDES, ids=str)
def test_the_decoder_is_causal_and_inference_equals_training(stride):
    backbone = contract.awake(strided(*stride))
    x = contract.clip(backbone, 3, cells=(1, 2))
    z = backbone.encode(x).mean
    whole = backbone.decode(z)
    with torch.no_grad():
        torch.testing.assert_close(backbone.eval().encode(x).mean, z, **contract.EXACT)
        start = backbone.decode(z[:, :, :2])
    torch.testing.assert_close(start, whole[:, :, : 1 + stride[0]], **contract.EXACT)


def test_the_papers_stride_is_in_no_stored_config_and_any_other_is():
    usual, other = strided(4, 16), strided(8, 16)
    assert "stride" not in codec.encode(usual) and codec.encode(other)["stride"] == [8, 16]
    assert codec.decode(BackboneConfig, codec.encode(other)) == other
    stored = codec.encode(usual)
    assert with_defaults(stored, usual) == stored
    assert codec.differences(with_defaults(stored, other), codec.encode(other)) == [
        "stride: [4, 16] != [8, 16]"
    ]


@pytest.mark.parametrize(
    ("latent", "widths", "shortcuts"),
    [
        ((4, 16, 64), (48, 128, 256, 512, 1024), None),
        ((4, 8, 16), (48, 128, 256, 512), None),
        ((4, 16, 48), (48, 128, 256, 512, 1024), 32),
        ((8, 32, 1024), (48, 128, 256, 512, 1024, 1024), 512),
    ],
)
def test_a_latent_drops_or_repeats_the_coarsest_resolution(latent, widths, shortcuts):
    config = strided(*latent, plain=codec.read_yaml(CONFIGS / "cnn/backbone.yaml")["backbone"])
    assert (config.encoder_channels, config.shortcut_channels) == (widths, shortcuts)


@pytest.mark.parametrize(
    ("stride", "message"),
    [
        ((2, 16), "stride: the CNN compresses time by 4 or 8, .* got 2 and 16"),
        ((4, 12), "stride: .* space by 8, 16 or 32; got 4 and 12"),
        ((4, 8), r"encoder_channels: must have 4 entries, .* stride \[4, 8\], got 5"),
    ],
)
def test_a_stride_that_the_network_does_not_have_is_refused(stride, message):
    with pytest.raises(ValueError, match=message):
        dataclasses.replace(strided(4, 16), stride=stride)
