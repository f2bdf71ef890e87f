"""Scores of motion that follow a few points, and so see a small object as well as a pan.

Dense optical flow is only a guess on a plain background, and those guesses outweigh a small object.
Here, the points are corners at which the real clip changes. A patch around each is found again in
later frames by its normalised correlation, whose peak is not moved by blurring or fading.

"Displacement explained" is 1 - (error of the points' positions) / (their true displacement), from
the last observed frame on. The truth scores 1, a frozen frame 0, and wrong motion less than 0. It
says nothing about sharpness. docs/results/motion-measures has the checks of these scores.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

type Frames = NDArray[np.uint8]
type Grey = NDArray[np.float32]
type Numbers = NDArray[np.float64]
type Point = tuple[int, int]

# --- Following points. Every number is ours, and lengths are in pixels of the resized frames.

SIDE = 64
"""Frames are resized to this square."""
POINTS, WEAKEST = 6, 0.2
"""The most points in a clip, and the least strength of one as a share of the strongest."""
RADIUS, REACH = 8, 12
"""Half the side of a point's patch, and how far it is sought from its last place."""
MARGIN = RADIUS + REACH
PULL = 0.1
"""The correlation that a match at the end of the reach forfeits, so that the nearer of two wins."""
ALIKE, FLAT = 0.7, 1.0
"""A point stays where it was unless its match exceeds this correlation, and this standard deviation
in grey levels. At 0.5, the score of a strongly blurred texture is twice as noisy."""


def _grey(frames: Frames) -> Grey:
    method = cv2.INTER_AREA if min(frames.shape[1:3]) > SIDE else cv2.INTER_CUBIC
    greys = (cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY).astype(np.float32) for frame in frames)
    resized = [cv2.resize(one, (SIDE, SIDE), interpolation=method) for one in greys]
    return np.array(resized, np.float32)


def _changing_corners(frames: Grey) -> list[Point]:
    """The points (x, y) of the first frame that are best to follow, with the strongest first."""
    change = cv2.blur(np.abs(frames[1:] - frames[0]).mean(axis=0), (5, 5))
    corners = np.asarray(cv2.cornerMinEigenVal(frames[0], 7), np.float32)
    strength = np.sqrt(corners.clip(0)) * np.asarray(change, np.float32)
    least = WEAKEST * float(strength.max())
    found: list[Point] = []
    while len(found) < POINTS and strength.max() > least:
        y, x = divmod(int(strength.argmax()), SIDE)
        found.append((x, y))
        cv2.circle(strength, (x, y), RADIUS, (0,), cv2.FILLED)
    return found


def _follow(frames: Grey, points: Sequence[Point]) -> tuple[Numbers, Numbers]:
    """Where points of the first of T frames are in the others.

    Returns:
        The displacements (points, T - 1, 2), and the correlations (points, T - 1) of the matches.
        A point that is not found has a correlation of 0.
    """
    # Without the mean, the sums of a faint patch keep their precision in float32.
    padded = np.pad(frames - frames[0].mean(), ((0, 0), (MARGIN, MARGIN), (MARGIN, MARGIN)), "edge")
    offsets = np.square(np.linspace(-1, 1, 2 * REACH + 1))
    pull, side = PULL * (offsets[:, None] + offsets), 2 * RADIUS + 1
    places, matches = np.zeros((len(points), len(frames), 2)), np.zeros((len(points), len(frames)))
    for n, (x, y) in enumerate(points):
        patch = padded[0, y + REACH : y + REACH + side, x + REACH : x + REACH + side]
        place = np.array([x, y], np.float64)
        for t, frame in enumerate(padded):  # the first too, since a peak's fit has a small bias
            left, top = place.round().clip(0, SIDE - 1).astype(int)
            area = frame[top : top + 2 * MARGIN + 1, left : left + 2 * MARGIN + 1]
            alike = np.asarray(cv2.matchTemplate(area, patch, cv2.TM_CCOEFF_NORMED), np.float32)
            j, i = divmod(int((alike - pull).argmax()), len(alike))
            if alike[j, i] > ALIKE and area[j : j + side, i : i + side].std() > FLAT:
                place = np.array([left + _peak(alike[j], i), top + _peak(alike[:, i], j)]) - REACH
                matches[n, t] = alike[j, i]
            places[n, t] = place
    return places[:, 1:] - places[:, :1], matches[:, 1:]


