"""From variables such as ``videos=`` and ``size=`` to the overrides of each stage."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from launchers.recipe import balls, clip_keys
from launchers.recipe.clip_keys import (
    RESOLUTION,
    as_variable,
    clip_resolutions,
    fills,
    in_words,
    largest_filled,
    read_resolution,
    resolutions,
    typical,
    untrained_size,
    with_resolution,
    without_unfilled,
)
from launchers.recipe.keys import Stage, check_values, keys_for, with_keys
from launchers.recipe.latent import LATENT, check_latents, latent_label, read_latent, with_latent
from launchers.recipe.optimizer import (
    chosen_optimizer,
    rates_of_another,
    with_cheaper_pixels,
    with_larger_micro_batches,
    with_optimizer,
)
from launchers.recipe.own_data import OwnData
from launchers.recipe.sizes import (
    CAMERA_MOTION,
    LADDER,
    MOST_GPUS,
    Size,
    camera_sets,
    read_size,
    size_label,
)
from pvvae import config as codec
from pvvae.config import read_overrides
from pvvae.config.codec import SHIPPED_CONFIGS, find_config
from pvvae.config.overrides import dotted
from pvvae.data.video.crops import ENLARGEMENT
from pvvae.errors import ConfigError, quoted, said_of
from pvvae.toy.shapes import BALLS
from stages import program

if TYPE_CHECKING:
    from arch.interface import Backbone, BackboneConfig


VARIABLES = (
    "videos", "images", "size", "backbone", LATENT, RESOLUTION, "text", "recipe", "optimizer",
)  # fmt: skip
PREPARE = "prepare."
"""Prefix of the options of ``pvvae data prepare``, as in ``prepare.fps=10``."""
NETWORKS = ("cnn", "vit", "vit_plus", "rae")
"""The backbones that ``backbone=`` takes by name and every size scales."""
WIDTH_PER_CHANNEL = 4
"""Least width of Latte for each latent channel. Ours: it learned motion at 6, and none at 2."""


@dataclass(kw_only=True)
class Recipe:
    """Stages after the variables and keys have been applied, and what else those imply."""

    name: str
    """``NETWORK_SIZE``, followed by ``_t4s8c16``, ``_fast``, ``_muon``, ``_144x256`` and
    ``_balls`` if they apply."""
    stages: list[Stage]
    slurm: dict[str, Any]
    gpu: str
    preparations: list[tuple[str, ...]] = field(default_factory=list)
    """Commands that prepare data, without ``pvvae``."""
    train: str | None = None
    """The prepared training clips of ``videos``."""
    held_out: str | None = None
    notes: list[str] = field(default_factory=list)
    """Lines to tell the user."""
    problems: list[str] = field(default_factory=list)
    """What is wrong with the data; the stages are complete, but cannot run."""

    @property
    def sets(self) -> list[dict[str, Any]]:
        """The overrides of each stage."""
        return [dict(stage.sets) for stage in self.stages]


def is_variable(name: str, value: str = "") -> bool:
    """Whether ``name=value`` chooses a recipe, and is not a key of a stage."""
    if name == "optimizer" and (":" in value or "{" in value):  # a mapping of the section's keys
        return False
    return name in VARIABLES or name.startswith(PREPARE)


def recipe_name(stages: Sequence[Stage], variables: Mapping[str, str]) -> str:
    """``NETWORK_SIZE``, with the backbone's registered name, then latent, recipe and optimizer.

    Raises:
        ConfigError: for a ``backbone`` or ``latent`` that cannot be read.
    """
    backbone = variables.get("backbone")
    holder = _backbone_sets(backbone) if backbone else _backbone_of(stages).plain
    name = f"{holder['backbone'].get('name')}_{size_label(variables.get('size', 'full'))}"
    latent = latent_label(variables[LATENT]) if LATENT in variables else None
    endings = [latent, "fast" if _is_fast(variables) else None, chosen_optimizer(variables)]
    if RESOLUTION in variables:
        endings.append("x".join(map(str, read_resolution(variables[RESOLUTION]))))
    endings += [balls.LABEL] if balls.names_balls(variables.get("videos")) else []
    return "_".join(filter(None, [name, *endings]))


def apply_recipe(
    stages: Sequence[Stage],
    variables: Mapping[str, str],
    keys: Mapping[str, Any] | None = None,
    *,
    picked: str | None = None,
) -> Recipe:
    """Put the paper's stages on other data, at another size, or with another backbone.

    From lowest to highest precedence: a stage's file, the size, the variables, the stage's own
    overrides, and ``keys``. Only ``keys`` come before ``latent``, and they must agree with it. The
    result is the same before and after the data is prepared.

    Args:
        stages: at least one must train a VAE.
        variables: ``videos``, ``images``, ``size``, ``backbone``, ``latent``, ``text``,
            ``resolution``, ``recipe``, ``optimizer`` and ``prepare.OPTION``.
        keys: values by ``key.path``, as :func:`with_keys` takes them.
        picked: the folder of an overfitting test's clips, in place of ``videos``.

    Raises:
        ConfigError: for a wrong variable, key or value. Faults of the data are ``problems``.
    """
    for name, value in variables.items():
        if not value:
            raise ConfigError(f"{name}: needs a value; leave it out for the default")
    size_name = variables.get("size", "full")
    on_balls = balls.names_balls(variables.get("videos"))
    size = read_size(size_name).on_balls() if on_balls else read_size(size_name)
    if size.overfit and picked is None:
        raise ConfigError(f"size: {size_name} is a test for pipelines; rehearse with size=mini")
    if LATENT in variables:
        stages = [replace(stage, latent=latent_label(variables[LATENT])) for stage in stages]
    file = None if size_name in (*LADDER, "mini") else size_name
    sized = _sized(stages, size, variables.get("backbone"), file=file)
    if RESOLUTION in variables:
        sized = [with_resolution(stage, read_resolution(variables[RESOLUTION])) for stage in sized]
    if on_balls:
        sized = [balls.with_whole_frames(stage) for stage in sized]
    if size.camera_motion is not None:
        share = (keys or {}).get(CAMERA_MOTION, size.camera_motion)
        sized = [s.with_sets(camera_sets(old, share)) for s, old in zip(sized, stages, strict=True)]
    if _wants_text(variables):
        sized = [_with_text(stage, size) for stage in sized]
    if _is_fast(variables):
        sized = [with_cheaper_pixels(stage) for stage in sized]
    names = {name for stage in stages for name in stage.names}
    if "optimizer" in variables:
        sized = [
            with_optimizer(
                one, variables["optimizer"], size, keys_for(one, keys or {}, names=names)
            )
            for one in sized
        ]

    of_size = size.keys(None)
    shared = clip_keys.shared_values(of_size, keys or {})

    def stated(stage: Stage) -> set[str]:
        """The keys that a shared value does not replace."""
        found = {*stage.sets, *keys_for(stage, keys or {}, names=names)}
        if "frames" not in (keys or {}):
            found |= {"data.buckets"} & keys_for(stage, of_size, names=names).keys()
        if any(
            one.label and "data.buckets" in one.sets for one in stages if one.kind == stage.kind
        ):
            found |= {"data.buckets", "held_out.frames"}  # a study's rows may differ in them
        return found

    def completed(folders: Mapping[str, str]) -> list[Stage]:
        pairs = list(zip(sized, stages, strict=True))
        if on_balls:
            folder = folders.get("videos", BALLS)
            pairs = [(balls.with_scores(s, folder, stated=old.sets), old) for s, old in pairs]
        own = [s.with_sets(_data_sets(s, folders, size)).with_sets(old.sets) for s, old in pairs]
        own = with_keys(own, keys or {}, variables=VARIABLES)
        own = [with_latent(s, typed=dotted(keys_for(s, keys or {}, names=names))) for s in own]
        return [
            clip_keys.with_shared(stage, shared, stated=stated(old)) if shared else stage
            for stage, old in zip(own, stages, strict=True)
        ]

    draft = completed({})
    backbone = _backbone_of(draft).load().backbone
    if RESOLUTION in variables:
        with said_of(RESOLUTION):
            _without_weights(backbone).check_size(*read_resolution(variables[RESOLUTION]))
    check_latents(draft)
    if on_balls:
        balls.check_lawful(draft)
    recipe = Recipe(
        name=recipe_name(stages, variables), stages=draft, slurm=size.slurm, gpu=size.gpu
    )
    sources = _sources(variables, draft, size)
    users = {
        name: [i for i, stage in enumerate(draft) if _source_of(stage, sources) == name]
        for name in sources
    }
    folders, sizes = {} if picked is None else {"videos": picked}, {}
    for name, source in sources.items():
        times = ENLARGEMENT if name == "videos" and size.camera_motion is not None else 1
        readers = [draft[i] for i in users[name]]
        by_size = RESOLUTION not in variables and not any("buckets" in key for key in keys or {})
        folders[name], sizes[name] = _prepare(
            recipe, source, readers, times=times, size=size_name if by_size else None
        )
    recipe.stages = completed(folders)
    for name, found in sizes.items():
        if found is not None:
            _drop_resolutions(recipe, users[name], found, source=sources[name])
    if "videos" in folders:
        recipe.train, recipe.held_out = (f"{folders['videos']}/{s}" for s in ("train", "held_out"))
    recipe.stages = [_with_channels(s, backbone.latent_channels, recipe) for s in recipe.stages]
    recipe.stages = [clip_keys.with_size_of_samples(s, recipe.stages) for s in recipe.stages]
    recipe.notes += clip_keys.disagreement(recipe.stages)
    recipe.notes += untrained_size(recipe.stages, keys or {})
    recipe.notes += rates_of_another(variables, size, keys or {})
    if _is_fast(variables) and size.fast_gpus:
        # Last, so that the clips of a step stay what the user's keys have made them.
        recipe.stages = [
            with_larger_micro_batches(stage, size.fast_gpus) for stage in recipe.stages
        ]
        recipe.slurm = size.slurm | {MOST_GPUS: dict(size.fast_gpus)}
    return recipe


def _is_fast(variables: Mapping[str, str]) -> bool:
    word = variables.get("recipe", "paper")
    if word not in ("paper", "fast"):
        raise ConfigError(f"recipe: must be paper or fast, got {quoted(word)}")
    return word == "fast"


def _sized(
    stages: Sequence[Stage], size: Size, backbone: str | None, *, file: str | None
) -> list[Stage]:
    """Replace the stages' overrides with those of the size and the backbone.

    The keys of a user's size ``file`` are checked.
    """

    def with_backbone(stage: Stage) -> Stage:
        name = stage.network or backbone
        chosen = {} if name is None else _backbone_sets(name)
        return replace(stage, sets={k: v for k, v in chosen.items() if k in stage.plain})

    bare = [with_backbone(stage) for stage in stages]
    names, main = set(program.names()), _backbone_of(bare)
    if file:  # a study may lack stages that the size names
        absent = names - {stage.kind for stage in stages}
        keys = size.keys(main.plain["backbone"].get("name"))
        try:
            with_keys(bare, {k: v for k, v in keys.items() if k.partition(".")[0] not in absent})
        except ConfigError as error:
            raise ConfigError(f"{file}: {error}") from None

    def scaled(stage: Stage) -> Stage:
        network = stage.plain.get("backbone", main.plain["backbone"]).get("name")
        keys = size.keys(network if (stage.network or backbone) in (None, *NETWORKS) else None)
        sets = keys_for(stage, keys, names=names)
        if file:
            check_values(stage, sets, file=file)
        return stage.with_sets(sets)

    return [scaled(stage) for stage in bare]


def _wants_text(variables: Mapping[str, str]) -> bool:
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


def _backbone_sets(backbone: str) -> dict[str, Any]:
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


def _backbone_of(stages: Sequence[Stage]) -> Stage:
    """The last stage that trains a VAE."""
    found = [stage for stage in stages if isinstance(stage.plain.get("backbone"), Mapping)]
    if not found:
        raise ConfigError(f"{', '.join(VARIABLES)}: are for stages that train a VAE; none does")
    return found[-1]


def _sources(
    variables: Mapping[str, str], stages: Sequence[Stage], size: Size
) -> dict[str, OwnData]:
    options = {
        name.removeprefix(PREPARE).replace("_", "-"): value
        for name, value in variables.items()
        if name.startswith(PREPARE)
    }
    found = {}
    if "videos" in variables:
        readings = clip_keys.video_readings(stages).values()
        spans = [getattr(stage.load(), "frames", None) or 1 for stage in stages]
        spans += [reading.span for reading in readings]
        rates = {reading.fps for reading in readings}
        found["videos"] = OwnData(
            variable="videos",
            source=variables["videos"],
            frames=max(spans),
            options=_storing(size, rates, options) | options,
            fps=max(filter(None, rates), default=None),
            needs_captions=_wants_text(variables),
        )
    if options and ("videos" not in found or found["videos"].prepared):
        raise ConfigError(
            f"{PREPARE}{next(iter(options))}: is for videos= that are not prepared; leave it out"
        )
    if "images" in variables:
        files = {"store": "file", "only": "images"}
        found["images"] = OwnData(
            variable="images", source=variables["images"], frames=1, options=files
        )
    return found


def _storing(size: Size, rates: set[float | None], options: Mapping[str, str]) -> dict[str, str]:
    """Options of the preparation that let the stages read clips at all these ``rates``."""
    if not any(rates) or "frames" in options or options.get("store") == "file":
        return {"store": size.store}
    fps = str(float(max(filter(None, rates)))).removesuffix(".0")
    if len(rates) > 1 or options.get("fps", fps) != fps or "stride" in options:
        return {"store": "video"}  # its pieces are long enough for a lower rate
    return {"store": size.store, "fps": fps}


def _source_of(stage: Stage, given: Mapping[str, object]) -> str:
    return "images" if stage.output == "image_vae" and "images" in given else "videos"


def _data_sets(stage: Stage, folders: Mapping[str, str], size: Size) -> dict[str, Any]:
    folder = folders.get(_source_of(stage, folders))
    if folder is None:
        return {}
    if stage.output == "denoiser":
        return {"denoiser.num_classes": None}  # as many as the latents have
    inputs = stage.interface.inputs.items()
    sets = {key: f"{folder}/{one.videos}" for key, one in inputs if one.videos}
    if stage.output == "image_vae" and "images" not in folders and size.store == "video":
        return sets | {"data.key_frames": True}  # or the GPUs would wait for decoding
    return sets


def _prepare(
    recipe: Recipe, source: OwnData, stages: Sequence[Stage], *, times: int, size: str | None
) -> tuple[str, NDArray[np.int64] | None]:
    """Plan a source's preparation; return its folder and its frame sizes, if they are usable.

    Its frames are stored at most ``times`` as large as the largest crop. ``size`` is the name of
    the size, unless the user has replaced its resolutions.
    """
    if (source.variable, source.source) == ("videos", BALLS):
        folder, drawing = balls.drawing_command(source, stages)
        recipe.preparations.append(drawing)
        return folder, None
    wanted = resolutions(stages).union(*(clip_resolutions(stage).values() for stage in stages))
    sizes: NDArray[np.int64] | None = None
    try:
        found = source.frame_sizes()
        _require_a_resolution(stages, found, source, size=size)
        sizes, wanted = found, {one for one in wanted if fills(found, one)}
    except ConfigError as error:
        recipe.problems.append(str(error))
    side = times * max((max(one) for one in wanted), default=1)
    source = _as_stored_before(source, side)
    if (words := source.preparation(side)) is not None:
        recipe.preparations.append(words)
    return source.folder(side), sizes


def _as_stored_before(source: OwnData, side: int) -> OwnData:
    """Reuse videos that were prepared at their own frame rate, since any lower rate can be read."""
    if not source.fps or source.options["store"] != "video" or Path(source.folder(side)).exists():
        return source
    whole = replace(source, options={k: v for k, v in source.options.items() if k != "fps"})
    return whole if Path(whole.folder(side)).exists() else source


def _require_a_resolution(
    stages: Sequence[Stage], sizes: NDArray[np.int64], source: OwnData, *, size: str | None
) -> None:
    """Refuse data that is too small for all of a stage's buckets, and suggest a size that fits."""
    for stage in stages:
        own = resolutions([stage])
        if own and not any(fills(sizes, one) for one in own):
            trained = [one for one in stages if resolutions([one])]
            others = [name for name in LADDER[-2::-1] if size not in (name, None)]
            remedies = [f"size={n}" for n in others if all(_can_fill(sizes, n, s) for s in trained)]
            cell = _without_weights(stage.load().backbone).stride.space
            if fitting := largest_filled(sizes, min(own), cell=cell):
                remedies.append(
                    f"{as_variable(fitting)} (height x width) in place of these buckets"
                )
            remedy = next(iter(remedies), f"larger {source.variable}")
            raise ConfigError(
                f"{source.variable}: those in {source.source} have about "
                f"{in_words([typical(sizes)])} pixels, but {stage.kind} needs at least "
                f"{in_words([min(own)])} and nothing is enlarged; use {remedy}"
            )


