"""The named phases of a training step, which profiles and ``pvvae debug`` show.

They are ``encoder``, ``decoder``, ``denoiser``, ``discriminator``, ``backward``, ``optimizer``, and
``loss.NAME`` for each loss.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from contextvars import ContextVar

import torch

LISTENER = ContextVar[Callable[[str], AbstractContextManager[object]] | None](
    "phase listener", default=None
)
"""Gives the context in which a phase runs, in place of the profiler's."""


def phase(name: str) -> AbstractContextManager[object]:
    """The context for a phase. It does nothing unless a profiler or a listener is on."""
    if torch.compiler.is_compiling():
        return nullcontext()
    if listener := LISTENER.get():
        return listener(name)
    is_profiled = torch.autograd._profiler_enabled()  # type: ignore[attr-defined]
    return torch.profiler.record_function(name) if is_profiled else nullcontext()
