"""Looking up a stage's interface and inputs from plain data, without importing the stage."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, get_args

from pvvae.run.interface import DECLARED, Input, Interface, Output
from pvvae.run.provenance_file import read_provenance
from pvvae.run.undeclared import guessed_input, guessed_interface

INTERFACE = "interface"
"""Key in provenance.json: what the run's stage declared."""
INDEXED = ("shards", "latents")
"""Inputs that are identified by their index, and so may move while a run continues."""


@dataclass(frozen=True, kw_only=True)
class NamedInput(Input):
    """An input, with the path or name that a config gives it."""

    name: str


def interface_of(plain: Mapping[str, Any], run: Path | None = None) -> Interface:
    """The interface of a config's stage: as imported, as stored in ``run``, or else guessed."""
    return _declared(plain, run) or guessed_interface(plain)


def stage_order(stage: str) -> tuple[int, str]:
    """A sort key that puts the method's stages in order, and all others last by name."""
    outputs = get_args(Output)
    last = outputs.index("continuation_scores")
    return min(outputs.index(interface_of({"stage": stage}).output), last), stage


def declared_inputs(plain: Mapping[str, Any], run: Path | None = None) -> dict[str, NamedInput]:
    """The inputs that a config sets, by key. Their order decides the digest of ``accept_data``.

    A stage cannot know the keys of registered networks and losses, so those are guessed.
    """
    interface, found = _declared(plain, run), {}
    for key, text, is_registered in _strings(plain, ""):
        one = interface.inputs.get(re.sub(r"\[\d+\]", "", key)) if interface else None
        if one is None and (is_registered or not interface) and key not in ("stage", "run"):
            one = guessed_input(key, str(plain.get("stage")))
        if one is not None:
            found[key] = NamedInput(**vars(one), name=text)
    last = sorted((key for key in found if found[key].holds in INDEXED), key=lambda key: "[" in key)
    return {key: found[key] for key in (*(key for key in found if key not in last), *last)}


def _declared(plain: Mapping[str, Any], run: Path | None) -> Interface | None:
    if (stage := str(plain.get("stage"))) in DECLARED or run is None:
        return DECLARED.get(stage)
    stored = read_provenance(run).get(INTERFACE) or {}
    with suppress(AttributeError, LookupError, TypeError, ValueError):  # absent or damaged
        inputs = {key: Input(**one) for key, one in stored["inputs"].items()}
        return Interface(**stored | {"inputs": inputs})
    return None


def _strings(value: Any, key: str, is_registered: bool = False) -> Iterator[tuple[str, str, bool]]:
    """Each string that can be a path, its key, and whether it is in a section with a ``name``."""
    if isinstance(value, str) and value and "\0" not in value:
        yield key, value, is_registered
    for i, item in enumerate(value if isinstance(value, list | tuple) else ()):
        yield from _strings(item, f"{key}[{i}]", is_registered)
    for name, item in value.items() if isinstance(value, Mapping) else ():
        inside = is_registered or (bool(key) and "name" in value)
        yield from _strings(item, f"{key}.{name}".removeprefix("."), inside)
