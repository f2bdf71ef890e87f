"""The base classes of all networks, and the letters that docstrings use for shapes.

Capitals refer to pixels, lower case to latents: ``B`` batch, ``C`` pixel channels, ``T = 1 + n *
p_t`` frames, ``H W`` pixels; ``c`` latent channels, ``t = 1 + n`` groups, ``h w`` latent cells. A
group is the frames that one latent frame encodes. The paper (section 3) writes ``1 + T`` for our
``T``. Pixels are in [-1, 1].

``pvvae`` uses networks only through this module and the registry.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, NamedTuple

import torch
from torch import Tensor, nn

from arch.bottlenecks import Bottleneck as Bottleneck
from arch.bottlenecks import BottleneckConfig as BottleneckConfig
from arch.bottlenecks import WithBottleneck as WithBottleneck
from arch.bottlenecks import bottleneck_of as bottleneck_of
from arch.interop import wan_file as wan_file
from arch.interop.features import DEFAULT_MODEL as DEFAULT_MODEL
from arch.interop.features import FrozenFeatures as FrozenFeatures
from arch.interop.features import frozen_in as frozen_in
from arch.interop.packages import import_torchvision as import_torchvision
from arch.interop.weights import MappedFile as MappedFile
from arch.interop.weights import check_finite as check_finite
from arch.interop.weights import check_fits as check_fits
from arch.interop.weights import map_tensors as map_tensors
from arch.interop.weights import read_tensors as read_tensors
from arch.interop.weights import read_weights as read_weights
from arch.latents import LatentFacts as LatentFacts
from arch.latents import Posterior as Posterior
from arch.latents import Stride as Stride
from arch.layers.state import Buffers as Buffers
from arch.layers.state import LayerState as LayerState
from arch.layers.state import RunningStatistics as RunningStatistics
from arch.layers.state import Sums as Sums
from arch.layers.state import update_statistics as update_statistics
from arch.layers.streaming import Past as Past
from arch.layers.streaming import Stream as Stream
from arch.layers.streaming import check_chunk as check_chunk
from arch.layers.token_group import TokenGroup as TokenGroup
from arch.ranges import Channels, Range
from arch.registry import family_in

if TYPE_CHECKING:
    from arch.interop.diffusers_source import Source

# --- Hidden features, for losses that read them


class Tap(NamedTuple):
    """A block whose output a loss may read."""

    block: nn.Module
    width: int
    on_grid: Callable[[Tensor, Sequence[int]], Tensor] = lambda output, grid: output
    """Arranges the output as (B, width, t, h, w), given the latents' (t, h, w)."""


def widths_of(taps: Sequence[Tap], blocks: Iterable[int]) -> tuple[int, ...]:
    """The channels of the chosen blocks; raises ValueError for one that does not exist."""
    widths = []
    for block in blocks:
        if not taps:
            raise ValueError(
                "this network shows no hidden features; give it the method hidden_taps"
            )
        if not 0 <= block < len(taps):
            raise ValueError(f"block: must be 0 to {len(taps) - 1} in this network, got {block}")
        widths.append(taps[block].width)
    return tuple(widths)


@contextmanager
def tapped(
    taps: Sequence[Tap], blocks: Iterable[int], grid: Sequence[int]
) -> Iterator[dict[int, Tensor]]:
    """Collect the features (B, width, t, h, w) of ``blocks`` while the network runs once."""
    features: dict[int, Tensor] = {}

    def keep(block: int, module: nn.Module, inputs: object, output: Tensor) -> None:
        features[block] = taps[block].on_grid(output, grid)

    with ExitStack() as hooks:
        for block in set(blocks):
            hooks.enter_context(taps[block].block.register_forward_hook(partial(keep, block)))
        yield features


# --- Networks and their configs


