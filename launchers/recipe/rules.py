"""The rules that resolve a stage, in the order of the layers in ``pvvae/config/layers.py``."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from launchers.recipe import balls
from launchers.recipe.clip_keys import (
    CAMERA_MOTION,
    RESOLUTION,
    camera_sets,
    with_resolution,
)
from launchers.recipe.keys import ALL_KEYS, Rule, Stage, check_values, keys_for, with_keys
from launchers.recipe.optimizer import with_cheaper_pixels, with_optimizer
from launchers.recipe.sizes import Size, SizeFiles
from launchers.recipe.variables import Variables
from pvvae import config as codec
from pvvae.config.layers import (
    Change,
    Layer,
    file_change,
    found_at,
    overlap,
    users_values,
)
from pvvae.config.overrides import dotted, expanded
from pvvae.config.sources import (
    SHIPPED_CONFIGS,
    ConfigFile,
    config_files,
    find_config,
    shipped_name,
)
from pvvae.errors import ConfigError, prefixed, quoted
from pvvae.run.folder import is_run
from stages import program

NETWORKS = ("cnn", "vit", "vit_plus", "rae")
"""The backbones that ``backbone=`` takes by name and every size scales."""
WIRING = ("run", "stage", "plugins", "seed")
"""Keys of a user's config that a pipeline or a study may set, besides the stage's inputs."""

# --- The config and the size


def sized(stages: Sequence[Stage], files: SizeFiles) -> list[Stage]:
    """The stages without their design: their configs, the chosen network, and the size.

    Raises:
        ConfigError: for a wrong key or value in a user's size file.
    """
    bare = [_with_network(_bare(stage)) for stage in stages]
    main = backbone_of(bare).plain["backbone"]
    file = next((str(one.path) for one in files.files[::-1] if one.author == "user"), None)
    names = set(program.names())
    if file:  # a study may lack stages that the size names
        absent = names - {stage.kind for stage in stages}
        mine = (one for one in files.sections(main.get("name")) if one.author == "user")
        keys = {key: value for one in mine for key, value in one.sets.items()}
        with prefixed(file):
            with_keys(bare, {k: v for k, v in keys.items() if k.partition(".")[0] not in absent})

    def scaled(stage: Stage) -> Stage:
        is_named = stage.network in (None, *NETWORKS)
        network = stage.plain.get("backbone", main).get("name") if is_named else None
        if file:
            check_values(stage, keys_for(stage, files.size.keys(network), names=names), file=file)
        return files.applied(stage, network, but=("backbone.",) * bool(stage.model))

    return list(map(scaled, bare))


def _bare(stage: Stage) -> Stage:
    """The stage without overrides, and with a record of what the user has changed in its files.

    A run's config is ours, and so is a value that a file repeats if it spells out the paper's
    config. In a file that extends the paper's config, every value is the user's.
    """
    stage = replace(stage, given=())
    if stage.config.name == "config.yaml" and is_run(stage.config.parent):
        return stage
    files = config_files(stage.config)
    papers = [SHIPPED_CONFIGS / network / f"{stage.kind}.yaml" for network in ("cnn", "vit")]
    papers = papers if {file.path.resolve() for file in files}.isdisjoint(papers) else []
    wiring = (*WIRING, *stage.interface.inputs)

    def edits(file: ConfigFile) -> Change:
        ours = [codec.read_yaml(p) for p in papers if p.is_file() and not shipped_name(file.path)]
        sets = {
            key: value
            for key, value in dotted(expanded(file.data, stage.plain)).items()
            if not any(overlap(key, other) for other in wiring)
            and all(found_at(plain, key) != value for plain in ours)
        }
        return replace(file_change("config", file, sets), applies=False)

    return stage.under(*(edits(file) for file in files if file.author == "user"))


def _with_network(stage: Stage) -> Stage:
    name = stage.network
    if stage.model:
        source, chosen = stage.model.word, stage.model.network
    elif name:
        source, chosen = f"backbone={name}", backbone_sets(name)
    else:
        return stage
    sets = {key: value for key, value in chosen.items() if key in stage.plain}
    stage = stage.under(Change("config", source, sets, "variable"))
    for file in config_files(_backbone_file(name)) if name and "backbone" in sets else ():
        own = file.data.get("backbone") or {}
        own = sets["backbone"] if program.LIKE in own else own
        # Whoever names a network's file of their own wants that network, even if it is a copy.
        file = file if shipped_name(file.path) else file._replace(author="user")
        if name not in NETWORKS or file.author == "user":
            given = file_change("config", file, {"backbone": own})
            stage = stage.under(replace(given, applies=False))
    return stage


# --- The variables


def variable_rules(design: Stage, variables: Variables, names: set[str]) -> Iterator[Rule]:
    """The rules of the variables other than the data, for a stage with this ``design``."""
    size, keys = variables.size, variables.keys

    def rule(name: str, apply: Callable[[Stage], Stage], *decides: str) -> Rule:
        return Rule("variable", variables.word(name), apply, decides)

    if size.camera_motion is not None:
        sets = camera_sets(design, keys.get(CAMERA_MOTION, size.camera_motion))
        is_typed = CAMERA_MOTION in keys
        layer: Layer = "variable" if is_typed else "size"
        yield Rule(layer, CAMERA_MOTION, lambda s: s.with_sets(sets), ALL_KEYS * is_typed)
    if design.model:
        yield Rule("variable", design.model.word, _with_discriminator_of_model)
    if variables.resolution:
        yield rule(RESOLUTION, partial(with_resolution, resolution=variables.resolution), *ALL_KEYS)
    if variables.on_balls:
        yield rule("videos", balls.with_whole_frames)
    if variables.has_text:
        yield rule("text", partial(_with_text, size=size))
    if variables.recipe == "fast":
        yield rule("recipe", with_cheaper_pixels)
    if variables.recipe == "learnable":
        yield rule("recipe", _with_learnable_latents, "objective.")
    if name := variables.typed.get("optimizer"):
        yield rule(
            "optimizer",
            lambda stage: with_optimizer(stage, name, size, keys_for(stage, keys, names=names)),
            "optimizer.name",
        )


def _with_discriminator_of_model(stage: Stage) -> Stage:
    """Give a stage that has a discriminator that of its model, whose weights it will load."""
    stored = stage.plain.get("discriminator") and stage.model and stage.model.discriminator
    return stage.with_sets({"discriminator": stored}) if stored else stage


def _with_learnable_latents(stage: Stage) -> Stage:
    """Our recipe, which docs/results/recipe-sky tests. A trained model keeps its network."""
    if stage.kind == "predictive":
        stage = stage.with_sets({"objective.max_padded_ratio": 0.75})
    if found_at(stage.plain, "backbone.name") in ("vit", "vit_plus") and not stage.model:
        stage = stage.with_sets({"backbone.attention": "block_causal", "backbone.head": "cells"})
    return stage


def _with_text(stage: Stage, size: Size) -> Stage:
    if stage.output == "latents":
        return stage.with_sets({"flips": False})  # captions say left and right
    if stage.output == "denoiser":
        return stage.with_sets({"text": size.text, "denoiser.num_classes": None})
    return stage


# --- The design


def with_design(stage: Stage, design: Stage, variables: Variables) -> Stage:
    """Apply a pipeline's line or a study's stage, whose own sizes give way to ``resolution=``."""
    stage = stage.under(*(replace(one, after="design") for one in design.changes))
    stated = {key.rpartition(".")[2] for key in dotted(design.sets)}
    mine = {key.rpartition(".")[2] for key in users_values(design.changes, stage.plain)}
    if variables.resolution and (stated - mine) & {"buckets", "height", "width"}:
        resize = partial(with_resolution, resolution=variables.resolution)
        resized = Rule("variable", variables.word(RESOLUTION), resize, after="design")(stage)
        if resized.plain != stage.plain:
            return resized
    return stage


# --- The network


def _backbone_file(name: str) -> Path:
    return SHIPPED_CONFIGS / name / "backbone.yaml" if name in NETWORKS else find_config(name)


def backbone_sets(backbone: str) -> dict[str, Any]:
    """The network of a YAML file, and the plugins that register it."""
    path = _backbone_file(backbone)
    if not path.is_file():
        raise ConfigError(
            f"backbone: must be {', '.join(NETWORKS)}, or a YAML file like "
            f"configs/cnn/backbone.yaml; there is no file {quoted(backbone)}"
        )
    data = codec.read_yaml(path)
    if not isinstance(data.get("backbone"), Mapping):
        raise ConfigError(
            f"backbone: {path} has no section `backbone:`; see configs/cnn/backbone.yaml"
        )
    codec.load_plugins(data)
    plugins = {"plugins": data["plugins"]} if data["plugins"] else {}
    return plugins | {"backbone": program.spelled_out(data)["backbone"]}


def backbone_of(stages: Sequence[Stage]) -> Stage:
    """The last stage that trains a VAE."""
    found = [stage for stage in stages if isinstance(stage.plain.get("backbone"), Mapping)]
    if not found:
        raise ConfigError(
            "videos, size and the other variables are for stages that train a VAE; none does"
        )
    return found[-1]
