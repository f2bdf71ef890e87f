"""Expanding a study's ``laws`` into stages, factors and cells.

The withheld runs, which test a scaling law, begin only after their forecasts are written.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import Any

import torch

from arch.interface import BackboneConfig, DenoiserConfig
from launchers.recipe import Recipe
from launchers.studies.resolver import CellSets, Resolver
from launchers.studies.subsets import training_videos
from pvvae import config as codec
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError, prefixed, said_of
from pvvae.stored.hashes import as_in_laws
from pvvae.study.outcomes import Outcome
from pvvae.study.scaling.joint_law_analysis import (
    analyse_law,
    forecast_path,
    make_forecast,
    write_forecast,
)
from pvvae.study.spec.entries import (
    CONFIG,
    RATE_OF,
    LawEntry,
    MeasureEntry,
    Sets,
    StageEntry,
    fractions,
)
from pvvae.study.spec.expansion import Trial
from pvvae.study.spec.law_study import (
    BRANCH,
    LOSS,
    MODEL,
    PCA,
    PSNR,
    STEPS,
    TRUNK,
    VALIDATION,
    VIDEOS,
    LawDesign,
    LawStudy,
    ModelSize,
    network_key,
)
from pvvae.study.spec.study import Study
from pvvae.study.spec.variations import RATE, built_width, near_width, scaled_rate, width_of


def _measure(value: str, label: str, fallback: str | None = None) -> MeasureEntry:
    """A measure from a branch's last validation. Without a fallback, only VAEs have it."""
    return MeasureEntry(
        stage=BRANCH,
        of="held_out",
        value=value,
        fallback=fallback,
        label=label,
        optional=not fallback,
    )


def with_laws(study: Study) -> LawStudy:
    """Expand a scaling-law study into its training runs.

    Each model and fraction of the videos gets a main run (trunk), and each training length a
    cooldown run (branch) that starts from one of the trunk's checkpoints.

    Raises:
        ConfigError: for a stage that a law cannot be made of.
    """
    if taken := sorted({TRUNK, BRANCH} & study.stages.keys()):
        raise ConfigError(f"stages.{taken[0]}: laws need this name; rename the stage")
    resolver = Resolver(study)
    sets_of = CellSets(study, resolver, study.sets)
    designs = []
    models: dict[str, dict[str, Sets]] = {}
    for name, entry in study.laws.items():
        sets = as_in_laws(sets_of({}, entry.stage))
        plain = resolver.whole(entry.stage, sets)
        with prefixed(f"laws.{name}"):
            design = _design(name, entry, plain)
        designs.append(design)
        stage = study.stages[entry.stage]
        models |= dict(_models(design, {CONFIG: stage.config, **sets}, is_swept=bool(stage.sweep)))
    first, *others = (study.stages[entry.stage] for entry in study.laws.values())
    if any(other.sweep != first.sweep for other in others):
        raise ConfigError("laws: their stages must have the same `sweep`")
    trained = StageEntry(config=first.config, after=first.after)
    sweep = first.sweep and replace(first.sweep, by=(MODEL,))
    templates = {e.stage: replace(study.stages[e.stage], sweep=None) for e in study.laws.values()}
    subsets = dict.fromkeys(entry.subset for entry in study.laws.values())
    shares = sorted({share for design in designs for share in design.videos})
    lengths = sorted({int(arm[STEPS]) for design in designs for arm in design.arms})
    added = {
        TRUNK: replace(trained, sweep=sweep),
        BRANCH: replace(trained, set={"branch": f"${TRUNK}"}),
    }
    expanded = replace(
        study,
        stages=study.stages | templates | added,
        factors={
            MODEL: models,
            VIDEOS: {str(s): {stage: {"fraction": str(s)} for stage in subsets} for s in shares},
            STEPS: {str(steps): {BRANCH: {"steps": steps}} for steps in lengths},
        },
        cells=tuple(dict(arm) for design in designs for arm in design.arms),
        # Sweeps run on the most videos that are fitted.
        baseline={VIDEOS: str(max(design.videos[-2] for design in designs))},
        measures={
            LOSS: _measure("test_flow", "held-out loss", "test_mse"),
            VALIDATION: _measure("validation_flow", "validation loss", "validation_mse"),
            PCA: _measure("test_pca_mse", "MSE of the PCA"),
            PSNR: _measure("test_psnr", "PSNR"),
        },
        data=BRANCH,
    )
    return LawStudy(**vars(expanded), designs=tuple(designs))


def too_few_videos(study: LawStudy, recipe: Recipe) -> list[str]:
    """An error message for each scaling law whose smallest data fraction is less than one video."""
    if recipe.problems or recipe.train is None:
        return []
    count = training_videos(recipe)
    return [
        f"laws.{design.name}.videos: {design.videos[0]} of about {count} training videos is none; "
        "list larger shares"
        for design in study.designs
        if design.videos[0] * count < 1
    ]


