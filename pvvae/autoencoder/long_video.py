"""Encoding, decoding and reconstructing videos of any length and size.

A VAE takes clips of 1 + n * stride frames, so videos are cut into chunks and padded. A "past" is
the state that a causal network's layers carry from one chunk to the next.
"""

import math
import pickle
import tempfile
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import chain, islice
from os import PathLike
from pathlib import Path
from typing import IO, Any, NamedTuple

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from arch.interface import Backbone, Past, Posterior, Stream
from arch.ranges import Length
from arch.registry import SHIPPED
from pvvae import distributed
from pvvae.autoencoder.outputs import EncodedVideo
from pvvae.autoencoder.tiling import (
    Tiles,
    Tiling,
    decode_tiles,
    encode_tiles,
    familiar_tiling,
    gain_of_tiles,
    in_batches,
    tile_count,
)
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import iterate_video, probe
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.stored_facts import Sizes
from pvvae.pretrained.vae_folder import AutoencoderConfig
from pvvae.user_values import as_uint8, check_frames, whole_number

# --- The streaming state of tiles

MAX_PAST_BYTES = 2**27
"""Bytes of streaming state kept in RAM on a CPU. Ours: a small network needs no file at 720p."""


class TilePasts:
    """A queue of the tiles' streaming states ("pasts"), which overflows into a temporary file.

    Together, the pasts of all tiles are larger than that of the whole picture, since tiles overlap.
    """

    def __init__(self, device: torch.device, *, is_single: bool, gpu_bytes: int | None) -> None:
        """Make an empty queue.

        Args:
            device: where the tensors are.
            is_single: whether there will be only one past, which a file could not make smaller.
            gpu_bytes: how much may stay on a GPU; None is what fits into half of its memory.
        """
        self._is_single, self._gpu_bytes = is_single, gpu_bytes
        self._device, self._bytes = device, 0
        self._kept: deque[Past] = deque()
        self._file: IO[bytes] | None = None
        self._read = 0

    def put(self, past: Past) -> None:
        """Add the next tile's past. All are added before the first is taken.

        Raises:
            ConfigError: if the temporary folder is full.
        """
        self._bytes += past_bytes(past)
        if self._file is None and (self._is_single or self._has_room()):
            self._kept.append(past)
            return
        try:
            # Without a name, the file disappears with the process, however that ends.
            self._file = self._file or tempfile.TemporaryFile()  # noqa: SIM115
            pickle.dump(past, self._file, pickle.HIGHEST_PROTOCOL)
            self._file.flush()
        except OSError as error:
            raise ConfigError(
                f"{tempfile.gettempdir()}: cannot keep the tiles' earlier frames there "
                f"({error.strerror}); set TMPDIR to a folder with more room"
            ) from None

    def take(self) -> Past:
        """Remove and return the oldest past."""
        if self._kept:
            return self._kept.popleft()
        assert self._file is not None
        self._file.seek(self._read)
        past: Past = pickle.load(self._file)
        self._read = self._file.tell()
        return past

    def close(self) -> None:
        """Free the memory and the file."""
        self._kept.clear()
        if self._file is not None:
            self._file.close()

    def _has_room(self) -> bool:
        if self._device.type != "cuda":
            return self._bytes <= MAX_PAST_BYTES
        if self._gpu_bytes is not None:
            return self._bytes <= self._gpu_bytes
        # A GPU would wait for the disk, so it keeps what fits into half of its memory.
        _, total = torch.cuda.mem_get_info(self._device)
        return torch.cuda.memory_allocated(self._device) <= total / 2


def past_bytes(past: Any) -> int:
    """The size in bytes of all tensors in a streaming state."""
    if isinstance(past, Tensor):
        return past.nbytes
    return sum(map(past_bytes, past)) if isinstance(past, tuple | list) else 0


# --- Reconstructing a video

Frames = NDArray[np.uint8]
"""(T, H, W, 3)."""
MOST_TRIED_TOKENS = 10_000
"""The most tokens to try untiled. Ours: twice the paper's largest clip; then tiles are faster."""


class Borders(NamedTuple):
    """Where a video is cut on its way through a VAE, and therefore where seams can appear."""

    group: int
    cell: int
    tile_rows: Sequence[tuple[int, int]]
    tile_columns: Sequence[tuple[int, int]]
    independent_chunks: bool


