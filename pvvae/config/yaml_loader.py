"""A loader of YAML that makes nothing but what a config is made of.

Sizes are bounded before anything is built: a few hundred bytes of aliases can stand for more than a
memory holds, and a few thousand brackets for more calls than Python nests.
"""

from typing import Any

import yaml
from yaml.composer import Composer

from pvvae.errors import shown

MOST_NODES = 50_000
"""Values in a YAML file, each as often as aliases repeat it. Ours: a hundred times those of
the largest file that is shipped."""
DEEPEST = 40
"""Levels of nesting. Ours: six are used, and Python's limit on calls allows some hundred."""
WHOLE = 2**63
"""Whole numbers are smaller, as in every format that they go to from here."""

Events: Any = yaml.CSafeLoader if yaml.__with_libyaml__ else yaml.SafeLoader
"""Reads the text: libyaml, eight times as fast as Python on the shipped configs, where it is."""


class _Bounded(Composer):
    """Composes nodes within bounds, from the events of another class."""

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
        """One value, and what it stands for counted."""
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
    """Constructs core types alone.

    Dates stay the texts that they are: no key of a config is a date, and run names look like some.
    So do 24:00:00 and 4090:1, which YAML 1.1 reads in base 60.
    """


def _check_once(mapping: yaml.MappingNode) -> None:
    """Refuse a key that stands twice or is wrongly indented, of which PyYAML says nothing."""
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
    except (ValueError, IndexError):
        raise _fault(f"{shown(node.value)} is no number", node.start_mark) from None
    if abs(number) >= WHOLE:
        raise _fault(f"{shown(node.value)} is beyond 64 bits", node.start_mark)
    return number


def _construct_number(loader: PlainLoader, node: Any) -> float:
    try:
        number: float = loader.construct_yaml_float(node)  # type: ignore[no-untyped-call]
    except (ValueError, IndexError, OverflowError):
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
"""Types that PyYAML constructs; for numbers and truths it lets errors of Python through."""
CONSTRUCTORS: dict[Any, Any] = {
    f"tag:yaml.org,2002:{name}": yaml.SafeLoader.yaml_constructors[f"tag:yaml.org,2002:{name}"]
    for name in CORE
} | {
    "tag:yaml.org,2002:int": _construct_whole,
    "tag:yaml.org,2002:float": _construct_number,
    "tag:yaml.org,2002:bool": _construct_bool,
    None: _refuse,
}
"""By tag; None is PyYAML's word for any other."""
PlainLoader.yaml_constructors = CONSTRUCTORS
PlainLoader.yaml_implicit_resolvers = {
    first: [(tag, form) for tag, form in resolvers if not tag.endswith(":timestamp")]
    for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
}
