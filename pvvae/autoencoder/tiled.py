"""Encoding and decoding in tiles: the encoder's are blended as latents, the decoder's as pixels."""

from pathlib import Path
from typing import Literal

import torch
from torch import Tensor, nn

from arch.interface import Backbone, PeerConfig, Posterior, bottleneck_of
from arch.ranges import Pixels
from pvvae.autoencoder.tiling import Tiles, Tiling, in_batches
from pvvae.autoencoder.trained_tiles import size_warning, trained_tiling, unknown_size
from pvvae.errors import ConfigError, said_of
from pvvae.model import PredictiveVAE
from pvvae.pretrained.stored_facts import Sizes

BATCHED_PIXELS = 256 * 256
"""A Transformer's small tiles are batched up to this area, that of the paper's training crops.
Other networks are tiled only to save memory, so they take one tile at a time."""
CLEAR_GAIN = 2.0
"""The dB that tiles must gain on the trial pattern. Ours: real clips gain up to this much less."""
TELLING_ERROR = 0.25
"""A trial counts only if the error of whole frames is below this share of the clip's variance."""

TileKey = Pixels | Literal["trained"] | None
"""The type of a stage's key ``tile``."""


def encode_tiles(
    backbone: Backbone, x: Tensor, tiling: Tiling | None, observed: Tensor | None = None
) -> Posterior:
    """``backbone.encode(x, observed)``, tile by tile unless ``tiling`` is None."""
    if tiling is None:
        return backbone.encode(x) if observed is None else backbone.encode(x, observed)

    def moments(part: Tensor) -> Tensor:
        each = None if observed is None else observed.repeat(len(part) // len(x))
        posterior = encode_tiles(backbone, part, None, each)
        return torch.cat([posterior.mean, posterior.logvar], dim=1)

    stride = backbone.stride.space
    backbone.check_size(x.shape[3], x.shape[4])
    pixels, cells = _layouts(tiling, x.shape[3] // stride, x.shape[4] // stride, stride=stride)
    parts = in_batches(moments, pixels.split(x), batch=_batch(backbone, tiling))
    mean, logvar = cells.blend(parts).chunk(2, dim=1)
    if bottleneck := bottleneck_of(backbone):
        # A blend of codes is no code. The difference is zero, and keeps the gradient.
        mean = bottleneck.nearest(mean).detach() + (mean - mean.detach())
    return Posterior(mean, logvar)


def decode_tiles(
    backbone: Backbone,
    z: Tensor,
    tiling: Tiling | None,
    *,
    observed: int | Tensor | None = None,
    batch: int | None = None,
) -> Tensor:
    """``backbone.decode(z)`` tile by tile, or ``decode_padded`` if ``observed`` is given.

    ``batch`` tiles are decoded together; None follows :data:`BATCHED_PIXELS`.
    """
    if tiling is None:
        return backbone.decode(z) if observed is None else backbone.decode_padded(z, observed)

    def decode(part: Tensor) -> Tensor:
        each = observed.repeat(len(part) // len(z)) if isinstance(observed, Tensor) else observed
        return decode_tiles(backbone, part, None, observed=each)

    pixels, cells = _layouts(tiling, z.shape[3], z.shape[4], stride=backbone.stride.space)
    return pixels.blend(in_batches(decode, cells.split(z), batch=batch or _batch(backbone, tiling)))


@torch.no_grad()
def gain_of_tiles(backbone: Backbone, x: Tensor, tiling: Tiling) -> float:
    """By how many dB tiles reconstruct the clips ``x`` better than whole frames do.

    It is infinite for clips that are flat, or that the network cannot reconstruct. Those say
    nothing, and whole frames can lose far more than tiles can.
    """

    def error(tiles: Tiling | None) -> Tensor:
        recon = decode_tiles(backbone, encode_tiles(backbone, x, tiles).mean, tiles)
        return (recon.clamp(-1, 1) - x).float().square().mean(dim=(1, 3, 4)).clamp(min=1e-10)

    whole = error(None)
    if whole.mean() >= TELLING_ERROR * x.float().var(dim=(3, 4)).mean():
        return float("inf")
    return float(10 * (whole / error(tiling)).log10().mean())


def trial_pattern(frames: int, frame: tuple[int, int]) -> Tensor:
    """A fixed clip (1, 3, T, H, W) of panning clouds, which have the spectrum of real pictures."""
    generator, (height, width) = torch.Generator().manual_seed(0), frame
    picture = torch.zeros(1, 4, height, width + frames, device="cpu")
    for cell in (4, 8, 16, 32, 64):
        size = 1, 4, height // cell + 2, width // cell + 2
        noise = torch.randn(size, generator=generator, device="cpu")
        picture += (
            cell**0.5 / 20 * nn.functional.interpolate(noise, picture.shape[2:], mode="bilinear")
        )
    picture = (picture[:, :1] + 0.2 * picture[:, 1:]).tanh()  # mostly brightness, and some colour
    return torch.stack([picture[..., i : i + width] for i in range(frames)], dim=2)


def _layouts(tiling: Tiling, height: int, width: int, *, stride: int) -> tuple[Tiles, Tiles]:
    """The tiles of a frame of ``height`` x ``width`` latent cells, in pixels and in cells."""
    return (
        Tiles(height * stride, width * stride, tiling, stride=stride),
        Tiles(height, width, tiling.in_cells(stride), stride=1),
    )


def _batch(backbone: Backbone, tiling: Tiling) -> int:
    height, width = tiling.shape
    return max(BATCHED_PIXELS // (height * width), 1) if backbone.attends_globally else 1


class TiledBackbone(Backbone):
    """A backbone for inference that encodes and decodes in tiles."""

    def __init__(self, whole: Backbone, tiling: Tiling) -> None:
        super().__init__()
        self.whole, self.tiling = whole, tiling
        self.stride, self.latent_channels = whole.stride, whole.latent_channels
        self.causal, self.training = whole.causal, whole.training

    @property
    def encoder(self) -> nn.Module:  # type: ignore[override]
        return self.whole.encoder

    @property
    def decoder(self) -> nn.Module:  # type: ignore[override]
        return self.whole.decoder

    @property
    def streams(self) -> bool:
        """False, because the halves' own ``stream`` would bypass the tiles."""
        return False

    def look_back(self, frames: int) -> None:
        self.whole.look_back(frames)

    def latent_frames(self, frames: int) -> int:
        return self.whole.latent_frames(frames)

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        return encode_tiles(self.whole, x, self.tiling, observed)

    def decode(self, z: Tensor) -> Tensor:
        return decode_tiles(self.whole, z, self.tiling)

    def decode_padded(self, z: Tensor, observed: int | Tensor) -> Tensor:
        return decode_tiles(self.whole, z, self.tiling, observed=observed)


def say_if_too_large(
    backbone: Backbone,
    source: str | PeerConfig,
    frame: tuple[int, int],
    *,
    remedy: str = "use clips of that size",
) -> None:
    """Print a warning if whole frames of this size exceed a Transformer's training crops."""
    from pvvae.run.progress_bar import say  # a standalone export has this module, but no runs

    if warning := size_warning(backbone, _sizes(backbone, source), frame, remedy=remedy):
        say(f"{source}: {warning}")


def _sizes(backbone: Backbone, source: str | PeerConfig) -> Sizes:
    from pvvae.pretrained.runs import trained_sizes

    is_needed = isinstance(source, str) and backbone.attends_globally
    return trained_sizes(Path(str(source))) if is_needed else ()


def with_tile_key(
    vae: PredictiveVAE,
    source: str | PeerConfig,
    tile: TileKey,
    *,
    frame: tuple[int, int],
    option: str = "set tile=trained",
) -> PredictiveVAE:
    """Apply a stage's key ``tile``. Without it, warn if a Transformer's frames are too large.

    Args:
        vae: the VAE, which is not changed.
        source: what it was opened from.
        tile: a tile's edge in pixels, "trained" for the size of the training crops, or None.
        frame: height and width of the stage's clips.
        option: how the warning tells the user to turn tiles on.

    Returns:
        ``vae`` itself if no tiles are used, else a VAE with its weights and a
        :class:`TiledBackbone`.

    Raises:
        ConfigError: if ``tile`` is not a multiple of the stride, or the training size is unknown.
    """
    backbone = vae.backbone
    if tile is None:
        say_if_too_large(backbone, source, frame, remedy=f"to use tiles, {option}")
        return vae
    sizes = _sizes(backbone, source)
    if tile == "trained" and backbone.attends_globally and not sizes:
        raise ConfigError(f"tile: {unknown_size(remedy='give that size in pixels')}")
    with said_of("tile"):
        if tile == "trained":
            tiling = trained_tiling(backbone, sizes, frame)
        else:
            tiling = Tiling.of(tile, None, stride=backbone.stride.space)
    if tiling is None:
        return vae
    tiled = PredictiveVAE(TiledBackbone(backbone, tiling), pad=vae.kind_of_pad)
    tiled.pad, tiled.training = vae.pad, vae.training
    return tiled
