"""Applying a study's ``variables``, such as ``videos=`` and ``size=``, to its stages."""

import difflib
import json
import shlex
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import fields, replace
from functools import reduce
from pathlib import Path
from typing import Any

from launchers.recipe import Recipe, Stage, apply_recipe, balls
from launchers.recipe.clip_keys import CAMERA_MOTION, buckets, with_frames
from launchers.recipe.keys import keys_for
from launchers.recipe.latent import LATENT, latent_label
from launchers.recipe.prepared import origin_of
from launchers.recipe.sizes import LADDER, SHIPPED, read_size, size_label
from launchers.recipe.variables import Variables, is_variable, read_variables, split_words
from launchers.shipped_configs import config_named
from launchers.slurm.resources import over_defaults
from launchers.studies.axes import PARAMETERS, check_law, comparison_places, with_axes
from launchers.studies.exact_scores import with_exact_scores
from launchers.studies.networks import NAME, NETWORK, equal_of, with_own_class
from launchers.studies.origins import StatedSets, design_of
from launchers.studies.resolver import is_relative
from launchers.studies.subsets import SUBSETS, without_empty_subsets
from pvvae import config as codec
from pvvae.addresses import is_remote
from pvvae.config import layers
from pvvae.config.layers import Change, Settings, found_at, users_values
from pvvae.config.sources import config_files
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.crops import ENLARGEMENT
from pvvae.errors import ConfigError, prefixed, quoted
from pvvae.run.folder import read_config
from pvvae.study.outcomes import MARK, Arm, arm_name
from pvvae.study.spec.entries import CONFIG, FLOPS, RATE_OF, Sets, StageEntry
from pvvae.study.spec.expansion import Task
from pvvae.study.spec.removal import without_nulls, without_removed
from pvvae.study.spec.sections import Conditions, merge_study
from pvvae.study.spec.study import DeclaredStudy, Study, decode_study
from pvvae.toy.shapes import BALLS
from stages import program

# --- Telling the study's own keys from those of its stages

OWN_KEYS = tuple(one.name for one in fields(Study))
NEAR_OWN = ("size", "seed")
"""Names that resemble one of the study's keys, but are not misspellings of it."""


def is_own(word: str) -> bool:
    """Whether an argument sets a key of the study itself. Misspellings count, to be rejected."""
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


# --- Taking the configs of a pipeline's runs

PIPELINE = "pipeline"
"""The variable that names a pipeline's folder, if a study lists it under ``variables``."""


def on_pipeline(study: Study, folder: Path) -> Study:
    """The study with the stored config of the pipeline's run in each stage of the same kind.

    Raises:
        ConfigError: if the pipeline has no such run, or its clips cannot be found.
    """
    if not folder.is_dir():
        raise ConfigError(f"{folder}: no such folder; name a pipeline's, such as runs/vit_base")
    runs = {path.parent: read_config(path.parent) for path in folder.glob("[!.]*/config.yaml")}
    stages, stored = dict(study.stages), {}
    for name, entry in study.stages.items():
        if entry.config is None:
            continue
        kind = Stage(config_named(entry.config)).kind
        found = [run for run, plain in runs.items() if plain.get("stage") == kind]
        if len(found) > 1 and folder / kind in found:
            found = [folder / kind]
        if len(found) != 1:
            raise ConfigError(
                f"{folder}: has {len(found)} runs of stage {kind}, and the study needs one; name "
                "the folder of a finished pipeline, or give videos=DIR size=NAME instead"
            )
        stored[name] = runs[found[0]]
        stages[name] = replace(entry, config=str(found[0] / "config.yaml"))
    if (vae := stored.get(study.data or "")) is None or "data" not in vae:
        raise ConfigError(f"data: must name the stage that trains the VAE, to use {PIPELINE}=")
    if not (is_remote(train := vae["data"]["train"]) or Path(train).exists()):
        raise ConfigError(
            f"{folder}: its clips, {train}, are not here; run the study in the folder in which you "
            "ran the pipeline, or repeat the pipeline to prepare them again"
        )
    for name, plain in stored.items():
        # Images and initial weights from outside the pipeline stay the same in every cell.
        is_kept = {
            "data.train": plain.get("data", {}).get("train") != train,
            "init": plain.get("init") not in [one["run"] for one in stored.values()],
        }
        sets = {key: value for key, value in stages[name].set.items() if not is_kept.get(key)}
        stages[name] = replace(stages[name], set=sets)
    # Runs are matched by their configs, which spell the folder as the pipeline's command did.
    spelled = Path(vae["run"]).parent
    folder = spelled if spelled.resolve() == folder.resolve() else folder
    return replace(study, stages=stages, pipelines=(str(folder),), variables={})


