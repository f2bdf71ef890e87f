"""From variables such as ``videos=`` and ``size=`` to the overrides of each stage."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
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
    resolutions,
    typical,
    untrained_size,
    without_unfilled,
)
from launchers.recipe.ends import VAE, latent_channels_of
from launchers.recipe.keys import ALL_KEYS, Rule, Stage, keys_for, resolve, with_keys
from launchers.recipe.latent import LATENT, check_latents, read_latent, with_latent
from launchers.recipe.optimizer import PAPERS, with_larger_micro_batches, with_own_rates
from launchers.recipe.own_data import OwnData
from launchers.recipe.rules import backbone_of, backbone_sets, sized, variable_rules, with_design
from launchers.recipe.sizes import LADDER, MOST_GPUS, Size, read_size
from launchers.recipe.variables import PREPARE, VARIABLES, Variables
from pvvae.config.layers import Change
from pvvae.config.overrides import dotted
from pvvae.config.sources import find_config
from pvvae.data.video.crops import ENLARGEMENT
from pvvae.errors import ConfigError, said_of
from pvvae.toy.shapes import BALLS
from stages import program

if TYPE_CHECKING:
    from arch.interface import Backbone, BackboneConfig


WIDTH_PER_CHANNEL = 4
"""Least width of Latte for each latent channel. Ours: it learned motion at 6, and none at 2."""


@dataclass(kw_only=True)
class Recipe:
    """Stages after the variables and keys have been applied, and what else those imply."""

    name: str
    """The network's registered name, followed by the label of the variables."""
    stages: list[Stage]
    slurm: dict[str, Any]
    gpu: str
    preparations: list[tuple[str, ...]] = field(default_factory=list)
    """Commands that prepare data, without ``pvvae``."""
    train: str | None = None
    """The prepared training clips of ``videos``."""
    held_out: str | None = None
    flaws: list[str] = field(default_factory=list)
    """The user's settings that a study would drop, for which a new one is refused."""
    notes: list[str] = field(default_factory=list)
    """Lines to tell the user."""
    problems: list[str] = field(default_factory=list)
    """What is wrong with the data; the stages are complete, but cannot run."""

    @property
    def sets(self) -> list[dict[str, Any]]:
        """The overrides of each stage."""
        return [dict(stage.sets) for stage in self.stages]


def recipe_name(stages: Sequence[Stage], variables: Variables) -> str:
    """The name of the recipe that these stages and variables come to.

    Raises:
        ConfigError: for a ``backbone`` that cannot be read.
    """
    backbone = variables.typed.get("backbone")
    own = backbone_sets(backbone) if backbone else backbone_of(stages).plain
    holder = stages[0].model.network if stages[0].model else own
    network = "latte" if VAE in variables.typed else holder["backbone"].get("name")
    return f"{network}_{variables.label}"


