"""Clips that a small Latte can learn in an hour: one bright shape moves over a dark ground.

A clip's class is the way it goes, so that anyone can see whether a sample does what was asked for.
"""

import io
import json
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.data.shards import tars
from pvvae.errors import ConfigError
from pvvae.files import write_json

MADE = "shapes.json"
"""Beside the shards: numbers that all clips follow from."""
SIDE, FRAMES = 64, 17
"""Pixels of a frame that all lengths below are of; a frame of another side shows the same."""
WAYS = {"down": 1j, "left": -1, "right": 1, "up": -1j}
"""Directions on the screen as x + iy, y downwards; ``round`` goes in a circle."""
CLASSES = (*WAYS, "round")
GROUND = (30, 33, 40)
COLOURS = ((241, 196, 15), (39, 174, 96), (214, 48, 49), (80, 150, 240), (236, 240, 241))
"""Ours, to be told apart."""
CORNERS = (3, 4, 0)
"""A triangle, a square, a disc."""
RADIUS = (9.0, 13.0)
"""Pixels, of the circle around a shape: at least two of the VAEs' cells of 8 pixels across."""
SPEED = (1.2, 2.0)
"""Pixels a frame: 19 to 32 in a clip, whose frame is 64 wide."""
ORBIT = (9.0, 14.0)
"""Radius in pixels of a circular path, which takes 17 to 28 frames in the mean."""


def write_shapes(out: Path, *, clips: int, seed: int, shards: int, side: int = SIDE) -> None:
    """Clips (17, side, side, 3) with labels, as WebDataset tars; killed, the same call goes on.

    Raises:
        ConfigError: if ``out`` holds something else, or cannot be written.
    """
    made, path = {"clips": clips, "seed": seed, "shards": shards}, out / MADE
    if side != SIDE:  # folders that were begun before there were others do not name it
        made["side"] = side
    there = formats.check(read_object(path), path) if path.is_file() else None
    if there != made and tars.shard_files(out):
        raise ConfigError(
            f"{out}: holds other clips ({there or 'of another command'}); choose another folder or "
            "delete this one"
        )
    if there != made:
        write_json(path, made | formats.stamp())
    for shard in range(shards):
        path, part = out / f"{shard:05d}.tar", range(shard, clips, shards)
        if not path.exists():
            tars.write_tar(path, ((f"{i:06d}", _sample(seed, i, side)) for i in part))


def _sample(seed: int, index: int, side: int) -> dict[str, bytes]:
    way = CLASSES[index % len(CLASSES)]
    file = io.BytesIO()
    np.save(file, draw(way, np.random.default_rng([seed, index]), side), allow_pickle=False)
    return {"npy": file.getvalue(), "json": json.dumps({"label": way}).encode()}


def draw(
    way: str,
    rng: np.random.Generator,
    side: int = SIDE,
    *,
    corners: int | None = None,
    radii: tuple[float, float] = RADIUS,
    speeds: tuple[float, float] = SPEED,
) -> NDArray[np.uint8]:
    """A clip (17, side, side, 3) of a random shape that goes this way and stays in the frame.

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
    """(17,) places, anywhere."""
    time = np.arange(FRAMES)
    if way in WAYS:
        return np.asarray(WAYS[way] * speed * time, np.complex128)
    orbit = rng.uniform(*ORBIT)
    angle = 2 * np.pi * rng.random() + 2 * speed / orbit * time
    return np.asarray(orbit * np.exp(1j * angle), np.complex128)


def cover(at: complex, radius: float, corners: int, side: int) -> NDArray[np.float64]:
    """(side, side) how much of each pixel the shape covers, its edge one pixel soft."""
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
