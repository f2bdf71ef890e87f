"""Tiny configs of the image and video autoencoders of diffusers."""

import torch

from arch.interop.packages import class_of_diffusers

NARROW = {"block_out_channels": [8] * 4, "norm_num_groups": 4, "layers_per_block": 1}
LEVELS = {"down_block_types": ["DownEncoderBlock2D"] * 2, "layers_per_block": 1}
IMAGE = LEVELS | {"up_block_types": ["UpDecoderBlock2D"] * 2, "norm_num_groups": 4}
LTX = {
    "latent_channels": 8,
    "block_out_channels": [8] * 4,
    "decoder_block_out_channels": [8] * 4,
    "layers_per_block": [1] * 5,
    "decoder_layers_per_block": [1] * 5,
    "patch_size": 2,
}
LTX2 = {
    "latent_channels": 8,
    "block_out_channels": [8, 16, 32, 64],
    "decoder_block_out_channels": [8, 16, 32],
    "layers_per_block": [1] * 5,
    "decoder_layers_per_block": [1] * 4,
    "patch_size": 2,
}
COSMOS = {
    "latent_channels": 4,
    "encoder_block_out_channels": [8] * 4,
    "decode_block_out_channels": [8] * 4,
    "num_layers": 1,
}
HUNYUAN = {"block_out_channels": [8, 8, 8, 16, 16], "layers_per_block": 1, "latent_channels": 4}
WAN = {"base_dim": 4, "num_res_blocks": 1}
VIDTOK = {"ch": 8, "num_res_blocks": 1}
# By case: the class, its arguments, and the latent config that the adapter must find.
VIDEO = {
    "ltx": ("AutoencoderKLLTXVideo", LTX, "t8s16c8"),
    "ltx-timestep": (
        "AutoencoderKLLTXVideo",
        LTX | {"timestep_conditioning": True, "decoder_inject_noise": [True] * 5},
        "t8s16c8",
    ),
    "ltx2": ("AutoencoderKLLTX2Video", LTX2, "t8s16c8"),
    "ltx2-timestep": ("AutoencoderKLLTX2Video", LTX2 | {"timestep_conditioning": True}, "t8s16c8"),
    "cosmos": ("AutoencoderKLCosmos", COSMOS, "t8s8c4"),
    "mochi": (
        "AutoencoderKLMochi",
        {
            "encoder_block_out_channels": [32] * 4,
            "decoder_block_out_channels": [32] * 4,
            "layers_per_block": [1] * 5,
        },
        "t6s8c12",
    ),
    "magvit": ("AutoencoderKLMagvit", NARROW, "t4s8c16"),
    "cogvideox": ("AutoencoderKLCogVideoX", NARROW, "t4s8c16"),
    "hunyuanvideo": ("AutoencoderKLHunyuanVideo", NARROW, "t4s8c16"),
    "hunyuanvideo1.5": ("AutoencoderKLHunyuanVideo15", HUNYUAN, "t4s16c4"),
    "hunyuan-refiner": ("AutoencoderKLHunyuanImageRefiner", HUNYUAN, "t1s16c4"),
    "wan": ("AutoencoderKLWan", WAN, "t4s8c16"),
    "wan2.2": (
        "AutoencoderKLWan",
        WAN | {"is_residual": True, "in_channels": 12, "out_channels": 12, "patch_size": 2},
        "t4s16c16",
    ),
    "qwen-image": ("AutoencoderKLQwenImage", WAN, "t4s8c16"),
    "kvae-video": (
        "AutoencoderKLKVAEVideo",
        {"ch": 32, "ch_mult": [1, 1, 1], "num_res_blocks": 1, "z_channels": 4},
        "t4s4c4",
    ),
    "kandinsky6": (
        "Kandinsky6SRVAE",
        {
            "latent_channels": 4,
            "encoder_block_out_channels": [8] * 5,
            "decoder_block_out_channels": [8] * 5,
            "layers_per_block": 1,
        },
        "t4s16c4",
    ),
    "vidtok": ("AutoencoderVidTok", VIDTOK, "t4s8c4"),
}
FRAMES = {
    "kl": ("AutoencoderKL", IMAGE | {"block_out_channels": [8, 8]}, "t1s2c4"),
    "flux2": ("AutoencoderKLFlux2", NARROW, "t1s8c32"),
    "temporal-decoder": (
        "AutoencoderKLTemporalDecoder",
        LEVELS | {"block_out_channels": [32, 32]},
        "t1s2c4",
    ),
    "asymmetric": (
        "AsymmetricAutoencoderKL",
        {"down_block_out_channels": [8], "up_block_out_channels": [8], "norm_num_groups": 4},
        "t1s1c4",
    ),
    "dc": (
        "AutoencoderDC",
        {"latent_channels": 4}
        | {
            f"{half}_{key}": value
            for half in ("encoder", "decoder")
            for key, value in {
                "block_out_channels": [8, 8],
                "layers_per_block": [1, 1],
                "qkv_multiscales": [[], []],
            }.items()
        },
        "t1s2c4",
    ),
    "tiny": (
        "AutoencoderTiny",
        {"encoder_block_out_channels": [8] * 4, "decoder_block_out_channels": [8] * 4},
        "t1s8c4",
    ),
    "kvae": (
        "AutoencoderKLKVAE",
        {"channels": 32, "num_enc_blocks": 1, "num_dec_blocks": 1, "ch_mult": [1, 1]},
        "t1s2c16",
    ),
    "hunyuan-image": (
        "AutoencoderKLHunyuanImage",
        {
            "in_channels": 3,
            "out_channels": 3,
            "latent_channels": 4,
            "block_out_channels": [32, 32],
            "layers_per_block": 1,
            "spatial_compression_ratio": 2,
            "sample_size": 32,
        },
        "t1s2c4",
    ),
    "vq": ("VQModel", IMAGE | {"block_out_channels": [8, 8]}, "t1s2c3"),
}
CASES = VIDEO | FRAMES


def save_tiny(case, folder, **options):
    """Save a tiny network with random weights in ``folder``, and return the network."""
    name, arguments, _ = CASES[case]
    torch.manual_seed(0)
    network = class_of_diffusers(name)(**arguments).eval().requires_grad_(False)
    for parameter in network.parameters():
        if not parameter.any():  # zero weights would hide noise and dependence on later frames
            parameter.normal_(std=0.05)
    network.save_pretrained(folder, **options)
    return network
