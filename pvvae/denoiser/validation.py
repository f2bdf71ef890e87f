"""Scores of a few samples during training of the denoiser: FVD, motion, and exact ones for balls.

The paper reports "52% faster convergence" without a protocol; here FVD is compared at equal steps.
The curve comes from a small fixed set of noise and real clips, so publish the result of
``evaluate_generation`` instead of its last point.
"""

from collections.abc import Callable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from arch.ranges import Count, Number, Positive, Seed
from pvvae import distributed, seeding
from pvvae.config import check_ranges
from pvvae.data.held_out import HeldOutClips, held_out_clips, say_left_out
from pvvae.data.latents.batches import LatentSource
from pvvae.data.read_ahead import read_ahead
from pvvae.data.scored_clips import for_training, trains_on_any
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.clip_files import contact_sheet
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import SAMPLE_FPS, Frames, write_video
from pvvae.denoiser.given_latents import like_latents
from pvvae.denoiser.latte_latents import check_decoder
from pvvae.denoiser.rectified_flow import SamplerConfig, continuing, sample
from pvvae.denoiser.rollout import check_continued, frames_of
from pvvae.denoiser.sampling import Labels, Prompts
from pvvae.distributed.micro_batches import map_over_sp_groups
from pvvae.errors import ConfigError
from pvvae.metrics.fvd import FVD, KnownFeatures, frechet_distance
from pvvae.metrics.i3d import SIDE, Side
from pvvae.metrics.intervals import jackknife_interval
from pvvae.metrics.motion import flow_errors, future_flow, motion_features
from pvvae.metrics.plugin_scorer import REAL, PluginScorer
from pvvae.metrics.plugins.interface import Metrics, check_metrics
from pvvae.metrics.tracks import TrueTracks, track_errors, track_features, true_tracks
from pvvae.pretrained.text_encoder import TextEncoder
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.progress import say
from pvvae.run.run import RunConfig
from pvvae.run.scored import TEST, reported
from pvvae.toy.tracking import ball_scores, summarise_scores

# --- Steps to a target FVD

LOW, HIGH = "fvd_low", "fvd_high"
"""Ends of the 95% interval of ``fvd`` over clips, in metrics.jsonl."""


def steps_to_fvd(lines: Sequence[Mapping[str, Any]], target: float) -> str:
    """One sentence with the steps needed to reach ``target``, and an interval for them.

    The interval's ends are the steps at which the lower and the upper end of FVD's 95% interval
    over clips first reached the target. FVD is measured every ``loop.evaluate_every`` steps, and
    is not interpolated.

    Args:
        lines: the ``held_out`` lines of metrics.jsonl, in order.
        target: the FVD to reach.
    """
    looks = [line for line in map(reported, lines) if line["step"] > 0 and "fvd" in line]
    if not looks:
        return f"gFVD {target:g}: FVD was never measured"
    ends = [_first(looks, key, target) for key in (LOW, "fvd", HIGH)]
    low, steps, high = (None if step is None else f"{step:,}" for step in ends)
    last = f"{looks[-1]['step']:,}"
    if steps is None:
        best = min(looks, key=lambda line: float(line["fvd"]))
        maybe = "" if low is None else f"; its interval includes {target:g} after {low}"
        return f"gFVD {target:g}: not reached in {last} steps{maybe}; the lowest is {_shown(best)}"
    between = f" [{low}, {high or f'not in {last}'}]" if LOW in looks[-1] else ""
    return f"gFVD {target:g}: reached after {steps} steps{between}"


def _first(looks: Sequence[Mapping[str, Any]], key: str, target: float) -> int | None:
    """The first step at which ``key`` was no higher than ``target``."""
    return next((line["step"] for line in looks if key in line and line[key] <= target), None)


def _shown(line: Mapping[str, Any]) -> str:
    """FVD of one validation with its interval."""
    between = f" [{line[LOW]:.1f}, {line[HIGH]:.1f}]" if LOW in line else ""
    return f"{line['fvd']:.1f}{between}, after {line['step']:,}"


