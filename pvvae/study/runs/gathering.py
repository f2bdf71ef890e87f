"""Collecting the results of a cell's runs, and the reasons of cells without results."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.metrics.score_catalog import PLUGIN_PREFIX, plugin_labels
from pvvae.run.data_seen import index_digest, value_at
from pvvae.run.folder import device_hours, is_run, read_metrics, training_seconds
from pvvae.run.scored import TEST, VALIDATION, scored_on
from pvvae.stored.steps import TRAINING_SECONDS
from pvvae.study.answers.pca import implied_pca
from pvvae.study.outcomes import (
    CLIP_FLOPS,
    Outcome,
    Point,
    is_complete,
    is_reference,
    outcome_path,
    read_outcome,
    write_outcome,
)
from pvvae.study.runs.journal import Journal
from pvvae.study.runs.network_facts import row_facts
from pvvae.study.runs.rate_choice import DIVERGED, stored_choice
from pvvae.study.runs.staleness import why_another, why_stale
from pvvae.study.spec.entries import (
    UNTRAINED,
    MeasureEntry,
    ValueReference,
    implied_controls,
)
from pvvae.study.spec.expansion import DIGITS, Task, Trial
from pvvae.study.spec.law_study import ALL_VIDEOS, BRANCH
from pvvae.study.spec.study import Study


def law_data(study: Study, cell: Trial) -> dict[str, float]:
    """The extra data that scaling laws need: the tokens seen, and the number of source videos."""
    if study.answer.kind == "scaling" and study.data is not None and not study.laws:
        # A run counts its videos only if it trains on a subset.
        train = value_at(cell.runs[study.data].plain, "data.train")
        if train and (digest := index_digest(train)):
            return {"videos": _count(train, digest)}
    if not study.laws:
        return {}
    path = cell.runs[BRANCH].folder / "data.json"
    subset = next(cell.runs[law.subset] for law in study.laws.values() if law.subset in cell.runs)
    with expected_form(path):
        return {"tokens": float(read_object(path)["tokens"]), ALL_VIDEOS: _videos(subset.folder)}


def _videos(subset: Path) -> float:
    from pvvae.data.shards.index import SUBSET

    with expected_form(subset / SUBSET):
        facts = read_object(subset / SUBSET)
        return _count(facts["source"], facts["source_digest"])


@cache
def _count(shards: str, _digest: str) -> float:
    """Count the source videos of some shards. ``_digest`` renews the cache when they change."""
    from pvvae.data.shards.index import ShardIndex

    return float(len(set(ShardIndex.open(shards, cut=True).videos().tolist())))


RESULTS = "results.json"
"""An evaluation's results file, as in pvvae/metrics/results.py (which imports numpy)."""

Flops = Callable[[Trial], float | None]
"""A function that gives the total training FLOPs of a finished cell, or None if unknown."""


def is_done(task: Task) -> bool:
    """Whether a run is complete."""
    return is_complete(task.folder, command="command" in task.plain)


def settle(
    study: Study, cell: Trial, journal: Journal, *, flops: Flops | None = None
) -> Outcome | None:
    """Write the cell's outcome as it stands now; None if there is none yet.

    Args and errors are those of ``found_now``.
    """
    outcome = found_now(study, cell, journal, flops=flops)
    if outcome is not None:
        write_outcome(Path(study.folder), outcome)
    return outcome


def found_now(
    study: Study, cell: Trial, journal: Journal, *, flops: Flops | None = None
) -> Outcome | None:
    """The cell's current outcome, without writing it; None if there is none yet.

    ``flops`` is called only if the answer or a stage's budget needs the training FLOPs.

    Raises:
        ConfigError: for a measure that its stage does not give.
    """
    if not all(is_done(task) for task in cell.runs.values()):
        return _unfinished(study, cell, journal)
    other = why_another(cell, study)
    if other:
        return _failed(study, cell, other)
    found = _found(study, cell, journal, flops)
    return _with_known(found, earlier_outcome(Path(study.folder), cell))


