"""Reading text, YAML and JSON files, with a one-line error for any that is malformed.

Sizes are checked before anything is built: a few hundred bytes of YAML aliases can expand to more
than fits in memory, and a few thousand brackets exceed Python's recursion limit.
"""

import hashlib
import json
import re
import tokenize
from collections.abc import Iterator
from contextlib import contextmanager
from copy import deepcopy
from functools import lru_cache
from io import BufferedReader
from pathlib import Path
from typing import Any

import yaml
from yaml.composer import Composer

from pvvae.errors import ConfigError, quoted, shown
from pvvae.outages import waiting

# --- A restricted YAML loader

MOST_NODES = 50_000
"""The most values in a YAML file once its aliases are expanded. Ours: a hundred times as many as
the largest shipped file has."""
DEEPEST = 40
"""The most levels of nesting. Ours: six are used, and Python can recurse some hundred deep."""
INT_LIMIT = 2**63
"""Integers must fit in 64 bits, as in every format in which they are later stored."""

Events: Any = yaml.CSafeLoader if yaml.__with_libyaml__ else yaml.SafeLoader
"""The parser: libyaml if it is installed, which reads the shipped configs eight times as fast."""


class _Bounded(Composer):
    """A composer that limits the depth and the number of nodes."""

    check_event: Any
    peek_event: Any

    def __init__(self, stream: str) -> None:
        Events.__init__(self, stream)
        Composer.__init__(self)  # type: ignore[no-untyped-call]
        self._depth = 0
        self._total = 0
        self._sizes: dict[int, int] = {}
        """Values below each node that is composed, aliases counted as what they stand for."""

    def compose_node(self, parent: Any, index: Any) -> Any:
        """Compose one node, and count the values that it expands to."""
        alias = self.check_event(yaml.AliasEvent)
        mark = self.peek_event().start_mark
        self._depth += 1
        if self._depth > DEEPEST:
            raise _fault(f"nested more than {DEEPEST} levels deep", mark)
        before = self._total
        node: Any = super().compose_node(parent, index)  # type: ignore[no-untyped-call]
        self._depth -= 1
        if alias and id(node) not in self._sizes:
            raise _fault("an alias stands within what it names", mark)
        if isinstance(node, yaml.ScalarNode) and "\0" in node.value:
            raise _fault(f"{shown(node.value)} has a NUL, which no path or word may have", mark)
        self._total += self._sizes[id(node)] if alias else 1
        self._sizes.setdefault(id(node), self._total - before)
        if isinstance(node, yaml.MappingNode) and not alias:
            _check_once(node)
        if self._total > MOST_NODES:
            raise _fault(f"more than {MOST_NODES:,} values, repeated ones included", mark)
        return node


class PlainLoader(_Bounded, Events):  # type: ignore[misc]
    """A YAML loader that builds only mappings, lists, strings, numbers, booleans and null.

    Dates stay the texts that they are: no key of a config is a date, and run names look like some.
    So do 24:00:00 and 4090:1, which YAML 1.1 reads in base 60.
    """


def _check_once(mapping: yaml.MappingNode) -> None:
    """Refuse a duplicate or wrongly indented key, which PyYAML accepts silently."""
    seen: set[str] = set()
    for key in (key for key, _ in mapping.value if isinstance(key, yaml.ScalarNode)):
        if not key.style and key.value.startswith("\xa0"):  # it would be a key of the level above
            raise _fault("it has a no-break space; type an ordinary space there", key.start_mark)
        if key.value in seen:
            raise _fault(f"{shown(key.value)} stands twice; remove one of them", key.start_mark)
        seen.add(key.value)


def _fault(problem: str, mark: Any) -> yaml.MarkedYAMLError:
    return yaml.MarkedYAMLError(problem=problem, problem_mark=mark)


def _construct_whole(loader: PlainLoader, node: Any) -> int | str:
    if isinstance(node.value, str) and ":" in node.value:
        return node.value
    try:
        number: int = loader.construct_yaml_int(node)  # type: ignore[no-untyped-call]
    except ValueError, IndexError:
        raise _fault(f"{shown(node.value)} is no number", node.start_mark) from None
    if abs(number) >= INT_LIMIT:
        raise _fault(f"{shown(node.value)} is beyond 64 bits", node.start_mark)
    return number


