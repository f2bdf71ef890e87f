"""Masks, regularizers and pixel losses. Each file here is found without being listed.

Begin with ``interface.py``, which defines ``RegularizerConfig``, ``PixelLossConfig`` and their
inputs. ``masking.py`` has ``MaskingConfig`` and the masks, including the paper's ``FutureConfig``.
``regularizers.py`` and ``alignment.py`` have the losses and transforms of latents, and
``pixel_losses.py`` has the further losses on pixels. docs/objective.md shows how to write a plugin.
"""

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
