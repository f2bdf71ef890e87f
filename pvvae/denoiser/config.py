"""Config of stage latte, and loading its initial weights and latents."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Literal

import torch

from arch.interface import Denoiser, DenoiserConfig
from arch.ranges import Count, Range, Share, Steps, TileKey
from pvvae import seeding
from pvvae.config import check_ranges
from pvvae.data.latents.batches import CachedLatents, Demand, LatentSource, cached_division
from pvvae.data.latents.captions import latent_captions, mirrored_class, mirrors_all_classes
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.shards.index import ShardIndex
from pvvae.denoiser.loss import PLAIN, LossConfig, with_terms
from pvvae.denoiser.online_latents import OnlineConfig, OnlineLatents
from pvvae.denoiser.plugins import TimesConfig
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.validation import SampleFVDConfig
from pvvae.distributed.micro_batches import check_clips, check_sharing
from pvvae.engine import EngineConfig
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError, prefixed
from pvvae.pretrained.denoisers import check_denoiser_start, start_denoiser
from pvvae.pretrained.text_encoder import TextConfig, encoder_size
from pvvae.run.folder import is_begun
from pvvae.run.run import RunConfig
from pvvae.training.branch import branch_point
from pvvae.training.loop import LoopConfig, TuningConfig
from pvvae.training.monitoring.monitor import MonitorConfig


@dataclass(frozen=True, kw_only=True)
class DenoiserTrainingConfig(RunConfig):
    """Training a denoiser on latents that are cached, or encoded during training."""

    denoiser: DenoiserConfig
    """The network that learns to generate latents."""
    init: str | None = None
    """Denoiser to take the initial weights from: a run folder, an export, or ``box:NAME`` for a
    bundled model; null trains from scratch. Classes are matched by name, and a new one starts from
    the null label's embedding. Fitted maps that are not trained, such as those of the tube's warp,
    are fitted again."""
    branch: str | None = None
    """Run folder to continue from, with its optimizer state; the new run may change ``steps`` and
    the learning rate schedule. The result is that of one uninterrupted run."""
    latents: str | OnlineConfig
    """Run folder of extract_latents; or clips and a VAE, to encode them during training."""
    tile: TileKey = "auto"
    """Tiles in which clips are encoded during training, as in extract_latents. Cached latents keep
    their own."""
    subset: str | None = None
    """Folder from ``pvvae data subset``: train only on the cached latents of its clips. They keep
    the normalisation of all latents, so that the losses of all subsets are comparable."""
    text: TextConfig | None = None
    """The text encoder, to train on the clips' captions instead of their classes; null for none."""
    batch: Count
    """Global batch size."""
    slots: Count
    """Micro-batches per step; must divide ``batch``."""
    label_dropout: Share
    """Probability of replacing a label by the null label, or a caption by the empty one, for
    classifier-free guidance."""
    validation_clips: Count
    """Number of validation latents, and of test latents, for the held-out loss."""
    validation: str | None = None
    """Folder from ``pvvae data subset`` with the held-out videos that validate, in place of those
    that the data set or their names choose. The others are the test videos."""
    times: Literal["uniform", "logit_normal"] | TimesConfig = "uniform"
    """Distribution of the flow timesteps in training: uniform as in rectified flow, or logit_normal
    (SD3), which favours intermediate noise levels. A plugin is named as ``{name: NAME}``."""
    time_shift: Count | None = None
    """Reference latent size, in elements, for the size-dependent timestep shift (RAE uses 4,096);
    null means no shift, as in the paper. For latents of d elements, training times are shifted
    towards noise by s = sqrt(d / ``time_shift``). The sampler has a key of the same name."""
    channel_weighting: Annotated[float, Range(0.0, 2.0)] = 0.0
    """Scale each normalised channel by its effect on the decoded pixels, raised to this power, so
    that important channels get more of the loss and less of the noise. 0, as in the paper, leaves
    every channel at standard deviation 1."""
    recoding: Annotated[float, Range(0.0, 10.0)] = 0.0
    """Strength of a deliberate distortion that makes the latents harder to model, as a study's
    positive control: pairs of normalised channels are rotated by this many radians times the value
    of channel 0. It loses nothing, and is undone before decoding."""
    loss: LossConfig = PLAIN
    history: Share = 0.0
    """Probability that a clip's first latent frames are given without noise, as conditioning, which
    teaches the denoiser to continue videos. The paper trains without it, and generates only from
    noise."""
    sampler: SamplerConfig | None = None
    """The sampler that ``pvvae sample`` and the exported pipeline use by default; null is the
    paper's. It does not affect training, and can be set on a finished run."""
    history_groups: tuple[Count, ...] | None = None
    """Numbers of conditioning latent frames that ``history`` chooses from, where 1 is a single
    image; null allows every number that leaves at least one latent frame to generate."""
    optimizer: OptimizerConfig
    early: SampleFVDConfig = SampleFVDConfig()
    """Scores of a few samples at every validation."""
    sequence_parallel: Count = 1
    """Size of a sequence-parallel group: the number of consecutive processes that share one
    micro-batch and split each latent's tokens."""
    engine: EngineConfig
    steps: Steps
    loop: LoopConfig = LoopConfig()
    watch: MonitorConfig = MonitorConfig()
    tuning: TuningConfig | None = None
    """Start with the options that ``pvvae plan --measure`` finds fastest; null changes nothing."""

    def __post_init__(self) -> None:
        check_ranges(self)
        if self.early.known is not None and not self.history:
            raise ConfigError("early.known: needs a Latte that learns to continue; set history=0.2")
        if self.text is not None and not self.denoiser.text_channels:
            raise ConfigError(f"text: the denoiser {self.denoiser.name} takes none; set text=null")
        if self.text is not None and self.denoiser.num_classes:
            raise ConfigError("text: takes the place of classes; set denoiser.num_classes=0")
        if self.subset is not None and not isinstance(self.latents, str):
            raise ConfigError("subset: is for cached latents; set latents.train to it instead")
        if self.loss.pixel_terms and isinstance(self.latents, str):
            raise ConfigError(
                f"loss.terms.{self.loss.pixel_terms[0]}: needs the clips' pixels, which stored "
                "latents lack; encode during training, with latents={vae: RUN, train: SHARDS, "
                "height: H, width: W} (see docs/tokenizers.md)"
            )

    @property
    def longest_step(self) -> float | None:
        return self.watch.hang_seconds

    @property
    def active_loss(self) -> LossConfig:
        """``loss``, with the denoiser's own ``min_time`` if it sets none."""
        return replace(self.loss, min_time=self.loss.min_time or self.denoiser.default_min_time)

    def rates(self, step: int) -> tuple[float, ...]:
        """The denoiser's learning rate at ``step``, as a tuple of one element."""
        return (self.optimizer.rate(step, self.steps),)

    def check(self, processes: int) -> None:
        branch_point(self)
        self.check_settings(processes)
        self.check_text()
        if isinstance(self.latents, str):
            found = LatentDataset(Path(self.latents) / "train")
            check_latents(self, found.shape, found.classes, name=self.latents)
            if self.text is not None:
                latent_captions(found)
            if (held_out := Path(self.latents, "held_out")).is_dir():
                cached_division(self, LatentDataset(held_out))
        else:
            self.latents.check(self.demand)
        self.check_classes()

    def check_classes(self) -> None:
        """Refuse a new run whose classes are lost, or falsified by mirroring."""
        if self.text is not None or is_begun(Path(self.run)):
            return
        if not isinstance(self.latents, str):
            ShardIndex.open(self.latents.train, cut=True).require_labels()
        elif self.denoiser.num_classes and mirrors_all_classes(run := Path(self.latents)):
            classes = LatentDataset(run / "train").classes
            if line := mirrored_class(run, classes):
                raise ConfigError(line)

    def check_text(self) -> None:
        """Raise ConfigError unless the denoiser's text width matches the text encoder's."""
        channels = 0 if self.text is None else encoder_size(self.text.model)[0]
        if self.denoiser.text_channels != channels:
            remedy = f"set it to {channels}" if channels else "name its encoder as text.model"
            raise ConfigError(
                f"denoiser.text_width: is {self.denoiser.text_channels}, but text gives {channels} "
                f"channels; {remedy}"
            )

    def check_settings(self, processes: int) -> None:
        """Check everything except the latents, which :func:`open_latents` checks.

        Raises:
            ConfigError: naming the key.
        """
        self.check_processes(processes)
        with torch.device("meta"):
            denoiser = self.denoiser.build()
            with_terms(denoiser, self.loss, seed=self.seed)
        check_sharing(denoiser, sp_size=self.sequence_parallel)
        if self.init is not None:
            with prefixed("init"):
                check_denoiser_start(self.denoiser, Path(self.init))
        if self.batch % self.slots:
            raise ConfigError(
                f"batch: {self.batch} latents cannot be shared evenly by {self.slots} slots"
            )

    def check_processes(self, processes: int) -> None:
        """Check that a step has enough latents for this many processes.

        Raises:
            ConfigError: naming the key.
        """
        check_clips(self.batch, processes, key="batch", sp_size=self.sequence_parallel)

    @property
    def demand(self) -> Demand:
        """The settings that the source of latents needs."""
        return Demand(
            batch=self.batch // self.slots,
            micro_batches=self.slots,
            steps=self.steps,
            seed=self.seed,
            validated=self.validation_clips,
            sp_size=self.sequence_parallel,
            text=self.text is not None,
            run=self,
        )


