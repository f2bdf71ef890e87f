"""``WanPipeline`` of diffusers with our VAE inside, against a decoder called by hand on the CPU."""

import copy
from collections.abc import Iterator
from importlib.util import find_spec
from typing import Any

import torch
from torch import Tensor

from launchers.lab.gpu_checks.figure import Figure, NotPossibleError
from launchers.lab.gpu_checks.rounding import within_rounding
from launchers.lab.gpu_checks.shipped_networks import fresh, shipped_backbone
from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_folder import describe

BACKBONES = ("tiny/cnn", "tiny/vit")
MEAN, STD = 0.25, 2.0
"""Statistics of the latents: other than 0 and 1, so that it shows if they are left out."""
TEXT = 16
"""Width of the prompt's embedding."""


@torch.no_grad()
def wan_pipeline() -> Iterator[Figure]:
    """Frames in bf16 on this machine's device, and with weights that wait on the CPU.

    The usual error is that of a decoder called by hand in bf16 on the CPU.
    """
    device = distributed.device()
    for name in BACKBONES:
        pipeline = _pipeline(name)
        exact = [_by_hand(copy.deepcopy(pipeline))]
        pipeline.to(torch.bfloat16)
        usual = [_by_hand(pipeline)]
        found = [_run(pipeline.to(device), output_type="pt")]
        yield within_rounding(f"{name} in bf16 on {device.type}", found, usual=usual, exact=exact)
        if device.type == "cuda" and find_spec("accelerate") is not None:
            pipeline.to("cpu")
            pipeline.enable_model_cpu_offload()
            found = [_run(pipeline, output_type="pt")]
            yield within_rounding(f"{name}, offloaded", found, usual=usual, exact=exact)


def _pipeline(name: str) -> Any:
    """On the CPU, with a small random Transformer and without an encoder of text.

    Raises:
        NotPossibleError: without diffusers.
    """
    try:
        from pvvae.diffusers import AutoencoderPV
    except ConfigError as error:
        raise NotPossibleError(str(error)) from None
    import diffusers

    config = shipped_backbone(name)
    network, channels = PredictiveVAE(fresh(config)).eval().to("cpu"), config.latent_channels
    about = describe(network, config, mean=[MEAN] * channels, std=[STD] * channels)
    torch.manual_seed(0)
    transformer = diffusers.WanTransformer3DModel(
        patch_size=(1, 1, 1),
        num_attention_heads=2,
        attention_head_dim=12,
        in_channels=channels,
        out_channels=channels,
        text_dim=TEXT,
        freq_dim=16,
        ffn_dim=32,
        num_layers=1,
        rope_max_seq_len=32,
    )
    pipeline = diffusers.WanPipeline(
        vae=AutoencoderPV(network, about),
        transformer=transformer,
        text_encoder=None,
        tokenizer=None,
        scheduler=diffusers.FlowMatchEulerDiscreteScheduler(),
    )
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def _run(pipeline: Any, *, output_type: str) -> Tensor:
    """Frames (1, T, 3, H, W) in [0, 1] for "pt", latents (1, c, t, h, w) for "latent"."""
    prompt = torch.ones(1, 4, TEXT, device=pipeline._execution_device)
    made: Tensor = pipeline(
        prompt_embeds=prompt,
        negative_prompt_embeds=-prompt,
        height=32,
        width=64,
        num_frames=5,
        num_inference_steps=2,
        generator=torch.Generator().manual_seed(1),
        output_type=output_type,
    ).frames
    return made


def _by_hand(pipeline: Any) -> Tensor:
    """Frames as :func:`_run` gives them, by the backbone itself."""
    vae = pipeline.vae
    latents = _run(pipeline, output_type="latent").to(vae.dtype)
    pixels: Tensor = vae.vae.backbone.decode(latents * STD + MEAN)
    return (pixels / 2 + 0.5).clamp(0, 1).movedim(2, 1)
