"""The facts about a stage that its plan needs, for VAEs and denoisers."""

import dataclasses
import functools
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from torch import nn

from arch.interface import Backbone, Network, frozen_in
from arch.registry import file_name
from pvvae.data.schedule import Bucket, BucketPer, MicroBatchDraw
from pvvae.data.usage import crops_planes
from pvvae.engine import LEVELS, EngineConfig, Recomputed
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError
from pvvae.plan.loader import StoredClips, clip_seconds, stored_clips
from pvvae.plan.states import Sizes
from pvvae.plan.training_configs import Training, is_training
from pvvae.plan.vae_rehearsal import VAERehearsal
from pvvae.training.loop import LoopConfig
from pvvae.vae.config import VAETrainingConfig

if TYPE_CHECKING:
    from pvvae.denoiser.config import DenoiserTrainingConfig


class Rehearsal(Protocol):
    """Runs one micro-batch on meta-device networks, so its FLOPs and memory can be counted."""

    @property
    def networks(self) -> list[nn.Module]:
        """All networks, so that their parameters are not counted as activations."""

    def drops(self, bucket: Bucket) -> Sequence[int]:
        """Numbers of dropped groups, all equally likely."""

    def phases(self, bucket: Bucket, *, dropped: int = 0, gan: bool = True) -> Iterator[str]:
        """The phases of one micro-batch's work, which a plan runs without data."""


@dataclass(frozen=True, kw_only=True)
class Stage:
    """The facts about a training stage that are needed to plan its time and memory."""

    rehearsal: Rehearsal
    """The work of a micro-batch, as the stage is configured."""
    rehearsals: dict[Recomputed, Callable[[], Rehearsal]]
    """Builds the rehearsal for each level of activation checkpointing of the main network."""
    buckets: tuple[Bucket, ...]
    image_ratio: float
    micro_batches: int
    sp_size: int
    """Processes that share each micro-batch: its FLOPs and bytes here are those of one of them."""
    steps: int
    seed: int
    engines: dict[str, tuple[Sizes, EngineConfig]]
    """Each network's sizes and engine config, by name. A plan varies the first's ZeRO stage."""
    helper: Sizes | None
    """The parameter counts of the frozen fp32 network, such as LPIPS, if there is one."""
    gan_steps: int
    """Steps with the discriminator."""
    adaptive: bool
    """Whether the GAN's weight comes from gradients of the whole step. A process with several
    micro-batches then passes through the VAE twice."""
    loop: LoopConfig
    skipped: Callable[[MicroBatchDraw], int] | None = None
    """Groups that the encoder skips in a batch; latents drop none."""
    bucket_per: BucketPer = "slot"
    """Whether each micro-batch or each step draws a bucket; latents have only one bucket."""
    mixed: bool = True
    """Whether clips of several micro-batches may share a batch: see ``Schedule``."""
    readers: int = 0
    """Processes that decode clips for each GPU; 0 where latents are read."""
    helper_name: str = "lpips"
    """What the frozen network is: ``vae`` where it encodes a denoiser's clips."""
    text_bytes: int = 0
    """Weights of a frozen text encoder, in bf16."""
    clip_pixels: int | None = None
    """Pixels of a clip that is encoded during a denoiser's training, whose bucket is of latents."""
    clip_seconds: Mapping[Bucket, float] = dataclasses.field(default_factory=dict)
    """Seconds of a core for one clip of a bucket, where they follow from the stored clips."""
    optimizers: Mapping[str, tuple[OptimizerConfig, nn.Module]] = dataclasses.field(
        default_factory=dict
    )
    """By the names of ``engines``, the optimizer and the network that it updates."""


def stage_of(
    config: object,
    *,
    freeze_encoder: bool,
    processes: int,
    encoder: Backbone | None = None,
    grid: tuple[int, int, int] | None = None,
    stored: StoredClips | None = None,
) -> Stage:
    """Summarise a training config as a :class:`Stage` for planning.

    Args:
        config: the stage's config.
        freeze_encoder: whether a VAE's decoder is trained alone.
        processes: total number of processes.
        encoder: the VAE's network on the meta device, for a denoiser that has clips encoded on the
            way; without it that work counts nothing.
        grid: (t, h, w) of a denoiser's latents, where they are yet to be made; None is the paper's.
        stored: a VAE's training clips, where they are yet to be made.

    Raises:
        ConfigError: for a stage that trains nothing, or more processes than a step has clips.
    """
    if not is_training(config):
        name = file_name(type(config))
        raise ConfigError(
            f"stage {name} trains nothing; name a config of image_pretrain, predictive, "
            "decoder_finetune or latte (`pvvae plan` also takes extract_latents and generate)"
        )
    config.check_processes(processes)
    if isinstance(config, VAETrainingConfig):
        return _vae_stage(
            config, stored or stored_clips(config.data), freeze_encoder=freeze_encoder
        )
    return _denoiser_stage(config, encoder, grid)


def usual_machines(config: object) -> tuple[int, int]:
    """Nodes, and GPUs of each, for a plan where neither was chosen.

    These are the paper's 2 x 8, or the most GPUs of one node that share the micro-batches evenly.
    """
    if is_training(config):
        sp_size = config.sequence_parallel
        micro_batches = config.data.slots if isinstance(config, VAETrainingConfig) else config.slots
        for nodes, gpus in ((2, 8), (1, 8), (1, 4), (1, 2), (1, 1)):
            if nodes * gpus % sp_size == 0 and micro_batches * sp_size % (nodes * gpus) == 0:
                return nodes, gpus
    return 2, 8


