"""The entries of a study's file: stages and their references, measures, claims and laws."""

import difflib
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Annotated, Any, Literal

from arch.ranges import Count, Positive, Range
from pvvae.errors import ConfigError, quoted
from pvvae.metrics.score_catalog import BYTES, PLUGIN_PREFIX, Better, ScoreEntry, score_entry
from pvvae.study.outcomes import Arm, arm_name

# --- References between stages

REFERENCE = re.compile(r"^\$([A-Za-z_]\w*)(?=/|$)")
"""Matches ``$NAME`` at the start of a value, which stands for the run folder of that stage."""


def known(name: str, names: Iterable[str], what: str) -> None:
    """Refuse a name that is not among ``names``.

    Raises:
        ConfigError: suggesting the closest name, or else listing all names.
    """
    there = list(names)
    if name in there:
        return
    near = difflib.get_close_matches(name, there, n=1)
    hint = f"did you mean {near[0]!r}?" if near else f"there are: {', '.join(there)}"
    raise ConfigError(f"no {what} is called {name!r}; {hint}")


def references(value: Any) -> Iterator[str]:
    """Yield the stages that a config value refers to as ``$NAME``, at any depth of nesting."""
    if isinstance(value, str):
        found = REFERENCE.match(value)
        if found:
            yield found[1]
    elif isinstance(value, Mapping):
        for part in value.values():
            yield from references(part)
    elif isinstance(value, list | tuple):
        for part in value:
            yield from references(part)


