"""The switch that forbids downloads of weights."""

import importlib
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar

_FROM_CACHE = ContextVar("from_cache", default=False)


def is_offline() -> bool:
    """Whether ``PVVAE_OFFLINE`` is set, so that only local files and caches may be read."""
    return _FROM_CACHE.get() or os.environ.get("PVVAE_OFFLINE", "").lower() not in (
        "",
        "0",
        "false",
        "no",
    )


@contextmanager
def hub_follows_offline(*, always: bool = False) -> Iterator[None]:
    """Keep the Hugging Face client offline in this context, in offline mode or if ``always``.

    ``local_files_only`` is not enough: the client still sends requests of its own.
    """
    settings = vars(importlib.import_module("huggingface_hub.constants"))
    before = settings["HF_HUB_OFFLINE"]
    settings["HF_HUB_OFFLINE"] = before or always or is_offline()
    try:
        yield
    finally:
        settings["HF_HUB_OFFLINE"] = before


def cache_first[T](load: Callable[[], T]) -> T:
    """Load as if offline, and ask the hub only if that fails.

    Behind a firewall, the hub's clients wait for minutes or crash although the cache has it all.
    """
    if not is_offline():
        token = _FROM_CACHE.set(True)
        try:
            with suppress(OSError, ValueError), hub_follows_offline():
                return load()
        finally:
            _FROM_CACHE.reset(token)
    with hub_follows_offline():
        return load()
