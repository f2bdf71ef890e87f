"""The networks that the demo shows, and the samples that it draws from them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import torch

from arch.interface import Denoiser
from pvvae import config as codec
from pvvae import distributed
from pvvae.data.latents.metadata import LatentScale
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.denoiser.latte_latents import latte_scale
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.rollout import frames_of
from pvvae.denoiser.sampling import Generation, Labels
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import Box, latte_facts
from pvvae.pretrained.denoisers import load_denoiser
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import is_run, read_config
from pvvae.run.interface import Output


@dataclass(frozen=True)
class Actor:
    """A VAE to reconstruct with and one to predict with; they differ after decoder fine-tuning."""

    rebuilds: PredictiveVAE
    predicts: PredictiveVAE


@dataclass(frozen=True)
class Sampler:
    """A denoiser with the latent scale and the VAE that turn its samples into clips."""

    label: str
    denoiser: Denoiser
    scale: LatentScale
    vae: PredictiveVAE
    time_shift: int | None = None
    """The time shift used in training, which sampling must use too."""
    continues: bool = False
    """Whether it is shown continuing real clips, instead of starting from noise alone."""
    recommended: Mapping[str, Any] = field(default_factory=dict)
    """The sampler settings that are stored with it."""


Group = Mapping[str, Actor]
"""Actors that are shown side by side, by label."""


@dataclass(frozen=True)
class Cast:
    """All the networks that a page shows, with its heading and introduction."""

    heading: str
    lead: str
    groups: Mapping[str, Group]
    """The groups by the name in their section headings, which is empty for a single group."""
    twins: Group
    """Counterparts trained without prediction, shown only in the latents and the errors."""
    samplers: Sequence[Sampler]
    references: Mapping[str, PredictiveVAE] = field(default_factory=dict)
    """The baseline VAEs for real video, by label: a PCA, and the first VAE before training."""

    @property
    def first(self) -> tuple[str, Actor]:
        """The leading actor, with its label."""
        return next(iter(next(iter(self.groups.values())).items()))

    @property
    def everyone(self) -> dict[str, Actor]:
        """All VAEs by label, each followed by its counterpart trained without prediction."""
        found: dict[str, Actor] = {}
        for group in self.groups.values():
            for label, actor in group.items():
                found[label] = actor
                found |= {t: twin for t, twin in self.twins.items() if t.startswith(f"{label},")}
        return found | dict(self.twins)


def cast_of(box: Box) -> Cast:
    """The networks of a box, including those trained without prediction.

    Raises:
        ConfigError: if one does not load.
    """
    actors = {name: _boxed(box, name) for name in _in_order(box)}
    label = {name: about.label for name, about in box.vaes.items()}
    return Cast(
        heading="What predictive latents do",
        lead="Small networks that came with this project, on clips that they have not seen. "
        "Nothing was trained for this page.",
        groups={"": {label[n]: a for n, a in actors.items() if box.vaes[n].twin_of is None}},
        twins={label[n]: a for n, a in actors.items() if box.vaes[n].twin_of is not None},
        samplers=[
            _boxed_sampler(box, name, label[vae], actors[vae].rebuilds)
            for vae in actors
            for name in _denoisers(box, vae)
        ],
        references={
            about.label: _boxed(box, name).rebuilds
            for role in ("baseline", "start")
            for name, about in box.vaes.items()
            if about.role == role
        },
    )


BEFORE, AFTER = "before", "after"


def cast_after(box: Box, runs: Path, *, folders: Mapping[Output, str]) -> Cast:
    """The networks of a box, each beside its fine-tuned version in ``runs``/NAME.

    ``folders`` names the runs there that hold the video VAE, its fine-tuned decoder and the
    denoiser. A network without a run is left out.

    Raises:
        ConfigError: if none has one, or a network does not load.
    """
    names = [name for name in _in_order(box) if is_run(runs / name / folders["video_vae"])]
    if not names:
        those = ", ".join(f"{runs}/{name}/{folders['video_vae']}" for name in _in_order(box))
        raise ConfigError(f"--after: {runs}: nothing of the box was trained on there: no {those}")
    groups: dict[str, Group] = {}
    samplers: list[Sampler] = []
    for name in names:
        label = box.vaes[name].label
        before, after = _boxed(box, name), _trained(runs / name, folders)
        groups[label] = {f"{label}, {BEFORE}": before, f"{label}, {AFTER}": after}
        for latte in _denoisers(box, name):
            samplers.append(_boxed_sampler(box, latte, f"{label}, {BEFORE}", before.rebuilds))
        latte_run = runs / name / folders["denoiser"]
        if is_run(latte_run):
            denoiser, scale = load_denoiser(latte_run), latte_scale(latte_run)
            shift = read_config(latte_run).get("time_shift")
            samplers.append(Sampler(f"{label}, {AFTER}", denoiser, scale, after.rebuilds, shift))
    return Cast(
        heading="What these minutes changed",
        lead="The networks of the box, before and after they were trained on, stage by stage, on a "
        "few real clips and scenes. All clips here are ones that neither has seen.",
        groups=groups,
        twins={},
        samplers=samplers,
    )


def _in_order(box: Box) -> list[str]:
    """The trained VAEs' names. Those with a non-predictive twin, the page's topic, come first."""
    compared = {about.twin_of for about in box.vaes.values()}
    trained = [name for name, about in box.vaes.items() if about.role is None]
    return sorted(trained, key=lambda name: (name not in compared, name))


def _denoisers(box: Box, vae: str) -> list[str]:
    """The box's denoisers on a VAE's latents; a Latte only where there is no other kind."""
    names = [name for name, about in box.lattes.items() if about.vae == vae]
    return [n for n in names if latte_facts(box.folder / n).denoiser.name != "latte"] or names


def _boxed_sampler(box: Box, name: str, label: str, vae: PredictiveVAE) -> Sampler:
    about, recommended = box.lattes[name], latte_facts(box.folder / name).sampler
    return Sampler(label, *box.latte(name), vae, about.time_shift, about.continues, recommended)


def _boxed(box: Box, name: str) -> Actor:
    vae = box.vae(name).to(distributed.device())
    return Actor(rebuilds=vae, predicts=vae)


def _trained(folder: Path, folders: Mapping[Output, str]) -> Actor:
    predicts = load_vae(folder / folders["video_vae"]).to(distributed.device())
    tuned = folder / folders["decoder"]
    rebuilds = load_vae(tuned).to(distributed.device()) if is_run(tuned) else predicts
    return Actor(rebuilds=rebuilds, predicts=predicts)


SAMPLES, STEPS = 10, 20
"""The number of samples (two per class), and of Euler steps if a denoiser recommends none. Ours."""
GUIDANCE = 2.0
"""Classifier-free guidance (Ho and Salimans 2022). Ours: without it, a fifth of the CNN's samples
are empty."""
KNOWN = 2
"""Groups of frames that a continuation is given."""


def generated(sampler: Sampler, *, samples: int = SAMPLES) -> list[tuple[str, Frames]]:
    """Generate samples of every class, as pairs of class name and frames (T, H, W, 3)."""
    denoiser, scale = sampler.denoiser, sampler.scale
    made = []
    kinds = scale.learned if denoiser.num_classes else (0,)
    count = max(samples // len(kinds), 1)
    for kind in kinds:
        generation = _generation(sampler, kind)
        block = range(kind * count, (kind + 1) * count)
        with torch.inference_mode():
            clips = to_uint8(generation.begin(block, done=lambda _: None)())
        label = scale.classes[kind] if denoiser.num_classes and scale.classes else ""
        made += [(label, clip) for clip in clips]
    return made


def continued(sampler: Sampler, clips: Sequence[Frames]) -> list[Frames]:
    """Each clip with generated frames after its first ``KNOWN`` groups."""
    seen = frames_of(KNOWN, sampler.vae.backbone)
    first = torch.cat([to_pixels(clip[:seen]) for clip in clips])
    cells = (side // sampler.vae.backbone.stride.space for side in first.shape[3:])
    generation = _generation(sampler, sampler.denoiser.num_classes)
    made = replace(generation, shape=(*generation.shape[:2], next(cells), next(cells))).roll_out(
        range(len(clips)), first, frames=len(clips[0]), known=KNOWN, done=lambda _: None
    )
    return list(to_uint8(made))


def _generation(sampler: Sampler, kind: int) -> Generation:
    denoiser = sampler.denoiser.to(distributed.device())
    defaults = {"steps": STEPS, "time_shift": sampler.time_shift}
    settings = codec.decode(SamplerConfig, {**defaults, **sampler.recommended})
    return Generation(
        denoiser=denoiser,
        dtype=torch.float32,
        backbone=sampler.vae.backbone,
        scale=sampler.scale,
        shape=sampler.scale.shape,
        sampler=replace(settings, guidance=GUIDANCE if denoiser.num_classes else 1.0),
        labels=Labels(seed=0, choices=[kind] if denoiser.num_classes else []),
        seed=0,
        device=distributed.device(),
    )
