"""Frozen features of a clip for probes: from a denoiser, a VAE, or raw pixels.

Training and scoring see only a ``FeatureSource``: its label, digest, stride and features.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from math import lcm
from pathlib import Path

import torch
from einops import rearrange
from torch import Tensor, nn

from arch.interface import Denoiser, PeerConfig, Stride
from pvvae import seeding
from pvvae.data.clip_shape import latent_grid
from pvvae.data.latents.metadata import LatentScale, encoder_digest
from pvvae.denoiser.generator import open_generator
from pvvae.denoiser.rectified_flow import interpolate
from pvvae.errors import ConfigError
from pvvae.lab.probes.head import folded
from pvvae.model import PredictiveVAE
from pvvae.pretrained.denoisers import holds_denoiser
from pvvae.pretrained.vae_source import open_vae

PIXELS = "pixels"
"""The label of the raw-pixel source."""
DEFAULT_TIME = 0.2
"""The default noise level of a denoiser's input. The paper has none; DIFT (arXiv 2306.03881) uses a
fifth of its steps to find correspondences in video (t = 201 of 1,000)."""


class FeatureSource(ABC):
    """Frozen features of clips."""

    label: str
    """The source's name on a page."""
    about: str
    """Which features, in a few words."""
    digest: str
    """A cache key for all that the features depend on, including weights."""
    stride: Stride
    """The features' temporal and spatial strides; the first group is one frame."""
    vae: PredictiveVAE | None = None
    """The VAE behind the features, if any; its reconstruction error is a floor for the probe."""

    @abstractmethod
    def features(self, x: Tensor, *, clip: str) -> Tensor:
        """Features (1, F, t, h, w) of pixels (1, C, T, H, W), T = 1 + (t - 1) * stride.time.

        Args:
            x: pixels in [-1, 1].
            clip: an identifier of the clip, which seeds any noise.
        """

    def check(self, frames: int, height: int, width: int) -> None:
        """Refuse clips that do not divide into cells.

        Raises:
            ConfigError: naming the source.
        """
        if self.vae is not None:
            latent_grid(self.vae.backbone, clip=(frames, height, width), where=self.label)

    def to(self, device: torch.device) -> None:
        """Move the source's networks to ``device``."""
        if self.vae is not None:
            self.vae.to(device)


class PixelFeatures(FeatureSource):
    """Raw pixels rearranged into patches: the baseline features, which need no network."""

    def __init__(self, stride: Stride) -> None:
        """Use cells of the given stride."""
        self.label, self.stride = PIXELS, stride
        self.about = f"pixels in cells of {stride.time} x {stride.space} x {stride.space}"
        self.digest = f"{PIXELS} {tuple(stride)}"

    def features(self, x: Tensor, *, clip: str) -> Tensor:
        """All pixels of a cell are its features."""
        return folded(x, self.stride)


class LatentFeatures(FeatureSource):
    """A VAE's latents alone: means of the posterior."""

    def __init__(self, label: str, vae: PredictiveVAE) -> None:
        """Keep the VAE."""
        self.label, self.vae, self.stride = label, vae, vae.backbone.stride
        self.about = f"latents {vae.backbone.latent_config}, means"
        self._backbone = vae.backbone
        self.digest = encoder_digest(vae.backbone)

    def features(self, x: Tensor, *, clip: str) -> Tensor:
        """The means of the clip's posterior."""
        return self._backbone.encode(x).mean.float()


@dataclass(frozen=True)
class TrainedDenoiser:
    """A denoiser with its latents' scale and the VAE that encoded them."""

    denoiser: Denoiser
    scale: LatentScale
    vae: PredictiveVAE

    @property
    def depth(self) -> int:
        """Blocks that can be probed."""
        return len(self.denoiser.segments)


