"""A network disk, on which a file that was once missing stays so until its folder is listed."""

import errno
import io
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest


def hide(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let this process have asked for a file before another machine wrote it."""
    hidden = {str(path)}

    def hiding(call: Callable[..., Any]) -> Callable[..., Any]:
        def asked(name: Any, *arguments: Any, **more: Any) -> Any:
            if str(name) in hidden:
                raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(name))
            return call(name, *arguments, **more)

        return asked

    def listing(folder: Any) -> list[str]:
        if str(folder) == str(path.parent):
            hidden.clear()
        return listed(folder)

    listed = os.listdir
    monkeypatch.setattr(os, "listdir", listing)
    monkeypatch.setattr(os, "stat", hiding(os.stat))
    monkeypatch.setattr(io, "open", hiding(io.open))
