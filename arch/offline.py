"""The switch that forbids downloads of weights."""

import importlib
import os
from collections.abc import Iterator
from contextlib import contextmanager


def is_offline() -> bool:
    """Whether ``PVVAE_OFFLINE`` is set, so that only local files and caches may be read."""
    return os.environ.get("PVVAE_OFFLINE", "").lower() not in ("", "0", "false", "no")


@contextmanager
def hub_follows_offline() -> Iterator[None]:
    """Put the installed client of the Hugging Face hub in offline mode meanwhile, if we are.

    ``local_files_only`` is not enough: the client still sends requests of its own.
    """
    settings = vars(importlib.import_module("huggingface_hub.constants"))
    before = settings["HF_HUB_OFFLINE"]
    settings["HF_HUB_OFFLINE"] = before or is_offline()
    try:
        yield
    finally:
        settings["HF_HUB_OFFLINE"] = before
