"""The course of a shape in a clip, followed by its centre of gravity.

Clips of one bright shape over a dark ground (``pvvae data shapes``) are a place where motion can be
judged without a network: what was asked for is known, and so is how real shapes move. A
bouncing ball is compared with the nearest lawful path: the one that a real ball could have taken.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import SupportsFloat

import numpy as np
from numpy.typing import NDArray

from pvvae.metrics.intervals import mean_interval, median_interval
from pvvae.metrics.results import Value
from pvvae.toy.shapes import (
    BALL_RADIUS,
    BALL_SPEED,
    BOX,
    GROUND,
    SATURATION,
    SIDE,
    SPEED,
    WAYS,
    bounced,
    discs,
)

FAINT = 60.0
"""Levels by which the brightest spot must differ from the ground, all three colours together. Ours:
a shape that was drawn differs by 200 and more."""
STRAIGHT = 0.85
"""The least ratio of displacement to path length for a straight course. Ours: the shortest circular
course, of 2.7 radians, has 0.72."""
STILL = 0.05
"""The path length, relative to the frame's height, below which a shape counts as still: its centre
jitters a little. Ours: real ones go five times as far."""
PARTS = 5
"""The number of points in a trajectory, each the mean over a fifth of the frames. Ours: a clip has
as many frame groups, and the noise of single frames is averaged out."""

DARK, BRIGHT = 0.2, 0.8
"""A pixel's weight in the ball's mask rises from 0 to 1 as its brightest channel rises between
these values, so faint background noise does not shift the centre."""
ROUND, VISIBLE = 0.8, 0.4
"""A clip shows a ball if its mean roundness exceeds the first, and every frame's the second."""
BLURRED, SHARP = 0.83, 0.88
"""Below the first sharpness a ball counts as lost, and a good clip exceeds the second. Gaussian
blurs of 2, 1.5 and 1 pixels leave about 0.80, 0.87 and 0.93."""
LOST = 8.0
"""The least error in pixels where no ball is found. Guessing the middle errs by about as much."""
GOOD_PATH, LEAST_SPEED, CONSTANT = 1.0, 0.8, 0.8
"""A good clip's largest path error, its least speed, and its least constancy of colour and size."""
FASTEST, GRID = 3.0, 0.25
"""The search for physically valid paths: its top speed per axis, and its grid step in pixels."""
MEDIANS = ("path_error", "velocity_error")
"""Scores that are summarised by their median over clips. The others have their mean."""
OBSERVED = 5
"""The frames from which a ball is predicted: two groups at the paper's stride."""
PROTOCOL = (
    f"centre of mass against the nearest lawful path, in pixels of {BOX}x{BOX}; a lost ball errs "
    f"by at least {LOST:g}"
)


@dataclass(frozen=True)
class Course:
    """The trajectory of a shape, with positions as x + iy in pixels, y downwards."""

    places: NDArray[np.complex128]
    """(PARTS,) the shape's mean position in each consecutive part of the clip."""
    times: NDArray[np.float64]
    """(PARTS,) the mean frame index of each part."""
    height: int
    """The frame's height in pixels."""

    @property
    def velocities(self) -> NDArray[np.complex128]:
        """(PARTS - 1,) the velocities between consecutive positions, in pixels per frame."""
        found: NDArray[np.complex128] = np.diff(self.places) / np.diff(self.times)
        return found

    @property
    def way(self) -> str:
        """The motion class that the trajectory resembles: a direction, "round" or "still"."""
        moved, length = self.places[-1] - self.places[0], np.abs(np.diff(self.places)).sum()
        if length < STILL * self.height:
            return "still"
        if abs(moved) < STRAIGHT * length:
            return "round"
        return max(WAYS, key=lambda way: (moved * np.conj(WAYS[way])).real)

    @property
    def unsteadiness(self) -> float:
        """Standard deviation of its speed, relative to the mean; below 0.1 for real ones."""
        speeds = np.abs(self.velocities)
        return float(speeds.std() / max(speeds.mean(), np.finfo(float).tiny))

    def off(self, way: str) -> float | None:
        """The mean angle in degrees between the motion and ``way``; None for circular motion."""
        if way not in WAYS:
            return None
        return float(np.degrees(np.abs(np.angle(self.velocities * np.conj(WAYS[way])))).mean())

    def speed_error(self, way: str) -> float | None:
        """How far its speed is outside that of real shapes, as a share of their mean speed.

        It is averaged over time. None for circular motion, whose chords are shorter than its arcs.
        """
        if way not in WAYS:
            return None
        speeds = np.abs(self.velocities) * SIDE / self.height
        return float(np.abs(speeds - speeds.clip(*SPEED)).mean() / np.mean(SPEED))


