"""The analysis of a study's outcomes: effects, claims and their sentences."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from statistics import fmean

from pvvae.errors import ConfigError
from pvvae.study.answers.claims import Answered, answer_claims
from pvvae.study.answers.convergence import Sooner, convergence
from pvvae.study.answers.cost_comparison import Compared, compare_at_equal_costs
from pvvae.study.answers.doubts import curve_doubt, qualified, study_doubts, withheld_measures
from pvvae.study.answers.learning_rates import Swept, shared_rate_sentences, sweeps_of
from pvvae.study.answers.relations import Related, relate
from pvvae.study.answers.scaling_sentences import (
    difference_sentence,
    law_sentences,
    repetition_sentence,
)
from pvvae.study.answers.scaling_summary import doubling_lines, summary_lines
from pvvae.study.cells import Condition, cells_of, foreign, standing
from pvvae.study.outcomes import Outcome, arm_name, size_name
from pvvae.study.spec.study import Study
from pvvae.study.statistics.observations import Repetition, grouped, repetitions
from pvvae.study.statistics.scaling import (
    ExponentDifference,
    Scaling,
    difference_of_exponents,
    measure_scaling,
    without_smallest,
)

COLOURS = 240
"""Number of colours that the report's plots can refer to."""
SUMMARY_LINES = 5
"""Ours: with one plot, they fit the first screen."""


@dataclass(frozen=True, kw_only=True)
class ScalingAnswer:
    """Answer of a study of sizes."""

    found: Mapping[str, Scaling]
    """By curve; those that no law can be fitted to are left out."""
    differences: Mapping[tuple[str, str], ExponentDifference]
    repetitions: tuple[Repetition, ...]
    sentences: tuple[str, ...]
    doubts: Mapping[str, str]
    """By curve, why it is no law of training. Its fit counts as degenerate."""


