"""A cache of I3D features of real clips, shared by runs.

Methods are compared against the same real clips, and I3D is most of an evaluation's time. A file is
found by the clip's pixels and by what moves a feature in its last bits: weights, frames seen, and
the kernels of this machine.
"""

import hashlib
from collections.abc import Callable
from functools import partial
from pathlib import Path

import torch
from safetensors import SafetensorError
from safetensors.torch import load_file, save_file
from torch import Tensor

from pvvae.files import can_write, write_atomic
from pvvae.metrics.fvd import FVD
from pvvae.metrics.i3d import SIDE

KEY = "features"
VERSION = 2
"""Version of what I3D and its preprocessing compute here; raised when any bit of it changes."""


class FeatureCache:
    """A folder with a file for each clip, whole or absent; any number of runs may share it."""

    def __init__(
        self, features: Callable[[Tensor], Tensor], *, how: str, folder: Path | None
    ) -> None:
        """Args:
        features: measures what is not there.
        how: names all that its results depend on.
        folder: made with its first file; None keeps nothing.
        """
        self._features, self._how, self._folder = features, how, folder

    def of(self, clip: Tensor) -> Tensor:
        """Features (1, d) of a clip (1, T, H, W, 3), uint8, on the CPU.

        Raises:
            ConfigError: for clips that cannot be measured, or if the disk is full.
        """
        if self._folder is None:
            return self._features(clip)
        path = self._folder / f"{self._digest(clip)}.safetensors"
        try:
            return load_file(path)[KEY]
        except (OSError, SafetensorError):  # absent or damaged: made anew
            features = self._features(clip)
            if can_write(self._folder):  # another user's cache is only read
                write_atomic(path, partial(save_file, {KEY: features.contiguous()}), shared=True)
            return features

    def _digest(self, clip: Tensor) -> str:
        what = f"{self._how} {tuple(clip.shape)}".encode()
        return hashlib.sha256(what + clip.numpy().tobytes()).hexdigest()


class KnownFeatures(FeatureCache):
    """The cache of I3D's features."""

    def __init__(self, videos: FVD, *, folder: Path | None, device: torch.device) -> None:
        """``videos`` measures what is not in ``folder``, on ``device``."""
        how = (VERSION, videos.weights_digest(), videos.rule, torch.__version__, *_kernels(device))
        words = " ".join(map(str, how if videos.side == SIDE else (*how, videos.side)))
        super().__init__(videos.features_of, how=words, folder=folder)


def _kernels(device: torch.device) -> tuple[object, ...]:
    """What decides in which order a device adds."""
    if device.type == "cuda":
        return torch.cuda.get_device_name(), torch.backends.cudnn.version()  # type: ignore[no-untyped-call]
    return device.type, torch.backends.cpu.get_cpu_capability(), torch.get_num_threads()