def check_shares(config: object, processes: int) -> None:
    """Refuse more processes than a training step has clips for.

    Raises:
        ConfigError: naming the key.
    """
    if is_training(config):
        config.check_processes(processes)


def most_processes(config: object, limit: int) -> int:
    """The most processes, up to ``limit``, that can share the clips of a step."""
    for number in range(limit, 1, -1):
        with suppress(ConfigError):
            check_shares(config, number)
            return number
    return 1


def rehearsal_of(
    config: Training, *, freeze_encoder: bool, encoder: Backbone | None = None
) -> Rehearsal:
    """The networks and the work of a stage that trains; ``encoder`` as in :func:`stage_of`.

    Raises:
        ConfigError: for shapes that do not fit the backbone.
    """
    if isinstance(config, VAETrainingConfig):
        return VAERehearsal.of(config, freeze_encoder=freeze_encoder)
    from pvvae.plan.denoiser_rehearsal import DenoiserRehearsal

    return DenoiserRehearsal.of(config, encoder=encoder)


def _vae_stage(config: VAETrainingConfig, stored: StoredClips, *, freeze_encoder: bool) -> Stage:
    rehearsal = VAERehearsal.of(config, freeze_encoder=freeze_encoder)
    engines = {"vae": (Sizes.of(rehearsal.vae, config.engine, config.optimizer), config.engine)}
    optimizers: dict[str, tuple[OptimizerConfig, nn.Module]] = {}
    optimizers["vae"] = (config.optimizer, rehearsal.vae)
    gan_steps = 0
    if rehearsal.discriminator is not None:
        sizes = Sizes.of(
            rehearsal.discriminator, config.discriminator_engine, config.discriminator_optimizer
        )
        optimizers["discriminator"] = (config.discriminator_optimizer, rehearsal.discriminator)
        engines["discriminator"] = (sizes, config.discriminator_engine)
        gan_steps = max(config.steps - max(config.objective.gan_start, 0), 0)
    plugins = config.objective.active_regularizers or config.objective.active_pixel_losses
    lpips, of_losses = rehearsal.perceptual, "losses" if plugins else "lpips"
    return Stage(
        rehearsal=rehearsal,
        rehearsals=_levels(config, rehearsal.vae, freeze_encoder=freeze_encoder),
        buckets=config.data.buckets,
        image_ratio=config.data.image_ratio,
        micro_batches=config.data.slots,
        sp_size=config.sequence_parallel,
        steps=config.steps,
        seed=config.seed,
        engines=engines,
        optimizers=optimizers,
        helper=None if lpips is None else Sizes.of(lpips, config.engine),
        gan_steps=gan_steps,
        adaptive=config.objective.gan_weighting == "adaptive",
        loop=config.loop,
        skipped=rehearsal.skipped,
        helper_name="frozen" if frozen_in(rehearsal.vae.backbone) else of_losses,
        bucket_per=config.data.bucket_per or "slot",
        mixed=not config.objective.by_slot,
        readers=max(config.data.workers, 1),
        clip_seconds={
            one: clip_seconds(one, stored, config.data, planar=crops_planes(Path(config.run)))
            for one in config.data.buckets
        },
    )


def _denoiser_stage(
    config: DenoiserTrainingConfig, encoder: Backbone | None, grid: tuple[int, int, int] | None
) -> Stage:
    from pvvae.plan.denoiser_rehearsal import DenoiserRehearsal, latent_bucket
    from pvvae.pretrained.text_encoder import encoder_size

    rehearsal = DenoiserRehearsal.of(config, encoder=encoder)
    clips = None if isinstance(config.latents, str) else config.latents
    return Stage(
        rehearsal=rehearsal,
        rehearsals=_levels(config, rehearsal.denoiser, freeze_encoder=False, encoder=encoder),
        buckets=(latent_bucket(config, encoder=encoder, grid=grid),),
        image_ratio=0.0,
        micro_batches=config.slots,
        sp_size=config.sequence_parallel,
        steps=config.steps,
        seed=config.seed,
        engines={
            "denoiser": (
                Sizes.of(rehearsal.denoiser, config.engine, config.optimizer),
                config.engine,
            )
        },
        optimizers={"denoiser": (config.optimizer, rehearsal.denoiser)},
        helper=Sizes.of(rehearsal.frozen, config.engine) if rehearsal.frozen else None,
        gan_steps=0,
        adaptive=False,
        loop=config.loop,
        readers=0 if clips is None else max(clips.workers, 1),
        helper_name="frozen" if frozen_in(rehearsal.denoiser) else "vae",
        text_bytes=0 if config.text is None else 2 * encoder_size(config.text.model)[1],
        clip_pixels=None if clips is None else clips.frames * clips.height * clips.width,
    )


def _levels(
    config: Training,
    network: Network,
    *,
    freeze_encoder: bool,
    encoder: Backbone | None = None,
) -> dict[Recomputed, Callable[[], Rehearsal]]:
    def at(level: Recomputed) -> Rehearsal:
        engine = dataclasses.replace(config.engine, activation_checkpointing=level)
        changed = dataclasses.replace(config, engine=engine)
        return rehearsal_of(changed, freeze_encoder=freeze_encoder, encoder=encoder)

    levels = LEVELS if network.segments else LEVELS[:1]
    return {level: functools.partial(at, level) for level in levels}
