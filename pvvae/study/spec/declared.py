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
    """Folder of outcomes and page; all runs are below it."""
    stages: dict[str, StageEntry]
    factors: dict[str, dict[str, dict[str, Sets]]] = field(default_factory=dict)
    """Config overrides, nested by factor, value and stage."""
    measures: dict[str, MeasureEntry] = field(default_factory=dict)
    laws: dict[str, LawEntry] = field(default_factory=dict)
    """Joint scaling laws by name, in place of ``factors`` and ``measures``; null removes one."""
    hours: tuple[Positive, ...] = ()
    """Budgets in GPU-hours that the laws advise on; by default multiples of their costliest run."""
    withheld: bool = False
    """Whether to run the runs that the laws forecast; each needs its forecast to be written."""
    variables: dict[str, Any] = field(default_factory=dict)
    """Defaults of ``videos``, ``size`` and ``backbone``, which then work as in the paper's
    pipelines, and of variables of the study's own. A stage's key may have the value ``{NAME}`` of
    one of those, or ``{train}`` or ``{held_out}`` for the prepared videos."""
    with_variables: dict[str, Any] = field(default_factory=dict)
    """Keys that are merged over the others as soon as the command line has a variable or a stage's
    key; null removes a stage, a factor's value, a measure or an option of Slurm. It lets a study on
    the paper's data run on other videos, or at another size."""
    with_size: dict[str, dict[str, Any]] = field(default_factory=dict)
    """By size, keys that are merged over the others in the same way, after ``with_variables``. It
    gives a study other stages, rows or measures at that size."""
    sizes: dict[str, dict[str, Sets]] = field(default_factory=dict)
    """Further overrides at a size, nested by size and stage. Those under a name such as
    ``cnn_tiny`` apply in addition, where ``backbone=`` or a factor chooses that network,
    and those under ``tiny_muon`` where ``optimizer=`` chooses that optimizer."""
    count_optimizer: bool = False
    """Whether budgets (``flops``) and reported FLOPs include the optimizer's matrix products. With
    small batches, Muon's can exceed the network's own. A study whose budgets were first counted
    without them keeps that count."""
    seeds: tuple[Seed, ...] = (0, 1, 2)
    """Random seeds; each cell runs once per seed."""
    baseline: dict[str, str] = field(default_factory=dict)
    """Factor value that others are compared with; by default the first."""
    cells: tuple[dict[str, str], ...] = ()
    """Cells that are run; none means every combination. What one leaves out is the baseline's."""
    costs: dict[str, ValueReference] = field(default_factory=dict)
    """parameters, memory, … of a cell, beside the seconds that its runs took."""
    data: str | None = None
    """The stage whose samples, epochs and steps are a cell's."""
    claims: tuple[ClaimEntry, ...] = ()
    answer: Answer = Answer(kind="table")
    paper: dict[str, dict[str, Annotated[float, Range(-1e12, 1e12)]]] = field(default_factory=dict)
    """The paper's own figures: value of the factor, measure, number."""
    note: str = ""
    """A text for the page, below the title."""
    inconclusive: str = ""
    """A known reason why the design cannot answer its question. It is printed before the runs, and
    opens the page in place of all conclusions."""
    shares: tuple[str, ...] = ()
    """Folders of other studies, whose complete runs stand for those here that would be the same."""
    pipelines: tuple[str, ...] = ()
    """Folders of pipelines, whose finished runs stand for those here that would be the same."""
    retries: Number = 1
    """How often a run that failed is tried again. Ours: once tells bad luck from a mistake."""
    at_once: Count = 1
    """Runs at the same time on this machine."""
    tune: bool = False
    """Whether runs that train start with the fastest options. These are measured once for each
    stage, network and kind of GPU, and those that the study sets are kept."""
    slurm: dict[str, Any] = field(default_factory=dict)
    """Options of sbatch, and ``at_once``: tasks of an array at the same time."""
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
