"""The finished runs of a joint law, and the length that their validation clips choose."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from pvvae.study.outcomes import Outcome
from pvvae.study.spec.law_study import LOSS, MODEL, STEPS, VALIDATION, VIDEOS, LawDesign, ModelSize
from pvvae.study.statistics.training_law import LawPoint


@dataclass(frozen=True, kw_only=True)
class LawRun:
    """One model on one share of the videos with one seed, at all lengths."""

    size: ModelSize
    lengths: tuple[Outcome, ...]
    """By rising steps."""

    @property
    def chosen(self) -> Outcome:
        """The length with the lowest validation loss."""
        return min(self.lengths, key=lambda outcome: outcome.values[VALIDATION])

    @property
    def videos(self) -> float:
        """Distinct training videos."""
        return self.chosen.data["videos"]

    @property
    def start(self) -> float | None:
        """The held-out loss at step 0."""
        return dict(self.chosen.curves.get(LOSS, ())).get(0.0)

    @property
    def fitted(self) -> tuple[Outcome, ...]:
        """The lengths up to one past the chosen one, which shows where overfitting begins.

        The law is not meant for a network that has long memorised its videos.
        """
        return self.lengths[: self.lengths.index(self.chosen) + 2]

    def point(self, outcome: Outcome) -> LawPoint:
        """One of its lengths as the fit takes it."""
        return LawPoint(
            parameters=self.size.parameters,
            tokens=outcome.data["tokens"],
            videos=outcome.data["videos"],
            seed=outcome.seed,
            loss=outcome.values[LOSS],
            steps=int(outcome.arm[STEPS]),
        )


def law_runs(
    design: LawDesign, outcomes: Sequence[Outcome], *, withheld: bool = False
) -> list[LawRun]:
    """The fitted or the withheld runs that have a valid outcome at every length."""
    arms = [dict(arm) for arm in design.arms if (arm[MODEL] == design.withheld) == withheld]
    found: dict[tuple[str, str, int], list[Outcome]] = {}
    valid = (one for one in outcomes if dict(one.arm) in arms and _is_valid(one))
    for one in sorted(valid, key=lambda one: (arms.index(dict(one.arm)), one.seed)):
        found.setdefault((one.arm[MODEL], one.arm[VIDEOS], one.seed), []).append(one)
    return [
        LawRun(size=design.models[model], lengths=tuple(lengths))
        for (model, _, _), lengths in found.items()
        if tuple(int(one.arm[STEPS]) for one in lengths) == design.lengths_of(model)
    ]


def _is_valid(outcome: Outcome) -> bool:
    losses = (outcome.values.get(name, math.nan) for name in (LOSS, VALIDATION))
    return not (outcome.failed or outcome.stale) and all(0 < loss < math.inf for loss in losses)
