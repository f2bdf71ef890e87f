"""The analysis of a study's outcomes: its answers in order, and the warnings that qualify them."""

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import fmean

from pvvae.config import apply_values
from pvvae.metrics.closing_line import LEAST_MOTION
from pvvae.metrics.results import with_count
from pvvae.study.answers.claims import (
    Answered,
    Related,
    answer_claims,
    relate,
)
from pvvae.study.answers.cost_comparison import (
    Compared,
    Sooner,
    compare_at_equal_costs,
    convergence,
)
from pvvae.study.answers.doubts import (
    deciding_measures,
    is_unlearned,
    judged_cells,
    qualified,
    step_zero,
    study_doubts,
    withheld_measures,
)
from pvvae.study.answers.learning_rates import Swept, shared_rate_sentences, sweeps_of
from pvvae.study.answers.pca import losing_sentence
from pvvae.study.cells import Condition, cells_of, foreign, listed, references_of, standing
from pvvae.study.outcomes import Arm, Outcome, arm_name, loss_format
from pvvae.study.scaling.curves import ScalingAnswer, answer_scaling
from pvvae.study.spec.entries import (
    HELD_OUT,
    RECONSTRUCTION,
    Measure,
    implied_controls,
    references,
)
from pvvae.study.spec.study import Study
from pvvae.study.wording import named, plain_minus, with_space

COLOURS = 240
"""Number of colours that the report's plots can refer to."""
SUMMARY_LINES = 3
"""The most sentences in a study's answer. Ours: with a figure, they fit the first screen."""


@dataclass(frozen=True, kw_only=True)
class Analysis:
    """The analysed results of a study, from which its HTML, Markdown and JSON are written."""

    study: Study
    command: str
    """The command that reproduces the study."""
    cells: tuple[Condition, ...]
    references: tuple[Condition, ...] = ()
    """The trained models that are scored beside the cells. No claim or law is about them."""
    foreign: tuple[Outcome, ...]
    """Outcomes of arms that the study does not have."""
    claims: tuple[Answered, ...]
    laws: ScalingAnswer | None
    """None for a study without scaling curves."""
    sooner: tuple[Sooner, ...]
    compared: tuple[Compared, ...]
    """The comparisons of arms at equal cost, if the study asks for quality against cost."""
    related: Related | None
    """None for a study that asks for no correlation."""
    doubts: tuple[str, ...]
    """The reasons why the study is inconclusive. If there are any, they replace its answer."""
    withheld: Mapping[str, str]
    """The reason for each measure that gets no verdict. Other measures keep their verdicts."""

    def concludes(self, measure: str) -> bool:
        """Whether conclusions may be drawn from a measure."""
        return not self.doubts and measure not in self.withheld

    @property
    def sentences(self) -> list[str]:
        """The sentences that state the study's findings, the most important first."""
        return [*self._against_pca, *self._findings]

    @property
    def _against_pca(self) -> list[str]:
        return list(filter(None, [losing_sentence(self.study, self.cells)]))

    @property
    def compares_networks(self) -> bool:
        """Whether an evaluation scores the reconstructions of rows that differ in their VAEs."""
        differ = any(one.latent for cell in self.cells for one in cell.sound)
        return bool(self.study.reconstructing and (differ or self.references))

    @property
    def _findings(self) -> list[str]:
        answer = self.study.answer
        if self.doubts:
            return list(self.doubts)
        labels = {measure.name: measure.label for measure in self.study.columns}
        withheld = {
            name: f"There is no verdict on the {labels[name]}, since "
            f"{why.replace(f'the {labels[name]} is', 'it is', 1)}."
            for name, why in self.withheld.items()
        }
        claims = sorted(self.claims, key=lambda one: one.claim.expected is not None)
        verdicts = [claim.sentence for claim in claims]
        sooner = [one for one in self.sooner if self.concludes(one.measure.name)]
        claimed = [self._rows(claim) for claim in claims]
        sooner.sort(key=lambda one: [*claimed, pair := (one.arm, one.against)].index(pair))
        laws = list(self.laws.sentences) if self.laws else []
        related = [self.related.sentence] if self.related and self.concludes(answer.y) else []
        compared = [s for one in self.compared for s in one.sentences if self.concludes(answer.y)]
        main = related
        if answer.kind == "scaling":
            main += laws[:SUMMARY_LINES]
        if answer.steps:  # the first comparison of steps, and then how that row ends
            main += [*(one.sentence for one in sooner[:1]), *verdicts[:1]]
            main += [one.sentence for one in sooner]
        ranked = (
            *main,
            *verdicts[:1],
            *self._savings,
            *(sentence for name, sentence in withheld.items() if name == answer.y),
            *verdicts,
            *withheld.values(),
            *shared_rate_sentences(self.study, self.cells, self.claims),
            *compared,
            *(line for one in sooner for line in (one.sentence, *one.remarks)),
            *laws,
        )
        return list(dict.fromkeys(ranked))

    def _rows(self, answered: Answered) -> tuple[str, str]:
        """The names of the two rows that a claim compares."""
        claim = answered.claim
        return arm_name(self.study.arm(claim.arm)), arm_name(self.study.arm(claim.against))

    @property
    def sweeps(self) -> list[Swept]:
        """The sweeps that chose learning rates."""
        return sweeps_of(self.study, self.cells)

    @property
    def opening(self) -> list[str]:
        """The study's answer, which opens its page and ends the terminal's output."""
        return [*self._against_pca, *(self._findings or self._best_row)][:SUMMARY_LINES]

    @property
    def _best_row(self) -> list[str]:
        """The answer of a study that makes no claim: its best row, if two have finished."""
        measure = self.main_measure
        rows = [cell for cell in self.cells if cell.values(measure.name)]
        means = {cell.name: fmean(cell.values(measure.name).values()) for cell in rows}
        if len(means) < 2:
            return []
        best, second, *_ = sorted(means, key=means.__getitem__, reverse=measure.higher_is_better)
        first, other = (
            plain_minus(f"{means[name]:{loss_format(means[name])}}") + with_space(measure.unit)
            for name in (best, second)
        )
        return [
            f"The best mean {measure.label} is {first} for {named(best)}, followed by {other} for "
            f"{named(second)}.",
            "The study makes no claim, so that difference is not tested here.",
        ]

    @property
    def main_measure(self) -> Measure:
        """The measure of the opening figure: ``answer.y``, the first claim's, or else the first."""
        if self.study.answer.y:
            return self.study.drawn
        return self.claims[0].measure if self.claims else self.study.scores[0]

    @property
    def _savings(self) -> list[str]:
        """In a study of curves, the steps that the first claim's row saves."""
        if self.study.answer.kind != "curves":
            return []
        return [
            sooner.sentence
            for first in self.claims[:1]
            for sooner in self.sooner
            if first.verdict == "better"
            and sooner.measure == first.measure
            and (sooner.arm, sooner.against) == self._rows(first)
        ]

    @property
    def details(self) -> list[str]:
        """The sentences that the opening leaves out."""
        opening = self.opening
        return [sentence for sentence in self.sentences if sentence not in opening]

    def colour(self, cell: Condition) -> int:
        """The index of a cell's colour; the cells of one scaling curve share a colour."""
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
        """Whether every requested run has finished, and none has failed or is stale."""
        return all(len(cell.sound) == len(cell.seeds) for cell in (*self.cells, *self.references))

    @property
    def standing(self) -> str:
        """A sentence that says how many of the runs have finished."""
        lacking = [named(one.name) for one in self.references if not one.sound]
        more = f" There are no scores of {listed(lacking)} yet." if lacking else ""
        return standing(self.cells) + more


