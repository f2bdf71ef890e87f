"""A random synthetic scene: background and sprites, with the motion of each.

Points are complex numbers, x + iy in units of the frame's shorter side, the origin in its middle.
So turning and scaling is one multiplication, and its inverse a division.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from arch.ranges import Extra, Length, Range, Share
from pvvae import seeding
from pvvae.config import check_ranges
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.lab.scenes.pictures import Pictures

# --- Settings

Side = Annotated[int, Range(16, 65_536)]
"""A frame's height or width. Ours: below 16 pixels, a sprite is only a 3-pixel spot."""
KINDS = ("slide", "accelerate", "rotate", "pan", "zoom")
"""The motion types, which are also the scenes' classes. The last two move the camera."""


@dataclass(frozen=True, kw_only=True)
class SceneSettings:
    """Settings that all scenes of a set share."""

    height: Side = 64
    """Frame height in pixels."""
    width: Side = 64
    """Frame width in pixels. Lengths are relative to the shorter side: a scene is the same at any
    size."""
    frames: Length = 33
    """Frames per scene; a longer scene begins with the same frames."""
    speed: Annotated[float, Range(0.0, 1_000.0)] = 1.0
    """Factor on all motion. At 1 a thing crosses 1.5 to 4.5 percent of the shorter side in a frame:
    1 to 3 pixels of 64."""
    predictability: Share = 1.0
    """Probability that an object keeps its motion from one group of frames to the next. At 1 the
    future follows from the past; at 0 every group has another direction."""
    sprites: Extra = 3
    """Number of moving foreground objects; each is drawn in front of those with lower numbers."""
    texel: Annotated[float, Range(1.0, 10_000.0)] = 1.5
    """Width of one texture element in pixels, at a zoom of 1; larger values give smoother textures.
    Finer ones than 1.5 would glitter: bilinear sampling blurs what lies between two, so no frame
    would be the one before it, moved."""
    kinds: tuple[str, ...] = KINDS
    """Motion types, which successive scenes cycle through."""

    def __post_init__(self) -> None:
        check_ranges(self)
        if not self.kinds or not set(self.kinds) <= set(KINDS):
            raise ConfigError(
                f"kinds: must be some of {', '.join(KINDS)}, got {', '.join(self.kinds)}"
            )

    @property
    def short_side(self) -> int:
        """The frame's shorter side in pixels, which is a scene's unit of length."""
        return min(self.height, self.width)


# --- Layers and their motion

GROUP = 4
"""Frames after which a course may change: the stride in time of the paper's VAEs (section 3.1)."""
PERIOD = 32
"""The period, in frames, of accelerating and braking. Ours: about two clips of 17."""
SURGE = 0.8
"""The relative amplitude of that change of speed. Ours: below 1, so that nothing stops."""

Values = NDArray[np.float64]
Path = NDArray[np.complex128]
"""Positions x + iy, one a frame."""


