"""The source frames that stage pick_clips keeps, for the judge of the overfitting test."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.files import write_array, write_json
from pvvae.run.folder import ORIGINS

FRAMES = "clips/source.npy"


@dataclass(frozen=True)
class PickedClips:
    """The clips that are memorised."""

    origins: dict[str, str]
    """By the name of its class, where each is from."""
    frames: Frames
    """(N, T, H, W, 3), in that order: decoded from the source files, and never compressed again."""

    def write(self, run: Path) -> None:
        """Keep them in a run folder."""
        write_array(run / FRAMES, self.frames)
        write_json(run / ORIGINS, {**formats.stamp(), "origins": list(self.origins.items())})

    @classmethod
    def read(cls, run: Path) -> "PickedClips":
        """Those of a run of pick_clips; ConfigError if it lacks them."""
        origins = formats.check(read_object(run / ORIGINS), run / ORIGINS)["origins"]
        try:
            return cls(dict(origins), np.load(run / FRAMES))
        except (OSError, ValueError, EOFError):
            raise ConfigError(f"{run / FRAMES}: cannot be read; delete {run} and repeat") from None
