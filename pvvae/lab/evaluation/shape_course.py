"""The course of a shape in a clip, followed by its centre of gravity.

Clips of one bright shape over a dark ground (``pvvae data shapes``) are a place where motion can be
judged without a network: what was asked for is known, and so is how real shapes move.
"""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from pvvae.lab.scenes.moving_shapes import GROUND, SIDE, SPEED, WAYS

FAINT = 60.0
"""Levels by which the brightest spot must differ from the ground, all three colours together. Ours:
a shape that was drawn differs by 200 and more."""
STRAIGHT = 0.85
"""Least length of a straight line from the first place to the last, relative to the way between
them. Ours: a round way of 2.7 radians, the least there is, has 0.72."""
STILL = 0.05
"""Way below which a shape stands still, relative to the frame's height: its centre trembles a
little. Ours: real ones go five times as far."""
PARTS = 5
"""Places along a course, each the mean of a fifth of the frames. Ours: as many as a clip has groups
of frames, and noise of single frames is averaged out."""


@dataclass(frozen=True)
class Course:
    """Where a shape was, as x + iy in pixels, y downwards."""

    places: NDArray[np.complex128]
    """(PARTS,), one after the other."""
    times: NDArray[np.float64]
    """(PARTS,), in frames."""
    height: int
    """Pixels of a frame."""

    @property
    def velocities(self) -> NDArray[np.complex128]:
        """(PARTS - 1,), pixels a frame."""
        found: NDArray[np.complex128] = np.diff(self.places) / np.diff(self.times)
        return found

    @property
    def way(self) -> str:
        """The class of clips that it looks like, or "still"."""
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
        """Mean angle in degrees between its direction and that asked for; None of a round way."""
        if way not in WAYS:
            return None
        return float(np.degrees(np.abs(np.angle(self.velocities * np.conj(WAYS[way])))).mean())

    def speed_error(self, way: str) -> float | None:
        """How far its speed is outside that of real shapes, as a share of their mean speed.

        The mean along the course; None of a round way, whose chords are shorter than its arcs.
        """
        if way not in WAYS:
            return None
        speeds = np.abs(self.velocities) * SIDE / self.height
        return float(np.abs(speeds - speeds.clip(*SPEED)).mean() / np.mean(SPEED))


def centres_of(clip: NDArray[np.uint8]) -> NDArray[np.complex128]:
    """(T,) centre of gravity of what stands out in frames (T, H, W, 3); the middle of bare ones."""
    apart = _contrast(clip)
    mass = np.where(apart > apart.max(axis=(1, 2), keepdims=True) / 2, apart, 0.0)
    mass[~mass.any(axis=(1, 2))] = 1.0
    rows, columns = np.indices(clip.shape[1:3])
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
