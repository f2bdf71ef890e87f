"""Config of the VAE stages, and loading the networks they start from."""

from collections import deque
from dataclasses import dataclass, replace
from pathlib import Path

import torch

from arch.interface import Backbone, BackboneConfig, DiscriminatorConfig, PeerConfig
from arch.ranges import Count, Steps, Weight
from pvvae import seeding
from pvvae.config import check_ranges
from pvvae.data.clip_shape import latent_grid
from pvvae.data.clips import DataConfig, TrainingClips
from pvvae.data.held_out import HeldOutClips
from pvvae.data.schedule import Bucket
from pvvae.data.scored_clips import Division
from pvvae.data.usage import crops_planes
from pvvae.distributed.micro_batches import check_clips, check_sharing
from pvvae.engine import EngineConfig
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError, said_of
from pvvae.model import Pad, PredictiveVAE
from pvvae.pretrained.box import located
from pvvae.pretrained.runs import (
    check_vae_run,
    load_discriminator_weights,
    load_vae,
    load_vae_weights,
)
from pvvae.pretrained.stored_facts import ENDINGS
from pvvae.pretrained.vae_source import check_foreign, is_foreign, load_foreign
from pvvae.pretrained.widening import is_narrower, is_variant, widen
from pvvae.run.folder import is_begun, is_run, run_of
from pvvae.run.interface import HELD_OUT, OPTIONAL_CLIPS, TRAIN, UNRECORDED, Input
from pvvae.run.run import RunConfig
from pvvae.training.loop import LoopConfig, TuningConfig
from pvvae.training.monitoring.monitor import MonitorConfig
from pvvae.vae.objective import ObjectiveConfig, build_pixel_losses
from pvvae.vae.plugins import Grid
from pvvae.vae.regularized import regularized
from pvvae.vae.teacher import TeacherLatentsConfig, check_student
from pvvae.vae.validation import HeldOutConfig

VAE_INPUTS = {
    "init": Input("weights", use="start"),
    "branch": UNRECORDED,
    "teacher": Input("weights"),
    "data.train": TRAIN,
    "data.held_out": HELD_OUT,
    "data.more.train": Input("shards"),
    "validation": OPTIONAL_CLIPS,
}

_FITTING: deque[tuple[object, ...]] = deque(maxlen=32)
"""The latest networks, objectives and clip shapes that were found to fit together."""


