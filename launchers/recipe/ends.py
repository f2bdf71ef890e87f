"""Where a pipeline starts and stops: the variables ``init=`` and ``vae=``, and ``until=``."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from launchers.recipe.keys import Model, Stage, keys_for
from pvvae import config as codec
from pvvae.config.layers import Change
from pvvae.errors import ConfigError, prefixed, quoted
from pvvae.run.data_seen import value_at
from pvvae.run.folder import is_run, read_config, run_of
from pvvae.run.interface import VAES
from pvvae.run.trust import stored_plugins

INIT, VAE = "init", "vae"
OF_THE_NETWORK = ("backbone", "latent", "images")
"""Variables that have nothing to decide once a trained VAE is given."""


def given_models(words: Sequence[str]) -> list[str]:
    """Which of ``init`` and ``vae`` name a model."""
    pairs = dict(word.partition("=")[::2] for word in words)
    return [name for name in (INIT, VAE) if pairs.get(name, "null") != "null"]


def check_start(variables: Mapping[str, str], *, is_test: bool) -> None:
    """Refuse variables that contradict ``init=`` or ``vae=``."""
    if INIT in variables and VAE in variables:
        raise ConfigError("init: fine-tunes a VAE, and vae= takes one as it is; give one of them")
    for name in variables.keys() & {INIT, VAE}:
        if is_test:
            raise ConfigError(f"{name}: the overfitting test trains from scratch; use size=mini")
        for other in filter(variables.__contains__, OF_THE_NETWORK):
            raise ConfigError(
                f"{other}: is for a new VAE, and {name}= gives a trained one; leave it out"
            )


def model_label(model: str) -> str:
    """A model's name as it appears in a folder's name, such as ``vit_mini`` or ``box_cnn``."""
    path = Path(model)
    if path.exists():  # the name must not depend on how the path is spelled
        path = path.resolve()
        above = run_of(path).parent.parent if is_run(run_of(path)) else path.parent
        model = str(path.relative_to(above)).removeprefix("runs/").removesuffix(".safetensors")
    return re.sub(r"[^\w-]+", "_", model.removeprefix("hub:"))[-60:].strip("_")


def label_of(variables: Mapping[str, str]) -> str:
    """The ending of a folder's name that says from which model its pipeline starts, if any."""
    words = {INIT: "from", VAE: "on"}.items()
    return "".join(f"_{word}_{model_label(variables[n])}" for n, word in words if n in variables)


def with_model(stages: Sequence[Stage], variables: Mapping[str, str]) -> list[Stage]:
    """The stages with the trained VAE that ``init=`` names, if it is given."""
    if (name := variables.get(INIT)) is None:
        return list(stages)
    model = Model(f"{INIT}={name}", network_of(name), _stored(name).get("discriminator"))
    return [replace(stage, model=model) for stage in stages]


def network_of(model: str) -> dict[str, Any]:
    """The keys with which a stage builds the network of a trained VAE.

    Raises:
        ConfigError: if it is none that can be trained here.
    """
    from pvvae.pretrained.runs import vae_config  # these import torch
    from pvvae.pretrained.vae_source import peer_of

    with prefixed(INIT):
        if peer_of(model) is not None:
            raise ConfigError(f"{model} is another project's network; use it as it is, with vae=")
        backbone, pad = vae_config(Path(model))
    return _plugins(model) | {"backbone": codec.encode(backbone), "pad": pad}


def _stored(model: str) -> dict[str, Any]:
    """The config of the run that a model's name stands for; empty if it is no run."""
    from pvvae.pretrained.box import resolve_vae

    kind, path = resolve_vae(model) if Path(model).is_dir() else (None, Path())
    return read_config(run_of(path)) if kind == "run" else {}


def _plugins(model: str) -> dict[str, Any]:
    from pvvae.pretrained.box import resolve_vae

    if not (names := _stored(model).get("plugins")):
        return {}

    def found(name: str, file: Path) -> str:
        # A name that already means this file stays, so that begun pipelines keep their configs.
        return name if Path(name).resolve() == file.resolve() else str(file)

    files = stored_plugins(run_of(resolve_vae(model)[1]), {"plugins": names})
    return {"plugins": list(map(found, names, files, strict=True))}


