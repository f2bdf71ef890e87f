"""Ground truth of a synthetic scene: flow, occlusion, tracks, and a constant-velocity future."""

import io
from dataclasses import dataclass
from typing import cast

import numpy as np
from numpy.typing import NDArray
from scipy.ndimage import distance_transform_edt

from pvvae import seeding
from pvvae.data.video.video import Frames
from pvvae.lab.scenes.scene import Coordinates, Scene, plane

NUM_TRACKS = 256
"""Points followed; as many as TAP-Vid's queries in a video (Doersch et al. 2022, appendix)."""


@dataclass(frozen=True)
class Truth:
    """A scene's exact motion, in pixels: x to the right, y down, integers at pixel centres."""

    flow: NDArray[np.float32]
    """(T - 1, H, W, 2) displacement in x and y of each pixel's content to the next frame."""
    occluded: NDArray[np.bool_]
    """(T - 1, H, W) whether each pixel's content is hidden or out of view in the next frame."""
    owner: NDArray[np.uint8]
    """(T, H, W) the layer at each pixel: 0 is the background, then sprites from back to front."""
    tracks: NDArray[np.float32]
    """(T, N, 2) where points of the first frame are."""
    visible: NDArray[np.bool_]
    """(T, N) whether each tracked point is visible."""

    def to_bytes(self) -> bytes:
        """Bytes of a ``.npz`` whose arrays have the names of these fields."""
        file = io.BytesIO()
        np.savez(file, **vars(self))
        return file.getvalue()


def truth_of(scene: Scene, *, seed: int, index: int, num_tracks: int = NUM_TRACKS) -> Truth:
    """A scene's whole ground truth; ``seed`` and ``index`` draw the tracked points."""
    frames, grid = scene.settings.frames, scene.grid
    owner = np.stack([foremost(scene, grid, t) for t in range(frames)])
    flow = np.empty((frames - 1, *grid.shape, 2), np.float32)
    occluded = np.empty((frames - 1, *grid.shape), np.bool_)
    for t in range(frames - 1):
        moved = _moved(scene, grid, owner[t], t, t + 1)
        flow[t] = _pairs((moved - grid) * scene.settings.short_side)
        occluded[t] = ~_seen(scene, moved, owner[t], t + 1)
    start = _queries(scene, seed=seed, index=index, count=num_tracks)
    mine = foremost(scene, start, 0)
    paths = np.stack([_moved(scene, start, mine, 0, t) for t in range(frames)])
    return Truth(
        flow=flow,
        occluded=occluded,
        owner=owner,
        tracks=_pairs(pixels(scene, paths)).astype(np.float32),
        visible=np.stack([_seen(scene, path, mine, t) for t, path in enumerate(paths)]),
    )


def flow_of(scene: Scene) -> NDArray[np.float32]:
    """Flow (T - 1, H, W, 2) alone, as ``Truth`` has it."""
    grid, frames = scene.grid, range(scene.settings.frames - 1)
    flow = np.empty((len(frames), *grid.shape, 2), np.float32)
    for t in frames:
        moved = _moved(scene, grid, foremost(scene, grid, t), t, t + 1)
        flow[t] = _pairs((moved - grid) * scene.settings.short_side)
    return flow


def foremost(scene: Scene, points: Coordinates, t: int) -> NDArray[np.uint8]:
    """Number of the layer that is seen at each of ``points`` in frame ``t``."""
    owner = np.zeros(points.shape, np.uint8)
    for number, sprite in enumerate(scene.layers[1:], start=1):
        owner[sprite.covers(points, t)] = number
    return owner


def pixels(scene: Scene, points: Coordinates) -> Coordinates:
    """Points of the screen in pixels, as x + iy."""
    s = scene.settings
    return points * s.short_side + complex(s.width - 1, s.height - 1) / 2


def _moved(
    scene: Scene, points: Coordinates, owner: NDArray[np.uint8], t: int, later: int
) -> Coordinates:
    moved = np.empty_like(points)
    for number, layer in enumerate(scene.layers):
        mine = owner == number
        moved[mine] = layer.move(points[mine], t, later)
    return moved


