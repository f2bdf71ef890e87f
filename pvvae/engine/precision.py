"""Checking that the GPU supports the chosen precision."""

import torch

from pvvae.engine.settings import EngineConfig
from pvvae.errors import ConfigError


def check_precision(config: EngineConfig) -> None:
    """Reject bf16 on a GPU that only emulates it.

    GPUs before Ampere can store bf16, but cuDNN has no bf16 convolutions for them. torch's fallback
    is many times slower and needs more memory.

    Raises:
        ConfigError: with the settings for training in fp32.
    """
    if config.precision != "bf16" or not torch.cuda.is_available():
        return
    if not torch.cuda.is_bf16_supported(including_emulation=False):
        raise ConfigError(
            f"engine.precision: {torch.cuda.get_device_name()} does not compute in bf16; use "
            "engine.precision=fp32, and discriminator_engine.precision=fp32 too if there is a "
            "discriminator (configs/own/8gb_fp32.yaml does)"
        )