class Network(nn.Module):
    """Base class of backbones, denoisers and discriminators."""

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The units of activation checkpointing and compilation, in forward order.

        Together they should do most of the network's work. Each must be called through its
        ``forward``, and contain neither another segment nor the head. Empty by default.
        """
        return ()

    def hidden_taps(self) -> tuple[Tap, ...]:
        """The blocks whose outputs a loss may read, in forward order; a VAE gives its decoder's."""
        return ()

    def attention_used(self, device: torch.device, dtype: torch.dtype) -> str | None:
        """A log line that says which attention kernel training uses on ``device``, and why.

        None if the network offers no choice of kernel.

        Raises:
            ValueError: if the requested kernel cannot run there.
        """
        return None


class Shareable(Network):
    """A network that may support sequence parallelism: several processes compute one clip."""

    def check_sharing(self, processes: int) -> None:
        """Check that the network supports sequence parallelism over this many processes.

        Raises:
            ValueError: by default, for more than one process.
        """
        if processes > 1:
            raise ValueError(
                f"{type(self).__name__} cannot share a clip between {processes} processes; use 1"
            )

    def share(self, sequence: TokenGroup) -> None:
        """Turn on sequence parallelism; ``sequence`` splits the tokens between processes.

        Inputs and outputs remain full tensors, equal on all processes that share a clip. An
        override must call this method too.

        Raises:
            ValueError: as :meth:`check_sharing`.
        """
        self.check_sharing(sequence.processes)