def fresh_denoiser(config: DenoiserConfig, *, seed: int) -> Denoiser:
    """The network with the random weights of a run with this seed."""
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seeding.key(seed, "weights", "denoiser"))
        return config.build()


def build_denoiser(
    config: DenoiserTrainingConfig, *, classes: tuple[str, ...] = (), resumes: bool = False
) -> Denoiser:
    """Build the denoiser, and load ``init``, unless it ``resumes`` and so overwrites all weights.

    ``classes`` are the names of its labels.
    """
    denoiser = fresh_denoiser(config.denoiser, seed=config.seed)
    is_overwritten = resumes and all(one.requires_grad for one in denoiser.parameters())
    if config.init is not None and not is_overwritten:
        with prefixed("init"):
            start_denoiser(denoiser, config.denoiser, Path(config.init), classes=classes)
    return denoiser


def open_latents(config: DenoiserTrainingConfig, *, run: Path) -> LatentSource:
    """Open the source that ``config.latents`` names; a collective call.

    Raises:
        ConfigError: for latents, clips or a VAE that are missing or do not fit the denoiser.
    """
    if isinstance(config.latents, str):
        cached = CachedLatents(Path(config.latents), config.demand, subset=config.subset)
        check_latents(config, cached.scale.shape, cached.scale.classes, name=config.latents)
        return cached
    source = OnlineLatents(config.latents, config.demand)
    check_latents(config, source.shape, source.classes, name=config.latents.train)
    source.use_tiles(run, config.tile)
    source.find_scale(run)
    return source


