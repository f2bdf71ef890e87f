"""Expanding a study into its runs; runs with equal configs are shared.

A run's address is a digest of its stage's resolved config, its seed, the user's code that it uses,
and the addresses of the runs that it builds on. It leaves out what changes no result: where runs
are stored, and options that only affect how a result is computed, unless a factor sets them.
"""

import functools
import hashlib
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import interface_of
from pvvae.run.folder import is_run
from pvvae.run.inputs import MODULES, changed_inputs, recorded_modules
from pvvae.run.interface import CLIP_SEED, DRAWING
from pvvae.run.resume import FREE_KEYS, FREE_WITHIN, bound
from pvvae.run.scored import SCORE_ON
from pvvae.stored.hashes import without_later_keys
from pvvae.study.outcomes import (
    REFERENCE,
    Arm,
    arm_name,
    is_any_complete,
    plain_name,
    read_outcomes,
)
from pvvae.study.spec import variations
from pvvae.study.spec.entries import CONFIG, Sets, references, referred
from pvvae.study.spec.study import Study, check_size
from pvvae.study.spec.variations import Sweep

RUNS = "runs"
"""The subfolder of a study that holds its runs."""
SWEEPS = "sweeps"
"""Folder in a study's folder: the learning rates that were chosen."""
DIGITS = 8
"""Hex digits kept of a run's address (config hash). Ours: 1,000 runs collide with chance 1e-4."""
LONGEST = 48
"""Characters of a label in a folder's name. Ours: a line of `pvvae status` stays readable."""

Resolve = Callable[[str, Sets], Mapping[str, Any]]
"""A function from a stage and its overrides to its full config; ``$NAME`` stays unresolved."""
SetsOf = Callable[[Arm, str], Sets]
"""A function that gives a cell's config overrides for a stage."""
CodeOf = Callable[[str, Sets], Sequence[str]]
"""A function from a stage and its overrides to the digests of some code that its run uses."""
FindRun = Callable[[Mapping[str, Any]], Path | None]
"""The folder of a finished run of a config, with its seed and inputs, that was made elsewhere."""
ASSUMED = "assumed"
"""In a resolved config, lists the denoiser's keys that depend on latents yet to be extracted."""


def without_assumed(plain: Mapping[str, Any]) -> dict[str, Any]:
    """Remove the ``ASSUMED`` keys from a resolved config, so that the stage derives them itself."""
    rest = {key: value for key, value in plain.items() if key != ASSUMED}
    if ASSUMED in plain:
        rest["denoiser"] = {k: v for k, v in plain["denoiser"].items() if k not in plain[ASSUMED]}
    return rest


@dataclass(frozen=True, kw_only=True)
class Task:
    """One planned run of a stage, identified by its address: a hash of config, seed and inputs."""

    stage: str
    """Name of the stage in the study."""
    address: str
    seed: int | None
    """None if all seeds share it."""
    folder: Path
    sets: Sets
    """Keys that are set on top of the stage's YAML; references have become run folders."""
    plain: Mapping[str, Any]
    """The resolved config, with references, and without run folder and seed."""
    needs: Mapping[str, str]
    """Stage to address of the runs that it builds on."""
    sweep: Sweep | None = None
    """The sweep that chooses its learning rate, overriding that of ``sets`` and ``plain``."""
    rate_times: float = 1.0
    """The multiple of that learning rate which it takes."""
    before: tuple[Task, ...] = field(default=(), compare=False, repr=False)
    """Until the rate is chosen: the runs of the sweep, after those that they build on."""

    @property
    def waits_for(self) -> tuple[str, ...]:
        """Addresses of the runs that must be over before it begins."""
        swept = self.sweep.addresses if self.sweep and self.before else ()
        return (*self.needs.values(), *swept)

    @property
    def name(self) -> str:
        """Name in messages: stage and label."""
        return f"{self.stage}/{self.folder.name}"


@dataclass(frozen=True, kw_only=True)
class Trial:
    """One experimental condition with one seed, and the runs that it needs."""

    arm: Arm
    seed: int
    runs: Mapping[str, Task]
    """By stage, the runs that are measured, each after the runs that it builds on."""

    @property
    def name(self) -> str:
        """Arm and seed in words, as messages and pages show them."""
        return f"{arm_name(self.arm)}, seed {self.seed}"

    @property
    def tasks(self) -> Iterator[Task]:
        """Its runs, each after those of a sweep that has yet to choose its rate."""
        return (one for task in self.runs.values() for one in (*task.before, task))