def _peak(values: Grey, at: int) -> float:
    """The top of the parabola through ``values[at]`` and its neighbours."""
    if not 0 < at < len(values) - 1:
        return at
    before, top, after = map(float, values[at - 1 : at + 2])
    bend = before - 2 * top + after
    return at + (min(max((before - after) / (2 * bend), -0.5), 0.5) if bend < 0 else 0.0)


# --- Displacement explained

AHEAD = (2, 4, 6, 8)
"""The frames that are scored, counted from the last observed one."""
MOVED = 1.0
"""A point counts if it is found in all of those real frames, and this far away on average."""


@dataclass(frozen=True)
class TrueTracks:
    """Where the moving points of a real clip go after its observed frames."""

    last: Grey
    """The last observed frame (1, SIDE, SIDE)."""
    ahead: list[int]
    """The indices of the scored frames."""
    points: list[Point]
    displacements: Numbers

    @classmethod
    def of(cls, clip: Frames, *, seen: int) -> TrueTracks:
        """Track a clip (T, H, W, 3), in which ``AHEAD[-1]`` frames follow the ``seen`` ones."""
        ahead = [seen - 1 + one for one in AHEAD]
        frames = _grey(clip[[seen - 1, *ahead]])
        points = _changing_corners(frames)
        moved, matches = _follow(frames, points)
        kept = matches.all(axis=1) & (np.linalg.norm(moved, axis=-1).mean(axis=1) > MOVED)
        return cls(frames[:1], ahead, [points[n] for n in np.flatnonzero(kept)], moved[kept])

    def errors(self, made: Frames) -> tuple[float, float]:
        """The mean error of position in a prediction of the whole clip, and that of a frozen frame.

        Both are 0 if nothing moves, so that such a clip adds nothing to their sums.
        """
        if not self.points:
            return 0.0, 0.0
        moved, _ = _follow(np.concatenate([self.last, _grey(made[self.ahead])]), self.points)
        error = np.linalg.norm(moved - self.displacements, axis=-1).mean()
        return float(error), float(np.linalg.norm(self.displacements, axis=-1).mean())


def true_tracks(clips: Frames, *, seen: int) -> list[TrueTracks]:
    """The tracks of clips (B, T, H, W, 3); empty if too few frames follow the ``seen`` ones."""
    if clips.shape[1] - seen < AHEAD[-1]:
        return []
    return [TrueTracks.of(clip, seen=seen) for clip in clips]


def track_errors(made: Frames, truth: Sequence[TrueTracks]) -> Tensor:
    """:meth:`TrueTracks.errors` (B, 2) of predictions (B, T, H, W, 3)."""
    rows = [one.errors(clip) for one, clip in zip(truth, made, strict=True)]
    return torch.tensor(rows, dtype=torch.float64)


# --- Features of tracks, for a distance between sets of clips

SMALLEST = (0.05, 0.05, 0.05, 0.01)
"""What is added to each feature before its logarithm, so that smaller values are all alike."""
FEATURES_PROTOCOL = (
    f"up to {POINTS} changing corners at {SIDE}x{SIDE}, followed by normalised correlation; "
    "logarithms of their speed, acceleration, net speed and change of shape"
)


def track_features(clip: Tensor) -> Tensor:
    """How the points of a uint8 clip (1, T, H, W, 3) of at least three frames move, as (1, 4).

    The features are the logarithms of means over the points: the length of a step, that of the
    change between steps, the net displacement per frame, and 1 minus the correlation with the first
    frame. They ignore the direction of the motion, and what the objects look like.
    """
    frames, features = _grey(clip[0].contiguous().numpy()), np.zeros(len(SMALLEST))
    if points := _changing_corners(frames):
        moved, matches = _follow(frames, points)
        steps = np.diff(moved, axis=1, prepend=0.0)
        vectors = (steps, np.diff(steps, axis=1), steps.mean(axis=1))
        lengths = [np.linalg.norm(one, axis=-1).mean() for one in vectors]
        features = np.array([*lengths, max(1 - matches.mean(), 0.0)])
    return torch.from_numpy(np.log(features + SMALLEST)).float()[None]