def referred(value: Any, folders: Mapping[str, str]) -> Any:
    """``value`` with run folders in the place of the stages that it names."""
    if isinstance(value, str):
        return REFERENCE.sub(lambda found: folders[found[1]], value)
    if isinstance(value, Mapping):
        return {key: referred(part, folders) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return [referred(part, folders) for part in value]
    return value


# --- Stages, measures and claims

Sets = dict[str, Any]
"""Key path to value, as on the command line."""
WHOLE = "all"
"""The name of the only scaling curve, when no factor splits the cells into several."""
CONFIG, FLOPS, RATE_OF = "config", "flops", "rate_of"
"""Keys that no stage has, by which a factor gives a stage another YAML, another budget, or the
learning rate that the sweep of another cell chose (null keeps that of the config)."""
VIDEOS = "videos"
"""The factor whose rows train on subsets of the videos."""
BASELINE = "baseline"
Flops = Annotated[float, Range(1.0, 1e30)]
Amount = Annotated[float, Range(1.0, 1e18)]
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
    """The runs that choose a stage's ``optimizer.lr``, once for all seeds."""

    times: tuple[Positive, ...] = (0.25, 0.5, 1.0, 2.0, 4.0)
    """Learning rates to try, as multiples of the row's configured learning rate."""
    rates: tuple[Rate, ...] = ()
    """Absolute learning rates to try, instead of ``times``."""
    share: Rate | None = None
    """Length of each sweep run, as a fraction of the stage's steps; null is all of them. Shorter
    runs can favour a rate that is far too high."""
    quick_share: Rate = 0.2
    """The default of ``share`` under ``quick_sweeps``."""
    by: tuple[str, ...] | None = None
    """Factors for which each value gets its own sweep, with the other factors at their baseline;
    null means all factors."""
    without: tuple[str, ...] = field(default=(), metadata={"omit_default": True})
    """Factors whose keys the sweep leaves out, so that all their values share it, whichever they
    are."""
    prediction: bool = False
    """Score a VAE by the mean MSE of reconstructed and predicted frames, instead of PSNR."""

    def __post_init__(self) -> None:
        if len(set(self.rates or self.times)) < 2:
            raise ConfigError(f"{'rates' if self.rates else 'times'}: needs at least two values")


@dataclass(frozen=True, kw_only=True)
class StageEntry:
    """A stage of the study's pipeline, defined by a config file or a command."""

    config: str | None = None
    """Config file of the stage, unless ``command`` is given."""
    command: str | None = None
    """A ``pvvae`` command to run instead of a config, such as ``pvvae data subset``."""
    set: Sets = field(default_factory=dict)
    """Overrides of the stage's config keys, or values for the placeholders in ``command``."""
    after: tuple[str, ...] = ()
    """Stages that must finish first, although no key names their folders."""
    common: bool = False
    """Whether the stage runs once for all seeds, with the seed in its config file."""
    alone: bool = False
    """Whether the stage must run with no other run in parallel, as speed measurements need."""
    flops: Flops | Literal["baseline"] | None = None
    """Training budget in FLOPs for every row, which determines its number of steps;
    ``baseline`` uses the FLOPs of the baseline row. Warm-ups, the GAN's start and the
    validations keep their share of the steps. The optimizer's FLOPs are included only if the study
    sets ``count_optimizer``."""
    sweep: SweepEntry | None = None
    """Learning rate sweep that chooses each row's learning rate; null keeps the one in the
    config."""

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
    """The location of a value in a stage's results or training log."""

    stage: str
    """Name of the stage whose output contains the value."""
    value: str
    """A metric of the stage's results.json; with dots, a path in it (times.ispeed), in which
    a number is a place in a list, counted from 0."""
    of: str | None = None
    """Kind of line in metrics.jsonl from which to read ``value``, instead of from results.json; the
    last such line is used. All such lines together form the measure's curve."""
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
    """A metric to report, as one column of the results table.

    Keys that are left out take the values that the tables use for the same metric.
    """

    label: str | None = None
    """Column heading; required unless ``value`` is a known metric or that of a plugin."""
    unit: str | None = None
    """Unit printed after the value."""
    optional: bool = False
    """Whether the metric may be missing, as when its weights were not provided; its table entry is
    then left empty. Otherwise that is a mistake."""
    better: Better | None = None
    """Which direction is better; by default that of the known metric, else lower."""
    untrained: str | None = None
    """The measure that gives the same score at step 0. By default that is the stage's metric
    ``untrained_VALUE``, or with ``of`` the start of the curve."""

    def __post_init__(self) -> None:
        if self.label is None and self._entry is None and not self.value.startswith(PLUGIN_PREFIX):
            raise ConfigError(
                f"label: missing, and no table has a score {self.value!r} to take it from; "
                f"the score of a metric plugin is called {PLUGIN_PREFIX}KEY"
            )

    @property
    def _entry(self) -> ScoreEntry | None:
        return score_entry(self.value, held_out=self.of is not None)

    def measure(self, name: str) -> Measure:
        """Complete the entry with the label, unit and direction from the score catalog."""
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
    """A measure with its name, and with its label, unit and direction filled in."""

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
    """A hypothesis to test: one row (``arm``) compared with another on one measure."""

    subject: str
    """Name of the tested change, used as the subject of the sentence that reports the result."""
    measure: str
    """Name of the measure on which the two rows are compared."""
    arm: str | dict[str, str]
    """The row to test, as a value for each factor, or a single value if the study has one
    factor; omitted factors take their baseline value."""
    against: str | dict[str, str] = field(default_factory=dict)
    """The row to compare with, written like ``arm``; by default the baseline."""
    over: str = ""
    """Another factor to pool over: runs are paired by seed at each of its values, and all pairs
    enter the comparison."""
    expected: Literal["better", "worse"] | None = None
    """Makes the claim a positive control, whose result is known beforehand. Unless the study finds
    that result, it draws no conclusion."""


@dataclass(frozen=True, kw_only=True)
class Answer:
    """The plot or analysis that the report shows in addition to its results table."""

    kind: Literal["table", "scaling", "pareto", "curves", "correlation", "benchmark"]
    """Type of analysis: only the table (table), a scaling law (scaling), the best quality for each
    cost (pareto), quality against steps and costs (curves), one measure against another
    (correlation), or a leaderboard by ``y`` with scaling laws for ``curves`` (benchmark). A
    benchmark runs its rows in their order."""
    x: str = ""
    """Quantity on the horizontal axis: a key of an outcome's ``data``, such as ``epochs``
    (scaling), a key of ``costs`` (pareto), or a measure (correlation)."""
    y: str = ""
    """Measure on the vertical axis."""
    by: str = ""
    """Factor for which each value gets its own curve; empty draws a single curve."""
    curves: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """In a benchmark, the rows of each scaling curve, beginning with the largest size."""
    summary: bool = False
    """Has no effect any more, since every page opens with a short answer, a figure and a table."""
    steps: bool = field(default=False, metadata={"omit_default": True})
    """Whether the main result of a study of curves is the steps that each row needs to reach the
    baseline's final ``y``. In a seed where a row never does, both are timed to that row's own final
    value, so that every seed counts."""
    doubling: bool = field(default=False, metadata={"omit_default": True})
    """Whether the answer of a scaling study says what twice the largest size would gain."""
    targets: dict[str, Positive] = field(default_factory=dict)
    """Target loss for each scaling curve, for which the summary estimates the required size; by
    default 10% below the loss at the largest size."""
    forecast: tuple[Amount, ...] = field(default=(), metadata={"omit_default": True})
    """Amounts of data, in the unit of ``x``, for which each scaling curve's ``y`` is forecast. A
    forecast is stored in the study's folder, and is tested once a row of that size is added."""

    def __post_init__(self) -> None:
        if self.forecast and not (self.kind == "scaling" or self.curves):
            raise ConfigError("forecast: needs a scaling law; set kind: scaling, or remove it")

    def curve_of(self, arm: Arm) -> str | None:
        """Name of the scaling curve that a cell is on; None in a benchmark if it is on none."""
        if self.kind != "benchmark":
            return arm.get(self.by, WHOLE)
        return next((name for name, cells in self.curves.items() if arm_name(arm) in cells), None)

    def is_smaller(self, arm: Arm) -> bool:
        """Whether a cell only adds a smaller size to one of ``curves``."""
        return any(arm_name(arm) in cells[1:] for cells in self.curves.values())


# --- Joint scaling laws

Part = str | Positive
"""A fraction, such as 1/3 or 0.25."""


@dataclass(frozen=True, kw_only=True)
class RateFormula:
    """A learning rate that is proportional to a power of the width and one of the steps."""

    width: Annotated[float, Range(-2.0, 2.0)]
    """Exponent of the network's width."""
    steps: Annotated[float, Range(-2.0, 2.0)]
    """Exponent of the run's steps."""


@dataclass(frozen=True, kw_only=True)
class LawEntry:
    """The design of a joint scaling law: a grid of widths, video fractions and run lengths."""

    stage: str
    """The stage that trains the network. Its ``sweep`` is run for each width, unless there is a
    ``rate_formula``."""
    subset: str = "subset"
    """Name of the stage that selects a ``fraction`` of the training videos."""
    widths: tuple[Part, ...]
    """Network widths on which the scaling law is fitted, as multiples of the width in the stage's
    config. Each is rounded to one that can be built."""
    videos: tuple[Part, ...]
    """Fractions of the training videos on which the scaling law is fitted."""
    lengths: tuple[Part, ...] = ("1/8", "1/4", "1/2", "1")
    """Lengths of the runs, as multiples of the stage's steps."""
    withheld_width: Part = "1"
    """Network width of the held-out run that tests the law's forecast, in the same units as
    ``widths``."""
    withheld_videos: Part = "1"
    """Fraction of the training videos that the held-out run uses."""
    withheld_length: Count = 1
    """Factor by which the held-out run multiplies each of the training ``lengths``."""
    rate_formula: RateFormula | None = None
    """Exponents that scale one learning rate to every run: that of the widest fitted network's
    sweep, or without a sweep that of the stage."""

    def __post_init__(self) -> None:
        fractions("withheld_width", (self.withheld_width,))
        fractions("widths", self.widths)
        fractions("lengths", self.lengths)
        for key, parts in (("videos", self.videos), ("withheld_videos", (self.withheld_videos,))):
            if (most := fractions(key, parts)[-1]) > 1:
                raise ConfigError(f"{key}: a share of the videos is at most 1, got {most}")


def fractions(key: str, parts: tuple[Part, ...]) -> list[Fraction]:
    """Parse ``parts`` into distinct fractions in ascending order; errors name ``key``.

    Raises:
        ConfigError: if there is none, or one is no positive fraction.
    """
    if not parts:
        raise ConfigError(f"{key}: needs at least one value")
    found = set()
    for part in parts:
        try:
            if "e" in str(part).lower() and isinstance(part, str):  # 1e999999 would take minutes
                raise ValueError
            found.add(value := Fraction(str(part)))
        except ValueError, ZeroDivisionError:
            value = Fraction(0)
        if not 0 < value <= 1000:
            raise ConfigError(f"{key}: takes fractions such as 1/3 or 0.5, got {quoted(part)}")
    return sorted(found)


# --- Controls that a study shows without declaring them

UNTRAINED, RECONSTRUCTION, HELD_OUT = "_untrained", "_reconstruction", "_held_out"
"""Suffixes that turn the name of a measure into the names of its controls."""


def implied_controls(measures: Mapping[str, MeasureEntry]) -> dict[str, MeasureEntry]:
    """Optional measures by name: each metric at step 0, and beside a gFVD that of reconstructions.

    A study that names any ``untrained`` measure lists the reconstructions itself.
    """
    declares = any(measure.untrained for measure in measures.values())
    controls = {}
    for name, measure in measures.items():
        label, wanted = measure.measure(name).label, {}
        if measure.of is None and measure.untrained is None:
            wanted[UNTRAINED] = (f"untrained_{measure.value}", f"{label} at step 0")
        if measure.value == "fvd" and not declares:
            value = "reconstruction_fvd" if measure.of is None else "fvd_floor"
            wanted[RECONSTRUCTION] = (value, f"{label} of reconstructions")
        if measure.value == "fvd" and measure.of is None:
            wanted[HELD_OUT] = ("held_out_fvd", f"{label} against held-out clips")
        for suffix, (value, heading) in wanted.items():
            controls[name + suffix] = MeasureEntry(
                stage=measure.stage, of=measure.of, value=value, label=heading, optional=True
            )
    return {name: control for name, control in controls.items() if name not in measures}
