"""The clips that a stage is fed, with their crops, flips and withheld frames, for a page.

They come from the stage's own loader and masking, with its seed, so a run gets these very clips.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from html import escape

import numpy as np
import torch
from numpy.typing import NDArray
from PIL import Image, ImageDraw

from pvvae.data.clips import TrainingClips
from pvvae.data.loader import Augmentation
from pvvae.data.shards.decoding import read_clip
from pvvae.data.video.crops import resize_short_side
from pvvae.data.video.video import Frames
from pvvae.model import cells_to_pixels
from pvvae.pages import film
from pvvae.pages.html_shell import Section
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.objective import draw_mask
from pvvae.vae.plugins import Draws, Grid

SHOWN = 12
STILLS = 5
LEAD = (
    "These clips come from the stage's own loader, with its seed. For a training stage, each is "
    "the first clip of its step. An outline marks the crop in the source video. Amber marks what "
    "is withheld from the encoder and must be predicted."
)


@dataclass(frozen=True, kw_only=True)
class FedClip:
    """One clip as a network gets it."""

    frames: Frames
    caption: str
    withheld: NDArray[np.bool_] | None = None
    """The pixels (T, H, W) whose latents the decoder does not get."""
    source: Frames | None = None
    """A whole frame of the stored video, with the crop's outline."""


def training_clips(config: VAETrainingConfig) -> Iterator[FedClip]:
    """The first clip of each of a VAE stage's first steps."""
    data = config.open_data().train
    with torch.device("meta"):
        backbone = config.backbone.portable().build()
    for step in range(min(config.steps, SHOWN)):
        stored, (chosen, *_) = data.explained(step, 0)
        frames, draw, sample = stored.clips[0].copy(), stored.draw, stored.found[0].sample
        grid, positions = Grid.of(backbone, frames.shape[:3]), tuple(draw.positions.tolist())
        draws = Draws(config.seed, positions, draw.micro_batch_position, draw.step_position)
        mask = draw_mask(config.objective, grid, draws)
        _, known = mask.cells((len(positions), *grid[:3]), torch.device("cpu"))
        withheld = cells_to_pixels(known[:1], frames.shape[:3])[0, 0].numpy() == 0
        index, number = data.samples.at(sample)
        facts = ["x".join(map(str, frames.shape[:3])), *["flipped"] * chosen.mirrored]
        facts += ["with a synthetic pan and zoom"] * chosen.moves
        whole = withheld.all(axis=(1, 2)).sum()
        facts += [f"{withheld.mean():.0%} withheld" if mask.by_cell else f"{whole} frames withheld"]
        yield FedClip(
            frames=frames,
            caption=f"Step {step + 1}: {index.sample(number).source}, {', '.join(facts)}",
            withheld=withheld,
            source=_outlined(data, sample, chosen),
        )


def _outlined(data: TrainingClips, sample: int, chosen: Augmentation) -> Frames:
    index, number = data.samples.at(sample)
    (frame,) = read_clip(index, number, frames=1, choose=lambda starts: int(chosen.begin * starts))
    picture = Image.fromarray(resize_short_side(frame, film.STRIP_SIDE))
    if not chosen.moves:  # a moving crop has no single place
        box = np.array(chosen.crop.box(*frame.shape[:2])) * picture.height / len(frame)
        ImageDraw.Draw(picture).rectangle((box - (0, 0, 1, 1)).tolist(), outline="cyan", width=2)
    return np.asarray(picture)


def fed_section(clips: Sequence[FedClip]) -> Section:
    """A row for each clip, with its source, the clip in motion, and some of its frames."""
    body = "".join(map(_figure, clips))
    return Section(key="fed", head="The stage's input", lead=LEAD, body=body)


def _figure(clip: FedClip) -> str:
    frames = clip.frames.copy()
    if clip.withheld is not None:
        frames[clip.withheld] = 0.6 * frames[clip.withheld] + 0.4 * np.array(film.PREDICTED)
    frames = film.enlarged(frames)
    size = 'style="height: clamp(64px, 10vw, 120px); width: auto; max-width: 100%"'
    parts = []
    if clip.source is not None:
        parts.append(f'<img {size} alt="the source" src="{film.picture_uri(clip.source)}">')
    if len(frames) > 1:
        uri = film.video_uri(frames[:, frames.shape[1] % 2 :, frames.shape[2] % 2 :])
        parts.append(f'<video {size} autoplay loop muted playsinline src="{uri}"></video>')
    for i in np.unique(np.linspace(0, len(frames) - 1, STILLS).round().astype(int)):
        parts.append(f'<img {size} alt="frame {i + 1}" src="{film.picture_uri(frames[i])}">')
    return (
        '<figure style="margin-bottom: 1em; overflow-wrap: anywhere">'
        f"<figcaption>{escape(clip.caption)}"
        f'</figcaption><div style="display: flex; flex-wrap: wrap; gap: 4px">{"".join(parts)}'
        "</div></figure>"
    )