def centres_of(clip: NDArray[np.uint8]) -> NDArray[np.complex128]:
    """The shape's centres (T,) in frames (T, H, W, 3); the middle of a frame without one."""
    apart = _contrast(clip)
    mass = np.where(apart > apart.max(axis=(1, 2), keepdims=True) / 2, apart, 0.0)
    return _centres(mass)


def _centres(mass: NDArray[np.floating]) -> NDArray[np.complex128]:
    """The centres of gravity (T,) of masses (T, H, W); the middle of a frame without any."""
    mass = np.where(mass.any(axis=(1, 2), keepdims=True), mass, 1.0)
    rows, columns = np.indices(mass.shape[1:])
    return np.asarray(((columns + 1j * rows) * mass).sum((1, 2)) / mass.sum((1, 2)))


def _contrast(clip: NDArray[np.uint8]) -> NDArray[np.float64]:
    return np.asarray(np.abs(clip.astype(np.float64) - GROUND).sum(-1))


def course_of(clip: NDArray[np.uint8]) -> Course | None:
    """Follow the shape of a clip (T, H, W, 3); None if in some frame nothing stands out."""
    if np.quantile(_contrast(clip), 0.99, axis=(1, 2)).min() < FAINT:
        return None
    centre = centres_of(clip)
    parts = np.array_split(np.arange(len(clip)), PARTS)
    places = np.array([centre[part].mean() for part in parts])
    return Course(places, np.array([part.mean() for part in parts]), clip.shape[1])


@dataclass(frozen=True, kw_only=True)
class BallTrack:
    """Per-frame measurements of a ball. Lengths are in pixels of a frame of ``BOX`` pixels."""

    centres: NDArray[np.complex128]
    radii: NDArray[np.float64]
    radius: float
    """The radius of a real ball that is nearest to the median of ``radii``."""
    colours: NDArray[np.float64]
    """(T, 3) the ball's RGB colour in each frame, in [0, 1]."""
    roundness: NDArray[np.float64]
    """The overlap (IoU) with a disc of that radius."""
    sharpness: float
    """The sharpness of the ball's edge, from 0 to 1 (as sharp as a real ball)."""

    @property
    def shows_ball(self) -> bool:
        """Whether there is one sharp, round ball throughout."""
        is_round = self.roundness.mean() > ROUND and self.roundness.min() > VISIBLE
        return bool(is_round and self.sharpness > BLURRED)

    def nearest_path(self) -> tuple[NDArray[np.complex128], float]:
        """The nearest physically valid path (T,), and the best-fitting unconstrained speed.

        Only the speeds of real balls are valid, so a frozen ball is far from every such path.
        """
        times = np.arange(len(self.centres)) - (len(self.centres) - 1) / 2
        speeds = np.linspace(0, FASTEST, 2 + int(FASTEST * times[-1] / GRID))
        # The phases cover the way there and back, so the speeds need no sign.
        phases = np.arange(0, 2 * (BOX - 2 * self.radius), GRID)
        paths = bounced(phases[:, None] + speeds[:, None, None] * times, self.radius)
        axes = np.stack([self.centres.real, self.centres.imag], axis=1)
        # These squared distances (speed, phase, axis) lack a constant, which moves no minimum.
        errors = np.einsum("spt,spt->sp", paths, paths)[..., None] - 2 * paths @ axes
        phase, least = errors.argmin(axis=1), errors.min(axis=1)
        total, speed = least[:, :1] + least[:, 1], np.hypot(speeds[:, None], speeds)
        lawful = np.where(speed == speed.clip(*BALL_SPEED), total, np.inf)
        x, y = np.unravel_index(lawful.argmin(), lawful.shape)
        path = paths[x, phase[x, 0]] + 1j * paths[y, phase[y, 1]]
        return path, float(speed.flat[total.argmin()])


