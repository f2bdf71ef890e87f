"""One adapter that turns any image or video autoencoder of diffusers into a backbone.

The adapter finds a network's strides, channels and valid sizes by running it on the meta device,
which needs neither weights nor arithmetic.
"""

import functools
import inspect
import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn

from arch.interface import Backbone
from arch.interop.diffusers_source import one_line
from arch.interop.packages import class_of_diffusers
from arch.latents import CERTAIN, Posterior, Stride, repeat_first

CLASS = "_class_name"
"""The key of ``config.json`` that names the class of diffusers."""
PROBE = (256, 384)
"""The height and width of the frames with which a network is measured."""
REFUSED = {
    "AutoencoderKLAllegro": "it only runs in tiles of 24 frames, and does not encode the first "
    "frame alone",
    "AutoencoderKLMiniMaxH3": "it maps 17n + 5 frames to 5n + 2 latent frames, which is no "
    "constant temporal stride",
    "AutoencoderKLQwenImage21": "it encodes RGBA images, not RGB",
    "AutoencoderRAE": "it resizes every frame to one fixed size",
    "ConsistencyDecoderVAE": "its decoder samples with a diffusion model; use the AutoencoderKL "
    "that has the same latents",
}
"""Autoencoders that cannot be a backbone, with the reason."""
CAUSAL: dict[str, str | None] = {
    "AutoencoderKLWan": None,
    "AutoencoderKLQwenImage": None,
    "AutoencoderKLHunyuanVideo15": None,
    "AutoencoderKLLTXVideo": "encoder_causal",
    "AutoencoderKLLTX2Video": "encoder_causal",
    "AutoencoderVidTok": "is_causal",
}
"""Video classes whose encoder is causal, with the config key that must be true for that, if any.
Shapes cannot show causality. Other classes count as not causal, which is always safe."""
NO_VARIANCE = ("AutoencoderKLKVAEVideo",)
"""Classes that report a log-variance of 0 in place of the one that they discard."""
NO_BATCHES = ("AutoencoderKLHunyuanVideo15",)
"""Classes whose attention mask fits only one clip at a time."""


class Geometry(NamedTuple):
    """How a network's latents relate to its clips."""

    channels: int
    stride: Stride
    causal: bool
    """Whether a prefix of a clip encodes to the prefix of its latents."""
    lead: int = 0
    """Copies of the first frame that the network needs before a clip, and removes itself."""
    chunk: int = 1
    """The number of groups after the first must be a multiple of this."""
    least_cells: int = 1
    """The smallest height and width of a latent."""


class Peer(Backbone):
    """A diffusers autoencoder as a backbone. An image VAE is applied frame by frame."""

    def __init__(self, network: Any, geometry: Geometry, *, trained: bool) -> None:
        super().__init__()
        self.network, self._geometry = network, geometry
        self.stride, self.causal = geometry.stride, geometry.causal
        self.latent_channels = geometry.channels
        if type(network).__name__ in NO_BATCHES:
            network.use_slicing = True
        self.trained = trained
        """Whether it has trained weights, and not random ones."""
        for switch in ("use_framewise_encoding", "use_framewise_decoding"):
            if getattr(network, switch, False):  # HunyuanVideo would blend tiles in time
                setattr(network, switch, False)

    @property
    def encoder(self) -> nn.Module:  # type: ignore[override]
        found: nn.Module = self.network.encoder
        return found

    @property
    def decoder(self) -> nn.Module:  # type: ignore[override]
        found: nn.Module = self.network.decoder
        return found

    def latent_frames(self, frames: int) -> int:
        step = self._geometry.chunk * self.stride.time
        if self._geometry.chunk > 1 and frames > 0 and (rest := (frames - 1) % step):
            raise ValueError(
                f"this peer only decodes clips of 1 + n * {step} frames, got {frames}; "
                f"nearest valid lengths: {frames - rest}, {frames - rest + step}"
            )
        return super().latent_frames(frames)

    def check_size(self, height: int, width: int) -> None:
        super().check_size(height, width)
        if min(height, width) < (least := self._geometry.least_cells * self.stride.space):
            raise ValueError(f"height and width must be at least {least}, got {height} x {width}")

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        """The posterior of every group. Only a causal network can leave groups unobserved."""
        if observed is not None and not self.causal:
            raise ValueError("this peer cannot hide later groups from earlier ones")
        groups = self.latent_frames(x.shape[2])
        self.check_size(*x.shape[3:])
        posterior = _encode(self.network, repeat_first(x, self._geometry.lead))
        if (found := posterior.mean.shape[2]) != groups:
            raise ValueError(
                f"this peer encodes {x.shape[2]} frames to {found} groups, not {groups}"
            )
        return posterior

    def decode(self, z: Tensor) -> Tensor:
        return _decode(self.network, z)


def autoencoder_class(config: Mapping[str, Any]) -> Any:
    """The class that a ``config.json`` names. Only classes of the installed diffusers are used.

    Raises:
        ValueError: with one line, if it is no autoencoder that the adapter can run.
    """
    name = config.get(CLASS)
    if not isinstance(name, str) or not name.isidentifier():
        raise ValueError(f"its config names no class of diffusers as {CLASS}")
    if name in REFUSED:
        raise ValueError(f"{name} is not supported, because {REFUSED[name]}")
    is_vidtok = name == "AutoencoderVidTok"
    if is_vidtok and (config.get("regularizer") == "fsq" or not config.get("is_causal", True)):
        raise ValueError(f"{name} is supported only in its causal form with continuous latents")
    base = class_of_diffusers("ModelMixin")
    try:
        cls = class_of_diffusers(name)
    except ValueError:
        raise ValueError(
            f"the installed diffusers has no class {name}, and code that comes with weights is "
            "never run; upgrade diffusers, or use the peer 'external' (docs/peers.md)"
        ) from None
    is_model = isinstance(cls, type) and issubclass(cls, base)
    if not (is_model and hasattr(cls, "encode") and hasattr(cls, "decode")):
        raise ValueError(f"{name} is no autoencoder with encode and decode; name a VAE's folder")
    return cls


