"""Removing a row, a stage or a sweep from a study, with all that cannot stay without it."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from pvvae.config.layers import ABSENT, found_at
from pvvae.errors import ConfigError, prefixed
from pvvae.study.spec.entries import RATE_OF, ClaimEntry, Sets, known, references
from pvvae.study.spec.sections import MergedStudy
from pvvae.study.spec.study import DeclaredStudy, labelled, with_rows

OPTIONAL_INPUTS = ("init", "predictor", "early.vae")
"""Keys that become null if the stage that they name is removed. Any other takes its stage along."""


def without_nulls(merged: MergedStudy, path: Path) -> dict[str, Any]:
    """A study's keys without the rows, stages, measures and costs that are null.

    Raises:
        ConfigError: for a null whose name the study has never had.
    """

    def kept(*keys: Any) -> Any:
        if not isinstance(entries := found_at(merged.data, keys), Mapping):
            return entries
        gone = {str(name) for name, entry in entries.items() if entry is None}
        # A label such as 9 may be a number in one place, and text in the place that removes it.
        numbers = {str(name) for name in entries if not isinstance(name, str)}
        stated = (item for change in merged.changes(*keys) for item in change.sets.items())
        gone |= numbers.intersection(name for name, entry in stated if entry is None)
        for name in gone:
            with prefixed(f"{path}: {'.'.join(map(str, keys))}"):
                known(name, _ever_in(merged, *keys), "entry")
        return {name: entry for name, entry in entries.items() if str(name) not in gone}

    data = dict(merged.data)
    data |= {key: kept(key) for key in ("stages", "measures", "costs", "factors") if key in data}
    if isinstance(factors := data.get("factors"), Mapping):
        data["factors"] = {factor: kept("factors", factor) for factor in factors}
    return data


def _ever_in(merged: MergedStudy, *keys: Any) -> list[str]:
    """The names that any of the study's files has given an entry in one place."""
    items = (item for change in merged.changes(*keys) for item in change.sets.items())
    return list(dict.fromkeys(str(name) for name, entry in items if entry is not None))


def without_removed(study: DeclaredStudy, merged: MergedStudy) -> DeclaredStudy:
    """Leave out what names a row, a stage, a sweep or a measure that the user has removed."""

    def removed(present: Collection[str], *keys: Any) -> list[str]:
        mine = (change for change in merged.changes(*keys) if change.author == "user")
        nulls = {str(name) for one in mine for name, entry in one.sets.items() if entry is None}
        return [name for name in _ever_in(merged, *keys) if name in nulls and name not in present]

    for factor in study.factors:
        if labels := removed(study.factors[factor], "factors", factor):
            study = _without_rows(study, factor, labels)
    if stages := removed(study.stages, "stages"):
        study = _without_stages(study, stages)
    unswept = [
        name
        for name, entry in study.stages.items()
        if entry.sweep is None and removed((), "stages", name).count("sweep")
    ]
    study = without_sweeps(study, unswept) if unswept else study
    return without_measures(study, removed(study.measures, "measures"))


def _without_rows(study: DeclaredStudy, factor: str, labels: Collection[str]) -> DeclaredStudy:
    """Remove values of a factor, and the values that borrow their learning rate."""

    def is_gone(cell: Any) -> bool:
        if not isinstance(cell, str | Mapping):
            return False
        cell = labelled(cell)
        return (cell if isinstance(cell, str) else cell.get(factor)) in labels

    rows = {
        label: changes
        for label, changes in study.factors[factor].items()
        if label not in labels and not any(is_gone(sets.get(RATE_OF)) for sets in changes.values())
    }
    gone = {*labels, *study.factors[factor]} - rows.keys()
    claims = study.claims
    if (first := study.baseline.get(factor)) in gone or first is None:
        # The row that becomes the baseline cannot be compared with itself.
        new = next(iter(rows), None)
        claims = tuple(c for c in claims if c.against or c.arm not in (new, {factor: new}))
    former = replace(study, factors=study.factors | {factor: {label: {} for label in gone}})
    curves = {
        name: tuple(cell for cell in cells if gone.isdisjoint((cell, *cell.split(", "))))
        for name, cells in study.answer.curves.items()
    }
    return replace(
        with_rows(replace(former, claims=claims), factor, rows, renamed={}),
        baseline={f: v for f, v in study.baseline.items() if f != factor or v not in gone},
        cells=tuple(cell for cell in study.cells if cell.get(factor) not in gone),
        paper={n: one for n, one in study.paper.items() if gone.isdisjoint((n, *n.split(", ")))},
        answer=replace(study.answer, curves=curves),
    )


