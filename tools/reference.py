"""The reference in one file: every command, option and config key, with type, default and meaning.

    python -m tools.reference            print it
    python -m tools.reference --write    write docs/reference.md

Who changes a name, a type or a default in that file changes something that users have typed: it
needs a line in the CHANGELOG too.
"""

import argparse
import ast
import dataclasses
import functools
import inspect
import itertools
import re
import sys
import textwrap
import types
import typing
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, get_args, get_origin, get_type_hints

from arch import registry
from launchers import cli
from launchers.pipelines.pipeline import PipelineFile
from launchers.shipped_configs import config_named
from launchers.tables.generation import GenerationTable
from launchers.tables.reconstruction import ReconstructionTable
from pvvae.study.spec.study import Study
from stages import program

FILE = Path(__file__).resolve().parents[1] / "docs" / "reference.md"
HEAD = """\
# Commands and config keys

Every command of `pvvae` with what it takes, and every key that a YAML file or `key.path=value` may
set. A nested block, such as `optimizer`, links to its keys: `lr` there is `optimizer.lr`. Keys that
several configs share are listed once. Section numbers refer to the paper.

This page is made by `python -m tools.reference --write`.
"""
FILES, FOLDERS = ("CONFIG", "FILE", "IN.mp4", "OUT.mp4"), ("FOLDER", "DIR", "RUNS", "SHARDS")
"""Words that stand for a path in the help of a command, by what must be there."""
MANY = {"?": "optional", "+": "one or more", "*": "any number", 2: "two"}
"""How often a word may be given, by what argparse calls it."""
WORTH_A_REFERENCE = 120
"""Repeated entries with fewer characters than this are easier to read than to look up."""
PLAIN = {str: "text", int: "whole number", float: "number", bool: "true or false"}
"""What one types for a value of a type."""


def reference() -> str:
    """The whole file."""
    lines = [HEAD, "## Commands", "", *_commands(cli.parser(), "pvvae", {})]
    titles, listed = _sections(), dict[str, list[str]]()
    for config, title in titles.items():
        lines += ["", f"## {title}", "", *_once(_keys(config, titles), _link(title), listed)]
    return "\n".join(lines) + "\n"


def _once(entries: Iterable[str], place: str, listed: dict[str, list[str]]) -> list[str]:
    """Replace the entries that an earlier place has word for word by one line that names it.

    ``listed`` has the entries that each earlier place spells out, and gains those of ``place``.
    """
    own, references = list(entries), []
    while listed:
        shared = {at: [one for one in own if one in there] for at, there in listed.items()}
        best = max(shared, key=lambda at: len("".join(shared[at])))
        if len("".join(shared[best])) < WORTH_A_REFERENCE:
            break
        names = ", ".join(f"`{one.split('`')[1].split()[0]}`" for one in shared[best])
        references.append(f"- {names}: see {best}")
        own = [one for one in own if one not in shared[best]]
    listed[place] = [one for one in own if one.startswith("- ")]
    return [*own, *references]


def _sections() -> dict[type[Any], str]:
    """The heading of each config class: top-level configs, then nested blocks and shared bases."""
    titles: dict[type[Any], str] = {
        **{program.config_class(name): f"Stage `{name}`" for name in program.names()},
        ReconstructionTable: "Table of reconstruction",
        GenerationTable: "Table of generation",
        Study: "Study",
        PipelineFile: "Pipeline",
    }
    for family in sorted(registry.families(), key=lambda family: family.__name__):
        for name in registry.names(family):
            config = registry.lookup(family, name)
            if config.__module__.startswith(("arch.", "pvvae.")):  # not a loaded plugin
                titles[config] = f"{_name(family)} `{name}`"
    configs = list(titles)
    for config in configs:  # grows as blocks are found
        for inner in (c for f in dataclasses.fields(config) for c in _blocks(config, f.name)):
            if inner not in titles:
                titles[inner] = f"{_name(inner)} keys"
                configs.append(inner)
    for base, uses in Counter(base for config in configs for base in config.__mro__[1:]).items():
        fields = dataclasses.fields(base) if dataclasses.is_dataclass(base) else ()
        if uses > 1 and sum(field.name in inspect.get_annotations(base) for field in fields) > 1:
            titles.setdefault(base, f"Common {_name(base)} keys")
    return titles


