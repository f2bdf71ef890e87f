"""How well planted artefacts are found: python -m tools.plant_artefacts [VIDEO ...]

Each trial cuts a clip from one of the videos (by default the packaged ones), degrades it
harmlessly, and plants one artefact of 2 levels with a random period, phase, colour and course in
time. A trial is right if the artefact is named with its period, and nothing else is. Further trials
plant nothing, and count the alarms. No detector is told the period or the position.
"""

import argparse
import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

import cv2
import numpy as np

from pvvae.artefacts.findings import ClipArtefacts
from pvvae.artefacts.stills import drift
from pvvae.artefacts.watcher import watched
from pvvae.data.prepare.sample_videos import sample_videos
from pvvae.data.video.crops import resize_to_cover
from pvvae.data.video.video import Frames, iterate_video
from pvvae.metrics.periodicity import Floats

LEVELS, FRAMES = 2.0, 17
Draws = np.random.Generator
Identity = tuple[str, float, float, int]
COLOURS = np.array([[1, 1, 1]] * 4 + [[1, 0, 0], [0, 1, 0], [0, 0, 1], [1, -0.5, 0], [0, -0.2, 1]])
"""Grey, single channels, and two directions that leave the luma unchanged."""


def each(clip: Floats, change: Callable[[Floats], object]) -> Floats:
    """The clip with ``change`` applied to every frame."""
    return np.stack([np.asarray(change(frame), np.float32) for frame in clip])


def to_bytes(clip: Floats) -> Frames:
    """The clip rounded to 8 bits."""
    return np.clip(np.rint(clip), 0, 255).astype(np.uint8)


def gaussian(clip: Floats, draws: Draws) -> Floats:
    """A Gaussian blur of 0.6 to 2.5 pixels, with one of two treatments of the border."""
    sigma = draws.uniform(0.6, 2.5)
    border = int(draws.choice([cv2.BORDER_REFLECT, cv2.BORDER_REPLICATE]))
    return each(clip, lambda frame: cv2.GaussianBlur(frame, (0, 0), sigma, borderType=border))


def noisy(clip: Floats, draws: Draws) -> Floats:
    """Gaussian noise of 0.5 to 3 levels."""
    return clip + draws.uniform(0.5, 3) * draws.standard_normal(clip.shape, np.float32)


