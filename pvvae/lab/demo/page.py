"""The demo page, written anew after each part is computed."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from html import escape
from itertools import islice
from pathlib import Path

import numpy as np
import torch

from pvvae import distributed
from pvvae.autoencoder.long_video import through
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import Frames
from pvvae.denoiser.rollout import frames_of
from pvvae.evaluate.futures import REPEATED, predicted, repeated
from pvvae.files import write_text
from pvvae.lab.demo import verdicts
from pvvae.lab.demo.clips import (
    FRAMES,
    LARGE,
    OBSERVED,
    continued_clips,
    held_out_scenes,
    leading_clips,
    real_clip,
    real_clips,
)
from pvvae.lab.demo.networks import (
    KNOWN,
    Actor,
    Cast,
    Group,
    Sampler,
    continued,
    generated,
)
from pvvae.lab.latents.pictures import colour_basis
from pvvae.lab.scenes.held_out import Clip
from pvvae.model import PredictiveVAE
from pvvae.pages import film
from pvvae.pages.html_shell import Section, shell

# --- HTML fragments

ClipsByRow = Mapping[str, Sequence[Frames]]
"""Each model's output for every clip, by the model's label."""


def side_by_side(clips: Sequence[Clip], made: ClipsByRow, *, dB: bool, observed: int | None) -> str:  # noqa: N803
    """One card for each clip, whose video shows the clip beside every model's output.

    Args:
        clips: the original clips.
        made: each model's outputs, by label.
        dB: whether to add each output's PSNR, over the predicted frames if there are any.
        observed: frames that the models were shown; None is all.
    """
    cards = []
    for index, clip in enumerate(clips):
        parts = [clip.frames, *(frames[index] for frames in made.values())]
        whole = film.beside([film.enlarged(part) for part in parts])
        if observed is not None:
            whole = film.with_bar(whole, observed=observed)
        labels = [clip.title]
        for label, frames in made.items():
            near = film.clip_psnr(frames[index][observed or 0 :], clip.frames[observed or 0 :])
            labels.append(f"{label} {near:.1f} dB" if dB else label)
        cards.append(card(whole, labels))
    return f'<div class="grid pairs">{"".join(cards)}</div>'


def card(frames: Frames, labels: Sequence[str]) -> str:
    """A video with a word below each of its columns."""
    captions = "".join(f"<span>{escape(label)}</span>" for label in labels)
    return (
        f'<figure class="card">{film.video(frames)}<figcaption class="row">{captions}</figcaption>'
        "</figure>"
    )


def latents(
    clips: Sequence[Clip],
    means: Mapping[str, Sequence[np.ndarray]],
    stride: Mapping[str, tuple[int, int]],
) -> str:
    """HTML that shows each clip beside its latents' principal components as colours."""
    made = {label: painted(each, stride=stride[label]) for label, each in means.items()}
    return side_by_side(clips, made, dB=False, observed=None)


def painted(means: Sequence[np.ndarray], *, stride: tuple[int, int]) -> list[Frames]:
    """Draw clips' latents (c, t, h, w) as RGB frames, with one PCA basis for all clips."""
    basis = colour_basis(means)
    return [basis.paint(mean, stride=stride) for mean in means]


def samples(made: Sequence[tuple[str, Frames]]) -> str:
    """Generated clips with the class that each was asked for."""
    cells = [
        f"<figure>{film.video(film.enlarged(frames))}<figcaption>{escape(label) or '&nbsp;'}"
        "</figcaption></figure>"
        for label, frames in made
    ]
    return f'<div class="grid samples">{"".join(cells)}</div>'


# --- The page and its sections

SHOWN, MEASURED = 5, 15
"""Ours: one scene of each kind of motion is shown and three are measured, which takes seconds."""
REAL = 8
"""Real clips that are measured, of eleven held out. Ours: this takes seconds."""


def demonstrate(
    cast: Cast,
    path: Path,
    *,
    measured: int = MEASURED,
    real: int = REAL,
    more: str | None = None,
) -> Iterator[str]:
    """Write the page part by part; yields each part's head once the page has it.

    Args:
        cast: the networks to show.
        path: the HTML file to write.
        measured: scenes that errors are measured on.
        real: real clips, likewise.
        more: address of a page with curves and tables, to be linked.

    Raises:
        ConfigError: if a package whose pictures or video are shown is missing.
    """
    page = _Page(cast=cast, more=more)
    for section in _parts(cast, measured, real):
        page.sections.append(section)
        write_text(path, page.html())
        yield section.head


@dataclass
class _Page:
    """The demo page, with the sections computed so far."""

    cast: Cast
    more: str | None
    sections: list[Section] = field(default_factory=list)

    def html(self) -> str:
        link = f'<p><a href="{escape(self.more)}">Curves and tables</a></p>' if self.more else ""
        return shell(
            self.sections,
            title="demonstration",
            over=" · ".join(self.cast.everyone),
            heading=self.cast.heading,
            header=f'<div class="lead"><p>{escape(self.cast.lead)}</p>{link}</div>',
        )