# --- Scoring samples


@dataclass(frozen=True, kw_only=True)
class SampleFVDConfig:
    """Settings for generating and scoring samples at each validation."""

    num: Number = 0
    """Number of generated samples, and of real clips, that are scored at each validation; 0 turns
    this off."""
    real: str | None = None
    """Shards of the clips that the latents were made of, or of held-out clips, whose validation and
    test videos are then scored apart."""
    random_start: bool | None = None
    """Whether each real clip starts at a seeded random frame of its video, like the denoiser's
    training clips; null takes the first clip of each video."""
    clip_seed: Seed | None = field(default=None, metadata={"omit_default": True})
    """Seed of those random frames; null is the run's. A study gives all its seeds the same one."""
    real_features: str | None = None
    """Folder that caches the I3D features of the real clips, and can be shared between runs; null
    recomputes them."""
    vae: str | None = None
    """Run folder of the VAE that decodes; null is the one that made the latents."""
    batch: Count = 4
    """Number of samples generated per batch; the same samples are always batched together."""
    sampler: SamplerConfig = SamplerConfig(steps=25)
    """Sampler for these samples. Ours: a quarter of the steps of section 4.1, for a curve. Guidance
    is not read."""
    target: Positive | None = None
    """Target FVD; the run reports the step at which it was reached, with an interval."""
    shown: Number = 16
    """Number of samples shown in the preview video of each validation."""
    known: Count | None = None
    """Number of latent frames of each real clip that condition its sample; FVD is then computed
    only on the frames after them. It needs ``history``, and ``real`` should be held out. null
    samples from noise alone."""
    fvd_side: Side | None = None
    """Side length in pixels to which frames are resized for I3D; null is 224, as in published
    FVDs."""
    fvd: bool = field(default=True, metadata={"omit_default": True})
    """Whether to measure FVD. The clips of ``toy:balls`` get their exact scores in any case."""
    motion: bool = field(default=False, metadata={"omit_default": True})
    """Whether to measure ``motion_distance``, a Fréchet distance of optical flow."""
    tracks: bool = field(default=False, metadata={"omit_default": True})
    """Whether to measure ``track_distance``, a Fréchet distance of the paths of a few points."""
    metrics: Metrics | None = field(default=None, metadata={"omit_default": True})
    """Metric plugins that score these samples, as in ``{KEY: {name: ...}}``."""

    def __post_init__(self) -> None:
        """Check that the settings allow the requested scores.

        Raises:
            ConfigError: naming the key.
        """
        check_ranges(self)
        if self.num == 1:
            raise ConfigError("early.num: must be 0 (no FVD while training) or at least 2")
        if self.target is not None and not self.num:
            raise ConfigError("early.target: needs early.num: 2 or more, the number of samples")
        if self.target is not None and not self.fvd:
            raise ConfigError("early.target: is a target for FVD; set early.fvd=true")
        if any((self.metrics or {}).values()) and not self.num:
            raise ConfigError("early.metrics: has no samples to score; set early.num to 2 or more")
        lacks = {} if self.known else {"target": "samples from noise have none; set early.known"}
        check_metrics(self.metrics, where="early.metrics", lacks=lacks)
        if self.num and self.real is None:
            raise ConfigError(
                "early.real: missing; name the shards whose clips the latents were made of"
            )