def check_latents(
    config: DenoiserTrainingConfig,
    shape: tuple[int, int, int, int],
    classes: tuple[str, ...],
    *,
    name: str,
) -> None:
    """Check that the latents match the denoiser's config.

    Args:
        config: the stage's config.
        shape: (c, t, h, w) of the latents.
        classes: the names of their classes.
        name: their folder, for messages.

    Raises:
        ConfigError: naming the key.
    """
    if shape[0] != config.denoiser.latent_channels:
        raise ConfigError(
            f"denoiser.latent_channels: is {config.denoiser.latent_channels}, but {name} has "
            f"latents of {shape[0]} channels; set it to {shape[0]}"
        )
    if config.denoiser.fixed_groups not in (None, shape[1]):
        raise ConfigError(
            f"denoiser.groups: is {config.denoiser.fixed_groups}, but {name} has latents of "
            f"{shape[1]} groups; set it to {shape[1]}, or leave it out"
        )
    if config.history and shape[1] == 1:
        raise ConfigError(
            f"history: {name} has latents of single images, which have no past to continue; set "
            "history=0"
        )
    if config.history and max(config.history_groups or [0]) >= shape[1]:
        raise ConfigError(
            f"history_groups: {name} has latents of {shape[1]} groups; give at most {shape[1] - 1}"
        )
    wanted = config.denoiser.num_classes
    if wanted and len(classes) != wanted:
        raise ConfigError(
            f"denoiser.num_classes: is {wanted}, but {name} has {len(classes)} classes; set it to "
            f"{len(classes)}{', or to 0 to train without classes' if classes else ''}"
        )
