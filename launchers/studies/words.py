"""Which words of a study's command line are its own keys, and which are for its stages."""

import difflib
from collections.abc import Mapping, Sequence
from dataclasses import fields
from typing import Any

from pvvae.workflows.study.spec.study import Study

OWN_KEYS = tuple(one.name for one in fields(Study))
NEAR_OWN = ("size", "seed")
"""Names that resemble one of the study's keys, but are not misspellings of it."""


def is_own(word: str) -> bool:
    """Whether a word is for the study's file, which also refuses misspellings of its keys."""
    name, equals, _ = word.partition("=")
    first = name.partition(".")[0]
    if not equals:
        return True
    if name.startswith("data.") or first in NEAR_OWN:  # the study's own `data` has no parts
        return False
    return bool(difflib.get_close_matches(first, OWN_KEYS, n=1, cutoff=0.8))


def has_variables(plain: Mapping[str, Any], words: Sequence[str]) -> bool:
    """Whether the study in ``plain`` is read with variables, given its command line."""
    adapts = bool(plain.get("with_variables")) and not all(map(is_own, words))
    return adapts or bool(plain.get("variables"))
