"""Data sets with true motion: MPI-Sintel's optical flow, and TAP-Vid's point tracks.

Sintel (Butler et al. 2012) has frames such as ``clean/SCENE/frame_0001.png`` in its folder
``training``, and the same under ``final``. ``flow/SCENE/frame_0001.flo`` is the flow from that
frame to the next.

TAP-Vid-DAVIS (arXiv 2211.03726) is ``tapvid_davis.pkl``, a dictionary of thirty videos by name.
Each has ``video`` uint8 (T, H, W, 3), ``points`` (N, T, 2) with x and y as fractions of width and
height, and ``occluded`` bool (N, T).
"""

from collections.abc import Iterator, Mapping
from itertools import islice
from pathlib import Path
from typing import Any, Literal

import numpy as np
from einops import rearrange
from numpy.typing import NDArray
from PIL import Image

from pvvae import seeding
from pvvae.data.prepare.clip_files import iterate_clip
from pvvae.data.prepare.sources import Source
from pvvae.data.video.images import frames_in_folder, image_size
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.evaluate.candidates import Candidates, Choose
from pvvae.lab.flow import read_flo
from pvvae.metrics.weight_loading import ArrayUnpickler

# --- MPI-Sintel

PASSES = ("clean", "final")
"""Two renderings of the same motion."""
TRAINING, FLOW = "training", "flow"
TESTED = 5
"""One scene in this many is held out for testing. Ours: Sintel's test set has no public flow."""
SINTEL_FLOW = (
    "Sintel's own, occluded pixels too; box-filtered and scaled with the frames, in pixels of the "
    "clip"
)

Split = Literal["learned", "tested"]
"""The training or the test scenes of a Sintel folder."""


def sintel_folder(where: Path) -> Path | None:
    """The folder with ``flow`` and a rendering in it: ``where``, or ``training`` in it, or none."""
    for folder in (where, where / TRAINING):
        if (folder / FLOW).is_dir() and any((folder / name).is_dir() for name in PASSES):
            return folder
    return None


class SintelClips(Candidates):
    """Clips of all scenes, in both renderings, one after the other; no two share a pair of frames.

    A scene's remaining frames, too few for a clip, are left out.
    """

    def __init__(self, folder: Path, *, frames: int, part: Split | None = None) -> None:
        """Find the scenes and see that all of their flow is there.

        Args:
            folder: as :func:`sintel_folder` gives it.
            frames: the length of a clip.
            part: keep these scenes alone; None is all.

        Raises:
            ConfigError: naming what is missing, or if no scene is long enough.
        """
        self._folder, self._length = folder, frames
        found: dict[str, tuple[str, int, int]] = {}
        for name in PASSES:
            for scene in _scenes(folder, name, part):
                images = self._images(name, scene)
                _check_flow(folder, scene, images)
                starts = range(0, len(images) - frames + 1, frames - 1)
                found |= {f"{name}/{scene}@{k}": (scene, k, n) for n, k in enumerate(starts)}
        if not found:
            raise ConfigError(f"{folder}: no scene of Sintel has {frames} frames")
        self.ids, self.resized = list(found), False
        self.sources = [scene for scene, _, _ in found.values()]
        self._starts = [start for _, start, _ in found.values()]
        self.rounds = [turn for _, _, turn in found.values()]
        self.classes, self.labels = (), [0] * len(found)

    def frames(
        self, i: int, *, frames: int, stride: int, choose: Choose | None, fps: float | None = None
    ) -> Iterator[Frames]:
        """See :class:`Candidates`; a clip has its own first frame."""
        folder = self._folder / self.ids[i].partition("@")[0]
        source = Source(path=folder, name=self.ids[i])
        yield from islice(iterate_clip(source, start=self._starts[i], stride=stride), frames)

    def flow(self, clip: str, *, height: int, width: int) -> NDArray[np.float32]:
        """The flow (T - 1, H, W, 2) of a clip, resized and cropped like its frames.

        Raises:
            ConfigError: if a file is damaged, or of another size than its frame.
        """
        place = self.ids.index(clip)
        name, scene = clip.partition("@")[0].split("/")
        start, found = self._starts[place], []
        for image in self._images(name, scene)[start : start + self._length - 1]:
            path = _flow_file(self._folder, scene, image)
            flow = read_flo(path)
            rows, columns = image_size(image)
            if flow.shape[:2] != (rows, columns):
                raise ConfigError(
                    f"{path}: is of {flow.shape[1]} x {flow.shape[0]} pixels (width x height), "
                    f"and its frame of {columns} x {rows}; unpack the data set again"
                )
            found.append(flow_to_cover(flow, height=height, width=width))
        return np.stack(found)

    def _images(self, name: str, scene: str) -> list[Path]:
        folder = self._folder / name / scene
        return frames_in_folder(folder)