def _parts(cast: Cast, measured: int, real: int) -> Iterator[Section]:
    for sampler in cast.samplers:
        if sampler.continues:
            yield _continuations(sampler)
    if cast.references:
        yield _against_references(cast)
    shown = [*held_out_scenes(SHOWN), real_clip()]
    for name, group in cast.groups.items():
        yield _reconstructions(name, shown, group)
    for name, group in cast.groups.items():
        yield _futures(name, shown, group)
    pca = dict(islice(cast.references.items(), 1))  # the start that follows is of one VAE only
    scenes = held_out_scenes(measured)
    found = verdicts.judge(scenes, real_clips(real), cast.everyone, references=pca)
    yield Section(
        key="horizon",
        head="How far the future is predicted",
        lead="On scenes every pixel's motion is known, so that what moves is told from the rest.",
        body=verdicts.tiles(found, cast.groups) + verdicts.table(found) + verdicts.plots(found),
    )
    yield _latents(shown, cast.everyone)
    for sampler in cast.samplers:
        if sampler.continues:
            continue
        yield Section(
            key="samples-" + sampler.label.lower().replace(", ", "-").replace(" ", "-"),
            head=f"Samples, {sampler.label}",
            lead="Noise, turned into latents by Latte and into video by the decoder. Below each is "
            "the class that was asked for. Where a class had few clips to learn from, they come "
            "again.",
            body=samples(generated(sampler)),
        )


def _continuations(sampler: Sampler) -> Section:
    clips, seen = continued_clips(), frames_of(KNOWN, sampler.vae.backbone)
    made = {"generated": continued(sampler, [clip.frames for clip in clips])}
    return Section(
        key="continued-" + sampler.label.lower().replace(", ", "-").replace(" ", "-"),
        head=f"Generated videos, {sampler.label}",
        lead=f"The denoiser gets {seen} frames of a kind of video that it has not seen, and "
        "generates those under the amber bar.",
        body=side_by_side(clips, made, dB=False, observed=seen),
    )


def _against_references(cast: Cast) -> Section:
    clips, (label, actor) = leading_clips(), cast.first
    vaes = {**cast.references, label: actor.rebuilds}
    made = {name: [through(vae, clip.frames) for clip in clips] for name, vae in vaes.items()}
    return Section(
        key="real",
        head="Real video, before and after training",
        lead=f"Clips of {LARGE} pixels, of a kind that none of these has seen. All have latents of "
        "one shape, and a PCA of patches is the baseline that training has to beat.",
        body=side_by_side(clips, made, dB=True, observed=None),
    )


def _titled(head: str, name: str) -> tuple[str, str]:
    """Key and head of a group's section."""
    key = head.split()[-1].lower()
    return (key, head) if not name else (f"{key}-{name.lower()}", f"{head}, {name}")


def _reconstructions(name: str, clips: Sequence[Clip], group: Group) -> Section:
    made = {
        _short(label, name): [through(actor.rebuilds, clip.frames) for clip in clips]
        for label, actor in group.items()
    }
    key, head = _titled("Reconstructions", name)
    return Section(
        key=key,
        head=head,
        lead="Left the clip, then what each VAE makes of its latents.",
        body=side_by_side(clips, made, dB=True, observed=None),
    )


def _futures(name: str, clips: Sequence[Clip], group: Group) -> Section:
    made: dict[str, list[Frames]] = {
        _short(label, name): [predicted(a.predicts, c.frames, observed=OBSERVED) for c in clips]
        for label, a in group.items()
    }
    made[REPEATED] = [repeated(clip.frames, observed=OBSERVED) for clip in clips]
    key, head = _titled("Predicted futures", name)
    return Section(
        key=key,
        head=head,
        lead=f"The encoder sees frames 1–{OBSERVED} of {FRAMES}; where the bar is amber, the "
        "decoder had to predict. Figures are of those frames alone.",
        body=side_by_side(clips, made, dB=True, observed=OBSERVED),
    )


def _short(label: str, name: str) -> str:
    """A label without the name of its group, which is in the head already."""
    return label.removeprefix(f"{name}, ") if name else label


def _latents(clips: Sequence[Clip], actors: Mapping[str, Actor]) -> Section:
    vaes = {label: actor.predicts for label, actor in actors.items()}
    means = {label: [latents_of(vae, c.frames) for c in clips] for label, vae in vaes.items()}
    strides = {label: stride_of(vae) for label, vae in vaes.items()}
    return Section(
        key="latents",
        head="Latents as colours",
        lead="Their three principal components as red, green and blue; a colour is one latent in "
        "all clips of a column.",
        body=latents(clips, means, strides),
    )


def stride_of(vae: PredictiveVAE) -> tuple[int, int]:
    """The VAE's temporal and spatial strides."""
    return vae.backbone.stride.time, vae.backbone.stride.space


@torch.inference_mode()
def latents_of(vae: PredictiveVAE, clip: Frames) -> np.ndarray:
    """Latents (c, t, h, w) of a clip (T, H, W, 3)."""
    x = to_pixels(clip).to(distributed.device())
    mean: np.ndarray = vae.backbone.encode(x).mean[0].cpu().numpy()
    return mean
