"""The stages and overrides of a sweep over learning rates.

For a stage NAME with ``sweep``, NAME_split sets a tenth of its training videos aside, and
NAME_sweep trains briefly on the others at each rate. A denoiser's cached latents are encoded again
from that split, in NAME_latents. So no sweep sees the held-out clips that a study reports.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, TypeVar

from pvvae.errors import ConfigError
from pvvae.study.outcomes import Arm, arm_name
from pvvae.study.spec.declared import DeclaredStudy, labelled
from pvvae.study.spec.entries import RATE_OF, Sets, StageEntry, SweepEntry
from pvvae.study.spec.lengths import at_length
from pvvae.study.spec.references import references

SPLIT, LATENTS, SWEEP = "_split", "_latents", "_sweep"
"""Endings of the names of the added stages."""
RATE = "optimizer.lr"
SEED = 0
"""Seed of all runs of a sweep, and of those that they build on."""
SPLIT_COMMAND = "pvvae data subset {clips} --fraction 1/10 --videos --split --out {run}"
FEWEST_CLIPS = 32
"""Validation clips of a VAE's sweep, if the stage itself takes fewer. Ours."""
S = TypeVar("S", bound=DeclaredStudy)


@dataclass(frozen=True, kw_only=True)
class Sweep:
    """The runs that choose one learning rate, as plain data that a Slurm job can be given."""

    file: str
    """Where the choice is kept, once it is made."""
    steps: int
    rates: tuple[float, ...]
    addresses: tuple[str, ...]
    folders: tuple[str, ...]
    prediction: bool = False
    """Whether predicted frames count in the score."""


def identity(addresses: tuple[str, ...], *, prediction: bool) -> tuple[str, ...]:
    """All that a sweep's choice depends on: its runs, and how they are scored."""
    return (*addresses, "prediction") if prediction else addresses


def with_sweep_stages(study: S) -> S:
    """The study with the stages that its sweeps add.

    Raises:
        ConfigError: if it has a stage of such a name itself.
    """
    added = {}
    for name, entry in study.stages.items():
        if entry.sweep is None:
            continue
        encoded = next(references(entry.set.get("latents")), name)
        added[name + SPLIT] = StageEntry(command=SPLIT_COMMAND)
        added[name + LATENTS] = StageEntry(config=study.stages[encoded].config or entry.config)
        added[name + SWEEP] = StageEntry(config=entry.config, common=entry.common)
    if taken := sorted(added.keys() & study.stages.keys()):
        raise ConfigError(f"stages.{taken[0]}: a sweep needs this name; rename the stage")
    return replace(study, stages=study.stages | added) if added else study


def swept_arm(study: DeclaredStudy, arm: Arm, stage: str) -> Arm | None:
    """The cell whose sweep gives ``arm`` its rate in ``stage``; None if it keeps its config's.

    Raises:
        ConfigError: if that cell has no sweep of its own.
    """
    entry, named = study.stages[stage].sweep, study.sets(arm, stage).get(RATE_OF, arm)
    if entry is None or named is None:
        return None
    kept = study.factors if entry.by is None else entry.by
    whole = study.arm(labelled(named))
    source = study.arm({factor: label for factor, label in whole.items() if factor in kept})
    if RATE_OF in study.sets(source, stage):
        raise ConfigError(
            f"cell {arm_name(arm)!r}, stage {stage!r}: takes the rate of {arm_name(source)!r}, "
            f"which sets {RATE_OF} itself; name a cell that is swept"
        )
    return source


def grid(entry: SweepEntry, plain: Mapping[str, Any]) -> list[float]:
    """The rates to try for a resolved config, rising."""
    own = plain["optimizer"]["lr"]
    return sorted({float(f"{rate:.6g}") for rate in entry.rates or [own * t for t in entry.times]})


def shortened(entry: SweepEntry, plain: Mapping[str, Any]) -> Sets:
    """The overrides of a sweep's runs, but for their clips and their rate."""
    sets = at_length(plain, max(1, round(entry.share * plain["steps"])))
    sets |= {"loop.keep_last": 1, "loop.keep_older": 0}
    sets |= {key: None for key in ("validation", "branch") if plain.get(key)}
    sets |= {"loop.keep_steps": []} if plain["loop"].get("keep_steps") else {}
    if "denoiser" in plain:
        sets |= {"early.metrics": None} if plain.get("early", {}).get("metrics") else {}
        return sets | {"early.num": 0, "early.real": None, "early.vae": None}
    return sets | {"held_out.clips": max(FEWEST_CLIPS, plain["held_out"]["clips"])}


def split_sets(stage: str, prefix: str) -> Sets:
    """The keys ``train`` and ``held_out`` below ``prefix``, on the split of ``stage``."""
    return {prefix + side: f"${stage}{SPLIT}/{side}" for side in ("train", "held_out")}
