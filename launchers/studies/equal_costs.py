"""Budgets that give the networks of a comparison equal FLOPs, steps, parameters or time."""

import bisect
import math
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from launchers.studies.axes import PARAMETERS, SAME_CLIPS, axis_of
from launchers.studies.networks import FACTOR
from launchers.studies.resolver import SECONDS, CellSets, Resolver
from pvvae.errors import ConfigError
from pvvae.run.folder import training_seconds
from pvvae.study.outcomes import Arm
from pvvae.study.runs.gathering import is_done
from pvvae.study.runs.kept_rows import CODE
from pvvae.study.runs.network_facts import facts_of
from pvvae.study.spec.entries import (
    FLOPS,
    VIDEOS,
    Answer,
    MeasureEntry,
    Sets,
    StageEntry,
    references,
    referred,
)
from pvvae.study.spec.expansion import Task, expand
from pvvae.study.spec.study import Study
from pvvae.study.spec.variations import SEED, at_length, near_width, width_of

# --- Equal parameters

WIDEST, PER_DOUBLING = 64, 32
"""A network is made at most so many times wider or narrower, in so many steps to each doubling."""


def near_parameters(network: Mapping[str, Any], parameters: int) -> dict[str, Any]:
    """The keys that bring a network nearest to this many parameters; none if it has no width."""
    own = facts_of(network)
    if own is None or own.parameters == parameters or (width := width_of(network)) is None:
        return {}
    ends = round(PER_DOUBLING * math.log2(WIDEST))
    widths = (width * 2 ** (step / PER_DOUBLING) for step in range(-ends, ends + 1))
    options = list({repr(keys := near_width(network, one)): keys for one in widths}.values())

    def count(keys: Mapping[str, Any]) -> float:
        if (facts := facts_of({**network, **keys})) is not None:
            return facts.parameters
        return 0 if (width_of({**network, **keys}) or 0) < width else math.inf

    above = bisect.bisect_left(options, float(parameters), key=count)
    nearest = [{}, *options[max(above - 1, 0) : above + 1]]
    return min(nearest, key=lambda keys: abs(math.log(max(count(keys), 1) / parameters)))


# --- Equal time

TIMING = "_timing"
"""The ending of the stages that measure the time of a step."""
WARM_UP, LOG_EVERY = 10, 10
"""The steps that are not timed, since they compile kernels and fill caches. Ours."""
FEWEST_STEPS, MOST_STEPS, SHARE = 40, 200, 0.02
"""A measurement takes this share of the stage's steps, within these limits. Ours."""


def with_timing_stages(study: Study) -> Study:
    """The study with a short copy of each stage that has a budget. No cell reads those copies."""
    added = {
        name + TIMING: StageEntry(config=entry.config, after=entry.after, alone=True)
        for name, entry in study.stages.items()
        if study.has_budget(name)
    }
    if taken := sorted(added.keys() & study.stages.keys()):
        raise ConfigError(f"stages.{taken[0]}: equal=time needs this name; rename the stage")
    factors = {  # a row's keys name its runs
        factor: {
            label: changes
            | {n + TIMING: sets for n, sets in changes.items() if n + TIMING in added}
            for label, changes in values.items()
        }
        for factor, values in study.factors.items()
    }
    return replace(study, stages=study.stages | added, factors=factors)


# --- The budgets


