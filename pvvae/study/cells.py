"""Grouping a study's outcomes by cell, and why some cannot be averaged."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from pvvae.evaluate.timing.rounds import in_words, is_crowded
from pvvae.stored.steps import timed_alike
from pvvae.study.outcomes import REFERENCE, Arm, Outcome, Point, arm_name
from pvvae.study.spec.entries import Measure, ValueReference
from pvvae.study.spec.study import Study
from pvvae.study.wording import counted


@dataclass(frozen=True, kw_only=True)
class Condition:
    """One experimental condition (arm), with the outcomes of all its seeds."""

    arm: Arm
    seeds: tuple[int, ...]
    """Seeds that were asked for."""
    outcomes: Mapping[int, Outcome]
    """The outcomes that exist so far, by seed."""

    @property
    def name(self) -> str:
        """Name of the cell in the rows of tables."""
        return arm_name(self.arm)

    @property
    def sound(self) -> list[Outcome]:
        """Valid outcomes, which are neither failed nor stale, in the order of seeds."""
        return [o for _, o in sorted(self.outcomes.items()) if not (o.failed or o.stale)]

    def values(self, measure: str) -> dict[int, float]:
        """The finite values of valid outcomes by seed; a run shared by all seeds counts once."""
        found = {
            outcome.seed: outcome.values[measure]
            for outcome in self.sound
            if math.isfinite(outcome.values.get(measure, math.nan))
        }
        return dict([*found.items()][:1]) if self.is_shared(measure) else found

    def times(self, reading: ValueReference) -> dict[int, Mapping[str, float]]:
        """The spread and machine load of a timing, by seed; empty if none were recorded."""
        if reading.clock is None:
            return {}
        return {o.seed: o.times[reading.stage] for o in self.sound if reading.stage in o.times}

    def crowded(self, reading: ValueReference) -> set[int]:
        """The seeds that were timed on a machine too busy for a fair comparison."""
        return {seed for seed, times in self.times(reading).items() if is_crowded(times)}

    def comparable(self, measure: Measure) -> dict[int, float]:
        """The values by seed, without timings that were taken on a busy machine."""
        crowded = self.crowded(measure)
        return {s: value for s, value in self.values(measure.name).items() if s not in crowded}

    def is_shared(self, measure: str) -> bool:
        """Whether the measure comes from a single run that all seeds share."""
        return any(measure in outcome.shared for outcome in self.sound)

    def over_clips(self, measure: str) -> Point | None:
        """The interval over clips of a value that all seeds share, if its stage gives one."""
        return next((o.shared[measure] for o in self.sound if measure in o.shared), None)

    def costs(self, name: str) -> dict[int, float]:
        """Finite costs of valid outcomes, by seed."""
        found = {o.seed: o.costs.get(name, math.nan) for o in self.sound}
        return {seed: cost for seed, cost in found.items() if math.isfinite(cost)}

    def looks(self, measure: str) -> dict[int, list[Point]]:
        """Each seed's curve of finite values after step 0, sorted by step."""
        return {o.seed: found for o in self.sound if (found := looks(o, measure))}

    def broken(self, measure: str) -> list[int]:
        """The seeds whose final value or curve holds NaN or infinity."""
        return [
            o.seed
            for o in self.sound
            if not all(
                math.isfinite(value)
                for value in (
                    o.values.get(measure, 0.0),
                    *(value for _, value in o.curves.get(measure, ())),
                )
            )
        ]

    def gaps(self, measure: Measure) -> list[str]:
        """Why seeds have no value that counts, a sentence for each reason."""
        found = self.comparable(measure)
        if found and self.is_shared(measure.name):
            return []
        seeds: dict[tuple[str, str], list[str]] = {}
        for seed in self.seeds:
            if seed not in found:
                seeds.setdefault(self._reason(seed, measure), []).append(str(seed))
        return [
            f"seed {names[0]} {one}" if len(names) == 1 else f"seeds {listed(names)} {several}"
            for (one, several), names in seeds.items()
        ]

    def _reason(self, seed: int, measure: Measure) -> tuple[str, str]:
        """Why a seed has no usable value, in the singular and in the plural."""
        outcome = self.outcomes.get(seed)
        if outcome is None:
            return "has not finished", "have not finished"
        if outcome.failed:
            return f"failed: {outcome.failed}", f"failed: {outcome.failed}"
        if outcome.stale:
            return f"is stale: {outcome.stale}", f"are stale: {outcome.stale}"
        if seed in self.crowded(measure):
            load = f"timed on a busy machine ({in_words(self.times(measure)[seed])})"
            return f"was {load}", f"were {load}"
        return f"has no {measure.label}", f"have no {measure.label}"