def course(*parts: int | str, intervals: int, predictability: float) -> Values:
    """A random direction for each of ``intervals`` frame steps, as a fraction of a turn.

    At each group's first frame the old one stays, with probability ``predictability``.

    Args:
        parts: the seed and the names that key the random generator.
    """
    legs = max(-(-intervals // GROUP), 1)
    draws = seeding.numpy_generator(*parts).random((legs, 2))  # a row after the other
    fresh = draws[:, 0] >= predictability
    fresh[0] = True
    last = np.maximum.accumulate(np.where(fresh, np.arange(legs), 0))
    return np.repeat(draws[last, 1], GROUP)[:intervals]


def heading(turns: Values) -> Path:
    """Convert angles, given as fractions of a turn, to unit complex numbers."""
    there: Path = np.exp(2j * np.pi * turns)
    return there


def plane(x: Values, y: Values) -> Path:
    """x + iy."""
    return np.asarray(x + 1j * y, np.complex128)


def sense(course: Values) -> Values:
    """Reduce each direction to a sign, -1 or 1."""
    return np.where(course < 0.5, -1.0, 1.0)


def surging(phase: float, *, frames: int) -> Values:
    """A warped time axis (frames,) that speeds up and slows down, averaging 1 per frame."""
    t = np.arange(frames)
    swing = SURGE * PERIOD / (2 * np.pi)
    time: Values = t - swing * (np.cos(2 * np.pi * t / PERIOD + phase) - np.cos(phase))
    return time


def sum_up[NumberT: (np.float64, np.complex128)](steps: NDArray[NumberT]) -> NDArray[NumberT]:
    """The cumulative sum (frames,) of the steps between frames, starting at 0."""
    return np.concatenate([np.zeros(1, steps.dtype), np.cumsum(steps)])


def reflected(path: Path, *, half: float) -> Path:
    """The path, bouncing off walls at ``half`` from the centre in x and in y."""
    x, y = (half - np.abs((part + half) % (4 * half) - 2 * half) for part in (path.real, path.imag))
    return plane(x, y)


Coordinates = NDArray[np.complex128]


@dataclass(frozen=True)
class Layer:
    """A picture and its motion. A point p of the picture is on the screen at shift + turn * p."""

    texels: NDArray[np.float32]
    """(n, n, 4): red, green, blue from 0 to 255; opacity from 0 to 1."""
    pitch: float
    """Length of a texel."""
    shift: Coordinates
    """The position (T,) of the layer's centre in each frame."""
    turn: Coordinates
    """The layer's rotation and scale (T,) in each frame, as complex factors."""
    endless: bool = False
    """Whether the texture is mirrored beyond its edges; otherwise it is transparent there."""

    def on_picture(self, points: Coordinates, t: int) -> Coordinates:
        """Map screen coordinates in frame ``t`` to the coordinates of the layer's picture."""
        there: Coordinates = (points - self.shift[t]) / self.turn[t]
        return there

    def on_screen(self, points: Coordinates, t: int) -> Coordinates:
        """The inverse of :meth:`on_picture`."""
        there: Coordinates = self.shift[t] + self.turn[t] * points
        return there

    def move(self, points: Coordinates, t: int, later: int) -> Coordinates:
        """The positions in frame ``later`` of the layer's ``points`` of frame ``t``."""
        return self.on_screen(self.on_picture(points, t), later)

    def colour(self, points: Coordinates, t: int) -> NDArray[np.float32]:
        """The RGBA colours (..., 4) at screen ``points`` in frame ``t``, sampled bilinearly."""
        return self._between(self.texels, points, t)

    def covers(self, points: Coordinates, t: int) -> NDArray[np.bool_]:
        """Whether the layer is at least half opaque at each of ``points``."""
        if self.endless:
            return np.ones(points.shape, np.bool_)
        return self._between(self.texels[..., 3:], points, t)[..., 0] >= 0.5

    def reach(self, t: int) -> float:
        """The radius of the layer's bounding circle in frame ``t``."""
        return len(self.texels) / 2**0.5 * self.pitch * abs(complex(self.turn[t]))

    def _between(
        self, texels: NDArray[np.float32], points: Coordinates, t: int
    ) -> NDArray[np.float32]:
        p = self.on_picture(points, t) / self.pitch
        side = len(texels)
        x0, x = self._split(p.real + (side - 1) / 2, side)
        y0, y = self._split(p.imag + (side - 1) / 2, side)
        flat = texels.reshape(side * side, -1)
        corner = y0 * side + x0
        upper: NDArray[np.float32] = flat[corner]
        upper += x * (flat[corner + 1] - upper)
        corner += side
        lower = flat[corner]
        lower += x * (flat[corner + 1] - lower)
        lower -= upper
        lower *= y
        upper += lower
        return upper

    def _split(
        self, x: NDArray[np.float64], side: int
    ) -> tuple[NDArray[np.intp], NDArray[np.float32]]:
        """Split coordinates (...) into the lower texel's index and a fraction (..., 1)."""
        last = side - 1
        # Beyond the edge of a sprite there are its outermost texels, which are transparent.
        x = last - np.abs(x % (2 * last) - last) if self.endless else x.clip(0, last)
        before = np.minimum(x.astype(np.intp), last - 1)
        return before, (x - before).astype(np.float32)[..., None]


# --- Drawing a scene

# All of these are ours, in units of the shorter side and of frames.
# These values are ours. Lengths are in units of the shorter side, and times in frames.
SLIDE = (0.015, 0.045)
"""A sprite's speed: 1 to 3 pixels of 64."""
PAN = (0.01, 0.03)
"""The speed of a panning camera."""
SPIN = (0.01, 0.03)
"""Revolutions per frame: one in 33 to 100 frames."""
SLOWED = 1 / 3
"""The factor on a rotating sprite's speed, so that its rotation dominates."""
SWELL = 0.3
"""The most by which a zoom enlarges, as a logarithm: 1.35 times, or as much smaller."""
SWELLING = (0.01, 0.03)
"""The frequency of zooming in and out, in cycles per frame."""
RADIUS = (0.12, 0.22)
"""A sprite's mean radius."""
BULGES = (2, 3, 4, 5)
"""The angular frequencies of the waves that deform a sprite's outline."""
BULGE = 0.12
"""The largest amplitude of one wave, relative to the radius; all four leave the radius positive."""
ARENA = 0.4
"""How far a sprite's centre may be from the frame's, in x and in y."""
GROUND = 1.5
"""The side of the background texture, beyond which it repeats, mirrored."""
TINT = (0.6, 1.4)
"""Factors on a sprite's colours, so that it is told from the background of the same picture."""


@dataclass(frozen=True)
class Scene:
    """One scene; ``layers`` from the background to the foremost sprite."""

    settings: SceneSettings
    kind: str
    layers: tuple[Layer, ...]

    @property
    def grid(self) -> Coordinates:
        """(H, W) the middles of all pixels."""
        s = self.settings
        x, y = (
            (np.arange(side, dtype=np.float64) + 0.5 - side / 2) / s.short_side
            for side in (s.width, s.height)
        )
        return plane(x, y[:, None])

    def render(self) -> Frames:
        """All frames (T, H, W, 3)."""
        grid = self.grid
        return np.stack([self._frame(grid, t) for t in range(self.settings.frames)])

    def _frame(self, grid: Coordinates, t: int) -> Frames:
        canvas = self.layers[0].colour(grid, t)[..., :3]
        for sprite in self.layers[1:]:
            where = self._box(sprite, t)
            colour, behind = sprite.colour(grid[where], t), canvas[where]
            behind += colour[..., 3:] * (colour[..., :3] - behind)
        return np.rint(canvas).astype(np.uint8)

    def _box(self, sprite: Layer, t: int) -> tuple[slice, slice]:
        """Rows and columns of the pixels that a sprite can touch."""
        s, reach = self.settings, sprite.reach(t)
        middle = complex(sprite.shift[t])
        sides = ((middle.imag, s.height), (middle.real, s.width))
        low, high = (
            [
                min(max(int((at + edge) * s.short_side + size / 2 + extra), 0), size)
                for at, size in sides
            ]
            for edge, extra in ((-reach, 0), (reach, 1))
        )
        return slice(low[0], high[0]), slice(low[1], high[1])


def draw_scene(settings: SceneSettings, *, seed: int, index: int, pictures: Pictures) -> Scene:
    """Generate scene ``index`` of ``seed``. Motion types cycle, so that any set is balanced.

    Kinds take turns, so that each has its share of any set. Every thing is drawn by a generator of
    its own: neither size nor length nor the number of other things changes it.
    """
    kind = settings.kinds[index % len(settings.kinds)]
    drawing = _Drawing(settings, kind, seed, index, pictures)
    ground, camera = drawing.background()
    sprites = (drawing.sprite(number, camera) for number in range(settings.sprites))
    return Scene(settings, kind, (ground, *sprites))


@dataclass(frozen=True)
class _Camera:
    """The camera's position and zoom in every frame."""

    centre: Path
    zoom: Values


@dataclass(frozen=True)
class _Drawing:
    """Generates the random background, camera and sprites of one scene."""

    settings: SceneSettings
    kind: str
    seed: int
    index: int
    pictures: Pictures

    def background(self) -> tuple[Layer, _Camera]:
        """Generate the camera and the background layer, which moves only with the camera."""
        which, part, x, y, pan, swelling, phase = self._numbers("background", 7)
        centre = np.zeros(self.settings.frames, np.complex128)
        zoom = np.ones(self.settings.frames)
        if self.kind == "pan":
            centre = sum_up(_between(PAN, pan) * heading(self._course("pan")) * self.settings.speed)
        if self.kind == "zoom":
            steps = _between(SWELLING, swelling) * sense(self._course("zoom"))
            zoom = np.exp(SWELL * np.sin(2 * np.pi * (phase + sum_up(steps * self.settings.speed))))
        side = max(round(GROUND * self.settings.short_side / self.settings.texel), 2)
        picture = self.pictures.square(which, part=0.6 + 0.4 * part, place=(x, y), side=side)
        texels = np.concatenate([picture, np.ones((side, side, 1), np.float32)], axis=2)
        turn = zoom.astype(np.complex128)
        ground = Layer(texels, GROUND / side, -turn * centre, turn, endless=True)
        return ground, _Camera(centre, zoom)

    def sprite(self, number: int, camera: _Camera) -> Layer:
        """Generate foreground sprite ``number``, with its texture, outline and motion."""
        x, y, angle, phase, pace, spin = self._numbers(f"sprite {number}", 6)
        frames, speed = self.settings.frames, self.settings.speed
        clock = surging(2 * np.pi * phase, frames=frames)
        time = np.diff(clock if self.kind == "accelerate" else np.arange(frames))
        slide = _between(SLIDE, pace) * (SLOWED if self.kind == "rotate" else 1.0) * speed
        moved = sum_up(slide * time * heading(self._course(f"slide {number}")))
        turned = np.full(frames, angle)
        if self.kind == "rotate":
            steps = _between(SPIN, spin) * speed * sense(self._course(f"spin {number}"))
            turned = turned + sum_up(steps)
        start = ARENA * complex(2 * x - 1, 2 * y - 1)
        place = reflected(start + moved - camera.centre, half=ARENA)
        still = self._cut_out(number)
        return replace(still, shift=camera.zoom * place, turn=camera.zoom * heading(turned))

    def _cut_out(self, number: int) -> Layer:
        """A sprite's picture and outline, without motion."""
        which, part, x, y, size, *others = self._numbers(f"picture {number}", 8 + 2 * len(BULGES))
        tint, waves = others[:3], others[3:]
        radius = _between(RADIUS, size)
        most = radius * (1 + BULGE * len(BULGES))
        side = max(round(2 * most * self.settings.short_side / self.settings.texel), 2)
        pitch = 2 * most / side
        picture = self.pictures.square(which, part=0.3 + 0.4 * part, place=(x, y), side=side)
        picture = (picture * [_between(TINT, t) for t in tint]).clip(0, 255)
        picture = np.pad(picture, ((2, 2), (2, 2), (0, 0)), mode="edge")  # room for the soft edge
        inside = _inside(len(picture), pitch=pitch, radius=radius, waves=waves)
        texels = np.concatenate([picture, inside[..., None]], axis=2).astype(np.float32)
        nowhere = np.zeros(0, np.complex128)
        return Layer(texels, pitch, nowhere, nowhere)

    def _numbers(self, what: str, count: int) -> list[float]:
        """``count`` numbers in [0, 1), drawn for ``what``."""
        generator = seeding.numpy_generator(self.seed, "scene", self.index, what)
        numbers: list[float] = generator.random(count).tolist()
        return numbers

    def _course(self, what: str) -> Values:
        s = self.settings
        parts = (self.seed, "scene", self.index, "course", what)
        return course(*parts, intervals=s.frames - 1, predictability=s.predictability)


def _between(bounds: tuple[float, float], u: float) -> float:
    return bounds[0] + u * (bounds[1] - bounds[0])


def _inside(side: int, *, pitch: float, radius: float, waves: Sequence[float]) -> Values:
    """(side, side) opacity of a round shape with bulges, soft over one texel at its edge."""
    at = (np.arange(side) - (side - 1) / 2) * pitch
    x, y = at, at[:, None]
    angle = np.arctan2(y, x)
    edge = np.ones_like(angle)
    for i, bulges in enumerate(BULGES):
        edge = edge + BULGE * waves[2 * i] * np.cos(bulges * angle + 2 * np.pi * waves[2 * i + 1])
    inside: Values = (0.5 + (radius * edge - np.hypot(x, y)) / pitch).clip(0, 1)
    return inside
