"""Follows the memorised clips through a finished pipeline, from its shards to its export."""

import json
import shutil
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from arch.interface import Denoiser
from pvvae import config as codec
from pvvae import distributed
from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.prepare.easy_clips import PickedClips
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.denoiser.generator import Generator, export_generator, open_as_scored, open_generator
from pvvae.denoiser.samples import LABELS, clip_path, read_sample
from pvvae.denoiser.sampling import Generation, Labels
from pvvae.denoiser.step_zero import untrained_denoiser
from pvvae.errors import ConfigError
from pvvae.evaluate.overfit.verdict import (
    NEEDED_OF_IMAGES,
    NEEDED_OF_PREDICTIONS,
    SAMPLING,
    Output,
    first_frames,
)
from pvvae.model import PredictiveVAE
from pvvae.pretrained.runs import load_vae
from pvvae.run import interface
from pvvae.run.folder import read_config
from pvvae.vae.objective import ObjectiveConfig
from pvvae.vae.plugins.masking import FutureConfig, most_dropped
from pvvae.vae.step_zero import untrained_vae

OBSERVED_GROUPS = 2
"""The number of groups given for prediction: the first frame and one more, to show motion."""
ROUNDING = 1
"""Levels of 255 by which a pixel may differ between two equal predictions."""


@dataclass(frozen=True, kw_only=True)
class PredictionTask:
    """A VAE, and the groups that it is asked to predict."""

    vae: PredictiveVAE
    dropped: int
    observed: int
    """The number of leading frames that the encoder sees."""
    by_clip: bool
    """Whether training drew the dropped groups for each clip, which takes another code path."""

    @classmethod
    def of(cls, run: Path, *, frames: int) -> PredictionTask | None:
        """The task for a run's VAE; None if its objective does not ask for dropped groups."""
        vae = load_vae(run).to(distributed.device())
        plain = read_config(run)["objective"]
        objective = codec.decode(ObjectiveConfig, plain, f"{run}: objective")
        masking, groups = objective.active_masking, vae.backbone.latent_frames(frames)
        if not isinstance(masking, FutureConfig) or objective.weight_predicted == 0:
            return None
        most = most_dropped(groups, masking.max_drop_ratio)
        if not (dropped := min(max(groups - OBSERVED_GROUPS, 1), most)):
            return None
        observed = frames - dropped * vae.backbone.stride.time
        return cls(vae=vae, dropped=dropped, observed=observed, by_clip=masking.drop == "sample")

    def predict(self, clips: Frames) -> Frames:
        """The clips (N, T, H, W, 3) as the VAE gives them back from their observed frames.

        Raises:
            ConfigError: if the result depends on the withheld frames.
        """
        x = torch.cat([to_pixels(clip) for clip in clips]).to(distributed.device())
        changed = torch.cat([x[:, :, : self.observed], -x[:, :, self.observed :]], dim=2)
        predicted = self._forward(x)
        gap = np.abs(np.subtract(predicted, self._forward(changed), dtype=np.int16)).max()
        if gap > ROUNDING:
            raise ConfigError(
                "the withheld frames leak into its predictions: changing them changes a pixel by "
                f"{gap} levels of 255"
            )
        return predicted

    def _forward(self, x: Tensor) -> Frames:
        dropped = torch.full((len(x),), self.dropped) if self.by_clip else self.dropped
        noise = self.vae.draw_pad(x, seed=0, clips=range(len(x)))
        return to_uint8(self.vae(x, dropped, pad_noise=noise)[0])


Clips = list[tuple[str, Frames]]
SAME_SAMPLES = 1.0
"""Mean difference in levels up to which two samples count as equal. Ours: rounding stays below."""
STATISTICS = 0.05
"""How far normalised latents may be from mean 0 and deviation 1. Ours: they are stored in fp16."""