def with_pipeline_data(recipe: Recipe, study: Study) -> Recipe:
    """Give a recipe the clips and hardware settings of the pipeline that the study builds on."""
    vae = codec.read_yaml(Path(str(study.stages[str(study.data)].config)))
    size = read_size(min((*LADDER, "mini"), key=lambda name: _distance(vae, name)))
    train, held_out = vae["data"]["train"], vae["data"]["held_out"]
    return replace(recipe, train=train, held_out=held_out, slurm=size.slurm, gpu=size.gpu)


def _distance(vae: Mapping[str, Any], size: str) -> int:
    """The number of keys in which a VAE's config differs from a size's. No run stores its size."""
    network = "cnn" if vae["backbone"]["name"] == "cnn" else "vit"
    stage = Stage(config_named(f"configs/{network}/predictive.yaml"))
    sized = apply_recipe([stage], read_variables({"size": size})).stages[0]
    return len(codec.differences(vae, program.resolved(sized.load())))


# --- Applying the variables

PREPARATION = "prepared"
"""The prefix of the names of the stages that prepare the data."""
OUT = "out"
"""Key of such a stage that names the prepared folder."""
SHORT_SIDE = "prepare.short_side"
SIDES = ("train", "held_out")
BUCKETS, CLIP_FRAMES = "data.buckets", "clip_frames"
SHAPING = (CONFIG, BUCKETS, CLIP_FRAMES, LATENT, NETWORK)
"""The keys of a factor that sizes and data depend on. Three are not config keys. ``clip_frames``
gives every bucket that many frames, and keeps the pixels of a batch about equal. ``latent`` sets
the variable of that name for the whole cell, in whichever stage it appears. ``network`` does for
one stage what the variable ``backbone`` does for all."""
Variant = tuple[str, str]
"""A stage's name, and as JSON the ``SHAPING`` keys that a cell's factors set in it."""
PLAIN = "{}"
ROWS_CLIPS = "the row's clips"
type Design = Callable[[str, str | None], list[Change]]
"""A function that gives a stage's design by its name, and by the network that a row chose."""


