"""The files of stored latents, and their metadata: shape, channel statistics, classes and VAE."""

import hashlib
import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from safetensors import SafetensorError, safe_open
from torch import Tensor, nn

from arch.interface import PeerConfig
from arch.layers.devices import to_device
from arch.ranges import TileKey
from pvvae import config as codec
from pvvae import distributed
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError, shown
from pvvae.files import write_json
from pvvae.outages import waiting
from pvvae.run.folder import is_begun, is_run, read_config
from pvvae.run.trust import check_stored_vae

STATISTICS = "stats.json"
TILES = ".tiles.json"
"""In a run that encodes clips: what its ``tile=auto`` came to."""
HEADER = 2**16
"""Bytes that are read ahead to cover a shard's header. Ours: 1,000 channels need 50 KB."""
FLOATS = frozenset(("F16", "BF16", "F32", "F64"))
"""The dtypes allowed for stored means and log-variances, as safetensors names them."""


def check_facts(facts: Mapping[str, Any]) -> None:
    """Validate the metadata of latents: mean, std, shape, classes and encoder.

    Raises:
        ValueError: naming the first at fault.
        KeyError: if one is missing.
    """
    c, t, h, w = facts["shape"]
    if not all(isinstance(size, int) and size > 0 for size in (c, t, h, w)):
        raise ValueError(f"shape: {shown(facts['shape'])}")
    _check_numbers("mean", facts["mean"], c, least=-math.inf)
    _check_numbers("std", facts["std"], c, least=0.0)
    classes, encoder = facts["classes"], facts["encoder"]
    if not isinstance(classes, list) or not all(isinstance(name, str) for name in classes):
        raise ValueError(f"classes: {shown(classes)}")
    clips = facts.get("class_clips")
    if clips is not None and (
        not isinstance(clips, list)
        or len(clips) != len(classes)
        or not all(isinstance(count, int) and count >= 0 for count in clips)
    ):
        raise ValueError(f"class_clips: {shown(clips)} for {len(classes)} classes")
    if not isinstance(encoder, str):
        raise ValueError(f"encoder: {shown(encoder)}")


def _check_numbers(name: str, values: Any, channels: int, *, least: float) -> None:
    """Raise a ValueError unless ``values`` has one finite number >= ``least`` per channel."""
    if not isinstance(values, list) or len(values) != channels:
        raise ValueError(f"{name}: must have a number for each of {channels} channels")
    for value in values:
        number = isinstance(value, int | float) and not isinstance(value, bool)
        if not number or not math.isfinite(value) or value < least:
            raise ValueError(f"{name}: {shown(value)} among its numbers")


@waiting
def open_shard(path: Path) -> tuple[Any, Tensor, tuple[int, ...]]:
    """A shard, its labels (N,), and the shape (c, t, h, w) of its moments.

    Raises:
        ConfigError: if it is damaged, a tensor is missing, or not of the shape that others have.
    """
    with expected_form(path, SafetensorError, OSError):
        with path.open("rb") as file:  # safe_open would stop all threads until a slow disk answers
            file.read(HEADER)
        shard: Any = safe_open(path, framework="pt")
        labels: Tensor = shard.get_tensor("label")
        mean, logvar = (shard.get_slice(name) for name in ("mean", "logvar"))
        shape = tuple(mean.get_shape())
        # Of a shard whose clips were all damaged there may be no rows.
        if len(shape) != 5 or not all(shape[1:]) or tuple(logvar.get_shape()) != shape:
            raise ValueError(f"mean and logvar of shapes {shape} and {logvar.get_shape()}")
        if tuple(labels.shape) != shape[:1] or labels.dtype != torch.int64:
            kind = f"{tuple(labels.shape)} {labels.dtype}"
            raise ValueError(f"label of {kind} beside mean of {shape}")
        if {mean.get_dtype(), logvar.get_dtype()} - FLOATS:
            raise ValueError(f"mean and logvar of {mean.get_dtype()} and {logvar.get_dtype()}")
        return shard, labels, shape[1:]


@dataclass(frozen=True)
class ChannelStatistics:
    """Sums over latents from which each channel's mean and deviation follow, in float64.

    They add up over shards; added in the same order they give the same bits.
    """

    clips: int
    cells: int
    """The number of values in each channel: clips times t, h and w."""
    sum_mean: Tensor
    """(c,) sum of posterior means."""
    sum_square: Tensor
    """(c,) sum of squared means plus variances, which is the expected sum of squared samples."""

    @classmethod
    def of(cls, mean: Tensor, logvar: Tensor) -> ChannelStatistics:
        """Sums over moments (N, c, t, h, w)."""
        mean, logvar = mean.double(), logvar.double()
        over = (0, 2, 3, 4)
        return cls(
            clips=len(mean),
            cells=mean.numel() // mean.shape[1],
            sum_mean=mean.sum(over),
            sum_square=(mean.square() + logvar.exp()).sum(over),
        )

    def as_text(self) -> str:
        """Serialise the sums as JSON without loss, for :meth:`from_text`."""
        sums = {"sum_mean": self.sum_mean.tolist(), "sum_square": self.sum_square.tolist()}
        return json.dumps({"clips": self.clips, "cells": self.cells, **sums})

    @classmethod
    def from_text(cls, text: str) -> ChannelStatistics:
        """Parse the JSON that :meth:`as_text` wrote."""
        facts = json.loads(text)
        sums = (
            torch.tensor(facts[name], dtype=torch.float64) for name in ("sum_mean", "sum_square")
        )
        return cls(facts["clips"], facts["cells"], *sums)

    def __add__(self, other: ChannelStatistics) -> ChannelStatistics:
        return ChannelStatistics(
            self.clips + other.clips,
            self.cells + other.cells,
            self.sum_mean + other.sum_mean,
            self.sum_square + other.sum_square,
        )

    @property
    def mean(self) -> Tensor:
        """(c,) mean of a sampled latent."""
        return self.sum_mean / self.cells

    @property
    def deviation(self) -> Tensor:
        """(c,) standard deviation of a sampled latent: E[mean^2] + E[variance] - E[mean]^2."""
        return (self.sum_square / self.cells - self.mean.square()).clamp_min(0.0).sqrt()


