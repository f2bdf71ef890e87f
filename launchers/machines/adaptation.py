"""A pipeline's commands, changed by the variables and keys on its command line."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from launchers.machines.command import Command, ConsoleCommand, StageCommand, read_command
from launchers.recipe import Recipe, Stage, apply_recipe, recipe_name, with_keys
from launchers.recipe.overfit import JUDGE, for_optimizer, overfit_recipe
from launchers.recipe.request import RecipeRequest
from launchers.recipe.sizes import Size, read_size
from pvvae import config as codec
from pvvae.config.overrides import dotted
from pvvae.errors import ConfigError

FOLDER = "folder"
RESOURCES = ("nodes", "gpus-per-node", "cpus-per-task", "time")
"""Options of sbatch that a size replaces."""
CONTROLLED = ("reconstruction_scores", "generation_scores")
"""Scores that get a control at step 0, since the paper has no figures for other data or sizes."""


@dataclass(frozen=True, kw_only=True)
class Adapted:
    """The paper's pipeline as the user asked for it."""

    commands: list[Command]
    folder: Path
    variables: Mapping[str, str]
    recipe: Recipe
    result: str | None = None
    """The page to look at in the end, if it differs from the pipeline's own."""


def with_words(
    commands: Sequence[Command], words: Sequence[str], *, variables: Sequence[str]
) -> list[Command]:
    """Apply ``key.path=value`` overrides to any pipeline. ``variables`` only improve error hints.

    Raises:
        ConfigError: for a key that no stage has, or a value that one refuses.
    """
    keys = codec.read_overrides(words)
    return _commands(commands, with_keys(_stages(commands), keys, variables=variables))


def adapt(
    commands: Sequence[Command],
    words: Sequence[str],
    *,
    folder: Path,
    has_gpus: Callable[[Size], bool],
) -> Adapted:
    """Apply variables and overrides to the paper's commands, whose runs are in ``folder``.

    Raises:
        ConfigError: for a wrong variable, key or value.
    """
    request = RecipeRequest.read(words, also=[FOLDER])
    variables, keys = request.variables, request.keys
    chosen = for_optimizer({k: v for k, v in variables.items() if k != FOLDER}, keys)
    stages, target = _stages(commands), folder
    size = read_size(chosen.get("size") or "full")
    if chosen:
        target = folder.with_name(recipe_name(stages, chosen))
    if chosen and not size.overfit:  # that test measures step 0 itself
        stages = [_with_controls(stage, size) for stage in stages]
    if FOLDER in variables:
        if not variables[FOLDER]:
            raise ConfigError(f"{FOLDER}: needs a value; leave it out for {target}")
        target = Path(variables[FOLDER])
    stages = [_moved_stage(stage, folder, target) for stage in stages]
    if size.overfit:
        recipe = overfit_recipe(stages, chosen, keys, folder=target, has_gpus=has_gpus(size))
        pick, last = (StageCommand(config=recipe.stages[end].config) for end in (0, -1))
        commands = [pick, *commands, last]
    else:
        recipe = apply_recipe(stages, chosen, keys)
    rest = [
        ConsoleCommand(words=tuple(moved(word, folder, target) for word in command.words))
        if isinstance(command, ConsoleCommand)
        else command
        for command in _commands(commands, recipe.stages)
    ]
    return Adapted(
        commands=[*map(read_command, recipe.preparations), *rest],
        folder=target,
        variables=variables,
        recipe=recipe,
        result=str(target / JUDGE / "index.html") if size.overfit else None,
    )


def moved(text: str, old: Path, new: Path) -> str:
    """Move a path from inside ``old`` to inside ``new``. Any other text is returned unchanged."""
    if old == new or not Path(text).is_relative_to(old):
        return text
    path = str(new / Path(text).relative_to(old))
    return f"./{path}" if path.startswith("-") else path


def _with_controls(stage: Stage, size: Size) -> Stage:
    """Turn an evaluation's controls on, unless its line, its file or the size has chosen."""
    is_chosen = "controls" in stage.plain or size.keys(None).keys() & {
        "controls", f"{stage.kind}.controls",
    }  # fmt: skip
    return (
        stage.with_sets({"controls": True})
        if stage.output in CONTROLLED and not is_chosen
        else stage
    )


def _moved_stage(stage: Stage, old: Path, new: Path) -> Stage:
    texts = {key: text for key, text in dotted(stage.plain).items() if isinstance(text, str)}
    paths = {key: moved(text, old, new) for key, text in texts.items()}
    return stage.with_sets({key: path for key, path in paths.items() if path != texts[key]})


def _stages(commands: Sequence[Command]) -> list[Stage]:
    return [Stage(one.config, one.sets) for one in commands if isinstance(one, StageCommand)]


def _commands(commands: Sequence[Command], stages: Sequence[Stage]) -> list[Command]:
    """``commands`` with the overrides of ``stages``, each of which is checked."""
    for stage in stages:
        stage.load()
    sets = (stage.sets for stage in stages)
    return [
        replace(one, sets=next(sets)) if isinstance(one, StageCommand) else one for one in commands
    ]