def analyse(study: Study, outcomes: Sequence[Outcome], *, command: str = "") -> Analysis:
    """Analyse the outcomes that a study has so far; their order does not matter."""
    cells = cells_of(study, outcomes)
    study = _with_clips(_with_stored_labels(study, cells), cells)
    kind = study.answer.kind
    full = [cell for cell in cells if not study.answer.is_smaller(cell.arm)]
    claims = answer_claims(study, cells)
    withheld = withheld_measures(study, cells, claims)
    claims = qualified(claims, study, cells, withheld)
    return Analysis(
        study=study,
        command=command,
        cells=tuple(cells),
        references=tuple(references_of(study, outcomes)),
        foreign=tuple(foreign(study, outcomes)),
        claims=tuple(claims),
        laws=answer_scaling(study, cells) if kind == "scaling" or study.answer.curves else None,
        sooner=tuple(convergence(study, full)) if kind in ("curves", "benchmark") else (),
        compared=tuple(compare_at_equal_costs(study, cells))
        if kind in ("pareto", "curves")
        else (),
        related=relate(study, cells) if kind == "correlation" else None,
        doubts=study_doubts(study, withheld, claims),
        withheld=withheld,
    )


def _with_stored_labels(study: Study, cells: Sequence[Condition]) -> Study:
    """Complete the measures with what metric plugins stored, and with labels for sentences."""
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
    for name, given in measures.items():
        # The catalog's labels are headings, but here they stand in sentences too.
        label = given.measure(name).label
        if given.label is None and (word := re.match(r"(held-out )?[A-Z][a-z]+\b", label)):
            measures[name] = replace(given, label=word[0].lower() + label[word.end() :])
    return study if measures == study.measures else replace(study, measures=measures)


