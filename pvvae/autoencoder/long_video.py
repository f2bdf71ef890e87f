"""Videos of any length and size through a VAE that takes clips of 1 + n * stride frames."""

from collections.abc import Iterable, Iterator
from itertools import islice

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from arch.interface import Posterior, Stream
from pvvae import distributed
from pvvae.autoencoder.tile_pasts import TilePasts
from pvvae.autoencoder.tiling import Tiles, Tiling
from pvvae.data.clips import to_pixels, to_uint8
from pvvae.errors import ConfigError
from pvvae.metrics.psnr import frame_psnr
from pvvae.model import PredictiveVAE

Frames = NDArray[np.uint8]
"""(T, H, W, 3)."""


class Rebuilder:
    """Sends a video through a VAE chunk by chunk, in memory that does not grow with its length.

    For a Transformer that is true once it was told how far to look back (``Backbone.look_back``).
    A backbone that streams gives what it would give for the whole video at once. Any other one
    rebuilds clip by clip, each knowing nothing of the last.
    """

    def __init__(self, vae: PredictiveVAE, *, frames: int, tiling: Tiling | None) -> None:
        """Take ``frames`` = 1 + n * stride frames at a time.

        Args:
            vae: on :func:`pvvae.distributed.device`.
            frames: of a clip; a stream takes one less after its first chunk.
            tiling: how pictures are cut; None leaves them whole.
        """
        self._vae, self._frames, self._tiling = vae, frames, tiling

    def rebuild(self, video: Iterable[Frames]) -> Iterator[tuple[Frames, Frames]]:
        """Chunks (T, H, W, 3) of a video's frames (H, W, 3), each with what became of it."""
        later = self._frames - 1 if self._streams else self._frames
        before: TilePasts | None = None
        try:
            for clip in windows(video, self._frames, later):
                after = TilePasts(distributed.device())
                recon = self._chunk(clip, before, after)
                if before is not None:
                    before.close()
                before = after if self._streams else None
                yield clip, recon
                del clip, recon  # before the next chunk is read
        finally:
            if before is not None:
                before.close()

    def scored(self, video: Iterable[Frames]) -> Iterator[tuple[Frames, float]]:
        """Each rebuilt frame (H, W, 3) and its PSNR, holding only the current chunk, as uint8."""
        for clip, recon in self.rebuild(video):
            for i in range(len(clip)):
                pair = unit(recon[i : i + 1]), unit(clip[i : i + 1])
                yield recon[i].copy(), float(frame_psnr(*pair))
            del clip, recon, pair

    @property
    def _streams(self) -> bool:
        # A single frame at a time cannot go on as a stream of groups.
        return self._vae.backbone.streams and self._frames > 1

    @torch.inference_mode()
    def _chunk(self, clip: Frames, before: TilePasts | None, after: TilePasts) -> Frames:
        """Only one row of tiles exists as floats at a time."""
        frames, height, width, _ = clip.shape
        bands: Iterable[Tensor]
        if self._tiling is None:
            bands = [self._tile(torch.from_numpy(clip), before, after)]
        else:
            stride = self._vae.backbone.stride.space
            size = (height + -height % stride, width + -width % stride)
            tiles = Tiles(*size, self._tiling, stride=stride)
            parts = tiles.split(torch.from_numpy(clip).movedim(-1, 0))
            bands = tiles.bands(self._tile(part.movedim(0, -1), before, after) for part in parts)
        recon, top = np.empty_like(clip), 0
        for band in bands:
            bottom = min(top + band.shape[3], height)
            for i in range(frames):
                recon[i, top:bottom] = to_uint8(band[:, :, i : i + 1, : bottom - top, :width])[0, 0]
            top = bottom
            del band
        return recon

    def _tile(self, part: Tensor, before: TilePasts | None, after: TilePasts) -> Tensor:
        """uint8 (T, H, W, 3) to padded pixels, going on where this tile of the last chunk ended."""
        x = fill(self._vae, to_pixels(part).to(distributed.device()), first=before is None)
        if not self._streams:
            recon: Tensor = self._vae(x)[0]
            return recon
        encoder, decoder = self._vae.backbone.encoder, self._vae.backbone.decoder
        assert isinstance(encoder, Stream)
        assert isinstance(decoder, Stream)
        seen, known = (None, None) if before is None else before.take()
        moments, seen = encoder.stream(x, seen)
        recon, known = decoder.stream(Posterior.from_moments(moments).mean, known)
        after.put((seen, known))
        return recon


def windows(frames: Iterable[Frames], first: int, later: int) -> Iterator[Frames]:
    """Consecutive clips of frames (H, W, 3), ``first``, then ``later``; the last has the rest."""
    rest = iter(frames)
    length = first
    while rows := list(islice(rest, length)):
        clip = np.empty((len(rows), *rows[0].shape), rows[0].dtype)
        while rows:  # unlike np.stack, this never holds all frames twice
            clip[len(rows) - 1] = rows[-1]
            rows.pop()
        yield clip
        del clip
        length = later


@torch.inference_mode()
def through(vae: PredictiveVAE, clip: Frames, *, dropped: int = 0, seed: int = 0) -> Frames:
    """A clip of any length and size, as ``vae`` gives it back, at its own length and size.

    Args:
        vae: on :func:`pvvae.distributed.device`.
        clip: uint8 (T, H, W, 3).
        dropped: groups withheld from the encoder.
        seed: of a Gaussian pad's noise.
    """
    frames, height, width, _ = clip.shape
    x = fill(vae, to_pixels(clip).to(distributed.device()))
    recon = vae(x, dropped, pad_noise=vae.draw_pad(x, seed=seed, clips=[0]))[0]
    whole: Frames = to_uint8(recon[:, :, :frames, :height, :width])[0]
    return whole


def fill(vae: PredictiveVAE, x: Tensor, *, first: bool = True) -> Tensor:
    """``x`` (1, C, T, H, W) with its last frame, row and column repeated to what the VAE takes.

    ``first``: whether the video begins here, with a frame that is a group of its own.
    """
    stride = vae.backbone.stride
    _, _, frames, height, width = x.shape
    grouped = frames - 1 if first else frames
    short = (-width % stride.space, -height % stride.space, -grouped % stride.time)
    return F.pad(x, (0, short[0], 0, short[1], 0, short[2]), mode="replicate")


def unit(clip: Frames) -> Tensor:
    """uint8 (T, H, W, 3) as pixels (1, 3, T, H, W) in [0, 1], as the metrics want them."""
    return to_pixels(clip).clamp(-1, 1).add(1).div(2)


def valid_length(vae: PredictiveVAE, frames: int, where: str) -> int:
    """Number of groups in a clip of ``frames`` frames.

    Raises:
        ConfigError: naming ``where`` and the nearest lengths, if there is no such clip.
    """
    try:
        return vae.backbone.latent_frames(frames)
    except ValueError as error:
        raise ConfigError(f"{where}: {error}") from None
