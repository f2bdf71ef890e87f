"""Entries of a study's file: stages, measures and claims."""

from contextlib import suppress
from dataclasses import dataclass, field
from typing import Annotated, Any, Literal

from arch.ranges import Positive, Range
from pvvae.errors import ConfigError, quoted
from pvvae.metrics.score_catalog import BYTES, Better, ScoreEntry, score_entry
from pvvae.study.outcomes import Arm, arm_name

Sets = dict[str, Any]
"""Key path to value, as on the command line."""
WHOLE = "all"
"""Name of the one curve where no factor tells several apart."""
CONFIG, FLOPS, RATE_OF = "config", "flops", "rate_of"
"""Keys that no stage has, by which a factor gives a stage another YAML, another budget, or the
learning rate that the sweep of another cell chose (null keeps that of the config)."""
BASELINE = "baseline"
Flops = Annotated[float, Range(1.0, 1e30)]
Rate = Annotated[float, Range(0.0, 1.0, above=True)]


def budget_of(value: Any) -> float | str | None:
    """A factor's ``flops``: a number, which YAML may have left as text, ``baseline``, or None.

    Raises:
        ConfigError: for anything else.
    """
    if value is None or value == BASELINE:
        return None if value is None else BASELINE
    with suppress(TypeError, ValueError, OverflowError):
        if 1 < float(value) < 1e30:
            return float(value)
    raise ConfigError(f"{FLOPS}: must be a number of FLOPs or {BASELINE}, got {quoted(value)}")


@dataclass(frozen=True, kw_only=True)
class SweepEntry:
    """Short runs that choose a stage's ``optimizer.lr``, once for all seeds."""

    times: tuple[Positive, ...] = (0.25, 0.5, 1.0, 2.0, 4.0)
    """The rates to try, as multiples of the cell's own."""
    rates: tuple[Rate, ...] = ()
    """The rates to try, in place of ``times``."""
    share: Rate = 0.2
    """Length of these runs, as a share of the stage's steps."""
    by: tuple[str, ...] | None = None
    """Factors whose values each get a sweep; the others keep their baseline. null is all."""
    prediction: bool = False
    """Score a VAE by the mean MSE of reconstructed and predicted frames, instead of PSNR."""

    def __post_init__(self) -> None:
        if len(set(self.rates or self.times)) < 2:
            raise ConfigError(f"{'rates' if self.rates else 'times'}: needs at least two values")


@dataclass(frozen=True, kw_only=True)
class StageEntry:
    """One stage of the pipeline."""

    config: str | None = None
    """Config file of the stage, unless ``command`` is given."""
    command: str | None = None
    """Words that begin with ``pvvae``, such as pvvae data subset."""
    set: Sets = field(default_factory=dict)
    """Keys that differ from the YAML's, or slots of the command."""
    after: tuple[str, ...] = ()
    """Stages that must finish first, although no key names their folders."""
    common: bool = False
    """Whether all seeds share one run, with the seed of its YAML."""
    alone: bool = False
    """Whether nothing else may run meanwhile: where speed is measured."""
    flops: Flops | Literal["baseline"] | None = None
    """Training FLOPs of every cell, from which its steps follow; ``baseline`` is what the baseline
    spends. Warm-ups, the GAN's start and the validations keep their share of the steps. The
    optimizer's FLOPs are included only if the study sets ``count_optimizer``."""
    sweep: SweepEntry | None = None
    """Chooses each cell's learning rate; null keeps that of the config."""

    def __post_init__(self) -> None:
        if (self.config is None) == (self.command is None):
            raise ConfigError("needs one of config and command")
        if self.command is not None and not self.command.startswith("pvvae "):
            raise ConfigError(f"command: begins with pvvae, got {self.command!r}")
        if self.command is not None and (self.flops or self.sweep):
            raise ConfigError("flops and sweep are for a config that trains, not for a command")

    @property
    def seeded(self) -> bool:
        """Whether every seed has a run of its own."""
        if self.command is not None:
            return "{seed}" in self.command
        return not self.common


@dataclass(frozen=True, kw_only=True)
class ValueReference:
    """Where a number is read."""

    stage: str
    """The stage that measures it."""
    value: str
    """A metric of the stage's results.json; with dots, a path in it (times.ispeed)."""
    of: str | None = None
    """Reads metrics.jsonl instead: ``value`` of its last line of this kind. All of them are the
    measure's curve."""
    fallback: str | None = None
    """With ``of``: the value to read in runs that do not log ``value``, where a factor changes the
    kind of stage."""

    @property
    def clock(self) -> str | None:
        """The measure's name below ``times``, if it is a time or a speed."""
        above, _, name = self.value.rpartition(".")
        return name if self.of is None and above == "times" and name not in BYTES else None