@dataclass(frozen=True)
class _Measured:
    """The features and scores of a set of clips. A list is empty if its metric is turned off."""

    i3d: list[Tensor] = field(default_factory=list)
    """Features (n, 400)."""
    motion: list[Tensor] = field(default_factory=list)
    """Histograms of optical flow (1, 64)."""
    balls: list[dict[str, float]] = field(default_factory=list)
    """The exact scores of each bouncing-ball clip."""
    plugins: list[dict[str, Tensor]] = field(default_factory=list)
    """The rows of metric plugins."""
    tracks: list[Tensor] = field(default_factory=list)
    """Features of tracked points (1, 4)."""

    @classmethod
    def joined(cls, parts: Sequence[_Measured]) -> _Measured:
        """The measurements of all parts, in their order."""
        return cls(
            [one for part in parts for one in part.i3d],
            [one for part in parts for one in part.motion],
            [one for part in parts for one in part.balls],
            [one for part in parts for one in part.plugins],
            [one for part in parts for one in part.tracks],
        )

    def exact(self, prefix: str = "") -> dict[str, float]:
        """The bouncing-ball scores over all clips, with ``prefix`` added to their names."""
        found = summarise_scores(self.balls, prefix=prefix)
        return {name: one.value for name, one in found.items() if one.value is not None}

    def distances(self, real: _Measured) -> dict[str, float]:
        """The Fréchet distances from the ``real`` clips."""
        pairs = {
            "fvd": (real.i3d, self.i3d),
            "motion_distance": (real.motion, self.motion),
            "track_distance": (real.tracks, self.tracks),
        }
        return {
            name: frechet_distance(torch.cat(known), torch.cat(own))
            for name, (known, own) in pairs.items()
            if known
        }


@dataclass(frozen=True)
class _RealBlock:
    """The measurements and conditioning inputs of one block (batch) of real clips."""

    problems: list[str]
    """The error message of each clip that could not be read."""
    real: _Measured = field(default_factory=_Measured)
    """The measurements of the readable clips."""
    recon: _Measured = field(default_factory=_Measured)
    """The measurements of the clips' VAE reconstructions."""
    given: Tensor | None = None
    """The clips' normalised first groups (N, c, k, h, w), if samples continue them."""
    flow: Tensor | None = None
    """The optical flow of the real frames that follow the conditioning frames."""
    classes: tuple[str, ...] = ()
    """The clips' class names; "" for a clip without a class."""
    captions: tuple[str, ...] = ()
    tracks: Sequence[TrueTracks] = ()
    """Where the moving points of each clip go after the conditioning frames."""


