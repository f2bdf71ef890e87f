"""The configs of peers that run in diffusers: any folder of a VAE, and well-known VAEs by name.

All of them use the adapter in adapter.py. A named peer also knows its published size, so its speed
can be measured without weights. Any other VAE is ``external`` (external.py), and Wan's VAEs can be
trained too (arch/wan.py).
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, ClassVar, Self

import torch

from arch.interface import PeerConfig
from arch.interop.diffusers_source import find_vae, has_local_config, load_pretrained
from arch.interop.packages import class_of_diffusers
from arch.latents import LatentFacts, Stride
from arch.peers.adapter import CLASS, Geometry, arguments_of, autoencoder_class, geometry_of
from arch.peers.adapter import Peer as Peer
from arch.registry import register


@register(PeerConfig, "diffusers")
@dataclass(frozen=True, kw_only=True)
class AnyDiffusersConfig(PeerConfig):
    """Any image or video VAE of diffusers. ``weights`` is its folder, or ``hub:OWNER/NAME``."""

    sizes: dict[str, Any] = field(default_factory=dict)
    """The content of a ``config.json`` with ``_class_name``, for a network with random weights."""

    def __post_init__(self) -> None:
        _check_one_size(self)
        if self.weights is None and CLASS not in self.sizes:
            raise ValueError("weights: name the folder of a diffusers VAE, or hub:OWNER/NAME")

    def latents(self) -> LatentFacts:
        geometry = self._inspected()[1]
        return LatentFacts(channels=geometry.channels, stride=geometry.stride)

    def untrained(self) -> Self:
        config = self._inspected()[0]
        sizes = {CLASS: config[CLASS], **arguments_of(autoencoder_class(config), config)}
        return replace(self, weights=None, sizes=sizes)

    def build(self) -> Peer:
        config, geometry = self._inspected()
        cls = autoencoder_class(config)
        network = _network(cls, self.weights, arguments_of(cls, config))
        return Peer(network, geometry, trained=self.weights is not None)

    def _inspected(self) -> tuple[dict[str, Any], Geometry]:
        with _prefixed("weights"):
            config = self.sizes if self.weights is None else find_vae(self.weights)[1]
        with _prefixed(self.weights or "sizes"):
            return config, geometry_of(config)


@dataclass(frozen=True, kw_only=True)
class DiffusersConfig(PeerConfig):
    """The base of the named peers. A subclass gives its class of diffusers and its published size.

    ``weights`` is a folder or a model on the hub, with ``config.json`` and safetensors.
    """

    autoencoder: ClassVar[str]
    """The name of the class of diffusers."""
    arguments: ClassVar[dict[str, Any]] = {}
    """Arguments that make the published size, where they differ from the class's defaults."""
    stride: ClassVar[Stride]
    channels: ClassVar[int]
    """Latent channels of the published size."""
    channels_key: ClassVar[str] = "latent_channels"
    """Key of the class's config that holds the number of latent channels."""
    causal: ClassVar[bool]
    lead: ClassVar[int] = 0
    chunk: ClassVar[int] = 1
    """``causal``, ``lead`` and ``chunk`` have the same meanings as in :class:`Geometry`."""

    sizes: dict[str, Any] = field(default_factory=dict)
    """Constructor arguments that change the size of the diffusers model; allowed only with random
    weights."""

    def __post_init__(self) -> None:
        _check_one_size(self)

    def latents(self) -> LatentFacts:
        return self.latents_of(self.described())

    def latents_of(self, config: dict[str, Any]) -> LatentFacts:
        """The latents of a network with this config; missing keys have the published values."""
        return LatentFacts(int(config.get(self.channels_key, self.channels)), self.stride)

    def described(self) -> dict[str, Any]:
        """The ``config.json`` of the weights if a local folder has it, or else ``sizes``.

        A table can thus be planned before its weights have been downloaded.
        """
        if self.weights is None or not has_local_config(self.weights):
            return {**self.sizes}
        with _prefixed("weights"):
            return find_vae(self.weights)[1]

    def untrained(self) -> Self:
        """The network with random weights, and the size of its weights if those are local."""
        if self.weights is None or not Path(self.weights).is_dir():
            return replace(self, weights=None)
        config = self.described()
        self._check_class(config)
        with torch.device("meta"):
            cls = class_of_diffusers(self.autoencoder)
            complete = cls(**arguments_of(cls, config)).config
        return replace(self, weights=None, sizes=arguments_of(cls, complete))

    def build(self) -> Peer:
        cls = class_of_diffusers(self.autoencoder)
        if self.weights is not None:
            with _prefixed("weights"):
                config = find_vae(self.weights)[1]
            self._check_class(config)
        network = _network(cls, self.weights, self.arguments | self.sizes)
        self.settle(network)
        geometry = Geometry(
            *self.latents_of(dict(network.config)), self.causal, self.lead, self.chunk
        )
        peer = Peer(network, geometry, trained=self.weights is not None)
        if self.weights is not None:
            self._check_stride(peer)
        return peer

    def settle(self, network: Any) -> None:
        """A hook for a subclass that must change its network after it has been built."""

    def _check_class(self, config: dict[str, Any]) -> None:
        if (found := config.get(CLASS, self.autoencoder)) != self.autoencoder:
            raise ValueError(
                f"weights: {self.weights} holds the class {found}, but {self.name} needs "
                f"{self.autoencoder}; use the peer 'diffusers', which takes any class"
            )

    def _check_stride(self, peer: Peer) -> None:
        """Check the loaded VAE's spatial stride, since larger Wan2.2 models ship Wan2.1's VAE."""
        side = 4 * peer.stride.space
        with torch.no_grad():
            cells = peer.encode(torch.zeros(1, 3, 1, side, side)).mean.shape[3]
        if cells != 4:
            raise ValueError(
                f"weights: {self.weights} has latent cells of {side // cells} pixels, but those of "
                f"{self.name} have {self.stride.space}; name another peer, or its own weights"
            )