def _without_stages(study: DeclaredStudy, names: Iterable[str]) -> DeclaredStudy:
    """Remove stages, those that need their results, and what is measured in any of them."""
    gone = set(names)

    def needs_gone(sets: Sets) -> bool:
        needed = {key: value for key, value in sets.items() if key not in OPTIONAL_INPUTS}
        return not gone.isdisjoint(references(needed))

    while more := {n for n, entry in study.stages.items() if needs_gone(entry.set)} - gone:
        gone |= more

    def unlinked(sets: Sets) -> Sets:
        lost = (key for key in OPTIONAL_INPUTS if not gone.isdisjoint(references(sets.get(key))))
        return sets | dict.fromkeys(lost)

    def by_stage(changes: Mapping[str, Sets]) -> dict[str, Sets]:
        return {stage: unlinked(sets) for stage, sets in changes.items() if stage not in gone}

    study = replace(
        study,
        stages={
            name: replace(
                entry, set=unlinked(entry.set), after=tuple(n for n in entry.after if n not in gone)
            )
            for name, entry in study.stages.items()
            if name not in gone
        },
        factors={
            factor: {label: by_stage(changes) for label, changes in values.items()}
            for factor, values in study.factors.items()
        },
        sizes={size: by_stage(changes) for size, changes in study.sizes.items()},
        costs={name: cost for name, cost in study.costs.items() if cost.stage not in gone},
        laws={name: law for name, law in study.laws.items() if law.stage not in gone},
        data=None if study.data in gone else study.data,
    )
    return without_measures(study, [n for n, one in study.measures.items() if one.stage in gone])


def without_sweeps(study: DeclaredStudy, stages: Collection[str]) -> DeclaredStudy:
    """Remove the sweeps of these stages, and the rows that only borrowed another row's rate."""
    unswept = {
        name: replace(entry, sweep=None) if name in stages else entry
        for name, entry in study.stages.items()
    }
    study = replace(study, stages=unswept)
    for factor, values in study.factors.items():
        rows: dict[str, dict[str, Sets]] = {}
        for label, changes in values.items():
            rest = {
                stage: {k: v for k, v in sets.items() if k != RATE_OF or stage not in stages}
                for stage, sets in changes.items()
            }
            rows[label] = {stage: sets for stage, sets in rest.items() if sets}
        originals = [rows[label] for label in values if _same(rows[label], values[label])]
        copies = [n for n in values if not _same(rows[n], values[n]) and rows[n] in originals]
        study = replace(study, factors=study.factors | {factor: rows})
        study = _without_rows(study, factor, copies) if copies else study
    return study


def _same(one: Mapping[str, Sets], other: Mapping[str, Sets]) -> bool:
    return one == {stage: sets for stage, sets in other.items() if sets}


def without_measures(study: DeclaredStudy, names: Collection[str]) -> DeclaredStudy:
    """Remove measures, and the claims about them.

    Raises:
        ConfigError: if the study's answer rests on one of them.
    """
    if not names:
        return study
    if drawn := next((n for n in (study.answer.y, study.answer.x) if n in names), None):
        key = "y" if drawn == study.answer.y else "x"
        others = ", ".join(name for name in study.measures if name not in names) or "none"
        raise ConfigError(
            f"answer.{key}: the measure {drawn!r} is gone with what was removed; set answer.{key} "
            f"to one of those that remain: {others}"
        )
    claims: tuple[ClaimEntry, ...] = tuple(c for c in study.claims if c.measure not in names)
    measures = {name: entry for name, entry in study.measures.items() if name not in names}
    return replace(study, measures=measures, claims=claims)


def is_users(merged: MergedStudy, *keys: Any) -> bool:
    """Whether a file of the user's, or the command line, gives a study's key a value."""
    mine = (part for part in merged.parts if part.author == "user")
    return any(found_at(part.sets, keys) not in (None, ABSENT) for part in mine)


def with_users_keys(
    rows: Mapping[str, dict[str, Sets]], study: DeclaredStudy, merged: MergedStudy, factor: str
) -> dict[str, dict[str, Sets]]:
    """The rows that a variable has made, with the keys that the user gives rows of those names."""
    found = dict(rows)
    for label, changes in study.factors.get(factor, {}).items():
        if label in rows and is_users(merged, "factors", factor, label):
            made = rows[label]
            found[label] = made | {name: made.get(name, {}) | own for name, own in changes.items()}
    return found
