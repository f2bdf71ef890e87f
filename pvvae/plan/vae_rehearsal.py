"""One micro-batch of VAE training on the meta device: every operator, no memory."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import torch
from torch import Tensor, nn

from pvvae.data.schedule import Bucket, MicroBatchDraw
from pvvae.engine import EngineConfig, recompute, share_clips
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE, head_of
from pvvae.plan.counting import FusedAttention, cast_parameters
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.losses import discriminator_loss
from pvvae.vae.objective import Objective, draw_mask, draw_micro_batch, reconstruct
from pvvae.vae.plugins import Draws, Grid
from pvvae.vae.regularized import regularized

META = torch.device("meta")


@dataclass(frozen=True)
class VAERehearsal:
    """The networks of a stage without their weights; ``phases`` follows ``VAETrainer.step``."""

    config: VAETrainingConfig
    vae: PredictiveVAE
    discriminator: nn.Module | None
    objective: Objective

    @classmethod
    def of(cls, config: VAETrainingConfig, *, freeze_encoder: bool) -> VAERehearsal:
        """Build the networks as the stage does.

        Raises:
            ConfigError: for shapes that do not fit the backbone, or a network without segments.
        """
        config.check_shapes()
        config = config.with_teacher_loss(freeze_encoder=freeze_encoder)
        discriminator: nn.Module | None = None
        with META:
            vae = PredictiveVAE(config.backbone.build(), pad=config.pad)
            if config.discriminator is not None:
                discriminator = config.discriminator.build()
                cast_parameters(discriminator, dtype_of(config.discriminator_engine))
                rehearse_recomputing(discriminator, config.discriminator_engine)
        if freeze_encoder:
            vae.freeze_encoder()
        with META:
            vae = regularized(vae, config.objective.active_regularizers, seed=config.seed)
        share_clips(vae.backbone, sp_size=config.sequence_parallel, absent=True)
        rehearse_recomputing(vae, config.engine)
        objective = Objective(config.objective, head=head_of(vae.backbone), device=META)
        return cls(config, cast_parameters(vae, dtype_of(config.engine)), discriminator, objective)

    @property
    def perceptual(self) -> nn.Module | None:
        """The frozen networks of LPIPS and of plugins, if there are any."""
        return self.objective.frozen_networks(self.vae) or None

    @property
    def networks(self) -> list[nn.Module]:
        """All networks, so that their parameters are not counted as activations."""
        found = [self.vae, self.discriminator, self.perceptual]
        return [network for network in found if network is not None]

    def drops(self, bucket: Bucket) -> list[int]:
        """Numbers of dropped groups that change the work; all entries are equally likely."""
        return self.config.objective.active_masking.skipped_groups(self._grid(bucket))

    def skipped(self, draw: MicroBatchDraw) -> int:
        """Groups that the encoder skips in this batch of the real run."""
        return skipped_in(self.config, draw, self._grid(draw.bucket))

    def phases(self, bucket: Bucket, *, dropped: int = 0, gan: bool = True) -> Iterator[str]:
        """Run one micro-batch: forward, losses, backward, and with ``gan`` the discriminator."""
        try:
            yield from self._phases(bucket, dropped, self.discriminator if gan else None)
        except ConfigError:
            raise
        except ValueError as error:
            raise ConfigError(f"this stage cannot be planned: {error}") from None

    def _phases(
        self, bucket: Bucket, dropped: int, discriminator: nn.Module | None
    ) -> Iterator[str]:
        config = self.config.objective
        x = torch.empty(bucket.batch, 3, bucket.frames, bucket.height, bucket.width, device=META)
        inputs = draw_micro_batch(
            x, self.vae.backbone, config, Draws.of(self.config.seed, bucket.batch)
        )
        if dropped or isinstance(inputs.dropped, int):
            inputs = replace(inputs, dropped=dropped)
        micro_batch = reconstruct(self.vae, inputs, config, dtype=dtype_of(self.config.engine))
        yield "forward"
        gradients = self.objective.slot_gradients(micro_batch, discriminator)
        yield "losses"
        self.objective.backward_loss(micro_batch, gradients)[0].backward()  # type: ignore[no-untyped-call]
        yield "backward"
        if discriminator is not None:
            self._train(discriminator, micro_batch.target, micro_batch.recon.detach())
            yield "discriminator"

    def _train(self, discriminator: nn.Module, x: Tensor, recon: Tensor) -> None:
        dtype = dtype_of(self.config.discriminator_engine)
        real, fake = discriminator(torch.cat([x.to(dtype), recon.to(dtype)])).float().chunk(2)
        loss = discriminator_loss(real, fake, self.config.objective.gan_loss).mean()
        loss.backward()  # type: ignore[no-untyped-call]

    def _grid(self, bucket: Bucket) -> Grid:
        return Grid.of(self.vae.backbone, (bucket.frames, bucket.height, bucket.width))


def skipped_in(config: VAETrainingConfig, draw: MicroBatchDraw, grid: Grid) -> int:
    """The groups that the encoder skips in a batch, as training draws them."""
    positions = tuple(draw.positions.tolist())
    draws = Draws(config.seed, positions, draw.micro_batch_position, draw.step_position)
    return draw_mask(config.objective, grid, draws).skipped


def shortens_clips(config: VAETrainingConfig) -> bool:
    """Whether ``max_drop_ratio`` changes the shapes that the encoder sees."""
    objective = config.objective
    return objective.masking is None and objective.drop != "sample" and objective.max_drop_ratio > 0


def rehearse_recomputing(network: nn.Module, config: EngineConfig) -> None:
    """Recompute the segments that the engine would, with fused attention in both passes."""
    recompute(network, config.activation_checkpointing, again=FusedAttention)


def dtype_of(config: EngineConfig) -> torch.dtype:
    """The dtype in which an engine computes."""
    return torch.bfloat16 if config.precision == "bf16" else torch.float32