def read_with_variables(path: Path, words: Sequence[str]) -> tuple[Study, StatedSets, Recipe]:
    """The study after its variables and its stages' keys have been applied.

    Args:
        path: a study's file that has ``variables`` or ``with_variables``.
        words: ``name=value`` for a key of the study, a variable, or a key of its stages.

    Returns:
        The study, what each cell sets in a stage, and the recipe.

    Raises:
        ConfigError: for anything wrong with these. Faults of the data are the recipe's problems.
    """
    declared = codec.read_yaml(path).get("variables")
    declared = declared if isinstance(declared, Mapping) else {}  # decode_study refuses the rest
    pipeline = None
    if PIPELINE in declared:  # its folder may also be given without the variable's name
        named = [word for word in words if "=" not in word or word.startswith(f"{PIPELINE}=")]
        if len(named) > 1:
            raise ConfigError(
                f"{PIPELINE}: got {' and '.join(map(quoted, named))}; name one folder"
            )
        pipeline = named[0].removeprefix(f"{PIPELINE}=") if named else None
        words = [word for word in words if word not in named]
    own = [word for word in words if is_own(word) and word.partition("=")[0] not in declared]
    typed, keys = split_words([word for word in words if word not in own])
    new_axes = (name for name in (SUBSETS, PARAMETERS) if declared.get(name) is None)
    are_rows_typed = not keys.keys().isdisjoint(("networks", "equal", *new_axes))
    nested = codec.apply_overrides({}, own).get("variables")
    given = {**declared, **(nested if isinstance(nested, Mapping) else {}), **keys, **typed}
    asked = _kind_of(str(given.get("size", "full")), path)
    on_balls = "videos" in given and balls.names_balls(str(given["videos"]))
    adapted = len(own) < len(words) or ("videos" in given and _inherits_section(path))
    moves = bool(given.get(CAMERA_MOTION))
    conditions = Conditions(adapted=adapted, size=asked, on_balls=on_balls, moves_camera=moves)
    merged = merge_study(path, own, conditions)
    placeholders: dict[str, Any] = {}
    flaws: list[str] = []

    def with_own_variables(study: DeclaredStudy) -> DeclaredStudy:
        own_variables = (item for item in study.variables.items() if not is_variable(item[0]))
        placeholders.update({name: keys.pop(name, value) for name, value in own_variables})
        check_law(study, keys)
        study = without_removed(study, merged)
        study = with_axes(study, placeholders, merged, flaws, backbone=typed.get("backbone"))
        return with_exact_scores(study, merged) if on_balls else study

    study = decode_study(without_nulls(merged, path), path, adapt=with_own_variables)
    if (pipeline := study.variables.get(PIPELINE) if pipeline is None else pipeline) is not None:
        if typed:
            raise ConfigError(f"{next(iter(typed))}: comes from {pipeline}; leave one of them out")
        if equal_of(study):
            raise ConfigError(f"{PIPELINE}: has one network; to compare, give videos=DIR size=NAME")
        study = on_pipeline(study, Path(str(pipeline)).expanduser())
    chosen = {name: str(value) for name, value in study.variables.items() if is_variable(name)}
    variables = chosen | typed
    size = _kind_of(variables.get("size", "full"), path)
    labels = [size, f"{variables.get('backbone')}_{size}", f"{size}_{variables.get('optimizer')}"]
    labels += [f"{size}_{balls.LABEL}"] if on_balls else []

    def design(stage: str, network: str | None) -> list[Change]:
        changes = design_of(study, merged, stage, [*labels, f"{network}_{size}"])
        return [replace(one, sets=_filled(one.sets, placeholders)) for one in changes]

    with prefixed(str(path)):
        settings, recipe = _recipe(study, design, read_variables(variables, keys))
        recipe = recipe if pipeline is None else with_pipeline_data(recipe, study)
        study = without_empty_subsets(study, recipe)
    recipe.flaws += flaws
    is_as_declared = not typed and pipeline is None and not (equal_of(study) and are_rows_typed)
    fixed = {word.partition("=")[0] for word in own}
    fixed |= {"folder"} if declared and is_as_declared else set()
    places = _places(study, recipe)
    if pipeline is not None:
        places = {"folder": f"{study.folder}/from_{Path(study.pipelines[0]).absolute().name}"}
    places = {key: value for key, value in places.items() if key not in fixed}
    study = replace(
        study,
        stages=_stages(study, settings, recipe),
        slurm=over_defaults(recipe.slurm, study.slurm),
        variables=study.variables | typed,
        **places,
    )

    def filled(arm: Arm, stage: str, sets: Sets) -> Sets:
        if study.stages[stage].config:
            has_class = sets.get(NETWORK) and NAME in _of_factors(study, arm, stage)
            sets = {key: value for key, value in sets.items() if key not in SHAPING[2:]}
            sets = with_own_class(sets) if has_class else sets
        return _on_clips(_filled(sets, placeholders), recipe)

    stated = StatedSets(study, merged, lambda *cell: settings.get(_variant(study, *cell)), filled)
    return study, stated, recipe


def _inherits_section(path: Path) -> bool:
    """Whether ``with_variables`` is ours, and so serves a file that names its videos itself."""
    files = [file for file in config_files(path) if file.data.get("with_variables")]
    return bool(files) and {f.path for f in files} == {f.path for f in files if f.author == "us"}


def _kind_of(size: str, study: Path) -> str:
    """The name under which a study's sections apply to a size.

    A study may also have a section that is named after the user's own size file.
    """
    with prefixed(str(study)):
        kind, stem = read_size(size or "full").kind or "", size_label(size)
    if kind == stem:
        return kind
    plain = codec.read_yaml(study)
    parts = [plain, *(plain.get(key) for key in ("with_variables", "with_balls"))]
    sections = (found_at(part, key) for part in parts for key in ("sizes", "with_size"))
    labels = [label for one in sections if isinstance(one, Mapping) for label in one]
    is_named = stem not in SHIPPED and any(map(Conditions(size=stem).has_size, labels))
    return stem if is_named else kind


def _places(study: Study, recipe: Recipe) -> dict[str, Any]:
    """The study's folder, and the folders whose runs it reuses, for this network and size."""
    backbones = [stage.plain.get("backbone") for stage in recipe.stages]
    networks = list(dict.fromkeys(one["name"] for one in backbones if isinstance(one, Mapping)))
    size = recipe.name.removeprefix(f"{[one for one in backbones if one][-1]['name']}_")
    names = [f"{network}_{size}" for network in networks]
    if equal_of(study):
        return comparison_places(study, size)
    return {
        "folder": f"{study.folder}/{recipe.name if len(networks) == 1 else size}",
        "shares": (*study.shares, *(f"{one}/{name}" for one in study.shares for name in names)),
        "pipelines": tuple(
            dict.fromkeys(
                str(Path(folder).parent / name) for folder in study.pipelines for name in names
            )
        ),
    }


