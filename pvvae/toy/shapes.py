"""Clips that a small Latte can learn in an hour: one bright shape moves over a dark ground.

There are two worlds. In the first, a clip's class is the way its shape goes, so that anyone can see
whether a sample does what was asked for. In the second, a ball bounces off the edges of the frame.
"""

import colorsys
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from arch.ranges import Count, Length, Pixels, Seed
from pvvae.user_values import check_frames, whole_number

SIDE, FRAMES = 64, 17
"""The frame side to which the lengths below refer, and the frames per clip."""
WAYS = {"down": 1j, "left": -1, "right": 1, "up": -1j}
"""Directions on the screen as x + iy, y downwards; ``round`` goes in a circle."""
CLASSES = (*WAYS, "round")
GROUND = (30, 33, 40)
COLOURS = ((241, 196, 15), (39, 174, 96), (214, 48, 49), (80, 150, 240), (236, 240, 241))
"""The shapes' colours. Ours: they are easy to tell apart."""
CORNERS = (3, 4, 0)
"""The number of corners of each shape: a triangle, a square and a disc."""
RADIUS = (9.0, 13.0)
"""The range of a shape's outer radius in pixels. It spans at least two 8-pixel latent cells."""
SPEED = (1.2, 2.0)
"""The range of speeds in pixels per frame: a shape moves 19 to 32 of the 64 pixels in a clip."""
ORBIT = (9.0, 14.0)
"""Radius in pixels of a circular path, which takes 17 to 28 frames in the mean."""

BALLS = "toy:balls"
"""The value of ``videos=`` that names the bouncing balls."""
BOX = 32
"""Side of the balls' frame in pixels. At any other resolution, lengths keep this unit."""
BALL_RADIUS = (4.0, 6.0)
BALL_SPEED = (1.0, 2.5)
"""The range of ball speeds in pixels per frame. Nearly every 17-frame clip then has a bounce."""
SATURATION = 0.8
"""The saturation of every ball. Its brightest channel is always 1."""


def draw(
    way: str,
    rng: np.random.Generator,
    side: int = SIDE,
    *,
    corners: int | None = None,
    radii: tuple[float, float] = RADIUS,
    speeds: tuple[float, float] = SPEED,
) -> NDArray[np.uint8]:
    """Render a clip (17, side, side, 3) of a random shape that moves along ``way``, in frame.

    ``corners``, one of ``CORNERS``, chooses the shape; ``radii`` and ``speeds`` are ranges.
    """
    radius, speed = rng.uniform(*radii), rng.uniform(*speeds)
    drawn, colour = CORNERS[rng.integers(len(CORNERS))], COLOURS[rng.integers(len(COLOURS))]
    corners = drawn if corners is None else corners
    path = _path(way, speed, rng)
    room = SIDE / 2 - radius
    low = complex((-room - path.real.min()), (-room - path.imag.min()))
    high = complex((room - path.real.max()), (room - path.imag.max()))
    start = complex(rng.uniform(low.real, high.real), rng.uniform(low.imag, high.imag))
    covered = np.stack([cover(at, radius, corners, side) for at in path + start])[..., None]
    frames = np.asarray(GROUND) + covered * (np.asarray(colour) - np.asarray(GROUND))
    return np.asarray(np.rint(frames), np.uint8)


def _path(way: str, speed: float, rng: np.random.Generator) -> NDArray[np.complex128]:
    """The centres (17,) of a shape that goes this way, up to an offset."""
    time = np.arange(FRAMES)
    if way in WAYS:
        return np.asarray(WAYS[way] * speed * time, np.complex128)
    orbit = rng.uniform(*ORBIT)
    angle = 2 * np.pi * rng.random() + 2 * speed / orbit * time
    return np.asarray(orbit * np.exp(1j * angle), np.complex128)