@family_in("arch")
@dataclass(frozen=True, kw_only=True)
class BackboneConfig(ABC):
    """Base of all backbone configs; the subclass adds the network's own sizes."""

    name: ClassVar[str]

    latent_channels: Channels
    """Number of latent channels, c (64 in the paper, section 3.1)."""

    def portable(self) -> BackboneConfig:
        """This config with machine-specific choices, such as a kernel, reset to their defaults."""
        return self

    @abstractmethod
    def build(self) -> Backbone:
        """Build the network, with random weights from torch's global generator."""

    @classmethod
    def keys_for_latent(cls, latent: LatentFacts, plain: Mapping[str, Any]) -> dict[str, Any]:
        """The keys to change in ``plain``, this config as plain data, for ``latent=tTsScC``.

        By default only the channels change, so that any other stride is refused.

        Raises:
            ValueError: if the network cannot have such latents.
        """
        return {"latent_channels": latent.channels}

    def narrowed(self, source: BackboneConfig) -> BackboneConfig:
        """The config that ``source`` must equal to be widened to this one; or raise ValueError."""
        return replace(self, latent_channels=source.latent_channels)

    def can_start_from(self, source: BackboneConfig, *, same_latents: bool) -> bool:
        """Whether ``init`` may name this other network, whose layers of the same name are copied.

        With ``same_latents``, the encoder must compute exactly what that of ``source`` does.
        """
        return False

    def with_windows(self, size: tuple[int, int]) -> BackboneConfig:
        """The config of this network after :meth:`Backbone.use_windows`; or raise ValueError."""
        raise ValueError(f"the backbone {self.name} has no attention in windows; use tiles")

    def from_single_file(self, tensors: Mapping[str, Tensor], *, where: Path) -> dict[str, Tensor]:
        """Convert tensors of Wan's single file to this network's weights, or raise ValueError."""
        raise ValueError(f"{where}: holds Wan's VAE, not a {self.name}; name it as teacher instead")

    def to_single_file(self, weights: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """The inverse of :meth:`from_single_file`."""
        raise ValueError(f"Wan's file cannot hold backbone {self.name}; use --format pretrained")

    def check_pretrained(self, folder: Path) -> None:
        """Check that :meth:`pretrained` can read ``folder``, without loading the weights.

        Raises:
            ValueError: by default, and if the folder does not match this config.
        """
        raise ValueError(
            f"{folder}: not a run folder, and {self.name} reads no weights of other projects"
        )

    def pretrained(self, folder: Path) -> dict[str, Tensor]:
        """Read another project's weights from ``folder``, renamed for this network.

        Raises:
            ValueError: by default, and if the folder or weights do not match this config.
        """
        raise ValueError(
            f"{folder}: not a run folder, and {self.name} reads no weights of other projects"
        )

    def export(self, folder: Path, weights: Mapping[str, Tensor]) -> None:
        """Write this network's ``weights`` in the other project's format.

        Raises:
            ValueError: unless overridden.
        """
        raise ValueError(f"{self.name} has no format of another project; use --format pretrained")


class Backbone(Shareable, ABC):
    """An encoder and a decoder with symmetric strides; the first frame is a group of its own."""

    stride: Stride
    latent_channels: Channels
    causal: bool
    """Whether encoding a prefix of a clip gives exactly the prefix of its latents."""
    encoder: nn.Module
    decoder: nn.Module
    """Every parameter of the backbone belongs to either ``encoder`` or ``decoder``."""
    head: nn.Module
    """The decoder's last layer. It must be linear in its parameters, and in training mode its
    output must *be* the reconstruction: the adaptive GAN weight differentiates only this layer. A
    network without such a layer leaves it out."""
    starts_from_data: bool = False
    """Whether a run without ``init`` is initialised with :meth:`fitted_weights`."""
    attends_globally: bool = False
    """Whether its tokens attend by position to the whole frame, as a Transformer's do."""
    spatial_window: tuple[int, int] | None = None
    """The height and width, in pixels, to which that attention is limited, if it is."""

    @property
    def needs_tiles(self) -> bool:
        """Whether it can fail on frames larger than its training crops, unless they are tiled."""
        return self.attends_globally and self.spatial_window is None

    def use_windows(self, size: int | tuple[int, int]) -> None:
        """Limit attention to windows of this many pixels, so that large frames need no tiles.

        Raises:
            ValueError: by default, and for a size that is not a whole number of cells.
        """
        raise ValueError(f"{type(self).__name__} has no attention in windows; use tiles")

    def fitted_weights(self, clips: list[Tensor]) -> dict[str, Tensor]:
        """Initial values of some parameters, fitted to batches (B, 3, T, H, W) on the CPU."""
        return {}

    def start_from(self, teacher: Backbone) -> None:
        """Copy the shared layers from a teacher of the same class that differs only in depth."""
        own = self.state_dict()
        shared = {name: value for name, value in teacher.state_dict().items() if name in own}
        if type(teacher) is type(self) and all(v.shape == own[k].shape for k, v in shared.items()):
            self.load_state_dict(shared, strict=False)

    def keep_encoder(self, teacher: Backbone) -> None:
        """Copy the teacher's encoder, which must have the same architecture as this one's."""
        self.encoder.load_state_dict(teacher.encoder.state_dict())

    def discard(self, half: nn.Module) -> None:
        """Free the encoder or the decoder when only the other is needed."""
        for module in list(self.modules()):
            for name, child in list(module.named_children()):
                if child is half:
                    module.add_module(name, nn.Identity())

    def decode_padded(self, z: Tensor, observed: int | Tensor) -> Tensor:
        """:meth:`decode`, given that groups from ``observed`` (an int, or (B,)) on are padding.

        Training decodes through this method. Without padding it equals :meth:`decode`.
        """
        return self.decode(z)

    @property
    def streams(self) -> bool:
        """Whether a clip can be processed in chunks, with exactly the same result.

        ``encoder.stream`` maps pixels to moments (for :meth:`Posterior.from_moments`), and
        ``decoder.stream`` latents to pixels; see :class:`arch.layers.streaming.Stream`. They do
        not run :meth:`encode` and :meth:`decode`, so a subclass that changes those does not stream.
        """
        coders = (self.encoder, self.decoder)
        has_streams = all(isinstance(coder, Stream) for coder in coders)
        return self.causal and has_streams and not self.overridden_coding()

    def overridden_coding(self) -> list[str]:
        """The names of the parent network's encode and decode methods that are overridden."""
        own = [vars(base) for base in type(self).__mro__ if base is not Backbone]
        names = ("encode", "decode", "decode_padded")
        # Every network defines encode, so the first that does so is the parent.
        parent = max(i for i, methods in enumerate(own) if "encode" in methods)
        return [name for name in names if any(name in methods for methods in own[:parent])]

    def look_back(self, frames: int) -> None:
        """Limit the temporal context to that of a clip of ``frames`` frames.

        The guarantees of :attr:`causal` and :attr:`streams` still hold.
        """
        return  # a convolution's context is already limited by its kernel

    @abstractmethod
    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        """Posterior of every group.

        Args:
            x: pixels (B, C, T, H, W) in [-1, 1].
            observed: (B,) number of leading groups that the encoder may use; None means all. Their
                latents must not depend on later groups, whose latents are undefined.
        """

    def encode_each(self, x: Tensor, observed: Tensor) -> Posterior:
        """:meth:`encode` for an encoder that is not causal: it gets each clip's observed frames."""
        groups, moments = self.latent_frames(x.shape[2]), []
        for clip, seen in zip(x[:, None], observed.tolist(), strict=True):
            one = self.encode(clip[:, :, : 1 + (seen - 1) * self.stride.time])
            both = torch.cat([one.mean, one.logvar], dim=1)
            moments.append(nn.functional.pad(both, (0, 0, 0, 0, 0, groups - seen)))
        return Posterior(*torch.cat(moments).chunk(2, dim=1))

    @abstractmethod
    def decode(self, z: Tensor) -> Tensor:
        """Pixels (B, C, T, H, W) from latents (B, c, t, h, w), T = 1 + (t - 1) * stride.time."""

    @property
    def latent_config(self) -> str:
        """``tTsScC`` as in Table 1: temporal stride, spatial stride and latent channels."""
        return f"t{self.stride.time}s{self.stride.space}c{self.latent_channels}"

    def latent_frames(self, frames: int) -> int:
        """Number of groups G in a clip of ``frames`` frames (section 3.1).

        Raises:
            ValueError: if ``frames`` is not 1 + n * stride.time.
        """
        # torch.compile can trace // and % of a dynamic length, but not divmod.
        n, rest = (frames - 1) // self.stride.time, (frames - 1) % self.stride.time
        if frames < 1 or rest:
            low = 1 + max(n, 0) * self.stride.time
            raise ValueError(
                f"a clip must have 1 + n * {self.stride.time} frames, got {frames}; "
                f"nearest valid lengths: {low}, {low + self.stride.time}"
            )
        return 1 + n

    def check_size(self, height: int, width: int) -> None:
        """Check that height and width are multiples of the spatial stride.

        Raises:
            ValueError: naming the nearest valid sizes.
        """
        for what, size in (("height", height), ("width", width)):
            if size % self.stride.space or size < self.stride.space:
                low = max(size // self.stride.space, 1) * self.stride.space
                raise ValueError(
                    f"{what} must be a multiple of {self.stride.space}, got {size}; "
                    f"nearest valid sizes: {low}, {low + self.stride.space}"
                )


@family_in("arch")
@dataclass(frozen=True, kw_only=True)
class PeerConfig(ABC):
    """Base of the configs of peers: other projects' VAEs, used for comparison."""

    name: ClassVar[str]
    published: ClassVar[str | None] = None
    """The value of ``weights`` that downloads the publisher's weights from the hub, if any."""

    weights: str | None = None
    """Location of the trained weights; null means random weights, for measuring speed only."""

    def untrained(self) -> PeerConfig:
        """The same network with random weights."""
        return replace(self, weights=None)

    def latents(self) -> LatentFacts | None:
        """Latent channels and stride, if they are known without building the network."""
        return None

    @abstractmethod
    def build(self) -> Backbone:
        """Build the network. Only ``encode`` and ``decode`` are guaranteed to work.

        Raises:
            ValueError: with a one-line message, if the network or its weights are unavailable.
        """


@family_in("arch")
@dataclass(frozen=True, kw_only=True)
class DenoiserConfig(ABC):
    """Base of all denoiser configs."""

    name: ClassVar[str]

    latent_channels: Channels
    """Channels c of the latents; if omitted, the stage reads it from its latents."""

    num_classes: Annotated[int, Range(0, 1_000_000)]
    """Number of class labels; 0 is unconditional, and null takes the number from the latents. The
    null label is ``num_classes``."""

    @property
    def text_channels(self) -> int:
        """Channels of the :class:`Text` that the network takes as a fourth argument; 0 for none."""
        return 0

    @property
    def fixed_groups(self) -> int | None:
        """The number of groups t that the network requires; None if it accepts any."""
        return None

    @property
    def default_min_time(self) -> float:
        """The value of ``loss.min_time`` that the network needs if a config sets none."""
        return 0.0

    def portable(self) -> DenoiserConfig:
        """This config with machine-specific choices, such as a kernel, reset to their defaults."""
        return self

    @abstractmethod
    def build(self) -> Denoiser:
        """Build the network, with random weights from torch's global generator."""


class Text(NamedTuple):
    """Encoded captions. The empty caption has no tokens."""

    tokens: Tensor
    """(B, L, channels). Positions beyond a caption's length are padding."""
    lengths: Tensor
    """The number of tokens in each caption, (B,)."""


Decode = Callable[[Tensor], Tensor]
"""Maps normalised latents (B, c, t, h, w) to pixels (B, C, T, H, W)."""


class Denoiser(Shareable, ABC):
    """Predicts the velocity of a noisy latent (rectified flow, section 4.1)."""

    num_classes: Annotated[int, Range(0, 1_000_000)]
    starts_from_data: bool = False
    """Whether a run starts from :meth:`fitted_weights`; with ``init``, only its buffers do."""
    fitted_parameters: tuple[str, ...] = ()
    """Names of the fitted weights that are then trained."""

    def fitted_weights(self, z: Tensor, decode: Decode) -> dict[str, Tensor]:
        """Initial values of some parameters, fitted to training latents (B, c, t, h, w)."""
        return {}

    def largest_logit(self, forward: Callable[[], object]) -> Tensor | None:
        """The largest magnitude of a self-attention logit while ``forward`` runs this network.

        Logits that keep growing precede a divergence. None means that the network does not tell.
        """
        return None

    def check_label(self, label: Tensor | None) -> None:
        """Raise ValueError unless a label is given exactly when the network has classes."""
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
            time: (B,) in [0, 1], where 1 is pure noise; or (B, t), one time per group.
            label: (B,) class indices in [0, num_classes], where the last is the null label; None
                for an unconditional network.
        """


@family_in("arch")
@dataclass(frozen=True, kw_only=True)
class DiscriminatorConfig(ABC):
    """Base of all discriminator configs."""

    name: ClassVar[str]

    @abstractmethod
    def build(self) -> Discriminator:
        """Build the network, with random weights from torch's global generator."""


class Discriminator(Network, ABC):
    """Tells real clips from reconstructed ones, patch by patch."""

    def check_size(self, height: int, width: int) -> None:
        """Check that frames are large enough. By default, any size is.

        Raises:
            ValueError: naming the smallest valid size.
        """
        return  # a per-pixel discriminator has no minimum size

    @abstractmethod
    def forward(self, x: Tensor) -> Tensor:
        """Map pixels (B, C, T, H, W) to logits (B, patches); higher means more likely real."""


def find_vae(source: str) -> tuple[Source, dict[str, Any]]:
    """Locate a diffusers VAE and read its config. Training our own networks never needs this."""
    from arch.interop import diffusers_source

    return diffusers_source.find_vae(source)