def _construct_number(loader: PlainLoader, node: Any) -> float:
    try:
        number: float = loader.construct_yaml_float(node)  # type: ignore[no-untyped-call]
    except ValueError, IndexError, OverflowError:
        raise _fault(f"{shown(node.value)} is no number", node.start_mark) from None
    return number


def _construct_bool(loader: PlainLoader, node: Any) -> bool:
    if not isinstance(node.value, str) or node.value.lower() not in loader.bool_values:
        raise _fault(f"{shown(node.value)} is neither true nor false", node.start_mark)
    truth: bool = loader.bool_values[node.value.lower()]
    return truth


def _refuse(loader: PlainLoader, node: Any) -> None:
    raise _fault(f"the tag {shown(node.tag)} has no meaning here", node.start_mark)


CORE = ("null", "str", "seq", "map")
"""Types that are left to PyYAML. For bad numbers and booleans it would raise Python's errors."""
CONSTRUCTORS: dict[Any, Any] = {
    f"tag:yaml.org,2002:{name}": yaml.SafeLoader.yaml_constructors[f"tag:yaml.org,2002:{name}"]
    for name in CORE
} | {
    "tag:yaml.org,2002:int": _construct_whole,
    "tag:yaml.org,2002:float": _construct_number,
    "tag:yaml.org,2002:bool": _construct_bool,
    None: _refuse,
}
"""The constructor of each tag. PyYAML uses the entry None for unknown tags."""
PlainLoader.yaml_constructors = CONSTRUCTORS
PlainLoader.yaml_implicit_resolvers = {
    first: [(tag, form) for tag, form in resolvers if not tag.endswith(":timestamp")]
    for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
}


# --- Reading files

MOST_YAML = 2**18
"""The size limit of a YAML file in bytes. Ours: 100 times our largest, and read in a second."""
PASTED = {
    r" *\t": "it is indented with a tab; use spaces",
    r"[^#'\"]*\xa0": "it has a no-break space; type an ordinary space there",
    r" *(```|~~~)": "it has a Markdown fence; remove that line, and the one that matches it",
}
"""Patterns of lines that commonly make YAML invalid, each with what to say."""
MISTAKES = (
    ArithmeticError,
    AttributeError,
    LookupError,
    RecursionError,
    SyntaxError,
    tokenize.TokenError,  # of a damaged header of NumPy's
    TypeError,
    ValueError,
)
"""The exceptions that code raises when parsed data does not have the structure it expects."""


@contextmanager
def expected_form(path: Path | str, *others: type[Exception]) -> Iterator[None]:
    """Report a file as damaged if the block that parses it fails.

    Args:
        path: the file, or where else the data come from.
        others: further exception types, such as those of the library that reads the file.

    Raises:
        ConfigError: in place of these exceptions. A ConfigError from the block passes unchanged.
    """
    try:
        yield
    except ConfigError:
        raise
    except MISTAKES + others as error:
        if isinstance(error, FileNotFoundError):
            remedy = "restore it, or repeat the command that wrote it"
            raise ConfigError(f"{error.filename or path}: is missing; {remedy}") from None
        what = f"no {error}" if isinstance(error, KeyError) else str(error) or type(error).__name__
        raise ConfigError(
            f"{path}: damaged, or not of the form that this version writes ({shown(what, 200)})"
        ) from None


@waiting
def read_text(path: Path) -> str:
    """Read a UTF-8 text file.

    Raises:
        ConfigError: if it cannot be opened, or is no UTF-8.
    """
    try:
        return path.read_bytes().decode()
    except UnicodeDecodeError as error:
        raise ConfigError(
            f"{path}: not UTF-8 text (byte {error.start}); save it as UTF-8"
        ) from None
    except (OSError, ValueError) as error:  # a name with a null byte is a ValueError
        why = getattr(error, "strerror", None) or error
        raise ConfigError(f"{shown(str(path), 200)}: cannot be read: {why}") from None


def read_json(path: Path) -> Any:
    """Read a JSON file. NaN and infinities are accepted as Python writes them.

    Raises:
        ConfigError: if it cannot be opened, or is no JSON.
    """
    return parse_json(read_text(path), str(path))


def parse_json(text: str | bytes, where: str) -> Any:
    """Parse JSON text. ``where`` names its source in error messages.

    Raises:
        ConfigError: if it is no JSON, nested too deeply, or has whole numbers beyond 64 bits.
    """
    try:
        return json.loads(text, parse_int=_whole)
    except RecursionError:
        raise ConfigError(f"{where}: nested too deeply") from None
    except ValueError as error:
        raise ConfigError(f"{where}: not JSON ({error}); it was cut or changed") from None


