"""What programs can rely on, as plain data: commands, flags, Python names and config values.

Run as a script in a release's folder, it prints this for that release and its manual.
"""

import argparse
import dataclasses
import importlib
import inspect
import json
import re
from annotationlib import Format
from collections.abc import Iterator
from operator import attrgetter
from pathlib import Path
from typing import Any, get_args, get_type_hints

REQUIRED = "<required>"
IN_PROSE = {"pvvae.data.shards.index": ["ShardIndex.open", "ShardIndex.captions"]}
"""Public names that the manual gives in a sentence."""


def commands(parser: argparse.ArgumentParser) -> dict[str, Any]:
    """Flags, positional arguments, choices and defaults of each command."""
    own: dict[str, Any] = {}
    found = {parser.prog: own}
    positional = [action for action in parser._actions if not action.option_strings]
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for command in action.choices.values():
                found |= commands(command)
            continue
        facts: dict[str, Any] = {str(choice): "choice" for choice in action.choices or ()}
        if not action.required:
            facts["optional"] = True
        if isinstance(action.default, int | float | str) and action.nargs != 0:
            facts["default"] = action.default
        own |= dict.fromkeys(action.option_strings or [str(positional.index(action))], facts)
    return found


def documented_imports(root: Path = Path()) -> dict[str, list[str]]:
    """By module, the names in the table of docs/api.md and those that the examples import."""
    rows = re.findall(r"^\| `([\w.]+)` \|(.*?)\|", (root / "docs/api.md").read_text(), re.M)
    rows = [row for row in rows if row[0].partition(".")[0] in ("arch", "pvvae")]
    for page in (root / "README.md", *root.glob("docs/*.md")):
        rows += re.findall(r"^from ((?:arch|pvvae)\.[\w.]+) import (.*)", page.read_text(), re.M)
    found = {module: set(names) for module, names in IN_PROSE.items()}
    for module, names in rows:
        found.setdefault(module, set()).update(re.findall(r"\w+", names))
    return {module: sorted(names) for module, names in found.items()}


def python_names(imports: dict[str, list[str]]) -> dict[str, Any]:
    """Parameters of those of these functions and classes that exist, and of their methods."""
    found = {}
    for module, name in ((key, one) for key in imports for one in imports[key]):
        try:
            value = attrgetter(name)(importlib.import_module(module))
        except ImportError, AttributeError:
            continue
        found[f"{module}.{name}"] = _parameters(value)
        for base in value.__mro__ if inspect.isclass(value) else ():
            if base.__module__.startswith(("arch.", "pvvae.")):
                members = [member for member in vars(base) if not member.startswith("_")]
                found |= {f"{module}.{name}.{m}": _parameters(getattr(value, m)) for m in members}
    return found


def _parameters(value: Any) -> dict[str, Any]:
    if not (inspect.isroutine(value) or inspect.isclass(value)):
        return {}
    try:
        parameters = inspect.signature(value, annotation_format=Format.STRING).parameters.values()
    except ValueError:  # exceptions have no signature
        return {}
    found: dict[str, Any] = {}
    for position, parameter in enumerate(parameters):
        if parameter.kind in (parameter.VAR_KEYWORD, parameter.VAR_POSITIONAL):
            continue
        facts = found[parameter.name] = {}
        if parameter.kind is not parameter.KEYWORD_ONLY:
            facts["position"] = position
        if isinstance(parameter.default, int | float | str | None):
            facts["default"] = parameter.default
    return found


def config_classes() -> dict[str, type]:
    """The dataclass behind each stage and shipped network, and behind each of their sections."""
    from arch import registry
    from stages import program

    found = {}

    def visit(path: str, hint: Any) -> None:
        if inspect.isclass(hint) and dataclasses.is_dataclass(hint):
            found[path] = hint
            for key, inner in get_type_hints(hint).items():
                visit(f"{path}.{key}", inner)
        for inner in get_args(hint):
            visit(path, inner)

    for stage in program.names():
        visit(stage, importlib.import_module(program._modules()[stage]).Config)
    for family in registry.families():
        for name in registry.names(family):
            visit(f"{family.__name__}:{name}", registry.lookup(family, name))
    return found


def config_keys() -> dict[str, Any]:
    """Every config key with its default."""
    from pvvae.config import encode

    return {
        path: {
            field.name: REQUIRED if field.default is dataclasses.MISSING else encode(field.default)
            for field in dataclasses.fields(config)
        }
        for path, config in config_classes().items()
    }


def shipped_configs() -> dict[str, Any]:
    """What each file below ./configs resolves to; only stages have defaults filled in."""
    from pvvae.config import read_yaml
    from stages import program

    found = {}
    for path in sorted(Path("configs").rglob("*.yaml")):
        data = read_yaml(path)
        runnable = "stage" in data and "run" in data
        found[str(path)] = program.resolved(program.load(path, [])[1]) if runnable else data
    return found


def surface(imports: dict[str, list[str]]) -> dict[str, Any]:
    """All of the above, as JSON would return it."""
    from launchers import cli

    parts = {
        "commands": commands(cli.parser()),
        "imports": imports,
        "python": python_names(imports),
        "keys": config_keys(),
        "configs": shipped_configs(),
    }
    return dict(json.loads(json.dumps(parts)))


def broken(then: Any, now: Any, where: str = "") -> Iterator[str]:
    """What was removed or changed. Additions are allowed, as is a default for a required key."""
    if isinstance(then, dict) and isinstance(now, dict):
        for key, value in then.items():
            if key in now:
                yield from broken(value, now[key], f"{where}{key} ")
            else:
                yield f"{where}{key} is gone"
    elif isinstance(then, list) and isinstance(now, list) and len(then) == len(now):
        yield from broken(dict(enumerate(then)), dict(enumerate(now)), where)
    elif then not in (now, REQUIRED):
        yield f"{where}was {then!r}, is {now!r}"


if __name__ == "__main__":
    print(json.dumps(surface(documented_imports()), sort_keys=True))