class Rebuilder:
    """Sends a video through a VAE chunk by chunk, in memory that does not grow with its length.

    For a Transformer that is true once it was told how far to look back (``Backbone.look_back``).
    A backbone that streams gives what it would give for the whole video at once. Any other one
    rebuilds clip by clip, each knowing nothing of the last.
    """

    def __init__(
        self,
        vae: PredictiveVAE,
        *,
        frames: int,
        tiling: Tiling | None,
        batch: int = 1,
        gpu_pasts: int | None = None,
    ) -> None:
        """Take ``frames`` = 1 + n * stride frames at a time.

        Args:
            vae: the VAE, on :func:`pvvae.distributed.device`.
            frames: the length of a clip; a stream takes one less after its first chunk.
            tiling: how pictures are cut; None leaves them whole.
            batch: how many tiles go through the network together.
            gpu_pasts: bytes of one chunk's pasts that may stay on a GPU; see ``TilePasts``.
        """
        self._vae, self._frames, self._tiling, self._batch = vae, frames, tiling, batch
        self._gpu_pasts = gpu_pasts
        if is_streamed(vae, frames):
            check_streams(vae.backbone)

    def rebuild(self, video: Iterable[Frames]) -> Iterator[tuple[Frames, Frames]]:
        """Group frames (H, W, 3) into chunks (T, H, W, 3); yield each with its reconstruction."""
        streams = is_streamed(self._vae, self._frames)
        rest, length = iter(video), self._frames
        before = after = None
        try:
            following = next(rest, None)
            while following is not None:
                clip = next(windows(chain([following], rest), length, length))
                following = next(rest, None)
                # The last chunk keeps no past, which can be many GB.
                goes_on = streams and following is not None
                after = self._empty_pasts(*clip.shape[1:3]) if goes_on else None
                recon = self._chunk(clip, before, after)
                if before is not None:
                    before.close()
                before, length = after, self._frames - streams
                yield clip, recon
                del clip, recon  # before the next chunk is read
        finally:
            for pasts in filter(None, (before, after)):
                pasts.close()

    def scored(self, video: Iterable[Frames]) -> Iterator[tuple[Frames, float]]:
        """Each rebuilt frame (H, W, 3) and its PSNR, holding only the current chunk, as uint8."""
        for clip, recon in self.rebuild(video):
            for i in range(len(clip)):
                yield recon[i].copy(), psnr_of_levels(recon[i], clip[i])
            del clip, recon

    def borders(self, frame: tuple[int, int]) -> Borders:
        """Where this rebuilder cuts a video whose frames have the given height and width."""
        stride = self._vae.backbone.stride
        rows: Sequence[tuple[int, int]] = ()
        columns = rows
        if self._tiling is not None:
            height, width = (side + -side % stride.space for side in frame)
            rows, columns = Tiles(height, width, self._tiling, stride=stride.space).spans
        return Borders(
            group=stride.time,
            cell=stride.space,
            tile_rows=rows,
            tile_columns=columns,
            independent_chunks=not is_streamed(self._vae, self._frames),
        )

    def _empty_pasts(self, height: int, width: int) -> TilePasts:
        count = tile_count((height, width), self._tiling)
        is_single = count <= self._batch
        return TilePasts(distributed.device(), is_single=is_single, gpu_bytes=self._gpu_pasts)

    @torch.inference_mode()
    def _chunk(self, clip: Frames, before: TilePasts | None, after: TilePasts | None) -> Frames:
        """Only one row of tiles, or one batch of them, exists as floats at a time."""
        frames, height, width, _ = clip.shape
        compute = partial(self._tiles, before=before, after=after)
        planes = torch.from_numpy(clip).movedim(-1, 0)[None]
        bands: Iterable[Tensor]
        if self._tiling is None:
            bands = [compute(planes)]
        else:
            stride = self._vae.backbone.stride.space
            if height % stride or width % stride:  # the tiles of a batch must have one size
                short = (0, 0), (0, -height % stride), (0, -width % stride), (0, 0)
                planes = torch.from_numpy(np.pad(clip, short, mode="edge")).movedim(-1, 0)[None]
            tiles = Tiles(planes.shape[3], planes.shape[4], self._tiling, stride=stride)
            bands = tiles.bands(in_batches(compute, tiles.split(planes), batch=self._batch))
        recon, top = np.empty_like(clip), 0
        for band in bands:
            bottom = min(top + band.shape[3], height)
            for i in range(frames):
                recon[i, top:bottom] = to_uint8(band[:, :, i : i + 1, : bottom - top, :width])[0, 0]
            top = bottom
            del band
        return recon

    def _tiles(self, parts: Tensor, *, before: TilePasts | None, after: TilePasts | None) -> Tensor:
        """Reconstruct uint8 tiles (B, 3, T, H, W), continuing from the previous chunk's state."""
        x = to_pixels(parts.to(distributed.device()).movedim(1, -1))
        x = fill(self._vae, x, first=before is None)
        streams = is_streamed(self._vae, self._frames)
        past = None if before is None else before.take()
        recon, past = round_trip(self._vae, x, past, streams=streams)
        if after is not None:
            after.put(past)
        return recon[..., : parts.shape[3], : parts.shape[4]]


