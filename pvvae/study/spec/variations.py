"""A stage at other lengths, widths and learning rates.

For a stage NAME with ``sweep``, NAME_sweep trains at each rate, and scores only the validation
videos. If the stage has none, NAME_split sets a tenth of its training videos aside in their place.
A denoiser's cached latents are then encoded again from that split, in NAME_latents.
"""

import itertools
import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from pvvae.errors import ConfigError
from pvvae.run.data_seen import value_at
from pvvae.study.outcomes import Arm, arm_name
from pvvae.study.spec.entries import RATE_OF, Sets, StageEntry, SweepEntry, known, references
from pvvae.study.spec.study import DeclaredStudy, labelled

# --- Other lengths

TIED = (
    "optimizer.warmup",
    "discriminator_optimizer.warmup",
    "objective.gan_start",
    "objective.discriminator_warmup",
)
"""Keys that count steps, and are scaled along with the length of the run."""


def at_length(plain: Mapping[str, Any], steps: int) -> Sets:
    """The overrides that give the resolved config ``plain`` these ``steps``."""
    ratio = steps / plain["steps"]
    tied = {key: round(ratio * value) for key in TIED if (value := value_at(plain, key))}
    return {"steps": steps} | tied


def validation_interval(plain: Mapping[str, Any], steps: int) -> Sets:
    """The override that gives a run of these ``steps`` about as many validations as ``plain``."""
    every, unit = plain["loop"]["evaluate_every"], plain["loop"]["log_every"]
    return {"loop.evaluate_every": unit * max(1, round(every * steps / plain["steps"] / unit))}


# --- Other widths

Network = Mapping[str, Any]
"""The resolved section ``backbone`` or ``denoiser`` of a config."""

HEAD_MULTIPLE, WIDEST_HEAD = 8, 256
"""Attention kernels need a head size that is a multiple of the first, and at most the second."""
WIDTH_STEPS = 8
"""A CNN's width is scaled in steps no finer than 1 / this. Ours: its channels stay aligned."""
FINEST = 8
"""Channels that a CNN keeps at full resolution, for its last norm. Ours: four cost 0.8 dB."""
SIDES = ("encoder_channels", "decoder_channels")


def width_of(network: Network) -> int | None:
    """A network's width, or a CNN decoder's largest channel count; None if it cannot be scaled."""
    width = max(network[SIDES[1]]) if network["name"] == "cnn" else network.get("width")
    return None if width is None else int(width)


def near_width(network: Network, width: float) -> dict[str, Any]:
    """The keys of the nearest network that can be built, at the same depth."""
    if network["name"] == "cnn":
        return _cnn(network, width / max(network[SIDES[1]]))
    heads = int(network.get("heads", 1))
    if "heads" in network and width > WIDEST_HEAD * heads:
        heads = round(2 * width / WIDEST_HEAD)
        return {"width": heads * WIDEST_HEAD // 2, "heads": heads}
    unit = HEAD_MULTIPLE * heads
    return {"width": unit * max(1, round(width / unit))}


def built_width(network: Network, width: float) -> int:
    """The width that :func:`near_width` gives."""
    return width_of({**network, **near_width(network, width)}) or 0


def _cnn(network: Network, times: float) -> dict[str, Any]:
    """Overrides that scale all CNN levels by about ``times``; narrowing shrinks shortcuts too."""
    encoder, decoder = (network[side] for side in SIDES)
    shortcuts = network["shortcut_channels"] or network["latent_channels"]
    coarsest = math.gcd(encoder[-1], decoder[-1])
    head = math.gcd(HEAD_MULTIPLE, coarsest)
    groups = (encoder[-1] // (2 * shortcuts), decoder[-1] // shortcuts)
    whole = (*encoder[1:], *decoder[1:], coarsest // head, *(groups if times > 1 else [shortcuts]))
    parts = math.gcd(WIDTH_STEPS, *whole)
    taken = max(1, round(times * parts))
    if taken == parts:
        return {}

    def scaled(channels: list[int]) -> list[int]:
        first, *rest = (one * taken // parts for one in channels)
        options = itertools.count(max(first, min(channels[0], FINEST)))
        # The first shortcut folds 2 x 2 x 2 cells into channels.
        return [next(one for one in options if 8 * one % rest[0] == 0), *rest]

    heads = range(head, max(head, network["head_dim"]) + 1, head)
    keys: dict[str, Any] = {side: scaled(network[side]) for side in SIDES}
    keys["head_dim"] = max(one for one in heads if coarsest * taken // parts % one == 0)
    return keys | ({"shortcut_channels": shortcuts * taken // parts} if taken < parts else {})


# --- Learning rate sweeps

SPLIT, LATENTS, SWEEP = "_split", "_latents", "_sweep"
"""Endings of the names of the added stages."""
RATE = "optimizer.lr"
SEED = 0
"""Seed of all runs of a sweep, and of those that they build on."""
SPLIT_COMMAND = "pvvae data subset {clips} --fraction 1/10 --videos --split --out {run}"
FEWEST_CLIPS = 32
"""Validation clips of a VAE's sweep, if the stage itself takes fewer. Ours."""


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
    extends: bool = False
    """Whether further rates are tried until the best one is inside the grid."""

    @property
    def identity(self) -> tuple[str, ...]:
        """All that its choice depends on: its runs, how they are scored, and whether it goes on."""
        return (*self.addresses, *["prediction"] * self.prediction, *["extends"] * self.extends)


def with_sweep_stages[S: DeclaredStudy](study: S) -> S:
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
            f"row {arm_name(arm)!r}, stage {stage!r}: takes the rate of {arm_name(source)!r}, "
            f"which sets {RATE_OF} itself; name a row that is swept"
        )
    for factor in entry.without:
        known(factor, study.factors, f"factor in stages.{stage}.sweep.without")
    return {factor: label for factor, label in source.items() if factor not in entry.without}


def grid(entry: SweepEntry, plain: Mapping[str, Any]) -> list[float]:
    """The rates to try for a resolved config, rising."""
    own = plain["optimizer"]["lr"]
    return sorted({float(f"{rate:.6g}") for rate in entry.rates or [own * t for t in entry.times]})


def scaled_rate(rate: float, times: float) -> float:
    """A multiple of a learning rate, to three significant digits unless it is the rate itself."""
    return rate if times == 1 else float(f"{rate * times:.3g}")


def shortened(entry: SweepEntry, plain: Mapping[str, Any], *, quick: bool) -> Sets:
    """The overrides of a sweep's runs, but for their clips and their rate."""
    share = entry.share or (entry.quick_share if quick else 1)
    sets = at_length(plain, max(1, round(share * plain["steps"])))
    sets |= {"loop.keep_last": 1, "loop.keep_older": 0}
    sets |= {key: None for key in ("validation", "branch") if plain.get(key)}
    sets |= {"loop.keep_steps": []} if plain["loop"].get("keep_steps") else {}
    if "denoiser" in plain:
        sets |= {"early.metrics": None} if plain.get("early", {}).get("metrics") else {}
        return sets | {"early.num": 0, "early.real": None, "early.vae": None}
    return sets | {"held_out.clips": max(FEWEST_CLIPS, plain["held_out"]["clips"])}


def split_sets(stage: str, prefix: str) -> Sets:
    """Overrides that point ``train`` and ``held_out`` under ``prefix`` to the sweep's split."""
    return {prefix + side: f"${stage}{SPLIT}/{side}" for side in ("train", "held_out")}
