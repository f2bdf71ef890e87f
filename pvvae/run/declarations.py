"""Looking up what a stage has declared, without importing it, and reading ``provenance.json``.

``plain`` is a config as a dictionary, whose key ``stage`` names the stage. If this process has
imported that stage, its declaration is used, and otherwise the copy in the run's provenance.
Failing both, ``pvvae.stored.interfaces`` infers it from names.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, get_args

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.run.interface import DECLARED, Input, Interface, Output
from pvvae.stored.interfaces import undeclared_input, undeclared_interface
from pvvae.stored.steps import PROVENANCE as PROVENANCE
from pvvae.stored.steps import upgraded

NEW_DATA_STEP = "new_data_step"
"""Key of the step after which a training run last went on with other data."""


def read_provenance(folder: Path) -> dict[str, Any]:
    """A run's provenance; empty if it is missing or unreadable, since a run works without it.

    Raises:
        NewerFormatError: if the run is from a newer release.
    """
    try:
        provenance = read_object(folder / PROVENANCE)
    except ConfigError:
        return {}
    formats.check(provenance, folder / PROVENANCE)
    return upgraded("provenance", provenance)


INTERFACE = "interface"
"""The key under which a run's provenance.json stores the declaration of its stage."""
INDEXED = ("shards", "latents")
"""The kinds of input that have an index file. A run recognises them by that file's digest, so it
can resume after they have been moved."""
NETWORK_INPUTS = ("weights", "encoder", "generator")
"""The kinds of input that are trained networks."""


@dataclass(frozen=True, kw_only=True)
class NamedInput(Input):
    """An input, with the path or name that a config gives it."""

    name: str


def interface_of(plain: Mapping[str, Any], run: Path | None = None) -> Interface:
    """The interface of the stage that a config names. It is guessed if none was declared."""
    return _declared(plain, run) or Interface(**undeclared_interface(plain))


def stage_order(stage: str) -> tuple[int, str]:
    """A key that sorts the paper's stages in pipeline order, followed by all others by name."""
    outputs = get_args(Output)
    last = outputs.index("continuation_scores")
    return min(outputs.index(interface_of({"stage": stage}).output), last), stage


def declared_inputs(plain: Mapping[str, Any], run: Path | None = None) -> dict[str, NamedInput]:
    """The inputs to which a config gives a value, by the path of their key.

    A stage cannot declare the keys of a registered network or loss, which may come from a plugin.
    Inputs in such sections are therefore guessed from the names of their keys.

    Shards and latents come last. Do not change this order: the digests that users have given as
    ``accept_data`` were computed from the inputs in this order.
    """
    interface, found = _declared(plain, run), {}
    for key, text, is_registered in _strings(plain, ""):
        one = interface.inputs.get(re.sub(r"\[\d+\]", "", key)) if interface else None
        if one is None and (is_registered or not interface) and key not in ("stage", "run"):
            one = Input(**undeclared_input(key, str(plain.get("stage"))))
        if one is not None:
            found[key] = NamedInput(**vars(one), name=text)
    last = sorted((key for key in found if found[key].holds in INDEXED), key=lambda key: "[" in key)
    return {key: found[key] for key in (*(key for key in found if key not in last), *last)}


def registered_texts(plain: Mapping[str, Any]) -> tuple[str, ...]:
    """The strings that a config gives to its networks and losses, which a plugin may interpret."""
    found = _strings(plain, "")
    return tuple(text for key, text, is_own in found if is_own and not key.endswith(".name"))


def _declared(plain: Mapping[str, Any], run: Path | None) -> Interface | None:
    if (stage := str(plain.get("stage"))) in DECLARED or run is None:
        return DECLARED.get(stage)
    stored = read_provenance(run).get(INTERFACE) or {}
    with suppress(AttributeError, LookupError, TypeError, ValueError):  # absent or damaged
        inputs = {key: Input(**one) for key, one in stored["inputs"].items()}
        return Interface(**stored | {"inputs": inputs})
    return None


def _strings(value: Any, key: str, is_registered: bool = False) -> Iterator[tuple[str, str, bool]]:
    """Yield ``(key, text, is_registered)`` for each string in ``value`` that could be a path.

    ``is_registered`` is true inside a section that chooses a network or a loss by its ``name``.
    """
    if isinstance(value, str) and value and "\0" not in value:
        yield key, value, is_registered
    for i, item in enumerate(value if isinstance(value, list | tuple) else ()):
        yield from _strings(item, f"{key}[{i}]", is_registered)
    for name, item in value.items() if isinstance(value, Mapping) else ():
        inside = is_registered or (bool(key) and "name" in value)
        if item is not None and not isinstance(item, int | float):
            yield from _strings(item, f"{key}.{name}".removeprefix("."), inside)