def earlier_outcome(folder: Path, cell: Trial) -> Outcome | None:
    """The cell's stored outcome, if it exists and has values."""
    path = outcome_path(folder, cell.arm, cell.seed)
    outcome = read_outcome(path) if path.is_file() else None
    return outcome if outcome is not None and outcome.values else None


def stale_cells(study: Study, cells: Sequence[Trial]) -> dict[str, str]:
    """The unfinished cells whose stored outcome came from other runs, each with the reason."""
    found = {}
    for cell in cells:
        earlier = earlier_outcome(Path(study.folder), cell)
        made = all(is_done(task) for task in cell.runs.values())
        why = "" if earlier is None or made else why_stale(study, cell, earlier)
        if why:
            found[cell.name] = why
    return found


def _unfinished(study: Study, cell: Trial, journal: Journal) -> Outcome | None:
    """Outcome of an unfinished cell: a failure, or its earlier outcome marked stale; else None."""
    failed = _failure(cell, journal)
    if failed:  # a current failure says more than that older values are stale
        return _failed(study, cell, failed)
    earlier = earlier_outcome(Path(study.folder), cell)
    stale = "" if earlier is None else why_stale(study, cell, earlier)
    return replace(earlier, stale=stale) if earlier is not None and stale else None


def _with_known(found: Outcome, earlier: Outcome | None) -> Outcome:
    """Fill in a missing run time, machine and data from an earlier outcome of the same runs.

    The time and machine come from the journal, which a copy of the study may lack.
    """
    if earlier is None or earlier.runs != found.runs or earlier.stale:
        return found
    hours = {name: earlier.costs[name] for name in ("seconds",) if name in earlier.costs}
    found = replace(found, data={**earlier.data, **found.data})  # its clips may be gone
    return replace(found, costs={**hours, **found.costs}, machine=found.machine or earlier.machine)


def _failed(study: Study, cell: Trial, why: str) -> Outcome:
    former = bool(study.former_defaults)
    return Outcome(
        arm=cell.arm, seed=cell.seed, runs=_runs(cell), failed=why, former_defaults=former
    )


def _failure(cell: Trial, journal: Journal) -> str:
    tried = {a for task in cell.tasks if task.sweep for a in task.sweep.addresses}
    for task in cell.tasks:
        why = "" if is_done(task) else journal.failed(task.address)
        if why and not (task.address in tried and why.startswith(DIVERGED)):
            return f"stage {task.stage} failed: {why}"
    return ""


def _found(study: Study, cell: Trial, journal: Journal, flops: Flops | None) -> Outcome:
    if is_reference(cell.arm):
        return _of_reference(study, cell, journal)
    measures = {name: m for name, m in study.measures.items() if not _lacks(m, cell)}
    values = {name: _number(name, m, cell) for name, m in measures.items()}
    costs = {name: _number(name, reading, cell) for name, reading in study.costs.items()}
    seconds = [journal.seconds(task.address) for task in cell.runs.values()]
    if all(seconds):
        costs["seconds"] = sum(seconds)
    trained = [task for task in cell.runs.values() if "optimizer" in task.plain]
    if total := sum(max(training_seconds(task.folder).values()) for task in trained):
        costs[TRAINING_SECONDS] = total
    if (network := row_facts(study, cell)) is not None:
        costs.setdefault("parameters", float(network.parameters))
    evaluated = _evaluation(study, cell)
    costs |= {CLIP_FLOPS: float(evaluated[CLIP_FLOPS])} if CLIP_FLOPS in evaluated else {}
    budgeted = {stage: task for stage, task in cell.runs.items() if study.has_budget(stage)}
    wanted = study.answer.kind == "pareto" or study.answer.x == "flops" or network is not None
    if (wanted or budgeted) and flops is not None and (spent := flops(cell)) is not None:
        costs["flops"] = spent
    scored = {one for measure in measures.values() for one in _scored(measure, cell)}
    return Outcome(
        arm=cell.arm,
        seed=cell.seed,
        values=values | _controls(study, cell),
        data={} if study.data is None else _data(cell.runs[study.data]) | law_data(study, cell),
        costs=costs,
        curves={name: _curve(m, cell) for name, m in measures.items() if m.of is not None},
        hours={
            name: found
            for name, m in study.measures.items()
            if m.of is not None and (found := _over_hours(m, cell))
        },
        shared={
            name: _over_clips(m, cell)
            for name, m in measures.items()
            if cell.runs[m.stage].seed is None
        },
        times=_times(study, cell),
        labels={name: words for name, m in measures.items() if (words := _labels(m, cell))},
        flops={
            name: own
            for name, m in measures.items()
            if m.of is not None and m.stage in budgeted and flops is not None
            if (own := flops(replace(cell, runs={m.stage: budgeted[m.stage]})))
        },
        sweeps={
            stage: choice
            for stage, task in cell.runs.items()
            if task.sweep and (choice := stored_choice(task.sweep))
        },
        addresses={
            stage: task.address[:DIGITS]
            for stage, task in cell.runs.items()
            if not task.folder.name.endswith(task.address[:DIGITS])
        },
        clips={name: n for name, m in measures.items() if (n := _fvd_clips(m, cell))},
        clip_set=_clip_set(evaluated),
        scored=() if study.former_defaults and not study.score_on else tuple(sorted(scored)),
        former_defaults=bool(study.former_defaults),
        runs=_runs(cell),
        latent=network.latent if network else evaluated.get("latent", "") * bool(study.references),
        machine=journal.machine([task.address for task in cell.runs.values()]),
    )