def cover(at: complex, radius: float, corners: int, side: int) -> NDArray[np.float64]:
    """A shape's coverage mask (side, side) in [0, 1], antialiased over one pixel."""
    pixel = SIDE / side
    axis = (np.arange(side) + 0.5) * pixel - SIDE / 2
    points = axis + 1j * axis[:, None] - at
    if not corners:
        beyond = np.abs(points) - radius * 0.85
    else:
        normals = np.exp(2j * np.pi * (np.arange(corners) + 0.5) / corners - 0.5j * np.pi)
        inner = radius * np.cos(np.pi / corners)
        beyond = np.max([(points * np.conj(n)).real for n in normals], axis=0) - inner
    inside: NDArray[np.float64] = (0.5 - beyond / pixel).clip(0, 1)
    return inside


@dataclass(frozen=True)
class Ball:
    """A ball over black, which keeps its speed and bounces off the walls.

    Places are x + iy from the top left corner, in a frame of ``BOX`` pixels.
    """

    start: complex
    velocity: complex
    radius: float
    hue: float

    @classmethod
    def from_uniform(cls, numbers: NDArray[np.float64]) -> Ball:
        """Build a ball from six numbers in [0, 1]. Uniform ones give the data's distribution."""
        size, x, y, pace, turn, hue = numbers.tolist()
        radius = BALL_RADIUS[0] + size * (BALL_RADIUS[1] - BALL_RADIUS[0])
        speed = BALL_SPEED[0] + pace * (BALL_SPEED[1] - BALL_SPEED[0])
        start = radius * (1 + 1j) + complex(x, y) * (BOX - 2 * radius)
        return cls(start, complex(speed * np.exp(2j * np.pi * turn)), radius, hue)

    def path(self, times: NDArray[np.int64]) -> NDArray[np.complex128]:
        """The ball's centres (T,) at the frame indices ``times``."""
        free = np.asarray(self.start + self.velocity * times, np.complex128)
        x, y = bounced(free.real, self.radius), bounced(free.imag, self.radius)
        return np.asarray(x + 1j * y, np.complex128)

    def draw(self, times: NDArray[np.int64], *, side: int = BOX) -> NDArray[np.uint8]:
        """Render the frames (T, side, side, 3) at the frame indices ``times``."""
        covered = discs(self.path(times), self.radius, side=side)
        frames = np.empty((*covered.shape, 3), np.uint8)
        for channel, level in enumerate(colorsys.hsv_to_rgb(self.hue, SATURATION, 255.0)):
            frames[..., channel] = covered * level + 0.5
        return frames


def ball_clips(
    num: int, *, seed: int = 0, frames: int = FRAMES, side: int = BOX
) -> NDArray[np.uint8]:
    """Clips (num, frames, side, side, 3) of bouncing balls, which are in no stored data set."""
    num, seed = whole_number("num", num, Count), whole_number("seed", seed, Seed)
    frames, side = whole_number("frames", frames, Length), whole_number("side", side, Pixels)
    check_frames(num * frames, side, side, where="ball_clips")
    drawn = np.random.default_rng(seed).random((num, 6))
    return np.stack([Ball.from_uniform(one).draw(np.arange(frames), side=side) for one in drawn])


def bounced(free: NDArray[np.float64], radius: float) -> NDArray[np.float64]:
    """The coordinates of a ball's centre, given those that it would have without walls."""
    room = BOX - 2 * radius
    laps = (free - radius) / (2 * room)
    return np.asarray(radius + 2 * room * np.abs(laps - np.rint(laps)))


def discs(centres: NDArray[np.complex128], radius: float, *, side: int) -> NDArray[np.float32]:
    """How much of each pixel (T, side, side) a ball covers. Its edge is one pixel soft."""
    scale, axis = side / BOX, np.arange(side) + 0.5
    across, down = (
        np.square(axis - scale * part[:, None], dtype=np.float32)
        for part in (centres.real, centres.imag)
    )
    distance = np.sqrt(across[:, None] + down[:, :, None])
    return np.asarray((np.float32(scale * radius + 0.5) - distance).clip(0, 1))
