"""``size=overfit``: the paper's stages, after one that picks clips and before one that scores."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from launchers.recipe.keys import Rule, Stage, with_keys
from launchers.recipe.recipe import Recipe, apply_recipe
from launchers.recipe.variables import PREPARE, Variables, read_variables
from pvvae.config import read_overrides
from pvvae.config.layers import Change
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.run.interface import Output
from pvvae.toy.shapes import BALLS

PICK, JUDGE = "pick_clips", "evaluate_overfit"
JUDGED: Mapping[str, Output] = {
    "image_vae": "image_vae",
    "predictor": "video_vae",
    "vae": "decoder",
    "encoded": "latents",
    "latte": "denoiser",
    "samples": "samples",
}
"""The config keys of ``evaluate_overfit``, each with the kind of run that it points to."""
RATES = ("fps", "frame_stride", "data.fps", "data.frame_stride")
"""Keys that only the first stage takes, since it stores the clips at their final rate."""


def overfit_recipe(
    stages: Sequence[Stage], variables: Variables, *, folder: Path, has_gpus: bool
) -> Recipe:
    """Like ``apply_recipe``, adding stages in ``folder`` that pick clips and score the result.

    Raises:
        ConfigError: for a wrong variable, key or value, or one that the test has no use for.
    """
    given, keys, picked = variables.typed, variables.keys, str(folder / PICK)
    if "images" in given or variables.has_text:
        name = "images" if "images" in given else "text"
        raise ConfigError(
            f"{name}: the overfitting test takes only clips and classes; leave it out"
        )
    if absent := set(JUDGED.values()) - {stage.output for stage in stages}:
        raise ConfigError(f"size: the overfitting test needs a stage for the {min(absent)}; add it")
    of_source = {k: v for k, v in given.items() if k == "videos" or k.startswith(PREPARE)}
    of_pick = {k: v for k, v in keys.items() if k in RATES or k.startswith(f"{PICK}.")}
    rest = read_variables(
        {name: value for name, value in given.items() if name not in of_source},
        {key: value for key, value in keys.items() if key not in of_pick},
    )
    recipe = apply_recipe(stages, rest, picked=picked, has_gpus=has_gpus)
    typed = {key.removeprefix("predictive.") for key in keys}
    if variables.latent and typed.isdisjoint(("steps", "objective.gan_start")):
        predictor = JUDGED["predictor"]
        longer = Rule("derived", "another latent takes longer", _longer, on_conflict="skip")
        recipe.stages = [longer(s) if s.output == predictor else s for s in recipe.stages]
    plains = {stage.output: stage.plain for stage in recipe.stages}
    shape = {key: plains["latents"][key] for key in ("frames", "height", "width")}
    first = _shared(PICK, {"run": picked} | shape | _source_keys(of_source))
    (first,) = with_keys([first], {k.removeprefix("data."): v for k, v in of_pick.items()})
    runs = {key: plains[output]["run"] for key, output in JUDGED.items()}
    last = _shared(JUDGE, {"run": str(folder / JUDGE), "picked": picked} | runs)
    return replace(
        recipe, stages=[first, *recipe.stages, last], gpu=rest.size.gpu if has_gpus else "cpu"
    )


def _longer(stage: Stage) -> Stage:
    """A VAE's stage with twice the steps, of which as many as before train with the GAN.

    The size's steps are just enough for the paper's latent. Smaller patches say less about which
    clip they are from, so the VAE takes longer to learn what follows them.
    """
    steps, gan_start = stage.plain["steps"], stage.plain["objective"]["gan_start"]
    return stage.with_sets({"steps": 2 * steps, "objective.gan_start": steps + gan_start})


def _shared(kind: str, sets: Mapping[str, Any]) -> Stage:
    return Stage(SHIPPED_CONFIGS / "shared" / f"{kind}.yaml", (Change("design", "", sets),))


def _source_keys(variables: Mapping[str, str]) -> dict[str, Any]:
    """``videos=`` and ``prepare.OPTION=`` as keys of pick_clips."""
    keys: dict[str, Any] = {}
    for name, value in variables.items():
        option = name.removeprefix(PREPARE).replace("-", "_")
        if (option, value) == ("videos", BALLS):
            keys["balls"] = True
        elif option in ("videos", "files"):
            keys["clips" if option == "videos" else option] = value
        elif option == "columns":
            keys[option] = dict(word.partition("=")[::2] for word in shlex.split(value))
        elif option in ("fps", "stride", "frame_folders"):
            keys |= read_overrides([f"{option.replace('stride', 'frame_stride')}={value}"])
        else:
            raise ConfigError(f"{name}: the overfitting test picks its own clips; leave it out")
    return keys