def _with_clips(study: Study, cells: Sequence[Condition]) -> Study:
    """Give an FVD of few clips their number in its label."""
    outcomes, measures = [one for cell in cells for one in cell.sound], dict(study.measures)
    for name, given in study.measures.items():
        fewest = min((one.clips[name] for one in outcomes if name in one.clips), default=None)
        if (label := with_count(own := given.measure(name).label, fewest)) != own:
            measures[name] = replace(given, label=label)
    return study if measures == study.measures else replace(study, measures=measures)


# --- Warnings that a gFVD may measure only the decoder


def measured_controls(analysis: Analysis) -> list[Measure]:
    """The control FVDs that any cell measured: of reconstructions, and against held-out clips."""
    return [
        control.measure(name)
        for name, control in implied_controls(analysis.study.measures).items()
        if name.endswith((RECONSTRUCTION, HELD_OUT))
        and any(cell.values(name) for cell in analysis.cells)
    ]


def control_warnings(analysis: Analysis) -> list[str]:
    """Warnings about the denoiser's measures that the opening of the page does not cover."""
    study, warnings = analysis.study, []
    cells, deciding = judged_cells(study, analysis.cells), deciding_measures(study)
    generated = [m for m in study.columns if m.untrained or m.value == "fvd"]
    for measure in (measure for measure in generated if measure not in deciding):
        if weak := [cell.name for cell in cells if is_unlearned(cell, measure)]:
            warnings.append(
                f"Warning: the {measure.label} is not clearly better than at step 0 for "
                f"{listed([named(name) for name in weak])}. There it may measure only the decoder."
            )
    if generated and not any(step_zero(cell, m) for cell in cells for m in generated):
        warnings.append(
            "Warning: this study has no untrained denoiser to compare with, so its gFVD may "
            "measure only the decoder."
        )
    return warnings


# --- Warnings that a change to the VAE had no effect

LINEAR, DECIBELS = 0.95, 0.5
"""Linear share above which, and change of PSNR below which, two VAEs count as alike. Ours: the
paper's objective costs 2.0 dB."""


def weak_row_warnings(analysis: Analysis) -> list[str]:
    """Warn of VAEs that hardly predict or differ from their control, by ``evaluate_effect``."""
    names = {measure.value: measure.name for measure in analysis.study.columns}
    return [*_without_motion(analysis, names), *_like_control(analysis, names)]


def _without_motion(analysis: Analysis, names: Mapping[str, str]) -> list[str]:
    name = names.get("predicted_displacement_explained") or names.get("predicted_motion_explained")
    if name is None:
        return []
    study, weak = analysis.study, {}
    for cell in analysis.cells:
        if not _is_meant_to_predict(study, cell.arm, study.measures[name].stage):
            continue
        if cell.values(names.get("position_error", "")):  # optical flow misses the motion of balls
            continue
        motion = cell.values(name).values()
        lost = cell.values(names.get("psnr_lost", "")).values()
        is_control = bool(lost) and not any(lost)
        if motion and fmean(motion) < LEAST_MOTION and not is_control:
            weak[named(cell.name)] = fmean(motion)
    if not weak:
        return []
    most = plain_minus(f"{max(weak.values()):z.2f}")
    if len(weak) == 1:
        said = f"VAE of {listed(list(weak))} hardly predicts motion: its own prediction explains"
    else:
        said = f"VAEs of {listed(list(weak))} hardly predict motion: they explain at most"
    return [
        f"Warning: the {said} {most}, where a frozen frame has 0. A lower prediction error may "
        "come from blurring, so such a row says little about prediction."
    ]


def _is_meant_to_predict(study: Study, arm: Arm, stage: str) -> bool:
    """Whether the VAE that ``stage`` scores was trained on groups that were withheld from it."""
    sets = study.sets(arm, stage)
    trained = next(references(sets.get("predictor") or sets.get("vae")), stage)
    objective = apply_values({}, study.sets(arm, trained)).get("objective") or {}
    drops = objective.get("masking") or objective.get("max_drop_ratio") != 0
    return bool(drops) and objective.get("weight_predicted") != 0


def _like_control(analysis: Analysis, names: Mapping[str, str]) -> list[str]:
    if not {"linear_share", "psnr_lost"} <= names.keys():
        return []
    warnings = []
    for cell in analysis.cells:
        shares, lost = (cell.values(names[key]).values() for key in ("linear_share", "psnr_lost"))
        if not shares or not any(lost):  # a row that loses exactly nothing is the control
            continue
        if fmean(shares) >= LINEAR and abs(fmean(lost)) < DECIBELS:
            warnings.append(
                f"Warning: {cell.name} is barely different from its control: "
                + plain_minus(f"the PSNR changes by {-fmean(lost):+.2f} dB")
                + f", and a linear map explains {fmean(shares):.0%} of its latents. The row says "
                "little about its method."
            )
    return warnings