@dataclass(frozen=True, kw_only=True)
class Chain:
    """The run folders of an overfitting test."""

    clips: Path
    image_vae: Path
    predictor: Path
    vae: Path
    latents: Path
    latte: Path
    samples: Path
    export: Path
    """Where the generator is exported to, as ``pvvae export`` does with the pipeline's folder."""
    stages: Mapping[interface.Output, str]
    """The name of the stage that makes each kind of output, for the verdict and the page."""

    @cached_property
    def picked(self) -> PickedClips:
        """The source frames."""
        return PickedClips.read(self.clips)

    @property
    def is_packaged(self) -> bool:
        """Whether the clips are from the packaged videos."""
        return read_config(self.clips).get("clips") is None

    def outputs(self) -> list[Output]:
        """Each stage's version of the clips, in the order of the stages."""
        name = self.stages
        stored = self._output(name["picked_clips"], "clips, read from the shards", self._stored)
        images = self._output(name["image_vae"], "first frames, reconstructed", self._images)
        images = replace(images, needed=NEEDED_OF_IMAGES, trains_vae=True)
        predictor = self._reconstructions(name["video_vae"], self.predictor)
        vae = replace(self._reconstructions(name["decoder"], self.vae), before=predictor)
        latents = self._output(name["latents"], "stored latents, decoded", self._decoded, vae)
        latte = self._output(name["denoiser"], "a sample of each class", self._learned, latents)
        samples = self._output(name["samples"], "the report's samples", self._generated, latte)
        export = self._output("export", "a sample of each class", self._exported, latte)
        drawn = (replace(one, tolerance=SAMPLING) for one in (latte, samples))
        return [stored, images, predictor, self._predictions(), vae, latents, *drawn, export]

    def controls(self) -> list[Output]:
        """Untrained baselines: the mean frame, and the VAE and the denoiser at step 0."""
        means = self.picked.frames.mean(axis=1, keepdims=True).round().astype(np.uint8)
        frozen = self._named(np.broadcast_to(means, self.picked.frames.shape))
        return [
            self._output("frozen", "each clip's mean frame", lambda: frozen),
            self._output(
                "VAE at step 0",
                "reconstructions",
                lambda: self._through(untrained_vae(self.vae), self.picked.frames),
            ),
            self._output(
                "Latte at step 0",
                "a sample of each class",
                lambda: self._sampled(self._trained, denoiser=untrained_denoiser(self._trained)),
            ),
        ]

    def _output(
        self, stage: str, what: str, make: Callable[[], Clips], before: Output | None = None
    ) -> Output:
        output = Output(stage=stage, what=what, picked=self.picked, before=before)
        try:
            with torch.no_grad():
                clips = make()
        except ConfigError as error:
            return replace(output, fault=str(error))
        frames, *rest = self.picked.frames.shape[1:]
        shape = (1 if stage == self.stages["image_vae"] else frames, *rest)
        for name, clip in clips:
            if name not in self.picked.origins or clip.shape != shape:
                fault = f"it has class {name!r} in shape {clip.shape}, which no source clip has"
                return replace(output, fault=fault)
        missing = self.picked.origins.keys() - dict(clips).keys()
        if missing and stage != self.stages["samples"]:
            return replace(output, fault=f"{min(missing)} is missing")
        return replace(output, clips=clips)

    def _named(self, clips: Frames) -> Clips:
        return list(zip(self.picked.origins, clips, strict=True))

    def _stored(self) -> Clips:
        _, frames, height, width, _ = self.picked.frames.shape
        clips = held_out_clips(self.clips / "train", frames=frames, height=height, width=width)
        return [(clips.classes[clip.label or 0], clip.frames) for clip in clips]

    def _images(self) -> Clips:
        return self._through(load_vae(self.image_vae), self.picked.frames[:, :1])

    def _reconstructions(self, stage: str, run: Path) -> Output:
        output = self._output(stage, "reconstructions", partial(self._reconstructed, run))
        return replace(output, trains_vae=True)

    def _predictions(self) -> Output:
        stage = self.stages["video_vae"]
        output = Output(stage=stage, what="predictions", picked=self.picked, observed=0)
        try:
            task = PredictionTask.of(self.predictor, frames=self.picked.frames.shape[1])
        except ConfigError as error:
            return replace(output, fault=str(error))
        if task is None:
            return replace(output, untested=f"{stage} was not trained to predict dropped groups")
        output = self._output(
            stage,
            f"each clip, predicted from {first_frames(task.observed)}",
            lambda: self._named(task.predict(self.picked.frames)),
        )
        return replace(output, observed=task.observed, needed=NEEDED_OF_PREDICTIONS)

    def _reconstructed(self, run: Path) -> Clips:
        return self._through(load_vae(run), self.picked.frames)

    def _through(self, vae: PredictiveVAE, clips: Frames) -> Clips:
        backbone = vae.backbone.to(distributed.device())
        x = torch.cat([to_pixels(clip) for clip in clips]).to(distributed.device())
        return self._named(to_uint8(backbone.decode(backbone.encode(x).mean)))

    def _decoded(self) -> Clips:
        stored = LatentDataset(self.latents / "train")
        means, logvars, labels = zip(*(stored[i] for i in range(len(stored))), strict=True)
        mean, spread = torch.stack(means).float(), (torch.stack(logvars).float() / 2).exp()
        # Two points at one deviation on either side have a posterior's mean and variance.
        drawn = stored.normalize(torch.cat([mean - spread, mean + spread]))
        deviation, centre = torch.std_mean(drawn, dim=(0, 2, 3, 4), correction=0)
        if not (off := torch.cat([centre, deviation - 1]).abs().max()) <= STATISTICS:
            raise ConfigError(f"its statistics are off by {off:.2f} deviations of the latents")
        backbone = load_vae(self.vae).backbone.to(distributed.device())
        clips = to_uint8(backbone.decode(mean.to(distributed.device())))
        return [(stored.classes[label], clip) for label, clip in zip(labels, clips, strict=True)]

    @cached_property
    def _trained(self) -> Generator:
        generator, sampler = open_generator(self.latte), read_config(self.samples)["sampler"]
        return replace(generator, decoder=self.vae, facts=replace(generator.facts, sampler=sampler))

    def _learned(self) -> Clips:
        # A decoder that has memorised six clips forgives a wrong scale, which a real one would not.
        own, stored = self._trained.scale, LatentDataset(self.latents / "train")
        if not (own.mean.allclose(stored.mean) and own.deviation.allclose(stored.deviation)):
            raise ConfigError(f"its latent statistics are not those of {self.latents}")
        return self._sampled(self._trained)

    def _generated(self) -> Clips:
        names = json.loads((self.samples / LABELS).read_bytes())
        return [(name, read_sample(clip_path(self.samples, i))) for i, name in enumerate(names)]

    def _exported(self) -> Clips:
        shutil.rmtree(self.export, ignore_errors=True)
        export_generator(open_as_scored(self.samples.parent), self.export)
        generator = open_generator(self.export)
        names, scored = zip(*self._generated()[: len(self.picked.frames)], strict=True)
        again = [clip for _, clip in self._sampled(generator, names=names)]
        if np.shape(again) != np.shape(scored):
            raise ConfigError("its samples have another shape than the report's")
        if (gap := np.abs(np.subtract(again, scored, dtype=np.float32)).mean()) > SAME_SAMPLES:
            raise ConfigError(f"its samples differ from the report's by {gap:.1f} levels of 255")
        return self._sampled(generator)

    def _sampled(
        self, generator: Generator, *, names: Sequence[str] = (), denoiser: Denoiser | None = None
    ) -> Clips:
        names, device = names or list(self.picked.origins), distributed.device()
        if unknown := set(names) - set(generator.classes):
            raise ConfigError(f"it has no class {min(unknown)!r}")
        seed = read_config(self.samples)["seed"]
        generation = Generation(
            denoiser=(generator.denoiser() if denoiser is None else denoiser).to(device),
            dtype=torch.float32,
            backbone=generator.vae().backbone.to(device),
            scale=generator.scale,
            shape=generator.scale.shape,
            sampler=generator.sampler,
            labels=Labels(seed=seed, choices=(), given=list(map(generator.classes.index, names))),
            seed=seed,
            device=device,
        )
        decode = generation.begin(range(len(names)), done=lambda _: None)
        return list(zip(names, to_uint8(decode()), strict=True))
