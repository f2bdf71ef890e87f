"""Whole videos of any length and size to latents, in the form that a denoiser learns, and back."""

from collections.abc import Callable
from dataclasses import dataclass
from os import PathLike
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor

from arch.ranges import Length
from pvvae.autoencoder.long_video import Frames, fill, valid_length, windows
from pvvae.autoencoder.outputs import EncodedVideo
from pvvae.autoencoder.tiled import decode_tiles, encode_tiles
from pvvae.autoencoder.tiling import Tiling
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import iterate_video, probe
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_folder import AutoencoderConfig
from pvvae.user_values import as_uint8, whole_number


@dataclass(frozen=True)
class VideoCoder:
    """Does the work of ``Autoencoder.encode_video`` and ``decode_video``, one clip at a time."""

    vae: PredictiveVAE
    config: AutoencoderConfig
    tiling_for: Callable[[tuple[int, int]], Tiling | None]

    @torch.no_grad()
    def encode(self, video: Any, frames: int | None, normalized: bool) -> EncodedVideo:
        """Pad the video by repeating its last frame, row and column, and encode each clip."""
        if getattr(video, "requires_grad", False):
            raise ConfigError("encode_video: passes no gradient; use encode, or detach the frames")
        length = whole_number(
            "frames", self.config.trained_frames if frames is None else frames, Length
        )
        valid_length(self.vae, length, "frames")
        mean, std = self._statistics(normalized)
        if isinstance(video, str | PathLike):
            fps, video = probe(Path(video)).fps, iterate_video(Path(video))
        else:
            fps, video = None, as_uint8(video, "THW", where="encode_video: frames")
        latents, shape = [], (0, 0, 0)
        for clip in windows(video, length, length):
            shape = shape[0] + len(clip), clip.shape[1], clip.shape[2]
            x = fill(self.vae, to_pixels(clip.take(range(length), axis=0, mode="clip")))
            tiling = self.tiling_for((x.shape[3], x.shape[4]))
            z = encode_tiles(self.vae.backbone, x.to(next(self.vae.parameters())), tiling).mean
            latents.append((z.float().cpu() - mean) / std)
        if not latents:
            raise ConfigError("encode_video: the video has no frames")
        return EncodedVideo(torch.cat(latents), shape, fps, normalized)

    @torch.no_grad()
    def decode(self, encoded: EncodedVideo) -> Frames:
        """Decode each clip, and cut the padding off."""
        z, channels = getattr(encoded, "latents", None), self.config.z_dim
        if z is None or z.ndim != 5 or z.shape[1] != channels:
            raise ConfigError(
                "decode_video: takes the result of encode_video; set its attribute latents to "
                f"decode other latents (N, {channels}, t, h, w)"
            )
        mean, std = self._statistics(encoded.normalized)
        (frames, height, width), cell = encoded.shape, self.config.scale_factor_spatial
        tiling, clips = self.tiling_for((z.shape[3] * cell, z.shape[4] * cell)), []
        for one in z.split(1):
            own = (one.cpu() * std + mean).to(next(self.vae.parameters()))
            x = decode_tiles(self.vae.backbone, own, tiling)
            clips.append(to_uint8(x[..., :height, :width])[0])
        return np.concatenate(clips)[:frames]

    def _statistics(self, normalized: bool) -> tuple[Tensor, Tensor]:
        mean, std = torch.tensor([self.config.latents_mean, self.config.latents_std])[
            ..., None, None, None
        ]
        if not normalized:
            return torch.zeros_like(mean), torch.ones_like(std)
        if not mean.any() and (std == 1).all():
            raise ConfigError(
                "normalized: this VAE has no latent statistics; open its pipeline's folder, use "
                "from_run(RUN, latents=LATENTS), or pass normalized=False"
            )
        return mean, std
