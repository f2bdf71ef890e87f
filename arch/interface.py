"""The interface of every network, and the letters that docstrings use for shapes.

Capitals are pixels, small letters latents: ``B`` batch, ``C`` pixel channels, ``T = 1 + n * p_t``
frames, ``H W`` pixels; ``c`` latent channels, ``t = 1 + n`` groups, ``h w`` latent cells. The paper
(section 3) writes ``1 + T`` for our ``T``. Pixels are in [-1, 1].

What the method needs of ``arch`` it imports from here and from the registry, nothing else.
"""

import warnings
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any, ClassVar

import torch
from torch import Tensor, nn

from arch.interop import wan_file as wan_file
from arch.interop.torchvision import import_torchvision as import_torchvision
from arch.interop.weights import check_finite as check_finite
from arch.interop.weights import check_fits as check_fits
from arch.interop.weights import read_tensors as read_tensors
from arch.interop.weights import read_weights as read_weights
from arch.latents import LatentFacts as LatentFacts
from arch.latents import Posterior as Posterior
from arch.latents import Stride as Stride
from arch.layers.streaming import Past as Past
from arch.layers.streaming import Stream as Stream
from arch.layers.streaming import check_chunk as check_chunk
from arch.layers.token_group import TokenGroup as TokenGroup
from arch.ranges import Channels, Range


class Network(nn.Module):
    """What networks of all families promise."""

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """Modules that do most of the work between them, in the order of the forward pass.

        An engine may forget what is inside one and compute it again for the backward pass, or
        compile it by itself. So a segment is called as a whole, holds no other segment and not the
        head, and draws no random numbers. None unless a network says otherwise.
        """
        return ()

    def attention_used(self, device: torch.device, dtype: torch.dtype) -> str | None:
        """A line for the log: which kernel computes attention in training there, and why.

        None unless a network lets its user choose.

        Raises:
            ValueError: if the kernel that was asked for cannot.
        """
        return None


class Shareable(Network):
    """A network that may let several processes compute a clip together."""

    def check_sharing(self, processes: int) -> None:
        """Refuse a number of processes that cannot share a clip.

        Raises:
            ValueError: unless overridden, for any but one.
        """
        if processes > 1:
            raise ValueError(
                f"{type(self).__name__} cannot share a clip between {processes} processes; use 1"
            )

    def share(self, sequence: TokenGroup) -> None:
        """Compute with the part of the tokens that ``sequence`` leaves here, from now on.

        Inputs and outputs stay whole and are the same on all processes that share a clip. An
        override calls this method too.

        Raises:
            ValueError: as :meth:`check_sharing`.
        """
        self.check_sharing(sequence.processes)


class _AnywhereAlias:
    """Keeps ``anywhere``, the former name of ``portable``, working as a method and as a hook."""

    def __init_subclass__(cls, **options: Any) -> None:
        # Both names lead to the nearest override, so super() works under either of them.
        super().__init_subclass__(**options)
        names = {"portable", "anywhere"}
        nearest = next(vars(base) for base in cls.__mro__ if names & vars(base).keys())
        if "portable" not in nearest:
            warnings.warn(
                f"{cls.__name__}.anywhere is deprecated; rename it to portable",
                FutureWarning,
                stacklevel=3,
            )
        for missing in names - nearest.keys():
            (defined,) = names - {missing}
            setattr(cls, missing, nearest[defined])