def _of_reference(study: Study, cell: Trial, journal: Journal) -> Outcome:
    """A reference has those of the measures that its one evaluation gives."""
    evaluated, task = _evaluation(study, cell), cell.runs[str(study.reconstructing)]
    measures = {
        name: m
        for name, m in study.measures.items()
        if m.stage == task.stage and m.of is None and _at(evaluated, m.value) is not None
    }
    costs = {"parameters": _at(evaluated, "parameters"), CLIP_FLOPS: evaluated.get(CLIP_FLOPS)}
    return Outcome(
        arm=cell.arm,
        seed=cell.seed,
        values={name: _number(name, m, cell) for name, m in measures.items()},
        costs={name: float(cost) for name, cost in costs.items() if cost is not None},
        shared=dict.fromkeys(measures),  # the rows have the same clips, so no interval over those
        clip_set=_clip_set(evaluated),
        former_defaults=bool(study.former_defaults),
        runs=_runs(cell),
        latent=evaluated.get("latent", ""),
        machine=journal.machine([task.address]),
    )


def _evaluation(study: Study, cell: Trial) -> dict[str, Any]:
    """The results of the stage that scores a cell's reconstructions; empty without one."""
    stage = study.reconstructing
    return _results(cell.runs[stage].folder / RESULTS) if stage else {}


def _clip_set(results: Mapping[str, Any]) -> str:
    keys = ("size", "clips.num", "clips.sha256")
    size, num, digest = (value_at(results, f"protocol.{key}") for key in keys)
    return f"{num:,} clips of {size}; {digest[:16]}" if size and num and digest else ""


def _scored(measure: MeasureEntry, cell: Trial) -> set[str]:
    run = cell.runs[measure.stage].folder
    return scored_on(run) if measure.of != "train" and is_run(run) else set()


def _fvd_clips(measure: MeasureEntry, cell: Trial) -> int | None:
    """The number of clips that a measure compares, if it is an FVD."""
    from pvvae.metrics.results import fvd_clips, is_fvd  # imports numpy

    task = cell.runs[measure.stage]
    if not is_fvd(measure.value):
        return None
    if measure.of is None:
        return fvd_clips(_results(task.folder / RESULTS))
    fewer = _curve(ValueReference(stage=measure.stage, value="samples", of=measure.of), cell)
    return int(fewer[-1][1]) if fewer else value_at(task.plain, "early.num")