def _name(config: type[Any]) -> str:
    """``VAETrainingConfig`` as ``VAE Training``."""
    name = config.__name__.removesuffix("Config")
    return re.sub(r"(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", " ", name)


def _link(title: str) -> str:
    return f"[{title}](#{re.sub('[`.]', '', title).lower().replace(' ', '-')})"


def _commands(
    parser: argparse.ArgumentParser, name: str, listed: dict[str, list[str]]
) -> Iterator[str]:
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            summaries = {choice.dest: choice.help for choice in action._choices_actions}
            for word, inner in action.choices.items():
                yield f"- `{name} {word}`: {summaries[word]}"
                options = _once(_options(inner), f"`{name} {word}`", listed)
                yield from (f"  {line}" for line in options)
                yield from _commands(inner, f"{name} {word}", listed)


def _options(parser: argparse.ArgumentParser) -> Iterator[str]:
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction | argparse._HelpAction):
            continue
        facts = [] if action.nargs == 0 else [_typed(action)]
        if action.nargs in MANY:
            facts.append(MANY[action.nargs])
        if action.required and action.option_strings:
            facts.append("required")
        typed = f" ({', '.join(facts)})" if facts else ""
        yield f"- `{_words(action)}`{typed}: {action.help}"


def _words(action: argparse.Action) -> str:
    """An option as it stands in the help of its command."""
    names = action.metavar or ([] if action.option_strings else action.dest)
    return " ".join([*action.option_strings, *([names] if isinstance(names, str) else names)])


def _typed(action: argparse.Action) -> str:
    """What one types for an option."""
    if action.choices:
        return f"one of {', '.join(map(str, action.choices))}"
    if action.type in (Path, config_named):
        if action.metavar in FILES:
            return "file"
        return "folder" if action.metavar in FOLDERS else "path"
    kinds = {kind.__name__: word for kind, word in PLAIN.items()}
    return kinds.get(getattr(action.type, "__name__", ""), PLAIN[str])


def _keys(config: type[Any], titles: Mapping[type[Any], str]) -> Iterator[str]:
    """Keys of a config class, with links to its nested blocks and to the keys that it inherits."""
    bases = [base for base in config.__mro__[1:] if base in titles]
    if bases:
        yield from (f"Also takes: {', '.join(_link(titles[base]) for base in bases)}.", "")
    inherited = {field for base in bases for field in dataclasses.fields(base)}
    common = titles[config].startswith("Common")
    users = [other for other in titles if common and config in other.__mro__[1:]]
    hints, told = get_type_hints(config), _documented(config)
    for field in dataclasses.fields(config):
        overridden = users and all(field not in dataclasses.fields(user) for user in users)
        if field in inherited or overridden:
            continue
        blocks = _blocks(config, field.name)
        about = told.get(field.name) or next(map(_about, blocks), "")
        links = "".join(f". See {_link(titles[block])}" for block in blocks)
        yield f"- `{field.name}` ({_shown(hints[field.name])}{_default(field)}){about}{links}"


def _blocks(config: type[Any], key: str) -> list[type[Any]]:
    return list(_nested(get_type_hints(config)[key]))


@functools.cache
def _documented(config: type[Any]) -> dict[str, str]:
    """By field, the first sentence of the text below it; those of a class stand over its bases'."""
    found: dict[str, str] = {}
    for one in reversed([each for each in config.__mro__ if dataclasses.is_dataclass(each)]):
        (body,) = ast.parse(textwrap.dedent(inspect.getsource(one))).body
        assert isinstance(body, ast.ClassDef)
        for field, text in itertools.pairwise(body.body):
            match field, text:
                case (
                    ast.AnnAssign(target=ast.Name(id=name)),
                    ast.Expr(value=ast.Constant(value=str(words))),
                ):
                    found[name] = _first_sentence(words)
    return found