@dataclass(frozen=True, kw_only=True)
class Analysis:
    """What the page, its Markdown and its data are written from."""

    study: Study
    command: str
    """Makes all of it again."""
    cells: tuple[Condition, ...]
    foreign: tuple[Outcome, ...]
    """Outcomes of arms that the study does not have."""
    claims: tuple[Answered, ...]
    laws: ScalingAnswer | None
    """None for a study that is not of sizes."""
    sooner: tuple[Sooner, ...]
    compared: tuple[Compared, ...]
    """At equal costs, where the study asks for quality against cost."""
    related: Related | None
    """None for a study that asks for no correlation."""
    doubts: tuple[str, ...]
    """Why the study cannot tell. With any, they are its whole answer."""
    withheld: Mapping[str, str]
    """By name, why a measure gets no verdict. The others keep theirs."""

    def concludes(self, measure: str) -> bool:
        """Whether conclusions may be drawn from a measure."""
        return not self.doubts and measure not in self.withheld

    @property
    def sentences(self) -> list[str]:
        """The answer, in order."""
        drawn = [
            *(compared.sentence for compared in self.compared),
            *([self.related.sentence] if self.related else []),
        ]
        labels = {measure.name: measure.label for measure in self.study.columns}
        return list(self.doubts) or [
            *(self.laws.doubts.values() if self.laws else ()),
            *(claim.sentence for claim in self.claims),
            *(f"No verdict on {labels[name]}: {why}." for name, why in self.withheld.items()),
            *shared_rate_sentences(self.study, self.cells, self.claims),
            *(self.laws.sentences if self.laws else ()),
            *(sooner.sentence for sooner in self.sooner if self.concludes(sooner.measure.name)),
            *(drawn if self.concludes(self.study.answer.y) else ()),
        ]

    @property
    def sweeps(self) -> list[Swept]:
        """The sweeps that chose learning rates."""
        return sweeps_of(self.study, self.cells)

    @property
    def opening(self) -> list[str]:
        """The sentences at the top of the page: all of them, or the study's summary."""
        if self.doubts or not self.study.answer.summary:
            return self.sentences
        found, doubts = (self.laws.found, self.laws.doubts) if self.laws else ({}, {})
        curves = [[doubt] for doubt in doubts.values()] + [
            self._doubling(name, law) + summary_lines(name, law, self.study, self.cells)
            for name, law in found.items()
            if name not in doubts
        ]
        # Every curve gets its first line; the remaining room goes to the first curves.
        ranked = [lines[0] for lines in curves] + [line for lines in curves for line in lines[1:]]
        kept = set(ranked[:SUMMARY_LINES])
        lines = [line for lines in curves for line in lines if line in kept]
        if self.study.answer.steps and self.concludes(self.study.answer.y):
            lines += [sooner.sentence for sooner in self.sooner]
        if not lines:
            lines = list(dict.fromkeys([*self.sentences[:1], *self._savings, *self.sentences]))
        return lines[:SUMMARY_LINES]

    def _doubling(self, name: str, law: Scaling) -> list[str]:
        """What twice the size would gain, and the first claim, if the study asks for that."""
        if not self.study.answer.doubling:
            return []
        claims = [claim.sentence for claim in self.claims[:1]]
        return doubling_lines(name, law, self.study, self.cells) + claims

    @property
    def _savings(self) -> list[str]:
        """In a study of curves, the steps and hours that the first claim's arm saves."""
        if self.study.answer.kind != "curves":
            return []
        return [
            sooner.sentence
            for first in self.claims[:1]
            for sooner in self.sooner
            if first.verdict == "better"
            and sooner.measure == first.measure
            and sooner.arm == arm_name(self.study.arm(first.claim.arm))
            and sooner.against == arm_name(self.study.arm(first.claim.against))
        ]

    @property
    def details(self) -> list[str]:
        """The sentences that the opening leaves out."""
        opening = self.opening
        return [sentence for sentence in self.sentences if sentence not in opening]

    def colour(self, cell: Condition) -> int:
        """Number of a cell's colour: of its own, or in a study of sizes of its curve."""
        answer = self.study.answer
        if answer.kind == "benchmark":
            curve = answer.curves.get(answer.curve_of(cell.arm) or "", (cell.name,))
            return self._place(curve[0]) % COLOURS
        by = answer.by
        if self.laws is not None and by in cell.arm:
            return self.colour_of_curve(cell.arm[by])
        return self.cells.index(cell) % COLOURS

    @property
    def num_colours(self) -> int:
        """How many colours the cells take."""
        return 1 + max(map(self.colour, self.cells), default=0)

    def colour_of_curve(self, name: str) -> int:
        """Number of the colour of a curve of sizes, by its place among the values of its factor."""
        if cells := self.study.answer.curves.get(name):
            return self._place(cells[0]) % COLOURS
        labels = list(self.study.factors.get(self.study.answer.by, {}))
        return labels.index(name) % COLOURS if name in labels else 0

    @property
    def full_size(self) -> tuple[Condition, ...]:
        """The cells, without those that only add a smaller size to a benchmark's curves."""
        return tuple(cell for cell in self.cells if not self.study.answer.is_smaller(cell.arm))

    def _place(self, name: str) -> int:
        return [cell.name for cell in self.full_size].index(name)

    @property
    def ranked(self) -> list[Condition]:
        """Rows of the table: the study's order, or in a conclusive benchmark the best first."""
        if self.study.answer.kind != "benchmark" or not self.concludes(self.study.answer.y):
            return list(self.cells)
        measure = self.study.drawn
        sign = -1 if measure.higher_is_better else 1

        def score(cell: Condition) -> float:
            values = cell.values(measure.name).values()
            return sign * fmean(values) if values else math.inf

        return sorted(self.cells, key=score)

    @property
    def whole(self) -> bool:
        """Whether every run that was asked for is there and counts."""
        return all(len(cell.sound) == len(cell.seeds) for cell in self.cells)

    @property
    def standing(self) -> str:
        """How much of the study there is."""
        return standing(self.cells)