def _design(name: str, entry: LawEntry, plain: Mapping[str, Any]) -> LawDesign:
    network = network_key(plain)
    if not isinstance(plain.get(network), Mapping) or "optimizer" not in plain:
        raise ConfigError(f"stage: {entry.stage} trains no network; name one that does")
    if (own := width_of(plain[network])) is None:
        raise ConfigError(
            f"scales {network}.width, which {plain[network]['name']} does not have; give its "
            "config class a key `width`, or choose backbone=vit or backbone=cnn"
        )
    if plain["optimizer"]["schedule"] != "cooldown":
        raise ConfigError(
            f"stage {entry.stage} needs optimizer.schedule: cooldown, for its branches; "
            "see configs/studies/scaling_law.yaml"
        )

    def width(times: Fraction) -> int:
        return built_width(plain[network], float(times * own))

    widths = sorted({width(times) for times in fractions("widths", entry.widths)})
    widths.append(width(*fractions("withheld_width", (entry.withheld_width,))))
    videos = [*fractions("videos", entry.videos), *fractions("", (entry.withheld_videos,))]
    for key, values in (("width", widths), ("videos", videos)):
        if values[-1] <= values[-2]:
            raise ConfigError(f"withheld_{key}: gives {values[-1]}, and must exceed {values[-2]}")
    lengths = {
        max(2, round(times * plain["steps"])) for times in fractions("lengths", entry.lengths)
    }
    return LawDesign(
        name=name,
        loss="flow loss" if network == "denoiser" else "MSE",
        models={
            f"{name} {w}": ModelSize(width=w, parameters=_parameters(plain, w)) for w in widths
        },
        videos=tuple(videos),
        lengths=tuple(sorted(lengths)),
        plain=plain,
        withheld_length=entry.withheld_length,
        rate_formula=entry.rate_formula,
    )


def _parameters(plain: Mapping[str, Any], width: int) -> int:
    key = network_key(plain)
    family: Any = DenoiserConfig if key == "denoiser" else BackboneConfig
    config = codec.decode(family, {**plain[key], **near_width(plain[key], width)}, key)
    with torch.device("meta"), said_of(key):
        return sum(math.prod(p.shape) for p in config.build().parameters())


def _models(
    design: LawDesign, sets: Sets, *, is_swept: bool
) -> Iterator[tuple[str, dict[str, Sets]]]:
    """The label and the overrides of each value of the factor ``MODEL``."""
    optimizer = codec.decode(OptimizerConfig, design.plain["optimizer"])
    for label, size in design.models.items():
        *shorter, longest = design.lengths_of(label)
        # The trunk is the longest run, so the branch of that length only repeats the last step.
        kept = [*(max(1, optimizer.cooldown_start(steps) or 0) for steps in shorter), longest - 1]
        own = {k: v for k, v in sets.items() if k != "steps"}
        own |= {f"{design.part}.{k}": v for k, v in near_width(design.network, size.width).items()}
        trunk: Sets = {"steps": longest, "loop.keep_steps": kept}
        if design.rate_formula and not is_swept:
            own[RATE] = scaled_rate(design.unswept_rate, design.rate_times_of(label))
        elif design.rate_formula and label != design.widest:
            trunk[RATE_OF] = {MODEL: design.widest}
        yield label, {TRUNK: own | trunk, BRANCH: own}


# --- Withheld runs


def cells_to_run(study: LawStudy, cells: Sequence[Trial]) -> tuple[Trial, ...]:
    """The cells used to fit the scaling laws, plus those that test them if ``withheld`` is set.

    Raises:
        ConfigError: if no cell is left.
    """
    found = tuple(cell for cell in cells if study.withheld or not study.is_withheld(cell.arm))
    if not found:
        raise ConfigError("--only: these rows are withheld; add withheld=true")
    return found


def missing_forecasts(study: LawStudy, cells: Sequence[Trial]) -> list[str]:
    """A line for each law whose withheld run is among ``cells``, but has no forecast yet."""
    models = {cell.arm[MODEL] for cell in cells}
    paths = (forecast_path(Path(study.folder), d) for d in study.designs if d.withheld in models)
    return [
        f"withheld: {path} is not there yet; the study writes it when it is run without "
        "withheld=true"
        for path in paths
        if not path.is_file()
    ]


def write_forecasts(study: LawStudy, cells: Sequence[Trial], outcomes: Sequence[Outcome]) -> None:
    """Write the forecast of each law whose fitted runs are finished, until its test has begun."""
    for design in study.designs:
        trunks = [cell.runs[TRUNK] for cell in cells if cell.arm[MODEL] == design.withheld]
        swept = [] if design.rate_formula else [task for task in trunks if task.sweep]
        own = [*trunks, *(one for t in swept for one in t.before if one.stage.startswith(TRUNK))]
        # Splits and latents of a sweep are shared with the fitted models.
        begun = any(task.folder.exists() for task in own if "optimizer" in task.plain)
        begun |= any(not task.before for task in swept)
        if begun or any(one.arm.get(MODEL) == design.withheld for one in outcomes):
            continue
        law = analyse_law(study, design, outcomes)
        if law.fitted is not None and len(law.runs) >= law.planned:
            path = forecast_path(Path(study.folder), design)
            write_forecast(
                path, make_forecast(design, law.runs, law.fitted, identified=law.identified)
            )
            print(f"{path}: commit this forecast, then repeat the command with withheld=true")