def flow_to_cover(flow: NDArray[np.float32], *, height: int, width: int) -> NDArray[np.float32]:
    """Flow (H, W, 2) at the least size that covers (height, width), cropped to its centre.

    Sizes are those that frames get. A pixel moves by the mean of the pixels that it covers.
    """
    rows, columns = flow.shape[:2]
    scale = max(height / rows, width / columns)
    size = (max(round(columns * scale), width), max(round(rows * scale), height))
    if size != (columns, rows):
        parts = [
            np.asarray(Image.fromarray(flow[..., axis]).resize(size, Image.Resampling.BOX))
            * (size[axis] / (columns, rows)[axis])
            for axis in range(2)
        ]
        flow = rearrange(np.stack(parts), "c h w -> h w c").astype(np.float32)
    top, left = round((size[1] - height) / 2), round((size[0] - width) / 2)
    return flow[top : top + height, left : left + width]


def _scenes(folder: Path, name: str, part: Split | None) -> list[str]:
    """Names of a rendering's scenes, or of a part of them: the same for both renderings."""
    there = {path.name for path in (folder / FLOW).iterdir() if path.is_dir()}
    order = sorted(there, key=lambda scene: seeding.key("sintel", scene))
    tested = set(order[: max(1, round(len(order) / TESTED))])
    wanted = {None: there, "tested": tested, "learned": there - tested}[part]
    return sorted(scene for scene in wanted if (folder / name / scene).is_dir())


def _check_flow(folder: Path, scene: str, images: list[Path]) -> None:
    for image in images[:-1]:
        path = _flow_file(folder, scene, image)
        if not path.is_file():
            raise ConfigError(f"{path}: is missing; it has the flow of {image}")


def _flow_file(folder: Path, scene: str, image: Path) -> Path:
    return folder / FLOW / scene / f"{image.stem}.flo"


# --- TAP-Vid-DAVIS

TAP_VID_SUFFIX = ".pkl"
TAP_VID_RESIZE = (
    "whole frames to size, their aspect lost (TAP-Vid's raster), Pillow's bicubic, uint8"
)
TAP_VID_FORM = (
    "of TAP-Vid are video uint8 (T, H, W, 3), points (N, T, 2) in [0, 1] and occluded bool (N, T)"
)


class TapVidClips(Candidates):
    """The first frames of each video, with their point tracks."""

    def __init__(self, path: Path, *, height: int, width: int) -> None:
        """Read the file; all of its films are in memory.

        Args:
            path: the pickle, which is read without running anything in it.
            height: the clips' height in pixels.
            width: the clips' width in pixels.

        Raises:
            ConfigError: if it is not a TAP-Vid file.
        """
        self._films = _read(path)
        self._size = (width, height)
        self.ids = self.sources = sorted(self._films)
        self.classes, self.labels = (), [0] * len(self.ids)
        self.resized, self.rounds = True, [0] * len(self.ids)

    def frames(
        self, i: int, *, frames: int, stride: int, choose: Choose | None, fps: float | None = None
    ) -> Iterator[Frames]:
        """See :class:`Candidates`; whole frames, squeezed to the size of the clips."""
        video = self._films[self.ids[i]]["video"][::stride]
        if len(video) < frames:
            raise ConfigError(f"{self.ids[i]}: has {len(video)} frames, {frames} are needed")
        for frame in islice(video, frames):
            image = Image.fromarray(frame)
            yield np.asarray(image.resize(self._size, Image.Resampling.BICUBIC))

    def tracks(self, clip: str, *, frames: int) -> tuple[NDArray[np.float64], NDArray[np.bool_]]:
        """Tracks (N, T, 2) in pixels from the first pixel's centre, and visibility (N, T)."""
        film = self._films[clip]
        tracks = film["points"][:, :frames].astype(np.float64) * self._size - 0.5
        return tracks, ~film["occluded"][:, :frames]


def _read(path: Path) -> Mapping[str, Mapping[str, Any]]:
    try:
        with path.open("rb") as stream:
            films = ArrayUnpickler(stream, what=f"{path}: clips").load()
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read ({error.strerror})") from None
    except ConfigError:
        raise
    except Exception as error:  # a damaged pickle raises what it likes
        raise ConfigError(f"{path}: not a pickle, or a damaged one ({error})") from None
    if not isinstance(films, dict) or not films:
        raise ConfigError(f"{path}: has no clips by name; those {TAP_VID_FORM}")
    for name, film in films.items():
        if not (isinstance(name, str) and isinstance(film, dict) and _is_film(film)):
            raise ConfigError(f"{path}: {name!r} is no clip; those {TAP_VID_FORM}")
    return films


def _is_film(film: Mapping[Any, Any]) -> bool:
    video, points, occluded = (film.get(name) for name in ("video", "points", "occluded"))
    if not all(isinstance(array, np.ndarray) for array in (video, points, occluded)):
        return False
    assert isinstance(video, np.ndarray) and isinstance(points, np.ndarray)
    assert isinstance(occluded, np.ndarray)
    return (
        video.dtype == np.uint8
        and video.ndim == 4
        and video.shape[-1] == 3
        and occluded.dtype == np.bool_
        and occluded.ndim == 2
        and occluded.shape[1] == len(video)
        and points.shape == (*occluded.shape, 2)
        and np.issubdtype(points.dtype, np.floating)
    )