def _of_factors(study: Study, arm: Arm, stage: str) -> Sets:
    values = (study.factors[factor][label].get(stage, {}) for factor, label in arm.items())
    return {key: value for sets in values for key, value in sets.items()}


def _variant(study: Study, arm: Arm, stage: str) -> Variant:
    sets = _of_factors(study, arm, stage) if study.stages[stage].config else {}
    if study.stages[stage].config:
        sets[LATENT] = _latent_of(study, arm)
    return stage, json.dumps({key: sets[key] for key in SHAPING if sets.get(key) is not None})


def _latent_of(study: Study, arm: Arm) -> str | None:
    """The latent that a cell's factors choose, if any."""
    stated = (_of_factors(study, arm, stage).get(LATENT) for stage in study.stages)
    with prefixed(f"row {arm_name(arm)!r}"):
        found = sorted({latent_label(one) for one in stated if one is not None})
        if len(found) > 1:
            raise ConfigError(f"{LATENT}: its stages have {' and '.join(found)}; give only one")
    return found[0] if found else None


def _recipe(
    study: Study, design: Design, variables: Variables
) -> tuple[dict[Variant, Settings], Recipe]:
    """The settings of every variant of the stages, and the recipe of those that have a config."""
    typed, keys = variables.typed, variables.keys
    plain = [(name, PLAIN) for name, entry in study.stages.items() if entry.config is not None]
    found = dict.fromkeys(_variant(study, arm, name) for arm in study.arms for name, _ in plain)
    # The stages as they are declared come last, since the last VAE names the recipe.
    variants = [*(one for one in found if one[1] != PLAIN), *plain]
    designed = [_stage(study, one, design, has_images="images" in typed) for one in variants]
    stages = [stage for stage, _ in designed]
    if (
        "backbone" in typed
        and len({s.plain["backbone"].get("name") for s in stages if "backbone" in s.plain}) > 1
    ):
        raise ConfigError("backbone: this study compares backbones itself; leave it out")
    if variables.latent and any(stage.latent for stage in stages):
        raise ConfigError(f"{LATENT}: this study compares latents itself; leave it out")
    lengths = [json.loads(shape).get(CLIP_FRAMES) for _, shape in variants]
    if any(length is not None for length in lengths):
        size = {name: typed[name] for name in ("size", "backbone") if name in typed}
        unchanged = [replace(stage, latent=None) for stage in stages]
        clips = {key: value for key, value in keys.items() if key.endswith(BUCKETS)}
        drafts = apply_recipe(unchanged, read_variables(size, clips))
        stages = list(map(_with_frames, stages, drafts.stages, lengths, strict=True))
    recipe = apply_recipe(stages, variables)
    moves = any(v for sets in recipe.sets for k, v in sets.items() if k.endswith("camera_motion"))
    words = recipe.preparations[0] if recipe.preparations else ()
    has_room = variables.size.camera_motion is not None
    if moves and not has_room and "--short-side" in words and SHORT_SIDE not in typed:
        # Crops are never enlarged, so they can only pan and zoom in larger frames.
        side = ENLARGEMENT * int(words[words.index("--short-side") + 1])
        recipe = apply_recipe(stages, replace(variables, typed={**typed, SHORT_SIDE: str(side)}))
    recipe = _as_named(recipe, typed.get("videos"))
    names = {name for stage in stages for name in stage.names}
    commands = (name for name, entry in study.stages.items() if entry.config is None)
    settings = {(name, PLAIN): layers.merged({}, design(name, None)) for name in commands}
    for variant, (_, late), given, stage in zip(
        variants, designed, stages, recipe.stages, strict=True
    ):
        mine = users_values(stage.changes, stage.plain)
        untyped = {k: v for k, v in late.items() if k not in mine or mine[k].layer != "key"}
        last = [Change("design", "the study", untyped)]
        if variant[1] != PLAIN and BUCKETS in keys_for(given, keys, names=names):
            shaped = {key: value for key, value in given.sets.items() if key == BUCKETS}
            last.append(Change("factor", ROWS_CLIPS, shaped))  # which win over a key
        now = reduce(Settings.then, last, stage.settings)
        settings[variant] = replace(now, sets={k: v for k, v in now.sets.items() if k != "run"})
    return settings, recipe


