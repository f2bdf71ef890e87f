"""Random generators derived from the seed and the purpose of a draw.

No generator state is ever stored: a resumed run repeats itself because step 1,000 draws the same
numbers whether or not step 999 ran in this process.
"""

import hashlib
import random
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import numpy as np

if TYPE_CHECKING:  # packing derives keys too, and must not wait for torch
    import torch


def key(*parts: int | str) -> int:
    """A 63-bit seed from a path of names and numbers, e.g. ``key(seed, "posterior", index)``."""
    text = "/".join(str(part) for part in parts)
    digest = hashlib.blake2b(text.encode(), digest_size=8).digest()
    return int.from_bytes(digest, "little") >> 1


def torch_generator(*parts: int | str) -> torch.Generator:
    """A torch generator seeded by ``parts``; on the CPU, so draws do not depend on the device."""
    import torch

    return torch.Generator().manual_seed(key(*parts))


def numpy_generator(*parts: int | str) -> np.random.Generator:
    """A numpy generator seeded by ``parts``, as in :func:`key`."""
    return np.random.default_rng(key(*parts))


def seed_layers(*parts: int | str) -> None:
    """Seed the global generators of torch, Python and NumPy, from which layers may draw."""
    import torch

    torch.default_generator.manual_seed(seed := key("layers", *parts))
    for generator in torch.cuda.default_generators:
        generator.manual_seed(seed)
    random.seed(seed)
    np.random.seed(seed % 2**32)


def host_state() -> tuple[Any, Any]:
    """The state of Python's and NumPy's global generators."""
    return random.getstate(), np.random.get_state()


@contextmanager
def drawing_from(state: tuple[Any, Any]) -> Iterator[None]:
    """Run a block from a :func:`host_state`, and leave those generators as they were before it."""

    def put(python: Any, numpy: Any) -> None:
        random.setstate(python)
        np.random.set_state(numpy)

    before = host_state()
    put(*state)
    try:
        yield
    finally:
        put(*before)