def resized(clip: Floats, draws: Draws) -> Floats:
    """Frames that were reduced to a half or a third, and enlarged again."""
    size, factor = (clip.shape[2], clip.shape[1]), int(draws.integers(2, 4))
    small = (size[0] // factor, size[1] // factor)
    way = int(draws.choice([cv2.INTER_LINEAR, cv2.INTER_CUBIC]))
    reduced = each(clip, lambda frame: cv2.resize(frame, small, interpolation=cv2.INTER_AREA))
    return each(reduced, lambda frame: cv2.resize(frame, size, interpolation=way))


def over_time(clip: Floats, _: Draws) -> Floats:
    """Each frame mixed with its two neighbours."""
    padded = np.concatenate([clip[:1], clip, clip[-1:]])
    return (padded[:-2] + 2 * clip + padded[2:]) / 4


HARMLESS: dict[str, Callable[[Floats, Draws], Floats]] = {
    "identical": lambda clip, _: clip,
    "noise": noisy,
    "Gaussian blur": gaussian,
    "blur and noise": lambda clip, draws: noisy(gaussian(clip, draws), draws),
    "box blur": lambda clip, _: each(clip, lambda frame: cv2.blur(frame, (5, 5))),
    "resizing": resized,
    "median filter": lambda clip, _: each(clip, lambda frame: cv2.medianBlur(frame, 3)),
    "blur over time": lambda clip, draws: gaussian(over_time(clip, draws), draws),
}
"""Degradations that are no artefact."""


def with_codec_blocks(clip: Floats, draws: Draws) -> Floats:
    """The clip after JPEG of low quality."""
    quality = [cv2.IMWRITE_JPEG_QUALITY, int(draws.integers(15, 50))]
    return each(clip, lambda f: cv2.imdecode(cv2.imencode(".jpg", to_bytes(f), quality)[1], 1))


@dataclass(frozen=True)
class Planted:
    """What to add to a clip (T, H, W, 3), in units of ``LEVELS``, and its right name."""

    change: Floats
    identity: Identity


def _period(draws: Draws, side: int, *, least: int = 2) -> int:
    return int(
        draws.choice([p for p in (2, 3, 4, 5, 6, 7, 8, 12, 16, 32) if least <= p <= side / 3])
    )


def _wave(draws: Draws, side: int, period: float, shape: str) -> Floats:
    phase = (np.arange(side) + draws.integers(int(period))) % period
    if shape == "lines":
        return np.asarray(phase == 0, float) * draws.choice([-1, 1])
    if shape == "bars" or period == 2:
        return np.where(phase < period / 2, 1.0, -1.0)
    return np.sin(2 * np.pi * phase / period + 0.7)


def _spread(image: Floats, draws: Draws, frames: int) -> Floats:
    """An image (H, W) in a random colour; constant, alternating, or with random signs."""
    signs = [np.ones(frames)] * 3 + [(-1.0) ** np.arange(frames), draws.choice([-1, 1], frames)]
    course = signs[draws.integers(len(signs))]
    if np.ptp(course):
        image = image - image.mean()  # otherwise the frames would also flicker
    return np.asarray(course[:, None, None, None] * image[..., None] * draws.choice(COLOURS))


def stripes(clip: Floats, draws: Draws) -> Planted:
    """Lines, bars or a sinusoid, in rows or in columns."""
    frames, height, width, _ = clip.shape
    shape, rows = str(draws.choice(["lines", "bars", "sinusoid"])), bool(draws.integers(2))
    side = height if rows else width
    period: float = _period(draws, side)
    if shape == "sinusoid" and draws.integers(2):
        period = round(period + draws.uniform(0.3, 0.7), 1)
    wave = _wave(draws, side, period, shape)
    image = np.broadcast_to(wave[:, None] if rows else wave, (height, width))
    return Planted(
        _spread(image, draws, frames), ("grid", *((0, period) if rows else (period, 0)), 0)
    )


def grid(clip: Floats, draws: Draws) -> Planted:
    """Thin lines in both directions, or one random patch that repeats."""
    frames, height, width, _ = clip.shape
    period = _period(draws, min(height, width), least=4)
    if draws.integers(3):
        down, across = (np.abs(_wave(draws, side, period, "lines")) for side in (height, width))
        image = np.maximum(down[:, None], across) * draws.choice([-1, 1])
    else:
        patch = draws.choice([-1.0, 1.0], (period, period))
        image = patch[np.arange(height)[:, None] % period, np.arange(width) % period]
    return Planted(_spread(image, draws, frames), ("grid", period, period, 0))


def checkerboard(clip: Floats, draws: Draws) -> Planted:
    """Squares of 1 to 16 pixels; those of one pixel may change sign with the content's blocks."""
    frames, height, width, _ = clip.shape
    period = int(draws.choice([p for p in (2, 2, 4, 6, 8, 16, 32) if p <= min(height, width) / 2]))
    image = np.outer(*(_wave(draws, side, period, "bars") for side in (height, width)))
    if period == 2 and draws.integers(2):
        image = image * _block_signs(clip, 8)[0]
    return Planted(_spread(image, draws, frames), ("checkerboard", period, period, 0))


def _block_signs(clip: Floats, size: int) -> Floats:
    """(T, H, W) a sign for each block, which depends on the block's mean."""
    rows, columns = (np.arange(side) for side in clip.shape[1:3])
    sums = np.add.reduceat(np.add.reduceat(clip.mean(axis=3), rows[::size], 1), columns[::size], 2)
    signs = np.where(sums / size**2 % 8 < 4, 1.0, -1.0)
    return np.asarray(signs[:, rows[:, None] // size, columns // size])


def blocks(clip: Floats, draws: Draws) -> Planted:
    """Each block is brighter or darker, depending on its content."""
    size = int(draws.choice([p for p in (4, 6, 8, 16, 32) if p <= min(clip.shape[1:3]) / 4]))
    change = _block_signs(clip, size)[..., None] * draws.choice(COLOURS)
    return Planted(change - change.mean(axis=(1, 2), keepdims=True), ("blocks", size, size, 0))


def flicker(clip: Floats, draws: Draws) -> Planted:
    """One frame of each cycle is brighter, darker, tinted or noisy."""
    period = int(draws.choice([2, 2, 3, 4, 4, 4, 6, 8]))
    chosen = (np.arange(len(clip)) % period == draws.integers(period))[:, None, None, None]
    change = draws.choice(COLOURS) * draws.choice([-1, 1])
    if draws.integers(4) == 0:
        change = draws.choice([-1.0, 1.0], (*clip.shape[:3], 1))
    return Planted(chosen * change, ("flicker", 0, 0, period))


def first_frame(clip: Floats, draws: Draws) -> Planted:
    """The first frame has another colour."""
    chosen = (np.arange(len(clip)) == 0)[:, None, None, None]
    return Planted(chosen * draws.choice(COLOURS) * draws.choice([-1, 1]), ("first_frame", 0, 0, 0))


def tile_seam(clip: Floats, draws: Draws) -> Planted:
    """One side of a column or row is brighter, and the other darker."""
    axis = int(draws.integers(1, 3))
    side = clip.shape[axis]
    signs = np.where(np.arange(side) < draws.integers(side // 4, 3 * side // 4), 1.0, -1.0)
    change = signs.reshape(-1, *[1] * (3 - axis)) * draws.choice(COLOURS)
    return Planted(change, ("tile_seam", 0, 0, 0))


def chunk_seam(clip: Floats, draws: Draws) -> Planted:
    """The frames before some frame are brighter, and the others darker."""
    signs = np.where(np.arange(len(clip)) < draws.integers(5, len(clip) - 3), 1.0, -1.0)
    return Planted(signs[:, None, None, None] * draws.choice(COLOURS), ("chunk_seam", 0, 0, 0))


PLANTED = (stripes, grid, checkerboard, blocks, flicker, first_frame, tile_seam, chunk_seam)


def is_named(identity: Identity, found: Identity) -> bool:
    """Whether the kind is right, and each period within 3%."""
    close = (abs(a - b) <= 0.03 * a for a, b in zip(identity[1:], found[1:], strict=True))
    return identity[0] == found[0] and all(close)


def outcome(result: ClipArtefacts, identity: Identity | None) -> str:
    """``right``, or else ``alarm``, ``missed``, ``misnamed`` or ``extra`` (right, and more)."""
    if identity is None or not result.findings:
        return "alarm" if result.findings else "missed" if identity else "right"
    if not any(is_named(identity, finding.identity) for finding in result.findings):
        return "misnamed"
    return "right" if len(result.findings) == 1 else "extra"


Trial = tuple[str, str, ClipArtefacts, Identity | None]
"""What was planted, on which degradation, what was found, and what should have been."""


def trials(clip: Frames, draws: Draws) -> Iterator[Trial]:
    """Every harmless degradation of one clip, and every kind of artefact on one of them."""
    x = clip.astype(np.float32)
    degraded = {name: degrade(x, draws) for name, degrade in HARMLESS.items()}
    for name, y in degraded.items():
        yield "nothing", name, watched(clip, to_bytes(y)).result(), None
    pulse = 3.0 * (np.arange(len(x)) % draws.integers(2, 5) == 0)[:, None, None, None]
    for name, own, blur in (
        ("blurred codec blocks", with_codec_blocks(x, draws), "Gaussian blur"),
        ("blurred flicker", (x + pulse).astype(np.float32), "blur over time"),
    ):
        y = HARMLESS[blur](own, draws)
        yield "nothing", name, watched(to_bytes(own), to_bytes(y)).result(), None
    for plant in PLANTED:
        name, planted = str(draws.choice(list(HARMLESS))), plant(x, draws)
        y = degraded[name] + LEVELS * planted.change
        yield plant.__name__, name, watched(clip, to_bytes(y)).result(), planted.identity
    yield from _probes(x, draws)


def _probes(x: Floats, draws: Draws) -> Iterator[Trial]:
    """The special inputs, blurred, with and without their artefact."""
    still = x[:1].repeat(len(x), axis=0)
    flat = np.broadcast_to(draws.integers(20, 236, 3).astype(np.float32), x.shape)
    noise = draws.choice([-1.0, 1.0], (*x.shape[:3], 1)) * draws.choice(COLOURS)
    lines = checkerboard(x, draws)
    for source, change, identity in (
        (still, noise, ("shimmer", 0, 0, 0)),
        (flat, lines.change, ("flat_pattern", *lines.identity[1:])),
    ):
        y = gaussian(source, draws)
        yield "nothing", "still or flat", watched(to_bytes(source), to_bytes(y)).result(), None
        found = watched(to_bytes(source), to_bytes(y + LEVELS * change)).result()
        yield identity[0], "Gaussian blur", found, identity
    trips = [x]
    for _ in range(5):
        trips.append(gaussian(trips[-1], draws))
    step = LEVELS / 5 * draws.choice(COLOURS) * draws.choice([-1, 1])
    yield "nothing", "five blurs", drift(to_bytes(x), [to_bytes(y) for y in trips[1:]]), None
    drifting = [to_bytes(y + number * step) for number, y in enumerate(trips[1:], 1)]
    yield "drift", "Gaussian blur", drift(to_bytes(x), drifting), ("drift", 0, 0, 0)


def clip_of(video: Path, size: tuple[int, int], *, start: int) -> Frames:
    """``FRAMES`` frames from ``start`` on, or the last ones, resized to cover ``size``."""
    frames = list(islice(iterate_video(video), start + FRAMES))[-FRAMES:]
    height, width = size
    return np.stack(
        [resize_to_cover(f, height=height, width=width)[:height, :width] for f in frames]
    )


def main(words: Sequence[str] | None = None) -> None:
    """Print the counts of outcomes by artefact, by degradation and by size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("videos", type=Path, nargs="*", metavar="VIDEO")
    parser.add_argument("--clips", type=int, default=24, help="clips to cut; default: 24")
    parser.add_argument("--sizes", nargs="+", default=["32x32", "64x64", "90x160"], metavar="HxW")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--wrong", action="store_true", help="print every wrong trial")
    parser.add_argument("--json", type=Path, help="write the counts to this file")
    arguments = parser.parse_args(words)
    videos = arguments.videos or [video.path() for video in sample_videos()]
    order = np.random.default_rng(arguments.seed).permutation(len(videos))
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    for number in range(arguments.clips):
        draws = np.random.default_rng([arguments.seed, number])
        size = arguments.sizes[number % len(arguments.sizes)]
        height, width = map(int, size.split("x"))
        video = videos[order[number % len(videos)]]
        clip = clip_of(video, (height, width), start=int(draws.integers(80)))
        for planted, base, result, identity in trials(clip, draws):
            verdict, what = outcome(result, identity), "planted" if identity else "clean"
            keys = [what, f"{what}, {size}", f"{what}, on {base}"]
            for key in keys + ([f"planted: {planted}"] if identity else []):
                counts[key][verdict] += 1
            if arguments.wrong and verdict != "right":
                said = " ".join(finding.sentence() for finding in result.findings)
                print(f"{number} {size} {verdict}: {planted} {identity or ''} on {base}: {said}")
    for key, count in sorted(counts.items()):
        wrong = ", ".join(f"{n} {verdict}" for verdict, n in count.items() if verdict != "right")
        print(f"{key:36} {count['right']:4} of {count.total():4} right  {wrong}".rstrip())
    if arguments.json:
        settings = {key: vars(arguments)[key] for key in ("clips", "sizes", "seed")}
        stored = settings | {"videos": len(videos), "counts": dict(sorted(counts.items()))}
        arguments.json.write_text(json.dumps(stored, indent=1) + "\n")


if __name__ == "__main__":
    main()