def track_ball(clip: NDArray[np.uint8]) -> BallTrack:
    """Follow the ball of a clip (T, H, W, 3).

    Raises:
        ValueError: unless it has two or more square frames of uint8.
    """
    is_square = clip.ndim == 4 and clip.shape[1:] == (clip.shape[1], clip.shape[1], 3)
    if clip.dtype != np.uint8 or not is_square or len(clip) < 2:
        raise ValueError(
            "clip: must be uint8 (T, H, W, 3), with two or more square frames; got "
            f"{clip.dtype} {clip.shape}"
        )
    side, pixels = clip.shape[1], clip.astype(np.float32) / 255
    brightness = np.maximum(np.maximum(pixels[..., 0], pixels[..., 1]), pixels[..., 2])
    mass = _ball_mass(brightness)
    centres = (_centres(mass) + 0.5 + 0.5j) * BOX / side
    radii = np.sqrt(mass.sum((1, 2), dtype=np.float64) / np.pi) * BOX / side
    radius = float(np.median(radii).clip(*BALL_RADIUS))
    disc = _ball_mass(discs(centres, radius, side=side))
    core = discs(centres, radius / 2, side=side)  # the soft edge is darker than the ball
    colours = np.einsum("thw,thwc->tc", core, pixels) / core.sum((1, 2))[:, None]
    found, ideal = mass > 0.5, disc > 0.5
    roundness = (found & ideal).sum((1, 2)) / (found | ideal).sum((1, 2))
    own, best = (float(np.square(one).sum() / np.maximum(one.sum(), 1e-9)) for one in (mass, disc))
    # The same soft edge is a larger part of a smaller ball.
    softness = (1 - own / best) * radius / float(np.mean(BALL_RADIUS))
    return BallTrack(
        centres=centres,
        radii=radii,
        radius=radius,
        colours=colours,
        roundness=roundness,
        sharpness=min(max(1 - softness, 0.0), 1.0) if own else 0.0,
    )


def _ball_mass(brightness: NDArray[np.float32]) -> NDArray[np.float32]:
    return ((brightness - DARK) / (BRIGHT - DARK)).clip(0, 1)


def ball_scores(clip: NDArray[np.uint8]) -> dict[str, float]:
    """The exact scores of a clip (T, H, W, 3), as docs/balls.md defines them."""
    track = track_ball(clip)
    path, speed = track.nearest_path()
    offsets = track.centres - path
    path_error, velocity_error = _rms(offsets), _rms(np.diff(offsets))
    if track.shows_ball:
        colour = max(1 - float(np.ptp(track.colours, axis=0).max()) / SATURATION, 0.0)
        size = float(track.radii.min() / track.radii.max())
    else:  # the centre of a smear, or of two balls, may well move lawfully
        path_error, velocity_error = max(path_error, LOST), max(velocity_error, LOST)
        colour = size = 0.0
    # In a short clip, even a frozen ball is near a lawful path.
    moves_well = speed > LEAST_SPEED and path_error < GOOD_PATH
    looks_good = min(colour, size) > CONSTANT and track.sharpness > SHARP
    # Blur rounds any outline, which must not earn a good score.
    discount = 1.0 if track.sharpness > BLURRED else track.sharpness
    return {
        "path_error": path_error,
        "velocity_error": velocity_error,
        "roundness": float(track.roundness.mean()) * discount,
        "ball_sharpness": track.sharpness,
        "colour_constancy": colour,
        "size_constancy": size,
        "ball_speed": speed,
        "good_clips": float(moves_well and looks_good),
    }


def position_error(predicted: NDArray[np.uint8], clip: NDArray[np.uint8], *, seen: int) -> float:
    """The mean distance of a predicted ball from the true one, after the first ``seen`` frames."""
    track = track_ball(predicted)
    distances = np.abs(track.centres - track_ball(clip).centres)
    return float(np.where(track.roundness > VISIBLE, distances, distances.clip(LOST))[seen:].mean())


def summarise_scores(
    rows: Sequence[Mapping[str, SupportsFloat]], *, prefix: str = "", seed: int = 0
) -> dict[str, Value]:
    """Each score over the clips of ``rows``, with its interval, under its name after ``prefix``."""
    found = {}
    for name in rows[0] if rows else ():
        values = np.array([float(row[name]) for row in rows])
        found[prefix + name] = (
            Value(value=float(np.median(values)), interval=median_interval(values))
            if name in MEDIANS
            else Value(value=float(values.mean()), interval=mean_interval(values, seed=seed))
        )
    return found


def _rms(offsets: NDArray[np.complex128]) -> float:
    return float(np.sqrt(np.mean(np.abs(offsets) ** 2)))