def arguments_of(cls: Any, config: Mapping[str, Any]) -> dict[str, Any]:
    """The entries of ``config`` that are arguments of ``cls``, as plain data."""
    known = inspect.signature(cls).parameters
    return dict(json.loads(json.dumps({key: config[key] for key in known if key in config})))


def geometry_of(config: Mapping[str, Any]) -> Geometry:
    """Find the latent channels, strides and size limits of the VAE in a ``config.json``.

    Raises:
        ValueError: with one line, if it cannot be built or does not behave like a backbone.
    """
    cls = autoencoder_class(config)
    return _measured(cls, json.dumps(arguments_of(cls, config)))


@functools.cache
def _measured(cls: Any, arguments: str) -> Geometry:
    try:
        with torch.device("meta"), torch.no_grad():
            # Some classes create a few parameters on the CPU whatever the default device is.
            return _measure(cls(**json.loads(arguments)).to_empty(device="meta").eval())
    except _UnsupportedError as error:
        raise ValueError(f"{cls.__name__} is not supported, because {error}") from None
    except Exception as error:  # the code of diffusers checks few of its arguments
        raise ValueError(
            f"{cls.__name__} with this config does not encode and decode RGB frames "
            f"({one_line(error)}); name the folder of an image or video VAE"
        ) from None


class _UnsupportedError(Exception):
    """The network runs, but its shapes are not those of a backbone."""


def _measure(network: Any) -> Geometry:
    name, lead = type(network).__name__, 0
    if name == "AutoencoderVidTok":
        lead = network.temporal_compression_ratio - 1

    def encoded(frames: int, size: tuple[int, ...] = PROBE) -> Tensor:
        return _encode(network, torch.empty(1, 3, lead + frames, *size)).mean

    def decoded(groups: int) -> torch.Size:
        return _decode(network, torch.empty(1, channels, groups, height, width)).shape

    _, channels, _, height, width = encoded(1).shape
    space = PROBE[0] // height
    _, colours, frames, *size = decoded(3)
    if (height * space, width * space) != PROBE or (colours, *size) != (3, *PROBE):
        raise _UnsupportedError("it does not decode RGB frames at the size that it encoded")
    time = (frames - 1) // 2
    if time < 1 or frames % 2 == 0 or encoded(frames).shape[2] != 3:
        raise _UnsupportedError("it does not map 1 + n * stride frames to 1 + n latent frames")
    chunk = 1 if time == 1 or decoded(2)[2] == 1 + time else 2
    try:
        _decode(network, encoded(1, (space, space)))
        least_cells = 1
    except RuntimeError, ValueError:  # a single cell cannot be padded by reflection
        least_cells = 2
    key = CAUSAL.get(name)
    causal = _is_for_images(network) or (name in CAUSAL and (key is None or network.config[key]))
    return Geometry(channels, Stride(time, space), bool(causal), lead, chunk, least_cells)


def _is_for_images(network: Any) -> bool:
    """Whether the network takes single frames. Either of its halves may have been discarded."""
    if _has_temporal_decoder(network):
        return True
    return not any(isinstance(module, nn.Conv3d) for module in network.modules())


def _has_temporal_decoder(network: Any) -> bool:
    return "num_frames" in inspect.signature(network.decode).parameters


def _encode(network: Any, x: Tensor) -> Posterior:
    if not _is_for_images(network):
        return _posterior(network, x)
    # One clip at a time, which bounds the memory that a batch needs.
    clips = [_posterior(network, frames) for frames in x.transpose(1, 2)]
    return Posterior(_clips([c.mean for c in clips]), _clips([c.logvar for c in clips]))


def _posterior(network: Any, x: Tensor) -> Posterior:
    found = network.encode(x)[0]  # a distribution, or the latents themselves
    if hasattr(found, "logvar") and type(network).__name__ not in NO_VARIANCE:
        return Posterior(found.mean, found.logvar)
    mean = found if isinstance(found, Tensor) else found.mode()
    return Posterior(mean, torch.full_like(mean, CERTAIN))


def _decode(network: Any, z: Tensor) -> Tensor:
    if _is_for_images(network):
        length = {"num_frames": z.shape[2]} if _has_temporal_decoder(network) else {}
        return _clips([network.decode(frames, **length)[0] for frames in z.transpose(1, 2)])
    # Timestep 0 adds no noise to the latents, and is the default of LTX's pipelines.
    time = {"temb": z.new_zeros(len(z))} if network.config.get("timestep_conditioning") else {}
    with _same_noise(network, z.device):
        out = network.decode(z, **time)
    pixels: Tensor = out if isinstance(out, Tensor) else out[0]
    return pixels


@contextmanager
def _same_noise(network: Any, device: torch.device) -> Iterator[None]:
    """Seed a decoder that adds noise inside its layers, so that decoding is repeatable."""
    setting = network.config.get("decoder_inject_noise")
    is_noisy = any(setting) if isinstance(setting, list | tuple) else bool(setting)
    if not is_noisy or device.type == "meta":
        yield
        return
    with torch.random.fork_rng(devices=[device] if device.type == "cuda" else []):
        torch.default_generator.manual_seed(0)
        if device.type == "cuda":
            with torch.cuda.device(device):
                torch.cuda.manual_seed(0)
        yield


def _clips(frames: list[Tensor]) -> Tensor:
    return torch.stack(frames).transpose(1, 2)