def _labels(measure: MeasureEntry, cell: Trial) -> dict[str, str]:
    """The label, unit and direction that a run stored for a metric plugin's score or control."""
    _, prefix, key = measure.value.partition(PLUGIN_PREFIX)
    run = cell.runs[measure.stage].folder
    stored = plugin_labels(run, validation=measure.of == "held_out") if prefix else {}
    return {name: text for name, text in stored.get(prefix + key, {}).items() if name != "source"}


def _controls(study: Study, cell: Trial) -> dict[str, float]:
    """The implied controls that the cell's runs measured."""
    found = {}
    for name, control in (implied_controls(study.measures) | implied_pca(study)).items():
        if control.of is None:
            if not _lacks(control, cell):
                found[name] = _number(name, control, cell)
        elif 0 in (curve := dict(_curve(control, cell))):
            found[name] = curve[0]
    for name, measure in study.measures.items():
        if measure.value.startswith("pca_"):
            continue  # the PCA is not trained, and an earlier stage scores it on other clips
        first = _first_training(cell, measure.stage)
        if measure.of is not None and measure.untrained is None and first != measure.stage:
            start = dict(_curve(replace(measure, stage=first), cell)).get(0)
            found |= {} if start is None else {name + UNTRAINED: start}
    return found


def _first_training(cell: Trial, stage: str) -> str:
    """The stage at whose step 0 the network of ``stage`` was still untrained."""
    init = cell.runs[stage].sets.get("init")
    earlier = (name for name, task in cell.runs.items() if str(task.folder) == init)
    return next((_first_training(cell, name) for name in earlier), stage)


def _runs(cell: Trial) -> dict[str, str]:
    return {stage: str(task.folder) for stage, task in cell.runs.items()}


def _number(name: str, reading: ValueReference, cell: Trial) -> float:
    folder = cell.runs[reading.stage].folder
    if reading.of is not None:
        points = _curve(reading, cell)
        if not points:
            kinds = {line["kind"]: list(line) for line in read_metrics(folder)}
            raise ConfigError(
                f"{name}: {folder}/metrics.jsonl has no {reading.value!r} in lines of kind "
                f"{reading.of!r}; it has {_listed(kinds)}"
            )
        return points[-1][1]
    path = folder / RESULTS
    if not path.is_file():
        raise ConfigError(
            f"{name}: stage {reading.stage!r} writes no {RESULTS}; `of: held_out` reads its "
            "metrics.jsonl"
        )
    plain = _results(path)
    found = _at(plain, reading.value)
    if note := found is None and plain["metrics"].get(reading.value, {}).get("note"):
        raise ConfigError(f"{name}: {path} has no value of {reading.value!r}: {note}")
    if not isinstance(found, int | float):
        raise ConfigError(
            f"{name}: {path} gives no {reading.value!r}; it has {', '.join(plain['metrics'])}"
        )
    return float(found)


def _over_clips(measure: MeasureEntry, cell: Trial) -> Point | None:
    """A metric's confidence interval over clips, if its stage stored one."""
    path = cell.runs[measure.stage].folder / RESULTS
    if measure.of is not None or "." in measure.value or not path.is_file():
        return None
    ends = _results(path)["metrics"].get(measure.value, {}).get("interval")
    with expected_form(path):
        return None if ends is None else (float(ends[0]), float(ends[1]))


def _times(study: Study, cell: Trial) -> dict[str, dict[str, float]]:
    """The ``times`` section of the results of each stage from which a time or a speed is read."""
    readings = (*study.measures.values(), *study.costs.values())
    found = {}
    for stage in dict.fromkeys(reading.stage for reading in readings if reading.clock):
        path = cell.runs[stage].folder / RESULTS
        times = _results(path).get("times", {}) if path.is_file() else {}
        with expected_form(path):
            found[stage] = {n: float(v) for n, v in times.items() if isinstance(v, int | float)}
    return {stage: times for stage, times in found.items() if times}


def _lacks(measure: MeasureEntry, cell: Trial) -> bool:
    """Whether an optional measure is not among its stage's results."""
    if measure.of is not None:
        return measure.optional and not _curve(measure, cell)
    path = cell.runs[measure.stage].folder / RESULTS
    if not measure.optional or not path.is_file():
        return False
    return _at(_results(path), measure.value) is None


