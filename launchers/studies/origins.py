"""Merging a stage's ``set``, its ``sizes`` and a row's keys, each with its origin.

This also tells whether the user's values reach any of the study's runs.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from launchers.studies.resolver import config_path, is_relative
from pvvae.config import apply_values, layers, read_yaml
from pvvae.config.layers import (
    ABSENT,
    Change,
    Settings,
    found_at,
    is_placeholder,
    overlap,
    users_values,
)
from pvvae.config.overrides import dotted, write_override
from pvvae.errors import ConfigError
from pvvae.stored.begun import HAS_BLOCK_DEFAULTS
from pvvae.study.outcomes import Arm, arm_name
from pvvae.study.spec.entries import BASELINE, FLOPS, RATE_OF, Sets
from pvvae.study.spec.sections import MergedStudy
from pvvae.study.spec.study import Study
from pvvae.study.spec.variations import RATE
from stages import program


def design_of(
    study: Study, merged: MergedStudy, stage: str, sizes: Sequence[str] = ()
) -> list[Change]:
    """The changes that a stage's ``set`` and these entries of ``sizes`` make to it."""
    sections = {("stages", stage, "set"): study.stages[stage].set}
    sections |= {("sizes", one, stage): study.sizes.get(one, {}).get(stage, {}) for one in sizes}
    last = {key: keys for keys, sets in sections.items() for key in sets}
    changes: list[Change] = []
    for keys, sets in sections.items():
        places, typed = merged.changes(*keys), [one for one in changes if one.layer == "key"]
        for key, value in sets.items():
            is_replaced = not HAS_BLOCK_DEFAULTS.get() and last[key] != keys
            for change in _attributed(key, value, places):
                changes += [] if is_replaced and change.author == "us" else [change]
                if change.author == "user" and change.layer != "key":  # a file yields to a key
                    changes += [one for one in typed if any(overlap(key, k) for k in one.sets)]
    return changes


def _attributed(key: str, value: Any, places: Sequence[Change]) -> list[Change]:
    """Split a stage's override by the places that give its values."""

    def part(path: str, value: Any) -> Change:
        stated = ((one, dotted(one.sets).get(path, ABSENT)) for one in reversed(places))
        given = (one for one, own in stated if own == value or is_placeholder(own))
        place = next(given, Change("design", "the study", {}))
        return replace(place, sets={path: value}, after="design")

    parts = [part(*item) for item in dotted({key: value}).items()]
    if len({(one.origin, one.author) for one in parts}) == 1:
        return [replace(parts[0], sets={key: value})]
    # A block with a name replaces another as a whole, which its parts would not.
    return [replace(parts[0], sets={key: value}), *parts] if "name" in value else parts


