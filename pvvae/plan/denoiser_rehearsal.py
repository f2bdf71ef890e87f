"""One micro-batch of denoiser training on the meta device."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import torch
from torch import nn

from arch.interface import Backbone, Network, Text, frozen_in
from pvvae.data.latents.metadata import STATISTICS
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.schedule import Bucket
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.denoiser.loss import Noised, denoising_loss, with_terms
from pvvae.denoiser.online_latents import OnlineConfig
from pvvae.distributed.micro_batches import check_sharing
from pvvae.engine import share_clips
from pvvae.errors import ConfigError
from pvvae.plan import ENCODING
from pvvae.plan.counting import cast_parameters
from pvvae.plan.vae_rehearsal import META, dtype_of, rehearse_recomputing
from pvvae.pretrained.box import located
from pvvae.pretrained.text_encoder import encoder_size
from pvvae.pretrained.vae_folder import is_published
from pvvae.run.folder import is_run

PAPER_GRID = (5, 16, 16)
"""Latent (t, h, w) of clips of 17 x 256 x 256 (section 4.1) at strides 4 and 16 (section 3.1)."""


@dataclass(frozen=True)
class DenoiserRehearsal:
    """A denoiser on the meta device, for counting a micro-batch's FLOPs and memory."""

    config: DenoiserTrainingConfig
    denoiser: Network
    encoder: Backbone | None = None
    """The frozen VAE, if clips are encoded during training and the VAE is known."""

    @classmethod
    def of(
        cls, config: DenoiserTrainingConfig, *, encoder: Backbone | None = None
    ) -> DenoiserRehearsal:
        """Build the network as the stage does; ``encoder`` is built already.

        Raises:
            ConfigError: for a network without segments that shall be recomputed.
        """
        with META:
            denoiser = config.denoiser.build()
            trained = with_terms(denoiser, config.loss, seed=config.seed)
        check_sharing(denoiser, sp_size=config.sequence_parallel)
        share_clips(denoiser, sp_size=config.sequence_parallel, absent=True)
        rehearse_recomputing(denoiser, config.engine)
        return cls(config, cast_parameters(trained, dtype_of(config.engine)), encoder)

    @property
    def frozen(self) -> nn.ModuleList:
        """The VAE that encodes the clips, and the pretrained models in it and in the loss."""
        vaes = [] if self.encoder is None else [self.encoder]
        return nn.ModuleList([*vaes, *frozen_in(self.denoiser, *vaes)])

    @property
    def networks(self) -> list[nn.Module]:
        """All networks, so that their parameters are not counted as activations."""
        return [self.denoiser, *self.frozen]

    def drops(self, bucket: Bucket) -> range:
        """Only 0: training a denoiser withholds no groups."""
        return range(1)

    def phases(self, bucket: Bucket, *, dropped: int = 0, gan: bool = True) -> Iterator[str]:
        """Work of one micro-batch; a bucket's frames, height and width are those of the latent."""
        if self.encoder is not None:
            self._encode(self.encoder, bucket.batch)
            yield ENCODING
        if self.config.text is not None:
            self._encode_text(bucket.batch * self.config.text.tokens)
            yield "text"
        batch, channels = bucket.batch, self.config.denoiser.latent_channels
        size = (batch, channels, bucket.frames, bucket.height, bucket.width)
        x, noise = torch.empty(size, device=META), torch.empty(size, device=META)
        time, label = torch.empty(batch, device=META), None
        if self.config.denoiser.num_classes:
            label = torch.empty(batch, device=META, dtype=torch.int64)
        known = torch.empty(batch, device=META, dtype=torch.int64) if self.config.history else None
        text = None
        if self.config.text is not None:
            tokens = (batch, self.config.text.tokens, self.config.denoiser.text_channels)
            lengths = torch.empty(batch, device=META, dtype=torch.int64)
            text = Text(torch.empty(tokens, device=META), lengths)
        pixels = None
        if self.config.loss.pixel_terms:
            pixels = self._clips(batch).to(dtype_of(self.config.engine))
        drawn = Noised(x, noise, time, label, known, text, pixels)
        loss = denoising_loss(
            self.denoiser, drawn, self.config.loss, dtype=dtype_of(self.config.engine)
        )
        yield "forward"
        yield "losses"  # a few elementwise operations, counted with the forward pass
        loss.backward()  # type: ignore[no-untyped-call]
        yield "backward"

    @cached_property
    def _text_size(self) -> tuple[int, int]:
        assert self.config.text is not None
        return encoder_size(self.config.text.model)

    def _encode_text(self, tokens: int) -> None:
        """Imitate the text encoder's cost by square matrix products with as many weights."""
        channels, parameters = self._text_size
        x = torch.empty(tokens, channels, device=META, dtype=torch.bfloat16)
        weight = x.new_empty(channels, channels)
        for _ in range(round(parameters / channels**2)):
            x = x @ weight

    @torch.no_grad()
    def _encode(self, encoder: Backbone, batch: int) -> None:
        encoder.encode(self._clips(batch))

    def _clips(self, batch: int) -> torch.Tensor:
        clip = self.config.latents
        assert isinstance(clip, OnlineConfig)
        return torch.empty(batch, 3, clip.frames, clip.height, clip.width, device=META)


def latent_bucket(
    config: DenoiserTrainingConfig,
    *,
    encoder: Backbone | None = None,
    grid: tuple[int, int, int] | None = None,
) -> Bucket:
    """The one shape of a denoiser's batch: ``grid``, else that of its latents, else the paper's.

    Clips that are encoded on the way have the shape that ``encoder`` gives them, if it is known.

    Raises:
        ConfigError: if the batch cannot be shared out.
    """
    if config.batch % config.slots:
        raise ConfigError(
            f"batch: {config.batch} latents cannot be shared evenly by {config.slots} slots"
        )
    t, h, w = grid or _grid(config.latents, encoder)
    return Bucket(frames=t, height=h, width=w, batch=config.batch // config.slots)


def _is_there(vae: str) -> bool:
    folder = located(vae)
    return is_run(folder) or is_published(folder)


def _grid(latents: str | OnlineConfig, encoder: Backbone | None) -> tuple[int, int, int]:
    """The latent size (t, h, w), from the encoder or the stored latents, or else the paper's."""
    if isinstance(latents, OnlineConfig):
        if encoder is not None:
            return latents.latent_shape(encoder)[1:]
        known = isinstance(latents.vae, str) and _is_there(latents.vae)
        return latents.shape_in(Path(str(latents.vae)))[1:] if known else PAPER_GRID
    folder = Path(latents) / "train"
    return LatentDataset(folder).shape[1:] if (folder / STATISTICS).is_file() else PAPER_GRID