def helpful_tiling(vae: PredictiveVAE, sizes: Sizes, clip: Frames) -> Tiling | None:
    """Tiles of a Transformer's training ``sizes``, unless it reconstructs ``clip`` better whole."""
    backbone = vae.backbone
    tiling = familiar_tiling(backbone, sizes, (clip.shape[1], clip.shape[2]))
    if tiling is None:
        return None
    if not is_worth_a_trial(backbone, clip.shape[:3]):
        return tiling
    x = fill(vae, to_pixels(clip).to(distributed.device()))
    return tiling if gain_of_tiles(backbone, x, tiling) > 0 else None


def is_worth_a_trial(backbone: Backbone, shape: Sequence[int]) -> bool:
    """Whether a clip of ``shape`` (T, H, W) has few enough tokens to try it without tiles."""
    return math.prod(shape) <= MOST_TRIED_TOKENS * backbone.stride.time * backbone.stride.space**2


def is_streamed(vae: PredictiveVAE, frames: int) -> bool:
    """Whether chunks of ``frames`` continue one another. Single frames cannot form later groups."""
    return vae.backbone.streams and frames > 1


@torch.no_grad()
def check_streams(backbone: Backbone) -> None:
    """Refuse a plugin backbone whose streamed results differ from its ``encode`` or ``decode``.

    Raises:
        ConfigError: naming the method that streaming would bypass.
    """
    encoder, decoder = backbone.encoder, backbone.decoder
    assert isinstance(encoder, Stream)
    assert isinstance(decoder, Stream)
    if all(type(part).__module__.startswith(SHIPPED) for part in (backbone, encoder, decoder)):
        return
    time, space = backbone.stride
    x = torch.rand(1, 3, 1 + time, 2 * space, 2 * space, generator=torch.Generator().manual_seed(0))
    x = (2 * x - 1).to(next(backbone.parameters(), x))
    z = backbone.encode(x).mean
    pairs = {
        "encode": (z, Posterior.from_moments(encoder.stream(x, None)[0]).mean),
        "decode": (backbone.decode(z), decoder.stream(z, None)[0]),
    }
    for name, (whole, streamed) in pairs.items():
        # The tolerance leaves room for rounding in TF32 and bf16.
        if whole.shape != streamed.shape or (whole - streamed).norm() > 0.03 * whole.norm():
            raise ConfigError(
                f"{type(backbone).__name__}.{name} does something that its {name}r's stream does "
                "not; do it there too, or set streams = False in that class"
            )


def round_trip(
    vae: PredictiveVAE, x: Tensor, past: Past | None, *, streams: bool
) -> tuple[Tensor, Past]:
    """Reconstruct a chunk (B, 3, T, H, W), and return the past that the next chunk needs."""
    if not streams:
        return vae(x)[0], ()
    encoder, decoder = vae.backbone.encoder, vae.backbone.decoder
    assert isinstance(encoder, Stream)
    assert isinstance(decoder, Stream)
    seen, known = (None, None) if past is None else past
    moments, seen = encoder.stream(x, seen)
    recon, known = decoder.stream(Posterior.from_moments(moments).mean, known)
    return recon, (seen, known)


def psnr_of_levels(recon: Frames, frame: Frames) -> float:
    """``frame_psnr`` of two uint8 frames. Integers are ten times as fast as its float64."""
    error = np.square(recon.astype(np.int16) - frame, dtype=np.int32).sum(dtype=np.int64)
    return -10 * math.log10(max(int(error) / frame.size / 255**2, 1e-10))


def windows(frames: Iterable[Frames], first: int, later: int) -> Iterator[Frames]:
    """Group frames into a clip of ``first``, then clips of ``later``. The last may be shorter."""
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
    """Reconstruct a clip of any length and size, by padding it and cropping the result.

    Args:
        vae: the VAE, on :func:`pvvae.distributed.device`.
        clip: uint8 (T, H, W, 3).
        dropped: groups withheld from the encoder.
        seed: the seed of a Gaussian pad's noise.
    """
    frames, height, width, _ = clip.shape
    x = fill(vae, to_pixels(clip).to(distributed.device()))
    recon = vae(x, dropped, pad_noise=vae.draw_pad(x, seed=seed, clips=[0]))[0]
    whole: Frames = to_uint8(recon[:, :, :frames, :height, :width])[0]
    return whole


