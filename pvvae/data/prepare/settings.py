"""Settings of packing: length, size and storage of clips."""

from dataclasses import asdict, dataclass
from typing import Annotated, Any, Literal, get_args

from arch.ranges import Count, Length, Pixels, Range
from pvvae.config import check_ranges
from pvvae.errors import ConfigError
from pvvae.stored.steps import UNSTATED

Store = Literal["frames", "file", "video"]
ENCODING = ("fast_decode", "aligned_chroma")
"""The settings of re-encoded videos that a folder keeps, unless they are given."""
SMALLEST = 16
"""Pixels below which a source is of no use even at its own size: one latent of the paper's VAE."""


@dataclass(frozen=True, kw_only=True)
class PackSettings:
    """The length, size and storage format of packed clips; the same for every source."""

    frames: Length = 17
    """Frames of a clip (section 4.1). An image is always a clip of one."""
    stride: Count = 1
    """Keep every stride-th frame."""
    short_side: Pixels = 256
    """Rows or columns, whichever is fewer, of a stored clip (section 4.1)."""
    min_side: Annotated[int, Range(0, 65_536)] | None = None
    """Refuse smaller sources. None is half of ``short_side``: UCF101's 240 rows pass for 256, as in
    the paper, and so do the 144 and 180 of small web videos, but nothing is blown up further
    (ours)."""
    max_clips_per_video: Count | None = None
    """Keep only this many clips from a video's start; 1 is the paper's reconstruction protocol."""
    fps: Annotated[float, Range(0.0, 1000.0, above=True)] | None = None
    """Frames a second, where a video has more: the nearest earlier ones, or those nearest in time
    if its own rate varies. None keeps all."""
    store: Store = "frames"
    """"frames": uint8 arrays, lossless, cheap to load; "file": the original bytes, ten to a hundred
    times smaller, decoded while training; "video": encoded anew at this size, decoded fast."""
    group: Count = 8
    """Frames from one key frame to the next of videos that are encoded anew. Ours: to reach a clip
    of 17 frames, 3.5 others are decoded on average."""
    quality: Annotated[int, Range(0, 51)] = 18
    """x264's CRF of such videos; 18 is its customary "visually lossless"."""
    drop_cuts: bool = False
    """Cut clips within shots only; ``pvvae.data.video.crops`` says what a hard cut is."""
    shards: Count = 16
    """Fewest tars, if there are as many clips; one for each of the paper's 16 processes."""
    clips_per_shard: Count = 256
    """Most clips in a tar: 1.1 GB of arrays at 256 x 340 (ours; 50 MB to 10 GB do)."""
    enlarge: bool = True
    """Whether smaller sources are enlarged to ``short_side``; otherwise they keep their size."""
    fast_decode: bool | None = None
    """Whether re-encoded videos use x264's tuning for fast decoding; null is true, except
    in a folder that was begun without it."""
    aligned_chroma: bool | None = None
    """Whether re-encoded videos have their chroma where decoders expect it; null is true, except
    in a folder that was begun without it."""

    def __post_init__(self) -> None:
        check_ranges(self)
        if self.store not in (known := get_args(Store)):
            raise ConfigError(f"store must be one of {', '.join(known)}; got {self.store!r}")
        if self.store == "file" and self.fps is not None:
            raise ConfigError(
                "--fps: needs --store frames or video; --store file keeps files whole"
            )

    def plain(self) -> dict[str, Any]:
        """The settings as stored in an index. Newer ones are omitted at their ``UNSTATED`` values,
        since runs identify their data by the index."""
        values = asdict(self)
        values |= {key: self.store == "video" and bool(values[key]) for key in ENCODING}
        return {k: v for k, v in values.items() if (k, v) not in UNSTATED.items()}

    def stored_side(self, side: int) -> int:
        """The shorter side of the clips of a source whose own is ``side``."""
        return self.short_side if self.enlarge else min(self.short_side, side)

    @property
    def span(self) -> int:
        """Source frames from the first to the last frame of a clip."""
        return (self.frames - 1) * self.stride + 1

    def thinning(self, fps: float) -> float:
        """The number of source frames per kept frame, for a video recorded at ``fps``."""
        return max(fps / self.fps, 1.0) if self.fps and fps else 1.0

    def reach(self, fps: float) -> int:
        """The number of source frames that one clip spans, for a video recorded at ``fps``."""
        return int((self.span - 1) * self.thinning(fps)) + 1

    def stored_rate(self, fps: float) -> float:
        """The frame rate of the stored clips of a video recorded at ``fps``."""
        return fps if self.store == "file" else fps / self.thinning(fps) / self.stride

    @property
    def smallest_side(self) -> int:
        """The least shorter side that is accepted."""
        if self.min_side is not None:
            return self.min_side
        return self.short_side // 2 if self.enlarge else min(self.short_side // 2, SMALLEST)