@dataclass(frozen=True, kw_only=True)
class VAETrainingConfig(RunConfig):
    """One VAE stage. The stages differ in their data, their objective and what they freeze."""

    backbone: BackboneConfig
    """The network: encoder and decoder."""
    pad: Pad = "learnable"
    """Padding that replaces the withheld latent frames, in training and in prediction (Table 6:
    gFVD 146.37 for learnable, 150.68 for gaussian). ``repeat`` is our addition for short runs: the
    last observed latent plus a learnable vector, so that an untrained network starts by
    repeating."""
    init: str | None = None
    """Initial weights, usually the run folder of the previous stage; null trains from scratch.

    Also accepts a .safetensors file of the same VAE, or of an image VAE with the same layout and 2D
    kernels; a folder from `pvvae export --format pretrained`; ``box:NAME`` for a bundled model;
    ``hub:OWNER/NAME`` for one uploaded with `pvvae push`; another project's weights folder, if the
    backbone can read it; or Wan's single file. A VAE with fewer latent channels is widened.
    """
    branch: str | None = None
    """Run folder to continue from, with its optimizer state; the new run may change ``steps`` and
    the learning rate schedule. The result is that of one uninterrupted run."""
    teacher: str | PeerConfig | None = None
    """A frozen VAE to distil into the backbone, given as a run folder or a third-party VAE (peer).
    Stage decoder_finetune keeps its encoder; the other stages train the backbone's encoder to match
    its latents."""
    weight_teacher: Weight | None = None
    """Weight of the squared error to the teacher's latents; null is 1, which is not tuned."""
    data: DataConfig
    held_out: HeldOutConfig
    validation: str | None = None
    """Folder from ``pvvae data subset`` with the held-out videos that validate, in place of those
    that the data set or their names choose. The others are the test videos."""
    objective: ObjectiveConfig
    discriminator: DiscriminatorConfig | None
    """The discriminator network; null trains without a GAN."""
    optimizer: OptimizerConfig = OptimizerConfig()
    discriminator_optimizer: OptimizerConfig = OptimizerConfig()
    """Optimizer of the discriminator. The paper gives no separate settings, so the default is the
    generator's. Warm-up and decay span only the steps in which the discriminator is trained: see
    :meth:`discriminator_rate`."""
    sequence_parallel: Count = 1
    """Size of a sequence-parallel group: the number of consecutive processes that share one
    micro-batch and split each clip's tokens."""
    engine: EngineConfig = EngineConfig()
    discriminator_engine: EngineConfig = EngineConfig(zero_stage=1)
    steps: Steps
    loop: LoopConfig = LoopConfig()
    watch: MonitorConfig = MonitorConfig()
    tuning: TuningConfig | None = None
    """Start with the options that ``pvvae plan --measure`` finds fastest; null changes nothing."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def with_teacher_loss(self, *, freeze_encoder: bool) -> VAETrainingConfig:
        """This config plus a loss on the teacher's latents, if the encoder is being distilled."""
        if self.teacher is None or freeze_encoder:
            return self
        weight = 1.0 if self.weight_teacher is None else self.weight_teacher
        # The capital letter sorts it before transforms that change the size of the latents.
        loss = {"Teacher": TeacherLatentsConfig(teacher=self.teacher, weight=weight)}
        regularizers = {**(self.objective.regularizers or {}), **loss}
        return replace(self, objective=replace(self.objective, regularizers=dict(regularizers)))

    @property
    def narrower_init(self) -> Path | None:
        """``init``, if it has fewer latent channels than the backbone."""
        path = None if self.init is None else located(self.init)
        return path if path is not None and is_narrower(path, self.backbone) else None

    @property
    def keeps_latents(self) -> bool:
        """Whether the stage must leave the latents of ``init`` as they are."""
        return False

    @property
    def variant_init(self) -> Path | None:
        """``init``, if it differs from the backbone only in ways such as its head."""
        if self.init is None:
            return None
        path = located(self.init)
        return path if is_variant(path, self.backbone, same_latents=self.keeps_latents) else None

    def discriminator_rate(self, step: int) -> float:
        """Learning rate of the discriminator at ``step`` of the stage.

        Its schedule starts at its own first step. Otherwise a discriminator that joins at step
        5,000 would start at nearly the full rate, without a warm-up.
        """
        start = self.objective.discriminator_start
        return self.discriminator_optimizer.rate(step - start, self.steps - start)

    def rates(self, step: int) -> tuple[float, ...]:
        """Learning rates at ``step``: the VAE's, and the discriminator's once it learns."""
        rate = self.optimizer.rate(step, self.steps)
        if self.discriminator is None or step < self.objective.discriminator_start:
            return (rate,)
        return rate, self.discriminator_rate(step)

    @property
    def init_run(self) -> Path | None:
        """The run folder that ``init`` names; None if it names other weights or none."""
        if (
            self.init is None
            or self.init.partition("@")[0].endswith(ENDINGS)
            or self.init.endswith(ENDINGS)
        ):
            return None
        path = located(self.init)
        return None if is_foreign(path) else path

    @property
    def longest_step(self) -> float | None:
        return self.watch.hang_seconds

    def check(self, processes: int) -> None:
        if isinstance(self.teacher, PeerConfig) and self.teacher.weights is None:
            raise ConfigError("teacher.weights: null means random weights; name trained ones")
        if self.branch is not None:
            from pvvae.training.branch import branch_point  # few runs need it

            branch_point(self)
        self.open(processes)

    def open(self, processes: int) -> OpenedData:
        """Check the config, and open the training and validation data.

        Raises:
            ConfigError: naming the key or folder that cannot be used with this many processes.
        """
        if self.held_out.metrics and self.data.held_out is None and not is_begun(Path(self.run)):
            raise ConfigError(
                "held_out.metrics: need validation clips; set data.held_out, or remove the metrics"
            )
        self.check_processes(processes)
        self.check_shapes()
        if self.init is not None and not (self.narrower_init or self.variant_init):
            if self.init_run is not None:
                _check_before(self.init_run, self.backbone)
            else:
                check_foreign(self.backbone, located(self.init))
        return self.open_data()

    def open_data(self) -> OpenedData:
        """Open the training and validation data; raises ConfigError if they cannot be used."""
        held_out, division = self.held_out.open(self, self.data)
        return OpenedData(
            train=TrainingClips(
                self.data,
                steps=self.steps,
                seed=self.seed,
                mixed=not self.objective.by_slot,
                planar=crops_planes(Path(self.run)),
            ),
            held_out=self.data.with_camera_motion(held_out),
            division=division,
        )

    def check_processes(self, processes: int) -> None:
        """Check that a step has enough clips for this many processes.

        Raises:
            ConfigError: naming the key.
        """
        most = self.data.slots * max(bucket.batch for bucket in self.data.buckets)
        check_clips(most, processes, key="data.slots", sp_size=self.sequence_parallel)

    def check_shapes(self, *, with_teacher: bool = True) -> None:
        """Check the clip shapes against the networks, the objective and sequence parallelism.

        This includes the discriminator, which might otherwise fail hours into the run.
        ``with_teacher=False`` is for a teacher that an earlier stage has yet to train.

        Raises:
            ConfigError: naming the bucket, the network or ``sequence_parallel``.
        """
        has_gan = self.objective.discriminator_start < self.steps
        networks = self.backbone, self.discriminator if has_gan else None, self.sequence_parallel
        checked = *networks, self.objective, self.held_out, self.data.buckets
        # The hundreds of runs of a study have few different networks, which take long to build.
        if self.teacher is not None or checked not in _FITTING:
            self._check_shapes(with_teacher=with_teacher)
            _FITTING.append(checked)

    def _check_shapes(self, *, with_teacher: bool) -> None:
        with torch.device("meta"), said_of("backbone"):
            backbone = self.backbone.build()
        if self.teacher is not None and with_teacher:
            check_student(self.teacher, self.backbone)
        check_sharing(backbone, sp_size=self.sequence_parallel)
        shapes: dict[str, Bucket | HeldOutConfig] = {"held_out": self.held_out}
        shapes |= {f"data.buckets[{i}]": bucket for i, bucket in enumerate(self.data.buckets)}
        for where, shape in shapes.items():
            clip = shape.frames, shape.height, shape.width
            latent_grid(backbone, clip=clip, where=where)
            self.objective.check_size(shape.height, shape.width, where=where)
        decoded = self._check_objective(backbone)
        if self.discriminator is None or self.objective.discriminator_start >= self.steps:
            return
        with torch.device("meta"), said_of("discriminator"):
            discriminator = self.discriminator.build()
        for where, size in decoded.items():
            with said_of(where):
                discriminator.check_size(*size)

    def _check_objective(self, backbone: Backbone) -> dict[str, tuple[int, int]]:
        """Check the plugins, and return the smallest decoded frame size of each bucket."""
        objective, decoded = self.objective, {}
        for i, bucket in enumerate(self.data.buckets):
            where = f"data.buckets[{i}]"
            grid = smallest = Grid.of(backbone, (bucket.frames, bucket.height, bucket.width))
            with said_of(f"objective.masking on {where}"):
                objective.active_masking.check(grid)
            for label, regularizer in objective.active_regularizers.items():
                with said_of(f"objective.regularizers.{label} on data.buckets[{i}]"):
                    regularizer.check(grid)
                if (shrunk := regularizer.smallest(smallest)) != smallest:
                    smallest, where = shrunk, f"{where} shrunk by objective.regularizers.{label}"
            decoded[where] = smallest.height * grid.stride.space, smallest.width * grid.stride.space
            objective.check_size(*decoded[where], where=where)
        with torch.device("meta") as meta:
            regularized(PredictiveVAE(backbone), objective.active_regularizers, seed=self.seed)
        build_pixel_losses(objective, meta)
        return decoded


