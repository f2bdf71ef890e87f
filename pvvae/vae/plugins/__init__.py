"""Masks, regularizers and pixel losses. Each file here is found without being listed."""

from arch.interface import FrozenFeatures
from pvvae.model import LatentMask
from pvvae.vae.plugins.interface import (
    Decoded,
    DecoderInput,
    Draws,
    Encoded,
    FeatureLossConfig,
    Grid,
    LatentLossConfig,
    PixelLossConfig,
    Regularizer,
    RegularizerConfig,
)
from pvvae.vae.plugins.masking import MaskingConfig

__all__ = [
    "Decoded",
    "DecoderInput",
    "Draws",
    "Encoded",
    "FeatureLossConfig",
    "FrozenFeatures",
    "Grid",
    "LatentLossConfig",
    "LatentMask",
    "MaskingConfig",
    "PixelLossConfig",
    "Regularizer",
    "RegularizerConfig",
]
