"""Animated pictures for a README: input, reconstruction, prediction, samples."""

import io
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path

import numpy as np
from PIL import Image, ImageDraw, ImageFont

from pvvae.autoencoder.long_video import through
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.evaluate.futures import predicted
from pvvae.files import write_bytes
from pvvae.lab.demo.clips import (
    OBSERVED,
    continued_clips,
    held_out_scenes,
    leading_clips,
    real_clip,
)
from pvvae.lab.demo.networks import KNOWN, Cast, Sampler, continued, generated
from pvvae.lab.demo.page import SHOWN, latents_of, painted, stride_of
from pvvae.pages import film

NAMES = ("clips.webp", "latents.webp", "samples.webp")
MOST_BYTES = 500_000
"""The size limit of a picture. Ours: a README is also read on phones."""
SIZES = ((2, 90), (2, 75), (2, 60), (2, 45), (1, 75), (1, 50), (1, 25))
"""Pairs of magnification and WebP quality, tried in order until the file is small enough."""
EDGE = 8
"""The width of the margin, in pixels. Ours."""
FONTS_ACROSS = 26
"""A picture's width in units of its font size. Ours: captions then have 13 pixels on a phone."""
COLUMNS = 5
"""The most samples in one row of a picture. Ours."""
PREDICTED = "future predicted where the bar is amber"
CONTINUED = "generated where the bar is amber"
GIVEN = {PREDICTED: OBSERVED, CONTINUED: 1 + 4 * (KNOWN - 1)}
"""The number of observed frames, by row caption; an amber bar marks the later ones."""
PAUSE = 4
"""Frames that the last one is held for before the picture begins again."""


def write_pictures(cast: Cast, folder: Path) -> Iterator[Path]:
    """``clips.webp``, ``latents.webp`` and ``samples.webp``; yields each path once it is written.

    Args:
        cast: a box's networks, of which the first actor and the twins are shown.
        folder: where they are written.

    Raises:
        ConfigError: if a picture would be too large, or a package that it needs is missing.
    """
    clips = leading_clips() if cast.references else [*held_out_scenes(SHOWN - 1), real_clip()]
    label, actor = cast.first
    frames = [clip.frames for clip in clips]
    rebuilt = [through(actor.rebuilds, each) for each in frames]
    future = [predicted(actor.predicts, each, observed=OBSERVED) for each in frames]
    rows = {"clip": frames}
    for name, vae in islice(cast.references.items(), 1):
        rows[name] = [through(vae, each) for each in frames]
    rows |= {"rebuilt from latents": rebuilt, PREDICTED: future}
    yield write_rows(folder / NAMES[0], rows)
    latents = {"clip": frames} | {
        f"latents, {name}": painted(
            [latents_of(one.predicts, each) for each in frames], stride=stride_of(one.predicts)
        )
        for name, one in {label: actor, **cast.twins}.items()
    }
    yield write_rows(folder / NAMES[1], latents)
    if cast.samplers:
        yield write_rows(folder / NAMES[2], _samples(cast.samplers))


def _samples(samplers: Sequence[Sampler]) -> dict[str, list[Frames]]:
    """A row of up to five samples per sampler: one per class, or several if it has no classes."""
    rows: dict[str, list[Frames]] = {}
    for sampler in samplers:
        if sampler.continues:
            real = [clip.frames for clip in continued_clips()]
            rows |= {"real": real, CONTINUED: continued(sampler, real)}
            continue
        drawn: dict[str, list[Frames]] = {}
        for name, clip in generated(sampler):
            drawn.setdefault(name or "", []).append(clip)
        classes = [clips[0] for clips in drawn.values()]
        rows[f"sampled, {sampler.label}"] = (
            classes[:COLUMNS] if len(drawn) > 1 else next(iter(drawn.values()))[:COLUMNS]
        )
    return rows


def _sheet(
    rows: Mapping[str, Sequence[Frames]], given: Mapping[str, int], *, scale: int
) -> list[Image.Image]:
    """Draw captioned rows of clips as an animation; an amber bar marks predicted frames."""
    bodies = [
        film.beside([_with_bar(clip, given.get(name, len(clip)), scale) for clip in clips])
        for name, clips in rows.items()
    ]
    frames, height, _, _ = bodies[0].shape
    width = max(body.shape[2] for body in bodies)
    size = max(12, width // FONTS_ACROSS)
    head = 7 * size // 4
    tall = len(bodies) * (head + height) + EDGE
    sheet = np.full((frames, tall, width + 2 * EDGE, 3), 255, np.uint8)
    tops = [number * (head + height) for number in range(len(bodies))]
    for top, body in zip(tops, bodies, strict=True):
        sheet[:, top + head : top + head + height, EDGE : EDGE + body.shape[2]] = body
    font = ImageFont.load_default(size=size)
    pictures = []
    for frame in sheet:
        picture = Image.fromarray(frame)
        draw = ImageDraw.Draw(picture)
        for top, name in zip(tops, rows, strict=True):
            draw.text((EDGE, top + size // 3), name, fill="black", font=font)
        pictures.append(picture)
    return [*pictures, *[pictures[-1]] * PAUSE]


def _with_bar(clip: Frames, observed: int, scale: int) -> Frames:
    large = clip.repeat(scale, axis=1).repeat(scale, axis=2)
    return film.with_bar(large, observed=observed)


def write_rows(
    path: Path, rows: Mapping[str, Sequence[Frames]], *, given: Mapping[str, int] = GIVEN
) -> Path:
    """Write labelled rows of clips as an animated WebP file that is small enough for a README.

    ``given`` has the frames before the amber bar, for each row that has one.
    """
    for scale, quality in SIZES:
        first, *rest = _sheet(rows, given, scale=scale)
        file = io.BytesIO()
        first.save(
            file,
            "WEBP",
            save_all=True,
            append_images=rest,
            duration=1000 // film.FPS,
            loop=0,
            quality=quality,
            method=4,
        )
        if file.tell() <= MOST_BYTES:
            write_bytes(path, file.getvalue())
            return path
    raise ConfigError(
        f"{path}: {file.tell():,} bytes at the lowest quality exceeds the limit of {MOST_BYTES:,}"
    )