class EqualCosts(CellSets):
    """Reads the budget ``baseline`` as the first network's cost, and scales rows to their size."""

    def __init__(
        self, study: Study, resolver: Resolver, stated: Callable[[Arm, str], Sets], *, equal: str
    ) -> None:
        super().__init__(study, resolver, self._of_config)
        self._equal, self._rows = equal, stated
        self.measuring: dict[str, Task] = {}
        """The runs that must finish before the steps are known, after those that they build on."""

    def reached(self) -> list[tuple[Arm, int, int | None]]:
        """Each row that asks for parameters, with their number and that of its network."""
        stage = str(self._study.data)
        return [
            (arm, wanted, self._parameters(stage, self._unbudgeted(arm, stage)[0]))
            for arm in (self._study.arms if self._study.data else ())
            if (wanted := self._rows(arm, stage).get(PARAMETERS))
        ]

    def _parameters(self, stage: str, sets: Sets) -> int | None:
        network = self._resolver.whole(stage, sets).get("backbone")
        return facts.parameters if network and (facts := facts_of(network)) else None

    def _of_config(self, arm: Arm, stage: str) -> Sets:
        """A row's keys for a stage's config."""
        sets = self._rows(arm, stage)
        if self._study.stages[stage].command is not None:
            return sets
        if self._equal == "time" and sets.get("data.train") == SAME_CLIPS:
            # The whole config of the VAE needs its steps, which this stage must first help to time.
            sets = sets | {"data.train": self._rows(arm, "vae").get("data.train", SAME_CLIPS)}
        return {key: value for key, value in sets.items() if key != PARAMETERS}

    def _unbudgeted(self, arm: Arm, stage: str) -> tuple[Sets, Any]:
        sets, budget = super()._unbudgeted(arm, stage)
        if PARAMETERS in arm and (wanted := self._rows(arm, stage).get(PARAMETERS)):
            sets = self._scaled(stage, sets, wanted)
        return sets, budget

    def _scaled(self, stage: str, sets: Sets, parameters: int) -> Sets:
        if CODE in sets:  # a kept row has the network that it was trained with
            return sets
        keys = near_parameters(self._resolver.whole(stage, sets)["backbone"], parameters)
        scaled = {f"backbone.{key}": value for key, value in keys.items()}
        return {key: value for key, value in sets.items() if key not in scaled} | scaled

    def _like_baseline(self, arm: Arm, stage: str, sets: Sets) -> tuple[Sets, int]:
        axis = axis_of(self._study)
        baseline = {**arm, FACTOR: self._study.baseline[FACTOR]} if axis else self._study.arm({})
        first = self(baseline, stage)
        if self._equal == FLOPS:
            budget = self.flops(baseline, stage)
            if axis == PARAMETERS:  # else the steps would jump with the rounding of the widths
                own, target = (self._parameters(stage, one) for one in (sets, first))
                budget *= own / target if own and target else 1
            return sets, self._steps_within(budget, arm, stage, sets)
        theirs = self._resolver.whole(stage, first)
        if self._equal == "time":
            base, took = (self._step_seconds(one, stage) for one in (baseline, arm))
            ratio = 1.0 if base is None or took is None else base / took
            return sets, max(1, round(theirs["steps"] * ratio))
        plain = self._resolver.whole(stage, sets)
        # A size gives some networks larger batches, and they would then see more clips.
        if "data" in plain and plain["data"]["buckets"] != theirs["data"]["buckets"]:
            sets = sets | {"data.buckets": theirs["data"]["buckets"]}
        if self._equal == PARAMETERS and (target := self._parameters(stage, first)):
            sets = self._scaled(stage, sets, target)
        return sets, theirs["steps"]

    def _step_seconds(self, arm: Arm, stage: str) -> float | None:
        """The stored time of one step; None if its run has yet to finish."""
        timed = stage + TIMING
        alone = replace(
            self._study,
            cells=(dict(arm),),
            measures={timed: MeasureEntry(stage=timed, of="train", value="step", label=timed)},
            costs={},
            claims=(),
            paper={},
            data=None,
            answer=Answer(kind="table"),
        )
        resolver = self._resolver
        runs = expand(
            alone,
            [SEED],
            resolver.resolve,
            sets_of=self._briefly,
            code_of=resolver.code,
            modules_of=resolver.modules,
        )
        task = runs.cells[0].runs[timed]
        if (name := SECONDS + task.address[:16]) not in self.counts:
            seconds = training_seconds(task.folder) if is_done(task) else {}
            if WARM_UP not in seconds:
                self.measuring |= runs.tasks
                return None
            last = max(seconds)
            self.counts[name] = (seconds[last] - seconds[WARM_UP]) / (last - WARM_UP)
        return self.counts[name]

    def _briefly(self, arm: Arm, stage: str) -> Sets:
        """The overrides of a stage that measures time, or of one that such a stage builds on."""
        if axis_of(self._study) == VIDEOS:  # one measurement serves all subsets
            arm = {factor: label for factor, label in arm.items() if factor != VIDEOS}
        if (name := stage.removesuffix(TIMING)) == stage:
            return self(arm, stage)
        sets = self._unbudgeted(arm, name)[0]
        plain = self._resolver.whole(name, sets)
        steps = min(max(FEWEST_STEPS, round(SHARE * plain["steps"])), MOST_STEPS)
        changes = at_length(plain, steps) | {
            "loop.log_every": LOG_EVERY,
            "loop.evaluate_every": LOG_EVERY * MOST_STEPS,
            "loop.checkpoint_every": LOG_EVERY * MOST_STEPS,
            "loop.on_collapse": "ignore",
        }
        stages = self._study.stages
        copies = {n: f"${n}{TIMING * (n + TIMING in stages)}" for n in references(sets)}
        rest = {key: value for key, value in sets.items() if key not in changes}
        return dict(referred(rest, copies)) | changes