def looks(outcome: Outcome, measure: str, *, over_hours: bool = False) -> list[Point]:
    """An outcome's curve of finite values after step 0, sorted by steps or by hours."""
    points = (outcome.hours if over_hours else outcome.curves).get(measure, ())
    return sorted((at, value) for at, value in points if at > 0 and math.isfinite(value))


def without_repeated_curves(cells: Sequence[Condition], measure: Measure) -> list[Condition]:
    """Drop cells whose curves an earlier one has too, since they differ only in a later stage."""
    kept, seen = [], set[tuple[int, tuple[Point, ...]]]()
    for cell in cells:
        curves = {(seed, tuple(curve)) for seed, curve in cell.looks(measure.name).items()}
        if not curves or curves - seen:
            kept.append(cell)
        seen |= curves
    return kept


def left_out(cells: Sequence[Condition], measure: Measure) -> str:
    """A remark in parentheses that names the seeds with non-finite values; empty without any."""
    seeds = {cell.name: cell.broken(measure.name) for cell in cells}
    named = [f"{name}, seed {seed}" for name, found in seeds.items() for seed in found]
    remark = f" (values of the {measure.label} that are not finite are left out: "
    return f"{remark}{'; '.join(named)})" if named else ""


def listed(parts: Sequence[str]) -> str:
    """Join the parts as ``a, b and c``."""
    return " and ".join(filter(None, (", ".join(parts[:-1]), *parts[-1:])))


def same_arm(one: Arm, other: Arm) -> bool:
    """Whether two arms have the same value of every factor, in whatever order."""
    return dict(one) == dict(other)


def cells_of(study: Study, outcomes: Sequence[Outcome]) -> list[Condition]:
    """Group the outcomes by arm, in the study's order; seeds added later count as requested."""
    arms = study.arms
    known = [o for o in outcomes if not _is_foreign(arms, o)]
    costs = iter(timed_alike([o.costs for o in known if o.values]))
    known = [replace(o, costs=next(costs)) if o.values else o for o in known]
    seeds = tuple(sorted({*study.seeds, *(outcome.seed for outcome in known)}))
    return [
        Condition(
            arm=arm,
            seeds=seeds,
            outcomes={o.seed: o for o in known if same_arm(o.arm, arm)},
        )
        for arm in arms
    ]


def references_of(study: Study, outcomes: Sequence[Outcome]) -> list[Condition]:
    """The study's references. All seeds share one run of each, so any one outcome will do."""
    found = []
    for arm in ({REFERENCE: name} for name in study.references):
        own = [one for one in outcomes if same_arm(one.arm, arm)]
        best = min(own, key=lambda one: (bool(one.failed or one.stale), one.seed), default=None)
        each = {seed: replace(best, seed=seed) for seed in study.seeds} if best else {}
        found.append(Condition(arm=arm, seeds=tuple(study.seeds), outcomes=each))
    return found


def standing(cells: Sequence[Condition]) -> str:
    """A sentence that counts the finished, failed, stale and missing runs."""
    asked = sum(len(cell.seeds) for cell in cells)
    sound = sum(len(cell.sound) for cell in cells)
    outcomes = [o for cell in cells for o in cell.outcomes.values()]
    failed = sum(bool(outcome.failed) for outcome in outcomes)
    stale = sum(bool(outcome.stale and not outcome.failed) for outcome in outcomes)
    rows, seeds = counted(len(cells), "rows"), counted(asked / max(len(cells), 1), "seeds")
    if sound == asked:
        whole = f"{'Both rows' if len(cells) == 2 else f'All {rows}'} have finished"
        whole += f", with {seeds} each"
        if len(cells) == 1:
            whole = f"The only row has finished, with {seeds}"
        return f"{whole} ({sound} of {asked} runs)."
    counts = {"failed": failed, "stale": stale, "missing": asked - len(outcomes)}
    rest = listed([f"{count} {word}" for word, count in counts.items() if count])
    return f"Only {sound} of {asked} runs have finished in the study's {rows} ({rest})."


def foreign(study: Study, outcomes: Sequence[Outcome]) -> list[Outcome]:
    """Outcomes of arms that the study does not have, or no longer."""
    arms = (*study.arms, *({REFERENCE: name} for name in study.references))
    return [outcome for outcome in outcomes if _is_foreign(arms, outcome)]


def cell_of(cells: Sequence[Condition], arm: Arm) -> Condition | None:
    """The cell of an arm."""
    return next((cell for cell in cells if same_arm(cell.arm, arm)), None)


def _is_foreign(arms: Sequence[Arm], outcome: Outcome) -> bool:
    return not any(same_arm(outcome.arm, arm) for arm in arms)