@dataclass(frozen=True, kw_only=True)
class MeasureEntry(ValueReference):
    """One column. Words that are left out are those that tables have of the same value."""

    label: str | None = None
    """Column heading; required unless ``value`` is a known metric."""
    unit: str | None = None
    """Unit printed after the value."""
    optional: bool = False
    """Whether its stage may lack it, as a score whose weights were not named: the cell is empty
    then. Otherwise that is a mistake."""
    better: Better | None = None
    """Which direction is better; by default that of the known metric, else lower."""
    untrained: str | None = None
    """The measure that gives the same score at step 0. By default that is the stage's metric
    ``untrained_VALUE``, or with ``of`` the start of the curve."""

    def __post_init__(self) -> None:
        if self.label is None and self._entry is None:
            raise ConfigError(
                f"label: missing, and no table has a score {self.value!r} to take it from"
            )

    @property
    def _entry(self) -> ScoreEntry | None:
        return score_entry(self.value, held_out=self.of is not None)

    def measure(self, name: str) -> "Measure":
        """The column as a page shows it: what was left out is what tables have."""
        entry, label, unit, better = self._entry, self.label, self.unit, self.better
        if entry is not None:
            own = entry.study_label
            label = label or (f"{self.of.replace('_', '-')} {own}" if self.of else own)
            unit = entry.unscaled_unit if unit is None else unit
            better = better or entry.better
        return Measure(
            name=name,
            stage=self.stage,
            value=self.value,
            of=self.of,
            fallback=self.fallback,
            optional=self.optional,
            untrained=self.untrained,
            label=label or self.value,
            unit=unit or "",
            better=better or "lower",
        )


@dataclass(frozen=True, kw_only=True)
class Measure(MeasureEntry):
    """A column with all its words, and its name in the study's file."""

    name: str
    label: str
    unit: str = ""
    better: Better = "lower"

    @property
    def higher_is_better(self) -> bool:
        """Whether more of it is better."""
        return self.better == "higher"


@dataclass(frozen=True, kw_only=True)
class ClaimEntry:
    """What is said of an arm against another; a factor that is not named has its baseline."""

    subject: str
    """What the sentence is about."""
    measure: str
    """Name of the measure that decides."""
    arm: str | dict[str, str]
    """A value of each factor; of a study's one factor, its value alone."""
    against: str | dict[str, str] = field(default_factory=dict)
    """The cell that it is compared with, written in the same way; none is the baseline."""
    over: str = ""
    """Another factor: runs are paired by seed at each of its values, and all pairs count."""
    expected: Literal["better", "worse"] | None = None
    """Makes the claim a positive control, whose result is known beforehand. Unless the study finds
    that result, it draws no conclusion."""


@dataclass(frozen=True, kw_only=True)
class Answer:
    """What is drawn beside the table that every study has."""

    kind: Literal["table", "scaling", "pareto", "curves", "correlation", "benchmark"]
    """Nothing more (table), a scaling law, the best quality for each cost (pareto), quality over
    steps and costs (curves), one measure over another (correlation), or a leaderboard by ``y`` with
    scaling laws for ``curves`` (benchmark). A benchmark runs its cells in their order."""
    x: str = ""
    """Key of an outcome's ``data`` (scaling) or ``costs`` (pareto), or a measure (correlation)."""
    y: str = ""
    """Measure on the vertical axis."""
    by: str = ""
    """Factor whose values are curves of their own; none is one curve for all."""
    curves: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """In a benchmark, the cells of each scaling curve, beginning with the largest size."""
    summary: bool = False
    """Open the page with at most five lines and the plot of ``y``: the scaling laws, or the first
    claims. The rest moves to Details. A law in which no floor shows is then fitted without one."""
    targets: dict[str, Positive] = field(default_factory=dict)
    """By scaling curve, the loss for which the summary gives the size; by default a tenth below the
    loss at the largest size."""

    def curve_of(self, arm: Arm) -> str | None:
        """Name of the scaling curve that a cell is on; None in a benchmark if it is on none."""
        if self.kind != "benchmark":
            return arm.get(self.by, WHOLE)
        return next((name for name, cells in self.curves.items() if arm_name(arm) in cells), None)

    def is_smaller(self, arm: Arm) -> bool:
        """Whether a cell only adds a smaller size to one of ``curves``."""
        return any(arm_name(arm) in cells[1:] for cells in self.curves.values())
