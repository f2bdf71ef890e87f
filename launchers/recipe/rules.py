"""The rules that resolve a stage, in the order of the layers in ``pvvae/config/layers.py``."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from launchers.recipe import balls
from launchers.recipe.clip_keys import (
    CAMERA_MOTION,
    RESOLUTION,
    camera_sets,
    read_resolution,
    with_resolution,
)
from launchers.recipe.ends import INIT, network_of, with_discriminator_of
from launchers.recipe.keys import ALL_KEYS, Rule, Stage, check_values, keys_for, with_keys
from launchers.recipe.optimizer import (
    with_cheaper_pixels,
    with_optimizer,
)
from launchers.recipe.sizes import Size, SizeFiles
from pvvae import config as codec
from pvvae.config.codec import SHIPPED_CONFIGS, find_config, shipped_name
from pvvae.config.layers import (
    Change,
    Layer,
    config_changes,
    config_files,
    file_change,
    found_at,
    overlap,
    users_values,
)
from pvvae.config.overrides import dotted
from pvvae.errors import ConfigError, prefixed, quoted
from pvvae.run.folder import is_run
from stages import program

NETWORKS = ("cnn", "vit", "vit_plus", "rae")
"""The backbones that ``backbone=`` takes by name and every size scales."""
WIRING = ("run", "stage", "plugins", "seed")
"""Keys of a user's config that a pipeline or a study may set, besides the stage's inputs."""

# --- The config and the size


def sized(stages: Sequence[Stage], files: SizeFiles, variables: Mapping[str, str]) -> list[Stage]:
    """The stages without their design: their configs, the chosen network, and the size.

    Raises:
        ConfigError: for a wrong key or value in a user's size file.
    """
    bare = [_with_network(_bare(stage), variables) for stage in stages]
    main = backbone_of(bare).plain["backbone"]
    file = next((str(path) for path, _ in files.files[::-1] if not shipped_name(path)), None)
    names = set(program.names())
    if file:  # a study may lack stages that the size names
        absent = names - {stage.kind for stage in stages}
        mine = (one for one in files.sections(main.get("name")) if one.author == "user")
        keys = {key: value for one in mine for key, value in one.sets.items()}
        with prefixed(file):
            with_keys(bare, {k: v for k, v in keys.items() if k.partition(".")[0] not in absent})

    def scaled(stage: Stage) -> Stage:
        is_named = (stage.network or variables.get("backbone")) in (None, *NETWORKS)
        network = stage.plain.get("backbone", main).get("name") if is_named else None
        if file:
            check_values(stage, keys_for(stage, files.size.keys(network), names=names), file=file)
        return files.applied(stage, network, but=("backbone.",) * (INIT in variables))

    return list(map(scaled, bare))


def _bare(stage: Stage) -> Stage:
    """The stage without overrides, and with a record of what the user has changed in its files.

    A value that a copy of the paper's config merely repeats is ours, and so is a run's config. In a
    file that extends the paper's config, every value is the user's.
    """
    stage = replace(stage, given=())
    is_stored = stage.config.name == "config.yaml" and is_run(stage.config.parent)
    if is_stored or shipped_name(stage.config):
        return stage
    papers = [SHIPPED_CONFIGS / network / f"{stage.kind}.yaml" for network in ("cnn", "vit")]
    bases = {file.resolve() for file, _ in config_files(stage.config)}
    is_copy = not any(path.resolve() in bases for path in papers)
    ours = [codec.read_yaml(path) for path in papers if is_copy and path.is_file()]

    def is_edited(key: str, value: Any) -> bool:
        is_wiring = any(overlap(key, other) for other in (*WIRING, *stage.interface.inputs))
        return not is_wiring and all(found_at(plain, key) != value for plain in ours)

    mine = (one for one in config_changes(stage.config) if one.author == "user")
    edits = (
        replace(one, sets={k: v for k, v in dotted(one.sets).items() if is_edited(k, v)})
        for one in mine
    )
    return stage.under(*(replace(one, applies=False) for one in edits))


def _with_network(stage: Stage, variables: Mapping[str, str]) -> Stage:
    name = stage.network or variables.get("backbone")
    if INIT in variables:
        source, chosen = f"{INIT}={variables[INIT]}", network_of(variables[INIT])
    elif name:
        source, chosen = f"backbone={name}", backbone_sets(name)
    else:
        return stage
    sets = {key: value for key, value in chosen.items() if key in stage.plain}
    stage = stage.under(Change("config", source, sets, "variable"))
    if not name or name in NETWORKS or "backbone" not in sets:
        return stage
    for file, data in config_files(find_config(name)):
        own = data.get("backbone") or {}
        own = sets["backbone"] if program.LIKE in own else own
        stage = stage.under(replace(file_change("config", file, {"backbone": own}), applies=False))
    return stage


# --- The variables


def variable_rules(
    design: Stage,
    size: Size,
    variables: Mapping[str, str],
    keys: Mapping[str, Any],
    names: set[str],
) -> Iterator[Rule]:
    """The rules of the variables other than the data, for a stage with this ``design``."""

    def rule(name: str, apply: Callable[[Stage], Stage], *decides: str) -> Rule:
        return Rule("variable", f"{name}={variables[name]}", apply, decides)

    if size.camera_motion is not None:
        sets = camera_sets(design, keys.get(CAMERA_MOTION, size.camera_motion))
        is_typed = CAMERA_MOTION in keys
        layer: Layer = "variable" if is_typed else "size"
        yield Rule(layer, CAMERA_MOTION, lambda s: s.with_sets(sets), ALL_KEYS * is_typed)
    if INIT in variables:
        yield rule(INIT, partial(with_discriminator_of, model=variables[INIT]))
    if RESOLUTION in variables:
        yield replace(resolution_rule(variables), decides=ALL_KEYS)
    if balls.names_balls(variables.get("videos")):
        yield rule("videos", balls.with_whole_frames)
    if wants_text(variables):
        yield rule("text", partial(_with_text, size=size))
    if is_fast(variables):
        yield rule("recipe", with_cheaper_pixels)
    if name := variables.get("optimizer"):
        yield rule(
            "optimizer",
            lambda stage: with_optimizer(stage, name, size, keys_for(stage, keys, names=names)),
            "optimizer.name",
        )


def resolution_rule(variables: Mapping[str, str]) -> Rule:
    """The rule of ``resolution=``."""
    apply = partial(with_resolution, resolution=read_resolution(variables[RESOLUTION]))
    return Rule("variable", f"{RESOLUTION}={variables[RESOLUTION]}", apply)


# --- The design


def with_design(stage: Stage, design: Stage, variables: Mapping[str, str]) -> Stage:
    """Apply a pipeline's line or a study's stage, whose own sizes give way to ``resolution=``."""
    stage = stage.under(*(replace(one, after="design") for one in design.changes))
    stated = {key.rpartition(".")[2] for key in dotted(design.sets)}
    mine = {key.rpartition(".")[2] for key in users_values(design.changes, stage.plain)}
    if RESOLUTION in variables and (stated - mine) & {"buckets", "height", "width"}:
        resized = replace(resolution_rule(variables), after="design")(stage)
        if resized.plain != stage.plain:
            return resized
    return stage


# --- Reading variables


def is_fast(variables: Mapping[str, str]) -> bool:
    """Whether ``recipe=fast`` was given."""
    word = variables.get("recipe", "paper")
    if word not in ("paper", "fast"):
        raise ConfigError(f"recipe: must be paper or fast, got {quoted(word)}")
    return word == "fast"


def wants_text(variables: Mapping[str, str]) -> bool:
    """Whether ``text=true`` was given."""
    word = variables.get("text", "false")
    if word.lower() not in ("true", "false"):
        raise ConfigError(
            f"text: must be true or false, got {quoted(word)}; name an encoder as text.model=..."
        )
    if word.lower() == "true" and "videos" not in variables:
        raise ConfigError("text: the paper's data has no captions; add videos=DIR")
    return word.lower() == "true"


def _with_text(stage: Stage, size: Size) -> Stage:
    if stage.output == "latents":
        return stage.with_sets({"flips": False})  # captions say left and right
    if stage.output == "denoiser":
        return stage.with_sets({"text": size.text, "denoiser.num_classes": None})
    return stage


def backbone_sets(backbone: str) -> dict[str, Any]:
    """The network of a YAML file, and the plugins that register it."""
    path = (
        SHIPPED_CONFIGS / backbone / "backbone.yaml"
        if backbone in NETWORKS
        else find_config(backbone)
    )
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
