"""What the user asked for when starting a run, as opposed to what the release supplied."""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.config.reading import read_config_file
from pvvae.config.shipped import find_config, shipped_name


@dataclass(frozen=True, kw_only=True)
class Request:
    """The sources of a run's settings."""

    shipped: tuple[str, ...]
    """The shipped configs that the user named or extended."""
    stated: tuple[str, ...]
    """Paths of the keys that the user's own files and overrides set."""


CURRENT: ContextVar[Request | None] = ContextVar("request", default=None)


@contextmanager
def recording(request: Request) -> Iterator[None]:
    """Store ``request`` in the provenance of a run that begins inside this block."""
    token = CURRENT.set(request)
    try:
        yield
    finally:
        CURRENT.reset(token)


def request_of(path: Path, sets: Mapping[str, Any]) -> Request:
    """The request of a config file that ``read_yaml`` has accepted, with its overrides."""
    shipped, stated = [], set(_paths(sets))
    files = [path]
    for file in files:
        if name := shipped_name(file):
            shipped.append(name)
            continue
        data = read_config_file(file)
        bases = data.pop("extends", None) or []
        bases = [bases] if isinstance(bases, str) else bases
        files += [find_config(base, file.parent) for base in bases]
        stated.update(_paths(data))
    return Request(shipped=tuple(shipped), stated=tuple(sorted(stated)))


def stated_before(
    provenance: Mapping[str, Any], path: Path, request: Request
) -> tuple[str, ...] | None:
    """The keys that the user set when a run began; None if it began from other configs."""
    if "request" in provenance:
        before = codec.decode(Request, provenance["request"], "provenance.json: request")
        return before.stated if before.shipped == request.shipped else None
    # pvvae 0.1.0 recorded only the command line.
    name = re.escape(shipped_name(path) or path.name)
    found = re.search(rf"[ /]{name}( .*)?$", str(provenance.get("command")))
    return tuple(re.findall(r" ([\w.]+)=", found[1] or "")) if found else None


def _paths(data: Mapping[str, Any], prefix: str = "") -> Iterator[str]:
    for key, value in data.items():
        if isinstance(value, Mapping) and value:
            yield from _paths(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}".removesuffix(".like")  # which states a whole network