@dataclass(frozen=True, kw_only=True)
class BackboneConfig(_AnywhereAlias, ABC):
    """Base of all backbone configs; the subclass adds the network's own sizes."""

    name: ClassVar[str]

    latent_channels: Channels
    """c, the channels of one latent cell (64 in the paper, section 3.1)."""

    def portable(self) -> "BackboneConfig":
        """This config with machine-specific choices, such as a kernel, reset to their defaults."""
        return self

    @abstractmethod
    def build(self) -> "Backbone":
        """The network, with fresh weights from torch's current generator."""

    def narrowed(self, source: "BackboneConfig") -> "BackboneConfig":
        """What ``source`` must be to be widened to this config; ValueError if it cannot be."""
        return replace(self, latent_channels=source.latent_channels)

    def from_single_file(self, tensors: Mapping[str, Tensor], *, where: Path) -> dict[str, Tensor]:
        """Weights for :meth:`build`'s network out of Wan's single file; else ValueError."""
        raise ValueError(f"{where}: holds Wan's VAE, not a {self.name}; name it as teacher instead")

    def to_single_file(self, weights: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """The inverse of :meth:`from_single_file`."""
        raise ValueError(f"Wan's file cannot hold backbone {self.name}; use --format pretrained")

    def check_pretrained(self, folder: Path) -> None:
        """Refuse a folder whose weights could not be :meth:`pretrained`, before reading those.

        Raises:
            ValueError: unless overridden, and where the folder does not fit.
        """
        raise ValueError(
            f"{folder}: not a run folder, and {self.name} reads no weights of other projects"
        )

    def pretrained(self, folder: Path) -> dict[str, Tensor]:
        """Weights for :meth:`build`'s network, under its names, out of a folder that others wrote.

        Raises:
            ValueError: unless overridden, and where folder or weights do not fit.
        """
        raise ValueError(
            f"{folder}: not a run folder, and {self.name} reads no weights of other projects"
        )

    def export(self, folder: Path, weights: Mapping[str, Tensor]) -> None:
        """Write ``weights`` of :meth:`build`'s network as others read them.

        Raises:
            ValueError: unless overridden.
        """
        raise ValueError(f"{self.name} has no format of another project; use --format pretrained")


class Backbone(Shareable, ABC):
    """An encoder and a decoder with symmetric strides; the first frame is a group of its own."""

    stride: Stride
    latent_channels: Channels
    causal: bool
    """Whether a prefix of the clip encodes to the prefix of its latent, exactly."""
    encoder: nn.Module
    decoder: nn.Module
    """Every parameter of the backbone is in one of the two."""
    head: nn.Module
    """Last module of the decoder: linear in its own parameters, and in training mode its output
    *is* the reconstruction. The adaptive GAN weight differentiates through it alone."""
    starts_from_data: bool = False
    """Whether a run without ``init`` begins with :meth:`fitted_weights`."""

    def fitted_weights(self, clips: list[Tensor]) -> dict[str, Tensor]:
        """Start values of some parameters, by name, from batches (B, 3, T, H, W) on the CPU."""
        return {}

    def start_from(self, teacher: "Backbone") -> None:
        """Take the layers of a teacher of the same kind, if the two differ in depth alone."""
        own = self.state_dict()
        shared = {name: value for name, value in teacher.state_dict().items() if name in own}
        if type(teacher) is type(self) and all(v.shape == own[k].shape for k, v in shared.items()):
            self.load_state_dict(shared, strict=False)

    def keep_encoder(self, teacher: "Backbone") -> None:
        """Take the weights of the teacher's encoder, which is the same network as this one's."""
        self.encoder.load_state_dict(teacher.encoder.state_dict())

    def discard(self, half: nn.Module) -> None:
        """Free the encoder or the decoder, where only the other is used."""
        for module in list(self.modules()):
            for name, child in list(module.named_children()):
                if child is half:
                    module.add_module(name, nn.Identity())

    def decode_padded(self, z: Tensor, observed: int | Tensor) -> Tensor:
        """:meth:`decode`, knowing that groups from ``observed`` on are pads; a number, or (B,).

        Training decodes through this method. With no group padded it equals :meth:`decode`.
        """
        return self.decode(z)

    @property
    def streams(self) -> bool:
        """Whether a clip may come in chunks, whose parts are then exactly those of the whole.

        ``encoder.stream`` takes pixels to moments (for :meth:`Posterior.from_moments`) and
        ``decoder.stream`` latents to pixels; see :class:`arch.layers.streaming.Stream`.
        """
        coders = (self.encoder, self.decoder)
        return self.causal and all(isinstance(coder, Stream) for coder in coders)

    def look_back(self, frames: int) -> None:
        """See no farther back, from now on, than a clip of ``frames`` frames is long.

        What is promised of prefixes and chunks stays true.
        """
        return  # convolutions reach as far as their kernels do

    @abstractmethod
    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        """Posterior of every group.

        Args:
            x: pixels (B, C, T, H, W) in [-1, 1].
            observed: (B,) number of leading groups of each clip that may be looked at. Groups
                beyond it come out undefined; the groups within it must not depend on them.
                None means all.
        """

    @abstractmethod
    def decode(self, z: Tensor) -> Tensor:
        """Pixels (B, C, T, H, W) from latents (B, c, t, h, w), T = 1 + (t - 1) * stride.time."""

    @property
    def latent_config(self) -> str:
        """``tTsScC``, as Table 1 has it: strides in time and space, latent channels."""
        return f"t{self.stride.time}s{self.stride.space}c{self.latent_channels}"

    def latent_frames(self, frames: int) -> int:
        """Number of groups G in a clip of ``frames`` frames (section 3.1).

        Raises:
            ValueError: if ``frames`` is not 1 + n * stride.time.
        """
        # torch.compile follows these for a length that varies, and not divmod.
        n, rest = (frames - 1) // self.stride.time, (frames - 1) % self.stride.time
        if frames < 1 or rest:
            low = 1 + max(n, 0) * self.stride.time
            raise ValueError(
                f"a clip must have 1 + n * {self.stride.time} frames, got {frames}; "
                f"nearest valid lengths: {low}, {low + self.stride.time}"
            )
        return 1 + n

    def check_size(self, height: int, width: int) -> None:
        """Refuse sizes that do not divide into latent cells.

        Raises:
            ValueError: naming the nearest sizes that do.
        """
        for what, size in (("height", height), ("width", width)):
            if size % self.stride.space or size < self.stride.space:
                low = max(size // self.stride.space, 1) * self.stride.space
                raise ValueError(
                    f"{what} must be a multiple of {self.stride.space}, got {size}; "
                    f"nearest valid sizes: {low}, {low + self.stride.space}"
                )


@dataclass(frozen=True, kw_only=True)
class PeerConfig(ABC):
    """Base of all peers: other people's VAEs, to compare ours with."""

    name: ClassVar[str]

    weights: str | None = None
    """Where its trained weights are; null is random, for speed alone."""

    def untrained(self) -> "PeerConfig":
        """The same network with random weights."""
        return replace(self, weights=None)

    def latents(self) -> LatentFacts | None:
        """Channels and stride of its latents before it is built; None where they are not known."""
        return None

    @abstractmethod
    def build(self) -> Backbone:
        """The network; ``encode`` and ``decode`` are all that is promised of it.

        Raises:
            ValueError: in one line, if network or weights cannot be had.
        """


@dataclass(frozen=True, kw_only=True)
class DenoiserConfig(_AnywhereAlias, ABC):
    """Base of all denoiser configs."""

    name: ClassVar[str]

    latent_channels: Channels
    """c of the latents it denoises; a stage takes it from its latents if it is left out."""

    num_classes: Annotated[int, Range(0, 1_000_000)]
    """Number of class labels; 0 is unconditional. The null label is ``num_classes``."""

    @property
    def fixed_groups(self) -> int | None:
        """The only number of groups t that the network takes; None if it takes any."""
        return None

    def portable(self) -> "DenoiserConfig":
        """This config with machine-specific choices, such as a kernel, reset to their defaults."""
        return self

    @abstractmethod
    def build(self) -> "Denoiser":
        """The network, with fresh weights from torch's current generator."""


Decode = Callable[[Tensor], Tensor]
"""Latents (B, c, t, h, w), as a denoiser sees them, to pixels (B, C, T, H, W)."""


class Denoiser(Shareable, ABC):
    """Predicts the velocity of a noisy latent (rectified flow, section 4.1)."""

    num_classes: Annotated[int, Range(0, 1_000_000)]
    starts_from_data: bool = False
    """Whether a run without ``init`` begins with :meth:`fitted_weights`."""

    def fitted_weights(self, z: Tensor, decode: Decode) -> dict[str, Tensor]:
        """Start values of some parameters, by name, from training latents (B, c, t, h, w)."""
        return {}

    def check_label(self, label: Tensor | None) -> None:
        """Raise ValueError for a label that is missing, or not wanted."""
        if self.num_classes and label is None:
            raise ValueError(
                f"this network has {self.num_classes} classes: give a label, "
                f"{self.num_classes} for no class"
            )
        if not self.num_classes and label is not None:
            raise ValueError("this network is unconditional: give no label")

    @abstractmethod
    def forward(self, x: Tensor, time: Tensor, label: Tensor | None = None) -> Tensor:
        """Velocity (B, c, t, h, w) at ``x`` (B, c, t, h, w).

        Args:
            x: noisy latents.
            time: (B,) in [0, 1], 1 is pure noise; or (B, t), of each latent frame.
            label: (B,) class indices in [0, num_classes], the last one being "no class";
                None for an unconditional network.
        """


@dataclass(frozen=True, kw_only=True)
class DiscriminatorConfig(ABC):
    """Base of all discriminator configs."""

    name: ClassVar[str]

    @abstractmethod
    def build(self) -> "Discriminator":
        """The network, with fresh weights from torch's current generator."""


class Discriminator(Network, ABC):
    """Tells real clips from reconstructed ones, patch by patch."""

    def check_size(self, height: int, width: int) -> None:
        """Refuse frames that are too small to be judged.

        Raises:
            ValueError: only where overridden, naming the smallest.
        """
        return  # one that judges pixels has no smallest size

    @abstractmethod
    def forward(self, x: Tensor) -> Tensor:
        """Logits, one row per clip: pixels (B, C, T, H, W) -> (B, patches); larger is realer."""