def _results(path: Path) -> dict[str, Any]:
    """A stage's results, whose metrics are a mapping of mappings."""
    plain = formats.check(read_object(path), path)
    metrics = plain.get("metrics")
    if not isinstance(metrics, dict) or not all(isinstance(m, dict) for m in metrics.values()):
        raise ConfigError(f"{path}: damaged: metrics must be a mapping of values")
    return plain


def _at(plain: Mapping[str, Any], value: str) -> Any:
    """Look up a value in a stage's results, by metric name or by dotted path."""
    if "." not in value:
        return plain["metrics"].get(value, {}).get("value")
    found: Any = plain
    for part in value.split("."):
        if isinstance(found, list):
            found = {str(place): item for place, item in enumerate(found)}
        found = found.get(part) if isinstance(found, Mapping) else None
    return found


def _curve(reading: ValueReference, cell: Trial) -> tuple[Point, ...]:
    """A logged value by step; that of the test videos, unless the measure names another."""
    task = cell.runs[reading.stage]
    lines = read_metrics(task.folder, reading.of)
    # With the key `validation`, a study names the values of both sides as they are logged.
    first = "" if task.plain.get("validation") else TEST
    names = [
        name
        for value in filter(None, (reading.value, reading.fallback))
        for name in (first + value, value, value.removeprefix(TEST).removeprefix(VALIDATION))
    ]
    name = next((one for one in names if any(one in line for line in lines)), reading.value)
    return tuple(
        (float(line["step"]), float(line[name]))
        for line in lines
        if isinstance(line.get(name), int | float)
    )


def _over_hours(reading: ValueReference, cell: Trial) -> tuple[Point, ...]:
    """The curve over the hours of all processes; empty unless the log times every point."""
    hours = device_hours(cell.runs[reading.stage].folder)
    points = _curve(reading, cell)
    if any(step not in hours for step, _ in points):
        return ()
    return tuple((hours[int(step)], value) for step, value in points)


def _listed(kinds: Mapping[str, list[str]]) -> str:
    return "; ".join(f"{kind}: {', '.join(keys[2:])}" for kind, keys in kinds.items()) or "nothing"


def _data(task: Task) -> dict[str, float]:
    """A run's amount of training: its steps, and the sample and epoch counts in ``data.json``."""
    found = {"steps": float(task.plain["steps"])} if "steps" in task.plain else {}
    path = task.folder / "data.json"
    said = read_object(path) if path.is_file() else {}
    named = ("unique_samples", "epochs", "steps", "videos", "at_limit")
    with expected_form(path):
        return found | {name: float(said[name]) for name in named if name in said}


def stored_cells(study: Study, cells: Sequence[Trial]) -> set[str]:
    """The names of the cells whose outcome is current, and whose runs were deleted or never copied.

    Only the runs that no other cell uses count as a cell's own, since another cell may have trained
    the shared ones again. If one of its own runs is still in the study's folder, the missing ones
    are made again.
    """
    folder = Path(study.folder)
    uses = Counter(task.address for cell in cells for task in cell.runs.values())

    def is_gone(cell: Trial) -> bool:
        own = (task.folder for task in cell.runs.values() if uses[task.address] == 1)
        is_here = any(run.exists() for run in own if folder in run.parents)
        return not is_here and not all(map(is_done, cell.runs.values()))

    return {cell.name for cell in cells if is_gone(cell) and _has_outcome(study, cell)}


def _has_outcome(study: Study, cell: Trial) -> bool:
    """Whether a cell's outcome comes from the present configs, and has all required measures."""
    outcome = earlier_outcome(Path(study.folder), cell)
    if outcome is None or outcome.stale or why_stale(study, cell, outcome):
        return False
    required = {name for name, measure in study.measures.items() if not measure.optional}
    required = set() if is_reference(cell.arm) else required
    return required <= outcome.values.keys() and cell.runs.keys() <= outcome.runs.keys()