def _without_weights(config: "BackboneConfig") -> "Backbone":
    import torch  # preparing data imports this module, and starts without torch

    with torch.device("meta"):
        return config.build()


def _can_fill(sizes: NDArray[np.int64], name: str, stage: Stage) -> bool:
    sets = keys_for(stage, read_size(name).keys(None), names=set(program.names()))
    return any(fills(sizes, one) for one in resolutions([stage.with_sets(sets)]))


def _drop_resolutions(
    recipe: Recipe, users: Sequence[int], sizes: NDArray[np.int64], *, source: OwnData
) -> None:
    stages = [recipe.stages[i] for i in users]
    clips = {one for stage in stages for one in clip_resolutions(stage).values()}
    dropped = {one for one in resolutions(stages) | clips if not fills(sizes, one)}
    if not dropped:
        return
    # The last VAE stage trains on videos, so latents and evaluations get a size that it has seen.
    instead = max(resolutions([_backbone_of(stages)]) - dropped)
    for i in users:
        recipe.stages[i] = without_unfilled(recipe.stages[i], sizes, instead=instead)
    others = f"; clips are evaluated at {in_words([instead])}" if dropped & clips else ""
    recipe.notes.append(
        f"{source.variable}: those in {source.source} have about {in_words([typical(sizes)])} "
        f"pixels and are not enlarged, so {in_words(dropped)} is dropped{others}"
    )


