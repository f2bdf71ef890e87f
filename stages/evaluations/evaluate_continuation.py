"""How well a denoiser continues held-out videos: motion, FVD and error of the generated frames."""

from dataclasses import dataclass, field
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from arch.interface import Backbone, PeerConfig
from arch.ranges import Count, Pixels, TileKey
from pvvae import config as codec
from pvvae import distributed
from pvvae.autoencoder.tiling import with_tile_key
from pvvae.data.clip_shape import latent_grid
from pvvae.data.read_ahead import read_all
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import SAMPLE_FPS, write_video
from pvvae.denoiser.generator import Generator, open_generator
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.rollout import check_continued, frames_of
from pvvae.denoiser.sampling import Generation, Labels
from pvvae.denoiser.step_zero import untrained_denoiser
from pvvae.errors import ConfigError
from pvvae.evaluate.continuation import (
    PREFIXES,
    STEP_ZERO,
    Continuer,
    Scorer,
)
from pvvae.evaluate.judges import Judges
from pvvae.evaluate.moving_camera import MovingCameraConfig
from pvvae.evaluate.stage import finish_with_results
from pvvae.files import write_array
from pvvae.metrics import motion
from pvvae.metrics.fvd import FVD
from pvvae.metrics.i3d import SIDE, Side
from pvvae.metrics.plugin_scorer import PluginScorer
from pvvae.metrics.plugins.interface import Metrics, check_metrics
from pvvae.metrics.results import Results
from pvvae.pretrained.vae_source import check_trained, open_vae
from pvvae.run.interface import OPTIONAL_WEIGHTS, Input, Interface
from pvvae.run.items import ItemResults, ResumableItems
from pvvae.run.resume import is_our_choice
from pvvae.run.run import Run
from pvvae.stored.steps import has_step_zero

SHOWN = 8
"""Clips in ``samples.mp4``. Ours: a row that fits a screen."""


@Interface(
    inputs={
        "clips": Input("clips"),
        "latte": Input("generator"),
        "vae": Input("weights"),
        "predictor": Input("weights"),
        "judges": OPTIONAL_WEIGHTS,
    },
    output="continuation_scores",
    hardware="one_gpu",
)
@dataclass(frozen=True, kw_only=True)
class Config(MovingCameraConfig):
    """The denoiser gets the first frames of each clip, and no class."""

    latte: str
    """A denoiser that was trained with ``history``: a run folder, an export, or ``box:NAME`` for a
    bundled model."""
    vae: str | PeerConfig | None = None
    """The VAE that decodes, such as a decoder_finetune; null is the one that made the latents."""
    average: bool = True
    """Use the moving average of a run's weights, if it kept one."""
    predictor: str | None = None
    """Run folder of a VAE whose own prediction from the same frames is scored too."""
    known: Count = 2
    """Number of conditioning latent frames from which each clip is continued."""
    height: Pixels | None = None
    """Frame height in pixels; null is the training height."""
    width: Pixels | None = None
    """Frame width in pixels; null is the training width."""
    tile: TileKey = "auto"
    """Tiles of the VAE, as in generate."""
    batch: Count = 16
    """Clips that are continued at once."""
    sampler: SamplerConfig = SamplerConfig()
    fvd_side: Side = SIDE
    """Side length in pixels to which frames are resized for I3D. Only 224 is comparable with
    published FVDs; less is faster."""
    judges: tuple[str, ...] = ("motion",)
    """Feature extractors for additional Fréchet distances: ``motion`` for optical flow, ``tracks``
    for the paths of a few points, or the hub name or folder of a vision Transformer."""
    real_features: str | None = None
    """Folder that caches the features of the real clips and of the frozen-frame baseline, and can
    be shared between runs."""
    metrics: Metrics | None = field(default=None, metadata={"omit_default": True})
    """Metric plugins that score the generated frames, as in ``{KEY: {name: ...}}``."""

    def __post_init__(self) -> None:
        if self.vae is not None:
            check_trained(self.vae)
        codec.check_ranges(self)
        self.check_camera()
        check_metrics(self.metrics, where="metrics")
        if self.sampler.guidance != 1:
            raise ConfigError("sampler.guidance: no class is given, so none can guide; set it to 1")


