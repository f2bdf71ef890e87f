"""Marks on kernels that were installed without a GPU. No network uses one until it is verified."""

import os
import sys
from functools import cache
from pathlib import Path

from arch.layers.attention.optional import constant

UNVERIFIED = "has not been verified on a GPU; `pvvae doctor` on a GPU node does that"


def mark_of(name: str) -> Path:
    """The file that exists while a package is unverified. It is deleted with the environment."""
    return Path(sys.prefix, f"pvvae-unverified-{name}")


@constant
def is_unverified(name: str) -> bool:
    """Whether a package had its mark when this process first asked."""
    return _has_mark(name)


@cache
def _has_mark(name: str) -> bool:
    return os.path.exists(mark_of(name))