@dataclass(frozen=True, kw_only=True)
class OpenedData:
    """A stage's training and validation clips."""

    train: TrainingClips
    held_out: HeldOutClips | None
    division: Division | None


def _check_before(run: Path, backbone: BackboneConfig) -> None:
    """Check that the previous stage's run exists and trained this backbone.

    Raises:
        ConfigError: if ``run`` is not a run folder, or trained another backbone or none.
    """
    if not is_run(run_of(run)):
        raise ConfigError(
            f"init: {run}: no such run folder; train the stage before first, name another "
            "(init=RUN, or a .safetensors file), or start from scratch with init=null"
        )
    check_vae_run(backbone, run)


def build_vae(config: VAETrainingConfig, *, resumes: bool = False) -> PredictiveVAE:
    """Build the VAE, and load ``init``, unless it ``resumes`` and so overwrites all weights."""
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seeding.key(config.seed, "weights", "vae"))
        vae = PredictiveVAE(config.backbone.build(), pad=config.pad)
    # A checkpoint restores no frozen weights, and a regularizer may keep a copy of the first ones.
    is_restored = all(one.requires_grad for one in vae.parameters())
    if resumes and is_restored and not config.objective.active_regularizers:
        return vae
    if (narrower := config.narrower_init) is not None:
        widen(vae, load_vae(narrower))
    elif (variant := config.variant_init) is not None:
        vae.load_state_dict(load_vae(variant).state_dict(), strict=False)
    elif config.init_run is not None:
        load_vae_weights(vae, config.backbone, run=config.init_run)
    elif config.init is not None:
        load_foreign(vae, config.backbone, located(config.init))
    return vae


def build_discriminator(config: VAETrainingConfig, *, resumes: bool = False) -> torch.nn.Module:
    """Build the discriminator, with the previous stage's weights if its config is the same."""
    assert config.discriminator is not None
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seeding.key(config.seed, "weights", "discriminator"))
        network = config.discriminator.build()
    is_overwritten = resumes and all(one.requires_grad for one in network.parameters())
    if config.init_run is not None and not is_overwritten:
        load_discriminator_weights(network, config.discriminator, run=config.init_run)
    return network
