"""Masks, regularizers and pixel losses. Each file here is found without being listed."""

from pvvae.model import LatentMask
from pvvae.vae.plugins.features import FrozenFeatures
from pvvae.vae.plugins.interface import (
    DecoderInput,
    Draws,
    Encoded,
    Grid,
    LatentLossConfig,
    PixelLossConfig,
    Regularizer,
    RegularizerConfig,
)
from pvvae.vae.plugins.masking import MaskingConfig

__all__ = [
    "DecoderInput",
    "Draws",
    "Encoded",
    "FrozenFeatures",
    "Grid",
    "LatentLossConfig",
    "LatentMask",
    "MaskingConfig",
    "PixelLossConfig",
    "Regularizer",
    "RegularizerConfig",
]
