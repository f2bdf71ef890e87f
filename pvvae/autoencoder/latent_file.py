"""One video's latents as a safetensors file, which says how they were made.

The file has one tensor, ``latents``. Its metadata has a :class:`LatentRecord` as JSON.
"""

import hashlib
import json
import math
from dataclasses import dataclass, field
from fractions import Fraction
from pathlib import Path

import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save_file
from torch import Tensor

from arch.interface import Backbone
from pvvae import config as codec
from pvvae import formats
from pvvae.autoencoder.outputs import EncodedVideo
from pvvae.autoencoder.tiling import Tiling
from pvvae.config.reading import expected_form
from pvvae.errors import ConfigError, prefixed
from pvvae.files import write_atomic
from pvvae.pretrained.vae_folder import AutoencoderConfig

KEY = "pvvae_latents"
LARGEST_SIDE = 2**31 - 1
"""The largest number in a pixel's aspect ratio that FFmpeg takes."""


@dataclass(frozen=True, kw_only=True)
class LatentRecord:
    """What a latent file records besides the latents."""

    network: str
    """The name of the backbone."""
    encoder: tuple[str, ...]
    """Digests of the encoder's weights, of which a VAE must share one."""
    frames: int
    height: int
    width: int
    fps: float | None
    normalized: bool
    mean: tuple[float, ...]
    """The mean of each channel, which was subtracted if the latents are normalised."""
    std: tuple[float, ...]
    tiling: Tiling | None
    window: tuple[int, int] | None
    aspect: tuple[int, int] = field(default=(1, 1), metadata={"omit_default": True})
    """The relative width and height of a pixel."""


def write_latents(
    path: Path, encoded: EncodedVideo, *, backbone: Backbone, config: AutoencoderConfig
) -> None:
    """Write the latents that ``backbone`` has encoded.

    Raises:
        ConfigError: if they cannot be this VAE's, or the disk refuses.
    """
    frames, height, width = map(int, encoded.shape)
    record = LatentRecord(
        network=config.backbone.name,
        encoder=_digests(backbone),
        frames=frames,
        height=height,
        width=width,
        fps=float(encoded.fps) if encoded.fps else None,
        normalized=encoded.normalized,
        mean=config.latents_mean,
        std=config.latents_std,
        tiling=encoded.tiling,
        window=encoded.window,
        aspect=Fraction(encoded.aspect).limit_denominator(LARGEST_SIDE).as_integer_ratio(),
    )
    latents = encoded.latents.detach().cpu().contiguous()
    _check(path, latents, record, backbone)
    metadata = {KEY: json.dumps(codec.encode(record) | formats.stamp())}
    write_atomic(path, lambda partial: save_file({"latents": latents}, partial, metadata))


def read_latents(path: Path, *, backbone: Backbone, config: AutoencoderConfig) -> EncodedVideo:
    """Read latents for a VAE. If its statistics are not the file's, the normalisation is undone.

    Raises:
        ConfigError: if the file is damaged, is no latent file, or comes from another encoder.
    """
    if not path.is_file():
        raise ConfigError(f"{path}: no such latent file")
    with expected_form(path, SafetensorError, OSError), safe_open(path, "pt") as file:
        if KEY not in (file.metadata() or {}):
            raise ConfigError(
                f"{path}: is not a latent file; `pvvae reconstruct IN.mp4 Z.safetensors` writes one"
            )
        plain = formats.check(json.loads(file.metadata()[KEY]), path)
        latents = file.get_tensor("latents").float()
    with prefixed(str(path)):
        record = codec.decode(LatentRecord, plain)
    if not set(record.encoder) & set(_digests(backbone)):
        raise ConfigError(
            f"{path}: was made by another encoder, of the backbone {record.network}; decode it "
            "with that VAE, or encode the video again"
        )
    _check(path, latents, record, backbone)
    is_same = (record.mean, record.std) == (config.latents_mean, config.latents_std)
    if record.normalized and not is_same:
        mean, std = torch.tensor([record.mean, record.std])[..., None, None, None]
        latents = latents * std + mean
    shape = record.frames, record.height, record.width
    normalized = record.normalized and is_same
    aspect = Fraction(*record.aspect)
    return EncodedVideo(
        latents, shape, record.fps, normalized, record.tiling, record.window, aspect
    )


def _check(path: Path, latents: Tensor, record: LatentRecord, backbone: Backbone) -> None:
    """Refuse latents that do not cover the recorded video, or are not finite."""
    shape, (time, space) = (record.frames, record.height, record.width), backbone.stride
    fits = latents.ndim == 5 and 0 < (record.fps or 1) < math.inf
    if fits:
        clips, channels, t, h, w = latents.shape
        covered = clips * (1 + (t - 1) * time), h * space, w * space
        fits = all(0 < size <= most for size, most in zip(shape, covered, strict=True))
        fits &= channels == backbone.latent_channels == len(record.mean) == len(record.std)
    if not fits:
        raise ConfigError(
            f"{path}: latents {tuple(latents.shape)} are not this VAE's for a video of the shape "
            f"{shape}; encode the video again"
        )
    if not all(0 < side <= LARGEST_SIDE for side in record.aspect):
        raise ConfigError(
            f"{path}: no pixel has the aspect {record.aspect}; encode the video again"
        )
    if not latents.isfinite().all():
        raise ConfigError(f"{path}: the latents are not finite; encode the video again in float32")


def _digests(backbone: Backbone) -> tuple[str, ...]:
    """Hash the encoder's weights as rounded to bf16, directly and by way of fp16.

    A VAE in float32 therefore shares a digest with its copies in either half precision.
    """
    digests = {torch.bfloat16: hashlib.sha256(), torch.float16: hashlib.sha256()}
    for name, weight in sorted(backbone.encoder.state_dict().items()):
        for dtype, digest in digests.items():
            digest.update(name.encode())
            digest.update(
                weight.to(dtype).bfloat16().cpu().flatten().view(torch.uint8).numpy().data
            )
    return tuple(dict.fromkeys(digest.hexdigest() for digest in digests.values()))