class LatentScale:
    """The shape and classes of latents, and their normalisation to mean 0 and deviation 1."""

    def __init__(
        self,
        *,
        mean: Sequence[float],
        deviation: Sequence[float],
        shape: tuple[int, int, int, int],
        classes: Sequence[str],
        encoder: str,
        class_clips: Sequence[int] | None = None,
        data_deviation: Sequence[float] | None = None,
        recoding: float = 0.0,
    ) -> None:
        """Store the metadata.

        Args:
            mean: the mean of each channel of sampled latents.
            deviation: the standard deviation of each channel of sampled latents.
            shape: (c, t, h, w) of every latent.
            classes: names of their labels.
            encoder: digest of the weights that made them, empty where it was not noted.
            class_clips: latents of each class; None where that was not noted.
            data_deviation: the measured one, if ``deviation`` includes a weighting of channels.
            recoding: radians for each unit of the normalised channel 0, by which it rotates pairs
                of the other channels.
        """
        self.data_deviation = torch.tensor(data_deviation or deviation)
        self.recoding = recoding
        self.mean, self.deviation = torch.tensor(mean), torch.tensor(deviation)
        self.shape, self.classes, self.encoder = shape, tuple(classes), encoder

        self.class_clips = tuple([1] * len(classes) if class_clips is None else class_clips)

    @property
    def learned(self) -> tuple[int, ...]:
        """The indices of the classes that have latents; a subset may lack some classes."""
        return tuple(i for i, count in enumerate(self.class_clips) if count)

    @classmethod
    def from_facts(cls, facts: Mapping[str, Any]) -> LatentScale:
        """Read from a file's plain data: mean, std, shape, classes, encoder, class_clips.

        Raises:
            ValueError: if one is of another kind.
            KeyError: if one is missing.
        """
        check_facts(facts)
        c, t, h, w = facts["shape"]
        return cls(
            mean=facts["mean"],
            deviation=facts["std"],
            shape=(c, t, h, w),
            classes=facts["classes"],
            encoder=facts["encoder"],
            class_clips=facts.get("class_clips"),
        )

    @property
    def channels(self) -> int:
        """The number of latent channels, c."""
        return self.shape[0]

    def normalize(self, z: Tensor) -> Tensor:
        """Latents (..., c, t, h, w) to mean 0 and deviation 1 in each channel."""
        z = (z - self._broadcast(self.mean, z)) / self._broadcast(self.deviation, z)
        return _recoded(z, self.recoding)

    def denormalize(self, z: Tensor) -> Tensor:
        """The inverse of :meth:`normalize`."""
        z = _recoded(z, -self.recoding)
        return z * self._broadcast(self.deviation, z) + self._broadcast(self.mean, z)

    def _broadcast(self, value: Tensor, z: Tensor) -> Tensor:
        return to_device(value.to(z.dtype), z.device)[:, None, None, None]


def _recoded(z: Tensor, radians: float) -> Tensor:
    """Rotate channels (1, 2), (3, 4), ... of (..., c, t, h, w) by ``radians`` times channel 0."""
    if not radians:
        return z
    end = 1 + (z.shape[-4] - 1) // 2 * 2
    angle = radians * z[..., :1, :, :, :]
    u, v = z[..., 1:end:2, :, :, :], z[..., 2:end:2, :, :, :]
    turned = z.clone()
    turned[..., 1:end:2, :, :, :] = u * angle.cos() - v * angle.sin()
    turned[..., 2:end:2, :, :, :] = u * angle.sin() + v * angle.cos()
    return turned


def encoder_digest(encoder: nn.Module) -> str:
    """The sha256 of an encoder's named weights. Fine-tuning the decoder does not change it."""
    digest = hashlib.sha256()
    for name, value in sorted(encoder.state_dict().items()):
        whole = value.detach().cpu().contiguous()
        digest.update(f"{name} {whole.dtype} {tuple(whole.shape)}\n".encode())
        digest.update(whole.reshape(-1).view(torch.uint8).numpy().data)
    return digest.hexdigest()


def keep_tile(run: Path, tile: TileKey) -> TileKey:
    """Store the tiles in which a run encodes, or return those that it began with; collective."""

    def kept() -> TileKey:
        if not is_begun(run):
            write_json(run / TILES, {"tile": tile})
        return tile_of_latents(run)

    return distributed.from_main(kept)


def tile_of_latents(run: Path) -> TileKey:
    """The tiles in which a run has encoded its clips; None for whole frames."""
    tile: TileKey = read_config(run).get("tile") if is_run(run) else None
    if tile == "auto":
        tile = read_object(run / TILES)["tile"] if (run / TILES).is_file() else None
    return tile


def vae_of_latents(run: Path) -> str | PeerConfig:
    """The run folder of the VAE that made the latents of a run of extract_latents, or the peer.

    Raises:
        ConfigError: if there is no such run.
    """
    plain = read_config(run)
    if "vae" not in plain:
        raise ConfigError(
            f"{run}: is a run of stage {plain['stage']}, which has no latents; name one of "
            "stage extract_latents"
        )
    source = plain["vae"]
    vae = source if isinstance(source, str) else codec.decode(PeerConfig, source, "vae")
    check_stored_vae(vae, folder=run)
    return vae