def run(config: Config) -> None:
    """Measure, and write RUN/results.json and RUN/samples.mp4."""
    with Run(config, stage="evaluate_continuation") as record:
        if record.finished:
            return
        device, generator = distributed.device(), open_generator(config.latte)
        source, vae = generator.vae_with_source(config.vae)
        size, facts = _size(config, vae.backbone, generator), generator.facts
        tile = facts.tile_for(config.tile, latent_grid(vae.backbone, clip=size)[1:])
        vae = with_tile_key(vae.to(device), source, tile, frame=size[1:])
        continuer = _continuer(config, vae.backbone, generator)
        predictor = None if config.predictor is None else open_vae(config.predictor).to(device)
        if predictor is not None and predictor.backbone.stride != vae.backbone.stride:
            raise ConfigError(
                f"predictor: {config.predictor} has other strides than vae; name its run"
            )
        if predictor is not None and config.predictor is not None:
            predictor = with_tile_key(predictor, config.predictor, tile, frame=size[1:])
        clips = config.open_clips(
            size,
            stride=facts.frame_stride,
            fps=facts.fps,
            models=[config.latte, source, config.predictor],
        )
        videos = FVD(device=str(device), side=config.fvd_side)
        judges = Judges(config.judges, device=device)
        cache = None if config.real_features is None else Path(config.real_features)
        future = size[0] - continuer.seen
        plugins = PluginScorer(
            config.metrics, frames=future, seed=config.seed, source="continuation_scores"
        )
        scorer = Scorer(
            videos,
            judges,
            plugins,
            seen=continuer.seen,
            cache=cache,
            psnr_frames=config.psnr_frames,
        )
        kept, numbers = ItemResults(record.folder / "measured"), range(len(clips))
        blocks = [numbers[first : first + config.batch] for first in numbers[:: config.batch]]

        def is_measured(block: range) -> bool:
            return all(kept.has(number) and has_step_zero(kept.row(number)) for number in block)

        for block in ResumableItems(record, blocks, kept=is_measured, clips=len):
            read = read_all(clips, block, workers=0)
            x = torch.cat([to_pixels(clip.frames) for clip in read]).to(device)
            made = continuer.clips(x, block)
            if predictor is not None:
                made["prediction"] = continuer.predicted(predictor, x, block, seed=config.seed)
            if block.start == 0:
                _show(made, record.folder)
            for number, row in zip(block, scorer.rows(made), strict=True):
                kept.keep(number, row)
        rows = kept.rows(numbers)
        results = Results(
            metrics=scorer.summary(rows, seed=config.seed),
            protocol={
                "size": "x".join(map(str, clips.shape[:3])),
                "observed": continuer.seen,
                "fvd": videos.protocol() | {"num_real": len(clips), "num_generated": len(clips)},
                "sampling": {"sampler": codec.encode(config.sampler)},
                "motion_explained": motion.EXPLAINED_PROTOCOL,
                "untrained": STEP_ZERO,
                **config.camera_protocol,
                **judges.protocol,
            },
            counts={"clips": len(clips)},
            seeds={"samples": config.seed, "intervals": config.seed},
            weights={"i3d": videos.weights_digest()},
        )
        results = plugins.added_to(results, rows=rows)
        finish_with_results(record, results, kind="continuation", done={"clips": len(clips)})
        kept.discard()


def _continuer(config: Config, backbone: Backbone, generator: Generator) -> Continuer:
    latte, scale, device = config.latte, generator.scale, distributed.device()
    check_continued(config.known, backbone, groups=scale.shape[1])
    generator.check_history(key="latte")
    learned = generator.facts.history_groups
    if learned and config.known not in learned and is_our_choice("known", Path(config.run)):
        raise ConfigError(
            f"known: {latte} never learned to continue {config.known} groups; set "
            f"known={max(learned)}, or known={config.known} to score it all the same"
        )
    denoiser = generator.denoiser(average=config.average).to(device)
    if denoiser.num_classes and not generator.facts.null_label:
        raise ConfigError(
            f"latte: {latte} always needs a class; train one with label_dropout=0.1 or no classes"
        )
    generation = Generation(
        denoiser=denoiser,
        dtype=torch.float32,
        backbone=backbone,
        scale=scale,
        shape=(scale.channels, *latent_grid(backbone, clip=_size(config, backbone, generator))),
        sampler=config.sampler,
        labels=Labels(seed=config.seed, choices=[denoiser.num_classes]),  # the null label
        seed=config.seed,
        device=device,
    )
    return Continuer(generation, untrained_denoiser(generator).to(device), known=config.known)


def _size(config: Config, backbone: Backbone, generator: Generator) -> tuple[int, int, int]:
    """Frames, height and width of the clips."""
    _, groups, rows, columns = generator.scale.shape
    cell = backbone.stride.space
    return frames_of(groups, backbone), config.height or rows * cell, config.width or columns * cell


def _show(made: dict[str, Tensor], run: Path) -> None:
    """Write a grid video of real, generated and baseline clips, and arrays for the report."""
    rows = [np.concatenate(to_uint8(made[kind][:SHOWN]), axis=2) for kind in ("real", *PREFIXES)]
    write_video(run / "samples.mp4", np.concatenate(rows, axis=1), fps=SAMPLE_FPS)
    for kind in ("real", "generated"):
        write_array(run / "clips" / f"{kind}.npy", to_uint8(made[kind][:SHOWN]))