def _about(config: type[Any]) -> str:
    """What the text of a config class begins with."""
    return _first_sentence(config.__doc__ or "")


def _first_sentence(text: str) -> str:
    sentence = re.split(r"(?<=\.) (?=[A-Z`])", " ".join(text.split()), maxsplit=1)[0]
    return f": {sentence.rstrip('.').replace('``', '`')}"


def _nested(hint: Any) -> Iterator[type[Any]]:
    """Config classes in a type, except those that are chosen by name."""
    if isinstance(hint, type) and dataclasses.is_dataclass(hint):
        if hint not in registry.families() or registry.default_name(hint):
            yield hint
        return
    for part in get_args(hint):
        yield from _nested(part)


def _default(field: dataclasses.Field[Any]) -> str:
    if field.default is not dataclasses.MISSING:
        value = field.default
    elif field.default_factory is not dataclasses.MISSING:
        value = field.default_factory()
    else:
        return ", required"
    if not dataclasses.is_dataclass(value):
        return f", default {_in_yaml(value)}"
    changed = [
        f"{inner.name}: {_in_yaml(getattr(value, inner.name))}"
        for inner in dataclasses.fields(value)
        if inner.default not in (dataclasses.MISSING, getattr(value, inner.name))
    ]
    return f", default `{{{', '.join(changed)}}}`" if changed else ""


def _in_yaml(value: Any) -> str:
    """A default as one would write it in a config."""
    if isinstance(value, tuple | list):
        return f"[{', '.join(map(_in_yaml, value))}]"
    if value is None or isinstance(value, bool):
        return {None: "null", True: "true", False: "false"}[value]
    return str(value) or '""'


def _shown(hint: Any) -> str:
    """What one types for a value of this type."""
    origin, inner = get_origin(hint), get_args(hint)
    if origin is typing.Annotated:
        return _shown(inner[0])
    if origin is typing.Literal:
        return _either(_choices(hint))
    if origin is typing.Union:
        return _either([word for part in inner for word in _choices(part)])
    if origin is tuple:
        return _listed([_shown(part) for part in inner if part is not ...], any_length=... in inner)
    if origin is not None and issubclass(origin, Mapping):
        return "mapping" if inner[1] is Any else f"mapping to {_several(_shown(inner[1]))}"
    if hint in registry.families() and not registry.default_name(hint):
        return f"`name` and keys of a {hint.__name__.removesuffix('Config').lower()}"
    if dataclasses.is_dataclass(hint):
        return "block"
    return "null" if hint is types.NoneType else PLAIN[hint]


def _choices(hint: Any) -> list[str]:
    """The words between which a type leaves the choice."""
    if get_origin(hint) is typing.Literal:
        return [str(value) for value in get_args(hint)]
    return [_shown(hint)]


def _either(words: Sequence[str]) -> str:
    return " or ".join(filter(None, (", ".join(words[:-1]), words[-1])))


def _listed(parts: Sequence[str], *, any_length: bool) -> str:
    if any_length:
        return f"list of {_several(parts[0])}"
    if len(set(parts)) == 1:
        return f"list of {len(parts)} {_several(parts[0])}"
    return f"[{', '.join(parts)}]"


def _several(words: str) -> str:
    """``number`` as ``numbers``; the parts of a list in brackets stay as they are."""
    return (
        words
        if words.startswith("[")
        else re.sub(r"^(whole number|number|mapping|block)", r"\1s", words)
    )


if __name__ == "__main__":
    if sys.argv[1:] == ["--write"]:
        FILE.write_text(reference())
    else:
        print(reference(), end="")
