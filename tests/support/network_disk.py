"""A network disk, which hides new files until their folder is listed, and has outages."""

import builtins
import errno
import io
import os
import re
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from pvvae import outages
from pvvae.data.shards import tars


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


class Outages:
    """Lets the calls that touch files below some folders fail, in this process and its forks."""

    CALLS = (
        *((io, "open"), (builtins, "open")),
        *((os, name) for name in ("stat", "listdir", "mkdir", "replace", "fsync")),
    )

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.fails: Callable[[str, str], bool] = lambda call, path: False
        """Takes the name of a call and its path."""
        self.number = errno.EIO
        self.met: list[tuple[str, str]] = []
        monkeypatch.setattr(outages, "PAUSES", (0.0,))
        for module, name in self.CALLS:
            monkeypatch.setattr(module, name, self._failing(name, getattr(module, name)))
        # Only for the reader of clips, because others need this name to be a class.
        changed = vars(io) | {"FileIO": self._failing("FileIO", io.FileIO)}
        monkeypatch.setattr(tars, "io", SimpleNamespace(**changed))

    def first(self, times: int, chosen: Callable[[str, str], bool]) -> None:
        """Fail each of the chosen calls, for each path, ``times`` times."""
        self.fails = lambda *asked: chosen(*asked) and self.met.count(asked) < times

    def _failing(self, call: str, function: Callable[..., Any]) -> Callable[..., Any]:
        def asked(name: Any = ".", *arguments: Any, **more: Any) -> Any:
            path = os.readlink(f"/proc/self/fd/{name}") if call == "fsync" else str(name)
            path = re.sub("[0-9a-f]{32}", "", path)  # a random name is new at each attempt
            if self.fails(call, path):
                self.met.append((call, path))
                raise OSError(self.number, os.strerror(self.number), path)
            return function(name, *arguments, **more)

        return asked
