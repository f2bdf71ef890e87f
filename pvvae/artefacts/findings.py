"""What the detectors return, and the sentence that describes each finding."""

import base64
import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from pvvae.metrics.periodicity import Floats, Frames

KINDS = {
    "grid": "grids and stripes",
    "checkerboard": "checkerboards",
    "blocks": "blocks",
    "flicker": "flicker",
    "first_frame": "a colour shift of the first frame",
    "tile_seam": "seams in space",
    "chunk_seam": "seams in time",
    "shimmer": "shimmer on a still scene",
    "flat_pattern": "patterns on flat colours",
    "drift": "colour drift over five round trips",
}
"""Every kind of finding, with its name in a list of what was checked."""
SOURCE = "source_"
"""Prefix of a measure's value on the source video."""
CHANNELS = ("red", "green", "blue")
CROP = 48
"""Least side of a crop in pixels, if the frame is that large."""


@dataclass(frozen=True, kw_only=True)
class Finding:
    """One artefact."""

    kind: str
    """A key of ``KINDS``."""
    what: str
    """The artefact's description, to which :meth:`sentence` appends the source's value."""
    size: float
    """Strength in ``unit``."""
    source: float
    """The same measure on the source."""
    unit: str = "levels"
    period_x: float | None = None
    """Pixels after which the pattern repeats from left to right."""
    period_y: float | None = None
    """Pixels after which the pattern repeats from top to bottom."""
    period_t: int | None = None
    """Frames after which the flicker repeats."""
    picture: Mapping[str, Any] = field(default_factory=dict)
    """The result of :func:`crop` or :func:`plot`."""

    @property
    def identity(self) -> tuple[str, float, float, int]:
        """The kind and periods, by which findings in different clips count as the same artefact."""
        return self.kind, self.period_x or 0, self.period_y or 0, self.period_t or 0

    def sentence(self, where: str = "") -> str:
        """The whole sentence; ``where`` says which clips have the artefact."""
        return f"{self.what} (source: {self.source:z.1f}{'; ' if where else ''}{where})."


@dataclass(kw_only=True)
class ClipArtefacts:
    """The artefacts of one clip."""

    findings: list[Finding] = field(default_factory=list)
    values: dict[str, float] = field(default_factory=dict)
    """Every measure, whether or not it led to a finding."""
    checked: list[str] = field(default_factory=list)
    """The kinds that the clip was large and long enough to be checked for."""

    def add(self, other: ClipArtefacts) -> None:
        """Merge another detector's results into these."""
        self.findings += other.findings
        self.values |= other.values
        self.checked += [kind for kind in other.checked if kind not in self.checked]

    def measure(self, name: str, value: float, *, source: float) -> None:
        """Record a measure of the reconstruction, and the same measure of the source."""
        self.values |= {name: float(value), SOURCE + name: float(source)}

    def only(self, kind: str) -> ClipArtefacts:
        """Select the findings of one artefact ``kind``, and the measure of the same name."""
        return ClipArtefacts(
            findings=[one for one in self.findings if one.kind == kind],
            values={k: v for k, v in self.values.items() if k.removeprefix(SOURCE) == kind},
            checked=[kind] if kind in self.checked else [],
        )

    def to_bytes(self) -> NDArray[np.uint8]:
        """Serialize to JSON in a uint8 array, since a clip's measurements are stored as tensors."""
        return np.frombuffer(json.dumps(asdict(self)).encode(), np.uint8).copy()

    @classmethod
    def from_bytes(cls, stored: NDArray[np.uint8]) -> ClipArtefacts:
        """The inverse of :meth:`to_bytes`."""
        plain = json.loads(stored.tobytes())
        return cls(**plain | {"findings": [Finding(**one) for one in plain["findings"]]})


def crop(source: Frames, recon: Frames, difference: Floats, *, shows: str) -> dict[str, Any]:
    """Three images (h, w, 3) side by side as a PNG; ``difference`` is amplified around grey."""
    gain = int(np.clip(100 / (np.quantile(np.abs(difference), 0.995) + 1e-6), 1, 40))
    amplified = np.clip(128 + gain * difference, 0, 255).astype(np.uint8)
    row = np.concatenate([source, recon, amplified], axis=1)
    png = cv2.imencode(".png", np.ascontiguousarray(row[..., ::-1]))[1]
    return {"png": base64.b64encode(png.tobytes()).decode(), "difference": f"{shows}, × {gain}"}


def window(size: Sequence[int], centre: Sequence[int], side: int = CROP) -> tuple[slice, slice]:
    """Rows and columns of a square around ``centre``, moved to lie inside a frame of ``size``."""
    top, left = (
        max(min(c - side // 2, n - side), 0) for c, n in zip(centre, size[:2], strict=True)
    )
    return slice(top, top + side), slice(left, left + side)


def plot(series: Floats, *, x: str, y: str, first: int = 0) -> dict[str, Any]:
    """A plot of ``series`` (N, 1), or (N, 3) for the colour channels, from x = ``first`` on."""
    return {"lines": np.round(series.astype(float).T, 2).tolist(), "x": x, "y": y, "first": first}


def in_colour(amplitudes: Floats) -> str:
    """Describe an RGB pattern's (N, 3) colour, such as ", mostly in red"; empty if it is grey."""
    power = np.square(amplitudes).mean(axis=0)
    if power.max() > 0.8 * power.sum():
        return f", mostly in {CHANNELS[int(power.argmax())]}"
    grey = np.square(amplitudes.mean(axis=1)).mean()
    return ", in colour rather than brightness" if grey < 0.3 * power.mean() else ""


def colour_change(shift: Floats) -> str:
    """A shift (3,) of the mean colour in words: "2.0 levels darker"."""
    channel = int(np.abs(shift).argmax())
    size = float(shift[channel])
    if np.ptp(shift) < 0.5 * abs(size):
        return f"{abs(size):.1f} levels {'brighter' if size > 0 else 'darker'}"
    return f"{abs(size):.1f} levels {'higher' if size > 0 else 'lower'} in {CHANNELS[channel]}"


def listed(words: Sequence[object], *, most: int = 12) -> str:
    """The words as "a, b and c"; those beyond ``most`` are counted."""
    shown = [str(word) for word in words[:most]]
    shown += [f"{len(words) - most} more"] if len(words) > most else []
    return " and ".join(filter(None, [", ".join(shown[:-1]), *shown[-1:]]))
