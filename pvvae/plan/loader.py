"""The time that a core takes to load a batch, and how many cores keep a job's GPUs busy."""

import math
from contextlib import suppress
from dataclasses import dataclass, field

import numpy as np

from pvvae.addresses import is_remote
from pvvae.data.clips import DataConfig
from pvvae.data.schedule import Bucket
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.tars import SEAL, SEAL_SIZE, Extent, read_extent
from pvvae.data.shots import overlapping_counts
from pvvae.data.video.conversion import is_even
from pvvae.errors import ConfigError

# --- The CPUs of a job

SECOND_THREAD = 0.25
"""What a core's second hyperthread adds to its throughput. Ours, and not measured."""
TOLERATED = 0.05
"""Share of a step that GPUs may wait for clips without a warning. Ours: plans err by more."""


@dataclass(frozen=True, kw_only=True)
class Cpus:
    """The CPUs that a job has for each GPU, counted as Slurm and ``nproc`` count them."""

    count: float | None = None
    """The number of CPUs; None assumes one for the training process and one per worker."""
    hyperthreads: bool = False
    """Whether two of them share a core."""

    def decoding(self, workers: int) -> float:
        """The throughput of ``workers``, in full cores, beside a busy training process."""
        busy = workers + 1
        count = busy if self.count is None else self.count
        cores = count / 2 if self.hyperthreads else count
        running = min(busy, count)
        throughput = min(running, cores) + SECOND_THREAD * max(running - cores, 0.0)
        return throughput * workers / busy

    def workers_for(self, cores: float) -> int:
        """The fewest workers that match the throughput of ``cores``, at one CPU per process."""
        each = Cpus(hyperthreads=self.hyperthreads).decoding(1)
        return max(math.ceil(cores / each - 1e-9), 1)


def waiting_share(needed: float, available: float) -> float:
    """The share of a step in which GPUs wait, given the cores that decode for each of them."""
    return max(1.0 - available / needed, 0.0) if needed else 0.0


# --- The time to load a clip

PIXELS_A_SECOND = 40e6
"""Pixels that one core decodes, crops and hands over in a second. Measured by `pvvae bench data` on
H.264 of 256x256 (34 and 300 frames, one core of an AMD EPYC): 38 to 45 million."""
DECODED_A_SECOND = 53e6
"""Stored pixels of H.264 that a core decodes and converts in a second."""
RESIZED_A_SECOND = 35e6
"""Pixels of a crop that pillow scales down in a second. Both measured on clips of 512 rows, on a
busy core of 2.4 GHz."""
PLANAR_A_SECOND, FAST_DECODE_A_SECOND = 65e6, 110e6
"""The same as ``DECODED_A_SECOND`` with ``PlanarCrop``, without and with ``fast_decode``."""
SHRUNK_A_SECOND = 300e6
"""Pixels of a crop that ``PlanarCrop`` scales down in a second. These three follow from the two
above and the ratios of `pvvae bench data`."""
KEY_FRAME = 2.0
"""The time to open a clip and decode one key frame, in units of an average frame. Ours."""
USUAL_KEY_EVERY = 8
"""Frames between key frames that ``pvvae data prepare`` writes."""


@dataclass(frozen=True, kw_only=True)
class StoredClips:
    """The typical clip of a folder of shards."""

    height: int
    width: int
    key_every: int
    """Frames from one key frame to the next; 1 where nothing is decoded as video."""
    count: int = 0
    """Number of clips, if it is known."""
    frames: int = 1
    """Frames of each clip; 1 for images, and where it is not known."""
    fast_decode: bool = False
    """Whether it is a video that was prepared with this setting."""
    shots: tuple[int, ...] = field(default=(), compare=False)
    """The stored frames of each shot in a sample of the videos; empty if each clip is a shot."""
    sampled: float = field(default=1.0, compare=False)
    """The share of all shots that ``shots`` lists."""

    def overlapping(self, *, span: int, step: int) -> int:
        """Estimate the number of clips of ``span`` frames that start every ``step`` frames."""
        lengths = np.array(self.shots or [self.frames])
        clips = int(overlapping_counts(lengths, spans=span, step=step).sum())
        return round(clips / self.sampled) if self.shots else clips * self.count


def stored_clips(data: DataConfig) -> StoredClips:
    """The median training clip; without data, the smallest of 16:9 that fills every bucket."""
    with suppress(ConfigError):
        if not is_remote(data.train):
            index = ShardIndex.open(data.train, cut=True)
            sides = np.stack([index.column("height"), index.column("width")])
            height, width = (int(np.median(side)) for side in np.sort(sides, axis=0))
            if height:  # foreign shards may not say
                every = int(np.median(index.column("key_every"))) or USUAL_KEY_EVERY
                frames = int(np.median(index.column("frames"))) if every > 1 else 1
                is_fast = every > 1 and _is_fast_to_decode(index)
                return StoredClips(
                    height=height, width=width, key_every=every, frames=frames, fast_decode=is_fast
                )
    side = max(min(bucket.height, bucket.width) for bucket in data.buckets)
    is_video = any(bucket.frames > 1 for bucket in data.buckets)
    return StoredClips(
        height=side,
        width=side * 16 // 9,
        key_every=USUAL_KEY_EVERY if is_video else 1,
        fast_decode=is_video,
    )


def _is_fast_to_decode(index: ShardIndex) -> bool:
    """Detect ``fast_decode`` from the first clip, as subsets and joined folders lack settings."""
    shard, offset, size = (int(index.column(name)[0]) for name in ("shard", "offset", "size"))
    with suppress(ConfigError):
        end = Extent(offset + size - SEAL_SIZE, SEAL_SIZE)
        return read_extent(index.folder / index.shards[shard].name, end).startswith(SEAL)
    return False


def _lead_in(span: int, stored: StoredClips) -> float:
    """Mean frames that are decoded in vain, from the preceding key frame to a random start."""
    every = stored.key_every
    starts = max(stored.frames - span + 1, 1) if stored.frames > 1 else every
    groups, rest = divmod(starts, every)
    return (groups * every * (every - 1) + rest * (rest - 1)) / 2 / starts


def clip_seconds(
    bucket: Bucket, stored: StoredClips, data: DataConfig, *, planar: bool = True
) -> float:
    """Seconds of one core for one clip of a bucket; ``planar`` is as for ``TrainingClips``."""
    short, long = sorted((stored.height, stored.width))
    scale = min(short / min(bucket.height, bucket.width), long / max(bucket.height, bucket.width))
    pixels, seconds = bucket.frames * bucket.height * bucket.width, 0.0
    if stored.key_every > 1:
        span = bucket.span(data.frame_stride)
        frames = KEY_FRAME if bucket.is_image and data.key_frames else span + _lead_in(span, stored)
        decoded = frames * stored.height * stored.width
        fits = data.min_scale == 1 and is_even(scale * bucket.height, scale * bucket.width)
        if planar and data.resize != "pillow" and (scale <= 1 or fits or data.resize == "swscale"):
            seconds = decoded / (FAST_DECODE_A_SECOND if stored.fast_decode else PLANAR_A_SECOND)
            return seconds + (pixels * scale**2 / SHRUNK_A_SECOND if scale > 1 else 0.0)
        seconds = decoded / DECODED_A_SECOND
    if scale > 1 and not (data.resize == "swscale" and stored.key_every > 1):
        seconds += pixels * scale**2 / RESIZED_A_SECOND
    return max(seconds, pixels / PIXELS_A_SECOND)
