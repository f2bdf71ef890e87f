"""Masks, regularizers and pixel losses. Importing this package registers the shipped ones."""

from pvvae.model import LatentMask
from pvvae.vae.plugins import alignment as alignment
from pvvae.vae.plugins import dino as dino
from pvvae.vae.plugins import latent_noise as latent_noise
from pvvae.vae.plugins import local_correlation as local_correlation
from pvvae.vae.plugins import log_error as log_error
from pvvae.vae.plugins import scale_equivariance as scale_equivariance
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
