"""What each tile's layers remember from one chunk of a video to the next."""

import pickle
import tempfile
from collections import deque
from typing import IO, Any

import torch
from torch import Tensor

from arch.interface import Past
from pvvae.errors import ConfigError

IN_MEMORY = 2**27
"""Bytes of pasts that a CPU keeps in memory. Ours: a small network needs no file at 720p."""


class TilePasts:
    """A queue of pasts that overflows into a temporary file.

    Together, the pasts of all tiles are larger than that of the whole picture, since tiles overlap.
    """

    def __init__(self, device: torch.device, *, is_single: bool, gpu_bytes: int | None) -> None:
        """Make an empty queue.

        Args:
            device: where the tensors are.
            is_single: whether there will be only one past, which a file could not make smaller.
            gpu_bytes: how much may stay on a GPU; None is what fits into half of its memory.
        """
        self._is_single, self._gpu_bytes = is_single, gpu_bytes
        self._device, self._bytes = device, 0
        self._kept: deque[Past] = deque()
        self._file: IO[bytes] | None = None
        self._read = 0

    def put(self, past: Past) -> None:
        """Add the next tile's past. All are added before the first is taken.

        Raises:
            ConfigError: if the temporary folder is full.
        """
        self._bytes += past_bytes(past)
        if self._file is None and (self._is_single or self._has_room()):
            self._kept.append(past)
            return
        try:
            # Without a name, the file disappears with the process, however that ends.
            self._file = self._file or tempfile.TemporaryFile()  # noqa: SIM115
            pickle.dump(past, self._file, pickle.HIGHEST_PROTOCOL)
            self._file.flush()
        except OSError as error:
            raise ConfigError(
                f"{tempfile.gettempdir()}: cannot keep the tiles' earlier frames there "
                f"({error.strerror}); set TMPDIR to a folder with more room"
            ) from None

    def take(self) -> Past:
        """Remove and return the oldest past."""
        if self._kept:
            return self._kept.popleft()
        assert self._file is not None
        self._file.seek(self._read)
        past: Past = pickle.load(self._file)
        self._read = self._file.tell()
        return past

    def close(self) -> None:
        """Free the memory and the file."""
        self._kept.clear()
        if self._file is not None:
            self._file.close()

    def _has_room(self) -> bool:
        if self._device.type != "cuda":
            return self._bytes <= IN_MEMORY
        if self._gpu_bytes is not None:
            return self._bytes <= self._gpu_bytes
        # A GPU would wait for the disk, so it keeps what fits into half of its memory.
        _, total = torch.cuda.mem_get_info(self._device)
        return torch.cuda.memory_allocated(self._device) <= total / 2


def past_bytes(past: Any) -> int:
    """The size of all tensors in a past."""
    if isinstance(past, Tensor):
        return past.nbytes
    return sum(map(past_bytes, past)) if isinstance(past, tuple | list) else 0