def read_object(path: Path) -> dict[str, Any]:
    """Read a JSON file that must hold a mapping.

    Raises:
        ConfigError: as :func:`read_json`, and for any other value.
    """
    data = read_json(path)
    if not isinstance(data, dict):
        raise ConfigError(f"{path}: must hold a mapping, got {shown(data)}")
    return data


def read_yaml_text(path: Path) -> Any:
    """Read a YAML file of mappings, lists, strings, numbers, booleans and null.

    Raises:
        ConfigError: as :func:`read_text` and :func:`parse_yaml`; the latter with the line.
    """
    return parse_yaml(read_text(path), str(path))


def read_config_file(path: Path) -> dict[str, Any]:
    """Read a YAML file that must hold a mapping with string keys.

    Raises:
        ConfigError: if there is no such file, or as :func:`read_yaml_text`, or for anything else.
    """
    if not path.is_file():
        removed = (
            ", and CHANGELOG.md the removed ones; `pvvae train RUN/config.yaml` continues a run"
        )
        hint = removed if "configs" in path.parts else ""
        raise ConfigError(
            f"{path}: no such config file; `pvvae configs` lists the shipped ones{hint}"
        )
    data = read_yaml_text(path)
    data = {} if data is None else data
    if not isinstance(data, dict):
        raise ConfigError(f"{path}: a config is a mapping of keys, got {type(data).__name__}")
    for key in data:
        if not isinstance(key, str):
            raise ConfigError(f"{path}: keys are words, got {shown(key)}")
    return data


def list_of_texts(value: Any, where: str) -> list[str]:
    """Check that ``value`` is a list of file names, and return it.

    Raises:
        ConfigError: if it is not.
    """
    if not isinstance(value, list) or not all(isinstance(item, str) for item in value):
        raise ConfigError(f"{where}: must be a list of files, got {quoted(value)}")
    if any("\0" in item for item in value):
        raise ConfigError(f"{where}: no file has a name with a null character")
    return value


def parse_yaml(text: str, where: str) -> Any:
    """Parse YAML text. ``where`` names its source in error messages.

    Raises:
        ConfigError: if it is no YAML, too long, nested too deeply, repeats itself too often or
            without end, or has a tag or a number that no config has.
    """
    if len(text) > MOST_YAML:
        raise ConfigError(
            f"{where}: {len(text):,} characters of YAML; at most {MOST_YAML:,} are read"
        )
    try:
        return deepcopy(_parsed(text))
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark
        last = text.count("\n")  # libyaml marks the end of a file a line too late
        _refuse_pasted(text, where, until=mark.line if mark else last)
        line = f":{min(mark.line, last) + 1}" if mark else ""
        raise ConfigError(
            f"{where}{line}: not valid YAML: {shown(error.problem or error.context or '', 200)}"
        ) from None
    except (yaml.YAMLError, RecursionError, ValueError) as error:
        raise ConfigError(f"{where}: not valid YAML: {shown(str(error), 200)}") from None


def _refuse_pasted(text: str, where: str, *, until: int) -> None:
    """Raise an error for a tab indent, no-break space or Markdown fence up to line ``until``."""
    for number, line in enumerate(text.removeprefix("\ufeff").split("\n")[: until + 1], 1):
        for pattern, problem in PASTED.items():
            if re.match(pattern, line):
                raise ConfigError(f"{where}:{number}: not valid YAML: {problem}") from None


@lru_cache(maxsize=256)
def _parsed(text: str) -> Any:
    """Parse YAML with a cache, since a study rereads a few files. Callers must copy the result."""
    return yaml.load(text, Loader=PlainLoader)


def _whole(text: str) -> int:
    if len(text) > len(str(-INT_LIMIT)) or not -INT_LIMIT <= int(text) < INT_LIMIT:
        raise ValueError(f"the number {shown(text)} is beyond 64 bits")
    return int(text)


@waiting
def file_digest(path: Path) -> str:
    """The sha256 of a file's bytes, in hexadecimal.

    Raises:
        OSError: if it cannot be read.
    """
    with path.open("rb") as file:
        return stream_digest(file)


def stream_digest(file: BufferedReader) -> str:
    """The sha256 of the bytes that are left in an open file, in hexadecimal."""
    return hashlib.file_digest(file, "sha256").hexdigest()
