"""The CUDA 12 runtime, which xformers' wheels link to although torch brings CUDA 13."""

import contextlib
import ctypes
import importlib.metadata
from functools import cache

DISTRIBUTION = "nvidia-cuda-runtime-cu12"
LIBRARY = "nvidia/cuda_runtime/lib/libcudart.so.12"


@cache
def load_for_xformers() -> None:
    """Load the runtime if both are installed. Call this before anything imports xformers.

    pip puts the library where the dynamic loader does not look. Without it, xformers imports with a
    warning and then refuses every call.
    """
    with contextlib.suppress(importlib.metadata.PackageNotFoundError, OSError):
        importlib.metadata.distribution("xformers")
        ctypes.CDLL(str(importlib.metadata.distribution(DISTRIBUTION).locate_file(LIBRARY)))
