"""The keys of a study's file."""

import itertools
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Any

from arch.ranges import Count, Number, Positive, Range, Seed
from pvvae.errors import ConfigError
from pvvae.study.outcomes import Arm
from pvvae.study.spec.entries import (
    FLOPS,
    Answer,
    ClaimEntry,
    Measure,
    MeasureEntry,
    Sets,
    StageEntry,
    ValueReference,
)
from pvvae.study.spec.law_entry import LawEntry
from pvvae.study.spec.references import known


@dataclass(frozen=True, kw_only=True)
class DeclaredStudy:
    """What a study's file says, true or not: :class:`~pvvae.study.spec.study.Study` is checked."""

    title: str
    """Title of the page."""
    folder: str
    """Output folder for the study's results, its report page and all its runs."""
    stages: dict[str, StageEntry]
    factors: dict[str, dict[str, dict[str, Sets]]] = field(default_factory=dict)
    """The variables of the experiment, as config overrides nested by factor, value and stage; each
    combination of values is one experimental condition (cell)."""
    measures: dict[str, MeasureEntry] = field(default_factory=dict)
    laws: dict[str, LawEntry] = field(default_factory=dict)
    """Joint scaling laws by name, in place of ``factors`` and ``measures``; null removes one."""
    hours: tuple[Positive, ...] = ()
    """Compute budgets, in GPU-hours, for which the scaling laws give recommendations; by default,
    multiples of the cost of their most expensive run."""
    withheld: bool = False
    """Whether to train the larger held-out runs that test the scaling laws' forecasts; each
    forecast must have been written first."""
    variables: dict[str, Any] = field(default_factory=dict)
    """Defaults of ``videos``, ``size`` and ``backbone``, which then work as in the paper's
    pipelines, and of variables of the study's own. A stage's key may have the value ``{NAME}`` of
    one of those, or ``{train}`` or ``{held_out}`` for the prepared videos."""
    with_variables: dict[str, Any] = field(default_factory=dict)
    """Overrides of this study file that apply whenever the command line sets a variable or a
    stage's key; a null entry removes a stage, a factor's value, a measure or a Slurm option. It
    lets a study on the paper's data run on other videos, or at another size."""
    with_size: dict[str, dict[str, Any]] = field(default_factory=dict)
    """Overrides of this study file for each value of ``size=``, applied after ``with_variables``
    and in the same way. It gives a study other stages, rows or measures at that size."""
    with_balls: dict[str, Any] = field(default_factory=dict)
    """Overrides of this study file for ``videos=toy:balls``, which take the place of those in
    ``with_size``."""
    optional: dict[str, dict[str, Any]] = field(default_factory=dict)
    """Named overrides of this study file, such as a further row, that ``include`` turns on."""
    include: str | tuple[str, ...] = ()
    """The name, or a list of the names, of the parts of ``optional`` to apply."""
    added: dict[str, Any] = field(default_factory=dict)
    """Overrides of this study file that apply last, unless the study has begun without them. A
    file can so gain a measurement without making finished runs stale."""
    sizes: dict[str, dict[str, Sets]] = field(default_factory=dict)
    """Overrides of the stages' configs for each value of ``size=``, nested by size and stage. Those
    under a name such as ``cnn_tiny`` apply in addition, where ``backbone=`` or a factor chooses
    that network, and those under ``tiny_muon`` where ``optimizer=`` chooses that optimizer."""
    count_optimizer: bool = False
    """Whether budgets (``flops``) and reported FLOPs include the optimizer's matrix products. With
    small batches, Muon's can exceed the network's own. A study whose budgets were first counted
    without them keeps that count."""
    seeds: tuple[Seed, ...] = (0, 1, 2)
    """Random seeds; each experimental condition (cell) runs once per seed."""
    baseline: dict[str, str] = field(default_factory=dict)
    """The baseline value of each factor, against which its other values are compared; by default
    the first."""
    cells: tuple[dict[str, str], ...] = ()
    """The experimental conditions to run, each given as a value per factor; an empty list runs
    every combination. A factor that a cell omits takes its baseline value."""
    costs: dict[str, ValueReference] = field(default_factory=dict)
    """Cost columns to report for each condition in addition to its run time, such as parameters or
    memory."""
    data: str | None = None
    """Name of the stage whose numbers of samples, epochs and steps are reported for each
    condition."""
    claims: tuple[ClaimEntry, ...] = ()
    answer: Answer = Answer(kind="table")
    paper: dict[str, dict[str, Annotated[float, Range(-1e12, 1e12)]]] = field(default_factory=dict)
    """Published results to show for comparison, nested by factor value and measure."""
    note: str = ""
    """A text for the page, below the title."""
    inconclusive: str = ""
    """A known reason why the design cannot answer its question. It is printed before the runs, and
    opens the page in place of all conclusions."""
    shares: tuple[str, ...] = ()
    """Folders of other studies whose finished runs are reused where this study needs an identical
    run."""
    pipelines: tuple[str, ...] = ()
    """Folders of pipelines whose finished runs are reused where this study needs an identical
    run."""
    retries: Number = 1
    """How often a run that failed is tried again. Ours: once tells bad luck from a mistake."""
    at_once: Count = 1
    """Runs at the same time on this machine."""
    tune: bool = False
    """Whether training runs start with the fastest measured speed options. These are measured once
    for each stage, network and kind of GPU, and those that the study sets are kept."""
    slurm: dict[str, Any] = field(default_factory=dict)
    """Options for sbatch, plus ``at_once``, the maximum number of array tasks that run at the same
    time."""
    plugins: tuple[str, ...] = ()
    """Python files that register networks or parts of the objective, for all stages."""

    def arm(self, chosen: str | Mapping[str, str]) -> dict[str, str]:
        """A value of every factor, in their order.

        Raises:
            ConfigError: for a factor or a value that is not there.
        """
        if isinstance(chosen, str):
            if len(self.factors) != 1:
                raise ConfigError(
                    f"{chosen!r}: ambiguous with several factors; write {{FACTOR: {chosen}}}"
                )
            chosen = {next(iter(self.factors)): chosen}
        for factor, label in chosen.items():
            known(factor, self.factors, "factor")
            known(label, self.factors[factor], f"value of factor {factor!r}")
        first = {factor: next(iter(values)) for factor, values in self.factors.items()}
        return {name: {**first, **self.baseline, **chosen}[name] for name in self.factors}

    @property
    def arms(self) -> tuple[Arm, ...]:
        """All cells, in order."""
        if self.cells:
            return tuple(self.arm(cell) for cell in self.cells)
        products = itertools.product(*self.factors.values())
        return tuple(dict(zip(self.factors, labels, strict=True)) for labels in products)

    @property
    def columns(self) -> tuple[Measure, ...]:
        """All measures, in order."""
        return tuple(entry.measure(name) for name, entry in self.measures.items())

    @property
    def scores(self) -> tuple[Measure, ...]:
        """The measures, without those that only give another one's step 0."""
        starts = {entry.untrained for entry in self.measures.values()}
        return tuple(measure for measure in self.columns if measure.name not in starts)

    @property
    def drawn(self) -> Measure:
        """The measure of an answer that is more than a table."""
        return next(measure for measure in self.columns if measure.name == self.answer.y)

    @property
    def comparisons(self) -> tuple[ClaimEntry, ...]:
        """All claims, with a value of every factor on both sides."""
        return tuple(
            replace(claim, arm=self.arm(claim.arm), against=self.arm(claim.against))
            for claim in self.claims
        )

    def sets(self, arm: Arm, stage: str) -> Sets:
        """What a cell sets in a stage: the stage's own keys, then the factors'."""
        merged = dict(self.stages[stage].set)
        for factor, label in arm.items():
            merged |= self.factors[factor][label].get(stage, {})
        return merged

    def has_budget(self, stage: str) -> bool:
        """Whether the steps of a stage follow from FLOPs in any cell."""
        values = (value for values in self.factors.values() for value in values.values())
        stated = [self.stages[stage].set, *(value.get(stage, {}) for value in values)]
        return bool(self.stages[stage].flops or any(sets.get(FLOPS) for sets in stated))

    @property
    def shared(self) -> tuple[Path, ...]:
        """Folders of those that it shares runs with; a base may name the study itself."""
        own = Path(self.folder).resolve()
        return tuple(Path(other) for other in self.shares if Path(other).resolve() != own)

    @property
    def read(self) -> tuple[str, ...]:
        """Stages in which something is read."""
        readings = [*self.measures.values(), *self.costs.values()]
        return tuple(dict.fromkeys(reading.stage for reading in readings))


def labelled(cell: str | Mapping[str, Any]) -> str | dict[str, str]:
    """A cell that an override names, with text for the labels that YAML read as numbers."""
    return cell if isinstance(cell, str) else {f: str(label) for f, label in cell.items()}