@register(PeerConfig, "wan2.1")
@dataclass(frozen=True, kw_only=True)
class Wan21Config(DiffusersConfig):
    """Wan2.1's VAE: 126.9M parameters, t4 s8 c16; Apache-2.0. It runs one group at a time."""

    autoencoder = "AutoencoderKLWan"
    published = "hub:Wan-AI/Wan2.1-T2V-1.3B-Diffusers/vae"
    channels = 16
    stride = Stride(time=4, space=8)
    channels_key = "z_dim"
    causal = True


@register(PeerConfig, "wan2.2")
@dataclass(frozen=True, kw_only=True)
class Wan22Config(DiffusersConfig):
    """Wan2.2's VAE: 704.7M parameters, t4 s16 c48; Apache-2.0. The only popular t4 s16 peer."""

    autoencoder = "AutoencoderKLWan"
    published = "hub:Wan-AI/Wan2.2-TI2V-5B-Diffusers/vae"
    # Of the checkpoint Wan2.2-TI2V-5B; the class's defaults are Wan2.1.
    arguments: ClassVar[dict[str, Any]] = {
        "base_dim": 160,
        "decoder_base_dim": 256,
        "z_dim": 48,
        "dim_mult": [1, 2, 4, 4],
        "num_res_blocks": 2,
        "temperal_downsample": [False, True, True],  # diffusers spells it so
        "is_residual": True,
        "in_channels": 12,
        "out_channels": 12,
        "patch_size": 2,
        "scale_factor_temporal": 4,
        "scale_factor_spatial": 16,
        "latents_mean": [0.0] * 48,
        "latents_std": [1.0] * 48,
    }
    channels = 48
    stride = Stride(time=4, space=16)
    channels_key = "z_dim"
    causal = True


@register(PeerConfig, "cogvideox")
@dataclass(frozen=True, kw_only=True)
class CogVideoXConfig(DiffusersConfig):
    """CogVideoX's VAE: 215.6M parameters, t4 s8 c16; code Apache-2.0.

    Its GroupNorm over chunks of 8 frames is not causal.
    """

    autoencoder = "AutoencoderKLCogVideoX"
    published = "hub:zai-org/CogVideoX-2b/vae"
    channels = 16
    stride = Stride(time=4, space=8)
    causal = False
    chunk = 2


@register(PeerConfig, "hunyuanvideo")
@dataclass(frozen=True, kw_only=True)
class HunyuanVideoConfig(DiffusersConfig):
    """HunyuanVideo's VAE: 246.5M parameters, t4 s8 c16; Tencent community licence."""

    autoencoder = "AutoencoderKLHunyuanVideo"
    published = "hub:hunyuanvideo-community/HunyuanVideo/vae"
    channels = 16
    stride = Stride(time=4, space=8)
    causal = False


@register(PeerConfig, "hunyuanvideo1.5")
@dataclass(frozen=True, kw_only=True)
class HunyuanVideo15Config(DiffusersConfig):
    """HunyuanVideo-1.5's VAE: 1,260.6M parameters, t4 s16 c32; Tencent community licence."""

    autoencoder = "AutoencoderKLHunyuanVideo15"
    published = "hub:hunyuanvideo-community/HunyuanVideo-1.5-Diffusers-480p_t2v/vae"
    channels = 32
    stride = Stride(time=4, space=16)
    causal = True


@register(PeerConfig, "vidtok")
@dataclass(frozen=True, kw_only=True)
class VidTokConfig(DiffusersConfig):
    """The published VidTok variant that has our strides: 199.5M parameters, t4 s16 c16; MIT."""

    autoencoder = "AutoencoderVidTok"
    arguments: ClassVar[dict[str, Any]] = {"ch_mult": [1, 2, 4, 4, 4], "z_channels": 16}
    channels = 16
    stride = Stride(time=4, space=16)
    channels_key = "z_channels"
    causal = True
    lead = 3


def _check_one_size(config: AnyDiffusersConfig | DiffusersConfig) -> None:
    if config.weights is not None and config.sizes:
        raise ValueError("sizes: a peer with weights has the size of its weights")


def _network(cls: Any, weights: str | None, arguments: dict[str, Any]) -> Any:
    if weights is None:
        return cls(**arguments)
    with _prefixed("weights"):
        return load_pretrained(cls, weights)


@contextmanager
def _prefixed(where: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise ValueError(f"{where}: {error}") from None


LEVELS = "block_out_channels"
"""The key of the class's config that has a width for each resolution."""


@register(PeerConfig, "sd-vae")
@dataclass(frozen=True, kw_only=True)
class ImageVAEConfig(DiffusersConfig):
    """Stable Diffusion's VAE (83.7M parameters, t1 s8 c4; MIT), or any trained ``AutoencoderKL``.

    It is applied frame by frame, as in Latte's own paper.
    """

    autoencoder = "AutoencoderKL"
    published = "stabilityai/sd-vae-ft-mse"
    # The class's defaults are a network of one level.
    arguments: ClassVar[dict[str, Any]] = {
        LEVELS: [128, 256, 512, 512],
        "down_block_types": ["DownEncoderBlock2D"] * 4,
        "up_block_types": ["UpDecoderBlock2D"] * 4,
        "layers_per_block": 2,
    }
    channels = 4
    stride = Stride(time=1, space=8)
    causal = True

    def latents_of(self, config: dict[str, Any]) -> LatentFacts:
        space = 2 ** (len((self.arguments | config)[LEVELS]) - 1)
        return super().latents_of(config)._replace(stride=Stride(time=1, space=space))