@dataclass(frozen=True, kw_only=True)
class Expansion:
    """The plan of a study: every cell with every seed, and their runs."""

    cells: tuple[Trial, ...]
    """Ordered by seed, so that all cells get one seed first; a benchmark is ordered by arm."""
    others: tuple[Task, ...] = ()
    """Runs that belong to no cell, each after those that it builds on."""

    @functools.cached_property
    def tasks(self) -> dict[str, Task]:
        """All runs by address: the first cell's first, so that cells are finished one by one."""
        tasks = (*self.others, *(task for cell in self.cells for task in cell.tasks))
        return {task.address: task for task in tasks}

    @functools.cached_property
    def extending(self) -> dict[str, Sweep]:
        """The sweeps that may need further runs, by the address of each run of their grids."""
        sweeps = (task.sweep for task in self.tasks.values() if task.sweep and task.sweep.extends)
        return {address: sweep for sweep in sweeps for address in sweep.addresses}


def expand(
    study: Study,
    seeds: Sequence[int],
    resolve: Resolve,
    *,
    sets_of: SetsOf | None = None,
    find_run: FindRun = lambda plain: None,
    code_of: CodeOf = lambda stage, sets: (),
    modules_of: CodeOf = lambda stage, sets: (),
) -> Expansion:
    """All cells with all seeds, and their runs; ``sets_of`` replaces ``study.sets``.

    ``code_of`` gives the digests of plugins, and ``modules_of`` those of other source files.

    Raises:
        ConfigError: for a config that its stage refuses, or stages that wait for one another.
    """
    check_size(study, len(seeds))
    expander = _Expander(study, resolve, sets_of or study.sets, find_run, code_of, modules_of)
    cells = expander.cells(seeds, same_clips=False)
    if _needs_same_clips(study, cells):
        same = expander.cells(seeds, same_clips=True)
        cells = cells if _has_begun(study, _digits(cells) - _digits(same)) else same
    _check_different(cells[: len(study.arms)])
    names = study.references if study.reconstructing else ()
    given = [expander.reference(name, seed) for seed in seeds for name in names]
    if study.answer.kind == "benchmark":
        arms = study.arms
        cells = tuple(sorted(cells, key=lambda cell: arms.index(cell.arm)))
    return Expansion(cells=(*cells, *given))


def _needs_same_clips(study: Study, cells: Sequence[Trial]) -> bool:
    """Whether the seeds would draw the scored clips, and also differ in something else.

    In a study that only scores given models, another draw of clips is all that a seed means.
    """
    seeded = [task.plain for cell in cells for task in cell.runs.values() if task.seed is not None]
    differ = any(plain.get("stage") not in DRAWING for plain in seeded)
    return differ and any(map(_clip_seed_key, seeded)) and not study.former_defaults


def _clip_seed_key(plain: Mapping[str, Any]) -> str | None:
    """The key that keeps a run's seed from drawing its scored clips, if that key is still unset."""
    key = CLIP_SEED if plain.get("stage") in DRAWING else None
    key = f"early.{CLIP_SEED}" if value_at(plain, "early.random_start") else key
    return key if key and value_at(plain, key) is None else None


def _digits(cells: Sequence[Trial]) -> set[str]:
    return {task.address[:DIGITS] for cell in cells for task in cell.runs.values()}


def _has_begun(study: Study, digits: set[str]) -> bool:
    """Whether the study's own folder has a run with any of these short addresses, or its
    outcome."""
    folder = Path(study.folder)
    stored = (
        outcome.addresses.get(stage, run[-DIGITS:])
        for outcome in read_outcomes(folder)
        for stage, run in outcome.runs.items()
    )
    return not digits.isdisjoint((*_by_digits(folder), *stored))


def _check_different(cells: Sequence[Trial]) -> None:
    """Refuse two arms that expand to the same runs, since they could show no difference."""
    seen: dict[tuple[str, ...], Trial] = {}
    for cell in cells:
        other = seen.setdefault(tuple(task.address for task in cell.runs.values()), cell)
        if other is not cell:
            factors = [repr(factor) for factor in cell.arm if cell.arm[factor] != other.arm[factor]]
            raise ConfigError(
                f"rows {arm_name(other.arm)!r} and {arm_name(cell.arm)!r} are the same runs: "
                f"between them {' and '.join(factors)} changes nothing in what is measured"
            )


