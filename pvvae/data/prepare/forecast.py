"""The disk space that a pack will take, estimated from headers before anything is written."""

import os
import shutil
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from humanize import naturalsize

from pvvae.data.prepare.headers import Header
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Source
from pvvae.errors import ConfigError

OVERHEAD = 3584
"""Bytes that a tar adds to a sample: headers, padding and the JSON member."""
VIDEO_BYTES = 0.05
"""Bytes a pixel of H.264 at CRF 18 with a key frame every 8 frames; 6 more halve it. Ours: six
videos at 256 rows took 0.03 to 0.085, and about 12% more with ``fast_decode``."""
VIDEO_MARGIN = 3
"""Factor by which encoded video may be smaller than expected, since that depends on the content."""


@dataclass(frozen=True)
class Forecast:
    """An estimate of the disk space that the remaining sources will need."""

    units: Sequence[Sequence[Header]]
    """The sources that are left to read; those that share their tars are together."""
    settings: PackSettings

    def size(self) -> int:
        """Expected bytes. Scene cuts and damaged files, which no header shows, make it less."""
        if self.settings.store == "file":
            files = ({h.source.whole: h.source for h in self._usable([u])} for u in self.units)
            return sum(_file_size(source) + OVERHEAD for unit in files for source in unit.values())
        return sum(_clip_bytes(header, self.settings) for header in self._usable())

    def lines(self, out: Path) -> list[str]:
        """The expected size, and the cheaper options if frames are enlarged."""
        if not (usable := self._usable()):
            return []
        rough = " (it depends on the content)" if self.settings.store == "video" else ""
        free = _free_space(out)
        room = "" if free is None else f"; {naturalsize(free)} are free"
        lines = [f"{out}: will write about {naturalsize(self.size())}{rough}{room}"]
        if small := self._enlarged():
            lines.append(
                f"{len(small)} of {len(usable)} sources will be enlarged to "
                f"{self.settings.short_side} pixels on the shorter side, which adds no detail; "
                f"{self._cheaper()}"
            )
        return lines

    def check_space(self, out: Path) -> None:
        """Refuse a pack that will not fit.

        Raises:
            ConfigError: with both sizes, and the options that take less space.
        """
        free, size = _free_space(out), self.size()
        margin = VIDEO_MARGIN if self.settings.store == "video" else 1
        if free is not None and size > margin * free:
            cheaper = f". {words}" if (words := self._cheaper()) else ""
            raise ConfigError(
                f"{out}: needs about {naturalsize(size)}, but only {naturalsize(free)} are "
                f"free; make room or choose another disk{cheaper}"
            )

    def _usable(self, units: Sequence[Sequence[Header]] = ()) -> list[Header]:
        least = max(self.settings.smallest_side, 1)
        return [h for unit in units or self.units for h in unit if h.clips and min(h.size) >= least]

    def _enlarged(self) -> list[int]:
        """Shorter sides of the sources that are smaller than their clips."""
        sides = (min(header.size) for header in self._usable())
        is_resized = self.settings.store != "file" and self.settings.enlarge
        return [side for side in sides if is_resized and side < self.settings.short_side]

    def _cheaper(self) -> str:
        """Options that write less, each with its size."""
        same = replace(self.settings, min_side=self.settings.smallest_side)
        options = {}
        if small := sorted(self._enlarged()):
            side = small[len(small) // 2]
            options[f"--short-side {side}"] = replace(same, short_side=side)
        options["--store video"] = replace(same, store="video")
        # Training reads a stored file whole, which is slow for one that holds many episodes.
        sources = (header.source for header in self._usable())
        if same.fps is None and not any(source.is_part or source.is_folder for source in sources):
            options["--store file"] = replace(same, store="file")
        sizes = {word: replace(self, settings=other).size() for word, other in options.items()}
        own = self.size()
        return ", ".join(
            f"{word} writes about {naturalsize(size)}" for word, size in sizes.items() if size < own
        )


def _clip_bytes(header: Header, settings: PackSettings) -> int:
    side = settings.stored_side(min(header.size))
    pixels = side * round(side * max(header.size) / min(header.size))
    if header.source.is_image:
        return 3 * pixels + OVERHEAD
    if settings.store == "frames":
        return header.clips * (3 * pixels * settings.frames + OVERHEAD)
    frames = header.frames / settings.stride / settings.thinning(header.fps)
    return round(frames * pixels * VIDEO_BYTES * 2 ** ((18 - settings.quality) / 6)) + OVERHEAD


def _file_size(source: Source) -> int:
    if source.member:
        return source.member.extent[1]
    try:
        return source.path.stat().st_size
    except OSError:  # packing will report it
        return 0


def _free_space(out: Path) -> int | None:
    """Free bytes where ``out`` will be; None on file systems that do not say, such as buckets."""
    folder = next(path for path in (out.absolute(), *out.absolute().parents) if os.path.isdir(path))
    try:
        usage = shutil.disk_usage(folder)
    except OSError:
        return None
    return usage.free if usage.total else None