class DenoiserFeatures(FeatureSource):
    """The output of one block of a denoiser that is given a clip's noised latents.

    The noise depends only on the seed and the clip. A class-conditional model gets its null label.
    """

    def __init__(
        self, label: str, trained: TrainedDenoiser, *, block: int, time: float, seed: int
    ) -> None:
        """Choose the block (1 is the first) and the time (0 is no noise).

        Raises:
            ConfigError: if there is no such block.
        """
        if not 1 <= block <= trained.depth:
            raise ConfigError(
                f"--block: {label} has blocks 1 to {trained.depth}, got {block}"
                if trained.depth
                else f"{label}: its denoiser names no segments, so no block of it can be probed"
            )
        self.label, self.vae, self.stride = label, trained.vae, trained.vae.backbone.stride
        self.block, self.time, self.seed, self._trained = block, time, seed, trained
        self._backbone = trained.vae.backbone
        self.about = f"block {block} of {trained.depth}, noise {time:g}"
        scale = trained.scale
        what = (encoder_digest(self._backbone), encoder_digest(trained.denoiser), block, time, seed)
        self.digest = f"{what} {scale.mean.tolist()} {scale.deviation.tolist()}"

    def to(self, device: torch.device) -> None:
        """Move VAE and denoiser."""
        super().to(device)
        self._trained.denoiser.to(device)

    def features(self, x: Tensor, *, clip: str) -> Tensor:
        """The block's output tokens, arranged on the latent grid."""
        denoiser = self._trained.denoiser
        z = self._trained.scale.normalize(self._backbone.encode(x).mean.float())
        generator = seeding.torch_generator(self.seed, "probe", clip)
        noise = torch.randn(z.shape, generator=generator).to(z)
        time = torch.full((1,), self.time, device=z.device)
        label = None
        if denoiser.num_classes:
            label = torch.full((1,), denoiser.num_classes, device=z.device)
        found: list[Tensor] = []

        def keep(_module: nn.Module, _inputs: tuple[Tensor, ...], output: Tensor) -> None:
            found.append(output)

        hook = denoiser.segments[self.block - 1].register_forward_hook(keep)
        try:
            denoiser(interpolate(z, noise, time), time, label)
        finally:
            hook.remove()
        return _at_places(found[0], h=z.shape[3], w=z.shape[4]).float()


def _at_places(tokens: Tensor, *, h: int, w: int) -> Tensor:
    """Reshape tokens (B, t, h * w, F) to (B, F, t, h, w); 5D features are returned unchanged."""
    if tokens.ndim == 5:
        return tokens
    return rearrange(tokens, "b t (h w) f -> b f t h w", h=h, w=w)


def open_sources(
    label: str,
    run: str | PeerConfig,
    *,
    blocks: tuple[int, ...],
    times: tuple[float, ...],
    seed: int,
) -> list[FeatureSource]:
    """The sources of a run: one for a VAE, or one for each block and time of a denoiser.

    Args:
        label: the run's name on a page.
        run: folder of a VAE stage or of stage latte, a published VAE, ``box:NAME``, or a peer.
        blocks: a denoiser's blocks, from 1; if empty, the middle one (14 of 28, section 4.3).
        times: noise levels of the denoiser's input.
        seed: the seed of the noise.

    Raises:
        ConfigError: if a network cannot be loaded, or has no such block.
    """
    trained = _denoiser(run) if isinstance(run, str) else None
    if trained is None:
        return [LatentFeatures(label, open_vae(run))]
    middle = (max(1, trained.depth // 2),)
    return [
        DenoiserFeatures(label, trained, block=block, time=time, seed=seed)
        for block in dict.fromkeys(blocks or middle)
        for time in dict.fromkeys(times)
    ]


def frames_seen(sources: Sequence[FeatureSource], frames: int) -> int:
    """The most frames that fill whole groups of every source and leave a frame to predict.

    Raises:
        ConfigError: if none would be left.
    """
    step = lcm(*(source.stride.time for source in sources))
    if frames - step < 1:
        raise ConfigError(f"--frames: {frames} leave none to see; use {1 + step} or more")
    return frames - step


def _denoiser(run: str) -> TrainedDenoiser | None:
    """The denoiser of a run of stage latte or of a box; None where the run is of a VAE."""
    if not holds_denoiser(Path(run)):
        return None
    generator = open_generator(run)
    if generator.classes and not generator.facts.null_label:
        raise ConfigError(
            f"{run}: was trained with label_dropout: 0, but probes need its null label; name a "
            "Latte trained with label_dropout above 0"
        )
    return TrainedDenoiser(generator.denoiser(), generator.scale, generator.vae(key="latents"))