def _seen(scene: Scene, points: Coordinates, owner: NDArray[np.uint8], t: int) -> NDArray[np.bool_]:
    """Whether the points of these layers are in the frame and before all others."""
    s = scene.settings
    inside: NDArray[np.bool_] = np.abs(points.real) * 2 * s.short_side <= s.width
    inside &= np.abs(points.imag) * 2 * s.short_side <= s.height
    inside &= foremost(scene, points, t) == owner
    return inside


def _queries(scene: Scene, *, seed: int, index: int, count: int) -> Coordinates:
    """(count,) points anywhere in the frame."""
    s = scene.settings
    places = seeding.numpy_generator(seed, "scene", index, "tracks").random((count, 2)) - 0.5
    return plane(places[:, 0] * s.width, places[:, 1] * s.height) / s.short_side


def _pairs(points: Coordinates) -> NDArray[np.float64]:
    return np.stack([points.real, points.imag], axis=-1)


MOVES = 0.5
"""The least speed, in pixels per frame, that counts as moving. Ours: a slide is 1 to 3 of 64, and
a drift of less than half a pixel is nearly still."""
FILLED = 0.3
"""The splatted weight below which a pixel is filled from its neighbours. Ours: the largest zoom,
1.35, leaves more than half."""


def past_flow(scene: Scene, t: int) -> NDArray[np.float64]:
    """The displacement (H, W, 2) of each pixel's content in frame ``t`` since the frame before.

    It is exact and uses only the past, so it gives a prediction baseline without estimation error.
    """
    grid = scene.grid
    before = _moved(scene, grid, foremost(scene, grid, t), t, t - 1)
    return _pairs(grid - before) * scene.settings.short_side


def moving(scene: Scene) -> NDArray[np.bool_]:
    """The mask (T, H, W) of pixels that moved since the previous frame; all False in frame 0."""
    frames = range(1, scene.settings.frames)
    fast = [np.hypot(*np.moveaxis(past_flow(scene, t), -1, 0)) >= MOVES for t in frames]
    return np.stack([np.zeros(scene.grid.shape, np.bool_), *fast])


def extrapolated(clip: Frames, scene: Scene, *, observed: int) -> Frames:
    """Continue the first ``observed`` frames of a clip (T, H, W, 3) at constant velocity.

    Layers keep their last observed velocity and their depth order. Any area that comes to
    light is filled with the background nearest to it. Two frames at least must be observed.
    """
    t = observed - 1
    velocity, owner = past_flow(scene, t), foremost(scene, scene.grid, t)
    later = [moved_on(clip[t], velocity * (k + 1), owner) for k in range(len(clip) - observed)]
    return np.concatenate([clip[:observed], *(frame[None] for frame in later)])


def moved_on(frame: Frames, shift: NDArray[np.float64], owner: NDArray[np.uint8]) -> Frames:
    """Warp a frame (H, W, 3) forwards by ``shift`` (H, W, 2), layer by layer."""
    canvas, known = _splatted(frame, shift, owner == 0)
    _, nearest = distance_transform_edt(known < FILLED, return_indices=True)
    canvas = canvas[tuple(nearest)]
    for number in range(1, int(owner.max()) + 1):
        colour, weight = _splatted(frame, shift, owner == number)
        canvas += weight.clip(0, 1)[..., None] * (colour - canvas)
    return cast(Frames, np.rint(canvas).clip(0, 255).astype(np.uint8))


def _splatted(
    frame: Frames, shift: NDArray[np.float64], chosen: NDArray[np.bool_]
) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Splat the chosen pixels bilinearly to their shifted positions.

    Returns:
        Colours (H, W, 3), 0 where none came, and how much came (H, W): 1 where nothing is enlarged.
    """
    rows, columns = np.nonzero(chosen)
    x, y = columns + shift[chosen, 0], rows + shift[chosen, 1]
    height, width = chosen.shape
    sums, weights = np.zeros((height, width, 3)), np.zeros((height, width))
    left, top = np.floor(x).astype(int), np.floor(y).astype(int)
    for down, right in ((0, 0), (0, 1), (1, 0), (1, 1)):
        row, column = top + down, left + right
        share = (1 - np.abs(y - row)) * (1 - np.abs(x - column))
        inside = (row >= 0) & (row < height) & (column >= 0) & (column < width)
        at = row[inside], column[inside]
        np.add.at(weights, at, share[inside])
        np.add.at(sums, at, share[inside, None] * frame[chosen][inside])
    return sums / np.maximum(weights, 1e-9)[..., None], weights