def from_model(
    stages: Sequence[Stage], variables: Mapping[str, str], keys: Mapping[str, Any]
) -> tuple[list[Stage], set[int]]:
    """Connect the stages to a given model. Also returns the positions of those that it replaces.

    Raises:
        ConfigError: if a key reaches only those stages, or the pipeline would overwrite the model.
    """
    if not (name := next((one for one in (INIT, VAE) if one in variables), None)):
        return list(stages), set()
    text, outputs = variables[name], VAES if name == VAE else VAES[:1]
    skipped = {number for number, stage in enumerate(stages) if stage.output in outputs}
    gone = [stages[number] for number in skipped]
    kept = [stage for number, stage in enumerate(stages) if number not in skipped]
    names = {one for stage in stages for one in stage.names}
    for key, value in keys.items():
        reached = [
            any(keys_for(s, {key: value}, names=names) for s in part) for part in (gone, kept)
        ]
        if reached == [True, False]:
            raise ConfigError(f"{key}: is for a stage that {name}= skips; leave it out")
    place = run_of(Path(text).resolve())
    for stage in kept:
        if stage.output in VAES and Path(stage.plain["run"]).resolve().is_relative_to(place):
            raise ConfigError(f"{name}: this pipeline would replace {text}; give another folder=")
    model = codec.read_overrides([f"{name}={text}"])[name] if text.startswith("{") else text
    runs = [stage.plain["run"] for stage in gone]
    first = next((stage for stage in kept if stage.output in VAES), None)

    def connected(stage: Stage) -> Stage:
        sets = dict.fromkeys([INIT] if stage is first else _reading(stage, runs), model)
        if "predictor" in sets and not Path(text, "predictive").is_dir():
            sets["predictor"] = None  # the VAE predicts for itself, if it can
        return stage.under(Change("variable", f"{name}={text}", sets, "variable", after="design"))

    return [s if n in skipped else connected(s) for n, s in enumerate(stages)], skipped


def _reading(stage: Stage, runs: Sequence[str]) -> list[str]:
    """The keys by which a stage reads one of these runs."""
    values = {key: value_at(stage.plain, key) for key in stage.interface.inputs}
    return [
        key
        for key, value in values.items()
        if isinstance(value, str) and any(Path(value).is_relative_to(run) for run in runs)
    ]


def latent_channels_of(denoiser: Stage, stages: Sequence[Stage]) -> int | None:
    """The channels of a denoiser's latents, if a VAE from outside these stages makes them."""
    made = {name: s for s in stages for name in (s.plain.get("run"), f"${s.label}")}
    latents = denoiser.plain.get("latents")
    if not isinstance(latents, str) or (latents.startswith("$") and latents not in made):
        return None
    from pvvae.data.latents.shards import LatentDataset  # these import torch
    from pvvae.pretrained.vae_source import bare_backbone

    with suppress(ConfigError):  # the check of the inputs says what is wrong
        if latents not in made:
            return LatentDataset(Path(denoiser.load().latents, "train")).shape[0]
        if str(made[latents].plain.get(VAE)) not in made and not denoiser.label:
            return bare_backbone(made[latents].load().vae).latent_channels
    return None


def until(stages: Sequence[Stage], name: str) -> tuple[list[Stage], int, set[int]]:
    """Stop after a stage. Later evaluations stay if they can score what exists by then.

    Returns:
        The stages, the position of the named one, and the positions of those to skip.

    Raises:
        ConfigError: if no stage has that name.
    """
    if not (named := [number for number, stage in enumerate(stages) if name in stage.names]):
        known = ", ".join(dict.fromkeys(stage.kind for stage in stages)) or "none"
        raise ConfigError(f"until: no stage is called {quoted(name)}; this pipeline has {known}")
    last, found, skipped = named[-1], list(stages), dict[int, str]()
    vaes = [stage.plain["run"] for stage in stages[: last + 1] if stage.output in VAES]
    for number, stage in list(enumerate(stages))[last + 1 :]:
        missing = _reading(stage, list(skipped.values()))
        if stage.output == "reconstruction_scores" and vaes and {*missing} <= {VAE, "predictor"}:
            sets = {key: vaes[-1] if key == VAE else None for key in missing}
            change = Change("variable", f"until={name}", sets, "variable", after="derived")
            found[number] = stage.under(change)
        elif missing or not stage.output.endswith("scores"):
            skipped[number] = stage.plain["run"]
    return found, last, set(skipped)