class SampleFVD:
    """Scores samples during training, with the same noise and real clips at any process count."""

    def __init__(
        self,
        config: SampleFVDConfig,
        latents: LatentSource,
        *,
        seed: int,
        sp_size: int,
        run: RunConfig | None = None,
    ) -> None:
        """Measure the real clips and their reconstructions; a collective call.

        The config of the ``run`` decides which real clips are scored; without it, all are.

        Raises:
            ConfigError: if VAE or clips are missing, or too short for I3D.
        """
        self._config, self._latents, self._seed = config, latents.scale, seed
        self._sp_size, self._asked = sp_size, config.num
        self._stride, self._fps = latents.rate
        self._windows = latents.windows
        vae = open_vae(source := config.vae or latents.vae)
        check_decoder(vae, latents.scale, key="early.vae", name=str(config.vae))
        self._backbone = like_latents(vae.to(distributed.device()), source, latents)
        self._seen = 0
        if config.known is not None:
            groups = latents.scale.shape[1]
            check_continued(config.known, self._backbone, groups=groups, key="early.known")
            self._seen = frames_of(config.known, self._backbone)
        if config.fvd:
            self._videos = FVD(device=str(distributed.device()), side=config.fvd_side or SIDE)
            folder = None if config.real_features is None else Path(config.real_features)
            self._kept = KnownFeatures(self._videos, folder=folder, device=distributed.device())
        assert config.real is not None
        index, division = ShardIndex.open(config.real, cut=True), None
        # Samples from noise may be compared with the training clips, as the paper's are.
        if run is not None and (config.known or not trains_on_any(run, index)):
            division = for_training(run, "early.real", index)
        if run is not None and division is not None:
            division.keep(Path(run.run))
        sides = [] if division is None or division.is_whole else division.sides
        self._test: SampleFVD | None = None
        if sides[1:]:
            test = copy(self)  # which shares the networks
            test._config = replace(config, shown=0)
            test._measure_real(test._real_clips(index, sides[1:]))
            self._test = test
        self._measure_real(self._real_clips(index, sides[:1]))

    def _measure_real(self, clips: HeldOutClips) -> None:
        """Measure the clips with which as many samples are compared; a collective call."""
        self._config = config = replace(self._config, num=len(clips))
        self._blocks, seed, sp_size = -(-config.num // config.batch), self._seed, self._sp_size
        frames, height, width, _ = clips.shape
        is_lawful = frames > 1 and height == width and self._stride == 1
        self._shows_balls = clips.index.holds_balls and is_lawful
        self._plugins = PluginScorer(
            config.metrics,
            frames=frames - self._seen,
            seed=seed,
            where="early.metrics",
            paired=bool(self._seen),
        )
        self._targets: dict[int, Frames] = {}
        """The real clips of this process's blocks, if plugins score their continuations."""
        blocks = map_over_sp_groups(
            self._blocks, lambda block: self._known(clips, block), sp_size=sp_size
        )
        say_left_out([why for block in blocks for why in block.problems], of=config.num)
        self._given = [block.given for block in blocks]
        self._flows = [block.flow for block in blocks]
        self._tracks = [block.tracks for block in blocks]
        self._captions = [block.captions for block in blocks]
        self._classes = [block.classes for block in blocks]
        self._real = _Measured.joined([block.real for block in blocks])
        recon = _Measured.joined([block.recon for block in blocks])
        self._control_rows = self._real.plugins + recon.plugins
        floors = {f"{name}_floor": value for name, value in recon.distances(self._real).items()}
        self._baselines = floors | self._real.exact("real_") | recon.exact("reconstruction_")
        self.floor = floors.get("fvd_floor")
        """FVD of reconstructions of the real clips; samples of this VAE cannot be expected to be
        better."""

    def measure(
        self,
        denoiser: Callable[..., Tensor],
        *,
        classes: int,
        folder: Path,
        step: int,
        encoder: TextEncoder | None = None,
    ) -> dict[str, float]:
        """Generate samples, and return their ``fvd`` and ``fvd_floor``; a collective call.

        With ``target`` also ``fvd_low`` and ``fvd_high``, and with ``known`` ``motion_explained``
        and ``displacement_explained``. ``motion`` adds ``motion_distance`` and ``tracks`` adds
        ``track_distance``, each with its floor. Bouncing balls get their exact scores, beside
        ``real_...`` and ``reconstruction_...``. The scores against test clips begin with ``test_``.

        Args:
            denoiser: returns the velocity.
            classes: its number of classes, or 0. Labels are drawn from those that have latents.
            folder: the run folder, which gets a video of the samples.
            step: the training step, for the video's name.
            encoder: the text encoder, if any. Each sample gets the caption of its real clip.
        """
        made = self._samples(denoiser, classes, encoder)
        if distributed.is_main() and self._config.shown:
            sheet = contact_sheet([clip for shown, _, _ in made for clip in shown.numpy()])
            write_video(folder / "samples" / f"step_{step:08d}.mp4", sheet, fps=SAMPLE_FPS)
        values = self._scores(made, folder)
        if self._shows_balls:
            say(
                f"validation at step {step:,}: the samples' path error is "
                f"{values['path_error']:.2f} pixels, their roundness is {values['roundness']:.2f}, "
                f"and {values['good_clips']:.0%} of them are good"
            )
        if (test := self._test) is None:
            return values
        if self._seen or encoder is not None or test._config.num != self._config.num:
            made = test._samples(denoiser, classes, encoder)
        return values | {TEST + name: value for name, value in test._scores(made, folder).items()}

    def _samples(
        self, denoiser: Callable[..., Tensor], classes: int, encoder: TextEncoder | None
    ) -> list[tuple[Tensor, _Measured, Tensor]]:
        return map_over_sp_groups(
            self._blocks,
            lambda block: self._sample(denoiser, classes, block, encoder),
            sp_size=self._sp_size,
        )

    def _scores(
        self, made: Sequence[tuple[Tensor, _Measured, Tensor]], folder: Path
    ) -> dict[str, float]:
        generated = _Measured.joined([measured for _, measured, _ in made])
        values = generated.exact() | generated.distances(self._real) | self._baselines
        values |= self._plugins.logged(generated.plugins + self._control_rows, run=folder)
        if self._config.num < self._asked:
            values["samples"] = self._config.num
        if self._config.target is not None:
            values |= self._interval(values["fvd"], torch.cat(generated.i3d))
        sums = torch.cat([errors for _, _, errors in made]).sum(dim=0).tolist()
        shares = zip(("motion_explained", "displacement_explained"), sums, strict=True)
        return values | {name: 1 - error / length for name, (error, length) in shares if length}

    def _interval(self, fvd: float, generated: Tensor) -> dict[str, float]:
        """The ends of FVD's 95% interval over clips, for :func:`steps_to_fvd`."""
        real = torch.cat(self._real.i3d)
        found = jackknife_interval(fvd, frechet_distance, real, generated, seed=self._seed)
        return {} if found is None else {LOW: max(found[0], 0.0), HIGH: found[1]}

    def _real_clips(self, index: ShardIndex, sides: Sequence[Sequence[int]]) -> HeldOutClips:
        """Clips of the shape that the VAE decodes: ``num``, or all of a side that has fewer."""
        _, groups, height, width = self._latents.shape
        stride = self._backbone.stride
        seed = self._seed if self._config.clip_seed is None else self._config.clip_seed
        clips = held_out_clips(
            index,
            frames=1 + (groups - 1) * stride.time,
            height=height * stride.space,
            width=width * stride.space,
            limit=self._config.num,
            stride=self._stride,
            fps=self._fps,
            partly=True,
            seed=seed if self._config.random_start else None,
            windows=self._windows if self._config.random_start else "first",
            sides=sides,
        )
        if len(clips) < (2 if sides else self._config.num):
            which = " among its validation or test videos" if sides else ""
            raise ConfigError(
                f"early.real: {self._config.real} has {len(clips)} clips{which}, "
                f"early.num asks for {self._config.num}"
            )
        return clips

    @torch.inference_mode()
    def _known(self, clips: HeldOutClips, block: int) -> _RealBlock:
        """Read, reconstruct and measure the real clips of a block."""
        found = list(read_ahead(clips, self._indices(block), workers=0))
        problems = [str(clip) for clip in found if isinstance(clip, ConfigError)]
        read = [to_pixels(clip.frames) for clip in found if not isinstance(clip, ConfigError)]
        if not read:
            return _RealBlock(problems)
        x = torch.cat(read).to(distributed.device())
        z = self._backbone.encode(x).mean
        real, recon = to_uint8(x), to_uint8(self._backbone.decode(z))
        if self._seen and self._config.metrics:
            self._targets[block] = real
        given, flow = None, None
        if self._seen:
            flow = future_flow(torch.from_numpy(real[:, self._seen :]))
            given = self._latents.normalize(self._backbone.encode(x[:, :, : self._seen]).mean).cpu()
        whole = [clip for clip in found if not isinstance(clip, ConfigError)]
        classes = tuple("" if clip.label is None else clips.classes[clip.label] for clip in whole)
        captions = tuple(clip.caption for clip in whole)
        return _RealBlock(
            problems,
            self._measured(real, z, block, prefix=REAL),
            self._measured(recon, z, block, prefix="reconstruction_"),
            given,
            flow,
            classes,
            captions,
            true_tracks(real, seen=self._seen) if self._seen else (),
        )

    @torch.no_grad()
    def _sample(
        self, denoiser: Callable[..., Tensor], classes: int, block: int, encoder: TextEncoder | None
    ) -> tuple[Tensor, _Measured, Tensor]:
        """Sample a block; return uint8 clips to show (M, T, H, W, C), features and errors.

        The errors (M, 2, 2) are those of flow and of tracks, each beside its true length.
        Every process gets the result, and all 2,048 clips of 17 x 256 x 256 would be 7 GB in each.
        """
        indices, given = self._indices(block), self._given[block]
        errors = torch.empty(0, 2, 2, dtype=torch.float64)
        if self._seen:
            if given is None:  # none of its clips can be read
                return torch.empty(0), _Measured(), errors
            indices, given = indices[: len(given)], given.to(distributed.device())
        noise = torch.stack(
            [
                torch.randn(
                    self._latents.shape,
                    generator=seeding.torch_generator(self._seed, "early", i),
                )
                for i in indices
            ]
        ).to(distributed.device())
        label = None
        if classes:
            label = torch.tensor(self._labels(indices, block), device=noise.device)
        if encoder is not None:
            prompts = Prompts(encoder=encoder, texts=self._captions[block] or [""])
            denoiser, label, _ = prompts.conditioned(
                denoiser, range(len(indices)), device=noise.device
            )
        if given is not None:
            denoiser = continuing(denoiser, given)
        z = sample(lambda x, time: denoiser(x, time, label), noise, self._config.sampler)
        if given is not None:
            z[:, :, : given.shape[2]] = given
        z = self._latents.denormalize(z)
        clips = to_uint8(self._backbone.decode(z))
        left = max(0, self._config.shown - block * self._config.batch)
        shown = torch.from_numpy(clips[:left].copy())  # a view would be sent with its whole storage
        if (truth := self._flows[block]) is not None:
            by_flow = flow_errors(future_flow(torch.from_numpy(clips[:, self._seen :])), truth)
            tracks = self._tracks[block]
            by_tracks = track_errors(clips, tracks) if tracks else torch.zeros_like(by_flow)
            errors = torch.stack([by_flow, by_tracks], dim=1)
        return shown, self._measured(clips, z, block), errors

    def _labels(self, indices: range, block: int) -> list[int]:
        """Labels for a block: a continued clip's own or null; else drawn by class frequency."""
        scale = self._latents
        if self._seen:
            learned = {scale.classes[label]: label for label in scale.learned}
            return [learned.get(name, len(scale.classes)) for name in self._classes[block]]
        drawn = Labels(
            seed=self._seed, choices=scale.learned, clips=scale.class_clips, purpose="early label"
        )
        return [drawn.of(i) for i in indices]

    def _measured(self, clips: Frames, z: Tensor, block: int, *, prefix: str = "") -> _Measured:
        """Measure a block's clips (B, T, H, W, 3) with latents ``z``; ``prefix`` is their kind."""
        judged = torch.as_tensor(clips)[:, self._seen :]
        each, i3d = torch.split(judged.contiguous(), 1), []
        if self._config.fvd:
            cached = prefix == REAL
            i3d = list(map(self._kept.of, each)) if cached else [self._videos.features_of(judged)]
        rows, targets = [], self._targets.get(block)
        for i, clip in enumerate(each if self._config.metrics else ()):
            x = None if targets is None else to_pixels(targets[i, self._seen :])
            future = z[i : i + 1, :, self._config.known :]
            rows.append(self._plugins.row(to_pixels(clip), prefix=prefix, target=x, latents=future))
        return _Measured(
            i3d,
            list(map(motion_features, each)) if self._config.motion else [],
            list(map(ball_scores, clips)) if self._shows_balls else [],
            rows,
            list(map(track_features, each)) if self._config.tracks else [],
        )

    def _indices(self, block: int) -> range:
        first = block * self._config.batch
        return range(first, min(first + self._config.batch, self._config.num))
