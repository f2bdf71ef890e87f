"""Reading a command line's variables, such as ``size=``, once and before any stage is resolved."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from launchers.recipe import balls
from launchers.recipe.clip_keys import RESOLUTION, Resolution, read_resolution
from launchers.recipe.latent import LATENT, latent_label
from launchers.recipe.optimizer import PAPERS
from launchers.recipe.sizes import Size, SizeFiles, size_label
from pvvae.config.overrides import dotted, expanded, read_overrides
from pvvae.errors import ConfigError, quoted

VARIABLES = (
    "videos", "images", "size", "backbone", LATENT, RESOLUTION, "text", "recipe", "optimizer",
)  # fmt: skip
PREPARE = "prepare."
"""Prefix of the options of ``pvvae data prepare``, as in ``prepare.fps=10``."""


@dataclass(frozen=True, kw_only=True)
class Variables:
    """What the variables ask for, and the keys that the command line gives the stages."""

    typed: Mapping[str, str]
    """Text as typed, not YAML: a folder may be called "2024" or "a: b"."""
    keys: Mapping[str, Any]
    """Values by ``key.path``, as ``with_keys`` takes them."""
    size_files: SizeFiles
    latent: str | None
    resolution: Resolution | None
    on_balls: bool
    has_text: bool
    recipe: str
    label: str
    """The size, followed by ``_t4s8c16``, ``_fast``, ``_muon``, ``_144x256`` and ``_balls`` if they
    apply."""

    @property
    def size(self) -> Size:
        """The size, as it applies to these videos."""
        return self.size_files.size

    def word(self, name: str) -> str:
        """A variable as it was typed, which is the origin of the values that it sets."""
        return f"{name}={self.typed[name]}"


def is_variable(name: str, value: str = "") -> bool:
    """Whether ``name=value`` chooses a recipe, and is not a key of a stage."""
    if name == "optimizer" and (":" in value or "{" in value):  # a mapping of the section's keys
        return False
    return name in VARIABLES or name.startswith(PREPARE)


def split_words(
    words: Sequence[str], *, also: Sequence[str] = ()
) -> tuple[dict[str, str], dict[str, Any]]:
    """Split ``name=value`` arguments into variables and keys; ``also`` adds variable names."""
    pairs = [word.partition("=") for word in words]
    typed = {
        name: os.path.expanduser(value)
        for name, equals, value in pairs
        if equals and (is_variable(name, value) or name in also)
    }
    return typed, read_overrides(["".join(pair) for pair in pairs if pair[0] not in typed])


def read_variables(typed: Mapping[str, str], keys: Mapping[str, Any] | None = None) -> Variables:
    """Check the values of ``VARIABLES`` and ``prepare.OPTION``, and read the size's files.

    Raises:
        ConfigError: for an empty or a wrong value.
    """
    for name, value in typed.items():
        if not value:
            raise ConfigError(f"{name}: needs a value; leave it out for the default")
    size, recipe = typed.get("size", "full"), typed.get("recipe", "paper")
    if recipe not in ("paper", "fast", "learnable"):
        raise ConfigError(f"recipe: must be paper, fast or learnable, got {quoted(recipe)}")
    if (text := typed.get("text", "false")).lower() not in ("true", "false"):
        raise ConfigError(
            f"text: must be true or false, got {quoted(text)}; name an encoder as text.model=..."
        )
    optimizer, on_balls = typed.get("optimizer"), balls.names_balls(typed.get("videos"))
    adamw = dotted(expanded(keys or {}, {"stage": None})).get("optimizer.name", optimizer) == PAPERS
    files = SizeFiles.read(size, on_balls=on_balls, adamw=adamw)
    if text.lower() == "true" and "videos" not in typed and not files.size.overfit:
        raise ConfigError("text: the paper's data has no captions; add videos=DIR")
    latent = latent_label(typed[LATENT]) if LATENT in typed else None
    resolution = read_resolution(typed[RESOLUTION]) if RESOLUTION in typed else None
    labels = [size_label(size), PAPERS * (adamw and size == "overfit"), latent]
    labels += [one for one in (recipe, optimizer) if one not in ("paper", PAPERS)]
    labels += ["x".join(map(str, resolution or ())), balls.LABEL * on_balls]
    return Variables(
        typed=typed,
        keys=keys or {},
        size_files=files,
        latent=latent,
        resolution=resolution,
        on_balls=on_balls,
        has_text=text.lower() == "true",
        recipe=recipe,
        label="_".join(filter(None, labels)),
    )