def analyse(study: Study, outcomes: Sequence[Outcome], *, command: str = "") -> Analysis:
    """Answer a study by what there is of its outcomes, in whatever order."""
    cells = cells_of(study, outcomes)
    study = _with_stored_labels(study, cells)
    kind = study.answer.kind
    full = [cell for cell in cells if not study.answer.is_smaller(cell.arm)]
    claims = answer_claims(study, cells)
    withheld = withheld_measures(study, cells, claims)
    claims = qualified(claims, study, cells, withheld)
    return Analysis(
        study=study,
        command=command,
        cells=tuple(cells),
        foreign=tuple(foreign(study, outcomes)),
        claims=tuple(claims),
        laws=_laws(study, cells) if kind == "scaling" or study.answer.curves else None,
        sooner=tuple(convergence(study, full)) if kind in ("curves", "benchmark") else (),
        compared=tuple(compare_at_equal_costs(study, cells))
        if kind in ("pareto", "curves")
        else (),
        related=relate(study, cells) if kind == "correlation" else None,
        doubts=study_doubts(study, withheld, claims),
        withheld=withheld,
    )


def _with_stored_labels(study: Study, cells: Sequence[Condition]) -> Study:
    """The study with the words that its file leaves out and its metric plugins' runs stored."""
    stored = {k: v for cell in cells for outcome in cell.sound for k, v in outcome.labels.items()}
    measures = dict(study.measures)
    for name in stored.keys() & measures.keys():
        given, words = measures[name], stored[name]
        measures[name] = replace(
            given,
            label=given.label or ("held-out " if given.of == "held_out" else "") + words["label"],
            unit=words["unit"] if given.unit is None else given.unit,
            better=given.better or ("higher" if words["better"] == "higher" else "lower"),
        )
    return replace(study, measures=measures) if stored else study


def _laws(study: Study, cells: Sequence[Condition]) -> ScalingAnswer:
    answer, measure = study.answer, study.drawn
    label, size = measure.label, size_name(answer.x)
    if measure.higher_is_better:
        words = f"{label} rises as it gets better: a law of a loss is not fitted to it."
        return ScalingAnswer(
            found={}, differences={}, repetitions=(), sentences=(words,), doubts={}
        )
    groups = grouped(cells, answer)
    found: dict[str, Scaling] = {}
    sentences: list[str] = []
    doubts = {name: doubt for name in groups if (doubt := curve_doubt(name, study, cells))}
    for name, runs in groups.items():
        try:
            found[name] = measure_scaling(
                runs, allow_pure=answer.summary, target=answer.targets.get(name)
            )
            if name not in doubts:
                sentences.append(" ".join(law_sentences(name, found[name], loss=label, size=size)))
        except ConfigError as error:
            sentences.append(f"{name}: {error}.")
    differences = {}
    for one, other in pairwise(name for name in found if name not in doubts):
        degenerate = [name for name in (one, other) if found[name].degenerate]
        try:
            differences[one, other] = difference_of_exponents(groups[one], groups[other])
        except ConfigError as error:
            sentences.append(f"{one} and {other}: {error}.")
            continue
        sentences.append(
            difference_sentence(one, other, differences[one, other], degenerate=degenerate)
        )
    if answer.summary:
        found = {n: without_smallest(law, target=answer.targets.get(n)) for n, law in found.items()}
    for name in found.keys() & doubts.keys():
        found[name] = replace(found[name], degenerate=(doubts[name],))
    repeated = repetitions([c for c in cells if answer.curve_of(c.arm) is not None], answer.x)
    sentences += [words] if (words := repetition_sentence(repeated, size=size)) else []
    return ScalingAnswer(
        found=found,
        differences=differences,
        repetitions=tuple(repeated),
        sentences=tuple(sentences),
        doubts=doubts,
    )
