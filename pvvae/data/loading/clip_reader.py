"""Loading one clip of a batch: located, cropped, flipped, and replaced if it cannot be used."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import chain

from pvvae import seeding
from pvvae.data.fitting import FittingSamples
from pvvae.data.mirroring import is_sided
from pvvae.data.schedule import Bucket
from pvvae.data.shards.clip import read_clip
from pvvae.data.video.camera_motion import write_moving
from pvvae.data.video.conversion import Looked, everything
from pvvae.data.video.crops import Crop, Resize
from pvvae.data.video.video import VIDEO_SUFFIXES, Frames
from pvvae.errors import ConfigError

SUBSTITUTES = 16
"""Samples that are tried in the place of one that cannot be used. Ours: of a set with a tenth of
damaged clips, all fail for one position in 10^16."""


@dataclass(frozen=True)
class FoundClip:
    """What stands at a place of the run."""

    sample: int
    """Number of the sample that was used."""
    unusable: tuple[tuple[int, str], ...] = ()
    """Samples that were to stand there and could not be used, and why."""


class ClipReader:
    """Reads the clip of any place: the same pixels in any process, whenever it is asked."""

    def __init__(
        self,
        fitting: FittingSamples,
        *,
        seed: int,
        stride: int,
        fps: float | None,
        min_scale: float,
        flip: float,
        resize: Resize,
        camera_motion: float = 0.0,
        key_frames: bool = False,
        keeps_sides: bool = False,
        planar: bool = False,
    ) -> None:
        """See ``DataConfig`` and ``TrainingClips``."""
        self.samples, self._fitting = fitting.samples, fitting
        self.avoided: dict[int, str] = {}
        """Samples that are not to be touched, since they ended or held up who read them."""
        self._seed, self._stride, self._fps = seed, stride, fps
        self._min_scale, self._flip, self._resize = min_scale, flip, resize
        self._camera_motion, self._key_frames = camera_motion, key_frames
        self._keeps_sides, self._planar = keeps_sides, planar

    def read(
        self,
        sample: int,
        position: int,
        bucket: Bucket,
        out: Frames,
        note: Callable[[int], None] = lambda sample: None,
    ) -> FoundClip:
        """Fill ``out`` (T, H, W, 3) with ``sample``, or with another if it is damaged or unfit.

        Which other follows from seed and position, so that a run that goes on, and one with other
        processes or workers, sees the same clips.

        Args:
            sample: whose turn it is.
            position: place among all clips of the run.
            bucket: the shape wanted.
            out: is written to.
            note: is told each sample before it is read.

        Raises:
            ConfigError: if ``SUBSTITUTES`` others cannot be used either; about ``sample``.
        """
        unusable: list[tuple[int, str]] = []
        for other in chain([sample], self._substitutes(sample, position, bucket)):
            try:
                if other in self.avoided:
                    raise ConfigError(f"{self.samples.name(other)} {self.avoided[other]}")
                note(other)
                self._clip(other, position, bucket, out)
                return FoundClip(other, tuple(unusable))
            except ConfigError as error:
                unusable.append((other, str(error)))
        raise ConfigError(unusable[0][1])

    def _substitutes(self, sample: int, position: int, bucket: Bucket) -> Iterator[int]:
        """Others of the same folder: one of videos may stand beside one of images."""
        generator = seeding.numpy_generator(self._seed, "substitute", position)
        folder = self.samples.folder_of(sample)
        yield from self._fitting.draw(bucket, folder, generator, SUBSTITUTES)

    def _clip(self, i: int, position: int, bucket: Bucket, out: Frames) -> None:
        """Write sample ``i`` to ``out``, cut and flipped as ``position`` has it."""
        # All numbers are drawn whether they are used or not, so that none depends on another.
        generator = seeding.numpy_generator(self._seed, "clip", position)
        begin, scale, left, top, flip = generator.random(5).tolist()
        index, number = self.samples.at(i)
        crop = Crop(
            height=bucket.height,
            width=bucket.width,
            scale=self._min_scale + scale * (1 - self._min_scale),
            left=left,
            top=top,
            where=index.sample(number).key,
        )
        moves = not bucket.is_image and generator.random() < self._camera_motion
        mirrored = flip < self._flip
        if mirrored and self._keeps_sides:
            mirrored = not is_sided(index, index.sample(number))
        looked: Looked = crop.shrunk if self._resize == "swscale" else crop.looked
        if self._planar and f".{index.sample(number).extension}" in VIDEO_SUFFIXES:
            from pvvae.data.video.planar import PlanarCrop  # training on arrays never loads it

            looked = PlanarCrop(out, box=crop.box, looked=looked, mirrored=mirrored)
        every = (
            max(index.sample(number).key_every, 1) if self._key_frames and bucket.is_image else 1
        )
        clip = read_clip(
            index,
            number,
            frames=bucket.frames,
            stride=self._stride,
            fps=self._fps,
            choose=lambda starts: every * int(begin * -(-starts // every)),
            looked=everything if moves else looked,
        )
        if moves:
            write_moving(clip, out, crop=crop, generator=generator, mirrored=mirrored)
        elif clip is not out:
            crop.write(clip, out, mirrored=mirrored)
