"""The words of a pipeline's or study's command line that are meant for its recipe."""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from launchers.recipe.recipe import is_variable
from pvvae.config import read_overrides


@dataclass(frozen=True)
class RecipeRequest:
    """Variables such as ``videos=`` and ``size=``, and keys of the stages."""

    variables: dict[str, str]
    """Text as typed, not YAML: a folder may be called "2024" or "a: b"."""
    keys: dict[str, Any]

    @classmethod
    def read(cls, words: Sequence[str], *, also: Sequence[str] = ()) -> "RecipeRequest":
        """Sort ``name=value`` words; ``also`` names further variables."""
        pairs = [word.partition("=") for word in words]
        variables = {
            name: os.path.expanduser(value)
            for name, equals, value in pairs
            if equals and (is_variable(name, value) or name in also)
        }
        return cls(variables, read_overrides(["".join(p) for p in pairs if p[0] not in variables]))