def _stage(
    study: Study, variant: Variant, design: Design, *, has_images: bool
) -> tuple[Stage, Sets]:
    """A variant of a stage with the study's design, before any size or variable is applied.

    Also returns the rest of that design, which is worked out after the size has been applied.
    """
    name, shape = variant[0], json.loads(variant[1])
    config = config_named(str(shape.get(CONFIG, study.stages[name].config)))
    stage = Stage(config, label=name, latent=shape.get(LATENT), network=shape.get(NETWORK))
    network = stage.plain.get("backbone") if CONFIG in shape else None  # a factor chose it
    changes = design(name, network.get("name") if network else None)
    if has_images and stage.output == "image_vae":
        changes = _without(changes, ["data.train"])  # it names a part of the videos
    final = layers.merged({"stage": name}, changes)
    late = {k: v for k, v in final.sets.items() if _is_late(k, v) and found_at(final.plain, k) == v}
    run = Change("design", "the study", {"run": name})
    shaped = Change("factor", ROWS_CLIPS, {k: shape[k] for k in {BUCKETS} & {*shape}}, "variable")
    return stage.under(run, *_without(changes, late), shaped), late


def _is_late(key: str, value: Any) -> bool:
    return key in (FLOPS, RATE_OF) or is_relative(value)


def _without(changes: Sequence[Change], keys: Collection[str]) -> list[Change]:
    return [replace(c, sets={k: v for k, v in c.sets.items() if k not in keys}) for c in changes]


def _with_frames(stage: Stage, sized: Stage, frames: Any) -> Stage:
    if frames is None:
        return stage
    if not (isinstance(frames, int) and frames > 0 and buckets(sized)):
        raise ConfigError(
            f"{CLIP_FRAMES}: is a number of frames for a stage that trains a VAE, got "
            f"{quoted(frames)} for {stage.label}"
        )
    sets = {BUCKETS: [with_frames(one, frames) for one in buckets(sized)]}
    return stage.under(Change("factor", f"{CLIP_FRAMES}={frames}", sets, "variable"))


def _as_named(recipe: Recipe, videos: str | None) -> Recipe:
    """If ``videos`` is missing, treat it as a prepared folder, so stored outcomes stay valid."""
    if videos is None or recipe.train is None or is_remote(videos) or Path(videos).exists():
        return recipe
    if videos == BALLS:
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
    study: Study, settings: Mapping[Variant, Settings], recipe: Recipe
) -> dict[str, StageEntry]:
    """The study's stages with their overrides, after those that prepare the data."""
    stages = {name: _preparing(words) for name, words in preparations_of(recipe).items()}
    first = tuple(stages)
    for name, entry in study.stages.items():
        sets = _on_clips(settings[name, PLAIN].sets, recipe)
        stages[name] = replace(entry, set=sets, after=(*first, *entry.after))
    return stages


def preparations_of(recipe: Recipe) -> dict[str, tuple[str, ...]]:
    """The commands that prepare its data, by the names of their stages."""
    return {f"{PREPARATION}{n or ''}": words for n, words in enumerate(recipe.preparations)}


def prepared_folders(study: Study) -> set[Path]:
    """The folders into which a study prepares its data."""
    stages = (entry for name, entry in study.stages.items() if name.startswith(PREPARATION))
    return {Path(entry.set[OUT]) for entry in stages if OUT in entry.set}


def _preparing(words: Sequence[str]) -> StageEntry:
    """The stage that prepares data. Moved videos keep their old path, to preserve config hashes."""
    data, prepare, source, out, *options = words
    former = origin_of(Path(out)).get("source", source)
    source = source if Path(former).exists() else former
    command = shlex.join(["pvvae", data, prepare, source, out, *options])
    return StageEntry(command=command.replace("{", "{{").replace("}", "}}"), set={OUT: out})


def _on_clips(sets: Mapping[str, Any], recipe: Recipe) -> dict[str, Any]:
    """Replace ``{train}`` and ``{held_out}`` in overrides with the prepared clips' folders."""
    return _filled(sets, dict(zip(SIDES, (recipe.train, recipe.held_out), strict=True)))


def _filled(sets: Mapping[str, Any], placeholders: Mapping[str, Any]) -> dict[str, Any]:
    """Replace each value of the form ``{name}`` with the placeholder of that name."""
    values = {f"{{{name}}}": value for name, value in placeholders.items()}
    return {k: values.get(v, v) if isinstance(v, str) else v for k, v in sets.items()}


def reopen_preparations(tasks: Sequence[Task]) -> None:
    """Mark a preparation as unfinished if files are missing from its output folder."""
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