def apply_recipe(
    stages: Sequence[Stage],
    variables: Variables,
    *,
    picked: str | None = None,
    has_gpus: bool = True,
) -> Recipe:
    """Put the paper's stages on other data, at another size, or with another backbone.

    The layers apply in the order that ``pvvae/config/layers.py`` lists, and the stages' own
    overrides are their design. The result is the same before and after the data is prepared.

    Args:
        stages: at least one must train a VAE.
        variables: those of the command line, with its keys.
        picked: the folder of an overfitting test's clips, in place of ``videos``.
        has_gpus: False applies the size's keys for a machine without GPUs.

    Raises:
        ConfigError: for a wrong variable, key or value. Faults of the data are ``problems``.
    """
    size, trains_vae = variables.size, VAE not in variables.typed
    if size.overfit and picked is None:
        raise ConfigError(
            f"size: {variables.typed['size']} is a test for pipelines; rehearse with size=mini"
        )
    if variables.recipe == "learnable" and not trains_vae:
        raise ConfigError("recipe: learnable changes how a VAE trains; give init= in place of vae=")
    name, network = recipe_name(stages, variables), variables.typed.get("backbone")
    stages = [
        replace(stage, latent=variables.latent or stage.latent, network=stage.network or network)
        for stage in stages
    ]
    names = {name for stage in stages for name in stage.names}
    on_cpus = {} if has_gpus else dotted(size.without_gpus)
    begun = []
    for stage, design in zip(sized(stages, variables.size_files), stages, strict=True):
        stage = stage.under(Change("size", "without_gpus", keys_for(stage, on_cpus, names=names)))
        begun += resolve([stage], variable_rules(design, variables, names))
    layers = _Layers(begun, stages, variables, names)

    # How the data is prepared depends on the stages, so they are resolved once without it.
    draft = layers.with_data({})
    backbone = backbone_of(draft).load().backbone
    if variables.resolution and trains_vae:
        with said_of(RESOLUTION):
            _without_weights(backbone).check_size(*variables.resolution)
    check_latents(draft)
    _check_optimizer(draft, variables)
    if variables.on_balls:
        balls.check_lawful(draft)
    recipe = Recipe(name=name, stages=draft, slurm=size.slurm, gpu=size.gpu)
    _add_data(recipe, layers, picked=picked)
    channels = partial(_with_channels, channels=backbone.latent_channels, recipe=recipe)
    samples = partial(clip_keys.with_size_of_samples, stages=recipe.stages)
    derived = [
        Rule("derived", "the VAE's channels", channels),
        Rule("derived", "it scores the samples that generate makes", samples, on_conflict="refuse"),
    ]
    if variables.recipe == "fast" and size.fast_gpus:
        merged = partial(with_larger_micro_batches, gpus=size.fast_gpus)
        derived.append(Rule("derived", "recipe=fast", merged, on_conflict="skip"))
        recipe.slurm = size.slurm | {MOST_GPUS: dict(size.fast_gpus)}
    recipe.stages, on_rates = with_own_rates(resolve(recipe.stages, derived), variables.size_files)
    recipe.notes += clip_keys.disagreement(recipe.stages)
    recipe.notes += untrained_size(recipe.stages, variables.keys) if trains_vae else ()
    recipe.notes += on_rates
    return recipe


@dataclass(frozen=True)
class _Layers:
    """Stages that have their size and variables, and the layers that follow those."""

    stages: Sequence[Stage]
    designs: Sequence[Stage]
    variables: Variables
    names: set[str]

    def with_data(self, folders: Mapping[str, str]) -> list[Stage]:
        """The stages on these prepared folders, with their design and the user's keys."""
        stages = [
            with_design(
                resolve([stage], self._data_rules(design, folders))[0], design, self.variables
            )
            for stage, design in zip(self.stages, self.designs, strict=True)
        ]
        stages = with_keys(stages, self.variables.keys, variables=VARIABLES)
        pairs = zip(stages, self.designs, strict=True)
        return [resolve([stage], self._shape_rules(stage, design))[0] for stage, design in pairs]

    def _data_rules(self, design: Stage, folders: Mapping[str, str]) -> Iterator[Rule]:
        name = _source_of(design, folders)
        source = f"{name}={self.variables.typed.get(name, folders.get(name))}"
        if self.variables.on_balls:
            folder = folders.get("videos", BALLS)
            yield Rule(
                "variable", source, partial(balls.with_scores, folder=folder, stated=design.sets)
            )
        sets = _data_sets(design, folders, self.variables.size)
        yield Rule("variable", source, lambda s: s.with_sets(sets), tuple(design.interface.inputs))

    def _shape_rules(self, stage: Stage, design: Stage) -> Iterator[Rule]:
        """The variables that build on the final network and buckets, and so follow the keys."""
        if stage.latent:
            typed = dotted(keys_for(stage, self.variables.keys, names=self.names))
            apply = partial(with_latent, typed=typed)
            yield Rule("variable", f"{LATENT}={stage.latent}", apply, ALL_KEYS, after="key")
        if shared := clip_keys.shared_values(self.variables.size.keys(None), self.variables.keys):
            apply = partial(clip_keys.with_shared, values=shared, stated=self._stated(design))
            source = " ".join(f"{key}={value}" for key, value in shared.items())
            yield Rule("variable", source, apply, ALL_KEYS, after="key")

    def _stated(self, design: Stage) -> set[str]:
        """The keys that a shared length or frame rate does not replace."""
        found = {
            *dotted(design.sets),
            *dotted(keys_for(design, self.variables.keys, names=self.names)),
        }
        if "frames" not in self.variables.keys:
            found |= {"data.buckets"} & keys_for(
                design, self.variables.size.keys(None), names=self.names
            ).keys()
        alike = (one for one in self.designs if one.kind == design.kind)
        if any(one.label and "data.buckets" in one.sets for one in alike):
            found |= {"data.buckets", "held_out.frames"}  # a study's rows may differ in them
        return found


