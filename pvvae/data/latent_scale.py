"""Metadata of cached latents: shape, normalisation, classes, and the VAE that made them."""

import hashlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from arch.interface import PeerConfig
from arch.layers.transfer import to_device
from pvvae import config as codec
from pvvae.data.latent_format import check_facts
from pvvae.errors import ConfigError
from pvvae.run.folder import read_config


class LatentScale:
    """Size and scale of latents; what is learned and sampled has mean 0 and deviation 1."""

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
        """Keep the facts.

        Args:
            mean: of each channel of sampled latents.
            deviation: of each channel, likewise.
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
        """Classes that have latents: a part of a data set can lack some."""
        return tuple(i for i, count in enumerate(self.class_clips) if count)

    @classmethod
    def from_facts(cls, facts: Mapping[str, Any]) -> "LatentScale":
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
        """c."""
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
    """sha256 of all weights, by name: fine-tuning a decoder leaves that of its encoder as it is."""
    digest = hashlib.sha256()
    for name, value in sorted(encoder.state_dict().items()):
        whole = value.detach().cpu().contiguous()
        digest.update(f"{name} {whole.dtype} {tuple(whole.shape)}\n".encode())
        digest.update(whole.reshape(-1).view(torch.uint8).numpy().data)
    return digest.hexdigest()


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
    return source if isinstance(source, str) else codec.decode(PeerConfig, source, "vae")
