"""``pipeline=FOLDER``: a study's stages take the configs that a pipeline's runs have stored."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from launchers.machines.shipped_configs import config_named
from launchers.recipe import Recipe, Stage, apply_recipe
from launchers.recipe.sizes import LADDER, read_size
from pvvae import config as codec
from pvvae.addresses import is_remote
from pvvae.errors import ConfigError
from pvvae.run.folder import read_config
from pvvae.workflows.study.spec.study import Study
from stages import program

PIPELINE = "pipeline"
"""The variable. A study takes it if its file lists it under ``variables``."""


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
    """The recipe of such a study, with the pipeline's clips and the machines of its size."""
    vae = codec.read_yaml(Path(str(study.stages[str(study.data)].config)))
    size = read_size(min((*LADDER, "mini"), key=lambda name: _distance(vae, name)))
    train, held_out = vae["data"]["train"], vae["data"]["held_out"]
    return replace(recipe, train=train, held_out=held_out, slurm=size.slurm, gpu=size.gpu)


def _distance(vae: Mapping[str, Any], size: str) -> int:
    """The number of keys in which a VAE's config differs from a size's. No run stores its size."""
    network = "cnn" if vae["backbone"]["name"] == "cnn" else "vit"
    stage = Stage(config_named(f"configs/{network}/predictive.yaml"))
    sized = apply_recipe([stage], {"size": size}).stages[0]
    return len(codec.differences(vae, program.resolved(sized.load())))