def fill(vae: PredictiveVAE, x: Tensor, *, first: bool = True) -> Tensor:
    """Pad ``x`` (1, C, T, H, W) to a valid shape by repeating its last frame, row and column.

    ``first``: whether the video begins here, with a frame that is a group of its own.
    """
    stride = vae.backbone.stride
    _, _, frames, height, width = x.shape
    missing = next_length(vae, frames) - frames if first else -frames % stride.time
    rows, columns = height + -height % stride.space, width + -width % stride.space
    try:
        vae.backbone.check_size(rows, columns)
    except ValueError:  # a peer that pads by reflection needs two cells a side
        rows, columns = max(rows, 2 * stride.space), max(columns, 2 * stride.space)
    short = (0, columns - width, 0, rows - height, 0, missing)
    return F.pad(x, short, mode="replicate") if any(short) else x


def next_length(vae: PredictiveVAE, frames: int) -> int:
    """The shortest clip of ``frames`` or more that the VAE takes. Some peers skip lengths."""
    stride = vae.backbone.stride.time
    shortest = frames + -(frames - 1) % stride
    for length in range(shortest, shortest + 16 * stride, stride):
        with suppress(ValueError):
            vae.backbone.latent_frames(length)
            return length
    return shortest  # the network says what is wrong with it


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


# --- Encoding a video to latents, and decoding them


@dataclass(frozen=True)
class VideoCoder:
    """Does the work of ``Autoencoder.encode_video`` and ``decode_video``, one clip at a time."""

    vae: PredictiveVAE
    config: AutoencoderConfig
    tiling_for: Callable[[tuple[int, int]], Tiling | None]
    advance: Callable[[int], object] = int
    """Is told the number of frames in each clip that has been encoded."""
    has_chosen_tiles: bool = True
    """Whether ``tiling_for`` is the user's choice, and so wins over the tiles of the encoding."""
    reached: Callable[[float], object] = int
    """Is told how many frames are done in all, after each tile and each clip."""
    squares_pixels: bool = True
    """Whether a file whose pixels are not square is resampled before it is encoded."""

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
            fps = probe(Path(video)).fps
            video = iterate_video(Path(video), squared=self.squares_pixels)
        else:
            fps, video = None, as_uint8(video, "THW", where="encode_video: frames")
        latents, shape = [], (0, 0, 0)
        for clip in windows(video, length, length):
            shape = shape[0] + len(clip), clip.shape[1], clip.shape[2]
            check_frames(length, *clip.shape[1:3], where="encode_video: frames")
            x = fill(self.vae, to_pixels(clip.take(range(length), axis=0, mode="clip")))
            tiling = self.tiling_for((x.shape[3], x.shape[4]))
            x = x.to(next(self.vae.parameters()))
            reached = partial(self._within, shape[0] - len(clip), len(clip))
            z = encode_tiles(self.vae.backbone, x, tiling, reached=reached).mean
            latents.append((z.float().cpu() - mean) / std)
            self.advance(len(clip))
            reached(1)
        if not latents:
            raise ConfigError("encode_video: the video has no frames")
        window = self.vae.backbone.spatial_window
        return EncodedVideo(torch.cat(latents), shape, fps, normalized, tiling, window)

    def decode(self, encoded: EncodedVideo) -> Frames:
        """Decode the whole video."""
        return np.concatenate(list(self.decoded_clips(encoded)))

    @torch.no_grad()
    def decoded_clips(self, encoded: EncodedVideo) -> Iterator[Frames]:
        """Decode each clip, and cut the padding off."""
        z, channels = getattr(encoded, "latents", None), self.config.z_dim
        if z is None or z.ndim != 5 or z.shape[1] != channels:
            raise ConfigError(
                "decode_video: takes the result of encode_video; set its attribute latents to "
                f"decode other latents (N, {channels}, t, h, w)"
            )
        mean, std = self._statistics(encoded.normalized)
        (frames, height, width), tiling = encoded.shape, self.tiling_of(encoded)
        clip = self.clip_shape(encoded)
        check_frames(*clip, where="decode_video")
        for one in z.split(1):
            own = (one.cpu() * std + mean).to(next(self.vae.parameters()))
            reached = partial(self._within, encoded.shape[0] - frames, min(frames, clip[0]))
            x = decode_tiles(self.vae.backbone, own, tiling, reached=reached)
            reached(1)
            yield to_uint8(x[..., :height, :width])[0][:frames]
            frames = max(frames - x.shape[2], 0)

    def clip_shape(self, encoded: EncodedVideo) -> tuple[int, int, int]:
        """The frames, height and width of each decoded clip, before its padding is cut off."""
        (t, h, w), (time, space) = encoded.latents.shape[2:], self.vae.backbone.stride
        return 1 + (t - 1) * time, h * space, w * space

    def tiling_of(self, encoded: EncodedVideo) -> Tiling | None:
        """The tiles in which these latents are decoded."""
        tiling = None if self.has_chosen_tiles else encoded.tiling
        return tiling or self.tiling_for(self.clip_shape(encoded)[1:])

    def _within(self, before: int, frames: int, share: float) -> None:
        self.reached(before + share * frames)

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