def _check_optimizer(stages: Sequence[Stage], variables: Variables) -> None:
    name = variables.typed.get("optimizer")
    used = {s.plain["optimizer"].get("name", PAPERS) for s in stages if s.plain.get("optimizer")}
    is_typed = any(key.endswith("optimizer.name") for key in variables.keys)
    if name and name not in used and not is_typed:
        places = (one for stage in stages for one in stage.changes[::-1])
        source = next((one.source for one in places if "optimizer.name" in dotted(one.sets)), "")
        where = f", as {source} does" if source and not source.startswith("optimizer=") else ""
        raise ConfigError(
            f"optimizer: every stage here sets its own{where}; give optimizer.name={name} to "
            "replace them"
        )


# --- The data


def _add_data(recipe: Recipe, layers: _Layers, *, picked: str | None) -> None:
    """Plan the preparations, and resolve the recipe's stages on their folders."""
    draft, variables, size = recipe.stages, layers.variables, layers.variables.size
    sources = _sources(variables.typed, draft, size, needs_captions=variables.has_text)
    users = {
        name: [i for i, stage in enumerate(draft) if _source_of(stage, sources) == name]
        for name in sources
    }
    by_size = not (variables.resolution or any("buckets" in key for key in variables.keys))
    size_name = variables.typed.get("size", "full") if by_size else None
    folders, sizes = {} if picked is None else {"videos": picked}, {}
    for name, source in sources.items():
        times = ENLARGEMENT if name == "videos" and size.camera_motion is not None else 1
        readers = [draft[i] for i in users[name]]
        folders[name], sizes[name] = _prepare(recipe, source, readers, times=times, size=size_name)
    recipe.stages = layers.with_data(folders) if folders else draft
    for name, found in sizes.items():
        if found is not None:
            _drop_resolutions(recipe, users[name], found, source=sources[name])
    if "videos" in folders:
        recipe.train, recipe.held_out = (f"{folders['videos']}/{s}" for s in ("train", "held_out"))


def _sources(
    variables: Mapping[str, str], stages: Sequence[Stage], size: Size, *, needs_captions: bool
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
        source = variables["videos"]
        found["videos"] = OwnData(
            variable="videos",
            source=str(find_config(source)) if source.startswith("configs/") else source,
            frames=max(spans),
            options=_storing(size, rates, options) | options,
            fps=max(filter(None, rates), default=None),
            needs_captions=needs_captions,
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


def _without_weights(config: BackboneConfig) -> Backbone:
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
    instead = max(resolutions([backbone_of(stages)]) - dropped)
    reason = f"the {source.variable} have only about {in_words([typical(sizes)])} pixels"
    fitted = partial(without_unfilled, sizes=sizes, instead=instead)
    for i in users:
        recipe.stages[i] = Rule("derived", reason, fitted, on_conflict="refuse")(recipe.stages[i])
    others = f"; clips are evaluated at {in_words([instead])}" if dropped & clips else ""
    recipe.notes.append(
        f"{source.variable}: those in {source.source} have about {in_words([typical(sizes)])} "
        f"pixels and are not enlarged, so {in_words(dropped)} is dropped{others}"
    )


def _with_channels(stage: Stage, channels: int, recipe: Recipe) -> Stage:
    """Set a denoiser's channels to those of a given VAE, of its ``latent``, or ``channels``."""
    denoiser = stage.plain.get("denoiser")
    if not isinstance(denoiser, Mapping):
        return stage
    channels = read_latent(stage.latent).channels if stage.latent else channels
    channels = latent_channels_of(stage, recipe.stages) or channels
    if denoiser.get("name") == "latte" and denoiser["width"] < WIDTH_PER_CHANNEL * channels:
        recipe.notes.append(
            f"denoiser.width: {denoiser['width']} is narrow for latents of {channels} channels, "
            f"so Latte may learn little; consider denoiser.width={WIDTH_PER_CHANNEL * channels}"
        )
    if denoiser.get("latent_channels") == channels:
        return stage
    return stage.with_sets({"denoiser.latent_channels": channels})