class _Expander:
    def __init__(
        self,
        study: Study,
        resolve: Resolve,
        sets_of: SetsOf,
        find: FindRun,
        code_of: CodeOf,
        modules_of: CodeOf,
    ) -> None:
        self._study, self._resolve, self._sets_of, self._find = study, resolve, sets_of, find
        self._code_of, self._modules_of = code_of, modules_of
        self._sweeps: dict[tuple[str, ...], tuple[Sweep, tuple[Task, ...]]] = {}
        self._plain: dict[object, tuple[Mapping[str, Any], str]] = {}
        self._tasks: dict[str, Task] = {}
        self._labels: dict[str, dict[str, str]] = {}  # factors that had a part in it, by address
        self._there = _runs_there(study)
        self._same_clips = False

    def cells(self, seeds: Sequence[int], *, same_clips: bool) -> tuple[Trial, ...]:
        """All cells. With ``same_clips``, every seed is scored on the clips that seed 0 draws."""
        self._same_clips = same_clips
        return tuple(self._cell(arm, seed) for seed in seeds for arm in self._study.arms)

    def reference(self, name: str, seed: int) -> Trial:
        """A trained model in the baseline's evaluation, which runs once for all seeds."""
        stage, arm = str(self._study.reconstructing), self._study.arm({})
        sets, runs = self._sets_of(arm, stage), dict[str, Task]()
        if interface_of(plain := self._resolve(stage, sets)).output != "reconstruction_scores":
            raise ConfigError(
                f"references: are scored by evaluate_reconstruction, but stage {stage!r} is "
                f"{plain.get('stage')}; list a PSNR of such a stage first under `measures`"
            )
        sets = sets | {"predictor": None, "controls": False, "train": None}
        sets["vae"] = self._study.references[name]
        needed = self._needed(stage, arm, 0, sets, runs, (stage,))
        runs[stage] = self._task(stage, arm, None, sets, needed, label=name)
        return Trial(arm={REFERENCE: name}, seed=seed, runs=runs)

    def _cell(self, arm: Arm, seed: int) -> Trial:
        runs: dict[str, Task] = {}
        last = () if self._study.data is None else (self._study.data,)
        for stage in (*self._study.read, *last):
            self._add(stage, arm, seed, runs, waiting=())
        return Trial(arm=arm, seed=seed, runs=runs)

    def _add(
        self, stage: str, arm: Arm, seed: int, runs: dict[str, Task], waiting: tuple[str, ...]
    ) -> None:
        """Add the run of ``stage``, and before it those that it needs."""
        if stage in runs:
            return
        if stage in waiting:
            raise ConfigError(
                f"row {arm_name(arm)!r}: stages wait for one another: "
                f"{' -> '.join([*waiting, stage])}"
            )
        sets = self._sets_of(arm, stage)
        needed = self._needed(stage, arm, seed, sets, runs, (*waiting, stage))
        swept = variations.swept_arm(self._study, arm, stage)
        sweep: tuple[Sweep | None, tuple[Task, ...]]
        sweep = (None, ()) if swept is None else self._sweep(stage, swept, (*waiting, stage))
        for trunk in references(sets.get("branch")):  # a branch has the rate of its trunk
            sweep = runs[trunk].sweep, runs[trunk].before
        runs[stage] = self._task(stage, arm, seed, sets, needed, sweep=sweep)

    def _needed(
        self,
        stage: str,
        arm: Arm,
        seed: int,
        sets: Sets,
        runs: dict[str, Task],
        waiting: tuple[str, ...],
    ) -> dict[str, Task]:
        """The runs that ``stage`` builds on with these ``sets``, which are added to ``runs``."""
        needed = tuple(dict.fromkeys((*self._study.stages[stage].after, *references(sets))))
        for other in needed:
            self._add(other, arm, seed, runs, waiting)
        return {other: runs[other] for other in needed}

    def _sweep(
        self, stage: str, arm: Arm, waiting: tuple[str, ...]
    ) -> tuple[Sweep, tuple[Task, ...]]:
        """The sweep of a cell, and what must run for it."""
        key, entry = (stage, *arm.values()), self._study.stages[stage].sweep
        assert entry is not None
        if key in self._sweeps:
            return self._sweeps[key]
        runs: dict[str, Task] = {}

        def made(ending: str, sets: Sets, label: str = "") -> Task:
            needed = self._needed(stage, arm, variations.SEED, sets, runs, waiting)
            return self._task(stage + ending, arm, variations.SEED, sets, needed, label=label)

        sets = self._sets_of(arm, stage)
        plain = self._resolved(stage, arm, {}, sets)[0]
        clips, on_split, encoding, has_held_out = self._split(stage, arm, plain)
        if has_held_out and plain[SCORE_ON] != "all":
            on_split = {SCORE_ON: "validation", "validation": plain.get("validation")}
        else:  # these few clips only rank the rates, so ``init`` may have seen them
            on_split |= {SCORE_ON: "all"}
            runs[stage + variations.SPLIT] = made(variations.SPLIT, {"clips": clips})
            if encoding is not None:
                runs[stage + variations.LATENTS] = made(variations.LATENTS, encoding)
        changes = variations.shortened(entry, plain, quick=self._study.quick_sweeps) | on_split
        rest = {k: v for k, v in sets.items() if k not in changes and k != variations.RATE}
        rates = variations.grid(entry, plain)
        own = [label for f, label in arm.items() if self._study.factors[f][label].get(stage)]
        tried = [
            made(
                variations.SWEEP,
                rest | changes | {variations.RATE: rate},
                f"{rate:g} {' '.join(own)}",
            )
            for rate in rates
        ]
        sweep = Sweep(
            file="",
            steps=changes["steps"],
            rates=tuple(rates),
            addresses=tuple(task.address for task in tried),
            folders=tuple(str(task.folder) for task in tried),
            prediction=entry.prediction,
            extends=not self._study.quick_sweeps,
        )
        name = f"{stage}-{_digest(sweep.identity)[:DIGITS]}.json"
        files = [
            folder / SWEEPS / name for folder in (Path(self._study.folder), *self._study.shared)
        ]
        stored = next(filter(Path.is_file, files), None)
        sweep = replace(sweep, file=str(stored or files[0]))
        earlier = Trial(arm=arm, seed=variations.SEED, runs=runs).tasks
        self._sweeps[key] = sweep, () if stored else (*earlier, *tried)
        return self._sweeps[key]

    def _split(
        self, stage: str, arm: Arm, plain: Mapping[str, Any]
    ) -> tuple[str, Sets, Sets | None, bool]:
        """The clips that a stage learns from, its overrides for learning from their split, those
        for encoding that split if it reads cached latents, and whether it has held-out clips."""
        latents = plain.get("latents")
        for key in ("data", "latents") if "optimizer" in plain else ():
            if isinstance(own := plain.get(key), Mapping):
                on_split = variations.split_sets(stage, f"{key}.")
                return own["train"], on_split, None, bool(own.get("held_out"))
        source = next(references(latents), "")
        if "optimizer" not in plain or not (source and self._study.stages[source].config):
            raise ConfigError(
                f"stages.{stage}.sweep: is for a stage that trains on clips, or on the latents of "
                "another stage, since it takes its validation clips from them; remove it"
            )
        sets = {CONFIG: self._study.stages[source].config} | self._sets_of(arm, source)
        encoded = self._resolved(source, arm, {}, sets)[0]
        clips, has_held_out = plain.get("subset") or encoded["train"], bool(encoded.get("held_out"))
        sets = {key: value for key, value in sets.items() if key != "seed"}
        on_split = {"latents": f"${stage}{variations.LATENTS}", "subset": None}
        return clips, on_split, sets | variations.split_sets(stage, ""), has_held_out

    def _task(
        self,
        stage: str,
        arm: Arm,
        seed: int | None,
        sets: Sets,
        needed: Mapping[str, Task],
        *,
        sweep: tuple[Sweep | None, tuple[Task, ...]] = (None, ()),
        label: str = "",
    ) -> Task:
        own = {f: label for f, label in arm.items() if self._study.factors[f][label].get(stage)}
        plain, text = self._resolved(stage, arm, own, sets)
        drawn = seed if self._study.stages[stage].seeded else None
        if self._same_clips and drawn and (key := _clip_seed_key(plain)):
            sets = sets | {key: 0}
            plain, text = self._resolved(stage, arm, own, sets)
        needs = {name: task.address for name, task in needed.items()}
        modules = self._modules_of(stage, sets)
        content = [stage, text, drawn, needs, *(sweep[0].identity if sweep[0] else ()), *modules]
        times = self._study.rate_times(arm, stage) if sweep[0] else 1.0
        content += [repr(times)] * (times != 1)
        address = _digest([*content, *self._code(stage, sets, _digest(content))])
        if address not in self._tasks:
            labels = {f for a in needs.values() for f in self._labels[a]} | own.keys()
            # This arm's values: a run that it builds on may bear another arm's.
            self._labels[address] = {f: arm[f] for f in arm if f in labels}
            folders = {name: str(task.folder) for name, task in needed.items()}
            folder = self._there.get(address[:DIGITS])
            if folder is None and sweep[0] is None:
                seeded = {} if drawn is None else {"seed": drawn}
                folder = self._find(referred(plain, folders) | seeded)
                if folder and modules and not recorded_modules(folder):  # its code is not known
                    folder = None
            self._tasks[address] = Task(
                stage=stage,
                address=address,
                seed=drawn,
                folder=folder or self._folder(stage, address, drawn, label),
                sets=referred(sets, folders),
                plain=plain,
                needs=needs,
                sweep=sweep[0],
                rate_times=times,
                before=sweep[1],
            )
        return self._tasks[address]

    def _code(self, stage: str, sets: Sets, address: str) -> Sequence[str]:
        """The digests of code that enter a run's address, which is ``address`` without them."""
        code = self._code_of(stage, sets)
        if not (code or self._study.plugins) or self._study.hash_plugins:
            return code
        if (run := self._there.get(address[:DIGITS])) is None or not is_run(run):
            return ()
        edits = (one for one in changed_inputs(run) if one.input.holds == "code")
        return sorted(one.now.digest for one in edits if one.key != MODULES)

    def _resolved(
        self, stage: str, arm: Arm, own: Mapping[str, str], sets: Sets
    ) -> tuple[Mapping[str, Any], str]:
        """A stage's full config, and the text hashed for its address; the same for all seeds."""
        key = (stage, repr(sets), *own.items())
        changes = [self._study.factors[f][label][stage] for f, label in own.items()]
        free = {k: v for change in changes for k, v in change.items() if _is_free(k, v)}
        if key not in self._plain:
            try:
                plain = self._resolve(stage, sets)
            except ConfigError as error:
                raise ConfigError(f"row {arm_name(arm)!r}, stage {stage!r}: {error}") from None
            if self._study.stages[stage].seeded:
                plain = {k: v for k, v in plain.items() if k != "seed"}
            fixed = {
                k: v for k, v in without_later_keys(bound(plain)).items() if k not in FREE_KEYS
            }
            fixed.pop(ASSUMED, None)
            plain = without_assumed(plain)
            # A free key that a factor sets is under study, so it must enter the address.
            self._plain[key] = plain, json.dumps([fixed, free] if free else fixed, sort_keys=True)
        return self._plain[key]

    def _folder(self, stage: str, address: str, seed: int | None, label: str) -> Path:
        """The folder of a new run: its labels, its seed and the short address used to find it."""
        short = address[:DIGITS]
        labels = [plain_name(one) for one in ([label] if label else self._labels[address].values())]
        label = "-".join(labels)[:LONGEST].strip("-")
        words = [label, "" if seed is None else f"seed{seed}", short]
        return Path(self._study.folder) / RUNS / stage / "-".join(word for word in words if word)


def _runs_there(study: Study) -> dict[str, Path]:
    """Existing run folders by short address. The study's own complete runs take precedence, then
    the complete runs of shared studies, then its own unfinished ones."""
    own = _by_digits(Path(study.folder))
    others = [folder for other in study.shared for folder in _by_digits(other).items()]
    complete = {digits: path for digits, path in own.items() if is_any_complete(path)}
    return own | {digits: path for digits, path in others if is_any_complete(path)} | complete


def _by_digits(folder: Path) -> dict[str, Path]:
    return {path.name[-DIGITS:]: path for path in (folder / RUNS).glob("[!.]*/[!.]*")}


def _is_free(key: str, value: Any) -> bool:
    """Whether an override sets an option that addresses normally leave out."""
    first, _, rest = key.partition(".")
    if first in FREE_KEYS:
        return True
    parts = (rest.partition(".")[0],) if rest else tuple(value) if isinstance(value, dict) else ()
    return any(part in FREE_WITHIN.get(first, ()) for part in parts)


def _digest(content: object) -> str:
    text = json.dumps(content, sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()