@dataclass(frozen=True)
class StatedSets:
    """What each cell sets in a stage, before relative values and budgets are worked out."""

    study: Study
    merged: MergedStudy
    designs: Callable[[Arm, str], Settings | None] = lambda arm, stage: None
    """The settings of a cell's stage before its factors, unless these are just its ``set``."""
    filled: Callable[[Arm, str, Sets], Sets] = lambda arm, stage, sets: sets
    """The overrides of a cell's stage, once the study's variables have been filled in."""
    rates: dict[tuple[str, ...], tuple[Change, str]] = field(default_factory=dict)
    """By stage and cell, the rate of an optimizer that replaces another, and a line about it."""

    @classmethod
    def without_variables(cls, study: Study, merged: MergedStudy) -> StatedSets:
        """Those of a study whose stages have only the keys that it states."""
        designs = {
            name: layers.merged({"stage": name}, design_of(study, merged, name))
            for name in study.stages
        }
        stages = {n: replace(one, set=dict(designs[n].sets)) for n, one in study.stages.items()}
        return cls(replace(study, stages=stages), merged, lambda arm, stage: designs[stage])

    def of(self, study: Study) -> StatedSets:
        """Those of the same study after its laws or sweeps have added cells and stages."""
        return StatedSets(study, self.merged, rates=self.rates)

    def __call__(self, arm: Arm, stage: str) -> Sets:
        """The overrides of one cell in one stage."""
        sets = self.filled(arm, stage, dict(self._settings(arm, stage).sets))
        if (key := (stage, *arm.values())) not in self.rates:
            self.rates[key] = self._own_rate(arm, stage, sets)
        return dict(Settings({}, sets).then(self.rates[key][0]).sets)

    def changes(self, arm: Arm, stage: str) -> list[Change]:
        """The places from which a cell's stage takes its overrides."""
        rate = self.rates.get((stage, *arm.values()), ())[:1]
        arm = {factor: label for factor, label in arm.items() if factor in self.study.factors}
        return [*self._settings(arm, stage).changes, *(one for one in rate if one.sets)]

    def _before_factors(self, arm: Arm, stage: str) -> Settings:
        return self.designs(arm, stage) or Settings(
            {"stage": stage},
            self.study.stages[stage].set,
            tuple(design_of(self.study, self.merged, stage)),
        )

    def _settings(self, arm: Arm, stage: str) -> Settings:
        """A cell's stage under its factors, which always keep the values that they compare."""
        now = self._before_factors(arm, stage)
        applied = {key for one in now.changes if one.layer == "factor" for key in one.sets}
        how: layers.Conflict = "win" if HAS_BLOCK_DEFAULTS.get() else "replace"
        changes = []
        for factor, label in arm.items():
            row = self.study.factors[factor][label].get(stage, {})
            sets = {key: value for key, value in row.items() if key not in applied}
            changes.append(Change("factor", f"{factor} is {label}", sets, on_conflict=how))
        return layers.merged(now, changes)

    def _own_rate(self, arm: Arm, stage: str, sets: Sets) -> tuple[Change, str]:
        """The rate of a cell whose stage or row names another optimizer, and a line about it."""
        entry, none = self.study.stages.get(stage), (Change("derived", "", {}), "")
        if not entry or not entry.config or sets.get(RATE_OF) or is_relative(sets.get(RATE)):
            return none
        path, fixed = (
            config_path(entry, sets),
            {k: v for k, v in sets.items() if not is_relative(v)},
        )
        try:
            plain = apply_values(read_yaml(path), fixed)
        except ConfigError:  # resolving the cell reports it, and names the cell
            return none
        if not isinstance(found_at(plain, "optimizer.name"), str):
            return none
        if entry.sweep and entry.sweep.rates:
            return none
        plain["plugins"] = [*(plain.get("plugins") or ()), *self.study.plugins]
        places = (
            replace(one, author="user") if one.layer == "factor" else one
            for one in self.changes(arm, stage)
        )
        return program.own_rate(plain, path, [*program.changes_in(path), *places])

    def overrulings(self) -> Iterator[Change]:
        """The changes that overrule values of ours, by the study's overrides that restore those."""
        yield from self.merged.overrulings()
        for stage in (name for name, entry in self.study.stages.items() if entry.config):
            for arm in self.study.arms:
                for change in layers.overrulings(self._before_factors(arm, stage).changes):
                    ours = {f"{stage}.{key}": value for key, value in change.overrules.items()}
                    yield replace(change, overrules=ours)
                rate, _ = self.rates.get((stage, *arm.values()), (None, ""))
                if rate and rate.overrules:
                    yield replace(
                        rate, overrules=self._where_named(arm, stage, dict(rate.overrules))
                    )

    def _where_named(self, arm: Arm, stage: str, sets: Sets) -> dict[str, Any]:
        """The study's overrides that put ``sets`` beside the name of a cell's optimizer."""
        for factor, label in reversed(list(arm.items())):
            if "optimizer.name" in dotted(self.study.factors[factor][label].get(stage, {})):
                return {f"factors.{factor}": {label: {stage: sets}}}
        return {f"stages.{stage}.set.{key}": value for key, value in sets.items()}

    def notes(self) -> Iterator[str]:
        """Yield a line for each of the user's values that only some of its runs can take.

        Raises:
            ConfigError: for one that none can take. A size's file serves many studies, and so
                only gets a line.
        """
        reached, missed = set(), defaultdict(list)
        for stage in (name for name, entry in self.study.stages.items() if entry.config):
            for arm in self.study.arms:
                for given, path, value, why in self._fates(arm, stage):
                    key = given.layer, given.source, write_override(path, value)
                    if why:
                        missed[key].append(why)
                    else:
                        reached.add(key)
        for key, reasons in missed.items():
            (layer, source, word), why = key, "; ".join(dict.fromkeys(reasons))
            if key in reached or layer in ("size", "config"):
                yield f"{word} does not hold in every run, since {why}"
            else:
                raise ConfigError(
                    f"{source}: no run would have {word}, since {why}; leave it out, or change that"
                )
        yield from dict.fromkeys(note for _, note in self.rates.values() if note)

    def _fates(self, arm: Arm, stage: str) -> Iterator[tuple[Change, str, Any, str]]:
        """Each of the user's values for a cell's stage, and why it does not hold there, if so."""
        design, sets = self._before_factors(arm, stage), self(arm, stage)
        if not any(change.author == "user" for change in design.changes):
            return
        before = design.plain
        final, entry = apply_values(before, sets), self.study.stages[stage]
        budget = final.get(FLOPS, entry.flops)
        has_budget = budget and not (budget == BASELINE and arm == self.study.arm({}))
        for path, given in users_values(design.changes, before).items():
            value, now, why = found_at(before, path), found_at(final, path), ""
            if now != value and not (is_placeholder(value) or is_relative(now)):
                why = f"the row {arm_name(arm)!r} sets its own in {stage}"
            elif path == "steps" and has_budget:
                why = f"the steps of {stage} follow from its {FLOPS}"
            elif path == RATE and entry.sweep and entry.sweep.rates:
                why = f"stages.{stage}.sweep.rates lists the rates to choose from"
            # Whoever writes a study's rows knows that they replace the values of its stages.
            is_designed = given.layer != "key" and self._has_own_rows
            yield given, path, value, "" if is_designed else why

    @property
    def _has_own_rows(self) -> bool:
        return any(one.author == "user" for one in self.merged.changes("factors"))
