"""A study with ``variables``: its stages on the user's videos, at a size of the ladder."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import fields, replace
from pathlib import Path
from typing import Any

from launchers.machines.shipped_configs import config_named
from launchers.recipe import Recipe, Stage, apply_recipe, is_variable
from launchers.recipe.sizes import size_label
from pvvae import config as codec
from pvvae.addresses import is_remote
from pvvae.config.overrides import read_overrides
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError
from pvvae.study.outcomes import MARK
from pvvae.study.spec.entries import StageEntry
from pvvae.study.spec.expansion import Task
from pvvae.study.spec.study import Study, read_study

PREPARATION = "prepared"
"""How the names of the stages begin that prepare the data."""
OUT = "out"
"""Key of such a stage that names the prepared folder."""
SHORT_SIDE = "prepare.short_side"
SIDES = ("train", "held_out")


def read_with_variables(path: Path, words: Sequence[str]) -> tuple[Study, Recipe]:
    """The study after its variables and its stages' keys have been applied.

    Args:
        path: a study's file that has ``variables``.
        words: ``name=value`` for a key of the study, a variable, or a key of its stages.

    Raises:
        ConfigError: for anything wrong with these. Faults of the data are the recipe's problems.
    """
    own_keys = {one.name for one in fields(Study)}
    own = [w for w in words if "=" not in w or w.partition("=")[0].partition(".")[0] in own_keys]
    study = read_study(path, own)
    typed: dict[str, str] = {}
    keys: dict[str, Any] = {}
    for word in (word for word in words if word not in own):
        name, _, value = word.partition("=")
        if is_variable(name):
            typed[name] = value
        else:
            keys |= read_overrides([word])
    chosen = {name: str(value) for name, value in study.variables.items() if is_variable(name)}
    slots = {
        name: keys.pop(name, value) for name, value in study.variables.items() if name not in chosen
    }
    try:
        names, recipe = _recipe(study, chosen | typed, slots, keys)
    except ConfigError as error:
        raise ConfigError(f"{path}: {error}") from None
    has_folder = not typed or any(word.startswith("folder=") for word in own)
    return replace(
        study,
        folder=study.folder if has_folder else f"{study.folder}/{recipe.name}",
        stages=_stages(study, dict(zip(names, recipe.sets, strict=True)), recipe),
        slurm=codec.merge(recipe.slurm, study.slurm),
    ), recipe


def _recipe(
    study: Study, variables: Mapping[str, str], slots: Mapping[str, Any], keys: Mapping[str, Any]
) -> tuple[list[str], Recipe]:
    """The names of the stages that have a config, and their recipe."""
    for factor, values in study.factors.items():
        if any("config" in sets for value in values.values() for sets in value.values()):
            raise ConfigError(
                f"factors.{factor}: with `variables`, a size is applied to each stage's own "
                "config, so a factor cannot name another; set its keys instead"
            )
    sized = study.sizes.get(size_label(variables.get("size", "full")), {})
    stages = [
        Stage(
            config_named(entry.config),
            {"run": name} | _filled(entry.set, slots) | sized.get(name, {}),
            label=name,
        )
        for name, entry in study.stages.items()
        if entry.config is not None
    ]
    recipe = apply_recipe(stages, variables, keys)
    moves = any(v for sets in recipe.sets for k, v in sets.items() if k.endswith("camera_motion"))
    words = recipe.preparations[0] if recipe.preparations else ()
    if moves and "--short-side" in words and SHORT_SIDE not in variables:
        # Crops are never enlarged, so they can only pan and zoom in larger frames.
        side = 2 * int(words[words.index("--short-side") + 1])
        recipe = apply_recipe(stages, {**variables, SHORT_SIDE: str(side)}, keys)
    return [stage.label for stage in stages], _as_named(recipe, variables.get("videos"))


def _as_named(recipe: Recipe, videos: str | None) -> Recipe:
    """Take missing ``videos`` for a prepared folder, so that stored outcomes keep their runs."""
    if videos is None or recipe.train is None or is_remote(videos) or Path(videos).exists():
        return recipe
    folders = {f"{Path(recipe.train).parent}/{s}": f"{Path(videos)}/{s}" for s in SIDES}
    stages = [
        stage.with_sets(
            {k: folders[v] for k, v in stage.sets.items() if isinstance(v, str) and v in folders}
        )
        for stage in recipe.stages
    ]
    train, held_out = folders.values()
    rest = recipe.preparations[1:]
    return replace(recipe, stages=stages, train=train, held_out=held_out, preparations=rest)


def _stages(
    study: Study, sets: Mapping[str, Mapping[str, Any]], recipe: Recipe
) -> dict[str, StageEntry]:
    """The study's stages with their overrides, after those that prepare the data."""
    first = {
        f"{PREPARATION}{number or ''}": StageEntry(
            command=shlex.join(["pvvae", *words]).replace("{", "{{").replace("}", "}}"),
            set={OUT: words[3]},
        )
        for number, words in enumerate(recipe.preparations)
    }
    folders = dict(zip(SIDES, (recipe.train, recipe.held_out), strict=True))
    return first | {
        name: replace(
            entry,
            set=_filled(
                {k: v for k, v in sets.get(name, entry.set).items() if k != "run"}, folders
            ),
            after=(*first, *entry.after),
        )
        for name, entry in study.stages.items()
    }


def _filled(sets: Mapping[str, Any], slots: Mapping[str, Any]) -> dict[str, Any]:
    """Overrides in which a value ``{name}`` has become that of the slot."""
    values = {f"{{{name}}}": value for name, value in slots.items()}
    return {k: values.get(v, v) if isinstance(v, str) else v for k, v in sets.items()}


def reopen_preparations(tasks: Sequence[Task]) -> None:
    """Have data prepared again if files of it are gone; it lies outside the study's folder."""
    for task in tasks:
        out = task.sets.get(OUT) if task.stage.startswith(PREPARATION) else None
        if out and not all(_is_whole(Path(out, side)) for side in SIDES):
            (task.folder / MARK).unlink(missing_ok=True)


def _is_whole(shards: Path) -> bool:
    try:
        ShardIndex.open(shards)
    except ConfigError:
        return False
    return True
