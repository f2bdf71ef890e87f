"""The encoder of one network before the decoder of another: what decoder distillation trains."""

from dataclasses import dataclass, replace

import torch
from torch import Tensor, nn

from arch import ranges
from arch.interface import Backbone, BackboneConfig, PeerConfig, Posterior, Tap
from arch.peers.diffusers import DiffusersConfig
from arch.registry import register


@register(BackboneConfig, "paired")
@dataclass(frozen=True, kw_only=True)
class PairedConfig(BackboneConfig):
    """A teacher's encoder and a student's decoder; decoder_finetune makes it from ``teacher``."""

    encoder: BackboneConfig | None
    """The backbone that supplies the encoder; null if ``peer`` supplies it."""
    peer: PeerConfig | None
    """A third-party diffusers VAE that supplies a frozen encoder; null if ``encoder`` supplies
    it."""
    decoder: BackboneConfig
    """The network whose decoder is used."""

    def __post_init__(self) -> None:
        ranges.check(self)
        if (self.encoder is None) == (self.peer is None):
            raise ValueError("encoder: set either this or peer, and the other to null")
        # This config travels with exported weights, which must never name code to run.
        if self.peer is not None and not isinstance(self.peer, DiffusersConfig):
            raise ValueError(
                "peer: an encoder that needs another project's code cannot be kept in a student; "
                "distil both halves, with stage: predictive"
            )

    def portable(self) -> PairedConfig:
        encoder = None if self.encoder is None else self.encoder.portable()
        return replace(self, encoder=encoder, decoder=self.decoder.portable())

    def build(self) -> Paired:
        return Paired(self)


class Paired(Backbone):
    """A VAE that combines the encoder of one backbone with the decoder of another."""

    def __init__(self, config: PairedConfig) -> None:
        super().__init__()
        source = config.encoder or config.peer
        assert source is not None
        first, second = source.build(), config.decoder.build()
        self.stride, self.latent_channels = second.stride, config.latent_channels
        if {first.latent_config, second.latent_config} != {self.latent_config}:
            raise ValueError(
                f"the encoder makes latents {first.latent_config} and the decoder takes "
                f"{second.latent_config}; both must be {self.latent_config}"
            )
        self.causal = first.causal and second.causal
        self.attends_globally = first.attends_globally or second.attends_globally
        self.starts_from_data = second.starts_from_data
        self._student = config.decoder
        segments = (*first.segments, *second.segments)
        first.discard(first.decoder)
        second.discard(second.encoder)
        self.encoding, self.decoding = first.requires_grad_(config.peer is None), second
        kept = set(self.modules())
        self._segments = tuple(segment for segment in segments if segment in kept)

    @property
    def needs_tiles(self) -> bool:
        return self.encoding.needs_tiles or self.decoding.needs_tiles

    @property
    def encoder(self) -> nn.Module:  # type: ignore[override]
        return self.encoding.encoder

    @property
    def decoder(self) -> nn.Module:  # type: ignore[override]
        return self.decoding.decoder

    @property
    def head(self) -> nn.Module:  # type: ignore[override]
        return self.decoding.head

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The checkpointing and compilation units of the encoder and the decoder."""
        return self._segments

    def hidden_taps(self) -> tuple[Tap, ...]:
        return self.decoding.hidden_taps()

    def overridden_coding(self) -> list[str]:
        return [*self.encoding.overridden_coding(), *self.decoding.overridden_coding()]

    def fitted_weights(self, clips: list[Tensor]) -> dict[str, Tensor]:
        fitted = self._student.build().fitted_weights(clips)
        return {f"decoding.{k}": v for k, v in fitted.items() if k.startswith("decoder.")}

    def keep_encoder(self, teacher: Backbone) -> None:
        weights = teacher.state_dict()
        self.encoding.load_state_dict({name: weights[name] for name in self.encoding.state_dict()})

    def start_from(self, teacher: Backbone) -> None:
        self.decoding.start_from(teacher.decoding if isinstance(teacher, Paired) else teacher)

    def latent_frames(self, frames: int) -> int:
        return self.encoding.latent_frames(frames)

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        return self.encoding.encode(x, observed)

    def decode(self, z: Tensor) -> Tensor:
        return self.decoding.decode(z)

    def decode_padded(self, z: Tensor, observed: int | Tensor) -> Tensor:
        return self.decoding.decode_padded(z, observed)

    def look_back(self, frames: int) -> None:
        self.encoding.look_back(frames)
        self.decoding.look_back(frames)

    def attention_used(self, device: torch.device, dtype: torch.dtype) -> str | None:
        return self.decoding.attention_used(device, dtype)
