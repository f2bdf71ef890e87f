"""Frames, height and width of a config's clips; defaults are the paper's."""

from collections.abc import Sequence
from dataclasses import dataclass

from arch.interface import Backbone
from arch.ranges import Count, Length, Pixels, Positive
from pvvae.data.held_out import HeldOutClips, held_out_clips
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError, said_of


def latent_grid(
    backbone: Backbone, *, clip: tuple[int, int, int], where: str = ""
) -> tuple[int, int, int]:
    """(t, h, w) of the latents that a backbone makes of clips of this shape.

    Args:
        backbone: may be on the meta device.
        clip: the clips' frames, height and width.
        where: the prefix of error messages; by default, the config key that is at fault.

    Raises:
        ConfigError: for clips that the backbone does not take, with the nearest that it does.
    """
    frames, height, width = clip
    with said_of(where or "frames"):
        groups = backbone.latent_frames(frames)
    with said_of(where):  # which begins with height or width
        backbone.check_size(height, width)
    return groups, height // backbone.stride.space, width // backbone.stride.space


@dataclass(frozen=True, kw_only=True)
class FrameSize:
    """Base of configs with one size of frames."""

    height: Pixels = 256
    """Frame height in pixels (section 4.1)."""
    width: Pixels = 256
    """Frame width in pixels (section 4.1)."""


@dataclass(frozen=True, kw_only=True)
class ClipRate:
    """Base of configs that choose the rate of their clips."""

    frame_stride: Count = 1
    """Keep every n-th frame."""
    fps: Positive | None = None
    """Frame rate to resample to, by the videos' timestamps; null goes by ``frame_stride``. Clips
    that are too short, or have a lower frame rate, are left out."""

    def check_rate(self) -> None:
        """Raise a ConfigError if both ``fps`` and ``frame_stride`` are set."""
        if self.fps is not None and self.frame_stride != 1:
            raise ConfigError("fps: takes frames by their times; leave out frame_stride")


@dataclass(frozen=True, kw_only=True)
class ClipShape(FrameSize):
    """Base of configs with one shape of clips."""

    frames: Length = 17
    """Frames per clip (section 4.1)."""

    @property
    def size(self) -> str:
        """The clip shape as the string ``TxHxW``, which results use."""
        return f"{self.frames}x{self.height}x{self.width}"

    def grid(self, backbone: Backbone, *, where: str = "") -> tuple[int, int, int]:
        """(t, h, w) of a clip's latents; ``where`` and errors are those of :func:`latent_grid`."""
        clip = self.frames, self.height, self.width
        return latent_grid(backbone, clip=clip, where=where)

    def held_out_clips(
        self,
        folder: str | ShardIndex,
        *,
        limit: int | None = None,
        stride: int = 1,
        fps: float | None = None,
        partly: bool = False,
        sides: Sequence[Sequence[int]] = (),
    ) -> HeldOutClips:
        """Deterministic clips of this shape from a folder of shards.

        The arguments are those of :func:`pvvae.data.held_out.held_out_clips`.

        Raises:
            ConfigError: if there are no shards, or their samples are too short or too small.
        """
        return held_out_clips(
            folder,
            frames=self.frames,
            height=self.height,
            width=self.width,
            limit=limit,
            stride=stride,
            fps=fps,
            partly=partly,
            sides=sides,
        )
