"""Wan's VAEs in small, diffusers' of the same sizes, and what the published folders say."""

from typing import Any

import torch

from arch.interop.packages import class_of_diffusers
from arch.wan import WanConfig

TINY: dict[str, Any] = {
    "latent_channels": 4,
    "encoder_width": 8,
    "decoder_width": 8,
    "multipliers": (1, 2, 4, 4),
    "blocks": 1,
    "time": (False, True, True),
}

WAN22 = WanConfig(**TINY, shortcuts=True, patch=2)

CONFIGS: dict[str, dict[str, Any]] = {
    "wan2.1": {
        "_class_name": "AutoencoderKLWan",
        "_diffusers_version": "0.33.0.dev0",
        "attn_scales": [],
        "base_dim": 96,
        "dim_mult": [1, 2, 4, 4],
        "dropout": 0.0,
        "num_res_blocks": 2,
        "temperal_downsample": [False, True, True],
        "z_dim": 16,
    },
    "wan2.2": {
        "_class_name": "AutoencoderKLWan",
        "_diffusers_version": "0.35.0.dev0",
        "attn_scales": [],
        "base_dim": 160,
        "clip_output": False,
        "decoder_base_dim": 256,
        "dim_mult": [1, 2, 4, 4],
        "dropout": 0.0,
        "in_channels": 12,
        "is_residual": True,
        "num_res_blocks": 2,
        "out_channels": 12,
        "patch_size": 2,
        "scale_factor_spatial": 16,
        "scale_factor_temporal": 4,
        "temperal_downsample": [False, True, True],
        "z_dim": 48,
    },
}
"""The files ``vae/config.json`` of Wan2.1-T2V-1.3B-Diffusers and Wan2.2-TI2V-5B-Diffusers, without
``latents_mean`` and ``latents_std``."""


def theirs(config: WanConfig) -> Any:
    """The network as diffusers builds it, with every weight a little off its start."""
    torch.manual_seed(0)
    network = class_of_diffusers("AutoencoderKLWan")(**config.arguments()).eval()
    with torch.no_grad():
        for parameter in network.parameters():
            parameter.add_(0.02 * torch.randn_like(parameter))
    return network
