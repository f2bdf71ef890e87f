"""Which of a config's plugin files its run uses, so that editing another one outdates nothing."""

import dataclasses
import inspect
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from types import ModuleType
from typing import Any

from arch import registry
from pvvae.run.declarations import declared_inputs, interface_of

NETWORK_INPUTS = ("weights", "encoder", "generator")


def unused_plugins(config: Any, plain: Mapping[str, Any]) -> set[str]:
    """The plugins that only define networks, losses or stages which ``config`` does not choose.

    A stage that evaluates a trained network may need any plugin but a metric to rebuild it.
    """
    reads_network = any(one.holds in NETWORK_INPUTS for one in declared_inputs(plain).values())
    rebuilds = reads_network and not interface_of(plain).trains
    if interface_of(plain).output == "denoiser" and plain.get("sampler"):
        config = dataclasses.replace(config, sampler=None)  # training only recommends that one
    used, unused = set(_modules_of(config)), set()
    for name in config.plugins:
        with suppress(FileNotFoundError):
            module = registry.load_plugin(Path(name))
            choices = _choices(module)
            may_need = rebuilds and not all(hasattr(one, "only_measures") for one in choices)
            if module.__name__ not in used and choices and not may_need:
                unused.add(name)
    return unused


def _modules_of(value: Any) -> Iterator[str]:
    """The modules that define the classes of a config and of all its sections."""
    if dataclasses.is_dataclass(value):
        yield from (base.__module__ for base in inspect.getmro(type(value)))
        value = [getattr(value, field.name) for field in dataclasses.fields(value)]
    if isinstance(value, Mapping | list | tuple):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from _modules_of(part)


def _choices(module: ModuleType) -> list[type]:
    """The stages and registered configs that it defines. A file with none may affect every run."""
    classes = (one for one in vars(module).values() if isinstance(one, type))
    own = (one for one in classes if one.__module__ == module.__name__)
    return [one for one in own if one.__name__ == "Config" or "name" in vars(one)]