def _with_channels(stage: Stage, channels: int, recipe: Recipe) -> Stage:
    """Set a denoiser's channels to those of its ``latent``, or else to ``channels``."""
    denoiser = stage.plain.get("denoiser")
    if not isinstance(denoiser, Mapping):
        return stage
    channels = read_latent(stage.latent).channels if stage.latent else channels
    if denoiser.get("name") == "latte" and denoiser["width"] < WIDTH_PER_CHANNEL * channels:
        recipe.notes.append(
            f"denoiser.width: {denoiser['width']} is narrow for latents of {channels} channels, "
            f"so Latte may learn little; consider denoiser.width={WIDTH_PER_CHANNEL * channels}"
        )
    if denoiser.get("latent_channels") == channels:
        return stage
    return stage.with_sets({"denoiser.latent_channels": channels})


@dataclass(frozen=True)
class RecipeRequest:
    """The variables, such as ``videos=``, and the stages' keys that a command line gives."""

    variables: dict[str, str]
    """Text as typed, not YAML: a folder may be called "2024" or "a: b"."""
    keys: dict[str, Any]

    @classmethod
    def read(cls, words: Sequence[str], *, also: Sequence[str] = ()) -> "RecipeRequest":
        """Split ``name=value`` arguments into variables and keys; ``also`` adds variable names."""
        pairs = [word.partition("=") for word in words]
        variables = {
            name: os.path.expanduser(value)
            for name, equals, value in pairs
            if equals and (is_variable(name, value) or name in also)
        }
        return cls(variables, read_overrides(["".join(p) for p in pairs if p[0] not in variables]))
